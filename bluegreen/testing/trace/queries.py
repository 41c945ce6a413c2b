"""Computes figures for test assertions, such as total downtime, from a simulation's event log (its trace)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import timedelta
from itertools import pairwise

from attrs import frozen

from bluegreen.core.record import RECOVERING, Degraded, Healthy, Phase, Progressing, Reason, Record
from bluegreen.core.snapshot import Everything
from bluegreen.core.spec import RevisionId
from bluegreen.testing.trace.events import Moment, Truth


@frozen
class Promotion:
    """A completed release in a simulation: which revision was promoted, when, and which gates passed.

    The time is counted from the start of the first simulated release. If the gates were skipped, `waived` says why.
    Otherwise it is empty.
    """

    revision: RevisionId
    at: timedelta
    gates: tuple[str, ...] = ()
    waived: str = ""


def live(moments: Sequence[Moment], revision: RevisionId | None, *, since_s: float = 0.0) -> timedelta:
    """Return the total time for which the revision received live traffic from at least one router.

    This includes time in which a router sent traffic to all revisions at once. Only time after `since_s` seconds of
    simulated time is counted.
    """
    return _time_while(moments, lambda truth: revision is not None and _has_traffic(truth, revision), since_s)


def downtime(moments: Sequence[Moment]) -> timedelta:
    """Return the total time for which at least one router sent live traffic to no available replica.

    A router is ignored until it first serves traffic, so the first deployment does not count as downtime.
    """
    served: set[str] = set()

    def any_router_down(truth: Truth) -> bool:
        serving = {name for name in truth.layers if _serves(truth, name)}
        served.update(serving)
        return bool(served - serving)

    return _time_while(moments, any_router_down)


def weakest(moments: Sequence[Moment]) -> int:
    """Return the fewest available replicas that any router was sending live traffic to, at any point in a simulation.

    A router is ignored until it first serves traffic, so the first deployment does not make the result 0.
    """
    served = set[str]()
    counts = list[int]()
    for moment in moments:
        truth = moment.truth
        for name in truth.layers:
            target = truth.shows(name)
            revisions = (
                truth.revisions if isinstance(target, Everything) else [target] if isinstance(target, str) else []
            )
            available = sum(truth.available(revision) for revision in revisions)
            if available:
                served.add(name)
            if name in served:
                counts.append(available)
    return min(counts, default=0)


def promotions(moments: Sequence[Moment]) -> list[Promotion]:
    """Return the completed releases in a simulation's event log.

    A release is completed each time that the rollout becomes Healthy with a new revision or attempt.
    """
    completed: list[Promotion] = []
    for before, moment in pairwise(moments):
        record = moment.truth.record
        previous = before.truth.record
        if record is previous or record is None or not isinstance(record.phase, Healthy):
            continue
        if previous and isinstance(previous.phase, Healthy) and previous.attempt == record.attempt:
            continue
        passed = tuple(
            memory.gate for memory in record.gates if memory.answer == "yes" and memory.attempt == record.attempt
        )
        waiver = record.waived()
        promotion = Promotion(record.phase.revision, _elapsed(moments, moment), passed, waiver.why if waiver else "")
        completed.append(promotion)
    return completed


def phases(moments: Sequence[Moment]) -> list[tuple[timedelta, Phase]]:
    """Return the rollout's phases in order, each with its start time relative to the first event in `moments`.

    A new entry starts when the phase's type, revision or reason changes, but not when only its message does.
    """
    changes: list[tuple[timedelta, Phase]] = []
    for moment in moments:
        record = moment.truth.record
        if record is not None and (not changes or _phase_key(changes[-1][1]) != _phase_key(record.phase)):
            changes.append((_elapsed(moments, moment), record.phase))
    return changes


def _phase_key(phase: Phase) -> tuple[object, ...]:
    return type(phase), phase.revision, getattr(phase, "reason", None)


def rollback_time(moments: Sequence[Moment]) -> timedelta | None:
    """Return the duration of the slowest rollback, or None if traffic never had to be rolled back.

    A rollback lasts from when an attempt is aborted or superseded until all routers route to the stable revision.
    """
    durations: list[float] = []
    started_s: float | None = None
    for moment in moments:
        record = moment.truth.record
        if record is None:
            continue
        rolling_back = _is_abandoned(record) and any(
            layer.active != record.stable for layer in moment.truth.layers.values()
        )
        if rolling_back and started_s is None:
            started_s = moment.at_s
        elif not rolling_back and started_s is not None:
            durations.append(moment.at_s - started_s)
            started_s = None
    if started_s is not None:
        durations.append(moments[-1].at_s - started_s)
    return timedelta(seconds=max(durations)) if durations else None


def _is_abandoned(record: Record) -> bool:
    phase = record.phase
    if isinstance(phase, Degraded):
        return phase.reason not in RECOVERING | {Reason.FROZEN}
    return isinstance(phase, Progressing) and record.stable is not None and record.current != phase.revision


def _has_traffic(truth: Truth, revision: RevisionId) -> bool:
    exists = revision in truth.revisions
    return any(
        layer.active == revision or (isinstance(layer.active, Everything) and exists and truth.available(revision) > 0)
        for layer in truth.layers.values()
    )


def _serves(truth: Truth, layer: str) -> bool:
    target = truth.shows(layer)
    if isinstance(target, Everything):
        return any(truth.available(revision) for revision in truth.revisions)
    return isinstance(target, str) and truth.available(target) > 0


def _time_while(moments: Sequence[Moment], holds: Callable[[Truth], bool], since_s: float = 0.0) -> timedelta:
    """Return the total time for which the predicate `holds` was true of the simulated state, after `since_s` seconds.

    The state logged with each event is assumed to last until the next event.
    """
    seconds = 0.0
    for moment, following in pairwise(moments):
        if holds(moment.truth):
            seconds += max(following.at_s - max(moment.at_s, since_s), 0.0)
    return timedelta(seconds=seconds)


def _elapsed(moments: Sequence[Moment], moment: Moment) -> timedelta:
    return timedelta(seconds=moment.at_s - moments[0].at_s)

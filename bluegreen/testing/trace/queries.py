"""Queries of a trace's moments, for rules about a policy: time with live traffic, promotions, phases."""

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
    """A release that went through: which revision, when (from the first release on), and which gates had said yes.

    `waived` is why no gate was asked; empty when they were.
    """

    revision: RevisionId
    at: timedelta
    gates: tuple[str, ...] = ()
    waived: str = ""


def live(moments: Sequence[Moment], revision: RevisionId | None, *, since_s: float = 0.0) -> timedelta:
    """How long some layer showed the revision, alone or among all others, while it existed; counted from `since_s` on,
    by the world's clock."""
    return _time_while(moments, lambda truth: revision is not None and _shown(truth, revision), since_s)


def downtime(moments: Sequence[Moment]) -> timedelta:
    """How long some layer that had served before showed what had nothing available."""
    served: set[str] = set()

    def some(truth: Truth) -> bool:
        serving = {name for name in truth.layers if _serves(truth, name)}
        served.update(serving)
        return bool(served - serving)

    return _time_while(moments, some)


def weakest(moments: Sequence[Moment]) -> int:
    """The fewest replicas that were available behind what a layer showed, from when it first served on."""
    served = set[str]()
    fewest = list[int]()
    for moment in moments:
        truth = moment.truth
        for name in truth.layers:
            shown = truth.shows(name)
            behind = truth.revisions if isinstance(shown, Everything) else [shown] if isinstance(shown, str) else []
            available = sum(truth.available(one) for one in behind)
            if available:
                served.add(name)
            if name in served:
                fewest.append(available)
    return min(fewest, default=0)


def promotions(moments: Sequence[Moment]) -> list[Promotion]:
    """Every time that the record became Healthy with another revision, or in another attempt."""
    found: list[Promotion] = []
    for before, moment in pairwise(moments):
        record = moment.truth.record
        known = before.truth.record
        if record is known or record is None or not isinstance(record.phase, Healthy):
            continue
        if known and isinstance(known.phase, Healthy) and known.attempt == record.attempt:
            continue
        yes = tuple(one.gate for one in record.gates if one.answer == "yes" and one.attempt == record.attempt)
        waiver = record.waived()
        promoted = Promotion(record.phase.revision, _since(moments, moment), yes, waiver.why if waiver else "")
        found.append(promoted)
    return found


def phases(moments: Sequence[Moment]) -> list[tuple[timedelta, Phase]]:
    """Every change of what kind of phase it is, of which revision, and why."""
    found: list[tuple[timedelta, Phase]] = []
    for moment in moments:
        record = moment.truth.record
        if record is not None and (not found or _kind(found[-1][1]) != _kind(record.phase)):
            found.append((_since(moments, moment), record.phase))
    return found


def _kind(phase: Phase) -> tuple[object, ...]:
    return type(phase), phase.revision, getattr(phase, "reason", None)


def rollback_time(moments: Sequence[Moment]) -> timedelta | None:
    """The longest way back from an attempt that was given up, or superseded, with live traffic on it."""
    found: list[float] = []
    left_s: float | None = None
    for moment in moments:
        record = moment.truth.record
        if record is None:
            continue
        away = _is_given_up(record) and any(layer.active != record.stable for layer in moment.truth.layers.values())
        if away and left_s is None:
            left_s = moment.at_s
        elif not away and left_s is not None:
            found.append(moment.at_s - left_s)
            left_s = None
    if left_s is not None:
        found.append(moments[-1].at_s - left_s)
    return timedelta(seconds=max(found)) if found else None


def _is_given_up(record: Record) -> bool:
    phase = record.phase
    if isinstance(phase, Degraded):
        return phase.reason not in RECOVERING | {Reason.FROZEN}
    return isinstance(phase, Progressing) and record.stable is not None and record.current != phase.revision


def _shown(truth: Truth, revision: RevisionId) -> bool:
    there = revision in truth.revisions
    return any(
        layer.active == revision or (isinstance(layer.active, Everything) and there and truth.available(revision) > 0)
        for layer in truth.layers.values()
    )


def _serves(truth: Truth, layer: str) -> bool:
    shown = truth.shows(layer)
    if isinstance(shown, Everything):
        return any(truth.available(one) for one in truth.revisions)
    return isinstance(shown, str) and truth.available(shown) > 0


def _time_while(moments: Sequence[Moment], holds: Callable[[Truth], bool], since_s: float = 0.0) -> timedelta:
    """How long something held, from the first release on; what is true at a moment is so until the next."""
    seconds = 0.0
    for moment, following in pairwise(moments):
        if holds(moment.truth):
            seconds += max(following.at_s - max(moment.at_s, since_s), 0.0)
    return timedelta(seconds=seconds)


def _since(moments: Sequence[Moment], moment: Moment) -> timedelta:
    return timedelta(seconds=moment.at_s - moments[0].at_s)

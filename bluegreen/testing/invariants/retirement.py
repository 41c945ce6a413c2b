"""Invariant 13: an `afterRetirement` hook starts only when no revision that it could harm can get traffic."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.actions import RunHook
from bluegreen.core.commands import fast_track_reason
from bluegreen.core.record import EntryKind, Healthy
from bluegreen.core.retirement import GATE_PREFIX, unfit_reason
from bluegreen.core.snapshot import Observed
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.trace import Turn


def check_retirement_hooks(facts: Facts) -> Iterator[Broken]:
    """Check invariant 13 for each decision that first starts an `afterRetirement` hook, or gives a fast track.

    The hook's revision must be the newest that was stable, and the only one with a replica, a route or a way back
    to live traffic. The same decision must mark the older revisions as unfit, which have no fast track.
    """
    for turn in facts.turns:
        before = turn.look.record
        record = turn.decision.record
        has_started = before is not None and any(memory.gate.startswith(GATE_PREFIX) for memory in before.gates)
        for action in () if has_started else turn.decision.actions:
            if isinstance(action, RunHook) and action.key.run.startswith(GATE_PREFIX):
                event = f"{turn.who} started hook {action.key.run} of {action.key.revision}"
                yield from (Broken(turn.number, f"{event} although {why}") for why in _obstacles(turn))
        if fast_track_reason(record) and (reason := unfit_reason(record, record.current)):
            yield Broken(turn.number, f"{turn.who} gave {record.current} a fast track although {reason}")


def _obstacles(turn: Turn) -> Iterator[str]:
    record = turn.decision.record
    workloads = turn.look.snapshot.workloads
    if not isinstance(record.phase, Healthy) or not isinstance(workloads, Observed):
        yield "its release is not complete, or the workloads could not be read"
        return
    if record.previous or record.outstanding:
        yield "traffic could still be rolled back, or a write could still take effect"
    yield from (f"{revision} is terminating" for revision in sorted(workloads.value.terminating - {record.stable}))
    yield from (
        f"router {name} routes to {to.active}" for name, to in turn.layers.items() if to.active != record.stable
    )
    completed = {entry.revision for entry in record.history if entry.kind is EntryKind.COMPLETED}
    never_stable = {entry.revision for entry in record.history if entry.kind is EntryKind.STARTED} - completed
    own = max((state.ordinal for state in workloads.value.revisions if state.id == record.stable), default=0)
    for state in workloads.value.revisions:
        if state.id == record.stable:
            continue
        if state.replicas or state.available:
            yield f"{state.id} has replicas"
        if state.ordinal > own and state.id not in never_stable:
            yield f"the release was a rollback from {state.id}"
        if state.ordinal < own and not unfit_reason(record, state.id):
            yield f"{state.id} was not marked as unfit"

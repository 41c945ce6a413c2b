"""Builds a short status line, such as `Running hook beforePreview/migrate`, to show in place of the phase."""

from __future__ import annotations

from datetime import datetime, timedelta

from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import Paused, PauseReason, Progressing, Promoting, Record, WaiverKind, elapsed, waiver_kind
from bluegreen.core.snapshot import Observed, RouterState, Snapshot, WorkloadsState
from bluegreen.core.spec import Rollout
from bluegreen.views.hooks import hooks_in


def activity_of(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> str:
    """Return a status line for a routine wait, such as `Running hook beforePreview/migrate`, or else "".

    A wait is routine if the release is only waiting for a hook or for the preview Service. Text output then shows this
    line in place of the phase and its message.

    A wait is not routine if an observation or an action failed, or if live traffic is on an unexpected revision. The
    phase's message about the problem then stays visible.
    """
    phase = record.phase
    routers = [layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)]
    if not isinstance(snapshot.workloads, Observed) or len(routers) < len(snapshot.layers) or snapshot.troubles:
        return ""
    expected = record.current if isinstance(phase, Promoting) else record.stable
    if expected is not None and any(router.active != expected for router in routers):
        return ""
    if record.queued or waiver_kind(record) is WaiverKind.PROMOTE_FULL:  # the message says how to end the wait
        return ""
    if isinstance(phase, Paused | Promoting) and phase.reason is PauseReason.GATE:
        return f"Running hook {phase.gate}" if _hook_is_running(rollout, record, phase.gate, now) else ""
    if isinstance(phase, Progressing) and _waits_for_preview(rollout, record, snapshot.workloads.value, routers):
        return f"Waiting for the preview Service to route to revision {record.current}"
    return ""


def _hook_is_running(rollout: Rollout, record: Record, gate: str, now: datetime) -> bool:
    """Return True if the gate is a hook that is on its first try and within its deadline."""
    run = hooks_in(record).get(gate)
    hook = next((hook for hook in rollout.policy.hooks if f"{hook.point}/{hook.name}" == gate), None)
    if hook is None or run is None or run.outcome is not None or run.key.number > 0:
        return False
    deadline = timedelta(seconds=hook.deadline_seconds)
    return all(elapsed(memory.asked_at, now) < deadline for memory in record.gates if memory.gate == gate)


def _waits_for_preview(rollout: Rollout, record: Record, workloads: WorkloadsState, routers: list[RouterState]) -> bool:
    """Return True if the release is only waiting for preview traffic to be routed to the new revision.

    The revision's replicas are then available, but its pre-promotion gates have not started yet.
    """
    strategy = rollout.strategy
    if not strategy.preview_service or not rollout.replicas or record.waived() or record.current == record.stable:
        return False
    desired = rollout.replicas if strategy.preview_replica_count is None else strategy.preview_replica_count
    if not any(state.id == record.current and state.available >= desired for state in workloads.revisions):
        return False
    previews = [router for router in routers if router.preview is not None]
    if all(router.preview == record.current and router.preview_followed for router in previews):
        return False
    gates = {gate.name for gate in gates_of(rollout, Stage.PRE_PROMOTION)}
    started = {memory.gate for memory in record.gates if memory.attempt == record.attempt}
    return bool(gates) and gates.isdisjoint(started)

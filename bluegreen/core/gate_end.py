"""Says how the wait at a gate ends, so that no hint, button or notification infers that from the gate's name."""

from __future__ import annotations

from enum import Enum, auto

from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX, UNFIT_GATE
from bluegreen.core.gates import PROMOTION
from bluegreen.core.python_gates import STAND_IN_NAMES
from bluegreen.core.record import Paused, PauseReason, Promoting, Record
from bluegreen.core.standing import Standing, standing_of


class GateEnd(Enum):
    """What ends the wait at a pending gate."""

    ITSELF = auto()
    """A timer, a measurement, a hook or another rollout. An operator may still end the wait earlier."""
    PROMOTE = auto()
    APPROVE = auto()
    """`approve`, or for Argo's clients the removal of the pause condition."""
    OVERRULE = auto()
    """`approve` alone. A script that promotes every pause must not pass the gate."""
    APPROVAL = auto()
    """A RolloutApproval, whose author the API server has verified."""
    RESUME = auto()
    REPAIR = auto()
    """No command: the gate stands for gates that cannot be read."""


def operator_end(gate: str, reason: str | None = None) -> GateEnd:
    """Return what an operator does to pass the gate. `reason` is that of the pause."""
    if reason == PauseReason.SPEC:
        return GateEnd.RESUME
    if gate in ("", PROMOTION):
        return GateEnd.PROMOTE
    if gate.startswith(APPROVAL_GATE_PREFIX):
        return GateEnd.APPROVAL
    if gate in STAND_IN_NAMES.values():
        return GateEnd.REPAIR
    return GateEnd.OVERRULE if gate == UNFIT_GATE else GateEnd.APPROVE


def gate_end(record: Record) -> GateEnd | None:
    """Return how the wait of the record's attempt ends, or None if the attempt is not at a gate."""
    phase = record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None:
        return None
    is_under_way = standing_of(record) in (Standing.CHECKING, Standing.TIMED_PAUSE)
    if is_under_way and phase.reason is not PauseReason.INCONCLUSIVE:  # its deadline ends it only with a failure
        return GateEnd.ITSELF
    return operator_end(phase.gate, phase.reason)

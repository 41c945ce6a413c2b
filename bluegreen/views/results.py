"""The `result` and `reason` that a report gives for each standing of an attempt."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from bluegreen.core.check_gate import CHECK_PREFIX
from bluegreen.core.record import Degraded, Reason, Record
from bluegreen.core.standing import Standing


class ReleaseResult(StrEnum):
    """The outcome of a release. `ReleaseReport.reason` gives the cause.

    - `released`: every gate passed or was waived, and the revision has all live traffic.
    - `refused`: the attempt failed or was superseded, and any rollback is complete.
    - `waiting`: an operator must act.
    - `late`: the call returned before the attempt or its rollback was over.
    """

    RELEASED = "released"
    REFUSED = "refused"
    WAITING = "waiting"
    LATE = "late"


_RESULTS: Final = {
    Standing.WAITING: ("waiting", "paused"),
    Standing.UNAVAILABLE: ("late", "unavailable"),
    Standing.UNOBSERVED: ("late", "unavailable"),
    Standing.UNCONFIRMED: ("late", "router_failed"),
    Standing.RELEASED: ("released", "released"),
    Standing.STALLED: ("late", "stalled"),
    Standing.FROZEN: ("waiting", "frozen"),
    Standing.ROLLING_BACK: ("late", "rollback_incomplete"),
}
_FAILURES: Final = {
    Reason.ABORTED: "aborted",
    Reason.GATE_FAILED: "gate_failed",
    Reason.GATE_DEADLINE: "gate_failed",
    Reason.LAYER_DEADLINE: "router_failed",
    Reason.NOT_AVAILABLE: "unavailable",
    Reason.DIED: "unavailable",
    Reason.REJECTED: "aborted",
}


def result_of(standing: Standing, record: Record | None) -> tuple[str, str] | None:
    """Return the result and the reason of an attempt, or None if the attempt continues by itself.

    `record` gives the cause of a failure. Without one, every failure is an abort, as in Argo's status.
    """
    if standing not in (Standing.ROLLED_BACK, Standing.ABANDONED):
        return _RESULTS.get(standing)
    if record is None or not isinstance(record.phase, Degraded) or record.phase.reason not in _FAILURES:
        return "refused", "aborted"
    check_failed = any(gate.gate.startswith(CHECK_PREFIX) and gate.answer == "no" for gate in record.gates)
    return "refused", "check_failed" if check_failed else _FAILURES[record.phase.reason]

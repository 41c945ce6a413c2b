"""The time limits for two waits that should end by themselves, but may not."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Paused, Record
from bluegreen.core.verdict import Ending
from bluegreen.engine.clock import Clock

AWAITED_GATE_S: Final = 300.0
"""How long, in seconds, a job waits at an `after` gate that should pass without an operator.

That covers replicas that are still terminating. It is limited because a replica may never stop. The dependency's
release and scale-down delay do not count.
"""


class WaitLimits:
    """Times the wait for a rollback, for at most `rollback_timeout_s` seconds, and the wait for a dependency."""

    def __init__(self, rollback_timeout_s: float | None, clock: Clock) -> None:
        self._rollback_timeout_s = rollback_timeout_s
        self._clock = clock
        self._wait: object = None
        """Identifies the wait that began at `_since`."""
        self._since: datetime = clock.now()

    def ending(self, record: Record, *, is_rolling_back: bool) -> Ending | None:
        """Return the ending of a job whose wait has lasted too long, or None."""
        delay_s = record.findings.clears_in_s
        if is_rolling_back and self._rollback_timeout_s is not None:
            is_over = self._has_lasted("rollback", self._rollback_timeout_s)
            return Ending(Exit.DEGRADED, "the rollback has not finished") if is_over else None
        if delay_s is not None and isinstance(record.phase, Paused):
            is_over = self._has_lasted((record.phase.gate, delay_s), delay_s + AWAITED_GATE_S)
            return Ending(Exit.PAUSED) if is_over else None
        self._wait = None
        return None

    def _has_lasted(self, wait: object, limit_s: float) -> bool:
        now = self._clock.now()
        if wait != self._wait:
            self._wait = wait
            self._since = now
        return (now - self._since).total_seconds() >= limit_s

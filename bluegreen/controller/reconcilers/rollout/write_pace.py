"""Throttles low-priority writes: replica counts in a Rollout's status, and annotations on it and its ReplicaSets.

No client waits for these writes, but each costs the API server as much as a write that advances a release.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from bluegreen.engine.clock import Clock

COUNTS_S: Final = 2.0
"""The minimum seconds between status writes while pods start and stop, instead of one write for each pod."""
YIELD_S: Final = 10.0
"""The maximum seconds that such a write is postponed after a release's last step, while the workers are busy."""


def is_awaited(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return True if the change from status `before` to `after` must be written at once, because clients wait for it.

    That applies to a change of `phase` or `observedGeneration`. Unless the phase is Progressing, it also applies to a
    change of `blueGreen` (the selectors) or `replicas`.
    """
    settled_fields = () if after.get("phase") == "Progressing" else ("blueGreen", "replicas")
    return any(before.get(name) != after.get(name) for name in ("phase", "observedGeneration", *settled_fields))


class WritePace:
    """Throttles the low-priority writes (replica counts and annotations) for one Rollout object.

    `busy` is a callback that returns True while other objects are waiting in the controller's work queue.
    """

    __slots__ = ("_busy", "_clock", "_written_s", "_yields_since_s")

    def __init__(self, clock: Clock, busy: Callable[[], bool]) -> None:
        self._clock = clock
        self._busy = busy
        self._written_s = 0.0
        self._yields_since_s: float | None = None

    @property
    def again_s(self) -> float:
        """Seconds until a postponed write should be tried again."""
        if self._yields_since_s is None:
            return COUNTS_S
        return min(YIELD_S / 2, self._yields_since_s + YIELD_S - self._clock.uptime_s())

    def wrote_status(self) -> None:
        """Remember that the Rollout's status is being written now, so that low-priority writes are postponed."""
        self._written_s = self._clock.uptime_s()

    def stepped(self) -> None:
        """Restart the timers that throttle low-priority writes. Call this after the engine has written the status."""
        self.wrote_status()
        self._yields_since_s = None

    def holds_counts(self) -> bool:
        """Return True if a low-priority status write, such as new replica counts, should be postponed.

        That is the case within `COUNTS_S` seconds of the last status write, and for a limited time while the controller
        is busy.
        """
        return self._clock.uptime_s() < self._written_s + COUNTS_S or self.yields()

    def yields(self) -> bool:
        """Return True if a low-priority write should be postponed, because the controller has a backlog of work."""
        if not self._busy():
            self._yields_since_s = None
            return False
        if self._yields_since_s is None:
            self._yields_since_s = self._clock.uptime_s()
        return self._clock.uptime_s() < self._yields_since_s + YIELD_S

"""When to write what no client waits for: counts of replicas in a status, and annotations.

Each such write costs the API server as much as one that moves a release on.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from bluegreen.engine.clock import Clock

COUNTS_S: Final = 2.0
"""While pods come and go, the status is written this often, and not for each of them."""
YIELD_S: Final = 10.0
"""While other objects wait for a worker, such writes are put off for up to so long after a release's last step."""


def is_awaited(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Whether a status has something that clients wait for, and is written at once: a new phase, that a new spec was
    seen, and new selectors and `replicas` once nothing is progressing."""
    at_rest = () if after.get("phase") == "Progressing" else ("blueGreen", "replicas")
    return any(before.get(name) != after.get(name) for name in ("phase", "observedGeneration", *at_rest))


class WritePace:
    """That of one Rollout object. `busy` says whether other objects wait for a worker."""

    __slots__ = ("_busy", "_clock", "_written_s", "_yields_since_s")

    def __init__(self, clock: Clock, busy: Callable[[], bool]) -> None:
        self._clock = clock
        self._busy = busy
        self._written_s = 0.0
        self._yields_since_s: float | None = None

    @property
    def again_s(self) -> float:
        """How soon to ask again about a write that was left for later."""
        if self._yields_since_s is None:
            return COUNTS_S
        return min(YIELD_S / 2, self._yields_since_s + YIELD_S - self._clock.uptime_s())

    def wrote_status(self) -> None:
        """The status is written now."""
        self._written_s = self._clock.uptime_s()

    def stepped(self) -> None:
        """The release has moved on, and written its status with that."""
        self.wrote_status()
        self._yields_since_s = None

    def holds_counts(self) -> bool:
        """Whether a status that nobody waits for is to be written later."""
        return self._clock.uptime_s() < self._written_s + COUNTS_S or self.yields()

    def yields(self) -> bool:
        """Whether a write that nobody waits for is to be left for later, since others have more to do."""
        if not self._busy():
            self._yields_since_s = None
            return False
        if self._yields_since_s is None:
            self._yields_since_s = self._clock.uptime_s()
        return self._clock.uptime_s() < self._yields_since_s + YIELD_S

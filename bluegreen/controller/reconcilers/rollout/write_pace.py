"""Throttles low-priority writes: replica counts in a Rollout's status, and annotations on it and its ReplicaSets.

No client waits for these writes, but each costs the API server as much as a write that advances a release.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from bluegreen.backends.kubernetes.rollout_client import PROGRESS_CONDITION, conditions_by_type
from bluegreen.controller.runtime.workqueue import DEFER_S, YIELD_S
from bluegreen.engine.clock import Clock

COUNTS_S: Final = DEFER_S
"""The minimum seconds between status writes while pods start and stop, instead of one write for each pod."""


def is_awaited(before: Mapping[str, Any], after: Mapping[str, Any]) -> bool:
    """Return True if the change from status `before` to `after` must be written at once, because clients wait for it.

    That applies to a change of `phase` or `observedGeneration`. Unless the phase is Progressing, it also applies to a
    change of `blueGreen` (the selectors), `replicas` or the published progress.
    """
    if any(before.get(name) != after.get(name) for name in ("phase", "observedGeneration")):
        return True
    return after.get("phase") != "Progressing" and _settled_part(before) != _settled_part(after)


def _settled_part(status: Mapping[str, Any]) -> tuple[object, ...]:
    progress = conditions_by_type({"status": status}).get(PROGRESS_CONDITION, {}).get("message")
    return status.get("blueGreen"), status.get("replicas"), progress


class WritePace:
    """Throttles the low-priority writes (replica counts and annotations) for one Rollout object.

    `busy` is a callback that returns True while other objects are waiting in the controller's work queue.
    """

    __slots__ = ("_busy", "_clock", "_written_s")

    def __init__(self, clock: Clock, busy: Callable[[], bool]) -> None:
        self._clock = clock
        self._busy = busy
        self._written_s = 0.0

    def wrote_status(self) -> None:
        """Remember that the Rollout's status is being written now, so that low-priority writes are postponed."""
        self._written_s = self._clock.uptime_s()

    def holds_counts(self) -> bool:
        """Return True if a low-priority status write, such as new replica counts, should be postponed."""
        return self._clock.uptime_s() < self._written_s + COUNTS_S or self.yield_s() is not None

    def yield_s(self) -> float | None:
        """Return the seconds for which low-priority writes may still yield to a backlog, or None if they do not."""
        left_s = self._written_s + YIELD_S - self._clock.uptime_s()
        return left_s if left_s > 0 and self._busy() else None

"""Finds out when a rollout is idle, so that an operator with many engines sends few requests."""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.core.decide import Decision
from bluegreen.core.record import Degraded, Healthy, Paused, PauseReason
from bluegreen.core.retirement import has_pending_hooks
from bluegreen.engine.observation import Observation
from bluegreen.ports import Backend

IDLE_RESYNC_S: Final = 600.0
"""Seconds between the steps of an idle rollout whose adapters all report their changes."""


class Idleness:
    """Tracks whether a rollout is idle: two steps in a row have read the same record, and found nothing to do.

    So every saved command ends the idleness, even one that causes no work. Its sender waits for the lease's renewal.
    """

    def __init__(self, backend: Backend) -> None:
        self.is_enabled = False
        """Only `Engines` enables this. The rollout of any other engine is never idle."""
        self.is_idle = False
        self._backend = backend
        self._quiet_version: str | None = None

    @property
    def is_quiet(self) -> bool:
        """Whether the last step found nothing to do."""
        return self._quiet_version is not None

    def update(self, observation: Observation, decision: Decision, *, is_complete: bool) -> None:
        """Note the result of a step. `is_complete` is False if it could not read something, or must retry an action."""
        is_quiet = self.is_enabled and is_complete and not _has_work(observation, decision)
        self._set(observation.stored.version if is_quiet else None)

    def reset(self) -> None:
        """Note that a step has failed."""
        self._set(None)

    def watched(self) -> Backend:
        """Return the adapters whose changes need a step. Dependencies are polled, and hold nothing but a release."""
        return evolve(self._backend, _dependencies=None) if self.is_idle else self._backend

    def _set(self, quiet_version: str | None) -> None:
        self.is_idle = quiet_version is not None and quiet_version == self._quiet_version
        self._quiet_version = quiet_version
        if self._backend._set_idle is not None:
            self._backend._set_idle(self.is_idle)


def _has_work(observation: Observation, decision: Decision) -> bool:
    record = decision.record
    is_retiring = any(entry.delay_s is not None for entry in record.retained)
    is_pending = decision.actions or decision.wake_at or record.outstanding or observation.snapshot.running
    has_hooks = has_pending_hooks(observation.rollout, record)  # they wait for pods to end, which are not watched
    awaits_promotion = isinstance(record.phase, Paused) and record.phase.reason is PauseReason.PERSON
    is_releasing = not (awaits_promotion or isinstance(record.phase, Healthy | Degraded))
    return any((is_pending, is_retiring, has_hooks, is_releasing))

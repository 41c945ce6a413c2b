"""The `Records` port that the controller gives to the engine of a Rollout object."""

from __future__ import annotations

from collections.abc import Generator
from contextlib import contextmanager

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.declaration.policy_defaults import AttemptDefaults
from bluegreen.controller.reconcilers.rollout.spec_resolver import ResolvedSpec
from bluegreen.controller.reconcilers.rollout.status_store import StatusStore
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine.events import Event, SnapshotTaken
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Stored


@frozen
class RolloutVersion:
    """One version of a Rollout object, with the spec and the record that were read from it."""

    body: Object
    spec: ResolvedSpec
    stored: Stored
    """The resourceVersion, the spec, and the record with all pending client requests applied."""


class StepRecords:
    """Gives the engine one `RolloutVersion` for each step, and saves the engine's decision in that version's status.

    The reconciler reads the version before the step starts, so the record is always read before the cluster is
    observed. The save fails with `RecordConflict` if a newer version exists.
    """

    __slots__ = ("_defaults", "_snapshot", "_store", "_version")

    def __init__(self, store: StatusStore, defaults: AttemptDefaults) -> None:
        self._store = store
        self._defaults = defaults
        self._version: RolloutVersion | None = None
        self._snapshot: Snapshot | None = None

    @contextmanager
    def step_from(self, version: RolloutVersion) -> Generator[None]:
        """Load from and save to `version` inside the block. The port cannot be used outside such a block."""
        self._store.track(version.body)
        self._version = version
        try:
            yield
        finally:
            self._version = None
            self._snapshot = None

    async def load(self) -> Stored:
        return self._current_version().stored

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        version = self._current_version()
        if record is None or rollout is None:
            remedy = "edit or delete the Rollout object instead"
            raise PermanentBackendError("the engine cannot remove the spec or record of a Rollout", remedy=remedy)
        await self._defaults.check(self._store.stored_record(version.body), record)
        return await self._store.save(version.spec, record, self._snapshot, if_version=if_version)

    def on_event(self, event: Event) -> None:
        """Remember the snapshot of the current step. `save` builds the status from it."""
        if isinstance(event, SnapshotTaken):
            self._snapshot = event.snapshot

    def _current_version(self) -> RolloutVersion:
        assert self._version is not None, "the engine only uses its records during a step"
        return self._version

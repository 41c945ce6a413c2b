"""Lets the engine load and save its record in a Rollout object's status, by implementing the `Records` interface."""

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
    """A Rollout object at one resourceVersion, with the spec and the record that were parsed from it."""

    body: Object
    spec: ResolvedSpec
    stored: Stored
    """The resourceVersion, the spec, and the record with all pending client requests applied."""


class StepRecords:
    """The engine's record store in the controller. It keeps the record in the status of a Rollout object.

    Before each engine step, the reconciler reads the Rollout object and passes it to `step_from`. The record is
    therefore always read before the cluster is observed. A save raises `RecordConflict` if the object has changed since
    that read.
    """

    __slots__ = ("_defaults", "_snapshot", "_store", "_version")

    def __init__(self, store: StatusStore, defaults: AttemptDefaults) -> None:
        self._store = store
        self._defaults = defaults
        self._version: RolloutVersion | None = None
        self._snapshot: Snapshot | None = None

    @contextmanager
    def step_from(self, version: RolloutVersion) -> Generator[None]:
        """Use `version`, a Rollout object that was already read, for all loads and saves in the `with` block.

        This store cannot be used outside such a block.
        """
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
            message = "the engine cannot clear a rollout's spec or record, because the Rollout object stores them"
            raise PermanentBackendError(message, remedy=remedy)
        await self._defaults.check(self._store.stored_record(version.body), record)
        return await self._store.save(version.spec, record, self._snapshot, if_version=if_version)

    def on_event(self, event: Event) -> None:
        """Keep the snapshot from a `SnapshotTaken` event, so that `save` can build the Rollout's status from it."""
        if isinstance(event, SnapshotTaken):
            self._snapshot = event.snapshot

    def _current_version(self) -> RolloutVersion:
        assert self._version is not None, "the record was loaded or saved outside a `step_from` block"
        return self._version

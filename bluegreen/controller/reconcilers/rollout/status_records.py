"""Stores the record in the status of its Rollout object: one write saves it, updates the status for clients, and
acknowledges what these have requested."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.controller.argo.canary import abort_for_canary, was_aborted_for_canary
from bluegreen.controller.argo.takeover import latest_record
from bluegreen.controller.declaration.policy_defaults import DEFAULTS, AttemptDefaults
from bluegreen.controller.status import RECORD, WARNINGS, invalid, status_of
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.kstatus import other_types, status_for_kind
from bluegreen.controller.status.parser import conditions_in
from bluegreen.controller.status.record_condition import as_stored, condition_of, needs_write, record_in, record_text
from bluegreen.controller.status.writer import StatusWriter
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine.events import Event, SnapshotTaken
from bluegreen.errors import Conflict, PermanentBackendError, RecordConflict
from bluegreen.ports import Stored

DURATION: Final = "duration"
"""A field that Argo's kind has only in its newest versions. The API server drops it where it is not in the schema."""


class StatusRecords:
    """Keeps the promises of `Records` in the status of one Rollout object. A version is its resourceVersion.

    The declaration is the object's own: `read_spec` reads it, and what `save` is given of it has to be the same. The
    record that `load` returns includes what clients request through the status. As an observer of the engine
    (`on_event`) it knows the last snapshot, which the status is made from. A change that does not need a write is kept
    in memory, and the version stays. `missing_fields`: those that the installed kinds do not have in a status, as the
    server's answers show; a process has one such set.
    """

    def __init__(
        self,
        api: Api,
        kind: Kind,
        namespace: str,
        name: str,
        read_spec: Callable[[Object], Awaitable[Rollout]],
        now: Callable[[], datetime],
        missing_fields: set[tuple[Kind, str]] | None = None,
        writer: StatusWriter | None = None,
    ) -> None:
        self._api = api
        self._kind = kind
        self._namespace = namespace
        self._name = name
        self._read_spec = read_spec
        self._now = now
        self._writer = writer or StatusWriter()
        self._missing_fields = set[tuple[Kind, str]]() if missing_fields is None else missing_fields
        self._snapshot: Snapshot | None = None
        self._object: Object = {}
        """The object as it was last read or written."""
        self._rested = "", ""
        """Its version and the text of its record, in its place while it rests."""
        self._parsed: tuple[str, Record | None] = "", None
        """The last text of a record that was read or written, and that record."""
        self._offered: tuple[Object, Stored] | None = None
        self._unwritten: tuple[str, Record] | None = None
        """The newest record, if it did not need a write, and the text of the one that it replaces."""
        self.invalid_spec = ""
        """Why the spec cannot be used, while a fallback takes its place."""
        self.warnings: str | None = None
        """What the rules warn of; None: that is not known."""
        self.apply_other_requests: Callable[[Object, Record], Awaitable[Record]] | None = None
        """Applies to a record what clients request through other objects than this one."""
        self.defaults: AttemptDefaults | None = None
        """What the attempt runs with where the Rollout's own policy says nothing."""

    @property
    def version(self) -> str:
        """The object's version as it was last read or written; empty before that."""
        return str(self._object["metadata"]["resourceVersion"]) if self._object else self._rested[0]

    @property
    def status_is_stale(self) -> bool:
        """The last record did not need a write, so the status may be out of date."""
        return self._unwritten is not None and self._unwritten[0] == self.text

    @property
    def text(self) -> str:
        """The record as the object has it, in the version that was last read or written."""
        return record_text(self._object) if self._object else self._rested[1]

    def offer(self, one: Object, stored: Stored) -> None:
        """The next `load` returns what was read of this version of the object, from a cache. What is decided on it is
        saved only if there is no newer one."""
        self._offered = one, stored

    def keep(self, one: Object, record: Record) -> None:
        """Keeps in memory what became of this version's record, which needs no write."""
        self._unwritten = record_text(one), record

    def record_in(self, one: Object) -> Record | None:
        """The record that this version of the object has. Raises what `load_record` does."""
        if (text := record_text(one)) != self._parsed[0]:
            self._parsed = text, record_in(one)
        return self._parsed[1]

    def rest(self) -> None:
        """Frees the memory of all that is had again by reading the object: thousands rest at a time."""
        self._parsed = ("", None)
        self._snapshot = None
        self._rested = (self.version, self.text)
        self._object = {}

    async def load(self) -> Stored:
        offered = self._offered
        self._offered = None
        if offered:
            self._object, stored = offered
            return stored
        self._object = await self._api.get(self._kind, self._namespace, self._name)
        if "deletionTimestamp" in self._object["metadata"]:  # the cache has yet to hear of it
            raise RecordConflict("the object is being deleted")
        return await self.read(self._object)

    async def read(self, one: Object) -> Stored:
        """What this version of the object stores. Raises `SpecError` when its spec cannot be used, and as `load`."""
        rollout = await self._read_spec(one)
        before = self._stored(one)
        record = latest_record(one, rollout, before, self._now())
        if record is not None:
            record = abort_for_canary(one, apply_client_requests(one, record, self._now()), self._now())
            record = await self.apply_other_requests(one, record) if self.apply_other_requests else record
        return Stored(one["metadata"]["resourceVersion"], record, rollout, unsaved=record is not before)

    def _stored(self, one: Object) -> Record | None:
        if self._unwritten and self._unwritten[0] == record_text(one):
            return self._unwritten[1]
        return self.record_in(one)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        if record is None or rollout is None:
            remedy = f"change {self._kind.name} {self._namespace}/{self._name} itself"
            raise PermanentBackendError("a Rollout object is its own declaration", remedy=remedy)
        before = self.record_in(self._object)
        if self.defaults:
            await self.defaults.check(before, record)
        if if_version == self.version and before and not needs_write(before, record):
            self.keep(self._object, record)
            return if_version
        await self._write(self.status_of(self._object, rollout, record, self._snapshot), record, if_version)
        return self.version

    def status_of(self, one: Object, rollout: Rollout, record: Record, snapshot: Snapshot | None) -> dict[str, Any]:
        """The status of this version of the object, with what is wrong with its spec."""
        now = self._now()
        wrong = self.invalid_spec
        status = status_of(one, rollout, record, snapshot, now, wrong=wrong, warnings=self.warnings)
        if self.defaults:
            status["conditions"] = self.defaults.note(status["conditions"], record, now)
        if (self._kind, DURATION) in self._missing_fields:
            status.pop(DURATION, None)
        return status_for_kind(self._kind, one, status, now)

    def invalid_status(self, one: Object, message: str) -> dict[str, Any]:
        """The status of this version of the object while its spec cannot be used."""
        return status_for_kind(self._kind, one, invalid(one, message, now := self._now()), now)

    async def write_status(self, one: Object, status: dict[str, Any]) -> None:
        """Writes a new status with the record that this version of the object has. Raises `RecordConflict` when there
        is a newer version."""
        self._object = one
        await self._write(status, self._stored(one), self.version)

    async def forget(self, one: Object) -> None:
        """Removes the record from this version of the object, whose status another controller writes from now on. That
        one must not take our own abort for a person's."""
        self._object, record = one, self.record_in(one)
        conditions = [each for each in conditions_in(one) if each["type"] not in (WARNINGS, DEFAULTS)]
        status = {**one["status"], "conditions": conditions}
        if record and was_aborted_for_canary(record):
            status = {name: value for name, value in status.items() if name not in ("abort", "abortedAt")}
        await self._write(status, None, self.version)

    def on_event(self, event: Event) -> None:
        """Remembers the last snapshot."""
        if isinstance(event, SnapshotTaken):
            self._snapshot = event.snapshot

    async def _write(self, status: dict[str, Any], record: Record | None, version: str) -> None:
        conditions = [one for one in status["conditions"] if one["type"] != RECORD]
        if record is not None:
            text, _ = self._parsed = as_stored(record)
            conditions.append(condition_of(text, self._now()))
        status = {**status, "conditions": conditions}
        try:
            await self._replace(status, version)
        except Refused as error:
            if not (typed := other_types(status, str(error))):
                raise
            await self._replace({**status, **typed}, version)

    async def _replace(self, status: dict[str, Any], version: str) -> None:
        try:
            self._object = await self._writer.write(self._api, self._kind, self._object, status, version)
        except (Conflict, NotFound) as error:
            raise RecordConflict("the object has changed since it was read") from error
        self._object["metadata"].pop("managedFields", None)  # nobody reads them here, and they take memory
        if status.get(DURATION) and DURATION not in self._object["status"]:
            self._missing_fields.add((self._kind, DURATION))

"""Writes the status of a Rollout object, which includes the record.

A single write saves the record, updates the fields that clients such as kubectl read, and acknowledges user requests
such as promote or abort.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.rollout_client import PROGRESS_CONDITION
from bluegreen.controller.approvals.rules import APPROVALS
from bluegreen.controller.argo.canary import was_aborted_for_canary
from bluegreen.controller.declaration.object_names import NAMES
from bluegreen.controller.declaration.policy_defaults import DEFAULTS
from bluegreen.controller.reconcilers.rollout.spec_resolver import ResolvedSpec
from bluegreen.controller.status import invalid, restarts, status_of
from bluegreen.controller.status.conditions import RECORD, WARNINGS
from bluegreen.controller.status.kstatus import other_types, status_for_kind
from bluegreen.controller.status.parser import conditions_in
from bluegreen.controller.status.phase import with_note
from bluegreen.controller.status.record_condition import as_stored, condition_of, needs_write, record_in, record_text
from bluegreen.controller.status.writer import StatusWriter
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.errors import Conflict, RecordConflict

DURATION: Final = "duration"
"""A status field that only recent versions of Argo's CRD have. The API server drops it if it is not in the schema."""


class StatusStore:
    """Stores the record in the status of one Rollout object.

    Every write is a compare-and-swap on the object's resourceVersion, and raises `RecordConflict` if the object has
    changed. A record change that needs no write is kept in memory, and the resourceVersion stays the same.

    `missing_fields` holds the status fields that the installed CRDs lack, as learned from the API server's responses.
    All stores of a process share that set and the `writer`.
    """

    def __init__(
        self,
        api: Api,
        kind: Kind,
        now: Callable[[], datetime],
        missing_fields: set[tuple[Kind, str]],
        writer: StatusWriter,
    ) -> None:
        self._api = api
        self._kind = kind
        self._now = now
        self._writer = writer
        self._missing_fields = missing_fields
        self._object: Object = {}
        """The tracked object: the one that the last step started from, or the result of the last write."""
        self._idle_summary = "", ""
        """The resourceVersion and record JSON of the tracked object, after `free_memory` has dropped the object."""
        self._parsed: tuple[str, Record | None] = "", None
        """The record JSON that was last read or written, and the parsed record."""
        self._unwritten: tuple[str, Record] | None = None
        """The JSON of a stored record, and the newer record that replaces it in memory only."""
        self.restart_obstacle = ""
        """Why the latest eviction for `spec.restartAt` failed, or an empty string. The status reports it."""

    @property
    def version(self) -> str:
        """The resourceVersion of the Rollout object as this store last read or wrote it. Empty before that."""
        return str(self._object["metadata"]["resourceVersion"]) if self._object else self._idle_summary[0]

    @property
    def record_json(self) -> str:
        """The record's JSON in the Rollout object as this store last read or wrote it."""
        return record_text(self._object) if self._object else self._idle_summary[1]

    @property
    def status_is_stale(self) -> bool:
        """True if the latest record change was only kept in memory, so the Rollout's status may be out of date."""
        return self._unwritten is not None and self._unwritten[0] == self.record_json

    def track(self, body: Object) -> None:
        """Remember `body` as the current Rollout object. The next `save` updates this copy."""
        self._object = body

    def latest(self, body: Object) -> Object:
        """Return the tracked Rollout object if it is newer than `body`, and otherwise `body`."""
        return self._object if self._object and self.is_ahead_of(body) else body

    @property
    def tracked(self) -> Object:
        """The Rollout object that the current step started from, or the result of its last write."""
        return self._object

    def is_ahead_of(self, body: Object) -> bool:
        """Return True if this store has already seen a newer resourceVersion of the Rollout object than `body` has."""
        return bool(self.version) and is_newer(self.version, body["metadata"]["resourceVersion"])

    def free_memory(self) -> None:
        """Drop this store's copy of the Rollout object and its parsed record, which can both be read again.

        This saves memory, because thousands of rollouts may be idle at once.
        """
        self._parsed = ("", None)
        self._idle_summary = (self.version, self.record_json)
        self._object = {}

    def stored_record(self, body: Object) -> Record | None:
        """Return the record in the status of the Rollout object `body`, or None if it has none.

        Raises `RecordDamaged` if the record cannot be parsed, or `RecordFromTheFuture` if its schema is too new.
        """
        if (text := record_text(body)) != self._parsed[0]:
            self._parsed = text, record_in(body)
        return self._parsed[1]

    def current_record(self, body: Object) -> Record | None:
        """Return the record of `body`, including changes that are only kept in memory."""
        if self._unwritten and self._unwritten[0] == record_text(body):
            return self._unwritten[1]
        return self.stored_record(body)

    def hides_retirement(self, body: Object) -> bool:
        """Return True if only the record in memory shows that the previous revision is gone.

        Rollouts that wait for this one read the stored record, so this needs a write even if the status is unchanged.
        """
        stored = self.stored_record(body)
        current = self.current_record(body)
        return stored is not None and current is not None and stored.previous != current.previous

    def keep_in_memory(self, body: Object, record: Record) -> None:
        """Remember `record` as the current record of the Rollout object `body`, without writing it to the cluster.

        Use this for changes that can be recovered by observing the cluster again.
        """
        self._unwritten = record_text(body), record

    def build_status(
        self, body: Object, spec: ResolvedSpec, record: Record, snapshot: Snapshot | None
    ) -> dict[str, Any]:
        """Return the new status for the Rollout object `body`, built from the record and the snapshot.

        The status also reports the spec's errors and warnings, and which default RolloutPolicies apply.
        """
        now = self._now()
        if self.restart_obstacle and restarts(spec.rollout, body):
            record = with_note(record, self.restart_obstacle)
        status = status_of(body, spec.rollout, record, snapshot, now, wrong=spec.problems, warnings=spec.warnings)
        status["conditions"] = spec.defaults.update_conditions(status["conditions"], record, now)
        status["conditions"] = spec.approvals.update_conditions(status["conditions"], record, now)
        status["conditions"] = spec.names.update_conditions(status["conditions"], now)
        if (self._kind, DURATION) in self._missing_fields:
            status.pop(DURATION, None)
        return status_for_kind(self._kind, body, status, now)

    def build_invalid_status(self, body: Object, message: str) -> dict[str, Any]:
        """Return the status for `body` that reports an invalid spec."""
        now = self._now()
        return status_for_kind(self._kind, body, invalid(body, message, now), now)

    async def save(self, spec: ResolvedSpec, record: Record, snapshot: Snapshot | None, *, if_version: str) -> str:
        """Save the record and a matching status in the Rollout object, and return the object's resourceVersion.

        Raises `RecordConflict` if the object's resourceVersion is no longer `if_version`.
        """
        before = self.stored_record(self._object)
        if if_version == self.version and before and not needs_write(before, record):
            self.keep_in_memory(self._object, record)
            return if_version
        await self._write(self.build_status(self._object, spec, record, snapshot), record, if_version)
        return self.version

    async def write_status(self, body: Object, status: dict[str, Any]) -> None:
        """Write `status` to the Rollout object `body`, and include the rollout's current record in the same write."""
        self.track(body)
        await self._write(status, self.current_record(body), self.version)

    async def remove_record(self, body: Object) -> None:
        """Remove the record from the status, because another controller takes over the Rollout.

        If bluegreen aborted the release only because the strategy changed to canary, the abort fields are removed too.
        The other controller would mistake them for a user's abort.
        """
        record = self.stored_record(body)
        self.track(body)
        own = (PROGRESS_CONDITION, WARNINGS, DEFAULTS, APPROVALS, NAMES)
        conditions = [condition for condition in conditions_in(body) if condition["type"] not in own]
        status = {**body["status"], "conditions": conditions}
        if record and was_aborted_for_canary(record):
            status = {name: value for name, value in status.items() if name not in ("abort", "abortedAt")}
        await self._write(status, None, self.version)

    async def _write(self, status: dict[str, Any], record: Record | None, version: str) -> None:
        conditions = [condition for condition in status["conditions"] if condition["type"] != RECORD]
        if record is not None:
            text, _ = self._parsed = as_stored(record)
            conditions.append(condition_of(text, self._now()))
        status = {**status, "conditions": conditions}
        try:
            await self._replace(status, version)
        except Refused as error:
            if not (converted := other_types(status, str(error))):
                raise
            await self._replace({**status, **converted}, version)

    async def _replace(self, status: dict[str, Any], version: str) -> None:
        try:
            self._object = await self._writer.write(self._api, self._kind, self._object, status, version)
        except (Conflict, NotFound) as error:
            raise RecordConflict("the Rollout object has changed since it was read") from error
        self._object["metadata"].pop("managedFields", None)  # not needed here, and they use memory
        if status.get(DURATION) and DURATION not in self._object["status"]:
            self._missing_fields.add((self._kind, DURATION))

"""Reads the record from the status of a Rollout object, and applies the requests that clients have written there."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from functools import partial

from attrs import frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.controller.approvals.rules import remembered_rules
from bluegreen.controller.argo.canary import abort_for_canary
from bluegreen.controller.argo.takeover import latest_record
from bluegreen.controller.declaration.policy_defaults import remembered_defaults
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import PermanentBackendError, RecordConflict
from bluegreen.ports import Records, Stored


def effective_record(body: Object, rollout: Rollout, record: Record | None, now: datetime) -> Record | None:
    """Return `record`, updated for changes that others made to the Rollout object `body` after the record was saved.

    - If Argo's controller has managed the Rollout since then, the state that it left in the status is adopted.
    - Requests that clients wrote into the status, such as an abort, are applied.
    - If the Rollout was changed to the canary strategy, the release in progress is aborted.

    If none of these applies, `record` itself is returned.
    """
    record = latest_record(body, rollout, record, now)
    if record is None:
        return None
    return abort_for_canary(body, apply_client_requests(body, record, now, rollout), now)


def check_not_deleted(body: Object) -> None:
    """Raise `RecordConflict` if the object is being deleted. An uncached read can show this before the cache does."""
    if "deletionTimestamp" in body["metadata"]:
        raise RecordConflict("the Rollout object is being deleted")


@frozen
class StatusRecords:
    """A read-only record store that loads from one Rollout object. Dry runs and the command line use it.

    `read_spec` is a function that parses the spec from the fetched Rollout object.
    """

    api: Api
    kind: Kind
    namespace: str
    name: str
    read_spec: Callable[[Object], Awaitable[Rollout]]
    now: Callable[[], datetime]

    async def load(self) -> Stored:
        """Fetch the Rollout object, and return its spec and its record.

        The record includes the commands, such as promote or abort, that the controller has not handled yet.
        Raises `SpecError` if the spec is invalid.
        """
        body = await self.api.get(self.kind, self.namespace, self.name)
        check_not_deleted(body)
        rollout = await self.read_spec(body)
        before = record_in(body)
        record = effective_record(body, rollout, before, self.now())
        return Stored(body["metadata"]["resourceVersion"], record, rollout, unsaved=record is not before)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        """Raise `PermanentBackendError`, because only the controller writes the record."""
        remedy = f"to change the rollout, edit the object {self.kind.name} {self.namespace}/{self.name} in the cluster"
        raise PermanentBackendError("only the controller can save the record of a Rollout object", remedy=remedy)


def read_only_records(api: Api, kind: Kind, namespace: str, name: str) -> Records:
    """Return a read-only `Records` store that loads the spec and the record from a Rollout object."""
    return StatusRecords(api, kind, namespace, name, partial(declared_spec, api), lambda: datetime.now(UTC))


async def declared_spec(api: Api, body: Object) -> Rollout:
    """Parse a Rollout object with the default policies and the approval rules of its current attempt."""
    record = record_in(body)
    defaults = remembered_defaults(body, record).policies if record else ()
    return remembered_rules(body, record).applied_to((await SpecReader().read(api, body, defaults)).rollouts[0])

"""Reads a Rollout object and the record in its status."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Kind, Object
from bluegreen.backends.kubernetes.rollout_client import (
    INVALID_SPEC,
    RolloutStatus,
    is_written_by_argo,
    progress_in,
    reason_in,
    record_in,
    referenced_workload,
)
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.template_match import TemplateMatch
from bluegreen.client.controlled.argo import argo_release
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.core.progress import Progress
from bluegreen.core.record import Record, is_given_up
from bluegreen.errors import BackendError, IllegalCommand


class NotManaged(IllegalCommand):
    """The Rollout object has no current record: bluegreen's controller has not seen it, or Argo's manages it."""


@frozen
class RolloutObject:
    """One version of a Rollout object. `record` is what the controller saved, without the requests that wait.

    `workload` is what its `workloadRef` names, if that can be read. `revisions` are read only if the controller has not
    seen the spec.
    """

    api: Api
    kind: Kind
    body: Object
    record: Record
    workload: Object | None = None
    revisions: Sequence[ReplicaSetRevision] = ()
    argo_progress: Progress | None = None
    """Set if Argo's controller has written the status. The record is then derived from that status too."""
    is_outdated: bool = False
    """Whether an observation has contradicted the status."""

    @staticmethod
    async def read(handle: RolloutHandle, *, may_be_new: bool = False, may_be_argos: bool = False) -> RolloutObject:
        """Fetch the object. Raises `NoSuchRollout` if it is deleted, and the error of `of`."""
        assert isinstance(handle, ControlledRollout)
        api = await handle.api()
        try:
            body = await api.get(handle.kind, handle.namespace, handle.plain)
        except NotInstalled:
            raise
        except NotFound:
            body = None
        if body is None or "deletionTimestamp" in body["metadata"]:
            raise NoSuchRollout(f"Rollout {handle.name} was deleted")
        workload = await watched_workload(api, body)
        current = RolloutObject.of(handle, api, body, workload, may_be_new=may_be_new, may_be_argos=may_be_argos)
        needs_revisions = not (current.status.seen or may_be_argos)
        if needs_revisions and current.record.current and body["spec"].get("template"):
            with suppress(BackendError):  # an abort must not depend on it
                bodies, _ = await api.list(REPLICA_SET, handle.namespace, labels=f"{ROLLOUT_LABEL}={handle.plain}")
                return evolve(current, revisions=read_revisions(bodies))
        return current

    @staticmethod
    def of(
        handle: ControlledRollout,
        api: Api,
        body: Object,
        workload: Object | None,
        *,
        may_be_new: bool,
        may_be_argos: bool,
    ) -> RolloutObject:
        """Return the object with its record. Raises `NotManaged` if it has no current one.

        With `may_be_new`, an object whose first release has not started gets the initial record instead. With
        `may_be_argos`, one that Argo's controller manages gets a derived record.
        """
        status = RolloutStatus.of(body, workload)
        record = record_in(body)
        now = datetime.now(UTC)
        if record is not None and not is_written_by_argo(body):
            return RolloutObject(api, handle.kind, body, record, workload)
        # The controller saves no record until the spec is valid.
        is_invalid = record is None and status.reason == INVALID_SPEC
        has_argo_release = may_be_argos and bool(status.current)
        is_new = not status.phase or (is_invalid and not has_argo_release)
        if may_be_new and is_new:
            return RolloutObject(api, handle.kind, body, Record.new(now), workload)
        if may_be_argos:
            record, progress = argo_release(body, status, now)
            return RolloutObject(api, handle.kind, body, record, workload, argo_progress=progress)
        if is_invalid:
            raise NotManaged(no_release_yet(handle, status))
        argo = ", or use kubectl argo rollouts if Argo's controller manages it" if handle.has_plugin else ""
        problem = f"{handle.name} is a Rollout object that bluegreen's controller does not manage"
        raise NotManaged(f"{problem}: start that controller{argo}")

    @cached_property
    def status(self) -> RolloutStatus:
        """The status fields that Argo defines. The phase is `Unknown` until a controller has written one."""
        status = RolloutStatus.of(self.body, self.workload)
        return status if status.phase else evolve(status, phase="Unknown")

    @property
    def is_argos(self) -> bool:
        """True if Argo's controller manages the object."""
        return self.argo_progress is not None

    @cached_property
    def requested_record(self) -> Record:
        """The record as the controller will have it once it has carried out the requests that wait."""
        return self.record if self.is_argos else apply_client_requests(self.body, self.record, datetime.now(UTC))

    @cached_property
    def published(self) -> Progress | None:
        """The progress in the status, if it describes the latest spec."""
        if self.is_argos:
            return self.argo_progress if self.status.seen else None
        published = progress_in(self.body)
        return published.progress if published and published.describes(self.body, self.workload) else None

    @property
    def progress(self) -> Progress | None:
        """The progress, or None if the controller has yet to act on the latest spec, a request or an outage."""
        if self.is_outdated or self.requested_record is not self.record:
            return None
        if self.status.seen and self.status.reason == INVALID_SPEC:
            return evolve(self.published or Progress(), spec_error=self.status.message)
        return self.published

    @property
    def is_paused(self) -> bool:
        """The value of `spec.paused`."""
        return bool(self.body["spec"].get("paused"))

    @property
    def is_abort_pending(self) -> bool:
        """True if a client has requested an abort that the controller has yet to record."""
        return is_given_up(self.requested_record) and not is_given_up(self.record)

    @property
    def is_template_recorded(self) -> bool:
        """True if the record's current revision is known to be that of the pod template in the spec."""
        if self.status.seen:
            return True
        template = self.body["spec"].get("template")
        with suppress(AttributeError, KeyError, TypeError):  # nothing has validated this template yet
            return (
                bool(template) and TemplateMatch(template, self.revisions).revision(self.record) == self.record.current
            )
        return False

    async def patch_status(self, fields: Object) -> None:
        """Change status fields. Raises `Conflict` if the object has changed since it was read."""
        metadata = self.body["metadata"]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": fields}
        await self.api.patch(self.kind, metadata["namespace"], metadata["name"], patch, part="status")


async def watched_workload(api: Api, body: Object) -> Object | None:
    """Return the workload whose generation the controller reports, or None. It reports none for an invalid spec."""
    with suppress(BackendError):  # an abort must not depend on it
        if reason_in(body) != INVALID_SPEC:
            return await referenced_workload(api, body["metadata"]["namespace"], body)
    return None


def no_release_yet(handle: RolloutHandle, status: RolloutStatus) -> str:
    """Return the refusal of a command for a Rollout whose first release the controller cannot start."""
    return f"{handle.name} has had no release yet: {status.message}"

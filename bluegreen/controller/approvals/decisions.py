"""Reads the RolloutApproval objects of one Rollout, and reports in the status of each whether it counts."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import CacheLags, Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, ROLLOUT_LABEL, ROLLOUTS, Object
from bluegreen.controller.approvals.admission import ADMISSION_BINDING, ADMISSION_POLICY
from bluegreen.controller.approvals.enforcement import INSTALL, created_at, enforced_since
from bluegreen.controller.approvals.rules import UNKNOWN
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core.json_values import printable
from bluegreen.core.record import Healthy, Record
from bluegreen.core.snapshot import ApprovalDecision, Unobserved
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Failed
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, RecordError

AGAIN_S = 5.0
"""Seconds between reads during a release, while the approvals cannot be watched."""
REPORTS_MAX: Final = 10
"""The maximum number of objects that one reconcile updates, so that a flood of them cannot delay an abort."""
_OTHER_ATTEMPT: Final = "the current release is attempt "
"""The start of the status message of an approval that is ignored for good, even if its attempt starts later."""
_WATCHED: Final = (ROLLOUT_APPROVAL, ADMISSION_POLICY, ADMISSION_BINDING)
log = logging.getLogger("bluegreen")


class ApprovalIgnored(PermanentBackendError):
    """A RolloutApproval does not count. This is reported as an Event, and is never raised."""


@frozen
class RolloutApprovals:
    """The RolloutApproval objects of the Rollout `owner`, which has `apiVersion`, `kind` and `metadata`.

    The watches start after the first successful read, so a cluster without approvals has none. Reads through `cache`
    make a change to an approval or an admission policy trigger a reconcile.
    """

    api: Api
    informers: Informers
    cache: CachedClient
    clock: Clock
    on_event: Callable[[Object, Failed], None]
    owner: Object

    async def read(self, rollout: Rollout) -> tuple[ApprovalDecision, ...]:
        """Return the verified decisions, from uncached reads. Raises `BackendError` if none can be trusted."""
        return await self._decisions(self.api, rollout)

    async def read_cached(self, rollout: Rollout) -> tuple[ApprovalDecision, ...] | Unobserved | None:
        """Return the value for `Snapshot.approvals`, from the cache if possible. Raises `CacheLags`."""
        if not rollout.policy.approvals:
            return None
        try:
            return await self._decisions(self._client(), rollout)
        except CacheLags:
            raise
        except BackendError as error:
            return Unobserved(self.clock.now(), str(error), permanent=error.permanent)

    async def sync(self, rollout: Rollout, record: Record | None) -> float | None:
        """Set the owner and the status of each approval. Return the seconds until the next reconcile, or None.

        This never raises, because it must not block the release.
        """
        if not rollout.policy.approvals or record is None:
            return None
        if self._client() is not self.cache:
            return None if isinstance(record.phase, Healthy) else AGAIN_S
        try:
            approvals, since = await self._verified(self.cache, rollout)
        except BackendError as error:
            return None if error.permanent else AGAIN_S
        statuses = ((body, self._status(body, since, rollout, record)) for body in approvals)
        due = [(body, status) for body, status in statuses if status != body.get("status")]
        try:
            if any(_is_for_other_attempt(status) for _, status in due) and not await self._is_latest(record):
                return AGAIN_S
            for body, status in due[:REPORTS_MAX]:
                with suppress(NotFound, Conflict):
                    await self._report(body, status)
        except BackendError as error:
            log.warning("%s/%s: cannot update a RolloutApproval: %s", rollout.namespace, rollout.name, error)
            return None if error.permanent else AGAIN_S
        return AGAIN_S if due else None

    async def _is_latest(self, record: Record) -> bool:
        """Return True if an uncached read shows the attempt in `record`. An approver may have seen a newer one."""
        kind = next(kind for kind in ROLLOUTS if kind.version == self.owner["apiVersion"])
        metadata = self.owner["metadata"]
        try:
            latest = record_in(await self.api.get(kind, metadata["namespace"], metadata["name"]))
        except NotFound, RecordError:
            return False
        return latest is not None and (latest.current, latest.attempt) == (record.current, record.attempt)

    def _client(self) -> Api:
        namespace = self.owner["metadata"]["namespace"]
        is_cached = all(self.informers.synced(kind, namespace) for kind in _WATCHED)
        return self.cache if is_cached else self.api

    async def _decisions(self, api: Api, rollout: Rollout) -> tuple[ApprovalDecision, ...]:
        approvals, since = await self._verified(api, rollout)
        return tuple(_decision(body["spec"]) for body in approvals if not self._distrust(body, since))

    async def _verified(self, api: Api, rollout: Rollout) -> tuple[list[Object], datetime]:
        """Return the rollout's approvals, oldest first, and the time since which new ones have been checked."""
        if UNKNOWN in rollout.policy.approvals:
            message = "a policy that may require approvals is invalid or cannot be read"
            raise PermanentBackendError(message, remedy="check the rollout's own and the default RolloutPolicies")
        labels = f"{ROLLOUT_LABEL}={rollout.name}" if api is self.cache else ""
        try:
            listed, _ = await api.list(ROLLOUT_APPROVAL, rollout.namespace, labels=labels)
            since = await enforced_since(api)  # after the list, so that it covers the creation of every listed object
        except Forbidden, NotInstalled:
            raise PermanentBackendError("approvals are not installed for this controller", remedy=INSTALL) from None
        for kind in _WATCHED:
            self.informers.of(kind)
        approvals = (body for body in listed if body["spec"]["rollout"] == rollout.name)
        return sorted(approvals, key=lambda body: (created_at(body), body["metadata"]["name"])), since

    def _distrust(self, body: Object, since: datetime) -> str:
        """Return why an approval does not count for any attempt, or an empty string."""
        if _is_for_other_attempt(body.get("status") or {}):
            return str(body["status"]["message"])
        if created_at(body) < since:
            return f"it was created before {format_time(since)}, when the admission policies took effect"
        uids = {owner["uid"] for owner in body["metadata"].get("ownerReferences") or () if owner["kind"] == "Rollout"}
        if created_at(body) < created_at(self.owner) or uids - {self.owner["metadata"]["uid"]}:
            return "it was created before the Rollout"
        return ""

    def _status(self, body: Object, since: datetime, rollout: Rollout, record: Record) -> Object:
        """Return the status that an approval should have. It stays as it is once the attempt is over."""
        spec = body["spec"]
        is_current = (spec["revision"], spec["attempt"]) == (record.current, record.attempt)
        status: Object | None = body.get("status")
        if status and (not is_current or isinstance(record.phase, Healthy)):
            return status
        gates = [rule.gate for rule in rollout.policy.approvals]
        why = self._distrust(body, since)
        if not why and not is_current:
            why = f"{_OTHER_ATTEMPT}{record.attempt}, of revision {record.current}"
        if not why and spec["gate"] not in gates:
            why = f"the rollout's approval gates are {', '.join(gates)}"
        return {"phase": "Ignored", "message": why} if why else {"phase": "Accepted"}

    async def _report(self, body: Object, status: Object) -> None:
        """Write the status. Raises `Conflict` if `body` is out of date, because it may lack a final status."""
        metadata = body["metadata"]
        version = {"resourceVersion": metadata["resourceVersion"]}
        place = (ROLLOUT_APPROVAL, metadata["namespace"], metadata["name"])
        if not metadata.get("ownerReferences"):
            owner = {key: self.owner[key] for key in ("apiVersion", "kind")}
            owner |= {key: self.owner["metadata"][key] for key in ("name", "uid")}
            owned = await self.api.patch(*place, {"metadata": {**version, "ownerReferences": [owner]}})
            version = {"resourceVersion": owned["metadata"]["resourceVersion"]}
        await self.api.patch(*place, {"metadata": version, "status": {"message": None, **status}}, part="status")
        if why := status.get("message"):
            error = ApprovalIgnored(why, remedy="create a new approval if it is still needed")
            what = f"ignored RolloutApproval {metadata['name']} of {body['spec']['approver']}"
            self.on_event(self.owner, Failed(what, error, 0.0))


def _is_for_other_attempt(status: Object) -> bool:
    return str(status.get("message")).startswith(_OTHER_ATTEMPT)


def _decision(spec: Object) -> ApprovalDecision:
    return ApprovalDecision(
        spec["gate"],
        RevisionId(spec["revision"]),
        spec["attempt"],
        spec["approver"],
        approved=spec["decision"] == "approve",
        reason=printable(spec.get("reason", "")),
    )

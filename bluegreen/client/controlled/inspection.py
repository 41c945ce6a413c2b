"""Shows a Rollout object in an incident: also while its spec is invalid, and if its controller is not responding."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import LEASE, Object
from bluegreen.backends.kubernetes.rollout_client import (
    INVALID_SPEC,
    RolloutStatus,
    is_written_by_argo,
    record_in,
)
from bluegreen.client.controlled.client import NOTICE_S
from bluegreen.client.controlled.rollout_object import watched_workload
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.client.stores.observe import Inspection
from bluegreen.controller.declaration.object_names import stored_names
from bluegreen.controller.reconcilers.rollout.status_records import StatusRecords, spec_in_effect
from bluegreen.controller.status.client_requests import carry_out_requests
from bluegreen.core.hook_runs import waits_for_hooks
from bluegreen.core.record import Degraded
from bluegreen.core.spec import Rollout
from bluegreen.engine.follow import Countdown
from bluegreen.errors import BackendError
from bluegreen.ports import Records
from bluegreen.views.rollout import RolloutView

POLL_S: Final = 0.25
"""Seconds between reads while the controller still has time to answer."""
RENEWAL_SHARE: Final = 0.15
"""The share of a Lease's duration within which the controller renews it."""


class _InspectedRollout(ControlledRollout):
    """A handle for display only. An invalid spec is replaced by the fallback that the controller uses."""

    def __init__(self, handle: ControlledRollout) -> None:
        super().__init__(handle._cluster, handle.kind, handle.plain, handle.namespace)
        self.problems = ""
        """The errors of the spec that was last read."""
        self.is_fallback = False

    async def exists(self) -> bool:
        with suppress(NotFound):
            body = await (await self.api()).get(self.kind, self.namespace, self.plain)
            return "deletionTimestamp" not in body["metadata"]
        return False

    async def _records(self) -> Records:
        api = await self.api()
        return StatusRecords(api, self.kind, self.namespace, self.plain, self._read_spec, lambda: datetime.now(UTC))

    async def _read_spec(self, body: Object) -> Rollout:
        rollout, problems = await spec_in_effect(await self.api(), body)
        self.is_fallback = bool(problems)
        self.problems = problems or _reported_problems(body)
        return rollout


class ControllerCheck:
    """Finds out if a controller is not responding. `cause` says why, once it has had its time to answer."""

    def __init__(self) -> None:
        self.cause = ""
        self._answer: Countdown | None = None
        self._renewed = ""

    async def update(self, api: Api, lease: str, body: Object | None = None) -> bool:
        """Read the controller's Lease, and check its answers to the Rollout `body`. Return False while in doubt."""
        lease_problem, renewed, renewal_s = await _lease_problem(api, lease)
        if self._renewed not in ("", renewed):  # it only looks expired, because the controller's clock is behind
            lease_problem = ""
        self._renewed = renewed
        problem = lease_problem or (await _unanswered(api, body) if body else "")
        self._answer = (self._answer or Countdown(max(NOTICE_S, renewal_s))) if problem else None
        is_certain = self._answer is None or self._answer.is_over
        self.cause = problem if is_certain else ""
        return is_certain


class ObjectInspection(Inspection):
    """Adds an invalid spec and a silent controller to the view."""

    handle: _InspectedRollout

    def __init__(self, handle: RolloutHandle) -> None:
        assert isinstance(handle, ControlledRollout)
        super().__init__(_InspectedRollout(handle))
        self._check = ControllerCheck()

    async def check_controller(self, *, wait: bool) -> None:
        handle = self.handle
        api = await handle.api()
        while True:
            body = await api.get(handle.kind, handle.namespace, handle.plain)
            if await self._check.update(api, stored_names(body).lease, body) or not wait:
                return
            await asyncio.sleep(POLL_S)

    def completed(self, view: RolloutView) -> RolloutView:
        """Return the view with the result of `check_controller`, and with the errors of the spec that was last read."""
        view = evolve(view, not_responding=self._check.cause)
        if not self.handle.problems:
            return view
        message = "; ".join(filter(None, (self.handle.problems, view.message)))
        view = evolve(view, phase=Degraded.__name__, reason=INVALID_SPEC, message=message, activity="", until=None)
        view = evolve(view, _progress=evolve(view._progress, spec_error=self.handle.problems))
        if self.handle.is_fallback:  # its values are not what the user declared
            return evolve(view, declared=None, policy={})
        return view


def _reported_problems(body: Object) -> str:
    """Return what the controller has found wrong with the latest spec, such as a missing Service, or ""."""
    status = RolloutStatus.of(body)
    return status.message.removeprefix(f"{INVALID_SPEC}: ") if status.seen and status.reason == INVALID_SPEC else ""


async def _lease_problem(api: Api, lease: str) -> tuple[str, str, float]:
    """Return why the Lease shows that no controller leads, or "".

    Also return when it was last renewed, and the seconds within which a leader renews it.
    """
    namespace, _, name = lease.partition("/")
    with suppress(BackendError):  # few users may read the controller's namespace
        spec = (await api.get(LEASE, namespace, name)).get("spec") if name else None
        if spec and not (spec.get("holderIdentity") and spec.get("renewTime")):
            return f"no process holds its Lease {lease} (which is normal if Argo's controller has taken over)", "", 0
        if spec:
            now_s = api.server_time_s() or datetime.now(UTC).timestamp()  # a workstation's clock may be far off
            duration_s = spec.get("leaseDurationSeconds", 0)
            if now_s - datetime.fromisoformat(spec["renewTime"]).timestamp() > duration_s:
                return f"its Lease {lease} has expired", spec["renewTime"], RENEWAL_SHARE * duration_s
    return "", "", 0


async def _unanswered(api: Api, body: Object) -> str:
    """Return what a controller should have answered, or ""."""
    record = None if is_written_by_argo(body) else record_in(body)
    if record and carry_out_requests(body, record, datetime.now(UTC))[1]:
        return "it has not recorded a request, such as an abort"
    if RolloutStatus.of(body, await watched_workload(api, body)).seen or (record and waits_for_hooks(record)):
        return ""
    return "it has not acted on the latest spec"

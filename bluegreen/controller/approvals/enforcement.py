"""Checks that the admission policies for approvals are enforced. Without them, any user can claim any name."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.approvals.admission import ADMISSION_BINDING, ADMISSION_POLICY, admission_objects
from bluegreen.errors import PermanentBackendError

PROPAGATION_S = 10
"""Seconds after its creation from which every API server is assumed to enforce a policy."""
INSTALL: Final = "apply the output of bluegreen install --with approvals, which needs Kubernetes 1.30 or newer"
_KINDS: Final = {kind.name: kind for kind in (ADMISSION_POLICY, ADMISSION_BINDING)}
_EXPECTED: Final = admission_objects()


async def enforced_since(api: Api) -> datetime:
    """Return the time from which the API server has checked every new RolloutApproval.

    Raises `PermanentBackendError` if a policy or a binding is missing or has been edited. An edit that was reverted
    counts too, because Kubernetes does not record how long the edit lasted.
    """
    times = list[datetime]()
    for expected in _EXPECTED:
        kind = _KINDS[expected["kind"]]
        name = expected["metadata"]["name"]
        try:
            found = await api.get(kind, "", name)
        except NotFound:
            raise PermanentBackendError(f"{kind.name} {name} is missing", remedy=INSTALL) from None
        if found["metadata"].get("generation", 1) != 1 or _without_empty(found.get("spec")) != expected["spec"]:
            remedy = "delete it, then apply the output of bluegreen install --with approvals"
            raise PermanentBackendError(f"{kind.name} {name} has been edited", remedy=remedy)
        times.append(created_at(found))
    return max(times) + timedelta(seconds=PROPAGATION_S)


def created_at(body: Object) -> datetime:
    """Return the creation time of an object, which the API server sets and no client can change."""
    return datetime.fromisoformat(body["metadata"]["creationTimestamp"])


def _without_empty(value: Any) -> Any:
    """Return `value` without empty mappings, which the API server adds for omitted selectors."""
    if not isinstance(value, dict):
        return value
    return {key: kept for key, item in value.items() if (kept := _without_empty(item)) != {}}

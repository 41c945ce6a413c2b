"""The last step of handing a canary Rollout over to Argo Rollouts."""

from __future__ import annotations

from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, SERVICE, Object
from bluegreen.backends.kubernetes.routers.service_selector import released
from bluegreen.controller.argo.canary import managed_services
from bluegreen.controller.reconcilers.rollout.status_store import StatusStore
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId

AGAIN_S: Final = 2.0
"""How often it is checked whether the other revisions' pods have gone."""


async def hand_over(api: Api, store: StatusStore, declared: Object, snapshot: Snapshot) -> float | None:
    """Removes our label from the Services and our record from the status, once a single revision has pods. Seconds
    until the next try; None when it is done."""
    workloads = snapshot.workloads
    if not isinstance(workloads, Observed) or sum(one.replicas > 0 for one in workloads.value.revisions) > 1:
        return AGAIN_S
    namespace = declared["metadata"]["namespace"]
    name = declared["metadata"]["name"]
    if await _have_pods(api, namespace, [one.id for one in workloads.value.revisions if not one.replicas]):
        return AGAIN_S
    for one in await managed_services(api, namespace, name):
        await api.patch(SERVICE, namespace, one["metadata"]["name"], released(one))
    await store.remove_record(declared)
    return None


async def _have_pods(api: Api, namespace: str, revisions: list[RevisionId]) -> bool:
    """Whether pods of these revisions may yet get traffic: they go later than their ReplicaSets are scaled down."""
    if not revisions:
        return False
    found, _ = await api.list(POD, namespace, labels=f"{HASH_LABEL} in ({','.join(revisions)})")
    staying = (one for one in found if "deletionTimestamp" not in one["metadata"])
    return any(one.get("status", {}).get("phase") not in ("Failed", "Succeeded") for one in staying)

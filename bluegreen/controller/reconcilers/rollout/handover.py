"""Removes bluegreen's state from a Rollout that now uses the canary strategy, so that Argo Rollouts can take over."""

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
"""Seconds between checks for whether the pods of the other revisions are gone."""


async def hand_over(api: Api, store: StatusStore, declared: Object, snapshot: Snapshot) -> float | None:
    """Finish handing a canary Rollout over to Argo Rollouts, once at most one revision has pods.

    This removes the revision hash from the Services' selectors, and bluegreen's record from the Rollout's status.
    Returns None when that is done. While several revisions may have pods, it changes nothing, and returns the seconds
    to wait before calling it again.
    """
    workloads = snapshot.workloads
    if not isinstance(workloads, Observed) or sum(revision.replicas > 0 for revision in workloads.value.revisions) > 1:
        return AGAIN_S
    namespace = declared["metadata"]["namespace"]
    name = declared["metadata"]["name"]
    if await _have_pods(
        api, namespace, [revision.id for revision in workloads.value.revisions if not revision.replicas]
    ):
        return AGAIN_S
    for service in await managed_services(api, namespace, name):
        await api.patch(SERVICE, namespace, service["metadata"]["name"], released(service))
    await store.remove_record(declared)
    return None


async def _have_pods(api: Api, namespace: str, revisions: list[RevisionId]) -> bool:
    """Return True if these revisions have pods that could still get traffic. Pods outlive their scale-down briefly."""
    if not revisions:
        return False
    pods, _ = await api.list(POD, namespace, labels=f"{HASH_LABEL} in ({','.join(revisions)})")
    remaining = (pod for pod in pods if "deletionTimestamp" not in pod["metadata"])
    return any(pod.get("status", {}).get("phase") not in ("Failed", "Succeeded") for pod in remaining)

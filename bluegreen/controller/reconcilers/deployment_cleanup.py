"""Resumes a Deployment that was paused for a Rollout's `workloadRef`, once no Rollout refers to it any more.

A resumed Deployment replaces its pods if its template has changed, and the new pods have no revision label. So it stays
paused as long as a Service selects its pods by that label. A Deployment that was just restored from a backup also stays
paused, because its Rollout may be restored next.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, ROLLOUTS, SERVICE, Object, annotations_of
from bluegreen.backends.kubernetes.rollout_client import workload_ref_in
from bluegreen.backends.kubernetes.workloads.workload_ref import PAUSED_UID, paused_by, resume, revision_id
from bluegreen.controller.declaration.object_names import stored_names
from bluegreen.controller.reconcilers.cleanup import AGAIN_S, SOON_S, CleanupReconciler
from bluegreen.errors import BackendError, Conflict

log = logging.getLogger("bluegreen")


async def watch_paused_deployments(api: Api, informers: Informers, namespace: str) -> None:
    """Start watching Deployments if a rollout has paused one. That rollout may have been deleted in the meantime.

    Otherwise Deployments are watched only from the first `workloadRef` on, which saves memory in most clusters.
    """
    while True:
        try:
            owners, _ = await api.list(DEPLOYMENT, namespace, keep=paused_by)
        except BackendError as error:
            if error.permanent or isinstance(error, NotFound):  # without access to Deployments, none was paused
                return
            await asyncio.sleep(AGAIN_S)
            continue
        if any(owners):
            informers.of(DEPLOYMENT)
        return


class DeploymentCleanup(CleanupReconciler):
    """Resumes one Deployment after the Rollout that paused it has been deleted, or has lost its `workloadRef`."""

    __slots__ = ()

    async def reconcile(self) -> float | None:
        """Resume the Deployment if no Rollout uses it.

        Returns the seconds until the next reconcile, or None to wait for a change. Raises `BackendError` if the API
        server rejects a request or does not respond.
        """
        cache = self._cache()
        deployment = self._shared.informers.of(DEPLOYMENT).get(self._key.namespace, self._key.name)
        if deployment is None or not (owner := paused_by(deployment)):
            return None
        for kind in ROLLOUTS:
            with suppress(NotFound):
                if self._is_used_by(await cache.get(kind, self._key.namespace, owner)):
                    return None
        if users := [rollout for rollout in (await self._declared()).rollouts if self._is_used_by(rollout)]:
            user = users[0]["metadata"]["name"]
            self.marks.update(self._shared.informers.of(kind).mark(self._key.namespace, user) for kind in ROLLOUTS)
            return None
        if await self._has_configmap_record(owner) or await self._is_selected(deployment):
            return None
        is_copy = annotations_of(deployment).get(PAUSED_UID) != deployment["metadata"]["uid"]
        if is_copy and (wait_s := self._restore_wait_s(deployment)):
            return wait_s
        try:
            await resume(self._api, deployment)
        except Conflict, NotFound:
            return SOON_S
        log.info("Deployment %s was resumed, because Rollout %s no longer uses it", self._key, owner)
        return None

    def _is_used_by(self, rollout: Object) -> bool:
        refs = (workload_ref_in(rollout), stored_names(rollout).workload)
        refers = any((ref.get("kind"), ref.get("name")) == (DEPLOYMENT.name, self._key.name) for ref in refs)
        return refers and "deletionTimestamp" not in rollout["metadata"]

    async def _is_selected(self, deployment: Object) -> bool:
        """Return True if a Service selects the Deployment's pods by revision. Its next change triggers a reconcile."""
        informer = self._shared.informers.of(SERVICE)
        revision = revision_id(deployment)
        names = [
            service["metadata"]["name"]
            for service in informer.select(self._key.namespace, ())
            if (service["spec"].get("selector") or {}).get(HASH_LABEL) == revision
        ]
        self.marks.update(informer.mark(self._key.namespace, name) for name in names)
        return bool(names)

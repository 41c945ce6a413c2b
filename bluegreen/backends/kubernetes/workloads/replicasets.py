"""The workloads of a rollout: a ReplicaSet `ROLLOUT-REVISION` for each revision."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from itertools import chain
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET, ROLLOUT_LABEL, Object, new_write
from bluegreen.backends.kubernetes.workloads.pod_template import (
    affinity_patch,
    revision_name,
    template_hash,
    template_text,
    with_hash_label,
)
from bluegreen.backends.kubernetes.workloads.pods import container_port, pods_of, ready_addresses, unready_reasons
from bluegreen.backends.kubernetes.workloads.replicaset_metadata import ReplicaSetSync, is_up_to_date
from bluegreen.backends.kubernetes.workloads.replicaset_template import add_anti_affinity, create_replicaset
from bluegreen.backends.kubernetes.workloads.revisions import DEADLINE, ORDINAL, ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS, ReferencedWorkload, scaled_down
from bluegreen.backends.last_look import LastLook
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.errors import BackendError, Conflict

AVAILABLE: Final = "availableReplicas"
LABEL_ROUTERS: Final = frozenset({"service", "istio", "gatewayApi", "ingressWeights"})
"""The routers that find pods by their labels. All others are given addresses."""
TRIES: Final = 10
"""So often a write is tried whose object changed since it was read: its status does, with every pod."""
AGAIN_S: Final = 5.0
"""Pods are not watched: while some are not available, their reasons are read so often."""


@frozen
class _Look:
    """One live read: all that runs, by age; the declared template; and the resourceVersion of the list."""

    found: list[ReplicaSetRevision]
    template: Mapping[str, JSON]
    version: str

    @cached_property
    def declared(self) -> RevisionId:
        """The revision of the declared template, whether it exists yet or not."""
        digest = template_hash(template_text(self.template))
        made = (one.id for one in self.found if one.digest == digest)
        undone = (one.id for one in self.found if one.is_template_of(self.template))
        return next(chain(made, undone), None) or revision_name(digest, {one.id for one in self.found})

    def get(self, revision: RevisionId) -> ReplicaSetRevision | None:
        """One revision, if it is there."""
        return next((one for one in self.found if one.id == revision), None)


class ReplicaSets:
    """Keeps the promises of `Workloads`.

    A version is no resourceVersion, which changes with every pod: it changes with what is asked for. `owner` is the
    object that the ReplicaSets are deleted with, if there is one. With `drives`, `observe` also brings the ReplicaSets
    up to date (see `replicaset_metadata`); without, it changes nothing. With `addressed` it reports where the replicas
    answer even if no layer needs it.
    """

    def __init__(
        self,
        api: Api,
        caches: Informers,
        rollout: Rollout,
        *,
        owner: Object | None = None,
        drives: bool = True,
        addressed: bool = False,
    ) -> None:
        self._api = api
        self._caches = caches
        self._owner = owner
        self._rollout = rollout
        self._workload_ref = ReferencedWorkload(api)
        self._sync = ReplicaSetSync(api, caches, self._workload_ref, owner) if drives else None
        self._addressed = addressed
        self._seen = LastLook("")
        self._observed: _Look | None = None
        """What `observe` has read. A write begins with that, since it fails if anything has changed."""
        self._unavailable = False

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        look = await self._look(rollout)
        if self._sync is not None and await self._sync.sync(rollout, look.found, look.declared):
            look = await self._look(rollout)
        self._seen.look(look.version)
        self._observed = look
        self._unavailable = any(one.count(AVAILABLE) < one.replicas for one in look.found)
        addressed = self._addressed or any(router.kind not in LABEL_ROUTERS for router in rollout.policy.routers)
        pods = await self._pods(look.found) if addressed or self._unavailable else None
        states = tuple(_state(one, pods, rollout if addressed else None) for one in look.found)
        if self._sync is not None and (trouble := self._sync.trouble):
            states = tuple(evolve(one, reasons=(*one.reasons, trouble)) if one.replicas else one for one in states)
        return WorkloadsState(look.declared, states)

    def is_up_to_date(self) -> bool:
        """Whether `drives` would have changed nothing of what was observed."""
        look = self._observed
        return look is not None and is_up_to_date(self._caches, self._rollout, look.found, look.declared)

    def continue_from(self, other: ReplicaSets) -> None:
        """The next write begins with what the other one has observed."""
        self._rollout = other._rollout
        self._observed = other._observed

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        for attempt in range(TRIES):
            look = await self._look_for_write(rollout, attempt)
            known = look.get(revision)
            if known is None:
                if revision != look.declared:
                    raise Conflict(f"revision {revision} is gone, and the declared template makes another one")
                done = await create_replicaset(
                    self._api, rollout, revision, look.template, replicas, look.found, self._owner
                )
            elif known.deleting:
                message = f"ReplicaSet {rollout.namespace}/{known.name} is being deleted, and is made anew afterwards"
                raise BackendError(message, retry_after_s=1)
            else:
                spec: dict[str, Any] = {"replicas": max(known.replicas, replicas)}
                if not known.referenced:
                    spec["minReadySeconds"] = rollout.min_ready_seconds
                if rollout.strategy.anti_affinity and not known.replicas:  # another one is stable by now
                    template = await add_anti_affinity(
                        self._api, rollout, with_hash_label(known.template, revision), look.found
                    )
                    spec["template"] = affinity_patch(template)
                done = await self._write(known, {"spec": spec})
            if done:
                return
        raise self._write_error(revision)

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        for attempt in range(TRIES):
            known = await self._get_unchanged(revision, if_version, attempt)
            if known is None:
                raise Conflict(f"revision {revision} is gone")
            notes = {} if replicas else {DEADLINE: None}
            change = {"metadata": {"annotations": notes}, "spec": {"replicas": min(known.replicas, replicas)}}
            if await self._write(known, scaled_down(self._rollout, known, replicas) if known.referenced else change):
                return
        raise self._write_error(revision)

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        for attempt in range(TRIES):
            known = await self._get_unchanged(revision, if_version, attempt)
            if known is None:
                return
            if known.replicas or known.status.get("replicas"):
                raise Conflict(f"revision {revision} has replicas left")
            version = known.body["metadata"]["resourceVersion"]
            with suppress(Conflict, NotFound):
                await self._api.delete(known.kind, self._rollout.namespace, known.name, if_version=version)
                return
        raise self._write_error(revision)

    async def changed(self) -> None:
        """Returns when a ReplicaSet of this rollout has changed, or the workload that has its template; and now and
        then while pods are not available."""
        namespace = self._rollout.namespace
        ref = self._rollout.workload_ref
        labels = f"{ROLLOUT_LABEL}={self._rollout.name}"
        version = self._seen.wait()
        waits = [self._caches.newer(REPLICA_SET, namespace, version, labels=labels)]
        if ref is not None:
            waits.append(self._caches.newer(KINDS[ref.kind], namespace, version, name=ref.name))
        with suppress(TimeoutError):
            async with asyncio.timeout(AGAIN_S if self._unavailable else None):
                await first_of(*waits)

    async def _look(self, rollout: Rollout | None = None) -> _Look:
        rollout = self._rollout = rollout or self._rollout  # another look may be for another declaration meanwhile
        name = rollout.name
        namespace = rollout.namespace
        found, version = await self._caches.lists.labelled(self._api, REPLICA_SET, namespace, ROLLOUT_LABEL, name)
        for one in found:
            one["metadata"].pop("managedFields", None)  # nobody reads them here, and the look is kept in memory
        template, referenced = await self._workload_ref.read(rollout)
        return _Look([*([referenced] if referenced else []), *read_revisions(found)], template, version)

    async def _look_for_write(self, rollout: Rollout, attempt: int) -> _Look:
        """What was observed, if that was for the same declaration, and no write has failed since; else a live look."""
        observed = self._observed
        self._observed = None
        return observed if observed and not attempt and rollout is self._rollout else await self._look(rollout)

    async def _get_unchanged(self, revision: RevisionId, version: str, attempt: int) -> ReplicaSetRevision | None:
        """The revision, which has to have this version; None when there is none."""
        known = (await self._look_for_write(self._rollout, attempt)).get(revision)
        if known is not None and known.token != version:
            raise Conflict(f"revision {revision} changed since it was read")
        return known

    async def _pods(self, found: list[ReplicaSetRevision]) -> list[Object]:
        running = sorted(one.id for one in found if one.replicas)
        if not running:
            return []
        labels = f"{HASH_LABEL} in ({','.join(running)})"
        return (await self._api.list(POD, self._rollout.namespace, labels=labels))[0]

    async def _write(self, known: ReplicaSetRevision, change: Mapping[str, Any]) -> bool:
        """Changes the workload; False when it has changed, be it only its status, since it was read."""
        metadata = change.get("metadata", {})
        notes = {**metadata.get("annotations", {}), **new_write()}
        if not known.referenced:
            notes[ORDINAL] = str(known.ordinal)
        version = known.body["metadata"]["resourceVersion"]
        body = {**change, "metadata": {"resourceVersion": version, "annotations": notes}}
        with suppress(Conflict, NotFound):
            await self._api.patch(known.kind, self._rollout.namespace, known.name, body)
            return True
        return False

    def _write_error(self, revision: RevisionId) -> BackendError:
        what = f"ReplicaSet {self._rollout.namespace}/{self._rollout.name}-{revision}"
        why = "it changes all the time, or another rollout's has its name"
        return BackendError(f"{what} could not be written in {TRIES} tries: {why}")


def _state(one: ReplicaSetRevision, pods: list[Object] | None, addressed: Rollout | None) -> RevisionState:
    """The state of a revision. `pods` None: all are available, and no addresses are needed."""
    available = one.count(AVAILABLE)
    own = pods_of(one, pods or ())
    template = one.template or None
    return RevisionState(
        id=one.id,
        ordinal=one.ordinal,
        replicas=one.replicas,
        available=available,
        version=one.token,
        ready=one.count("readyReplicas"),
        addresses=ready_addresses(own, available, container_port(addressed, template or {})) if addressed else (),
        template=template,
        reasons=unready_reasons(own, one.status) if pods is not None and available < one.replicas else (),
    )

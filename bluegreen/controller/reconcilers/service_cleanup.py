"""Releases a Service that no Rollout names any more: takes the revision out of its selector, and our annotation off it.

Whoever named it was deleted, is being deleted, has another name, or names another Service. A Rollout that names it
instead gets it with the revision in it, and points it when it has one of its own.

What always holds
    1. The cache only says when to look. Only a live list of all Rollouts can say that none names the Service.
    2. Without a revision, a Service selects all pods with its labels. Before that, revisions that have never had live
       traffic are scaled to 0, if their Rollout does not drive them any more; if it does, the Service waits for it.
    3. The Service never waits longer than the revision in its selector has pods that answer.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT_POLICY,
    ROLLOUTS,
    SERVICE,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY, released
from bluegreen.backends.kubernetes.workloads.pods import ready_since
from bluegreen.controller.argo.canary import is_canary
from bluegreen.controller.declaration.spec_reader import rollout_name
from bluegreen.controller.reconcilers.cleanup import AGAIN_S, SOON_S, ReleasedObject
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.status.parser import status_in
from bluegreen.controller.status.record_condition import has_record
from bluegreen.core.snapshot import Slot
from bluegreen.errors import Conflict

log = logging.getLogger("bluegreen")


def owner_in(one: CachedObject) -> str:
    """The Rollout that a Service's annotation names; empty when it has none. Much faster than reading all of it."""
    return one.text.partition(f'"{MANAGED_BY}":"')[2].partition('"')[0]


class ServiceCleanup(ReleasedObject):
    """Reconciles one Service with our annotation, with the methods of a `Reconciler`. There are thousands at rest."""

    __slots__ = ("_live",)

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        super().__init__(key, shared)
        self._live: tuple[str, ...] = ()
        """The revisions of its Rollout that had live traffic when that was last seen; empty when it never was."""

    async def reconcile(self) -> float | None:
        """Releases the Service if that is due. Returns in how many seconds to requeue; None: only when something
        changes.

        Raises `BackendError` when the cluster refuses or does not answer.
        """
        cache = self._cache()
        service = self._shared.informers.of(SERVICE).get(self._key.namespace, self._key.name)
        if service is None or (owner := annotations_of(service).get(MANAGED_BY)) is None:
            return None
        for kind in ROLLOUTS:
            with suppress(NotFound):
                declared = await cache.get(kind, self._key.namespace, owner)
                self._live = _live_revisions(declared) or self._live
                if names(declared, service, ()) or names(declared, service, await self._policies(cache)):
                    await self._add_labels(service, declared)
                    return None
        try:
            return await self._release()
        except (Conflict, NotFound):
            return SOON_S

    async def _add_labels(self, service: Object, declared: Object) -> None:
        """Gives a Service whose manifest leaves the selector to us the labels of the Rollout's pods, beside the
        revision: they are what it selects when it is released."""
        labels = ((declared["spec"].get("selector") or {}).get("matchLabels")) or {}
        if labels and set(service["spec"].get("selector") or ()) == {HASH_LABEL}:
            metadata = {"resourceVersion": service["metadata"]["resourceVersion"]}
            with suppress(Conflict, NotFound):  # whatever changed it has it reconciled again
                change = {"metadata": metadata, "spec": {"selector": labels}}
                await self._api.patch(SERVICE, self._key.namespace, self._key.name, change)

    async def _release(self) -> float | None:
        """Looks live, and releases the Service, or hands it to the Rollout that names it."""
        namespace = self._key.namespace
        name = self._key.name
        service, rollouts, policies = await asyncio.gather(
            self._api.get(SERVICE, namespace, name), self._rollouts(), self._list(ROLLOUT_POLICY)
        )
        owner = annotations_of(service).get(MANAGED_BY)
        naming = {one["metadata"]["name"]: one for one in rollouts if names(one, service, policies or ())}
        if owner is None or owner in naming or await self._is_driven_alone(owner):
            return None
        change = released(service)
        heir = min(naming, default=None)
        if heir:
            if any(one["metadata"]["name"] == owner for one in rollouts if "deletionTimestamp" in one["metadata"]):
                return None  # until it is gone: then it is known whether its pods stay
            change["metadata"]["annotations"][MANAGED_BY] = heir
        if heir and (_live_revisions(naming[heir]) or await self._is_kept(_revision(service), rollouts)):
            del change["spec"]
        elif (wait_s := await self._wait_s(service, owner, rollouts)) is not None:
            return wait_s
        await self._api.patch(SERVICE, namespace, name, change)
        what = f"Rollout {heir} takes it over" if heir else "no Rollout names it, and it selects all pods of its labels"
        log.info("Service %s, which was managed by Rollout %s: %s", self._key, owner, what)
        return None

    async def _wait_s(self, service: Object, owner: str, rollouts: Collection[Object]) -> float | None:
        """In how many seconds to look again, since with all its labels' pods the Service would lead to a revision that
        has never had live traffic; None when it would not."""
        selector = {key: one for key, one in (service["spec"].get("selector") or {}).items() if key != HASH_LABEL}
        pinned = _revision(service)
        own = [one for one in rollouts if one["metadata"]["name"] == owner]
        self._live = _live_revisions(*own) or self._live
        if not pinned or not selector or (self._live and pinned not in self._live):
            return None
        live = {pinned, *self._live, *_live_revisions(*rollouts)}
        pods = await self._pods(selector)
        others = [one for one in pods if labels_of(one)[HASH_LABEL] not in live]
        if not others or not any(ready_since(one) for one in pods if labels_of(one)[HASH_LABEL] == pinned):
            return None
        driven = any("deletionTimestamp" not in one["metadata"] for one in own)
        if self._live and not driven and await self._scale_down(owner, others):
            return SOON_S
        return AGAIN_S if await self._is_kept(pinned, rollouts) else None

    async def _pods(self, selector: Mapping[str, str]) -> list[Object]:
        """The pods of all revisions that the Service would select, without those that are about to go."""
        labels = ",".join([*(f"{key}={value}" for key, value in selector.items()), HASH_LABEL])
        found, _ = await self._api.list(POD, self._key.namespace, labels=labels)
        return [one for one in found if "deletionTimestamp" not in one["metadata"]]

    async def _scale_down(self, owner: str, pods: Collection[Object]) -> bool:
        """Scales the ReplicaSets of these pods to 0, as far as they are this Rollout's; whether any is."""
        revisions = {f"{owner}-{labels_of(one)[HASH_LABEL]}" for one in pods}
        owners = {owner["name"] for one in pods for owner in one["metadata"].get("ownerReferences") or ()}
        for name in sorted(revisions & owners):
            with suppress(NotFound):  # it was deleted, and its pods follow
                await self._api.patch(REPLICA_SET, self._key.namespace, name, {"spec": {"replicas": 0}})
        return bool(revisions & owners)


def names(declared: Object, service: Object, policies: Iterable[Object]) -> bool:
    """Whether a Rollout names this Service, in its strategy (`activeService`, `stableService`) or in the layers of its
    policy. One that is being deleted names none. One that is handed over to Argo's controller keeps what it has until
    that is done."""
    metadata = declared["metadata"]
    spec = declared.get("spec") or {}
    name = service["metadata"]["name"]
    if "deletionTimestamp" in metadata:
        return False
    if is_canary(declared) and has_record(declared) and annotations_of(service).get(MANAGED_BY) == metadata["name"]:
        return True
    own = [spec.get("policy"), *(one.get("spec") for one in policies if rollout_name(one) == metadata["name"])]
    layers = [one.get("routers") for one in own if one]
    one_of = f"-{labels_of(service)[HASH_LABEL]}" if HASH_LABEL in labels_of(service) else ""
    return any(key.endswith("Service") and value == name for key, value in _texts(spec.get("strategy"))) or any(
        (key in {*Slot, "pools"} and value == name) or (one_of and key == "rootService" and value + one_of == name)
        for key, value in _texts(layers)
    )


def _texts(block: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Every text in a part of a manifest, with its field."""
    if isinstance(block, str):
        yield key, block
    for inner, value in block.items() if isinstance(block, dict) else ():
        yield from _texts(value, inner)
    for value in block if isinstance(block, list) else ():
        yield from _texts(value, key)


def _revision(service: Object) -> str:
    """The revision that a Service selects; empty when it selects none, or all."""
    return str((service["spec"].get("selector") or {}).get(HASH_LABEL, ""))


def _live_revisions(*declared: Object) -> tuple[str, ...]:
    """The revisions that have had live traffic, by the status of their Rollout: the stable one, and the active one."""
    found = set[str | None]()
    for status in map(status_in, declared):
        found |= {status.get("stableRS"), (status.get("blueGreen") or {}).get("activeSelector")}
    return tuple(filter(None, found))

"""A Service for each revision, for routers that lead to Services rather than to pods' labels."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT_LABEL, SERVICE, Object, new_write
from bluegreen.backends.kubernetes.routers.service_router import services_of
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Everything, Foreign, Nothing, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import SpecError

NO_REVISION: Final = RevisionId("no-revision")
"""What a preview that shows nothing is led to: no pod has this hash."""


class RevisionServices:
    """The Services `ROOT-REVISION`. Each has the ports of the Service `root`, and of its pods those of one revision."""

    def __init__(self, api: Api, namespace: str, root: str, rollout: str) -> None:
        self._api = api
        self._namespace = namespace
        self._root = root
        self._rollout = rollout

    async def revisions(self) -> frozenset[RevisionId]:
        """Those that have a Service, read live."""
        return frozenset(revision for revision, service in (await self._found()).items() if _selects(service, revision))

    async def ensure_only(self, revisions: Collection[RevisionId], anew: Collection[RevisionId] = ()) -> None:
        """Makes the Services of these revisions, and deletes those of others.

        Those that are there and `anew` get another version, so that somebody's late deletion of them is refused. Raises
        `Conflict` when one that was to be deleted has changed.
        """
        root = await self._api.get(SERVICE, self._namespace, self._root)
        there = await self._found()
        for revision in sorted(set(revisions) - set(there)):
            with suppress(AlreadyExists):
                await self._api.create(SERVICE, self._namespace, self._service(root, revision))
        for revision in sorted(set(revisions) & set(there)):
            if revision in anew or not _selects(there[revision], revision):
                body = {
                    "metadata": {"annotations": {**new_write(), MANAGED_BY: self._rollout}},
                    "spec": {"selector": {HASH_LABEL: revision}},
                }
                await self._api.patch(SERVICE, self._namespace, f"{self._root}-{revision}", body)
        for revision in sorted(set(there) - set(revisions)):
            with suppress(NotFound):
                version = there[revision]["metadata"]["resourceVersion"]
                await self._api.delete(SERVICE, self._namespace, f"{self._root}-{revision}", if_version=version)

    async def changed(self, caches: Informers, version: str) -> None:
        """Returns when one of them may have changed after this resourceVersion."""
        await caches.newer(SERVICE, self._namespace, version, labels=f"{ROLLOUT_LABEL}={self._rollout}")

    async def _found(self) -> dict[RevisionId, Object]:
        """The Services that have a revision's name, whatever they select."""
        found, _ = await self._api.list(SERVICE, self._namespace, labels=HASH_LABEL)
        named = ((RevisionId(one["metadata"]["labels"][HASH_LABEL]), one) for one in found)
        return {revision: one for revision, one in named if one["metadata"]["name"] == f"{self._root}-{revision}"}

    def _service(self, root: Object, revision: RevisionId) -> Object:
        labels = {ROLLOUT_LABEL: self._rollout, HASH_LABEL: revision}
        selector = {**(root["spec"].get("selector") or {}), HASH_LABEL: revision}
        ports = [{key: one for key, one in port.items() if key != "nodePort"} for port in root["spec"]["ports"]]
        name = f"{self._root}-{revision}"
        notes = {MANAGED_BY: self._rollout}
        return {
            "metadata": {"name": name, "labels": labels, "annotations": notes},
            "spec": {"selector": selector, "ports": ports},
        }


def _selects(service: Object, revision: RevisionId) -> bool:
    """A Service whose Rollout was deleted selects the pods of all revisions."""
    return bool((service["spec"].get("selector") or {}).get(HASH_LABEL) == revision)


def switched_services(rollout: Rollout) -> frozenset[str]:
    """The Services whose selectors other layers of this rollout switch."""
    found = set[str]()
    for router in rollout.policy.routers:
        if router.kind == "service":
            with suppress(SpecError):  # which that layer tells itself
                found.update(services_of(RouterContext(router.name, rollout, router.options)).values())
    return frozenset(found)


def combined_shown(found: Iterable[Shown | None]) -> Shown:
    """What a slot shows whose routes lead to all of these."""
    several = [one for one in found if one is not None]
    if len(several) < 2:
        return several[0] if several else NOTHING
    return Foreign("several at once: " + ", ".join(sorted(map(_format_shown, several))))


def _format_shown(shown: Shown) -> str:
    match shown:
        case Foreign(what):
            return what
        case Everything():
            return "all revisions"
        case Nothing():
            return "nothing"
        case _:
            return f"revision {shown}"

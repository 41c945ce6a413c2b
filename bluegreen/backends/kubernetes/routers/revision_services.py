"""Keeps one Service for each revision, for routers that route to Services instead of pod labels."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT_LABEL, SERVICE, Object, labels_of, new_write
from bluegreen.backends.kubernetes.routers.marks import OWN_MARK, WITHOUT_CONTROLLER, Marker, UnusableService
from bluegreen.backends.kubernetes.routers.revision_labels import root_for
from bluegreen.backends.kubernetes.routers.service_router import services_of
from bluegreen.backends.kubernetes.routers.service_settings import copied_metadata, copied_spec
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Everything, Foreign, Nothing, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import SpecError

NO_REVISION: Final = RevisionId("no-revision")
"""The revision ID that an empty preview routes to. No pod has this hash."""
_HASH: Final = re.compile(r"[0-9a-f]{8,10}")
"""Matches the pod template hashes of bluegreen and of Argo Rollouts."""


def revision_named(name: str, known: Collection[str] = (), foreign: Collection[str] = ()) -> Shown | None:
    """Return the revision that the name of a subset, or the suffix of a Service's name, stands for, or None.

    `known` are the revisions whose subset or Service exists, and `foreign` the names of unmanaged ones. Any other
    name counts only if it has the form of a hash, as that of a revision whose Service was deleted does.
    """
    if name in foreign:
        return None
    if name == NO_REVISION:
        return NOTHING
    return RevisionId(name) if name in known or _HASH.fullmatch(name) else None


def revision_behind(
    service: str, root: str, known: Collection[str] = (), foreign: Collection[str] = ()
) -> Shown | None:
    """Return what the root Service or a per-revision Service selects, or None for any other Service.

    `known` and `foreign` are suffixes, as for `revision_named`.
    """
    if not root or not f"{service}-".startswith(f"{root}-"):
        return None
    return EVERYTHING if service == root else revision_named(service.removeprefix(f"{root}-"), known, foreign)


class RevisionServices:
    """Manages one Service for each revision, with the same ports and settings as the Service `root`.

    For example, if `root` is `shop`, the Service `shop-abc123` selects the pods of revision `abc123`.
    """

    def __init__(self, api: Api, namespace: str, root: str, rollout: str, marker: Marker = WITHOUT_CONTROLLER) -> None:
        self._api = api
        self._namespace = namespace
        self._root = root
        self._rollout = rollout
        self._marker = marker

    async def revisions(self) -> frozenset[RevisionId]:
        """Return the revisions that have a Service."""
        return frozenset(revision for revision, service in (await self._list()).items() if _selects(service, revision))

    async def foreign(self, services: Iterable[str], known: Collection[RevisionId]) -> frozenset[str]:
        """Return the suffixes of those `services` that are named like a per-revision Service, but are unmanaged.

        `known` is the result of `revisions`.
        """
        suffixes = set[str]()
        for name in set(services):
            revision = revision_behind(name, self._root)
            if isinstance(revision, str) and revision not in known:
                with suppress(NotFound):
                    if labels_of(await self._api.get(SERVICE, self._namespace, name)).get(HASH_LABEL) != revision:
                        suffixes.add(revision)
        return frozenset(suffixes)

    async def ensure_only(self, revisions: Collection[RevisionId], touched: Collection[RevisionId] = ()) -> None:
        """Create the Services for these revisions, and delete those of all others.

        Existing Services of the revisions in `touched` get a new resourceVersion, so that a delayed deletion by another
        process fails. Raises `Conflict` if a Service to be deleted has changed.

        The root Service is read only to create a Service, so a rollback does not depend on it. The existing Services
        then get its current labels and annotations too.
        """
        existing = await self._list()
        may_have_unlabelled = not existing
        if new := sorted(set(revisions) - set(existing)):
            root = await self._api.get(SERVICE, self._namespace, self._root)
            for revision in sorted(set(revisions) & set(existing)):
                await self._update_metadata(existing[revision], root)
            for revision in new:
                try:
                    await self._api.create(SERVICE, self._namespace, await self._service(root, revision))
                except AlreadyExists:
                    may_have_unlabelled = True
        if may_have_unlabelled:
            await self._adopt()
        for revision in sorted(set(revisions) & set(existing)):
            if revision in touched or not _selects(existing[revision], revision):
                body = {
                    "metadata": {"annotations": {**new_write(), **self._marker.mark(self._rollout)}},
                    "spec": {"selector": {HASH_LABEL: revision}},
                }
                await self._api.patch(SERVICE, self._namespace, f"{self._root}-{revision}", body)
        for revision in sorted(set(existing) - set(revisions)):
            with suppress(NotFound):
                version = existing[revision]["metadata"]["resourceVersion"]
                await self._api.delete(SERVICE, self._namespace, f"{self._root}-{revision}", if_version=version)

    async def changed(self, caches: Informers, version: str) -> None:
        """Wait until one of the Services may have changed after this resourceVersion."""
        await caches.newer(SERVICE, self._namespace, version, labels=f"{ROLLOUT_LABEL}={self._rollout}")

    async def _update_metadata(self, service: Object, root: Object) -> None:
        metadata = copied_metadata(root)
        if any(not values.items() <= (service["metadata"].get(key) or {}).items() for key, values in metadata.items()):
            await self._api.patch(SERVICE, self._namespace, service["metadata"]["name"], {"metadata": metadata})

    async def _adopt(self) -> None:
        """Put this rollout's label on the per-revision Services that lack it, as they do after a rollout is renamed."""
        body = {"metadata": {"labels": {ROLLOUT_LABEL: self._rollout}}}
        for service in (await self._list("!=")).values():
            with suppress(NotFound, UnusableService):
                self._marker.check(self._rollout, service)
                await self._api.patch(SERVICE, self._namespace, service["metadata"]["name"], body)

    async def _list(self, operator: str = "=") -> dict[RevisionId, Object]:
        """Return the per-revision Services by revision. They are recognized by name, such as `shop-abc123`.

        `operator` compares their rollout label with this rollout's name. The cache is indexed by that label, so with
        `=` a change to another rollout's Service does not concern this rollout.
        """
        labels = f"{ROLLOUT_LABEL}{operator}{self._rollout},{HASH_LABEL}"
        services, _ = await self._api.list(SERVICE, self._namespace, labels=labels)
        named = ((RevisionId(service["metadata"]["labels"][HASH_LABEL]), service) for service in services)
        return {
            revision: service
            for revision, service in named
            if service["metadata"]["name"] == f"{self._root}-{revision}"
        }

    async def _service(self, root: Object, revision: RevisionId) -> Object:
        root = await root_for(self._api, root, self._rollout, revision)
        copied = copied_metadata(root)
        labels = {**copied["labels"], ROLLOUT_LABEL: self._rollout, HASH_LABEL: revision}
        annotations = {**copied["annotations"], OWN_MARK: self._marker.value(self._rollout)}
        selector = {**(root["spec"].get("selector") or {}), HASH_LABEL: revision}
        return {
            "metadata": {"name": f"{self._root}-{revision}", "labels": labels, "annotations": annotations},
            "spec": {**copied_spec(root), "selector": selector},
        }


def _selects(service: Object, revision: RevisionId) -> bool:
    """Return True if the Service's selector has this revision's hash.

    The hash may be missing, because it is removed from the selector when the Rollout is deleted.
    """
    return bool((service["spec"].get("selector") or {}).get(HASH_LABEL) == revision)


def switched_services(rollout: Rollout) -> frozenset[str]:
    """Return the names of the Services that the rollout's `service` routers switch."""
    names = set[str]()
    for router in rollout.policy.routers:
        if router.kind == "service":
            with suppress(SpecError):  # that router reports its own invalid options
                names.update(services_of(RouterContext(router.name, rollout, router.options)).values())
    return frozenset(names)


def combined_shown(targets: Iterable[Shown | None]) -> Shown:
    """Return the one destination that a group of routes points to. `targets` are their distinct destinations.

    None values are ignored. If no destination remains, return `NOTHING`. If there are several, traffic does not go to
    one known revision, so return a `Foreign` value that lists them.
    """
    several = [target for target in targets if target is not None]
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

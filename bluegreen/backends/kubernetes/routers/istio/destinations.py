"""What the routes of a VirtualService lead to: a subset for each revision, or a Service for each."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Protocol

from attrs import field, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, HASH_LABEL, Object
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient, set_field
from bluegreen.backends.kubernetes.routers.revision_services import NO_REVISION, RevisionServices
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Nothing, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError


def service_of(host: str, namespace: str) -> str:
    """The Service of this namespace that a host means, by its short name, `name.namespace` or in full; else nothing."""
    name, _, rest = host.partition(".")
    here = rest in ("", namespace, f"{namespace}.svc") or rest.startswith(f"{namespace}.svc.")
    return name if here else ""


@frozen
class Root:
    """The Service that selects all revisions, and what there is to reach one of them by.

    With `subsets` that is a subset that has the revision's name, else a Service `SERVICE-REVISION`. `revisions` are
    those that can be reached now; `foreign` are subsets that somebody else made for something else.
    """

    service: str
    namespace: str
    subsets: bool
    revisions: frozenset[RevisionId] = frozenset()
    foreign: frozenset[str] = field(default=frozenset())

    def shown(self, destination: Object) -> Shown | None:
        """What a destination leads to; None when that is not this rollout."""
        service = service_of(destination["host"], self.namespace)
        subset = destination.get("subset")
        if service == self.service:
            if subset in self.foreign:
                return Foreign(f"subset {subset} of Service {service}")
            return _named(subset) if subset and self.subsets else EVERYTHING
        own = f"{self.service}-"
        return _named(service.removeprefix(own)) if service.startswith(own) and not self.subsets else None

    def pointed(self, destination: Object, revision: RevisionId | Nothing) -> Object:
        """The same destination, led to this revision, or to none."""
        name = NO_REVISION if isinstance(revision, Nothing) else revision
        if self.subsets:
            return {**destination, "subset": name}
        _, dot, domain = destination["host"].partition(".")
        return {**destination, "host": f"{self.service}-{name}{dot}{domain}"}

    def whole(self, destination: Object) -> Object:
        """The same destination, led to all revisions."""
        if self.subsets:
            return {key: one for key, one in destination.items() if key != "subset"}
        _, dot, domain = destination["host"].partition(".")
        return {**destination, "host": f"{self.service}{dot}{domain}"}


def _named(name: str) -> Shown:
    return NOTHING if name == NO_REVISION else RevisionId(name)


def root_of(destination_rule: Object, namespace: str) -> Root:
    """What a DestinationRule has: the subsets of this rollout's revisions, and others."""
    host = destination_rule["spec"]["host"]
    subsets = destination_rule["spec"].get("subsets") or ()
    return Root(
        service_of(host, namespace) or host,
        namespace,
        subsets=True,
        revisions=frozenset(RevisionId(one["name"]) for one in subsets if _is_revision(one)),
        foreign=frozenset(one["name"] for one in subsets if not _is_revision(one)),
    )


def _is_revision(subset: Object) -> bool:
    """It has the name that its label selects."""
    return bool((subset.get("labels") or {}).get(HASH_LABEL) == subset["name"])


def hiding_rules(rule: Object, others: Iterable[Object], namespace: str) -> list[str]:
    """The names of the DestinationRules that hide the subsets of this one: Istio merges those of a host only where
    they have the same `exportTo`, and else has proxies know the newest alone."""
    host = service_of(rule["spec"]["host"], namespace)
    return [
        one["metadata"]["name"]
        for one in others
        if host
        and service_of(one["spec"]["host"], namespace) == host
        and "workloadSelector" not in one["spec"]
        and set(one["spec"].get("exportTo") or ()) != set(rule["spec"].get("exportTo") or ())
        and _age(one) > _age(rule)
    ]


def _age(rule: Object) -> tuple[str, str]:
    return rule["metadata"]["creationTimestamp"], rule["metadata"]["name"]


class RevisionDestinations(Protocol):
    """Makes revisions destinations that a route can lead to."""

    async def read(self) -> Root:
        """What there is, read live."""
        ...

    async def ensure_only(self, revisions: Collection[RevisionId]) -> None:
        """These revisions are destinations, and no others."""
        ...

    async def changed(self, caches: Informers, version: str) -> None:
        """Returns when the destinations may have changed after this resourceVersion."""
        ...


class SubsetDestinations:
    """`RevisionDestinations` by the subsets of a DestinationRule. Those of others stay."""

    def __init__(self, client: IstioClient, rule: str) -> None:
        self._client = client
        self._rule = rule

    async def read(self) -> Root:
        return root_of(await self._client.get(DESTINATION_RULE, self._rule), self._client.namespace)

    async def ensure_only(self, revisions: Collection[RevisionId]) -> None:
        rule = await self._client.get(DESTINATION_RULE, self._rule)
        there = list(rule["spec"].get("subsets") or ())
        kept = [one for one in there if not _is_revision(one) or one["name"] in revisions]
        new = sorted(set(revisions) - {one["name"] for one in kept})
        wanted = [*kept, *({"name": one, "labels": {HASH_LABEL: one}} for one in new)]
        if new:
            await self._check_visible(rule)
        if wanted != there:
            await self._client.patch(DESTINATION_RULE, rule, set_field("/spec/subsets", wanted))

    async def _check_visible(self, rule: Object) -> None:
        namespace = self._client.namespace
        if names := hiding_rules(rule, await self._client.all(DESTINATION_RULE), namespace):
            raise PermanentBackendError(
                f"no proxy would know the subsets of DestinationRule {namespace}/{self._rule}: {', '.join(names)} is "
                "newer, and has the same host and another exportTo",
                remedy="write the same exportTo in both, and Istio merges them",
            )

    async def changed(self, caches: Informers, version: str) -> None:
        await caches.newer(self._client.kind(DESTINATION_RULE), self._client.namespace, version, name=self._rule)


class ServiceDestinations(RevisionServices):
    """`RevisionDestinations` by a Service for each revision, beside the one that selects them all."""

    async def read(self) -> Root:
        """What there is, read live."""
        return Root(self._root, self._namespace, subsets=False, revisions=await self.revisions())

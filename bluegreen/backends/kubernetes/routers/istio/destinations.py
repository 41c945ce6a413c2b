"""Manages the destinations of a VirtualService's routes: one subset, or one Service, for each revision."""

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
    """Return the Service name for a short or qualified host in this namespace, or "" for any other host."""
    name, _, rest = host.partition(".")
    is_local = rest in ("", namespace, f"{namespace}.svc") or rest.startswith(f"{namespace}.svc.")
    return name if is_local else ""


@frozen
class Root:
    """Describes how Istio routes address the revisions behind `service`, the Service that selects all of them.

    If `subsets` is True, each revision is a DestinationRule subset named after it. Otherwise each revision has its own
    Service, such as `shop-abc123` for the Service `shop` and the revision `abc123`. `revisions` lists the revisions
    whose subset or Service exists. `foreign` lists the subsets that bluegreen did not create.
    """

    service: str
    namespace: str
    subsets: bool
    revisions: frozenset[RevisionId] = frozenset()
    foreign: frozenset[str] = field(default=frozenset())

    def shown(self, destination: Object) -> Shown | None:
        """Return which of the rollout's pods a VirtualService destination reaches, usually as a revision ID.

        Return None if the destination's host is not one of this rollout's Services.
        """
        service = service_of(destination["host"], self.namespace)
        subset = destination.get("subset")
        if service == self.service:
            if subset in self.foreign:
                return Foreign(f"subset {subset} of Service {service}")
            return _named(subset) if subset and self.subsets else EVERYTHING
        own = f"{self.service}-"
        return _named(service.removeprefix(own)) if service.startswith(own) and not self.subsets else None

    def pointed(self, destination: Object, revision: RevisionId | Nothing) -> Object:
        """Return a copy of a VirtualService destination that routes to `revision`, or to no pods for `NOTHING`."""
        name = NO_REVISION if isinstance(revision, Nothing) else revision
        if self.subsets:
            return {**destination, "subset": name}
        _, dot, domain = destination["host"].partition(".")
        return {**destination, "host": f"{self.service}-{name}{dot}{domain}"}

    def whole(self, destination: Object) -> Object:
        """Return a copy of a VirtualService destination that routes to the pods of all revisions."""
        if self.subsets:
            return {key: value for key, value in destination.items() if key != "subset"}
        _, dot, domain = destination["host"].partition(".")
        return {**destination, "host": f"{self.service}{dot}{domain}"}


def _named(name: str) -> Shown:
    return NOTHING if name == NO_REVISION else RevisionId(name)


def root_of(destination_rule: Object, namespace: str) -> Root:
    """Summarize a DestinationRule: its Service, the subsets that select a revision, and all other subsets."""
    host = destination_rule["spec"]["host"]
    subsets = destination_rule["spec"].get("subsets") or ()
    return Root(
        service_of(host, namespace) or host,
        namespace,
        subsets=True,
        revisions=frozenset(RevisionId(subset["name"]) for subset in subsets if _is_revision(subset)),
        foreign=frozenset(subset["name"] for subset in subsets if not _is_revision(subset)),
    )


def _is_revision(subset: Object) -> bool:
    """Return True if the subset is named after the revision that it selects."""
    return bool((subset.get("labels") or {}).get(HASH_LABEL) == subset["name"])


def hiding_rules(rule: Object, others: Iterable[Object], namespace: str) -> list[str]:
    """Return the names of the DestinationRules in `others` that keep the subsets of `rule` from reaching the proxies.

    Istio merges the rules for a host only if they have the same `exportTo`. Otherwise proxies get only the newest rule.
    """
    host = service_of(rule["spec"]["host"], namespace)
    return [
        other["metadata"]["name"]
        for other in others
        if host
        and service_of(other["spec"]["host"], namespace) == host
        and "workloadSelector" not in other["spec"]
        and set(other["spec"].get("exportTo") or ()) != set(rule["spec"].get("exportTo") or ())
        and _age(other) > _age(rule)
    ]


def _age(rule: Object) -> tuple[str, str]:
    return rule["metadata"]["creationTimestamp"], rule["metadata"]["name"]


class RevisionDestinations(Protocol):
    """Manages the Istio destinations through which routes reach each revision: one subset or Service per revision."""

    async def read(self) -> Root:
        """Return a summary of the existing destinations, including which revisions have a subset or Service."""
        ...

    async def ensure_only(self, revisions: Collection[RevisionId]) -> None:
        """Create a subset or Service for each of these revisions, and remove those of all other revisions."""
        ...

    async def changed(self, caches: Informers, version: str) -> None:
        """Wait until the revisions' subsets or Services may have changed after the resourceVersion `version`."""
        ...


class SubsetDestinations:
    """Implements `RevisionDestinations` with subsets of a DestinationRule. Unrelated subsets are kept."""

    def __init__(self, client: IstioClient, rule: str) -> None:
        self._client = client
        self._rule = rule

    async def read(self) -> Root:
        return root_of(await self._client.get(DESTINATION_RULE, self._rule), self._client.namespace)

    async def ensure_only(self, revisions: Collection[RevisionId]) -> None:
        rule = await self._client.get(DESTINATION_RULE, self._rule)
        existing = list(rule["spec"].get("subsets") or ())
        kept = [subset for subset in existing if not _is_revision(subset) or subset["name"] in revisions]
        new = sorted(set(revisions) - {subset["name"] for subset in kept})
        wanted = [*kept, *({"name": revision, "labels": {HASH_LABEL: revision}} for revision in new)]
        if new:
            await self._check_visible(rule)
        if wanted != existing:
            await self._client.patch(DESTINATION_RULE, rule, set_field("/spec/subsets", wanted))

    async def _check_visible(self, rule: Object) -> None:
        namespace = self._client.namespace
        if names := hiding_rules(rule, await self._client.all(DESTINATION_RULE), namespace):
            raise PermanentBackendError(
                f"Istio would ignore the subsets of DestinationRule {namespace}/{self._rule}, because a newer "
                f"DestinationRule has the same host but a different exportTo: {', '.join(names)}",
                remedy="give these DestinationRules the same exportTo, so that Istio merges them",
            )

    async def changed(self, caches: Informers, version: str) -> None:
        await caches.newer(self._client.kind(DESTINATION_RULE), self._client.namespace, version, name=self._rule)


class ServiceDestinations(RevisionServices):
    """Gives each revision its own Service for Istio to route to, as an alternative to DestinationRule subsets."""

    async def read(self) -> Root:
        """Return a summary of the existing destinations, including which revisions have their own Service."""
        return Root(self._root, self._namespace, subsets=False, revisions=await self.revisions())

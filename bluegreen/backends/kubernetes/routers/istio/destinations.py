"""Manages the destinations of a VirtualService's routes: one subset, or one Service, for each revision."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Protocol

from attrs import evolve, field, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, HASH_LABEL, Object
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient, set_field
from bluegreen.backends.kubernetes.routers.revision_services import (
    NO_REVISION,
    RevisionServices,
    revision_behind,
    revision_named,
)
from bluegreen.backends.kubernetes.routers.service_settings import policy_problems
from bluegreen.backends.kubernetes.workloads.live_services import service_of
from bluegreen.core.snapshot import EVERYTHING, Foreign, Nothing, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.errors import Problem


@frozen
class Root:
    """Describes how Istio routes address the revisions behind `service`, the Service that selects all of them.

    If `subsets` is True, each revision is a DestinationRule subset named after it. Otherwise each revision has its own
    Service, such as `shop-abc123` for the Service `shop` and the revision `abc123`. `revisions` lists the revisions
    whose subset or Service exists. `foreign` lists the subsets, or the suffixes of Services, that bluegreen did not
    create. `with_policy` lists those of the subsets that have their own `trafficPolicy`.
    """

    service: str
    namespace: str
    subsets: bool
    revisions: frozenset[RevisionId] = frozenset()
    foreign: frozenset[str] = field(default=frozenset())
    with_policy: frozenset[str] = frozenset()

    def shown(self, destination: Object) -> Shown | None:
        """Return which of the rollout's pods a VirtualService destination reaches, usually as a revision ID.

        Return None if the destination's host is not one of this rollout's Services.
        """
        service = service_of(destination["host"], self.namespace)
        subset = destination.get("subset")
        if service != self.service:
            return None if self.subsets else revision_behind(service, self.service, self.revisions, self.foreign)
        if not subset:
            return EVERYTHING
        shown = revision_named(subset, self.revisions, self.foreign) if self.subsets else None
        return Foreign(f"subset {subset} of Service {service}") if shown is None else shown

    def pointed(self, destination: Object, revision: RevisionId | Nothing) -> Object:
        """Return a copy of a VirtualService destination that routes to `revision`, or to no pods for `NOTHING`."""
        name = NO_REVISION if isinstance(revision, Nothing) else revision
        if self.subsets:
            return {**destination, "subset": name}
        _, dot, domain = destination["host"].partition(".")
        others = {key: value for key, value in destination.items() if key != "subset"}  # subsets belong to one host
        return {**others, "host": f"{self.service}-{name}{dot}{domain}"}

    def merged_with(self, rules: Collection[Object]) -> Root:
        """Return a copy whose `with_policy` has the subsets of all these DestinationRules for the same Service."""
        roots = (root_of(rule, self.namespace) for rule in rules)
        subsets = (root.with_policy for root in roots if root.service == self.service)
        return evolve(self, with_policy=self.with_policy.union(*subsets))

    def whole(self, destination: Object) -> Object:
        """Return a copy of a VirtualService destination that routes to the pods of all revisions."""
        if self.subsets:
            return {key: value for key, value in destination.items() if key != "subset"}
        _, dot, domain = destination["host"].partition(".")
        return {**destination, "host": f"{self.service}{dot}{domain}"}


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
        with_policy=frozenset(
            subset["name"] for subset in subsets if subset.get("trafficPolicy") and not _is_revision(subset)
        ),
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

    async def read(self, hosts: Collection[str]) -> Root:
        """Return a summary of the existing destinations. `hosts` are those that the routes refer to."""
        ...

    async def problems(self) -> list[Problem]:
        """Return the reasons why a new revision's subset or Service would not work as the root Service does."""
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
        self.last_read: Object = {}
        """The DestinationRule as `read` last saw it."""

    async def read(self, hosts: Collection[str]) -> Root:
        self.last_read = await self._client.get(DESTINATION_RULE, self._rule)
        return root_of(self.last_read, self._client.namespace)

    async def ensure_only(self, revisions: Collection[RevisionId]) -> None:
        rule = await self._client.get(DESTINATION_RULE, self._rule)
        existing = list(rule["spec"].get("subsets") or ())
        kept = [subset for subset in existing if not _is_revision(subset) or subset["name"] in revisions]
        new = sorted(set(revisions) - {subset["name"] for subset in kept})
        wanted = [*kept, *({"name": revision, "labels": {HASH_LABEL: revision}} for revision in new)]
        if wanted != existing:
            await self._client.patch(DESTINATION_RULE, rule, set_field("/spec/subsets", wanted))

    async def problems(self) -> list[Problem]:
        namespace = self._client.namespace
        rule = await self._client.get(DESTINATION_RULE, self._rule)
        if not (names := hiding_rules(rule, await self._client.all(DESTINATION_RULE), namespace)):
            return []
        message = (
            f"Istio would ignore the subsets of DestinationRule {namespace}/{self._rule}, because a newer "
            f"DestinationRule has the same host but a different exportTo: {', '.join(names)}"
        )
        return [Problem((), message, "give these DestinationRules the same exportTo, so that Istio merges them")]

    async def changed(self, caches: Informers, version: str) -> None:
        await caches.newer(DESTINATION_RULE, self._client.namespace, version, name=self._rule)


class ServiceDestinations(RevisionServices):
    """Gives each revision its own Service for Istio to route to, as an alternative to DestinationRule subsets."""

    async def read(self, hosts: Collection[str]) -> Root:
        """Return a summary of the existing destinations, including which revisions have their own Service."""
        revisions = await self.revisions()
        foreign = await self.foreign((service_of(host, self._namespace) for host in hosts), revisions)
        return Root(self._root, self._namespace, subsets=False, revisions=revisions, foreign=foreign)

    async def problems(self) -> list[Problem]:
        """Return a problem for each DestinationRule whose traffic policy applies only to the root Service."""
        remedy = (
            "set the router's `destinationRule` option instead of `rootService`, because subsets inherit the policy"
        )
        return await policy_problems(self._api, self._namespace, (DESTINATION_RULE,), root=self._root, remedy=remedy)

"""Reads the Services that carry a rollout's live traffic, and finds their target ports that a revision lacks.

Kubernetes reports no error for such a port. The pods are ready endpoints, and connections to the port are refused.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from attrs import define, field

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, SERVICE
from bluegreen.backends.kubernetes.workloads.pod_ports import TCP, PodPorts, Port, address_targets, target_ports
from bluegreen.core.snapshot import MissingPort, Slot
from bluegreen.core.spec import RevisionId, Rollout, RouterSpec

LABEL_ROUTERS: Final = frozenset({"service", "istio", "gatewayApi", "ingressWeights"})
"""The routers that find pods by label. All other routers are given pod addresses."""
UNNAMED: Final = RevisionId("")
"""Stands for a pod template whose revision ID is not known, because Argo's controller will choose it."""


@define
class LiveServices:
    """The Services of one observation, each read at most once. `read` has no target ports for a missing one."""

    api: Api
    rollout: Rollout
    kept: Sequence[Port] = ()
    """The target port for pod addresses while the active Service is missing."""
    read: dict[str, list[Port]] = field(factory=dict[str, list[Port]])

    async def targets(self, name: str) -> list[Port]:
        """Return the target ports of a Service."""
        if name not in self.read:
            self.read[name] = []
            with suppress(NotFound):
                self.read[name] = target_ports(await self.api.get(SERVICE, self.rollout.namespace, name))
        return self.read[name]

    async def address_targets(self) -> list[Port]:
        """Return the target port that pod addresses use, if one is known."""
        return address_targets(await self.targets(self.rollout.strategy.active_service) or self.kept)

    async def missing_ports(self, revisions: Mapping[RevisionId, PodPorts]) -> tuple[MissingPort, ...]:
        """Return the target ports that one of the `revisions`, which are oldest first, lacks and another one has."""
        if len({frozenset(ports.numbers) for ports in revisions.values()}) == 1:  # the usual case needs no request
            return ()
        missing = list[MissingPort]()
        for router in self.rollout.policy.routers:
            for revision in revisions:
                for name in await self._names(router, revision):
                    targets = await (self.targets(name) if router.kind in LABEL_ROUTERS else self.address_targets())
                    missing += _missing_ports(router.name, name, targets, revision, revisions)
        return tuple(missing)

    def portless(self, revision: RevisionId, targets: Sequence[Port]) -> Iterator[MissingPort]:
        """Yield the port for each router that gets no address of a revision, because its pods have no such port."""
        service = self.rollout.strategy.active_service
        for target in targets:
            for router in self.rollout.policy.routers:
                if router.kind not in LABEL_ROUTERS:
                    yield MissingPort(router.name, revision, _text(service, target, revision), is_certain=True)

    async def _names(self, router: RouterSpec, revision: RevisionId) -> Sequence[str]:
        """Return the Services whose target ports apply to the router's live traffic to this revision."""
        active = self.rollout.strategy.active_service
        options = router.options
        if router.kind not in LABEL_ROUTERS:
            return [active]
        if root := options.get("rootService"):
            own = f"{root}-{revision}"  # this copy keeps the ports that it was created with
            return [own if await self.targets(own) else root]
        if rule := options.get("destinationRule"):
            namespace = self.rollout.namespace
            rules, _ = await self.api.list(DESTINATION_RULE, namespace, fields=f"metadata.name={rule['name']}")
            return [name for found in rules if (name := service_of(found["spec"]["host"], namespace))]
        return options.get("pools") or [options.get(Slot.ACTIVE, active)]


def _missing_ports(
    router: str, service: str, targets: Sequence[Port], revision: RevisionId, revisions: Mapping[RevisionId, PodPorts]
) -> Iterator[MissingPort]:
    own = revisions[revision]
    others = dict(revisions)
    if not all(map(own.lacks, targets)) or (not own.declares_any and any(map(own.find, targets))):
        # A newer revision that only adds a port, such as one for metrics, takes no traffic away from this one.
        for newer in list(revisions)[list(revisions).index(revision) :]:
            if own.numbers.keys() <= revisions[newer].numbers.keys():
                del others[newer]
    is_certain = not any(map(own.find, targets))
    for target in filter(own.lacks, targets):
        if target in own.injected:
            continue
        if owners := frozenset(other for other, ports in others.items() if target in ports.numbers):
            yield MissingPort(router, revision, _text(service, target, revision), owners, is_certain)


def _text(service: str, target: Port, revision: RevisionId) -> str:
    port = target[0] if target[1] == TCP else f"{target[0]}/{target[1]}"
    subject = "this pod template" if revision == UNNAMED else f"revision {revision}"
    return f"Service {service} targets port {port}, which {subject} does not declare"


def service_of(host: str, namespace: str) -> str:
    """Return the Service name for a short or qualified host in this namespace, or "" for any other host."""
    name, _, rest = host.partition(".")
    is_local = rest in ("", namespace, f"{namespace}.svc") or rest.startswith(f"{namespace}.svc.")
    return name if is_local else ""

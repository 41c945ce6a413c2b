"""Finds the port that a Service reaches in a pod, by the rules of Kubernetes' EndpointSlice controller."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.core.spec import RevisionId, Rollout

type Port = tuple[int | str, str]
"""A port's number or name, and its protocol."""

TCP: Final = "TCP"
_PROBES: Final = ("readinessProbe", "livenessProbe", "startupProbe")
_HANDLERS: Final = ("httpGet", "tcpSocket", "grpc")


@frozen
class PodPorts:
    """The ports that a pod declares or probes. `numbers` maps each of their names and numbers to the number."""

    numbers: Mapping[Port, int]
    declares_any: bool = True
    """False if they all come from probes. The pod may then well listen on others."""
    injected: frozenset[Port] = frozenset()
    """For a pod template, the further ports that its pods get from admission, as with an injected sidecar."""

    @staticmethod
    def of(pod: Mapping[str, Any]) -> PodPorts:
        """Return the ports of a pod or a pod template. Of two ports with one name, the first counts."""
        spec = pod.get("spec") or {}
        sidecars = (init for init in spec.get("initContainers") or () if init.get("restartPolicy") == "Always")
        numbers = dict[Port, int]()
        containers = (*(spec.get("containers") or ()), *sidecars)
        for container in containers:
            for port, number in _container_ports(container):
                numbers.setdefault(port, number)
        return PodPorts(numbers, any(container.get("ports") for container in containers))

    def find(self, target: Port) -> int | None:
        """Return the port to which a Service with this target port connects, or None for an unknown name."""
        return target[0] if isinstance(target[0], int) else self.numbers.get(target)

    def lacks(self, target: Port) -> bool:
        """Return True if the pod has no port with this name, or if it declares or probes only other numbers."""
        return self.find(target) is None or (bool(self.numbers) and target not in self.numbers)


def _container_ports(container: Object) -> Iterator[tuple[Port, int]]:
    for port in container.get("ports") or ():
        for key in filter(None, (port["containerPort"], port.get("name"))):
            yield (key, port.get("protocol") or TCP), port["containerPort"]
    for probe in filter(None, map(container.get, _PROBES)):
        for handler in filter(None, map(probe.get, _HANDLERS)):
            if isinstance(number := handler.get("port"), int):  # a name refers to a declared port
                yield (number, TCP), number


def with_injected(
    templates: Mapping[RevisionId, PodPorts], pods: Mapping[RevisionId, Sequence[Object]]
) -> dict[RevisionId, PodPorts]:
    """Add the ports that only each revision's `pods` have. One without pods is expected to get those of the others."""
    added = {
        revision: frozenset(PodPorts.of(own[0]).numbers.keys() - templates[revision].numbers.keys())
        for revision, own in pods.items()
        if own
    }
    usual = frozenset[Port]().union(*added.values())
    return {revision: evolve(ports, injected=added.get(revision, usual)) for revision, ports in templates.items()}


def target_ports(service: Object) -> list[Port]:
    """Return a Service's target ports, in order."""
    ports = service["spec"].get("ports") or ()
    return [(port.get("targetPort") or port["port"], port.get("protocol") or TCP) for port in ports]


def address_targets(targets: Sequence[Port]) -> list[Port]:
    """Return the target port that pod addresses use, if there is one. It is the first with TCP."""
    return [target for target in targets if target[1] == TCP][:1]


def address_port(rollout: Rollout, pod: Mapping[str, Any], targets: Sequence[Port] = ()) -> int | None:
    """Return the port for a pod's address, or None if it has none.

    That is the port that the active Service reaches. `targets` are that Service's target ports in the
    cluster. Without them the declared Service counts, and without that the first container port.
    """
    declared = (service for service in rollout.services if service.name == rollout.strategy.active_service)
    targets = targets or [(port.target_port, port.protocol) for service in declared for port in service.ports]
    for target in address_targets(targets):
        return PodPorts.of(pod).find(target)
    containers = (pod.get("spec") or {}).get("containers") or ()
    return next((int(port["containerPort"]) for container in containers for port in container.get("ports") or ()), None)

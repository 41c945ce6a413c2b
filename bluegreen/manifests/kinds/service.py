"""Reads a v1 Service, as far as a release needs it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from attrs import frozen

from bluegreen.core.spec import Service, ServicePort
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, fields, items
from bluegreen.manifests.schema.object_meta import HASH_LABEL, name_and_namespace
from bluegreen.manifests.schema.pod import PodTemplate
from bluegreen.manifests.schema.readers import (
    anything,
    host_name,
    port_number,
    port_or_name,
    string_map,
    text,
    unchecked,
)


@frozen(eq=False)
class DeclaredService:
    """A Service, and where it was declared."""

    at: Field
    namespace: str
    service: Service


def service(at: Field) -> DeclaredService:
    """The Service of a document. Its errors are reported."""
    name, namespace = name_and_namespace(at, host_name)
    found: dict[str, Any] = {}
    with suppress(Unreadable):
        found = fields(at.child("spec"), _SPEC)
    ports = tuple(port for port in found.get("ports", ()) if port is not None)
    for (number, protocol), times in Counter((port.port, port.protocol) for port in ports).items():
        if times > 1:
            what = f"the port {number}" if protocol == "TCP" else f"the {protocol} port {number}"
            at.child("spec").child("ports").error(f"{what} is given twice", "keep one of them")
    chosen = {key: value for key, value in found.get("selector", {}).items() if key != HASH_LABEL}
    return DeclaredService(at, namespace, Service(name, ports, chosen))


def check_service(declared: DeclaredService, pod: PodTemplate, role: Mapping[str, str]) -> None:
    """Checks that the Service selects these pods and their ports. `role`: labels that pods have only behind it."""
    name = declared.service.name
    spec = declared.at.child("spec")
    if spec.child("type").value == "ExternalName":
        spec.child("type").error(f"Service {name} has no pods behind it, so it cannot be switched", "use ClusterIP")
    for key, value in declared.service.selector.items():
        if pod.labels.get(key) != value and role.get(key) == value:
            message = "pods get this label once the Service leads to them: with each promotion it has none for a moment"
            spec.child("selector").child(key).warn(
                message, "select only labels of the rollout's template", rule="selects-role"
            )
        elif pod.labels.get(key) != value:
            has = f"{key}: {pod.labels[key]}" if key in pod.labels else f"no label {key}"
            message = f"selects {key}: {value}, but the rollout's pods have {has}"
            spec.child("selector").child(key).error(message, "write the same here and in the template's labels")
    for index, port in enumerate(declared.service.ports):
        target = port.target_port
        if isinstance(target, str) and target not in pod.ports:
            known = dict.fromkeys(pod.ports)
            otherwise = f"the containers name {', '.join(sorted(known))}" if known else "give the number of the port"
            here = spec.child("ports").child(index).child("targetPort")
            here.error(f'no container has a port named "{target}"', did_you_mean(target, known, otherwise))


def _port(at: Field) -> ServicePort | None:
    found = fields(at, _PORT)
    if "port" not in found:
        at.child("port").error("missing: a port is needed here")
        return None
    target = found.get("targetPort", found["port"])
    name = found.get("name", "")
    return ServicePort(found["port"], target, name, found.get("protocol", "TCP"))


def _protocol(at: Field) -> str:
    if at.value not in _PROTOCOLS:
        upper = str(at.value).upper()
        at.type_error(" or ".join(_PROTOCOLS), f"write {upper}" if upper in _PROTOCOLS else "")
    return text(at)


_PROTOCOLS = ("TCP", "UDP", "SCTP")
_PORT: Mapping[str, Reader] = {
    "port": port_number,
    "targetPort": port_or_name,
    "name": text,
    "protocol": _protocol,
    "appProtocol": anything,
    "nodePort": anything,
}
_SPEC: Mapping[str, Reader] = {
    **unchecked("allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName externalTrafficPolicy"),
    **unchecked("healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy loadBalancerClass"),
    **unchecked("loadBalancerIP loadBalancerSourceRanges publishNotReadyAddresses sessionAffinity"),
    **unchecked("sessionAffinityConfig trafficDistribution type"),
    "selector": string_map,
    "ports": lambda at: items(at, _port),
}

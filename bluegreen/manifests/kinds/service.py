"""Read the parts of a v1 Service that a release needs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from attrs import frozen

from bluegreen.core.spec import Service, ServicePort
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.object_meta import HASH_LABEL, name_and_namespace
from bluegreen.manifests.schema.pod import PodTemplate
from bluegreen.manifests.schema.readers import anything, host_name, port_number, port_or_name, string_map, text
from bluegreen.manifests.schema.table import FieldRow, FieldType, Table, enum_schema, list_of, reads, reads_table

_PROTOCOLS = ("TCP", "UDP", "SCTP")
_PASSED_ON = (
    "allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName externalTrafficPolicy "
    "healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy loadBalancerClass loadBalancerIP "
    "loadBalancerSourceRanges publishNotReadyAddresses sessionAffinity sessionAffinityConfig trafficDistribution type"
)


@frozen(eq=False)
class DeclaredService:
    """A Service as read from a manifest, with its namespace and source location."""

    at: Field
    namespace: str
    service: Service


@reads(enum_schema(_PROTOCOLS))
def _protocol(at: Field) -> str:
    if at.value not in _PROTOCOLS:
        upper = str(at.value).upper()
        at.type_error(" or ".join(_PROTOCOLS), f"write {upper}" if upper in _PROTOCOLS else "")
    return text(at)


@reads_table(
    FieldRow("port", port_number, "The port on which the Service listens.", required=True),
    FieldRow("targetPort", port_or_name, "The number or name of the container port.", default="the same as port"),
    FieldRow("name", text, "The name of this port."),
    FieldRow("protocol", _protocol, "The IP protocol."),
    FieldRow("appProtocol", FieldType(lambda at: str(at.value or ""), {}), "The application protocol, such as http."),
    FieldRow("nodePort", anything, "The port on each node, for the types NodePort and LoadBalancer."),
    model=ServicePort,
)
def _port(at: Field, table: Table) -> ServicePort:
    values = table(at)
    if "port" not in values:
        at.child("port").fail("missing: a port is required")
    values.setdefault("targetPort", values["port"])
    values.pop("nodePort", None)  # a release does not need it
    return ServicePort(**table.attributes(values))


SERVICE = Table(
    FieldRow("selector", string_map, "Labels that must match the rollout's pod template."),
    FieldRow("ports", list_of(_port), "The ports of the Service."),
    *(FieldRow(key, anything, "See the Kubernetes reference for ServiceSpec.") for key in _PASSED_ON.split()),
    description="The address for a rollout's live traffic or for its preview.",
)


def service(at: Field) -> DeclaredService:
    """Parse the Service manifest whose root is `at`. Errors are recorded on the fields that cause them."""
    name, namespace = name_and_namespace(at, host_name)
    values: dict[str, Any] = {}
    with suppress(Unreadable):
        values = SERVICE(at.child("spec"))
    ports = values.get("ports", ())
    for (number, protocol), times in Counter((port.port, port.protocol) for port in ports).items():
        if times > 1:
            label = f"port {number}" if protocol == "TCP" else f"{protocol} port {number}"
            at.child("spec").child("ports").error(f"duplicate {label}", "remove the duplicate entry")
    selector = {key: value for key, value in values.get("selector", {}).items() if key != HASH_LABEL}
    declared = Service(name, ports, selector)
    object.__setattr__(declared, "manifest", at.value)  # not an argument, so that the codec leaves it out
    return DeclaredService(at, namespace, declared)


def check_service(declared: DeclaredService, pod: PodTemplate, role: Mapping[str, str]) -> None:
    """Check that a Service's selector and target ports match the pod template.

    `role` holds the labels from the Rollout's `activeMetadata` or `previewMetadata`. A selector that uses one of these
    labels gets a warning, because pods receive the labels only after the Service has been switched to those pods.
    """
    name = declared.service.name
    spec = declared.at.child("spec")
    if spec.child("type").value == "ExternalName":
        message = f"Service {name} is of type ExternalName and selects no pods, so it cannot route to a revision"
        spec.child("type").error(message, "use type ClusterIP")
    for key, value in declared.service.selector.items():
        if pod.labels.get(key) != value and role.get(key) == value:
            message = (
                "pods get this label only after the Service routes to them, "
                "so the Service briefly has no endpoints at each promotion"
            )
            spec.child("selector").child(key).warn(
                message, "select only labels from the rollout's pod template", rule="selects-role"
            )
        elif pod.labels.get(key) != value:
            actual = f"{key}: {pod.labels[key]}" if key in pod.labels else f"no label {key}"
            message = f"the Service selects {key}: {value}, but the rollout's pods have {actual}"
            spec.child("selector").child(key).error(message, "make the selector match the pod template's labels")
    for index, port in enumerate(declared.service.ports):
        target = port.target_port
        if isinstance(target, str) and target not in pod.ports:
            known = dict.fromkeys(pod.ports)
            otherwise = f"named container ports: {', '.join(sorted(known))}" if known else "use the port number"
            target_field = spec.child("ports").child(index).child("targetPort")
            target_field.error(f'no container has a port named "{target}"', did_you_mean(target, known, otherwise))

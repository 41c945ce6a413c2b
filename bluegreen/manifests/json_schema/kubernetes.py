"""The schemas of the Kubernetes types in a manifest: metadata, pod templates, Jobs and Services."""

from __future__ import annotations

from typing import Final

from bluegreen.manifests.json_schema.shapes import (
    Schema,
    integer,
    list_of,
    map_of,
    nullable,
    object_of,
    one_of,
    reference,
    string,
    typed,
    untyped,
)
from bluegreen.manifests.schema.pod_types import pod_types

_SCALARS: Final = {
    "IntOrString": ("integer", "string"),
    "Quantity": ("string", "number"),
    "boolean": ("boolean",),
    "int32": ("integer",),
    "int64": ("integer",),
    "object": ("object",),
    "string": ("string",),
}


def kubernetes_definitions() -> dict[str, Schema]:
    """Return the schema of each object type in `pod_types.json`, by name."""
    types = pod_types()
    return {
        name: nullable(
            object_of("", {key: _schema(kind) for key, kind in fields.items()}, required=types.required.get(name, ()))
        )
        for name, fields in types.fields.items()
    }


def _schema(kind: str) -> Schema:
    if kind.startswith("="):
        return one_of("", [*kind[1:].split("|"), ""])  # for an empty string, the API server applies the default
    if kind.startswith("[]"):
        return list_of("", nullable(_schema(kind[2:])))
    if kind.startswith("{}"):
        return map_of("", nullable(_schema(kind[2:])))
    return typed("", *_SCALARS[kind]) if kind in _SCALARS else reference("", kind)


def pod_metadata(description: str) -> Schema:
    """Return the schema of the labels and annotations that bluegreen adds to an object."""
    fields = {key: map_of(f"The {key} to add.", string()) for key in ("labels", "annotations")}
    return object_of(description, fields)


def job(description: str) -> Schema:
    """Return the schema of the Job of a hook or a metric."""
    fields = {
        "metadata": reference("Labels and annotations for the Job. Its name is generated.", "ObjectMeta"),
        "spec": reference("The spec of the Kubernetes Job.", "JobSpec"),
    }
    return object_of(description, fields, required=["spec"])


SECRET_KEY_REF: Final = object_of(
    "One key of a Secret.",
    {"name": string("The name of the Secret."), "key": string("The key in the Secret.")},
    required=["name", "key"],
)
_PORT: Final = {
    "port": integer("The port on which the Service listens."),
    "targetPort": typed("The number or name of the container port. Default: the same as port.", "integer", "string"),
    "name": string("The name of this port."),
    "protocol": one_of("The IP protocol. Default: TCP.", ("TCP", "UDP", "SCTP")),
    "appProtocol": untyped("The application protocol, such as http."),
    "nodePort": untyped("The port on each node, for the types NodePort and LoadBalancer."),
}
_PASSED_ON: Final = (
    "allocateLoadBalancerNodePorts clusterIP clusterIPs externalIPs externalName externalTrafficPolicy "
    "healthCheckNodePort internalTrafficPolicy ipFamilies ipFamilyPolicy loadBalancerClass loadBalancerIP "
    "loadBalancerSourceRanges publishNotReadyAddresses sessionAffinity sessionAffinityConfig trafficDistribution type"
)
SERVICE_SPEC: Final = object_of(
    "The address for a rollout's live traffic or for its preview.",
    {
        "selector": map_of("Labels that must match the rollout's pod template.", string()),
        "ports": list_of("The ports of the Service.", object_of("", _PORT, required=["port"])),
        **{key: untyped("See the Kubernetes reference for ServiceSpec.") for key in _PASSED_ON.split()},
    },
)

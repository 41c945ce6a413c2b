"""The Kubernetes manifests that install the controller, as objects for `kubectl apply`.

installation(image, namespace)                    everything except Argo's CRDs
installation(image, namespace, namespaced=True)   for one namespace, for a user who can only write to that namespace
argo_crds()                                       Argo's CRDs, for clusters that never had Argo Rollouts

The module `crds` builds the CustomResourceDefinitions, and `rbac` builds the roles.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, Any, Final

from bluegreen import deprecated_names
from bluegreen.backends.kubernetes.client.kinds import LEASE, Object
from bluegreen.controller.install.crds import argo_crds, bluegreen_crds
from bluegreen.controller.install.rbac import NAME, OWN_NAMESPACE, USUAL, controller_rules, user_roles
from bluegreen.controller.observability.http_server import PORT

__all__ = ["LABELS", "argo_crds", "bluegreen_crds", "controller", "installation", "user_roles"]

LABELS: Final = {"app.kubernetes.io/part-of": "bluegreen"}
"""On everything that is deleted with the controller. The kinds stay, since rollouts would be deleted with them, and so
do the roles of people, who may still want to see rollouts: there may be another controller, too."""
_POD_LABELS: Final = {"app.kubernetes.io/name": NAME}
ARGO_SERVICE: Final = "argo-rollouts-metrics"
"""Argo's name for the Service of its metrics, which Prometheus has as the `job` of each of them."""
_GROUP: Final = "rbac.authorization.k8s.io"


def installation(
    image: str,
    namespace: str,
    *,
    instance: str = "",
    namespaced: bool = False,
    features: Collection[str] = USUAL,
    flow_schema: bool = True,
) -> list[Object]:
    """All objects, in the order in which they can be created.

    `instance` is the id of one of several controllers. `features` are those of `rbac.FEATURES` whose rights it has.
    `namespaced`: for a controller of its own namespace only, by somebody who may write to no other; the namespace and
    our kinds have to exist already. Without `flow_schema` a Kubernetes before 1.29 takes them, too.
    """
    around = (
        []
        if namespaced
        else [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}, *bluegreen_crds()]
    )
    roles = user_roles(namespace if namespaced else "")
    program = controller(image, namespace, instance=instance, namespaced=namespaced, features=features)
    return [*around, *roles, *(one for one in program if flow_schema or one["kind"] != "FlowSchema")]


def controller(
    image: str, namespace: str, *, instance: str = "", namespaced: bool = False, features: Collection[str] = USUAL
) -> list[Object]:
    """The controller's Deployment with its account and its roles."""
    rules = controller_rules(namespaced=namespaced, features=features)
    given = [
        *_given("Role", NAME, [*rules, *OWN_NAMESPACE] if namespaced else OWN_NAMESPACE, namespace),
        *([] if namespaced else _given("ClusterRole", f"{NAME}:{namespace}", rules, namespace)),
    ]
    objects: list[Object] = [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": NAME}},
        *given,
        *([] if namespaced else [_lease_first(namespace)]),
        *_program(image, instance=instance, watched=namespace if namespaced else ""),
    ]
    return [_placed(one, namespace) for one in objects]


def _given(kind: str, name: str, rules: Sequence[Object], namespace: str) -> list[Object]:
    metadata = {"name": name}
    version = f"{_GROUP}/v1"
    account: dict[str, Any] = {"kind": "ServiceAccount", "name": NAME, "namespace": namespace}
    role = {"apiGroup": _GROUP, "kind": kind, "name": name}
    return [
        {"apiVersion": version, "kind": kind, "metadata": metadata, "rules": rules},
        {"apiVersion": version, "kind": f"{kind}Binding", "metadata": metadata, "roleRef": role, "subjects": [account]},
    ]


def _lease_first(namespace: str) -> Object:
    """Has the API server answer for the Lease before the thousands of calls of a busy controller, as it does for the
    Leases of Kubernetes' own."""
    rule = {
        "subjects": [{"kind": "ServiceAccount", "serviceAccount": {"name": NAME, "namespace": namespace}}],
        "resourceRules": [
            {"apiGroups": [LEASE.group], "resources": [LEASE.plural], "namespaces": ["*"], "verbs": ["*"]}
        ],
    }
    level = {"priorityLevelConfiguration": {"name": "leader-election"}, "matchingPrecedence": 150, "rules": [rule]}
    metadata = {"name": f"{NAME}-{namespace}"}
    return {"apiVersion": "flowcontrol.apiserver.k8s.io/v1", "kind": "FlowSchema", "metadata": metadata, "spec": level}


def _placed(one: Object, namespace: str) -> Object:
    metadata = {**one["metadata"], "labels": {**LABELS, **one["metadata"].get("labels", {})}}
    everywhere = one["kind"].startswith("Cluster") or one["kind"] == "FlowSchema"
    return {**one, "metadata": metadata if everywhere else {**metadata, "namespace": namespace}}


def _program(image: str, *, instance: str, watched: str) -> list[Object]:
    """The Deployment and what belongs to it: two pods, one of which leads. `watched`: the only namespace that the
    controller watches, empty for all."""
    selector = {"matchLabels": _POD_LABELS}
    ports = {"ports": [{"name": "metrics", "port": PORT, "targetPort": "metrics"}]}
    options = {"--instance-id": instance, "--namespace": watched}
    return [
        _deployment(image, ["controller", "--debug", *(f"{name}={value}" for name, value in options.items() if value)]),
        _object("policy/v1", "PodDisruptionBudget", {"maxUnavailable": 1, "selector": selector}),
        _object("v1", "Service", {"selector": _POD_LABELS, **ports}),
        _argo_service({"selector": _POD_LABELS, **ports}),
        _object(
            "networking.k8s.io/v1",
            "NetworkPolicy",
            {
                "podSelector": selector,
                "policyTypes": ["Ingress", "Egress"],
                "ingress": [{"ports": [{"port": PORT}]}],
                "egress": [{}],  # metrics, webhooks and gateways are wherever rollouts say
            },
        ),
    ]


def _argo_service(spec: Object) -> Object:
    """The Service by which ServiceMonitors and dashboards for Argo's controller find the metrics of this one."""
    labels = {"component": "server", "name": ARGO_SERVICE, "part-of": "argo-rollouts"}
    metadata = {"name": ARGO_SERVICE, "labels": {f"app.kubernetes.io/{key}": one for key, one in labels.items()}}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def service_monitor(namespace: str) -> Object:
    """A ServiceMonitor of the Prometheus Operator. Its figures have Argo's `job`, and the labels of each rollout."""
    job = {"targetLabel": "job", "replacement": ARGO_SERVICE}
    spec = {
        "selector": {"matchLabels": _POD_LABELS},
        "endpoints": [{"port": "metrics", "honorLabels": True, "relabelings": [job]}],
    }
    return _placed(_object("monitoring.coreos.com/v1", "ServiceMonitor", spec), namespace)


def _object(version: str, kind: str, spec: Object) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": NAME, "labels": _POD_LABELS}, "spec": spec}


def _deployment(image: str, arguments: list[str]) -> Object:
    container: dict[str, Any] = {
        "name": "controller",
        "image": image,
        "args": arguments,
        "ports": [{"name": "metrics", "containerPort": PORT}],
        "livenessProbe": {"httpGet": {"path": "/healthz", "port": "metrics"}, "periodSeconds": 10, "timeoutSeconds": 5},
        "readinessProbe": {"httpGet": {"path": "/readyz", "port": "metrics"}, "periodSeconds": 5, "timeoutSeconds": 5},
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
    }
    spread = {"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"}
    pod: dict[str, Any] = {
        "serviceAccountName": NAME,
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "topologySpreadConstraints": [{**spread, "labelSelector": {"matchLabels": _POD_LABELS}}],
        "terminationGracePeriodSeconds": 30,  # to finish its writes, and to hand over the lead
        "containers": [container],
    }
    spec: dict[str, Any] = {
        "replicas": 2,
        "selector": {"matchLabels": _POD_LABELS},
        "template": {"metadata": {"labels": _POD_LABELS}, "spec": pod},
    }
    return _object("apps/v1", "Deployment", spec)


if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)

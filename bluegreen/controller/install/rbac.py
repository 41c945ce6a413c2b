"""The RBAC rules of the controller, and the roles for people."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    CONFIG_MAP,
    DEPLOYMENT,
    EXPERIMENT,
    LEASE,
    OWN_ROLLOUT,
    POD,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    SECRET,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.rbac_manifest import POD_TEMPLATE, RIGHTS, Rights, rules_of
from bluegreen.controller.install.crds import CLUSTER_WIDE

NAME: Final = "bluegreen-controller"
READ: Final = "get list watch"
_ROLLOUTS: Final = (ROLLOUT, OWN_ROLLOUT)


def _part(kind: Kind, part: str) -> Kind:
    return Kind(kind.version, kind.name, f"{kind.plural}/{part}")


_CONTROLLER: Final[Rights] = {
    **dict.fromkeys(_ROLLOUTS, f"{READ} patch: what is declared; the annotations that Argo's clients read"),
    **{_part(kind, "status"): "update patch: the record, and what clients read" for kind in _ROLLOUTS},
    **{_part(kind, "finalizers"): "update: to own what it makes, in clusters that ask for it" for kind in _ROLLOUTS},
    **dict.fromkeys((ROLLOUT_POLICY, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE), "list watch: what is declared"),
    ANALYSIS_RUN: "list watch create patch delete: one for each analysis, and those of people",
    POD: "watch: why a revision is not ready",
    _part(POD, "eviction"): "create: restartAt",
    Kind("v1", "Event", "events"): "create patch: what happens",
    LEASE: "list watch: Argo Rollouts' own controller, wherever it is",
    CONFIG_MAP: "get: the record of a rollout that is driven without the controller",
}
FEATURES: Final[Mapping[str, str]] = {
    "istio": "layers of the kind `istio`",
    "job": "hooks and metrics of the kind `job`",
    "Deployment": "`workloadRef` to a Deployment",
    "PodTemplate": "`workloadRef` to a PodTemplate",
    "Secret": "arguments of analyses, hooks and layers that come from a Secret",
    "gatewayApi": "layers of the kind `gatewayApi`",
    "ingressWeights": "layers of the kind `ingressWeights`",
}
"""What each feature is whose rights can be left out."""
USUAL: Final = ("istio", "job", "Deployment", "PodTemplate", "Secret")
"""The features whose rights are given unless somebody says otherwise."""
CONTROLLER: Final[Mapping[str, Rights]] = {
    "": {**RIGHTS[""], **_CONTROLLER, POD: "list watch patch: why a revision is not ready; its label and metadata"},
    **{feature: rights for feature, rights in RIGHTS.items() if feature not in ("", "alone")},
    "Secret": {SECRET: "get: by the name that a manifest refers to"},
}
"""The rights of the controller's account: always (`""`), and for each feature."""
OWN_NAMESPACE: Final[Sequence[Object]] = [
    {"apiGroups": [LEASE.group], "resources": [LEASE.plural], "verbs": ["create"]},
    {"apiGroups": [LEASE.group], "resources": [LEASE.plural], "verbs": ["get", "patch"], "resourceNames": [NAME]},
]
"""The rules for the controller's own namespace, where its Lease is."""

_SEEN: Final[Rights] = dict.fromkeys(
    (
        *(*_ROLLOUTS, ROLLOUT_POLICY, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE, ANALYSIS_RUN, EXPERIMENT),
        *(REPLICA_SET, POD, DEPLOYMENT),
    ),
    READ,
)
_PROMOTED: Final[Rights] = {_part(kind, "status"): "patch" for kind in _ROLLOUTS}
_EDITED: Final[Rights] = {
    **dict.fromkeys((*_ROLLOUTS, ROLLOUT_POLICY, ANALYSIS_TEMPLATE, ANALYSIS_RUN), "create update patch delete"),
    **{_part(kind, "scale"): "get update patch" for kind in _ROLLOUTS},
    DEPLOYMENT: "update patch",  # for a new image, or an old one, where the template is in what `workloadRef` names
    POD_TEMPLATE: "get list watch update patch",
}
PEOPLE: Final[Mapping[str, tuple[Rights, ...]]] = {
    "rollout-viewer": (_SEEN,),
    "rollout-promoter": (_SEEN, _PROMOTED),
    "rollout-editor": (_SEEN, _PROMOTED, _EDITED),
}
"""Roles for people and for pipelines: to see releases, to promote and abort them, to declare them."""
_INCLUDED: Final = {"rollout-viewer": "view", "rollout-editor": "edit"}
"""Each role of ours is aggregated to this one of Kubernetes', as with Argo Rollouts."""


def controller_rules(*, namespaced: bool, features: Collection[str] = USUAL) -> list[dict[str, Any]]:
    """The rules of the controller's ClusterRole, or of its Role if it is `namespaced`, with those of these features."""
    return [rule for name in CONTROLLER if not name or name in features for rule in feature_rules(name, namespaced)]


def feature_rules(feature: str, namespaced: bool) -> list[dict[str, Any]]:
    """The rules for one of the features of `CONTROLLER`."""
    return rules_of(_within(CONTROLLER[feature], namespaced))


def user_roles(namespace: str = "") -> list[Object]:
    """The roles for people: a Role each in this namespace, or ClusterRoles without one."""
    return [
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role" if namespace else "ClusterRole",
            "metadata": {"name": name, **({"namespace": namespace} if namespace else _included(name))},
            "rules": rules_of(*(_within(one, bool(namespace)) for one in rights)),
        }
        for name, rights in PEOPLE.items()
    ]


def _included(name: str) -> dict[str, Any]:
    whole = _INCLUDED.get(name)
    return {"labels": {f"rbac.authorization.k8s.io/aggregate-to-{whole}": "true"}} if whole else {}


def _within(rights: Rights, namespaced: bool) -> Rights:
    """Without cluster-wide kinds, which a Role cannot have."""
    return {kind: verbs for kind, verbs in rights.items() if not (namespaced and kind in CLUSTER_WIDE)}

"""The RBAC rules for the controller, and the roles for users."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    CONFIG_MAP,
    DEPLOYMENT,
    ENDPOINT_SLICE,
    EXPERIMENT,
    LEASE,
    NAMESPACE,
    OWN_ROLLOUT,
    POD,
    RELEASE_CALENDAR,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_APPROVAL,
    ROLLOUT_POLICY,
    SECRET,
    SERVICE,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.rbac_manifest import POD_TEMPLATE, RIGHTS, Rights, rules_of
from bluegreen.controller.approvals.admission import ADMISSION_BINDING, ADMISSION_POLICY
from bluegreen.controller.install.crds import CLUSTER_WIDE
from bluegreen.notifications.argo.names import SECRET_NAME

NAME: Final = "bluegreen-controller"
READ: Final = "get list watch"
_ROLLOUTS: Final = (ROLLOUT, OWN_ROLLOUT)


def _subresource(kind: Kind, name: str) -> Kind:
    return Kind(kind.version, kind.name, f"{kind.plural}/{name}")


_CONTROLLER: Final[Rights] = {
    **dict.fromkeys(_ROLLOUTS, f"{READ} patch: read the spec; write a missing `replicas`, and annotations for Argo"),
    **{_subresource(kind, "status"): "update patch: write the record and the status" for kind in _ROLLOUTS},
    **{
        _subresource(kind, "finalizers"): (
            "update: set owner references, in clusters that require this permission; pass the record's admission policy"
        )
        for kind in _ROLLOUTS
    },
    **dict.fromkeys((ROLLOUT_POLICY, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE), "list watch: read the spec"),
    ANALYSIS_RUN: (
        "list watch create patch delete: create an AnalysisRun for each analysis; run AnalysisRuns that users create"
    ),
    RELEASE_CALENDAR: "list watch: hold promotions outside release windows and during a freeze",
    NAMESPACE: f"{READ}: match the `namespaceSelector` of a ReleaseCalendar",
    POD: "watch: find out why a revision is not ready",
    _subresource(POD, "eviction"): "create: restart pods for restartAt",
    Kind("v1", "Event", "events"): "list create patch: record Events; find out why a Job has no pod",
    LEASE: "list watch: detect the Argo Rollouts controller in any namespace",
    CONFIG_MAP: f"{READ} create patch delete: keep a copy of each versioned ConfigMap for the revisions that read it",
}
APPROVALS: Final = "approvals"
CALENDAR_READERS: Final = "calendar-readers"
ADMISSION_RIGHTS: Final[Rights] = dict.fromkeys(
    (ADMISSION_POLICY, ADMISSION_BINDING), f"{READ}: check that the admission policies for approvals are enforced"
)
FEATURES: Final[Mapping[str, str]] = {
    "istio": "routers of kind `istio`",
    "job": "hooks and metrics of kind `job`",
    "Deployment": "`workloadRef` to a Deployment",
    "PodTemplate": "`workloadRef` to a PodTemplate",
    "Secret": "values from a Secret in analyses, hooks, routers and `notify`",
    "notifications": "Argo's notifications",
    "gatewayApi": "routers of kind `gatewayApi`",
    "ingressWeights": "routers of kind `ingressWeights`",
    APPROVALS: "`approvals` in a policy, on Kubernetes 1.30 or newer",
    CALENDAR_READERS: "all authenticated accounts may read ReleaseCalendars, which every release needs",
}
"""A description of each feature whose RBAC permissions are optional."""
USUAL: Final = ("istio", "job", "Deployment", "PodTemplate", "Secret", "notifications", CALENDAR_READERS)
"""The features whose RBAC permissions are granted by default."""
CONTROLLER: Final[Mapping[str, Rights]] = {
    "": {
        **RIGHTS[""],
        **_CONTROLLER,
        POD: "list watch patch: find out why a revision is not ready; update pod labels and metadata",
    },
    **{feature: rights for feature, rights in RIGHTS.items() if feature not in ("", "alone")},
    "Secret": {SECRET: "get: read the Secrets that a manifest refers to by name"},
    APPROVALS: {
        ROLLOUT_APPROVAL: "list watch patch delete: count approvals; set their owner, which may need `delete`",
        _subresource(ROLLOUT_APPROVAL, "status"): "patch: report whether an approval counts",
        **ADMISSION_RIGHTS,
    },
    "notifications": {SECRET: f"list watch: read only the Secret `{SECRET_NAME}`"},
}
"""The RBAC permissions of the controller's ServiceAccount, by feature. Those under `""` are always granted."""


def lease_rules(lease_name: str) -> Sequence[Object]:
    """Return the rules for the controller's own namespace, which holds its Lease."""
    return [
        {"apiGroups": [LEASE.group], "resources": [LEASE.plural], "verbs": ["create"]},
        {
            "apiGroups": [LEASE.group],
            "resources": [LEASE.plural],
            "verbs": ["get", "patch"],
            "resourceNames": [lease_name],
        },
    ]


_VIEW: Final[Rights] = {
    **dict.fromkeys((*_ROLLOUTS, ROLLOUT_POLICY, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE, ANALYSIS_RUN), READ),
    **dict.fromkeys((EXPERIMENT, REPLICA_SET, POD, DEPLOYMENT, RELEASE_CALENDAR, SERVICE, ENDPOINT_SLICE), READ),
    CONFIG_MAP: "get",  # to find the declared revision, which a dead controller's status does not show
}
_PROMOTE: Final[Rights] = {_subresource(kind, "status"): "get patch" for kind in _ROLLOUTS}
"""`kubectl patch --subresource status` reads the subresource before it writes."""
_EDIT: Final[Rights] = {
    **dict.fromkeys((*_ROLLOUTS, ROLLOUT_POLICY, ANALYSIS_TEMPLATE, ANALYSIS_RUN), "create update patch delete"),
    **{_subresource(kind, "scale"): "get update patch" for kind in _ROLLOUTS},
    DEPLOYMENT: "update patch",  # to set or roll back the image when the template comes from `workloadRef`
    POD_TEMPLATE: "get list watch update patch",
    CONFIG_MAP: "create patch",  # to apply the ConfigMaps in the files of `run`
}
USER_ROLES: Final[Mapping[str, tuple[Rights, ...]]] = {
    "rollout-viewer": (_VIEW,),
    "rollout-promoter": (_VIEW, _PROMOTE),
    "rollout-editor": (_VIEW, _PROMOTE, _EDIT),
}
"""The roles for users and pipelines: to view releases, to promote and abort them, and to edit rollouts."""
APPROVER_ROLE: Final[Mapping[str, tuple[Rights, ...]]] = {
    "rollout-approver": (_VIEW, {ROLLOUT_APPROVAL: f"{READ} create"})
}
"""The role for users who approve releases. It includes no gate: each needs the verb `approve` on `gates`."""
_AGGREGATED_TO: Final = {"rollout-viewer": "view", "rollout-editor": "edit"}
"""The built-in Kubernetes role that each role is aggregated to, as in Argo Rollouts."""


def controller_rules(*, namespaced: bool, features: Collection[str] = USUAL) -> list[dict[str, Any]]:
    """Return the rules of the controller's ClusterRole (or Role, if `namespaced`), with these features enabled."""
    return [rule for name in CONTROLLER if not name or name in features for rule in feature_rules(name, namespaced)]


def feature_rules(feature: str, namespaced: bool) -> list[dict[str, Any]]:
    """Return the RBAC rules that the controller needs for one feature, such as `istio`."""
    rules = rules_of(_for_scope(CONTROLLER[feature], namespaced))
    if feature == "notifications":
        return [{**rule, "resourceNames": [SECRET_NAME]} for rule in rules]
    return rules


def user_roles(namespace: str = "", *, roles: Mapping[str, tuple[Rights, ...]] = USER_ROLES) -> list[Object]:
    """Return the roles for users and pipelines: Roles in `namespace`, or ClusterRoles if it is empty."""
    return [
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role" if namespace else "ClusterRole",
            "metadata": {"name": name, **({"namespace": namespace} if namespace else _aggregation_labels(name))},
            "rules": rules_of(*(_for_scope(group, bool(namespace)) for group in rights)),
        }
        for name, rights in roles.items()
    ]


def _aggregation_labels(name: str) -> dict[str, Any]:
    builtin_role = _AGGREGATED_TO.get(name)
    return {"labels": {f"rbac.authorization.k8s.io/aggregate-to-{builtin_role}": "true"}} if builtin_role else {}


def _for_scope(rights: Rights, namespaced: bool) -> Rights:
    """Return the permissions without cluster-scoped kinds if `namespaced`, because a Role cannot grant those."""
    cluster_wide = (*CLUSTER_WIDE, *ADMISSION_RIGHTS)
    return {kind: verbs for kind, verbs in rights.items() if not (namespaced and kind in cluster_wide)}

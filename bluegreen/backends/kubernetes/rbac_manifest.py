"""The RBAC manifest of an account: what it needs to release some rollouts, and no more."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, TypeAlias

import yaml

from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    DEPLOYMENT,
    DESTINATION_RULE,
    ENDPOINT_SLICE,
    GATEWAY,
    GATEWAY_CLASS,
    GRPC_ROUTE,
    HTTP_ROUTE,
    JOB,
    LEASE,
    POD,
    REPLICA_SET,
    ROLLOUT,
    SECRET,
    SERVICE,
    SERVICE_PROFILE,
    VIRTUAL_SERVICE,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.routers.ingress_weights import KINDS
from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import Analysis, Rollout

Rights: TypeAlias = Mapping[Kind, str]
"""For each kind the verbs that are used, a colon, and what for."""
POD_LOG: Final = Kind("v1", "Pod", "pods/log")
POD_TEMPLATE: Final = Kind("v1", "PodTemplate", "podtemplates")

RIGHTS: Final[Mapping[str, Rights]] = {
    "": {
        REPLICA_SET: "get list watch create patch delete: one for each revision",
        POD: "list patch: why a revision is not ready; its label, activeMetadata and previewMetadata",
        SERVICE: "get list watch patch: which revision has the live traffic, and which the preview",
        ENDPOINT_SLICE: "list watch: whether a Service leads to the revision that it selects",
    },
    "alone": {
        CONFIG_MAP: "get list watch create patch delete: the record, and which Jobs were begun",
        LEASE: "get create patch: one driver at a time",
        ROLLOUT: "get patch: a Rollout that the controller has driven",
        SERVICE: "create: one that is missing",
    },
    "istio": {
        VIRTUAL_SERVICE: "list watch patch: routes to a revision",
        DESTINATION_RULE: "list watch patch: a subset for each revision",
        SERVICE: "create delete: with rootService, one for each revision",
    },
    "gatewayApi": {
        **dict.fromkeys((HTTP_ROUTE, GRPC_ROUTE), "list watch patch: routes to a revision"),
        **dict.fromkeys((GATEWAY, GATEWAY_CLASS), "get: who follows a route"),
        SERVICE_PROFILE: "list watch: whether Linkerd heeds a route",
        SERVICE: "create delete: one for each revision",
    },
    "ingressWeights": {
        **{kind: "list watch patch: routes to a revision" for kind, _ in KINDS.values()},
        SERVICE: "create delete: one for each revision",
    },
    "job": {
        JOB: "get list watch create patch delete: a Job for each hook and measurement",
        POD_LOG: "get: what they have printed",
    },
    "Deployment": {DEPLOYMENT: "get list watch patch: the template that workloadRef names; scaling it down"},
    "PodTemplate": {POD_TEMPLATE: "get list watch: the template that workloadRef names"},
}
"""The verbs that are used on each kind: always (`""`), without a controller (`alone`), by a router, by a hook or
metric, and by what `workloadRef` names."""


def manifest(rollouts: Collection[Rollout], namespace: str, account: str = "bluegreen") -> str:
    """A ServiceAccount, and the Role and RoleBinding that let it release these rollouts in this namespace, in YAML."""
    features = dict.fromkeys(one for rollout in rollouts for one in ("", "alone", *_features(rollout)))
    unused = {kind for kind, _ in KINDS.values()} - {kind for one in rollouts for kind in _switched(one)}
    rights = (RIGHTS.get(feature, {}) for feature in features)
    rules = rules_of(*({kind: one for kind, one in some.items() if kind not in unused} for some in rights))
    if names := sorted({name for rollout in rollouts for name in _secrets(rollout)}):
        rules.append({**_rule(SECRET, ["get"]), "resourceNames": names})
    group = "rbac.authorization.k8s.io"
    metadata = {"name": account, "namespace": namespace}
    subject = {"kind": "ServiceAccount", **metadata}
    documents: list[dict[str, Any]] = [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
        {"apiVersion": f"{group}/v1", "kind": "Role", "metadata": metadata, "rules": rules},
        {
            "apiVersion": f"{group}/v1",
            "kind": "RoleBinding",
            "metadata": metadata,
            "roleRef": {"apiGroup": group, "kind": "Role", "name": account},
            "subjects": [subject],
        },
    ]
    return to_yaml(documents)


def rules_of(*rights: Rights) -> list[dict[str, Any]]:
    """The rules of a Role that has all of these rights, one for each kind."""
    together: dict[Kind, dict[str, None]] = {}
    for some in rights:
        for kind, right in some.items():
            together.setdefault(kind, {}).update(dict.fromkeys(right.partition(":")[0].split()))
    return [_rule(kind, verbs) for kind, verbs in together.items()]


def to_yaml(documents: Iterable[Object | Sequence[Object]]) -> str:
    """The objects in YAML, one after the other, as kubectl applies them."""
    return "---\n".join(
        yaml.dump(one, Dumper=_WithoutAliases, sort_keys=False, default_flow_style=None, width=120) for one in documents
    )


def _rule(kind: Kind, verbs: Collection[str]) -> dict[str, Any]:
    return {"apiGroups": [kind.group], "resources": [kind.plural], "verbs": list(verbs)}


def _features(rollout: Rollout) -> Iterator[str]:
    """What of `RIGHTS` a rollout needs beside what all need."""
    yield from (router.kind for router in rollout.policy.routers)
    yield from (hook.kind for hook in rollout.policy.hooks)
    for analysis in _analyses(rollout):
        yield from (metric.provider for metric in analysis.metrics)
    if rollout.workload_ref:
        yield rollout.workload_ref.kind


def _switched(rollout: Rollout) -> Iterator[Kind]:
    """The kinds of objects in which the layers of a rollout write the name of a Service."""
    for router in rollout.policy.routers:
        if router.kind == "ingressWeights":
            names = (str(one.get("kind")) for one in (router.options, router.options.get("preview") or {}))
            yield from (KINDS[name][0] for name in names if name in KINDS)


def _secrets(rollout: Rollout) -> Iterator[str]:
    """The names of the Secrets that the engine reads itself. Those that pods use are not among them."""
    for hook in rollout.policy.hooks:
        yield from (ref.name for ref in hook.secrets.values())
    for analysis in _analyses(rollout):
        yield from (arg.secret.name for arg in analysis.args if arg.secret)
    for router in rollout.policy.routers:
        yield from (ref.name for ref in secret_refs(router.options))


def _analyses(rollout: Rollout) -> Iterator[Analysis]:
    strategy = rollout.strategy
    yield from filter(None, (strategy.pre_promotion_analysis, strategy.post_promotion_analysis))


class _WithoutAliases(yaml.SafeDumper):
    """Writes no YAML aliases: what is the same in two places is written twice."""

    def ignore_aliases(self, data: object) -> bool:
        return True

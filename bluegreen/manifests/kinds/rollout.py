"""Read a Rollout with the blueGreen strategy. Argo fields that are not supported are errors."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from attrs import frozen

from bluegreen.core.spec import JSON, BlueGreen, PodMetadata, ScaleDown, WorkloadRef
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.manifests.analysis.templates import DeclaredAnalysis, rollout_analysis
from bluegreen.manifests.kinds.policy import POLICY, DeclaredPolicy, inline_policy
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, fields, mapping, snake_case
from bluegreen.manifests.schema.object_meta import check_selector, name_and_namespace
from bluegreen.manifests.schema.pod import PodTemplate, pod
from bluegreen.manifests.schema.readers import (
    anything,
    boolean,
    choice,
    host_name,
    integer,
    name,
    seconds,
    string_map,
    text,
    timestamp,
)

WORKLOADS = ("Deployment", "ReplicaSet", "PodTemplate")


@frozen(eq=False)
class DeclaredRollout:
    """A Rollout as read from a manifest, before the Services, templates and policies that it names are looked up.

    - `values`: the fields that need no further processing, keyed by `Rollout` attribute name.
    - `analyses`: the pre- and post-promotion analyses, keyed by field name.
    - `pod`: the pod template, or None if it could not be read.
    - `policy`: the Rollout's `spec.policy`, or None if it has none.
    """

    at: Field
    name: str
    namespace: str
    strategy: BlueGreen
    pod: PodTemplate | None
    policy: DeclaredPolicy | None
    analyses: Mapping[str, DeclaredAnalysis]
    values: Mapping[str, Any]


def rollout(at: Field, *, own_group: bool) -> DeclaredRollout:
    """Read a Rollout document, and report its errors.

    `own_group` is true if its API group is bluegreen.dev instead of Argo's. Only then is `spec.policy` allowed.
    """
    name, namespace = name_and_namespace(at)
    spec = at.child("spec")
    if spec.value is None:
        spec.error("missing: a spec is required", "add spec: with selector, template and strategy")
    readers = SPEC if own_group else {key: reader for key, reader in SPEC.items() if key != "policy"}
    values: dict[str, Any] = {}
    template: PodTemplate | None = None
    try:
        values = fields(spec, readers, elsewhere=_ELSEWHERE)
    except Unreadable:
        pass
    else:
        _check_parts(spec)
        template = values.pop("template", None)
        if "workloadRef" not in values or spec.child("selector").value is not None:
            check_selector(spec.child("selector"), template.labels if template else None)
    strategy: dict[str, Any] = {"activeService": "", **values.pop("strategy", {})}
    analyses = {key: strategy.pop(key) for key in (PRE_ANALYSIS, POST_ANALYSIS) if key in strategy}
    policy = values.pop("policy", None)
    values |= values.pop("analysis", {})
    if window := values.pop("rollbackWindow", None):
        values["rollback_window_revisions"] = window.get("revisions")
    values.pop("selector", None)
    return DeclaredRollout(
        at, name, namespace, BlueGreen(**_snake(strategy)), template, policy, analyses, _snake(values)
    )


def _check_parts(spec: Field) -> None:
    """Report a missing template or strategy, and a template that is combined with `workloadRef`."""
    if spec.child("template").value is not None and spec.child("workloadRef").value is not None:
        message = "template and workloadRef cannot both be set"
        remedy = "remove one of them: the template must be empty for workload reference rollouts"  # Argo's wording
        spec.child("workloadRef").error(message, remedy, key=True)
    for key in ("template", "strategy"):
        child = spec.child(key)
        if child.value is None and not (key == "template" and spec.child("workloadRef").value is not None):
            with suppress(Unreadable):
                SPEC[key](child)


def _workload_ref(at: Field) -> WorkloadRef:
    remedies = {"kind": "write kind: Deployment", "name": "set `name` to the Deployment's name"}
    required = {key: ("workloadRef needs a kind and a name", remedy) for key, remedy in remedies.items()}
    readers = {"apiVersion": text, "kind": _workload_kind, "name": name, "scaleDown": choice(ScaleDown)}
    values = fields(at, readers, required)
    return WorkloadRef(values["name"], values["kind"], values.get("scaleDown", ScaleDown.NEVER))


def _workload_kind(at: Field) -> str:
    if at.value not in WORKLOADS:
        at.type_error(" or ".join(WORKLOADS))
    return text(at)


def _metadata(at: Field) -> PodMetadata:
    return PodMetadata(**fields(at, {"labels": string_map, "annotations": string_map}))


def _strategy(at: Field) -> dict[str, Any]:
    if at.value is None:
        at.type_error("a strategy", "write strategy: {blueGreen: {activeService: NAME}}")
    values = fields(at, {"blueGreen": _blue_green, "canary": _canary}, elsewhere=_ELSEWHERE)
    at.require("blueGreen", "the blueGreen strategy is required", "write blueGreen: {activeService: NAME}")
    strategy: dict[str, Any] = values.get("blueGreen", {})
    return strategy


def _canary(at: Field) -> None:
    message = "this version of bluegreen supports only the blueGreen strategy"
    at.error(message, "write blueGreen: {activeService: NAME}", key=True)
    at.document.reported.add((*at.path[:-1], "blueGreen"))  # do not also report blueGreen as missing


def _blue_green(at: Field) -> dict[str, Any]:
    for key, advice in _CANARY_FIELDS.items():
        if key in mapping(at):
            at.child(key).error(*advice, key=True)
    in_analysis = dict.fromkeys(_ANALYSIS_FIELDS, f"{PRE_ANALYSIS} or {POST_ANALYSIS}")
    return fields(at, BLUE_GREEN, elsewhere={**_ELSEWHERE, **in_analysis})


def _snake(values: Mapping[str, Any]) -> dict[str, Any]:
    return {snake_case(key): value for key, value in values.items()}


def _anti_affinity(at: Field) -> dict[str, JSON]:
    preferred, required = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("preferred", "required"))
    values = fields(at, {preferred: _weighted, required: mapping})
    if len(mapping(at)) != 1:
        at.error(
            "exactly one anti-affinity rule is required", f"write {preferred}: {{weight: 100}}, or {required}: {{}}"
        )
    return values


def _weighted(at: Field) -> dict[str, JSON]:
    weight = fields(at, {"weight": integer}).get("weight")
    if weight is None or not 1 <= weight <= 100:
        at.child("weight").error("a weight between 1 and 100 is required")
    return mapping(at)


BLUE_GREEN: Mapping[str, Reader] = {
    "activeService": host_name,
    "previewService": lambda at: "" if at.value == "" else host_name(at),
    "previewReplicaCount": integer,
    "autoPromotionEnabled": boolean,
    "autoPromotionSeconds": seconds,
    "scaleDownDelaySeconds": seconds,
    "scaleDownDelayRevisionLimit": integer,
    "abortScaleDownDelaySeconds": seconds,
    "antiAffinity": _anti_affinity,
    "activeMetadata": _metadata,
    "previewMetadata": _metadata,
    "maxUnavailable": anything,
    PRE_ANALYSIS: rollout_analysis,
    POST_ANALYSIS: rollout_analysis,
}
_ANALYSIS_FIELDS = ("templates", "args", "dryRun", "measurementRetention", "analysisRunMetadata")
_PAUSE_REMEDY = "set autoPromotionEnabled: false to wait for approval, or autoPromotionSeconds: 60 to wait a minute"
_CANARY_FIELDS: Mapping[str, tuple[str, str]] = {
    "pause": ("blueGreen has no pause field", _PAUSE_REMEDY),
    "steps": ("blueGreen has no steps, because all traffic moves at once", f"to pause first, {_PAUSE_REMEDY}"),
    "maxSurge": ("blueGreen has no maxSurge: the new revision runs alongside the old one", "use previewReplicaCount"),
    "canaryService": ("blueGreen has no canaryService", "use previewService"),
    "stableService": ("blueGreen has no stableService", "use activeService"),
    "analysis": ("blueGreen has no analysis field", "use prePromotionAnalysis or postPromotionAnalysis"),
    "trafficRouting": ("blueGreen has no trafficRouting", "use routers in a RolloutPolicy"),
}
"""The error message and the blueGreen alternative for each field of the canary strategy."""
SPEC: Mapping[str, Reader] = {
    "replicas": integer,
    "selector": anything,
    "template": pod,
    "workloadRef": _workload_ref,
    "minReadySeconds": seconds,
    "strategy": _strategy,
    "revisionHistoryLimit": integer,
    "paused": boolean,
    "restartAt": timestamp,
    "progressDeadlineSeconds": seconds,
    "progressDeadlineAbort": boolean,
    "rollbackWindow": lambda at: fields(at, {"revisions": integer}),
    "analysis": lambda at: fields(at, {"successfulRunHistoryLimit": integer, "unsuccessfulRunHistoryLimit": integer}),
    "policy": inline_policy,
}
_ELSEWHERE: Mapping[str, str] = {
    **dict.fromkeys(POLICY, "the spec of a RolloutPolicy"),
    **dict.fromkeys((key for key in SPEC if key not in ("policy", "template")), "the Rollout's spec"),
    **dict.fromkeys(BLUE_GREEN, "spec.strategy.blueGreen"),
    "policy": "a RolloutPolicy (spec.policy requires apiVersion bluegreen.dev/v1alpha1)",
}

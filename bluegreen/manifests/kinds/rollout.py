"""Reads a Rollout with strategy blueGreen. A field of Argo's that is not honoured is an error."""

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
    """A Rollout's parts, and its place. `values`: the simple fields, by the names of `Rollout`'s attributes.

    `pod` is None after an error, `policy` if there is none. `analyses` are not resolved yet; by the names of their
    fields.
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
    """The Rollout of a document. Its errors are reported.

    `own_group`: its apiVersion is ours, not Argo's, so that it may have `spec.policy`.
    """
    name, namespace = name_and_namespace(at)
    spec = at.child("spec")
    if spec.value is None:
        spec.error("missing: what is wanted", "write spec: with selector, template and strategy")
    readers = SPEC if own_group else {key: reader for key, reader in SPEC.items() if key != "policy"}
    found: dict[str, Any] = {}
    template: PodTemplate | None = None
    try:
        found = fields(spec, readers, elsewhere=_ELSEWHERE)
    except Unreadable:
        pass
    else:
        _check_parts(spec)
        template = found.pop("template", None)
        if "workloadRef" not in found or spec.child("selector").value is not None:
            check_selector(spec.child("selector"), template.labels if template else None)
    strategy: dict[str, Any] = {"activeService": "", **found.pop("strategy", {})}
    analyses = {key: strategy.pop(key) for key in (PRE_ANALYSIS, POST_ANALYSIS) if key in strategy}
    policy = found.pop("policy", None)
    found |= found.pop("analysis", {})
    if window := found.pop("rollbackWindow", None):
        found["rollback_window_revisions"] = window.get("revisions")
    found.pop("selector", None)
    return DeclaredRollout(
        at, name, namespace, BlueGreen(**_snake(strategy)), template, policy, analyses, _snake(found)
    )


def _check_parts(spec: Field) -> None:
    """Reports the parts that are missing, or there twice."""
    if spec.child("template").value is not None and spec.child("workloadRef").value is not None:
        message = "the template stands here and in the workload that workloadRef names"
        remedy = "keep one of them: the template must be empty for workload reference rollouts"  # Argo's words
        spec.child("workloadRef").error(message, remedy, key=True)
    for key in ("template", "strategy"):
        here = spec.child(key)
        if here.value is None and not (key == "template" and spec.child("workloadRef").value is not None):
            with suppress(Unreadable):
                SPEC[key](here)


def _workload_ref(at: Field) -> WorkloadRef:
    remedies = {"kind": "write kind: Deployment", "name": "write the Deployment's name"}
    required = {key: ("which workload has the template?", remedy) for key, remedy in remedies.items()}
    readers = {"apiVersion": text, "kind": _workload_kind, "name": name, "scaleDown": choice(ScaleDown)}
    found = fields(at, readers, required)
    return WorkloadRef(found["name"], found["kind"], found.get("scaleDown", ScaleDown.NEVER))


def _workload_kind(at: Field) -> str:
    if at.value not in WORKLOADS:
        at.type_error(" or ".join(WORKLOADS))
    return text(at)


def _metadata(at: Field) -> PodMetadata:
    return PodMetadata(**fields(at, {"labels": string_map, "annotations": string_map}))


def _strategy(at: Field) -> dict[str, Any]:
    if at.value is None:
        at.type_error("a strategy", "write strategy: {blueGreen: {activeService: NAME}}")
    found = fields(at, {"blueGreen": _blue_green, "canary": _canary}, elsewhere=_ELSEWHERE)
    at.require("blueGreen", "the strategy", "write blueGreen: {activeService: NAME}")
    strategy: dict[str, Any] = found.get("blueGreen", {})
    return strategy


def _canary(at: Field) -> None:
    at.error("not honoured yet by this version: blueGreen is", "write blueGreen: {activeService: NAME}", key=True)
    at.document.reported.add((*at.path[:-1], "blueGreen"))  # that it is missing goes without saying


def _blue_green(at: Field) -> dict[str, Any]:
    for key, said in _OF_CANARY.items():
        if key in mapping(at):
            at.child(key).error(*said, key=True)
    return fields(at, BLUE_GREEN, elsewhere=_ELSEWHERE)


def _snake(found: Mapping[str, Any]) -> dict[str, Any]:
    return {snake_case(key): value for key, value in found.items()}


def _anti_affinity(at: Field) -> dict[str, JSON]:
    preferred, required = (f"{word}DuringSchedulingIgnoredDuringExecution" for word in ("preferred", "required"))
    found = fields(at, {preferred: _weighted, required: mapping})
    if len(mapping(at)) != 1:
        at.error("exactly one of the two is needed", f"write {preferred}: {{weight: 100}}, or {required}: {{}}")
    return found


def _weighted(at: Field) -> dict[str, JSON]:
    weight = fields(at, {"weight": integer}).get("weight")
    if weight is None or not 1 <= weight <= 100:
        at.child("weight").error("a weight from 1 to 100 is needed here")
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
_WAIT = "autoPromotionEnabled: false waits for a person, autoPromotionSeconds: 60 for a minute"
_OF_CANARY: Mapping[str, tuple[str, str]] = {
    "pause": ("blueGreen has no pause", _WAIT),
    "steps": ("blueGreen has no steps, since all traffic moves at once", f"before it moves, {_WAIT}"),
    "maxSurge": ("blueGreen has no maxSurge: a new revision starts beside the old one", "write previewReplicaCount"),
    "canaryService": ("blueGreen has no canaryService", "write previewService"),
    "stableService": ("blueGreen has no stableService", "write activeService"),
    "analysis": ("blueGreen has two analyses", "write prePromotionAnalysis, or postPromotionAnalysis"),
    "trafficRouting": ("blueGreen has no trafficRouting", "write routers in a RolloutPolicy"),
}
"""Fields of the strategy canary: what to say, and which field of blueGreen does that job."""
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
    "policy": "a RolloutPolicy (a Rollout carries it only under apiVersion bluegreen.dev/v1alpha1)",
}

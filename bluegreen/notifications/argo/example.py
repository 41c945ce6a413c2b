"""An example of a blue-green Rollout, against which `lint` checks templates and triggers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.errors import did_you_mean

PHASES: Final = ("Healthy", "Progressing", "Paused", "Degraded")
"""All values of `status.phase`."""
_TIME: Final = "2026-01-15T09:30:00Z"
_HASH: Final = "6b8f9c7d54"
_OPEN: Final = ("labels", "annotations", "matchLabels", "template", "blueGreen", "duration")
"""The fields whose content differs between Rollouts, so that the example cannot show what exists in them."""
_HINTS: Final = {
    "analysisRun": "the AnalysisRuns are the list analysisRuns, newest first",
    "secrets": "bluegreen does not pass the Secret to templates; refer to it in the service's options, as $KEY",
    "app": "this value exists only in Argo CD; use rollout",
    "context": "this value exists only in Argo CD; write its text into the template",
    "time": "use the functions now and date",
    "name": "the name is rollout.metadata.name",
    "namespace": "the namespace is rollout.metadata.namespace",
}


def example_values(phase: str, service: str) -> dict[str, JSON]:
    """Return the values of a template. They have all optional fields, even those that never occur together."""
    image = "registry.example/shop:2.0"
    container = {"name": "shop", "image": image, "env": [{"name": "MODE", "value": "live"}], "ports": []}
    containers = [container, {**container, "name": "proxy"}]
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "shop"}},
        "template": {"metadata": _metadata("shop"), "spec": {"containers": containers, "initContainers": containers}},
        "workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop", "scaleDown": "never"},
        "strategy": {"blueGreen": {"activeService": "shop", "previewService": "shop-preview"}},
        **dict.fromkeys(("minReadySeconds", "progressDeadlineSeconds", "revisionHistoryLimit"), 10),
        **dict.fromkeys(("paused", "progressDeadlineAbort"), False),
        "restartAt": _TIME,
        "rollbackWindow": {"revisions": 3},
        "analysis": {"successfulRunHistoryLimit": 5, "unsuccessfulRunHistoryLimit": 5},
    }
    rollout = {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "metadata": _metadata("shop"), "spec": spec}
    return {
        "rollout": {**rollout, "status": _status(phase)},
        "analysisRuns": [_analysis_run()],
        "recipient": "releases",
        "serviceType": service,
    }


def unknown_path(path: Sequence[str]) -> str | None:
    """Return a remedy if no blue-green Rollout has a value at `path`, such as `("rollout", "name")`, or else None."""
    value: JSON = example_values("Healthy", "")
    for index, key in enumerate(path):
        parent = path[index - 1] if index else ""
        if parent in ("labels", "annotations", "matchLabels") and len(path) > index + 1:
            return f'a key that contains dots needs index, as in index .{".".join(path[:index])} "example.com/key"'
        if not isinstance(value, dict):
            return f"{parent} is a list, so use index or range" if isinstance(value, list) else f"remove .{key}"
        if key not in value:
            if parent in _OPEN or ("template" in path[:index] and parent in ("spec", "metadata")):
                return None
            if {key, parent} & {"canary", "currentStepIndex", "currentStepHash"}:
                return "only a canary Rollout has this field"
            return _HINTS.get(key) or did_you_mean(key, value, f"the fields here are: {', '.join(value)}")
        value = value[key]
    return None


def _metadata(name: str) -> dict[str, JSON]:
    return {
        "name": name,
        "namespace": "default",
        "uid": "0f6c1c1e-5b5c-4c39-9d0e-3d1a6e1b7a42",
        "generation": 2,
        "resourceVersion": "4821",
        "creationTimestamp": _TIME,
        "labels": {"app": "shop"},
        "annotations": {"rollout.argoproj.io/revision": "2"},
        "ownerReferences": [{"apiVersion": "example.com/v1", "kind": "Shop", "name": "shop"}],
        "finalizers": [],
    }


def _status(phase: str) -> dict[str, JSON]:
    run = {"name": f"shop-{_HASH}-2-pre", "status": "Successful", "message": "all metrics passed"}
    conditions = [
        {"type": kind, "status": "True", "reason": "NewReplicaSetAvailable", "message": "shop has progressed"}
        | dict.fromkeys(("lastTransitionTime", "lastUpdateTime"), _TIME)
        for kind in ("Progressing", "Available", "Completed", "Healthy", "Paused")
    ]
    return {
        "phase": phase,
        "message": "BlueGreenPause",
        "conditions": conditions,
        "currentPodHash": _HASH,
        "stableRS": _HASH if phase == "Healthy" else "7d4c6b9f88",
        "blueGreen": {"activeSelector": _HASH, "previewSelector": _HASH}
        | dict.fromkeys(("prePromotionAnalysisRunStatus", "postPromotionAnalysisRunStatus"), run),
        "canary": {},
        **dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas", "HPAReplicas"), 2),
        **dict.fromkeys(("observedGeneration", "workloadObservedGeneration"), "2"),
        **dict.fromkeys(("abortedAt", "restartedAt"), _TIME),
        "selector": "app=shop",
        "pauseConditions": [{"reason": "BlueGreenPause", "startTime": _TIME}],
        "controllerPause": phase == "Paused",
        "abort": phase == "Degraded",
        "promoteFull": False,
        "collisionCount": 0,
        "duration": {},
    }


def _analysis_run() -> dict[str, JSON]:
    outcome = {"phase": "Failed", "message": "0.96 < 0.99"}
    result = {
        "name": "success-rate",
        **outcome,
        **dict.fromkeys(("count", "successful", "failed", "inconclusive", "error", "consecutiveError"), 1),
        "measurements": [{**outcome, "value": "[0.96]", "startedAt": _TIME, "finishedAt": _TIME}],
    }
    metric = {"name": "success-rate", "successCondition": "result[0] >= 0.99", "provider": {"prometheus": {}}}
    return {
        "metadata": _metadata(f"shop-{_HASH}-2-pre"),
        "spec": {"metrics": [metric], "args": [{"name": "service", "value": "shop"}]},
        "status": {**outcome, "startedAt": _TIME, "completedAt": _TIME, "metricResults": [result]},
    }

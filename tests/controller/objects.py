"""A Rollout object as the API server keeps it, and what Argo's clients send to it."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from bluegreen.controller.status import status_of
from bluegreen.controller.status.parser import format_time
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import Rollout
from tests.support.worlds import Play

PLUGIN = "kubectl-argo-rollouts"


def declared(rollout: Rollout, status: Mapping[str, Any] | None = None, **spec: Any) -> dict[str, Any]:
    """The object of this rollout, with as much in it as is read."""
    selector = {"matchLabels": {"app": rollout.name}}
    strategy = {
        "autoPromotionEnabled": rollout.strategy.auto_promotion_enabled,
        "autoPromotionSeconds": rollout.strategy.auto_promotion_seconds,
        **({"prePromotionAnalysis": {}} if rollout.strategy.pre_promotion_analysis else {}),
    }
    body = {"replicas": rollout.replicas, "selector": selector, "strategy": {"blueGreen": strategy}}
    body |= {"paused": True} if rollout.paused else {}
    body |= {"restartAt": format_time(rollout.restart_at)} if rollout.restart_at else {}
    body |= spec
    metadata = {"name": rollout.name, "namespace": rollout.namespace, "generation": 7}
    return {"metadata": metadata, "spec": body, "status": dict(status or {})}


def merged(old: Any, patch: Any) -> Any:
    """What a merge patch makes of a value (RFC 7386)."""
    if not isinstance(patch, Mapping):
        return patch
    kept = dict(old) if isinstance(old, Mapping) else {}
    for key, value in patch.items():
        if value is None:
            kept.pop(key, None)
        else:
            kept[key] = merged(kept.get(key), value)
    return kept


def patched(body: Mapping[str, Any], by: str = PLUGIN, **status: Any) -> dict[str, Any]:
    """The object after a client has patched its status, with who owns what since."""
    owns: dict[str, Any] = {f"f:{name}": {} for name, value in status.items() if value is not None}
    owner = {"manager": by, "operation": "Update", "subresource": "status", "time": "2030-01-01T00:00:00Z"}
    fields = [{**owner, "fieldsV1": {"f:status": owns}}] if owns else []
    known = body["metadata"].get("managedFields", [])
    metadata = {**body["metadata"], "managedFields": [*known, *fields]}
    return {**merged(body, {"status": status}), "metadata": metadata}


def stored(
    body: Mapping[str, Any], rollout: Rollout, record: Record, snapshot: Snapshot | None, now: datetime, **more: Any
) -> dict[str, Any]:
    """The object after the controller has written its status."""
    return {**body, "status": status_of(body, rollout, record, snapshot, now, **more)}


def status_now(play: Play, body: Mapping[str, Any] | None = None, **more: Any) -> dict[str, Any]:
    """The status that the controller writes now, on a live look."""
    body = body if body is not None else declared(play.rollout)
    return status_of(body, play.rollout, play.memory, play.look(), play.now, **more)


def condition(status: Mapping[str, Any], kind: str) -> tuple[str, str]:
    """Whether the condition of this type holds, and its reason; empty when there is none."""
    found = (one for one in status["conditions"] if one["type"] == kind)
    return next(((one["status"], one["reason"]) for one in found), ("", ""))


def reckoned(body: Mapping[str, Any]) -> tuple[str, str]:
    """The phase and its message as Argo's controller reckons them from an object's spec and the rest of its status."""
    spec, status = body["spec"], body["status"]
    current, updated = status.get("currentPodHash", ""), status.get("updatedReplicas", 0)
    over = [one["reason"] for one in status["conditions"] if one["type"] == "Progressing"]
    pauses = [one["reason"] for one in status.get("pauseConditions", ())]
    progress = {
        "rollout is restarting": spec.get("restartAt") != status.get("restartedAt"),
        "more replicas need to be updated": updated < spec["replicas"],
        "updated replicas are still becoming available": status.get("availableReplicas", 0) < updated,
        "active service cutover pending": not current or status["blueGreen"].get("activeSelector") != current,
        "waiting for post-promotion verification to complete": status.get("stableRS") != current,
    }
    if {"RolloutAborted", "ProgressDeadlineExceeded"} & set(over):
        return "Degraded", over[0]
    if spec.get("paused") or pauses:
        return "Paused", "manually paused" if spec.get("paused") else pauses[0]
    waits = next((message for message, holds in progress.items() if holds), "")
    return "Progressing" if waits else "Healthy", waits


def argo_points(body: Mapping[str, Any]) -> str:
    """The revision that Argo's controller gives the live traffic when it finds an object so, and all pods available."""
    strategy, status = body["spec"]["strategy"]["blueGreen"], body["status"]
    services, current, stable = status["blueGreen"], str(status["currentPodHash"]), str(status.get("stableRS", ""))
    active = str(services.get("activeSelector", ""))
    pauses = [one["reason"] for one in status.get("pauseConditions", ())]
    if body["spec"].get("paused") or "InconclusiveAnalysisRun" in pauses:
        return active
    if status.get("abort"):
        return stable
    if status.get("promoteFull") or current in (stable, active) or not active:
        return current
    run = services.get("prePromotionAnalysisRunStatus", {})
    measured = "prePromotionAnalysis" not in strategy or run.get("status") == "Successful"
    resumed = not strategy["autoPromotionEnabled"] and status.get("controllerPause") and not pauses
    goes_on = strategy["autoPromotionEnabled"] and not strategy["autoPromotionSeconds"]  # else it pauses first
    return current if measured and (resumed or goes_on or services.get("scaleUpPreviewCheckPoint")) else active

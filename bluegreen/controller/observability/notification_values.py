"""Builds the values that notification triggers and templates see, from a Rollout and the informer cache."""

from __future__ import annotations

import asyncio
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.cache.label_selector import Term
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    HASH_LABEL,
    REPLICA_SET,
    ROLLOUT_LABEL,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.rollout_client import workload_ref_in
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, read_revisions
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.controller.status.conditions import RECORD
from bluegreen.core.spec import JSON

_LAG_CHECKS: Final = 100
_LAG_PAUSE_S: Final = 0.05


async def template_values(informers: Informers, kind: Kind, body: Object) -> dict[str, JSON]:
    """Return `rollout` and `analysisRuns` for one version of a Rollout object.

    This waits up to five seconds for the cache to show the AnalysisRuns that the last reconcile wrote.
    """
    namespace = body["metadata"]["namespace"]
    owned = (Term(ROLLOUT_LABEL, frozenset({body["metadata"]["name"]})),)
    runs = informers.of(ANALYSIS_RUN)
    for _ in range(_LAG_CHECKS):
        if not runs.lags(runs.marks(namespace, ())):
            break
        await asyncio.sleep(_LAG_PAUSE_S)
    status = dict(body.get("status") or {})
    status["conditions"] = [condition for condition in status.get("conditions") or () if condition["type"] != RECORD]
    current = status.get("currentPodHash")
    annotations = dict(annotations_of(body))
    revisions = read_revisions(list(informers.of(REPLICA_SET).select(namespace, owned)))
    if current and (revisions or ARGO_REVISION not in annotations):
        # The controller updates this annotation some time after the status. `oncePer` needs the two to agree.
        others = max((revision.number for revision in revisions if revision.id != current), default=0)
        own = max((revision.number for revision in revisions if revision.id == current), default=0)
        annotations[ARGO_REVISION] = str(max(own, others + 1))
    rollout = {
        "apiVersion": kind.version,
        "kind": kind.name,
        "metadata": {**body["metadata"], "annotations": annotations},
        "spec": _with_workload(informers, namespace, body.get("spec") or {}),
        "status": status,
    }
    current_runs = [run for run in runs.select(namespace, owned) if labels_of(run).get(HASH_LABEL) == current]
    current_runs.sort(key=lambda run: (run["metadata"]["creationTimestamp"], run["metadata"]["name"]), reverse=True)
    of_revision = [run for run in current_runs if annotations_of(run).get(ARGO_REVISION) == annotations[ARGO_REVISION]]
    return {"rollout": rollout, "analysisRuns": of_revision or None}


def _with_workload(informers: Informers, namespace: str, spec: Object) -> Object:
    """Return a Rollout's spec with the pod template and the selector of its `workloadRef`, as Argo shows it."""
    reference = workload_ref_in({"spec": spec})
    informer = informers.synced(KINDS[reference["kind"]], namespace) if reference.get("kind") in KINDS else None
    if not informer or not (workload := informer.get(namespace, reference.get("name", ""))):
        return spec
    source = workload.get("spec") or workload  # a PodTemplate has no spec
    return {**spec, "template": source.get("template"), "selector": spec.get("selector") or source.get("selector")}

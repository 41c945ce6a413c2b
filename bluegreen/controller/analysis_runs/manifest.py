"""The metadata and spec of the AnalysisRun object for a Rollout's run, as Argo's controller writes them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, INSTANCE, Kind, Object
from bluegreen.backends.kubernetes.workloads.replicaset_template import owner_reference
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION
from bluegreen.controller.analysis_runs.status import RETENTION
from bluegreen.core.analysis import RunContext, resolve_args
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.spec import Analysis, Metric
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

STAGES: Final = {PRE_ANALYSIS: "PrePromotion", POST_ANALYSIS: "PostPromotion"}
"""The value of the label `rollout-type`, by the gate that measures."""


def run_metadata(kind: Kind, declared: Object, run: AnalysisRun, number: int) -> dict[str, Any]:
    """The labels, annotations and owner of a run of the Rollout object `declared`. `number` is what Argo's clients call
    its revision."""
    owner = declared["metadata"]
    spec = declared.get("spec") or {}
    given = (spec["strategy"]["blueGreen"].get(run.name) or {}).get("analysisRunMetadata") or {}
    instance = (owner.get("labels") or {}).get(INSTANCE)
    return {
        "labels": {
            **(given.get("labels") or {}),
            **((spec.get("selector") or {}).get("matchLabels") or {}),
            **({INSTANCE: instance} if instance else {}),
            HASH_LABEL: run.revision,
            "rollout-type": STAGES[run.name],
        },
        "annotations": {**(given.get("annotations") or {}), ARGO_REVISION: str(number)},
        "ownerReferences": [owner_reference({"apiVersion": kind.version, "kind": kind.name, "metadata": owner})],
    }


def run_spec(analysis: Analysis, about: RunContext) -> dict[str, Any]:
    """The metrics of the templates with their arguments filled in. Of secrets it has only the names."""
    known = resolve_args(analysis.args, about)
    values = [{"name": name, "value": value} for name, value in analysis.values.items()]
    values += [{"name": name.removeprefix("args."), "value": value} for name, value in known.items()]
    secrets = [
        {"name": one.name, "valueFrom": {"secretKeyRef": {"name": one.secret.name, "key": one.secret.key}}}
        for one in analysis.args
        if one.secret and "/" not in one.name  # what a Job is given by the cluster is no argument
    ]
    spec = {
        "args": [*values, *secrets],
        "dryRun": [{"metricName": _exactly(one)} for one in analysis.metrics if one.dry_run],
        "measurementRetention": [
            {"metricName": _exactly(one), "limit": one.retention}
            for one in analysis.metrics
            if one.retention != RETENTION
        ],
    }
    return {"metrics": [dict(_metric(one)) for one in analysis.metrics]} | {
        key: one for key, one in spec.items() if one
    }


def _metric(one: Metric) -> Iterator[tuple[str, Any]]:
    """Its fields, without those that have Argo's defaults."""
    yield "name", one.name
    kind = one.provider if "/" in one.provider else f"bluegreen/{one.provider}"
    yield "provider", {one.provider: one.query} if one.provider in TYPES else {"plugin": {kind: one.query}}
    times = {"interval": one.interval_seconds, "initialDelay": one.initial_delay_seconds}
    yield from ((key, f"{seconds:.3f}".rstrip("0").rstrip(".") + "s") for key, seconds in times.items() if seconds)
    optional = {
        "successCondition": (one.success_condition, ""),
        "failureCondition": (one.failure_condition, ""),
        "count": (one.count, None),
        "failureLimit": (one.failure_limit, 0),
        "inconclusiveLimit": (one.inconclusive_limit, 0),
        "consecutiveErrorLimit": (one.consecutive_error_limit, 4),
        "consecutiveSuccessLimit": (one.consecutive_success_limit, 0),
    }
    yield from ((key, value) for key, (value, usual) in optional.items() if value != usual)


def _exactly(one: Metric) -> str:
    return f"^{re.escape(one.name)}$".replace(r"\-", "-")


TYPES: Final = {
    "prometheus": "Prometheus",
    "job": "Job",
    "kayenta": "Kayenta",
    "web": "Web",
    "datadog": "Datadog",
    "wavefront": "Wavefront",
    "newRelic": "NewRelic",
    "cloudWatch": "CloudWatch",
    "graphite": "Graphite",
    "influxdb": "Influxdb",
    "skywalking": "skywalking",
    "plugin": "RPCPlugin",
}
"""The `type` of a metric, by the key of its provider."""

"""Builds the metadata and spec of a Rollout's AnalysisRun object, in the format that Argo's controller writes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, INSTANCE, Kind, Object
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION
from bluegreen.controller.analysis_runs.status import RETENTION
from bluegreen.core.analysis.run import RunContext, resolve_args
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.spec import Analysis, Metric
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

STAGES: Final = {PRE_ANALYSIS: "PrePromotion", POST_ANALYSIS: "PostPromotion"}
"""The value of the `rollout-type` label for each analysis gate."""


def run_metadata(kind: Kind, declared: Object, run: AnalysisRun, number: int) -> dict[str, Any]:
    """Return the labels, annotations and owner reference of the AnalysisRun object for `run`.

    `declared` is the Rollout object that owns it. `number` is the revision number (1, 2, ...) that Argo's clients show.
    """
    owner = declared["metadata"]
    spec = declared.get("spec") or {}
    extra = (spec["strategy"]["blueGreen"].get(run.name) or {}).get("analysisRunMetadata") or {}
    instance = (owner.get("labels") or {}).get(INSTANCE)
    return {
        "labels": {
            **(extra.get("labels") or {}),
            **((spec.get("selector") or {}).get("matchLabels") or {}),
            **({INSTANCE: instance} if instance else {}),
            HASH_LABEL: run.revision,
            "rollout-type": STAGES[run.name],
        },
        "annotations": {**(extra.get("annotations") or {}), ARGO_REVISION: str(number)},
        "ownerReferences": [owner_reference({"apiVersion": kind.version, "kind": kind.name, "metadata": owner})],
    }


def run_spec(analysis: Analysis, context: RunContext) -> dict[str, Any]:
    """Return the spec of an AnalysisRun: the templates' metrics and resolved arguments. Secrets appear by name only."""
    resolved = resolve_args(analysis.args, context)
    values = [{"name": name, "value": value} for name, value in analysis.values.items()]
    values += [{"name": name.removeprefix("args."), "value": value} for name, value in resolved.items()]
    secrets = [
        {"name": arg.name, "valueFrom": {"secretKeyRef": {"name": arg.secret.name, "key": arg.secret.key}}}
        for arg in analysis.args
        if arg.secret and "/" not in arg.name  # a secret that the cluster passes to a Job is not an argument
    ]
    spec = {
        "args": [*values, *secrets],
        "dryRun": [{"metricName": _name_pattern(metric)} for metric in analysis.metrics if metric.dry_run],
        "measurementRetention": [
            {"metricName": _name_pattern(metric), "limit": metric.retention}
            for metric in analysis.metrics
            if metric.retention != RETENTION
        ],
    }
    return {"metrics": [dict(_metric_fields(metric)) for metric in analysis.metrics]} | {
        key: value for key, value in spec.items() if value
    }


def _metric_fields(metric: Metric) -> Iterator[tuple[str, Any]]:
    """Yield the name and value of each field of `metric` for an AnalysisRun's spec, except those at Argo's default."""
    yield "name", metric.name
    kind = metric.provider if "/" in metric.provider else f"bluegreen/{metric.provider}"
    is_extended = metric.provider == "prometheus" and "queries" in metric.query  # Argo's CRD would drop that field
    is_argos = metric.provider in TYPES and not is_extended
    yield "provider", {metric.provider: metric.query} if is_argos else {"plugin": {kind: metric.query}}
    times = {"interval": metric.interval_seconds, "initialDelay": metric.initial_delay_seconds}
    yield from ((key, f"{seconds:.3f}".rstrip("0").rstrip(".") + "s") for key, seconds in times.items() if seconds)
    optional = {
        "successCondition": (metric.success_condition, ""),
        "failureCondition": (metric.failure_condition, ""),
        "count": (metric.count, None),
        "failureLimit": (metric.failure_limit, 0),
        "inconclusiveLimit": (metric.inconclusive_limit, 0),
        "consecutiveErrorLimit": (metric.consecutive_error_limit, 4),
        "consecutiveSuccessLimit": (metric.consecutive_success_limit, 0),
    }
    yield from ((key, value) for key, (value, default) in optional.items() if value != default)


def _name_pattern(metric: Metric) -> str:
    return f"^{re.escape(metric.name)}$".replace(r"\-", "-")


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
"""The metric type that Argo reports for each provider key."""

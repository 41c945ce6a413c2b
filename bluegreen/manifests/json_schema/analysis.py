"""The schemas of an AnalysisTemplate and of a Rollout's analyses."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec import PodTemplateHash
from bluegreen.manifests.json_schema.kubernetes import SECRET_KEY_REF, pod_metadata
from bluegreen.manifests.json_schema.shapes import (
    Schema,
    boolean,
    integer,
    list_of,
    object_of,
    one_of,
    reference,
    string,
    typed,
)


def _count(description: str) -> Schema:
    """Return the schema of an integer that may be written as a string, such as an argument's placeholder."""
    return typed(description, "integer", "string")


_VALUE_FROM: Final = {
    "secretKeyRef": SECRET_KEY_REF,
    "fieldRef": object_of(
        "A string or number from the Rollout.",
        {"fieldPath": string("The path of the field, such as metadata.labels['team'].")},
        required=["fieldPath"],
    ),
    "podTemplateHashValue": one_of("The ID of the new revision (Latest) or of the stable revision.", PodTemplateHash),
}
_ARG: Final = {
    "name": string("The name of the argument."),
    "value": string("The value. A template can omit it, so that each Rollout must supply it."),
    "valueFrom": object_of("The source of the value. Set exactly one field.", _VALUE_FROM),
}
_METRIC: Final = {
    "name": string("The name of the metric. Must be unique in the analysis."),
    "provider": reference("The system to query, and the query. Set exactly one provider.", "MetricProvider"),
    "successCondition": string("An expression that is true for a good measurement, such as result[0] >= 0.99."),
    "failureCondition": string("An expression that is true for a bad measurement, such as result[0] > 500."),
    "count": _count("The number of measurements. Default: 1."),
    "interval": string("The time between measurements, such as 30s. Required if count is 2 or more."),
    "initialDelay": string("The delay before the first measurement, such as 1m. Default: 0s."),
    "failureLimit": _count("The number of failed measurements to tolerate, or -1 for any number. Default: 0."),
    "inconclusiveLimit": _count("The number of inconclusive measurements to tolerate. Default: 0."),
    "consecutiveErrorLimit": _count("The number of provider errors in a row to tolerate. Default: 4."),
    "consecutiveSuccessLimit": _count("The metric passes as soon as this many measurements in a row succeed."),
}
_METRIC_NAME: Final = {"metricName": string("A metric name, or a regular expression that matches metric names.")}
_RETENTION: Final = {**_METRIC_NAME, "limit": integer("The number of measurements to keep. 0 means 10.")}
_TEMPLATE_REF: Final = {
    "templateName": string("The name of the template."),
    "clusterScope": boolean("If true, the template is a ClusterAnalysisTemplate. Default: false."),
}
_MEASUREMENTS: Final = {
    "args": list_of("Arguments, which metrics use as {{args.NAME}}.", object_of("", _ARG, required=["name"])),
    "metrics": list_of("The metrics to measure.", object_of("", _METRIC, required=["name", "provider"])),
    "dryRun": list_of(
        "Metrics that are measured but do not affect the verdict.", object_of("", _METRIC_NAME, required=_METRIC_NAME)
    ),
    "measurementRetention": list_of(
        "How many measurements to keep for each metric. Default: 10.", object_of("", _RETENTION, required=_RETENTION)
    ),
}
_TEMPLATE: Final = {
    **_MEASUREMENTS,
    "templates": list_of(
        "The templates whose metrics are included.", object_of("", _TEMPLATE_REF, required=["templateName"])
    ),
}
_TTL: Final = {
    "secondsAfterCompletion": integer("Seconds to keep a finished run, unless one of the other fields applies."),
    "secondsAfterSuccess": integer("Seconds to keep a successful run."),
    "secondsAfterFailure": integer("Seconds to keep a failed run."),
}

TEMPLATE_SPEC: Final = object_of("Metrics that decide whether a revision is good.", _TEMPLATE)
RUN_SPEC: Final = object_of(
    "One run of an analysis.",
    {
        **_MEASUREMENTS,
        "terminate": boolean("If true, the controller stops the run."),
        "ttlStrategy": object_of("When the controller deletes the finished run.", _TTL),
    },
)


def rollout_analysis(description: str) -> Schema:
    """Return the schema of a Rollout's prePromotionAnalysis or postPromotionAnalysis."""
    metadata = pod_metadata("Metadata for the AnalysisRuns that the controller creates.")
    return object_of(description, {**_TEMPLATE, "analysisRunMetadata": metadata})

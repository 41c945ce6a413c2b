"""The JSON Schema of one document in a manifest file."""

from __future__ import annotations

from typing import Final

from bluegreen.manifests.json_schema.analysis import RUN_SPEC, TEMPLATE_SPEC
from bluegreen.manifests.json_schema.kubernetes import SERVICE_SPEC, kubernetes_definitions
from bluegreen.manifests.json_schema.policy import POLICY_SPEC
from bluegreen.manifests.json_schema.providers import PROVIDER
from bluegreen.manifests.json_schema.rollout import ARGO_ROLLOUT_SPEC, OWN_ROLLOUT_SPEC
from bluegreen.manifests.json_schema.shapes import Schema, object_of, reference, untyped
from bluegreen.manifests.json_schema.windows import CALENDAR_SPEC

_ARGO: Final = "argoproj.io/v1alpha1"
_OWN: Final = "bluegreen.dev/v1alpha1"
SPECS: Final = {
    (_ARGO, "Rollout"): ARGO_ROLLOUT_SPEC,
    (_OWN, "Rollout"): OWN_ROLLOUT_SPEC,
    (_OWN, "RolloutPolicy"): POLICY_SPEC,
    (_ARGO, "AnalysisTemplate"): TEMPLATE_SPEC,
    (_ARGO, "ClusterAnalysisTemplate"): TEMPLATE_SPEC,
    (_OWN, "ReleaseCalendar"): CALENDAR_SPEC,
    (_ARGO, "AnalysisRun"): RUN_SPEC,
    ("v1", "Service"): SERVICE_SPEC,
}
"""The schema of `spec` for each API version and kind that bluegreen reads."""
_HEAD: Final = {
    "apiVersion": untyped("The API group and version of the object."),
    "kind": untyped("The kind of the object."),
}


def manifest_schema() -> Schema:
    """Return a JSON Schema (draft-07) for a manifest document. It accepts any document of another kind."""
    versions, kinds = (list(dict.fromkeys(column)) for column in zip(*SPECS, strict=True))
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "bluegreen manifest",
        "properties": {
            "apiVersion": {**_HEAD["apiVersion"], "examples": versions},
            "kind": {**_HEAD["kind"], "examples": kinds},
        },
        "allOf": [
            *(_for_kind(version, kind, _object(spec)) for (version, kind), spec in SPECS.items()),
            _for_kind("v1", "List", {"properties": {"items": {"description": "The objects.", "items": {"$ref": "#"}}}}),
        ],
        "definitions": {"MetricProvider": PROVIDER, **kubernetes_definitions()},
    }


def _for_kind(version: str, kind: str, schema: Schema) -> Schema:
    head = {"apiVersion": {"const": version}, "kind": {"const": kind}}
    return {"if": {"type": "object", "properties": head, "required": list(head)}, "then": schema}


def _object(spec: Schema) -> Schema:
    fields = {
        **_HEAD,
        "metadata": reference("The name, namespace, labels and annotations of the object.", "ObjectMeta"),
        "spec": spec,
        "status": untyped("The observed state, which a controller writes. It is ignored in a manifest."),
    }
    return object_of(spec["description"], fields, required=["metadata", "spec"])

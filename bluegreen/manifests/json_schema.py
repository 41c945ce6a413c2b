"""The JSON Schema of one document in a manifest file, which `bluegreen schema` prints.

It is put together from the tables of the kinds, and from the types in `kubernetes_types.json`. It describes field
names and types. The manifest reader also checks values and references between objects.
"""

from __future__ import annotations

from typing import Final

from bluegreen.io.kubernetes_types import POD_TYPES
from bluegreen.manifests.analysis.provider_options import PROVIDER
from bluegreen.manifests.analysis.templates import RUN, TEMPLATE
from bluegreen.manifests.kinds.policy import POLICY_SPEC
from bluegreen.manifests.kinds.rollout import ARGO_SPEC, OWN_SPEC
from bluegreen.manifests.kinds.service import SERVICE
from bluegreen.manifests.kinds.windows import CALENDAR
from bluegreen.manifests.schema.table import (
    BOOLEAN,
    INTEGER,
    INTEGER_OR_STRING,
    OBJECT,
    STRING,
    Schema,
    described,
    enum_schema,
    nullable,
    object_schema,
    reference,
)

_ARGO: Final = "argoproj.io/v1alpha1"
_OWN: Final = "bluegreen.dev/v1alpha1"
SPECS: Final = {
    (_ARGO, "Rollout"): ARGO_SPEC,
    (_OWN, "Rollout"): OWN_SPEC,
    (_OWN, "RolloutPolicy"): POLICY_SPEC,
    (_ARGO, "AnalysisTemplate"): TEMPLATE,
    (_ARGO, "ClusterAnalysisTemplate"): TEMPLATE,
    (_OWN, "ReleaseCalendar"): CALENDAR,
    (_ARGO, "AnalysisRun"): RUN,
    ("v1", "Service"): SERVICE,
}
"""The table of `spec` for each API version and kind that bluegreen reads."""
_HEAD: Final = {
    "apiVersion": {"description": "The API group and version of the object."},
    "kind": {"description": "The kind of the object."},
}
_SCALARS: Final = {
    "IntOrString": INTEGER_OR_STRING,
    "Quantity": {"type": ["string", "number"]},
    "boolean": BOOLEAN,
    "int32": INTEGER,
    "int64": INTEGER,
    "object": OBJECT,
    "string": STRING,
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
            *(_for_kind(version, kind, _object(spec.schema)) for (version, kind), spec in SPECS.items()),
            _for_kind("v1", "List", {"properties": {"items": {"description": "The objects.", "items": {"$ref": "#"}}}}),
        ],
        "definitions": {"MetricProvider": PROVIDER, **_kubernetes_definitions()},
    }


def _for_kind(version: str, kind: str, schema: Schema) -> Schema:
    head = {"apiVersion": {"const": version}, "kind": {"const": kind}}
    return {"if": {"type": "object", "properties": head, "required": list(head)}, "then": schema}


def _object(spec: Schema) -> Schema:
    fields = {
        **_HEAD,
        "metadata": described(reference("ObjectMeta"), "The name, namespace, labels and annotations of the object."),
        "spec": spec,
        "status": {"description": "The observed state, which a controller writes. It is ignored in a manifest."},
    }
    return described(object_schema(fields, ["metadata", "spec"]), spec["description"])


def _kubernetes_definitions() -> dict[str, Schema]:
    """Return the schema of each object type in `kubernetes_types.json`, by name."""
    definitions = dict[str, Schema]()
    for name, fields in POD_TYPES.fields.items():
        properties = {key: _kubernetes_type(kind) for key, kind in fields.items()}
        definitions[name] = nullable(object_schema(properties, POD_TYPES.required.get(name, ())))
    return definitions


def _kubernetes_type(kind: str) -> Schema:
    if kind.startswith("="):
        return enum_schema([*kind[1:].split("|"), ""])  # for an empty string, the API server applies the default
    if kind.startswith("[]"):
        return {"type": ["array"], "items": nullable(_kubernetes_type(kind[2:]))}
    if kind.startswith("{}"):
        return {**OBJECT, "additionalProperties": nullable(_kubernetes_type(kind[2:]))}
    return _SCALARS.get(kind, {"$ref": f"#/definitions/{kind}"})

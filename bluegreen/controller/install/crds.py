"""The CustomResourceDefinitions for Argo's kinds and for bluegreen's own kinds.

The `argoproj.io` CRDs are for clusters that never had Argo Rollouts. Argo's own CRDs also work, and are left unchanged.
Scale and status are subresources, as in Argo's CRDs, so autoscalers and Argo's clients see no difference.

The fields of each spec and their descriptions, which `kubectl explain` shows, come from the tables of the manifest
reader. The API server checks only the simple types of the fields in the main tables, so that it rejects a string where
a number is required. All other values are preserved, because they may belong to Argo or to a newer version. The
controller reports a misspelled field or a wrong value with its path and a suggestion.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    EXPERIMENT,
    NAMESPACE,
    OWN_ROLLOUT,
    RELEASE_CALENDAR,
    ROLLOUT,
    ROLLOUT_APPROVAL,
    ROLLOUT_POLICY,
    Kind,
    Object,
)
from bluegreen.core.spec.policy import DefaultFor
from bluegreen.manifests.analysis.templates import RUN, TEMPLATE
from bluegreen.manifests.kinds.policy import POLICY, POLICY_SPEC
from bluegreen.manifests.kinds.rollout import ARGO_SPEC, BLUE_GREEN, OWN_SPEC
from bluegreen.manifests.kinds.windows import CALENDAR, TIME_PATTERN
from bluegreen.manifests.schema.readers import boolean, fractional_seconds, integer, seconds, timestamp
from bluegreen.manifests.schema.table import FieldType, Schema, Table

_ANY: Final[Schema] = {"x-kubernetes-preserve-unknown-fields": True}
_UNCHECKED: Final[Schema] = {**_ANY, "nullable": True}
_OBJECT: Final[Schema] = {"type": "object", **_ANY}
"""The schema of an object with arbitrary fields."""
_INTEGER: Final[Schema] = {"type": "integer", "format": "int32"}
_TYPES: Final[Mapping[FieldType[Any], Schema]] = {
    boolean: {"type": "boolean"},
    fractional_seconds: {"type": "number"},
    integer: _INTEGER,
    timestamp: {"type": "string", "format": "date-time"},
    seconds: _INTEGER,
}
"""The types that the API server checks. Adding one would make it reject objects that it stores today."""


def _checked(table: Table, **nested: Schema) -> Schema:
    """Return the OpenAPI schema that checks the types of a table's fields. Other fields are allowed.

    A keyword argument sets the schema of the field with that name explicitly.
    """
    properties = {row.name: nested.get(row.name) or _TYPES.get(row.type, _ANY) for row in table.rows}
    return {**_OBJECT, "properties": properties}


def _spec(table: Table, **nested: Schema) -> Schema:
    """Return the OpenAPI schema of a kind's spec, with all of its nested fields and their descriptions."""
    return _described(_checked(table, **nested), table.schema)


def _described(checked: Schema, source: Schema) -> Schema:
    """Return the OpenAPI schema `checked` with the descriptions and the nested fields of the JSON Schema `source`.

    The added fields accept and keep any value, including null, so the API server stores the same objects with or
    without them. References are not followed, which leaves out pod templates and keeps the CRDs small.
    """
    schema = {"description": source["description"], **checked} if "description" in source else dict(checked)
    if not checked.keys() >= _ANY.keys():
        return schema
    if fields := source.get("properties"):
        known = checked.get("properties", {})
        schema["properties"] = {key: _described(known.get(key, _UNCHECKED), fields[key]) for key in fields}
        return schema
    for key in ("items", "additionalProperties"):
        if isinstance(nested := source.get(key), dict) and "properties" in nested:
            schema[key] = _described(_UNCHECKED, nested)
    return schema


_DATED: Final[Schema] = {"anyOf": [{"required": ["from"]}, {"required": ["to"]}]}
_RECURRING: Final[Schema] = {"anyOf": [{"required": ["schedule"]}, {"required": ["duration"]}]}
_CALENDAR_RULES: Final[Mapping[str, Schema]] = {
    "windows[]": {"oneOf": [{"required": ["schedule", "duration"], "not": _DATED}, {"not": _RECURRING}]},
    "schedule": {"pattern": r"^\s*\S+(\s+\S+){4}\s*$"},
    "duration": {"pattern": "^([0-9]+([.][0-9]+)?(h|m|s))+$"},
    "from": {"pattern": TIME_PATTERN},
    "to": {"pattern": TIME_PATTERN},
}
"""Extra validation of a ReleaseCalendar, by field name. `NAME[]` is an item of a list."""


def _calendar(source: Schema, name: str = "spec") -> Schema:
    """Convert the JSON Schema of a ReleaseCalendar's field `name` to an OpenAPI schema.

    An invalid calendar holds the promotions of the whole cluster, so the API server checks more than for the other
    kinds. It cannot check the numbers in a cron expression, or the name of a time zone.

    Unknown fields are kept, so that the controller reports a misspelled `to` or `namespaceSelector`. Dropping them
    would silently change when and where the calendar applies.
    """
    schema: Schema = {key: source[key] for key in ("description", "enum", "required") if key in source}
    schema["type"] = source["type"][0]
    if "properties" in source:
        schema["properties"] = {key: _calendar(field, key) for key, field in source["properties"].items()}
        schema |= _ANY
    for key in ("items", "additionalProperties"):
        if isinstance(source.get(key), dict):
            schema[key] = _calendar(source[key], f"{name}[]")
    return {**schema, **_CALENDAR_RULES.get(name, {})}


_BLUE_GREEN: Final = _checked(BLUE_GREEN, maxUnavailable={"x-kubernetes-int-or-string": True})
_STRATEGY: Final[Schema] = {**_OBJECT, "properties": {"blueGreen": _BLUE_GREEN, "canary": _OBJECT}}
_OWN_ROLLOUT: Final = _spec(OWN_SPEC, strategy=_STRATEGY, policy=_checked(POLICY))
_ARGO_ROLLOUT: Final = _spec(ARGO_SPEC, strategy=_STRATEGY)
_DEFAULT_FOR: Final[Schema] = {"type": "string", "enum": [str(scope) for scope in DefaultFor]}
_ROLLOUT_POLICY: Final = _spec(POLICY_SPEC, rolloutRef=_OBJECT, defaultFor=_DEFAULT_FOR)
_ANALYSIS_TEMPLATE: Final = _spec(TEMPLATE)
_ANALYSIS_RUN: Final = _spec(RUN)
_CALENDAR: Final = _calendar(CALENDAR.schema)

_TIME: Final = _TYPES[timestamp]
_DURATION: Final[Schema] = {
    "type": "object",
    "properties": {
        **dict.fromkeys(("rolloutStartedAt", "manualPauseStartedAt", "finishedAt"), _TIME),
        "totalManualPauseDurationSeconds": {"type": "integer", "format": "int64"},
        "completionStatus": {"type": "string"},
    },
}
_ROLLOUT_STATUS: Final[Schema] = {**_OBJECT, "properties": {"duration": _DURATION}}
_OWN_ROLLOUT_STATUS: Final[Schema] = {**_ROLLOUT_STATUS, "default": {"observedGeneration": -1}}
"""A status schema whose default marks a new object as unprocessed. Otherwise Flux and Helm would consider it ready."""

CLUSTER_WIDE: Final = (CLUSTER_ANALYSIS_TEMPLATE, RELEASE_CALENDAR, NAMESPACE)
"""The cluster-scoped kinds."""

_AGE: Final = ("Age", "date", ".metadata.creationTimestamp")
_STATUS: Final = ("Status", "string", ".status.phase")
_ROLLOUT_COLUMNS: Final = (
    ("Desired", "integer", ".spec.replicas"),
    ("Current", "integer", ".status.replicas"),
    ("Up-to-date", "integer", ".status.updatedReplicas"),
    ("Available", "integer", ".status.availableReplicas"),
    _AGE,
    ("Phase", "string", ".status.phase"),
)
_POLICY_COLUMNS: Final = (
    ("Rollout", "string", ".spec.rolloutRef.name"),
    ("Default-for", "string", ".spec.defaultFor"),
    _AGE,
)
_ROLLOUT_SUBRESOURCES: Final[Object] = {
    "status": {},
    "scale": {
        "specReplicasPath": ".spec.replicas",
        "statusReplicasPath": ".status.HPAReplicas",
        "labelSelectorPath": ".status.selector",
    },
}


def argo_crds() -> list[Object]:
    """Return the CRDs of Argo Rollouts.

    Experiment is included although experiments are never run. Argo's kubectl plugin lists them to show a rollout.
    """
    return [
        _definition(ROLLOUT, "ro", _ARGO_ROLLOUT, _ROLLOUT_COLUMNS, _ROLLOUT_SUBRESOURCES, _ROLLOUT_STATUS),
        _definition(ANALYSIS_TEMPLATE, "at", _ANALYSIS_TEMPLATE),
        _definition(CLUSTER_ANALYSIS_TEMPLATE, "cat", _ANALYSIS_TEMPLATE),
        _definition(ANALYSIS_RUN, "ar", _ANALYSIS_RUN, (_STATUS, _AGE)),
        _definition(EXPERIMENT, "exp", _OBJECT, (_STATUS, _AGE)),
    ]


def bluegreen_crds() -> list[Object]:
    """Return bluegreen's own CRDs."""
    return [
        _definition(OWN_ROLLOUT, "", _OWN_ROLLOUT, _ROLLOUT_COLUMNS, _ROLLOUT_SUBRESOURCES, _OWN_ROLLOUT_STATUS),
        _definition(RELEASE_CALENDAR, "", _CALENDAR, (("Description", "string", ".spec.windows[0].description"), _AGE)),
        _definition(ROLLOUT_POLICY, "", _ROLLOUT_POLICY, _POLICY_COLUMNS),
    ]


def approval_crd() -> Object:
    """Return the CRD of RolloutApproval. The API server validates all of its fields, and rejects changes to them."""

    def string(description: str, longest: int, **more: Any) -> Schema:
        return {"description": description, "type": "string", "maxLength": longest, **more}

    required = {
        "rollout": string("The name of a Rollout in this namespace.", 253, minLength=1),
        "revision": string("The ID of the revision that the decision is about.", 63, minLength=1),
        "attempt": {"description": "The number of the attempt to release that revision.", **_INTEGER, "minimum": 1},
        "gate": string("The gate, as named under approvals in the policy.", 63, minLength=1),
        "decision": string("A rejection aborts the attempt, except for gate window.", 7, enum=["approve", "reject"]),
        "approver": string("Your user name, as kubectl auth whoami prints it.", 253, minLength=1),
    }
    spec = {
        "description": "One user's approval or rejection of a release.",
        "type": "object",
        "required": list(required),
        "properties": {**required, "reason": string("A comment for the rollout's history.", 1024)},
        "x-kubernetes-validations": [{"rule": "self == oldSelf", "message": "a RolloutApproval cannot be changed"}],
    }
    status = {
        "phase": {"description": "Accepted, or Ignored if the controller does not count it.", "type": "string"},
        "message": {"description": "The reason why it is ignored.", "type": "string"},
    }
    columns = [(key.title(), str(schema["type"]), f".spec.{key}") for key, schema in required.items()]
    return _definition(
        ROLLOUT_APPROVAL, "", spec, (*columns, _STATUS, _AGE), {"status": {}}, {"type": "object", "properties": status}
    )


def _definition(
    kind: Kind,
    short_name: str,
    spec: Schema,
    columns: Sequence[tuple[str, str, str]] = (_AGE,),
    subresources: Object | None = None,
    status: Schema = _OBJECT,
) -> Object:
    names: dict[str, Any] = {
        "kind": kind.name,
        "listKind": f"{kind.name}List",
        "plural": kind.plural,
        "singular": kind.name.lower(),
    }
    version: dict[str, Any] = {
        "name": kind.version.partition("/")[2],
        "served": True,
        "storage": True,
        "additionalPrinterColumns": [{"name": name, "type": type_, "jsonPath": path} for name, type_, path in columns],
        "schema": {
            "openAPIV3Schema": {
                **({"description": spec["description"]} if "description" in spec else {}),
                "type": "object",
                "required": ["spec"],
                "properties": {"spec": spec, "status": status},
            }
        },
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{kind.plural}.{kind.group}"},
        "spec": {
            "group": kind.group,
            "scope": "Cluster" if kind in CLUSTER_WIDE else "Namespaced",
            "names": {**names, "shortNames": [short_name]} if short_name else names,
            "versions": [{**version, "subresources": subresources} if subresources else version],
        },
    }

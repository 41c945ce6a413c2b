"""The CustomResourceDefinitions: Argo's kinds, and ours.

Those of `argoproj.io` are for clusters where Argo Rollouts never was: its own definitions serve as well, and are left
as they are. Scale and status are subresources as in Argo's, so that an autoscaler and Argo's clients notice no
difference.

The schema of a spec comes from the tables by which manifests are read. With it the API server refuses a text where a
number belongs, and `kubectl explain` lists the fields. Unknown fields are kept: they may be Argo's, or a newer
version's, and the controller reports a misspelt one with its place and what was probably meant.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, TypeAlias

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    EXPERIMENT,
    OWN_ROLLOUT,
    ROLLOUT,
    ROLLOUT_POLICY,
    Kind,
    Object,
)
from bluegreen.manifests.analysis.templates import RUN, TEMPLATE
from bluegreen.manifests.kinds.policy import POLICY, DefaultFor
from bluegreen.manifests.kinds.rollout import BLUE_GREEN, SPEC
from bluegreen.manifests.schema.fields import Reader, mapping
from bluegreen.manifests.schema.readers import (
    boolean,
    fractional_seconds,
    integer,
    name,
    seconds,
    string_map,
    text,
    timestamp,
)

Schema: TypeAlias = dict[str, Any]

_ANY: Final[Schema] = {"x-kubernetes-preserve-unknown-fields": True}
_OBJECT: Final[Schema] = {"type": "object", **_ANY}
"""An object with any fields."""
_INTEGER: Final[Schema] = {"type": "integer", "format": "int32"}
_TYPES: Final[Mapping[Reader, Schema]] = {
    boolean: {"type": "boolean"},
    fractional_seconds: {"type": "number"},
    integer: _INTEGER,
    mapping: _OBJECT,
    timestamp: {"type": "string", "format": "date-time"},
    name: {"type": "string"},
    seconds: _INTEGER,
    string_map: {"type": "object", "additionalProperties": {"type": "string"}},
    text: {"type": "string"},
}


def _with(readers: Mapping[str, Reader], **known: Schema) -> Schema:
    """An object with these fields, and any others. `known`: the schemas of those that have a table of their own."""
    return {**_OBJECT, "properties": {key: known.get(key) or _TYPES.get(readers[key], _ANY) for key in readers}}


_BLUE_GREEN: Final = _with(BLUE_GREEN, maxUnavailable={"x-kubernetes-int-or-string": True})
_STRATEGY: Final[Schema] = {**_OBJECT, "properties": {"blueGreen": _BLUE_GREEN, "canary": _OBJECT}}

_OWN_ROLLOUT: Final = _with(SPEC, strategy=_STRATEGY, policy=_with(POLICY))
_ARGO_ROLLOUT: Final = _with({key: SPEC[key] for key in SPEC if key != "policy"}, strategy=_STRATEGY)
_REACH: Final[Schema] = {"type": "string", "enum": [str(one) for one in DefaultFor]}
_ROLLOUT_POLICY: Final = _with({"rolloutRef": mapping, "defaultFor": text, **POLICY}, defaultFor=_REACH)
_ANALYSIS_TEMPLATE: Final = _with(TEMPLATE)
_ANALYSIS_RUN: Final = _with(RUN)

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
_UNSEEN: Final[Schema] = {**_ROLLOUT_STATUS, "default": {"observedGeneration": -1}}
"""A status that no controller has written yet. Without one, Flux and Helm would take an object for done."""

CLUSTER_WIDE: Final = (CLUSTER_ANALYSIS_TEMPLATE,)
"""The kinds whose objects are in no namespace."""

_AGE: Final = ("Age", "date", ".metadata.creationTimestamp")
_STATUS: Final = ("Status", "string", ".status.phase")
_COUNTS: Final = (
    ("Desired", "integer", ".spec.replicas"),
    ("Current", "integer", ".status.replicas"),
    ("Up-to-date", "integer", ".status.updatedReplicas"),
    ("Available", "integer", ".status.availableReplicas"),
    _AGE,
    ("Phase", "string", ".status.phase"),
)
_FOR: Final = (
    ("Rollout", "string", ".spec.rolloutRef.name"),
    ("Default-for", "string", ".spec.defaultFor"),
    _AGE,
)
_SCALED: Final[Object] = {
    "status": {},
    "scale": {
        "specReplicasPath": ".spec.replicas",
        "statusReplicasPath": ".status.HPAReplicas",
        "labelSelectorPath": ".status.selector",
    },
}


def argo_crds() -> list[Object]:
    """The kinds of Argo Rollouts.

    Experiment is among them although none is ever run: Argo's kubectl plugin lists them before it shows a rollout.
    """
    return [
        _definition(ROLLOUT, "ro", _ARGO_ROLLOUT, _COUNTS, _SCALED, _ROLLOUT_STATUS),
        _definition(ANALYSIS_TEMPLATE, "at", _ANALYSIS_TEMPLATE),
        _definition(CLUSTER_ANALYSIS_TEMPLATE, "cat", _ANALYSIS_TEMPLATE),
        _definition(ANALYSIS_RUN, "ar", _ANALYSIS_RUN, (_STATUS, _AGE)),
        _definition(EXPERIMENT, "exp", _OBJECT, (_STATUS, _AGE)),
    ]


def bluegreen_crds() -> list[Object]:
    """The kinds that Argo does not have."""
    return [
        _definition(OWN_ROLLOUT, "", _OWN_ROLLOUT, _COUNTS, _SCALED, _UNSEEN),
        _definition(ROLLOUT_POLICY, "", _ROLLOUT_POLICY, _FOR),
    ]


def _definition(
    kind: Kind,
    short: str,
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
            "names": {**names, "shortNames": [short]} if short else names,
            "versions": [{**version, "subresources": subresources} if subresources else version],
        },
    }

"""Reads the metadata of Kubernetes objects, and checks label selectors."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, fields
from bluegreen.manifests.schema.readers import anything, host_name, name, string_map, text, texts, unchecked

HASH_LABEL = "rollouts-pod-template-hash"
"""The label by which a controller tells revisions apart. It is not declared in a manifest."""

METADATA: Mapping[str, Reader] = {
    **unchecked("annotations creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers generateName"),
    **unchecked("generation labels managedFields ownerReferences resourceVersion selfLink uid"),
    "name": name,
    "namespace": host_name,
}
_TOP = unchecked("apiVersion kind metadata spec status")


def name_and_namespace(at: Field, named: Reader = name) -> tuple[str, str]:
    """The object's name (empty after an error), as `named` reads it, and its namespace, or else that of its source."""
    fields(at, _TOP)
    default = at.document.source.namespace
    here = at.child("metadata")
    try:
        if here.value is None:
            here.error("missing: who is this?", "write metadata: {name: NAME}")
        found = fields(here, {**METADATA, "name": named})
    except Unreadable:
        return "", default
    if "name" not in found:
        remedy = "generateName is for a cluster to fill in" if "generateName" in found else ""
        here.child("name").error("missing: a name is needed here", remedy)
    return found.get("name", ""), found.get("namespace", default)


def check_selector(at: Field, labels: Mapping[str, str] | None) -> None:
    """Checks that a label selector selects pods with these labels; None if they could not be read."""
    if not at.value:
        words = ", ".join(f"{key}: {value}" for key, value in (labels or {}).items()) or "app: NAME"
        at.error("missing: what selects this rollout's pods", f"write selector: {{matchLabels: {{{words}}}}}")
        return
    readers: Mapping[str, Reader] = {"matchLabels": string_map, "matchExpressions": anything}
    try:
        found = fields(at, readers)
    except Unreadable:
        return
    if labels is None:
        return
    for key, value in found.get("matchLabels", {}).items():
        if labels.get(key) != value:
            has = f"{key}: {labels[key]}" if key in labels else f"no label {key}"
            message = f"selects {key}: {value}, but the template's pods have {has}"
            at.child("matchLabels").child(key).error(
                message, "write the same here and in spec.template.metadata.labels"
            )
    for expression in at.child("matchExpressions").children():
        with suppress(Unreadable):
            _expression(expression, labels)


def _expression(at: Field, labels: Mapping[str, str]) -> None:
    found = fields(at, {"key": text, "operator": text, "values": texts})
    value = labels.get(found.get("key", ""))
    values = found.get("values", ())
    match found.get("operator"):
        case "In":
            holds = value in values
        case "NotIn":
            holds = value not in values
        case "Exists":
            holds = value is not None
        case "DoesNotExist":
            holds = value is None
        case _:
            at.child("operator").type_error("In, NotIn, Exists or DoesNotExist")
    if not holds:
        at.error("does not select the template's pods", "change it, or spec.template.metadata.labels")

"""Read the metadata of Kubernetes objects, and check label selectors."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from bluegreen.core.spec import PodMetadata
from bluegreen.core.spec.policy_version import POLICY_VERSION
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, fields
from bluegreen.manifests.schema.readers import any_text, anything, host_name, name, string_map, text, texts, unchecked
from bluegreen.manifests.schema.table import FieldRow, instance_of

HASH_LABEL = "rollouts-pod-template-hash"
"""The label that the controller adds to distinguish revisions. Manifests do not declare it."""

METADATA: Mapping[str, Reader] = {
    **unchecked("annotations creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers generateName"),
    **unchecked("generation labels managedFields ownerReferences resourceVersion selfLink uid"),
    "name": name,
    "namespace": host_name,
}
_TOP = unchecked("apiVersion kind metadata spec status")
added_metadata = instance_of(
    PodMetadata,
    FieldRow("labels", string_map, "The labels to add."),
    FieldRow("annotations", string_map, "The annotations to add."),
)


def name_and_namespace(at: Field, name_reader: Reader = name) -> tuple[str, str]:
    """Read an object's name and namespace.

    The name is read with `name_reader`, and is empty after an error. If the object sets no namespace, the default
    namespace given for its file is used.
    """
    fields(at, _TOP)
    default = at.document.source.namespace
    metadata = at.child("metadata")
    try:
        if metadata.value is None:
            metadata.error("missing: metadata is required", "write metadata: {name: NAME}")
        parsed = fields(metadata, {**METADATA, "name": name_reader})
    except Unreadable:
        return "", default
    if "name" not in parsed:
        remedy = "generateName only works on an API server: set name instead" if "generateName" in parsed else ""
        metadata.child("name").error("missing: a name is required", remedy)
    return parsed.get("name", ""), parsed.get("namespace", default)


def policy_version(at: Field) -> str | None:
    """Read an object's annotation `bluegreen.dev/policy-version`. Return None if it is absent or invalid."""
    annotation = at.descend(("metadata", "annotations", POLICY_VERSION))
    with suppress(Unreadable):
        return None if annotation.value is None else any_text(annotation)
    return None


def check_selector(at: Field, labels: Mapping[str, str] | None) -> None:
    """Check that a label selector matches the pod template's `labels`, which are None if they could not be read."""
    if not at.value:
        example = ", ".join(f"{key}: {value}" for key, value in (labels or {}).items()) or "app: NAME"
        at.error("missing: a selector is required", f"write selector: {{matchLabels: {{{example}}}}}")
        return
    readers: Mapping[str, Reader] = {"matchLabels": string_map, "matchExpressions": anything}
    try:
        parsed = fields(at, readers)
    except Unreadable:
        return
    if labels is None:
        return
    for key, value in parsed.get("matchLabels", {}).items():
        if labels.get(key) != value:
            actual = f"{key}: {labels[key]}" if key in labels else f"no label {key}"
            message = f"the selector requires {key}: {value}, but the template's pods have {actual}"
            at.child("matchLabels").child(key).error(message, "make the selector match spec.template.metadata.labels")
    for expression in at.child("matchExpressions").children():
        with suppress(Unreadable):
            _expression(expression, labels)


def _expression(at: Field, labels: Mapping[str, str]) -> None:
    parsed = fields(at, {"key": text, "operator": text, "values": texts})
    value = labels.get(parsed.get("key", ""))
    values = parsed.get("values", ())
    match parsed.get("operator"):
        case "In":
            matches = value in values
        case "NotIn":
            matches = value not in values
        case "Exists":
            matches = value is not None
        case "DoesNotExist":
            matches = value is None
        case _:
            at.child("operator").type_error("In, NotIn, Exists or DoesNotExist")
    if not matches:
        at.error("selector does not match template labels", "change the expression or spec.template.metadata.labels")

"""Finds the ConfigMaps that a pod template names, and reads or writes the mark that an `undo` leaves in it."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from bluegreen.core.spec.values import JSON

INPUTS: Final = "bluegreen.dev/inputs"
"""The annotation that says which values of its ConfigMaps belong to a pod template."""
CHECKSUM: Final = "checksum/"
"""The prefix of the pod annotations in which a chart hashes a ConfigMap or a Secret, usually with its chart labels."""
_IN_CONTAINER: Final = (("env", "valueFrom", "configMapKeyRef"), ("envFrom", "configMapRef"))
_PATHS: Final = (
    *((group, *path) for group in ("initContainers", "containers") for path in _IN_CONTAINER),
    ("volumes", "configMap"),
    ("volumes", "projected", "sources", "configMap"),
)


def config_maps_in(template: JSON) -> dict[str, bool]:
    """Return the name of each ConfigMap that a pod template reads, with True if its pods cannot start without it."""
    names = dict[str, bool]()
    for reference in _references(template):
        names[reference["name"]] = names.get(reference["name"]) or not reference.get("optional")
    return names


def with_config_maps(template: Mapping[str, JSON], rename: Callable[[str], str]) -> Mapping[str, JSON]:
    """Return the pod template with `rename` applied to the name of each ConfigMap."""
    if all(rename(name) == name for name in config_maps_in(template)):
        return template
    # With `deepcopy`, a reference that a YAML alias repeats would be renamed twice.
    result: dict[str, JSON] = json.loads(json.dumps(template, default=str))
    for reference in _references(result):
        reference["name"] = rename(reference["name"])
    return result


def application_of(obj: Mapping[str, JSON]) -> str:
    """Return a key that is equal for objects with the same Helm release and instance label, and "" without both."""
    release = _metadata(obj, "annotations").get("meta.helm.sh/release-name", "")
    instance = _metadata(obj, "labels").get("app.kubernetes.io/instance", "")
    return f"{release}/{instance}" if release or instance else ""


def checksums_in(template: Mapping[str, JSON]) -> dict[str, str]:
    """Return the `checksum/` annotations of a pod template."""
    return {name: value for name, value in _metadata(template, "annotations").items() if name.startswith(CHECKSUM)}


def mark_in(template: Mapping[str, JSON]) -> str:
    """Return the pod template's annotation `INPUTS`, or ""."""
    return str(_metadata(template, "annotations").get(INPUTS) or "")


def with_mark(template: Mapping[str, JSON], mark: str) -> Mapping[str, JSON]:
    """Return the pod template with this value in the annotation `INPUTS`. An empty value removes it."""
    if mark == mark_in(template):
        return template
    others = {name: value for name, value in _metadata(template, "annotations").items() if name != INPUTS}
    metadata = {key: value for key, value in (template.get("metadata") or {}).items() if key != "annotations"}
    annotations = {**others, INPUTS: mark} if mark else others
    return {**template, "metadata": {**metadata, "annotations": annotations} if annotations else metadata}


def undo_mark(template: Mapping[str, JSON], target: str, occasion: str, originals: Mapping[str, str]) -> str:
    """Return the mark of an `undo` to the revision `target`, because several revisions may have its pod template.

    `occasion` tells this undo from an earlier one, whose mark may still be in the spec. The digests of the `originals`
    tell a later edit from the undone values, even if no engine runs in between.
    """
    digests = ",".join(originals.get(name, "") for name in sorted(config_maps_in(template)))
    return f"{target}/{occasion}={digests}"


def originals_at_undo(template: Mapping[str, JSON]) -> dict[str, str]:
    """Return the digests in the template's `undo_mark`, by name. The account of that `undo` may have read none."""
    _, _, digests = mark_in(template).partition("=")
    pairs = zip(sorted(config_maps_in(template)), digests.split(","), strict=False)
    return {name: digest for name, digest in pairs if digest}


def _metadata(obj: Mapping[str, JSON], kind: str) -> Mapping[str, str]:
    return next(mappings_at(obj, ("metadata", kind)), {})


def _references(template: JSON) -> Iterator[dict[str, Any]]:
    found = (reference for path in _PATHS for reference in mappings_at(template, ("spec", *path)))
    return (reference for reference in found if reference.get("name") and isinstance(reference["name"], str))


def mappings_at(value: JSON, path: tuple[str, ...]) -> Iterator[Any]:
    """Yield the mappings at a path, which leads through every item of a list. The template may be invalid."""
    if isinstance(value, list | tuple):
        for item in value:
            yield from mappings_at(item, path)
    elif isinstance(value, Mapping):
        yield from mappings_at(value.get(path[0]), path[1:]) if path else (value,)

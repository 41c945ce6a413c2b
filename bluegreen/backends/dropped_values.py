"""Removes the empty values that Kubernetes' API server drops from a pod template. They start no release anywhere.

The server decodes a template into Go structs. There, only a pointer can tell an empty value from an absent one. So
`runAsUser: 0` and `affinity: {}` are kept, while `priorityClassName: ""` and `limits: {}` mean the same as no field.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from bluegreen.core.spec import JSON, RevisionId
from bluegreen.core.spec.rollout import revision_name
from bluegreen.io.kubernetes_types import POD_TYPES

_DEFAULTS: Final[Mapping[str, Mapping[str, JSON]]] = {
    "AzureDiskVolumeSource": {"cachingMode": "ReadWrite", "fsType": "ext4", "kind": "Shared", "readOnly": False},
    "FileKeySelector": {"optional": False},
    "ISCSIVolumeSource": {"iscsiInterface": "default"},
    "RBDVolumeSource": {"keyring": "/etc/ceph/keyring", "pool": "rbd", "user": "admin"},
    "ScaleIOVolumeSource": {"fsType": "xfs", "storageMode": "ThinProvisioned"},
}
"""The server's defaults that `template_hash` lacks, by type. Adding them there would rename existing revisions."""
_PULL_POLICIES: Final = {"Container": ("image", "imagePullPolicy"), "ImageVolumeSource": ("reference", "pullPolicy")}
"""The types whose default pull policy depends on an image, with the names of those two fields."""


def alike_revision(
    template: JSON, known: Mapping[RevisionId, JSON], *preferred: RevisionId | None
) -> RevisionId | None:
    """Return a revision whose template differs only in dropped values: a `preferred` one, or the last in `known`."""
    plain = without_dropped_values(template)
    ranked = (revision for revision in (*preferred, *reversed(list(known))) if revision and revision in known)
    return next((revision for revision in ranked if without_dropped_values(known[revision]) == plain), None)


def plain_hash(template: Mapping[str, JSON]) -> str:
    """Return a hash that is equal for templates that differ only in dropped values."""
    return revision_name(without_dropped_values(template))


def without_dropped_values(value: JSON, kind: str = "PodTemplateSpec") -> JSON:
    """Return a value of the Kubernetes type `kind` without the fields that the API server treats as absent.

    List items and map entries are always kept. So is an unknown field, which may be a pointer in a newer Kubernetes.
    """
    if isinstance(value, list) and kind.startswith("[]"):
        return [without_dropped_values(item, kind[2:]) for item in value]
    if not isinstance(value, dict) or kind not in POD_TYPES.fields:
        return value
    known = POD_TYPES.fields[kind]
    defaults = _defaults(value, kind)
    kept = {}
    for key, written in value.items():
        item = without_dropped_values(written, known.get(key, ""))
        keeps_empty = key not in known or key in POD_TYPES.pointers.get(kind, ())
        if (item or keeps_empty) and item not in (None, defaults.get(key)):
            kept[key] = item
    return kept


def _defaults(value: Mapping[str, JSON], kind: str) -> Mapping[str, JSON]:
    if kind not in _PULL_POLICIES:
        return _DEFAULTS.get(kind, {})
    image, policy = _PULL_POLICIES[kind]
    name, _, digest = str(value.get(image)).rpartition("/")[2].partition("@")
    is_latest = name.endswith(":latest") or (":" not in name and not digest)
    return {policy: "Always" if is_latest else "IfNotPresent"}

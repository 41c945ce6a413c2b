"""An object as an informer keeps it, and how two states of it are put in order."""

from __future__ import annotations

import sys
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.managed_fields import last_controller
from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ENDPOINT_SLICE,
    HASH_LABEL,
    INSTANCE,
    OWN_ROLLOUT,
    POD,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_LABEL,
    ROLLOUT_POLICY,
    ROLLOUTS,
    SERVICE,
    SERVICE_LABEL,
    Kind,
    Object,
)

INDEXED_LABELS: Final = {
    REPLICA_SET: ROLLOUT_LABEL,
    SERVICE: ROLLOUT_LABEL,
    ENDPOINT_SLICE: SERVICE_LABEL,
    POD: HASH_LABEL,
    ROLLOUT: INSTANCE,
    OWN_ROLLOUT: INSTANCE,
    ANALYSIS_RUN: ROLLOUT_LABEL,
    ROLLOUT_POLICY: ROLLOUT_LABEL,
}
"""The label by which objects of a kind are found without looking at all of them."""
LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_DATA: Final = frozenset({"data", "binaryData"})
"""Of ConfigMaps and Secrets. It is only read live."""
_POD_STATUS: Final = ("phase", "reason", "message", "podIP", "conditions", "containerStatuses", "initContainerStatuses")


@frozen
class CachedObject:
    """An object as JSON text, which takes a tenth of the memory, and is read faster than the API server answers.

    `label` is the value of its one indexed label, `version` its resourceVersion.
    """

    namespace: str
    name: str
    label: str | None
    text: str
    version: str = ""

    @property
    def body(self) -> Object:
        """The object itself."""
        found: Object = json_text.loads(self.text)
        return found

    @classmethod
    def of(cls, kind: Kind, one: Object, indexed: str | None) -> CachedObject:
        """What is kept of an object, which is changed by that. `indexed` is the label to find it by."""
        metadata: Any = one["metadata"]
        written = last_controller(one) if kind == ROLLOUT else []
        metadata.pop("managedFields", None)
        metadata |= {"managedFields": written} if written else {}
        if kind not in ROLLOUTS:  # without it, an update of the status ends kubectl's ownership in Kubernetes 1.22
            (metadata.get("annotations") or {}).pop(LAST_APPLIED, None)
        owner = _rollout_of(one) if kind == ANALYSIS_RUN else _policy_for(one) if kind == ROLLOUT_POLICY else None
        if owner:  # no such label is on it: people write policies, and Argo's runs have none
            metadata["labels"] = {**(metadata.get("labels") or {}), ROLLOUT_LABEL: owner}
        label = (metadata.get("labels") or {}).get(indexed) if indexed else None
        part = _without_details(one) if kind == POD else {key: one[key] for key in one if key not in _DATA}
        text = json_text.dumps(part)
        namespace = sys.intern(metadata.get("namespace", ""))
        version = metadata.get("resourceVersion", "")
        return cls(namespace, metadata["name"], label, text, version)


def is_newer(version: str, seen: str) -> bool:
    """Whether a resourceVersion comes after one that was seen; of those that are no numbers, each other one does."""
    if version.isdecimal() and (seen.isdecimal() or not seen):
        return int(version) > int(seen or 0)
    return version != seen


def _without_details(pod: Object) -> Object:
    """As much of a pod as says whether it answers, and why it does not."""
    spec = pod.get("spec") or {}
    status = pod.get("status") or {}
    containers = {
        group: [{"name": one["name"], "image": one.get("image", "")} for one in spec.get(group) or ()]
        for group in ("initContainers", "containers")
    }
    said = {key: status[key] for key in _POD_STATUS if key in status}
    return {"metadata": pod["metadata"], "spec": containers, "status": said}


def _rollout_of(one: Object) -> str | None:
    """The name of the Rollout that owns an object."""
    owners = (owner for owner in one["metadata"].get("ownerReferences") or () if owner.get("controller"))
    return next((owner["name"] for owner in owners if owner["kind"] == "Rollout"), None)


def default_label(reach: str) -> str:
    """The label's value by which policies are found that are the default for a `namespace`, or for the `cluster`: no
    rollout has such a name."""
    return f"_{reach}"


def _policy_for(one: Object) -> str | None:
    """The name of the Rollout that a RolloutPolicy is for, or whose default it is."""
    spec = one.get("spec") or {}
    if reach := spec.get("defaultFor"):
        return default_label(str(reach))
    reference = spec.get("rolloutRef")
    return str(reference.get("name", "")) if isinstance(reference, dict) else None

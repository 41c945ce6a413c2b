"""Compares pod templates, and adds or removes the labels and anti-affinity rules that are specific to one revision.

The API server adds defaults to a template and normalises quantities, such as `1000m` to `1`. Neither changes the
template's meaning, so the hash that serves as a revision's ID ignores those differences. That hash must never change,
because records and approvals name revisions by it. `empty_values` has a comparison that ignores more.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, Object
from bluegreen.core.caches import memoized
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.core.units import UnitError, quantity

DEPLOYMENT_HASH: Final = "pod-template-hash"
"""The label that a Deployment puts on its ReplicaSets and their pods."""
_KINDS: Final = tuple(f"{how}DuringSchedulingIgnoredDuringExecution" for how in ("required", "preferred"))
NOTHING: Final[Mapping[str, Mapping[str, str]]] = {}
_NAME_LENGTH: Final = 10

_PROBE: Final = {
    "initialDelaySeconds": 0,
    "timeoutSeconds": 1,
    "periodSeconds": 10,
    "successThreshold": 1,
    "failureThreshold": 3,
}
_CONTAINER: Final = {
    "resources": {},
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
    "stdin": False,
    "stdinOnce": False,
    "tty": False,
}
_DEFAULTS: Final[Mapping[str, Mapping[str, JSON]]] = {
    "spec": {
        "restartPolicy": "Always",
        "dnsPolicy": "ClusterFirst",
        "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30,
        "securityContext": {},
        "hostNetwork": False,
        "hostPID": False,
        "hostIPC": False,
        "volumeMode": "Filesystem",
    },
    "": {"metadata": {}},
    "metadata": {"labels": {}, "annotations": {}},
    "containers": _CONTAINER,
    "initContainers": _CONTAINER,
    "ports": {"protocol": "TCP", "hostPort": 0},
    "env": {"value": ""},
    "volumeMounts": {"readOnly": False},
    "livenessProbe": _PROBE,
    "readinessProbe": _PROBE,
    "startupProbe": _PROBE,
    "httpGet": {"path": "/", "scheme": "HTTP"},
    "grpc": {"service": ""},
    "fieldRef": {"apiVersion": "v1"},
    "resourceFieldRef": {"divisor": "0"},
    "volumes": {"emptyDir": {}},
    "secret": {"defaultMode": 0o644},
    "configMap": {"defaultMode": 0o644},
    "downwardAPI": {"defaultMode": 0o644},
    "projected": {"defaultMode": 0o644},
    "serviceAccountToken": {"expirationSeconds": 3600},
    "hostPath": {"type": ""},
}
"""The API server's defaults, keyed by the name of the field or list that contains the object."""
_QUANTITIES: Final = {"limits", "requests", "sizeLimit", "divisor"}
_VERBATIM: Final = {"labels", "annotations", "matchLabels", "nodeSelector"}
"""Fields whose keys are chosen by users, and so are never normalised."""


def template_text(template: Mapping[str, JSON]) -> str:
    """Return the template as canonical JSON."""
    return json.dumps(template, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


@memoized(1024, per_rollout=12)
def template_hash(text: str) -> str:
    """Return a 64-character hash that is equal only for equivalent templates. `text` comes from `template_text`."""
    return hashlib.sha256(template_text(_normalized("", json.loads(text))).encode()).hexdigest()


def includes(live: JSON, declared: JSON) -> bool:
    """Return True if the template `live` is equivalent to `declared`, apart from added fields and objects in lists."""
    return _includes(_normalized("", live), _normalized("", declared))


def _includes(live: JSON, declared: JSON) -> bool:
    if isinstance(declared, dict) and isinstance(live, dict):
        return all(_includes(live.get(key), value) for key, value in declared.items())
    if isinstance(declared, list) and isinstance(live, list) and all(isinstance(item, dict) for item in declared):
        return all(any(_includes(item, wanted) for item in live) for wanted in declared)
    return bool(live == declared)


def revision_name(digest: str, taken: Collection[str]) -> RevisionId:
    """Return the ID for a new revision: the first ten characters of `digest`, the hash of its pod template.

    If that ID is already in `taken`, a later ten-character slice of the hash is used.
    """
    names = (digest[at : at + _NAME_LENGTH] for at in range(len(digest) - _NAME_LENGTH))
    return RevisionId(next(name for name in names if name not in taken))


def with_hash_label(template: Mapping[str, JSON], revision: RevisionId) -> dict[str, JSON]:
    """Return the template with the label that identifies its revision."""
    return with_metadata(template, {"labels": {HASH_LABEL: revision}})


def with_metadata(template: Mapping[str, JSON], added: Mapping[str, Mapping[str, str]]) -> dict[str, JSON]:
    """Return the template with these `labels` and `annotations` added."""
    metadata = template.get("metadata") or {}
    return {
        **template,
        "metadata": {**metadata, **{kind: {**(metadata.get(kind) or {}), **names} for kind, names in added.items()}},
    }


def without_added_metadata(
    template: Mapping[str, JSON], ephemeral: Mapping[str, Mapping[str, str]] = NOTHING
) -> dict[str, JSON]:
    """Return a ReplicaSet's pod template without the fields that controllers add.

    These are the pod-template hash labels, the anti-affinity rules that separate revisions, and the labels and
    annotations in `ephemeral`, which come from `activeMetadata` or `previewMetadata`.
    """
    metadata: dict[str, JSON] = {
        key: value for key, value in (template.get("metadata") or {}).items() if value is not None
    }
    names = {
        "labels": {HASH_LABEL, DEPLOYMENT_HASH, *ephemeral.get("labels", ())},
        "annotations": ephemeral.get("annotations", ()),
    }
    for kind, added in names.items():
        if kind in metadata:
            metadata[kind] = {key: value for key, value in metadata[kind].items() if key not in added}
    return {**template, "metadata": metadata, "spec": _without_anti_affinity(template.get("spec") or {})}


def with_anti_affinity(
    template: Mapping[str, JSON], how: Mapping[str, JSON] | None, others: Collection[str]
) -> Mapping[str, JSON]:
    """Return the template with pod anti-affinity rules that keep its pods away from the revisions in `others`.

    `how` is Argo's `antiAffinity` setting. It makes a separate node either required, or preferred with a weight.
    """
    if not how or not others:
        return template
    term = {
        "labelSelector": {"matchExpressions": [{"key": HASH_LABEL, "operator": "In", "values": sorted(others)}]},
        "topologyKey": "kubernetes.io/hostname",
    }
    (kind, options), *_ = how.items()
    rule = {"weight": (options or {}).get("weight", 1), "podAffinityTerm": term} if kind.startswith("pref") else term
    spec = template.get("spec") or {}
    affinity = spec.get("affinity") or {}
    rules = affinity.get("podAntiAffinity") or {}
    rules = {**rules, kind: [*(rules.get(kind) or ()), rule]}
    return {**template, "spec": {**spec, "affinity": {**affinity, "podAntiAffinity": rules}}}


def affinity_patch(template: Mapping[str, JSON]) -> dict[str, JSON]:
    """Return a merge patch that sets the pod anti-affinity rules to exactly those of the template."""
    affinity = (template.get("spec") or {}).get("affinity") or {}
    rules = affinity.get("podAntiAffinity") or {}
    return {"spec": {"affinity": {"podAntiAffinity": {kind: rules.get(kind) for kind in _KINDS}}}}


def avoids_revisions(template: Mapping[str, JSON]) -> bool:
    """Return True if a pod template has anti-affinity rules that keep its pods away from other revisions."""
    spec = template.get("spec") or {}
    return _without_anti_affinity(spec) != spec


def as_after_anti_affinity(template: Mapping[str, JSON]) -> dict[str, JSON]:
    """Return the template as it is after such rules were added and removed, which also removes `affinity: {}`."""
    return without_added_metadata(with_anti_affinity(template, {_KINDS[0]: {}}, {"any"}))


def _without_anti_affinity(spec: Mapping[str, JSON]) -> Mapping[str, JSON]:
    """Remove the anti-affinity rules that keep revisions apart from a pod spec, and any field left empty."""
    affinity = spec.get("affinity") or {}
    rules = affinity.get("podAntiAffinity") or {}
    own = {kind: [rule for rule in terms or () if not _is_by_revision(rule)] for kind, terms in rules.items()}
    if own == rules:
        return spec
    left = {kind: terms for kind, terms in own.items() if terms}
    others = {key: value for key, value in affinity.items() if key != "podAntiAffinity"}
    affinity = {**others, "podAntiAffinity": left} if left else others
    bare = {key: value for key, value in spec.items() if key != "affinity"}
    return {**bare, "affinity": affinity} if affinity else bare


def _is_by_revision(rule: Mapping[str, JSON]) -> bool:
    selector = rule.get("podAffinityTerm", rule).get("labelSelector") or {}
    return any(expression["key"] == HASH_LABEL for expression in selector.get("matchExpressions") or ())


def _normalized(place: str, value: JSON) -> JSON:
    """Return part of a pod template with Kubernetes' defaults removed and quantities in canonical form.

    `place` is the name of the field that holds `value`.
    """
    if place in _VERBATIM:
        return value
    if isinstance(value, list):
        return [_normalized(place, item) for item in value]
    if place in _QUANTITIES and not isinstance(value, dict):
        return _quantity(value)
    if not isinstance(value, dict):
        return int(value) if isinstance(value, float) and value.is_integer() else value
    parent = place if place in _QUANTITIES else None
    fields = {key: _normalized(parent or key, item) for key, item in value.items() if item is not None and item != []}
    if adjust := _ADJUSTED.get(place):
        adjust(fields)
    defaults = _DEFAULTS.get(place, {})
    return {key: item for key, item in fields.items() if key not in defaults or defaults[key] != item}


def _quantity(value: JSON) -> JSON:
    with suppress(UnitError):
        return format(quantity(value).normalize(), "f")
    return value


def _drop_default_pull_policy(fields: dict[str, Any]) -> None:
    image = str(fields.get("image", "")).rpartition("/")[2]
    newest = "@" not in image and (":" not in image or image.endswith(":latest"))
    if fields.get("imagePullPolicy") == ("Always" if newest else "IfNotPresent"):
        del fields["imagePullPolicy"]


def _merge_service_account(fields: dict[str, Any]) -> None:
    old = fields.pop("serviceAccount", None)  # the API server keeps both names of this field
    if old:
        fields.setdefault("serviceAccountName", old)


_ADJUSTED: Final[Mapping[str, Callable[[dict[str, Any]], None]]] = {
    "containers": _drop_default_pull_policy,
    "initContainers": _drop_default_pull_policy,
    "spec": _merge_service_account,
}


def template_of_workload(workload: Object) -> Object:
    """Return the pod template that a `workloadRef` workload declares."""
    return without_added_metadata(workload.get("spec", workload)["template"])  # a PodTemplate has no spec

"""Pod templates: which two mean the same, and what is added to one, or removed again, for its revision.

The API server writes defaults into a template, and other spellings of the same amounts. A template means the same with
them and without, so a revision is named after what its template means.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.core.units import UnitError, quantity

DEPLOYMENT_HASH: Final = "pod-template-hash"
"""A Deployment's own label on its ReplicaSets and their pods."""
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
"""By the name of the field, or of the list, that an object stands in: what the API server would write there anyway."""
_QUANTITIES: Final = {"limits", "requests", "sizeLimit", "divisor"}
_VERBATIM: Final = {"labels", "annotations", "matchLabels", "nodeSelector"}
"""People choose the names in there."""


def template_text(template: Mapping[str, JSON]) -> str:
    """The template as it was declared, as JSON that is always the same for it."""
    return json.dumps(template, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


@lru_cache(maxsize=1024)
def template_hash(text: str) -> str:
    """64 letters that two templates (as `template_text` gives them) share only when they mean the same."""
    return hashlib.sha256(template_text(_normalized("", json.loads(text))).encode()).hexdigest()


def revision_name(digest: str, taken: Collection[str]) -> RevisionId:
    """The name of a revision that does not exist yet: the first letters of its template's hash that are free."""
    names = (digest[at : at + _NAME_LENGTH] for at in range(len(digest) - _NAME_LENGTH))
    return RevisionId(next(name for name in names if name not in taken))


def with_hash_label(template: Mapping[str, JSON], revision: RevisionId) -> dict[str, JSON]:
    """The template with the label that names its revision."""
    return with_metadata(template, {"labels": {HASH_LABEL: revision}})


def with_metadata(template: Mapping[str, JSON], added: Mapping[str, Mapping[str, str]]) -> dict[str, JSON]:
    """The template with these `labels` and `annotations`, too."""
    metadata = template.get("metadata") or {}
    return {
        **template,
        "metadata": {**metadata, **{kind: {**(metadata.get(kind) or {}), **names} for kind, names in added.items()}},
    }


def without_added_metadata(
    template: Mapping[str, JSON], ephemeral: Mapping[str, Mapping[str, str]] = NOTHING
) -> dict[str, JSON]:
    """The template of a ReplicaSet without what a controller has added: the hash labels, the rules of
    `with_anti_affinity`, and these `ephemeral` labels and annotations."""
    metadata: dict[str, JSON] = {key: one for key, one in (template.get("metadata") or {}).items() if one is not None}
    names = {
        "labels": {HASH_LABEL, DEPLOYMENT_HASH, *ephemeral.get("labels", ())},
        "annotations": ephemeral.get("annotations", ()),
    }
    for kind, added in names.items():
        if kind in metadata:
            metadata[kind] = {key: one for key, one in metadata[kind].items() if key not in added}
    return {**template, "metadata": metadata, "spec": _without_anti_affinity(template.get("spec") or {})}


def with_anti_affinity(
    template: Mapping[str, JSON], how: Mapping[str, JSON] | None, others: Collection[str]
) -> Mapping[str, JSON]:
    """The template with Argo's `antiAffinity`: its pods do not run (`requiredDuringSchedulingIgnoredDuringExecution`),
    or rather not (`preferred...`, with a weight), on a node that has a pod of these revisions."""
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
    """The anti-affinity rules of a template, as a merge patch that leaves these and no others."""
    affinity = (template.get("spec") or {}).get("affinity") or {}
    found = affinity.get("podAntiAffinity") or {}
    return {"spec": {"affinity": {"podAntiAffinity": {kind: found.get(kind) for kind in _KINDS}}}}


def _without_anti_affinity(spec: Mapping[str, JSON]) -> Mapping[str, JSON]:
    """Without the rules of `with_anti_affinity`, and without what they alone were in."""
    affinity = spec.get("affinity") or {}
    rules = affinity.get("podAntiAffinity") or {}
    own = {kind: [rule for rule in found or () if not _is_by_revision(rule)] for kind, found in rules.items()}
    if own == rules:
        return spec
    left = {kind: found for kind, found in own.items() if found}
    others = {key: value for key, value in affinity.items() if key != "podAntiAffinity"}
    affinity = {**others, "podAntiAffinity": left} if left else others
    bare = {key: value for key, value in spec.items() if key != "affinity"}
    return {**bare, "affinity": affinity} if affinity else bare


def _is_by_revision(rule: Mapping[str, JSON]) -> bool:
    selector = rule.get("podAffinityTerm", rule).get("labelSelector") or {}
    return any(one["key"] == HASH_LABEL for one in selector.get("matchExpressions") or ())


def _normalized(place: str, value: JSON) -> JSON:
    """What stands at a place, without what it would mean anyway."""
    if place in _VERBATIM:
        return value
    if isinstance(value, list):
        return [_normalized(place, one) for one in value]
    if place in _QUANTITIES and not isinstance(value, dict):
        return _quantity(value)
    if not isinstance(value, dict):
        return int(value) if isinstance(value, float) and value.is_integer() else value
    inside = place if place in _QUANTITIES else None
    found = {key: _normalized(inside or key, one) for key, one in value.items() if one is not None and one != []}
    if adjust := _ADJUSTED.get(place):
        adjust(found)
    defaults = _DEFAULTS.get(place, {})
    return {key: one for key, one in found.items() if key not in defaults or defaults[key] != one}


def _quantity(value: JSON) -> JSON:
    with suppress(UnitError):
        return format(quantity(value).normalize(), "f")
    return value


def _container(found: dict[str, Any]) -> None:
    image = str(found.get("image", "")).rpartition("/")[2]
    newest = "@" not in image and (":" not in image or image.endswith(":latest"))
    if found.get("imagePullPolicy") == ("Always" if newest else "IfNotPresent"):
        del found["imagePullPolicy"]


def _pod(found: dict[str, Any]) -> None:
    old = found.pop("serviceAccount", None)  # the API server keeps both names of this field
    if old:
        found.setdefault("serviceAccountName", old)


_ADJUSTED: Final[Mapping[str, Callable[[dict[str, Any]], None]]] = {
    "containers": _container,
    "initContainers": _container,
    "spec": _pod,
}

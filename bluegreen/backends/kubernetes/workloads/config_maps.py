"""Reads the ConfigMaps that a pod template names, says which of them are versioned, and names their copies.

A versioned ConfigMap is part of the revision. The revision's pods and hooks read an immutable copy of it, such as
`settings.bluegreen-3f2a91c0de`. The user's own object is called the original.
"""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import Collection, Mapping, Set
from contextlib import suppress
from typing import Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, server_message
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, PLAIN_NAME, Object, annotations_of
from bluegreen.backends.kubernetes.workloads.pod_template import template_text
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.core.spec.config_maps import application_of, checksums_in, config_maps_in, with_config_maps, with_mark

VERSIONED: Final = "bluegreen.dev/versioned"
"""The annotation with which a user says whether a ConfigMap is part of the revision."""
CONTENT: Final = ("data", "binaryData")
DIGEST: Final = "digest"
"""The key under which a cache keeps the digest of a ConfigMap, instead of its content."""
_ROOT_CERTIFICATES: Final = frozenset({"kube-root-ca.crt", "istio-ca-root-cert", "openshift-service-ca.crt"})
"""The cluster puts these into every namespace. A rollback must not bring back a certificate that was replaced."""
_COPY: Final = re.compile(r"(?P<original>.+)\.bluegreen-(?P<revision>[a-z0-9]+)")
_HASHED_NAME: Final = re.compile(
    r"""(?x) .+ - (?= [a-z0-9]{8,10} $) (
        [0-9a-f]+
        | [24-9bcdfghkmt]{10}       # Kustomize's alphabet, which may give no digit
        | .* \d .* \d .* [a-z] .*   # not a word with a version, such as postgres14
        | .* \d .* [a-z] .* \d .*
    )"""
)


def digest_of(config_map: Object) -> str:
    """Return a hash of a ConfigMap's content, which is the same for a manifest and for the object made from it."""
    if DIGEST in config_map:
        return str(config_map[DIGEST])
    data = {key: value or "" for key, value in (config_map.get("data") or {}).items()}
    binary = {key: "".join((value or "").split()) for key, value in (config_map.get("binaryData") or {}).items()}
    return hashlib.sha256(template_text({"data": data, "binaryData": binary}).encode()).hexdigest()[:16]


EMPTY: Final = digest_of({})
"""The digest that a missing optional ConfigMap has too, because pods cannot tell it from an empty one."""


def versioned_choice(config_map: Object) -> bool | None:
    """Return what a ConfigMap's annotation `VERSIONED` says, or None. Templates in Python write `True` and `False`."""
    value = annotations_of(config_map).get(VERSIONED)
    return {"true": True, "false": False}.get(value.lower()) if isinstance(value, str) else None


def is_versioned(config_map: Object, rollout: Rollout, template: Mapping[str, JSON]) -> bool:
    """Return True if the user has shown that a ConfigMap, which `template` names, belongs to the release."""
    if (choice := versioned_choice(config_map)) is not None:
        return choice
    name = config_map["metadata"]["name"]
    if name in _ROOT_CERTIFICATES:
        return False
    is_in_chart = bool(checksums_in(template)) and application_of(config_map) == rollout._application
    has_hashed_name = _HASHED_NAME.fullmatch(name) is not None
    return is_in_chart or has_hashed_name or bool(config_map.get("immutable"))


@frozen
class Originals:
    """The ConfigMaps that exist, by name. `unreadable` is the API server's refusal, if it has refused any."""

    objects: Mapping[str, Object] = field(factory=dict[str, Object], repr=False)
    digests: Mapping[str, str] = field(factory=dict[str, str])
    versioned: frozenset[str] = frozenset()
    unreadable: str = ""

    @staticmethod
    async def read(
        api: Api, rollout: Rollout, template: Mapping[str, JSON], names: Set[str], applied: Mapping[str, Object]
    ) -> Originals:
        """Read the ConfigMaps with these names. Those in `applied` replace the cluster's."""
        try:
            objects = await read_existing(api, rollout.namespace, names)
        except Forbidden as error:
            return Originals(unreadable=server_message(error))
        objects |= as_written(applied, objects)
        digests = {name: digest_of(obj) for name, obj in objects.items()}
        versioned = frozenset(name for name, obj in objects.items() if is_versioned(obj, rollout, template))
        return Originals(objects, digests, versioned)

    def digests_for(self, template: Mapping[str, JSON]) -> dict[str, str]:
        """Return the digest of each ConfigMap that the template's pods would read now, as far as that is known."""
        return {
            name: self.digests.get(name, EMPTY)
            for name, is_required in config_maps_in(template).items()
            if name in self.digests or not (is_required or self.unreadable)
        }


def manifest_config_maps(rollout: Rollout, template: Mapping[str, JSON]) -> dict[str, Object]:
    """Return the ConfigMaps of the rollout's manifest that `template` names."""
    names = config_maps_in(template)
    return {obj["metadata"]["name"]: obj for obj in rollout._config_maps if obj["metadata"]["name"] in names}


def as_written(declared: Mapping[str, Object], live: Mapping[str, Object]) -> dict[str, Object]:
    """Return the ConfigMaps of a manifest with their annotation: versioned, unless the file or the cluster opts out."""
    written = dict[str, Object]()
    for name, obj in declared.items():
        has_opted_out = name in live and versioned_choice(live[name]) is False
        annotations = {VERSIONED: "false" if has_opted_out else "true", **annotations_of(obj)}
        written[name] = {**obj, "metadata": {**obj["metadata"], "annotations": annotations}}
    return written


async def read_existing(api: Api, namespace: str, names: Collection[str]) -> dict[str, Object]:
    """Return those of the ConfigMaps that exist, by name."""

    async def read(name: str) -> Object | None:
        with suppress(NotFound):
            return await api.get(CONFIG_MAP, namespace, name)
        return None

    valid = [name for name in names if PLAIN_NAME.fullmatch(name) and "/" not in name]
    found = await asyncio.gather(*map(read, valid)) if valid else []
    return {name: obj for name, obj in zip(valid, found, strict=True) if obj is not None}


def copy_name(original: str, revision: RevisionId) -> str:
    """Return the name of a revision's copy of a ConfigMap."""
    return f"{original}.bluegreen-{revision}"


def revision_of_copy(name: str) -> RevisionId | None:
    """Return the revision that a ConfigMap is a copy for, or None if it is no copy."""
    return RevisionId(match["revision"]) if (match := _COPY.fullmatch(name)) else None


def with_copies(template: Mapping[str, JSON], revision: RevisionId, copied: Collection[str]) -> Mapping[str, JSON]:
    """Return the pod template with the revision's copy in place of each original in `copied`."""
    return with_config_maps(template, lambda name: copy_name(name, revision) if name in copied else name)


def with_originals(template: Mapping[str, JSON]) -> Mapping[str, JSON]:
    """Return the pod template without what names a revision: its copies, and the mark of an `undo`."""
    plain = with_config_maps(template, lambda name: match["original"] if (match := _COPY.fullmatch(name)) else name)
    return with_mark(plain, "")

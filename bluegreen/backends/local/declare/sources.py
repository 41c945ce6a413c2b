"""Finds the values of Secrets and ConfigMaps: in a directory, among the manifest's objects, or in stored copies."""

from __future__ import annotations

import base64
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.backends.local.runtime.env_sources import SECRET, Inputs, ObjectReference
from bluegreen.backends.local.secrets import DirectorySecrets, SecretNotFound, read_reference
from bluegreen.backends.local.state.declarations import SecretCopies
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import PermanentBackendError
from bluegreen.io.paths import is_dir
from bluegreen.ports import Secrets

DEFAULT_DIRECTORY: Final = "secrets"
"""The name of the secrets directory next to the manifest, which is used if no other is given."""


@frozen
class SecretSources:
    """The places where one process finds a rollout's secrets. Implements `Secrets`, for hooks, metrics and routers.

    `own` is the source that this process was given, and `objects` are the objects of its manifest.
    """

    copies: SecretCopies
    rollout: Rollout
    own: Secrets | None = None
    objects: Sequence[JSON] = field(default=(), repr=False)

    async def read(self, name: str, key: str) -> str:
        reference = ObjectReference(SECRET, name, key)
        missing: SecretNotFound | None = None
        for source in self._readers():
            try:
                return await source.read(name, key)
            except SecretNotFound as error:
                missing = missing or error
        # The copy comes first, because another process may have applied a later manifest.
        values = in_copy(self.copies.applied().inputs, reference) or self.in_manifest(reference)
        if not values:
            raise missing or not_found(reference, None)
        return values[key]

    async def _read_all(self, name: str) -> Mapping[str, str]:
        """Return a Secret of this process's own source. The values from every other source have a copy."""
        values = await read_reference(self.own, ObjectReference(SECRET, name)) if self.own else None
        return values or {}

    def _copied_values(self) -> set[str]:
        return self.copies.secret_values()

    def _readers(self) -> Iterator[Secrets]:
        if self.own is not None:
            yield self.own
        yield from filter(None, [self.remembered() or self.beside_manifest()])

    def beside_manifest(self) -> DirectorySecrets | None:
        """Return the secrets directory next to the manifest, if it exists."""
        folder = self.rollout.policy.local.folder
        return _directory(Path(folder, DEFAULT_DIRECTORY)) if folder else None

    def remembered(self) -> DirectorySecrets | None:
        """Return the secrets directory with which the rollout was last applied, if it still exists."""
        directory = self.copies.applied().directory
        return _directory(Path(directory)) if directory else None

    async def find(self, reference: ObjectReference, source: Secrets | None) -> Mapping[str, str] | None:
        """Return the values from `source` or from the manifest, or None. It is an error if both have them."""
        declared = self.in_manifest(reference)
        stored = await read_reference(source, reference) if source and reference.kind == SECRET else None
        if declared is not None and stored is not None:
            message = f"{reference.id} is both in the manifest and in the secrets directory"
            raise PermanentBackendError(message, remedy="remove one of them")
        return stored if declared is None else declared

    def in_manifest(self, reference: ObjectReference) -> Mapping[str, str] | None:
        """Return the values from the manifest's own Secret or ConfigMap, or None if it lacks the object or the key."""
        found = [obj for obj in self.objects if self._is_target(obj, reference)]
        if len(found) > 1:
            message = f"the manifest has {len(found)} objects of kind {reference.kind} named {reference.name}"
            raise PermanentBackendError(message, remedy="remove or rename all but one")
        return _select(_data(found[0], reference), reference) if found else None

    def _is_target(self, obj: JSON, reference: ObjectReference) -> bool:
        metadata = obj.get("metadata")
        if (obj.get("apiVersion"), obj.get("kind")) != ("v1", reference.kind) or not isinstance(metadata, Mapping):
            return False
        namespace = self.rollout.namespace
        return (metadata.get("name"), metadata.get("namespace") or namespace) == (reference.name, namespace)


def in_copy(inputs: Inputs, reference: ObjectReference) -> Mapping[str, str] | None:
    """Return the values of a reference from a stored copy, or None."""
    whole = inputs.get(evolve(reference, key="").id, {})
    return inputs.get(reference.id, _select(whole, reference) if reference.key else None)


def not_found(reference: ObjectReference, source: Secrets | None) -> PermanentBackendError:
    """Return the error for a reference that cannot be resolved."""
    if reference.kind != SECRET:
        return PermanentBackendError(f"{reference.id} not found", remedy="add it to the manifest's files")
    if isinstance(source, DirectorySecrets):
        return source._not_found(reference.name, reference.key)
    message = f"secret {reference.id.partition(' ')[2]} is needed, but no secrets directory is set"
    remedy = f"create {DEFAULT_DIRECTORY}/{reference.name}.env next to the manifest, or pass --secrets DIRECTORY"
    return PermanentBackendError(message, remedy=f"{remedy} (secrets_dir= in Python)")


def _directory(path: Path) -> DirectorySecrets | None:
    with suppress(OSError):
        return DirectorySecrets(path) if is_dir(path) else None
    return None


def _select(values: Mapping[str, str], reference: ObjectReference) -> Mapping[str, str] | None:
    if not reference.key:
        return values
    return {reference.key: values[reference.key]} if reference.key in values else None


def _data(obj: JSON, reference: ObjectReference) -> dict[str, str]:
    """Return the wanted keys of a Secret or ConfigMap. No error quotes a value."""
    values: dict[str, str] = {}
    for section in ("data", "stringData") if reference.kind == SECRET else ("data",):
        entries = obj.get(section) or {}
        place = f"{section} of {reference.kind} {reference.name}"
        if not isinstance(entries, Mapping):
            raise PermanentBackendError(f"{place} is not a mapping", remedy="write KEY: value")
        for key, value in (_select(entries, reference) or {}).items():
            if not isinstance(value, str | None):
                raise PermanentBackendError(f"{key} in {place} is not a string", remedy="put the value in quotes")
            is_encoded = (reference.kind, section) == (SECRET, "data")
            values[key] = _decoded(value or "", f"{key} in {place}") if is_encoded else value or ""
    return values


def _decoded(text: str, place: str) -> str:
    with suppress(ValueError):
        return base64.b64decode("".join(text.split()), validate=True).decode()
    raise PermanentBackendError(f"{place} is not base64-encoded UTF-8 text", remedy="put plain text under stringData")

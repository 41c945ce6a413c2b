"""Collects the values of the Secrets and ConfigMaps that a revision and its rollout refer to."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from attrs import field, frozen

from bluegreen.backends.local.declare.sources import SecretSources, in_copy, not_found
from bluegreen.backends.local.runtime.env_sources import SECRET, Inputs, ObjectReference
from bluegreen.backends.local.secrets import DirectorySecrets
from bluegreen.backends.local.state.declarations import AppliedSecrets
from bluegreen.core.spec import SecretKeyRef
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports import Secrets
from bluegreen.ports.secret_references import rollout_secrets

VALUE_MAX_BYTES: Final = 128_000
"""The maximum size of a value. Linux allows 128 KiB for one environment variable, including its name."""


@frozen
class RevisionInputs:
    """The values that are copied for a revision, and the IDs of the references that the supervisor reads itself."""

    values: Inputs = field(factory=dict[str, Mapping[str, str]], repr=False)
    external: tuple[str, ...] = ()


def source_for_apply(sources: SecretSources) -> Secrets | None:
    """Return the source from which applying a rollout reads its Secrets."""
    if given := sources.own or sources.beside_manifest():
        return given
    return None if sources.copies.supervisor_has_secrets() else sources.remembered()


async def collect(
    references: Sequence[ObjectReference], sources: SecretSources, previous: RevisionInputs, *, applied: bool
) -> RevisionInputs:
    """Resolve a revision's references. Raises `PermanentBackendError` if a required one is missing.

    If the rollout is `applied`, the values are read again. `previous`, the inputs of the revision declared before, then
    supplies only Secrets, and only if there is no secrets directory. Any other change, such as a new image, keeps the
    previous values, unless this process was given its own source.
    """
    source = source_for_apply(sources) if applied else sources.own
    supervisor_reads = source is None and sources.copies.supervisor_has_secrets()
    values: dict[str, Mapping[str, str]] = {}
    external: list[str] = []
    for reference in references:
        is_secret = reference.kind == SECRET
        found = await sources.find(reference, source)
        if found is None and (not applied or (is_secret and source is None and not supervisor_reads)):
            found = in_copy(previous.values, reference)
        if found is not None:
            values[reference.id] = _checked(found, reference)
        elif is_secret and source is None and (supervisor_reads or (not applied and reference.id in previous.external)):
            external.append(reference.id)
        elif not reference.optional:
            raise not_found(reference, source)
    return RevisionInputs(values, tuple(external))


async def collect_applied(sources: SecretSources, of_pod: Sequence[ObjectReference] = ()) -> AppliedSecrets:
    """Return the secrets directory and the values that later commands need for hooks, metrics and routers.

    Values from a source other than a directory are not copied. A secret that cannot be read is reported when it is
    checked or used.
    """
    before = AppliedSecrets()
    with suppress(PermanentBackendError):
        before = sources.copies.applied()
    source = source_for_apply(sources)
    directory = source if isinstance(source, DirectorySecrets) else None
    keeps_copies = source is None and not sources.copies.supervisor_has_secrets()
    values: dict[str, Mapping[str, str]] = {}
    for secret in rollout_secrets(sources.rollout):
        reference = ObjectReference(SECRET, secret.name, secret.key)
        with suppress(BackendError):
            found = sources.in_manifest(reference)
            if found is None and directory is not None:
                found = {secret.key: await directory.read(secret.name, secret.key)}
            if found := found or (in_copy(before.inputs, reference) if keeps_copies else None):
                values[reference.id] = found
    in_directory = tuple(one.id for one in of_pod if directory and sources.in_manifest(one) is None)
    return AppliedSecrets(str(directory._directory) if directory else before.directory, values, in_directory)


async def check_applied(sources: SecretSources, secrets: Iterable[SecretKeyRef]) -> None:
    """Raise `BackendError` if one of the secrets could not be read once the rollout is applied.

    An earlier copy or directory does not count if applying replaces it.
    """
    kept = (await collect_applied(sources)).inputs
    for secret in secrets:
        reference = ObjectReference(SECRET, secret.name, secret.key)
        if reference.id not in kept and sources.in_manifest(reference) is None:
            if (source := source_for_apply(sources)) is None:
                raise not_found(reference, None)
            await source.read(secret.name, secret.key)


def _checked(values: Mapping[str, str], reference: ObjectReference) -> Mapping[str, str]:
    for key, value in values.items():
        place = f"the key {key!r} of {reference.kind} {reference.name}"
        if not key or "=" in key or "\0" in key:
            raise PermanentBackendError(f"{place} is not a valid variable name", remedy="rename it")
        if "\0" in value or len(value.encode(errors="replace")) > VALUE_MAX_BYTES:
            message = f"{place} cannot be an environment variable"
            raise PermanentBackendError(message, remedy=f"use at most {VALUE_MAX_BYTES} bytes, and no NUL character")
    return values

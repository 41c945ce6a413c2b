"""Reads secrets just before they are used."""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.spec import SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Backend


async def secrets_of(backend: Backend, wanted: Mapping[str, SecretKeyRef]) -> dict[str, str]:
    """Read the secrets that the arguments in `wanted` refer to, for substitution into a metric query or a hook.

    The values are keyed by placeholder name (`args.NAME`). Raises `PermanentBackendError` if the backend has no secret
    store. Errors from the store propagate.
    """
    if not wanted:
        return {}
    if backend.secrets is None:
        names = ", ".join(f"{ref.name}/{ref.key}" for ref in wanted.values())
        remedy = "pass --secrets DIRECTORY, or use the Kubernetes backend, which reads Secrets"
        raise PermanentBackendError(
            f"cannot read the secret {names}: no source of secrets is configured", remedy=remedy
        )
    return {f"args.{name}": await backend.secrets.read(ref.name, ref.key) for name, ref in wanted.items()}

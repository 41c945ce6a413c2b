"""Lets a metric provider read only the secrets that its metric references, and tracks their values for masking."""

from __future__ import annotations

from collections.abc import Collection
from contextvars import ContextVar
from typing import Final

from attrs import frozen

from bluegreen.core.spec import SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Secrets


@frozen
class _Scope:
    """The secrets that one measurement may read, their source, and the values read so far, which the engine masks."""

    source: Secrets | None
    named: Collection[SecretKeyRef]
    values: dict[str, str]


_SCOPE: Final[ContextVar[_Scope | None]] = ContextVar("bluegreen_metric_secrets", default=None)


def allow_secrets(source: Secrets | None, named: Collection[SecretKeyRef], values: dict[str, str]) -> None:
    """Allow the current asyncio task and its children to read the `named` secrets from the secret store `source`.

    Each value that is read is added to `values`, so that the engine can mask it in results and errors.
    """
    _SCOPE.set(_Scope(source, named, values))


class ProviderSecrets:
    """The object through which a metric provider reads secrets, such as an API token.

    By default it reads from the secret store of the engine that is taking the measurement, and allows only the secrets
    that the metric references. A program may pass its own secret reader as `own`. All reads then go to that reader, and
    any secret is allowed.
    """

    def __init__(self, own: Secrets | None = None) -> None:
        self._own = own

    async def read(self, name: str, key: str) -> str:
        scope = _SCOPE.get()
        source = self._own or (scope.source if scope else None)
        if source is None:
            message = f"a metric provider needs the secret {name}/{key}, but no source of secrets is configured"
            raise PermanentBackendError(
                message, remedy="pass --secrets DIRECTORY, or use the Kubernetes backend, which reads Secrets"
            )
        if scope and self._own is None and SecretKeyRef(name, key) not in scope.named:
            remedy = "add secretKeyRef: {name: NAME, key: KEY} to the metric's query"
            raise PermanentBackendError(f"the metric does not reference the secret {name}/{key}", remedy=remedy)
        value = await source.read(name, key)
        if scope:
            scope.values[f"{name}/{key}={value}"] = (
                value  # keyed by value, so a rotated secret's old value stays masked
            )
        return value

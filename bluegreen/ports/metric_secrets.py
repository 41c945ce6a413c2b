"""How a metric provider reads secrets: only those that its metric names, each masked in whatever comes back."""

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
    """What one measurement may read, from where, and what was read: the engine masks these values."""

    source: Secrets | None
    named: Collection[SecretKeyRef]
    values: dict[str, str]


_SCOPE: Final[ContextVar[_Scope | None]] = ContextVar("bluegreen_metric_secrets", default=None)


def allow_secrets(source: Secrets | None, named: Collection[SecretKeyRef], values: dict[str, str]) -> None:
    """Lets this task, and those that it starts, read these secrets. Each value that is read is added to `values`."""
    _SCOPE.set(_Scope(source, named, values))


class ProviderSecrets:
    """The `secrets` of a provider's context. Keeps the `Secrets` port.

    Reads from the backend of the engine that measures, and only what the metric names. `own` is a reader that a program
    gave its provider: it is asked instead, for whatever it has.
    """

    def __init__(self, own: Secrets | None = None) -> None:
        self._own = own

    async def read(self, name: str, key: str) -> str:
        scope = _SCOPE.get()
        source = self._own or (scope.source if scope else None)
        if source is None:
            message = f"a metric provider needs the secret {name}/{key}, and there is nowhere to read it"
            raise PermanentBackendError(message, remedy="give --secrets DIRECTORY, or a backend that has secrets")
        if scope and self._own is None and SecretKeyRef(name, key) not in scope.named:
            remedy = "write secretKeyRef: {name: NAME, key: KEY} into its query"
            raise PermanentBackendError(f"the metric does not name the secret {name}/{key}", remedy=remedy)
        value = await source.read(name, key)
        if scope:
            scope.values[f"{name}/{key}={value}"] = value  # beside the one from before it was changed
        return value

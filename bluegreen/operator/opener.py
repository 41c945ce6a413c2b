"""Opens the backends that `Engines(backend=)` names."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from bluegreen.core.spec import BlueGreen, Rollout
from bluegreen.errors import CommandError, SpecError
from bluegreen.ports import Backend
from bluegreen.ports.functions import signature_of

log = logging.getLogger("bluegreen")

type Connect = Callable[..., AbstractAsyncContextManager[Backend]]


class BackendOpener:
    """Opens backends with a function like the built-in `connect` ones. It need not take `owner` and `drive`."""

    def __init__(
        self,
        connect: Connect,
        may_exist: Callable[[str, str], bool] | None = None,
        compare: Callable[[Rollout], Awaitable[None]] | None = None,
    ) -> None:
        self.compare = compare
        """Warns of what a rollout declares, but `apply` does not update."""
        self._may_exist = may_exist
        """Tells by name and namespace whether anything is stored, for a backend that creates state when it opens."""
        self._connect = connect
        self._takes_owner = _accepts(connect, "owner")
        self._read_only = {"drive": False} if "drive" in signature_of(connect).parameters else {}

    def open(self, rollout: Rollout, owner: object, **options: object) -> AbstractAsyncContextManager[Backend]:
        """Return the context manager of the rollout's backend."""
        owned = {"owner": owner} if self._takes_owner and owner is not None else {}
        return self._connect(rollout, **owned, **options)

    async def stored(self, name: str, namespace: str, owner: object, rollout: Rollout | None) -> Rollout | None:
        """Return the stored rollout, or None. `rollout` may be invalid. Raises if another owner has the record."""
        if self._may_exist is not None and not self._may_exist(name, namespace):
            return None
        if rollout is not None:
            with suppress(SpecError):
                return await self._load(rollout, owner)
        return await self._load(Rollout(name, BlueGreen(active_service="unused"), namespace=namespace), owner)

    async def _load(self, rollout: Rollout, owner: object) -> Rollout | None:
        async with self.open(rollout, owner, **self._read_only) as backend:
            return (await backend.records.load()).rollout


def _accepts(connect: Connect, name: str) -> bool:
    parameters = signature_of(connect).parameters.values()
    return any(parameter.name == name or parameter.kind is parameter.VAR_KEYWORD for parameter in parameters)


async def opener_for(backend: object, options: dict[str, Any], closing: AsyncExitStack) -> BackendOpener:
    """Return the opener for `backend`. Raises `CommandError` for an option that it would ignore."""
    given = {name: value for name, value in options.items() if value is not None}
    may_exist = None
    compare = None
    if backend == "local":
        from bluegreen.backends import local  # each backend needs its own extra

        backend = local.connect
        may_exist = partial(_has_local_state, given.get("state_dir"))
    if not callable(backend) or isinstance(backend, AbstractAsyncContextManager):
        from bluegreen.backends import kubernetes
        from bluegreen.client.comparison.services import warn_of_services

        if backend == "kubernetes":
            opening = kubernetes.connection(context=given.pop("context", None), client=given.pop("client", None))
            backend = await closing.enter_async_context(opening)
        if not isinstance(backend, kubernetes.Connection):
            shown = repr(backend) if isinstance(backend, str) else f"of type {type(backend).__name__}"
            remedy = "use 'kubernetes', 'local', an open Connection, or a function such as memory.connect"
            raise CommandError(f"unknown backend {shown}: {remedy}")
        compare = partial(warn_of_services, backend.api, objects=(), warn=log.warning)
        backend = partial(kubernetes.backend_for, opened=backend)
    for name in given:
        if not _accepts(backend, name):
            raise CommandError(f"{name} does not apply to this backend: omit it, or pass another backend")
    return BackendOpener(partial(backend, **given), may_exist, compare)


def _has_local_state(state_dir: Path | str | None, name: str, namespace: str) -> bool:
    from bluegreen.backends.local.state.state_dir import has_state, place

    return has_state(place(state_dir, name, namespace))

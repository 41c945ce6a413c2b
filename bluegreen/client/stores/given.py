"""A store for a `Backend` that the caller has opened, such as a custom backend or one in memory."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, nullcontext

from bluegreen.client.stores.base import PrintedLine, RolloutHandle, RolloutStore
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError
from bluegreen.ports import Backend, Stored


class GivenBackendStore(RolloutStore):
    """The one rollout of an open backend. The caller's process always reconciles it."""

    backend = "custom"
    where = "the given backend"

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self.check = self.check_around = _no_problems

    async def all(self) -> list[RolloutHandle]:
        rollout = (await self._backend.records.load()).rollout
        return [self.handle_for(rollout)] if rollout else []

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        return GivenBackendRollout(rollout, self._backend)


class GivenBackendRollout(RolloutHandle):
    """The rollout of an open backend. Logs and deletion are left to the backend's owner."""

    def __init__(self, rollout: Rollout, backend: Backend) -> None:
        self.plain = rollout.name
        self.namespace = rollout.namespace
        self._backend = backend

    async def stored(self) -> Stored:
        return await self._backend.records.load()

    def connect(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        return nullcontext(self._backend)

    def connect_as_driver(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        return nullcontext(self._backend)

    async def exists(self) -> bool:
        return True

    async def driver(self) -> None:
        return None

    async def check_secrets(self, rollout: Rollout) -> None:
        """Check nothing: the backend reads its secrets when it needs them."""

    async def delete(self) -> None:
        raise CommandError("a rollout on a given backend is deleted through that backend")

    def logs(self, *_arguments: object, follow: bool) -> AsyncIterator[PrintedLine]:
        raise CommandError("the logs of a given backend are read through that backend")


def _no_problems(*_arguments: object) -> tuple[tuple[()], tuple[()]]:
    return (), ()

"""The Leases of a cluster in memory, and lines to them that are slow, or cut, or forget to answer."""

from __future__ import annotations

import asyncio
import copy
import random
from collections.abc import AsyncGenerator, Callable
from typing import Any, Final, cast

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.client.transport import TIMEOUT_S
from bluegreen.errors import BackendError, Conflict

NAMESPACE: Final = "bluegreen"


class Server:
    """Keeps objects by namespace and name. Each write has a version, and names the one that it replaces."""

    def __init__(self) -> None:
        self.leases: dict[tuple[str, str], Any] = {}
        self.happened: list[tuple[int, str, Object]] = []
        self.news = asyncio.Event()
        """Is set for a moment whenever something happens."""
        self._away = False
        self._version = 0

    @property
    def away(self) -> bool:
        """Nobody reaches it, and watches break off."""
        return self._away

    @away.setter
    def away(self, away: bool) -> None:
        self._away = away
        self._ring()

    @property
    def version(self) -> str:
        """Of the last write."""
        return str(self._version)

    def write(self, namespace: str, name: str, body: Any) -> Object:
        """A merge patch, or a new object."""
        found = self.leases.get((namespace, name))
        asked = body["metadata"].get("resourceVersion")
        if asked and not found:
            raise NotFound(name)
        if found and not asked:
            raise AlreadyExists(name)
        if found and asked != found["metadata"]["resourceVersion"]:
            raise Conflict(name)
        return self.edit(namespace, name, body)

    def edit(self, namespace: str, name: str, body: Any) -> Object:
        """As a person does it: whatever was there."""
        self._version += 1
        made = _merged(self.leases.get((namespace, name), {}), body)
        made["metadata"] |= {"namespace": namespace, "name": name, "resourceVersion": self.version}
        self.leases[namespace, name] = made
        self.happened.append((self._version, "MODIFIED", made))
        self._ring()
        return cast(Object, made)

    def delete(self, namespace: str, name: str) -> None:
        """Deletes it, if it is there."""
        if found := self.leases.pop((namespace, name), None):
            self._version += 1
            gone = _merged(found, {"metadata": {"resourceVersion": self.version}})
            self.happened.append((self._version, "DELETED", gone))
            self._ring()

    def backup(self) -> Any:
        """Return a snapshot of the stored state, like an etcd backup."""
        return copy.deepcopy((self.leases, self.happened, self._version))

    def restore(self, backup: Any) -> None:
        """Return to a backup. Versions go backwards, and open watches stay silent."""
        self.leases, self.happened, self._version = backup

    def _ring(self) -> None:
        self.news.set()
        self.news.clear()


class Line:
    """One process's way to the server; it has the part of `Api` that an elector uses."""

    def __init__(self, server: Server, chance: random.Random) -> None:
        self._server, self._chance = server, chance
        self.slow_s = 0.01
        """A call takes as long at most on its way, and so does the answer."""
        self.admission_s = 0.0
        """A write waits so long before it is applied, as it does for a dead admission webhook."""
        self.cut = False
        """Nothing comes through, and watches that are open hear nothing for ever."""
        self.mute = False
        """What is asked is done, and never answered."""

    @property
    def api(self) -> Api:
        """For who wants an `Api`."""
        return cast(Api, self)

    async def get(self, _: Kind, namespace: str, name: str) -> Object:
        """One Lease."""

        def read() -> Object:
            if found := self._server.leases.get((namespace, name)):
                return cast(Object, found)
            raise NotFound(name)

        return await self._call(read)

    async def list(self, _: Kind, namespace: str, *, fields: str) -> tuple[list[Object], str]:
        """All of a name."""
        server = self._server

        def read() -> tuple[list[Object], str]:
            return [one for key, one in server.leases.items() if _matches(key, namespace, fields)], server.version

        return await self._call(read)

    async def create(self, _: Kind, namespace: str, body: Any) -> Object:
        """A new one."""
        await asyncio.sleep(self.admission_s)
        return await self._call(lambda: self._server.write(namespace, body["metadata"]["name"], body))

    async def patch(self, _: Kind, namespace: str, name: str, body: Any) -> Object:
        """Compare and swap."""
        await asyncio.sleep(self.admission_s)
        return await self._call(lambda: self._server.write(namespace, name, body))

    async def watch(self, _: Kind, namespace: str, version: str, *, fields: str) -> AsyncGenerator[tuple[str, Object]]:
        """What happens after a version."""
        seen = int(version)
        while True:
            while self._server.happened and self._server.happened[-1][0] > seen:
                await asyncio.sleep(self._chance.uniform(0, self.slow_s))
                if self.cut:
                    await asyncio.sleep(10**6)
                number, what, one = next(one for one in self._server.happened if one[0] > seen)
                seen = number
                if _matches((one["metadata"]["namespace"], one["metadata"]["name"]), namespace, fields):
                    yield what, copy.deepcopy(one)
            if self._server.away:
                raise BackendError("the server went away")
            await self._server.news.wait()

    async def _call[T](self, do: Callable[[], T]) -> T:
        """What is on its way arrives, whether the caller still waits for it or not."""
        if self.cut or self._server.away:
            await asyncio.sleep(0.01)
            raise BackendError("the server cannot be reached")

        async def carried() -> T | BackendError:
            await asyncio.sleep(self._chance.uniform(0, self.slow_s))
            try:
                return copy.deepcopy(do())
            except BackendError as refused:
                return refused

        answer = await asyncio.shield(asyncio.create_task(carried()))
        if self.mute:
            await asyncio.sleep(TIMEOUT_S)
            raise BackendError("the server does not answer")
        await asyncio.sleep(self._chance.uniform(0, self.slow_s))
        if isinstance(answer, BackendError):
            raise answer
        return answer


def _matches(key: tuple[str, str], namespace: str, fields: str) -> bool:
    return fields == f"metadata.name={key[1]}" and namespace in ("", key[0])


def _merged(old: Any, change: Any) -> Any:
    if not isinstance(old, dict) or not isinstance(change, dict):
        return copy.deepcopy(change)
    new = {**old, **{key: _merged(old.get(key), value) for key, value in change.items()}}
    return {key: value for key, value in new.items() if value is not None}

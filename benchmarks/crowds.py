"""Many objects of a cluster at a time: writing them, and waiting until all are as they should be."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import aclosing, suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists
from bluegreen.backends.kubernetes.client.kinds import Kind
from bluegreen.errors import BackendError, PermanentBackendError

AT_A_TIME: Final = 10
"""So many calls does a small API server answer in time."""


async def by_turns(of: Iterable[Awaitable[object]]) -> float:
    """Does all of it, a part at a time. Seconds that it took."""
    free = asyncio.Semaphore(AT_A_TIME)
    began = time.monotonic()

    async def one(what: Awaitable[object]) -> None:
        async with free:
            await what

    await asyncio.gather(*map(one, of))
    return time.monotonic() - began


async def insist(ask: Callable[[], Awaitable[object]]) -> None:
    """Asks until it is granted: a server that is this busy may not answer in time, and may have done it even so."""
    while True:
        try:
            await ask()
        except (AlreadyExists, PermanentBackendError) as error:
            if isinstance(error, AlreadyExists):
                return
            raise
        except BackendError:
            await asyncio.sleep(1)
        else:
            return


async def all_are(api: Api, kind: Kind, namespace: str, holds: Callable[[Any], bool]) -> None:
    """Returns when this holds of all objects of a kind. It is told of changes: asking for all of them again and again
    would take the server's time from whoever is measured."""
    while True:
        with suppress(BackendError):  # a server that is this busy may not answer in time
            found, version = await api.list(kind, namespace, keep=lambda one: (one["metadata"]["name"], holds(one)))
            left = {name for name, fine in found if not fine}
            if not left:
                return
            async with aclosing(api.watch(kind, namespace, version)) as changes:
                async for what, one in changes:
                    if what != "BOOKMARK":
                        (left.discard if holds(one) else left.add)(one["metadata"]["name"])
                    if not left:
                        return

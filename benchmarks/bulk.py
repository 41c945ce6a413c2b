"""Helpers to write many Kubernetes objects concurrently, and to wait until all of them reach a state."""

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

CONCURRENCY: Final = 10
"""The number of concurrent requests that a small API server can answer in time."""


async def run_limited(calls: Iterable[Awaitable[object]]) -> float:
    """Await all calls, at most `CONCURRENCY` at a time, and return the elapsed seconds."""
    free = asyncio.Semaphore(CONCURRENCY)
    began = time.monotonic()

    async def run(call: Awaitable[object]) -> None:
        async with free:
            await call

    await asyncio.gather(*map(run, calls))
    return time.monotonic() - began


async def with_retries(request: Callable[[], Awaitable[object]]) -> None:
    """Retry a request until it succeeds or fails permanently.

    An overloaded server may time out and still apply the request, so `AlreadyExists` counts as success.
    """
    while True:
        try:
            await request()
        except (AlreadyExists, PermanentBackendError) as error:
            if isinstance(error, AlreadyExists):
                return
            raise
        except BackendError:
            await asyncio.sleep(1)
        else:
            return


async def wait_until_all(api: Api, kind: Kind, namespace: str, holds: Callable[[Any], bool]) -> None:
    """Wait until `holds` is true for every object of a kind in the namespace.

    This uses a watch, because repeated list requests would slow down the controller that is being measured.
    """
    while True:
        with suppress(BackendError):  # An overloaded server may time out.
            states, version = await api.list(kind, namespace, keep=lambda item: (item["metadata"]["name"], holds(item)))
            left = {name for name, fine in states if not fine}
            if not left:
                return
            async with aclosing(api.watch(kind, namespace, version)) as changes:
                async for event_type, item in changes:
                    if event_type != "BOOKMARK":
                        (left.discard if holds(item) else left.add)(item["metadata"]["name"])
                    if not left:
                        return

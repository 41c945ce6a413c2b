"""Waiting between two steps: until something changes, the engine is woken, or time is up."""

from __future__ import annotations

import asyncio
from typing import TypeGuard

from bluegreen.ports import Backend, Watched


def watched(port: object) -> TypeGuard[Watched]:
    """Whether the adapter can tell when another look may differ."""
    return callable(getattr(port, "changed", None))  # `isinstance` says the same, ten times as slowly


async def wait_for_change(backend: Backend | None, wake: asyncio.Event, seconds: float) -> None:
    """Returns after so many seconds, once `wake` is set, or when a port says that another look may differ.

    `wake` is cleared when it ends the wait; if set at any other time, it ends the next one. A port that cannot watch,
    or whose watch fails, is polled instead; with no backend, all of them are.
    """

    async def woken() -> None:
        await wake.wait()
        wake.clear()

    ports = (backend.workloads, backend.records, *backend.routers) if backend else ()
    waits = [asyncio.ensure_future(woken())]
    waits += [asyncio.ensure_future(port.changed()) for port in ports if watched(port)]
    left = set(waits)
    deadline = asyncio.get_running_loop().time() + seconds
    try:
        while left:
            time_left = max(deadline - asyncio.get_running_loop().time(), 0.0)
            done, left = await asyncio.wait(left, timeout=time_left, return_when=asyncio.FIRST_COMPLETED)
            if not done or any(task.exception() is None for task in done):
                return
    finally:
        for task in waits:
            task.cancel()
        await asyncio.gather(*waits, return_exceptions=True)

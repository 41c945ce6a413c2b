"""Waits between two steps until something changes, the engine is woken, or a timeout expires."""

from __future__ import annotations

import asyncio
from typing import TypeGuard

from bluegreen.ports import Backend, Watched


def watched(port: object) -> TypeGuard[Watched]:
    """Return True if the adapter can report changes, that is, if it implements `Watched`."""
    return callable(getattr(port, "changed", None))  # equivalent to `isinstance`, and ten times faster


async def wait_for_change(backend: Backend | None, wake: asyncio.Event, seconds: float) -> None:
    """Wait until `seconds` have elapsed, the event `wake` is set, or an adapter reports a possible change.

    If `wake` ends the wait, it is cleared. If it is set while nobody is waiting, the next call returns at once. Changes
    in an adapter that cannot be watched, or whose watch fails, are noticed only after the timeout. If `backend` is
    None, no adapter is watched.
    """

    async def woken() -> None:
        await wake.wait()
        wake.clear()

    ports = (backend.workloads, backend.records, *backend.routers) if backend else ()
    waits = [asyncio.ensure_future(woken())]
    waits += [asyncio.ensure_future(port.changed()) for port in ports if watched(port)]
    pending = set(waits)
    deadline = asyncio.get_running_loop().time() + seconds
    try:
        while pending:
            time_left = max(deadline - asyncio.get_running_loop().time(), 0.0)
            done, pending = await asyncio.wait(pending, timeout=time_left, return_when=asyncio.FIRST_COMPLETED)
            if not done or any(task.exception() is None for task in done):
                return
    finally:
        for task in waits:
            task.cancel()
        await asyncio.gather(*waits, return_exceptions=True)

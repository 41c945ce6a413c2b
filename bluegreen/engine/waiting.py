"""Lets the engine sleep between two reconcile steps, until something changes, it is woken, or a timeout expires."""

from __future__ import annotations

import asyncio
import math

from bluegreen.ports import Backend
from bluegreen.ports.abilities import RarelyPolledRouter, has_ability, is_watched


def resync_s(backend: Backend) -> float | None:
    """Return the seconds between the steps of an engine that has no timer pending, or None for the usual interval."""
    intervals = [router.resync_s if has_ability(router, RarelyPolledRouter) else 0.0 for router in backend.routers]
    return min(intervals, default=0.0) or None


async def wait_for_change(
    backend: Backend | None, wake: asyncio.Event, seconds: float, unwatched_s: float = math.inf
) -> None:
    """Wait until `seconds` have elapsed, the event `wake` is set, or a component of `backend` reports a change.

    If `wake` ends the wait, it is cleared. If `wake` is already set, the call returns at once.

    A reported change may be a false alarm. Changes in a component that cannot be watched, or whose watch fails, are
    noticed only after the timeout. Once a watch has failed, the wait lasts at most `unwatched_s` more seconds. If
    `backend` is None, nothing is watched.
    """

    async def woken() -> None:
        await wake.wait()
        wake.clear()

    readers = (backend._calendars, backend._dependencies) if backend else ()
    ports = (backend.workloads, backend.records, *backend.routers, *readers) if backend else ()
    waits = [asyncio.ensure_future(woken())]
    waits += [asyncio.ensure_future(port.changed()) for port in ports if is_watched(port)]
    pending = set(waits)
    deadline = asyncio.get_running_loop().time() + seconds
    try:
        while pending:
            time_left = max(deadline - asyncio.get_running_loop().time(), 0.0)
            done, pending = await asyncio.wait(pending, timeout=time_left, return_when=asyncio.FIRST_COMPLETED)
            if not done or any(task.exception() is None for task in done):
                return
            deadline = min(deadline, asyncio.get_running_loop().time() + unwatched_s)
    finally:
        for task in waits:
            task.cancel()
        await asyncio.gather(*waits, return_exceptions=True)

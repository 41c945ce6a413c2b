"""Protects work that a cancellation must not cut short."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from contextlib import suppress


async def run_to_completion(work: Awaitable[object]) -> None:
    """Await `work`, and delay any cancellation until it has ended. `asyncio.shield` alone would leave it running."""
    running = asyncio.ensure_future(work)
    try:
        await asyncio.shield(running)
    finally:
        while not running.done():
            with suppress(asyncio.CancelledError):  # the first one is raised afterwards
                await asyncio.wait([running])

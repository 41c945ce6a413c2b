"""AnalysisRuns that no Rollout has made, on a simulated API server: what takes hours, or the right moment."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN
from bluegreen.controller.controller import Controller
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.life import Process
from tests.controller.simulated.server import Server

LATER = {"name": "up", "initialDelay": "10h", "provider": {"web": {"url": "http://shop/"}}}


def play(scene: Callable[[Server], Awaitable[Any]]) -> Any:
    """Plays a scene beside a controller."""

    async def main() -> Any:
        server = Server()
        process = Process.start(server)
        found = await scene(server)
        await process.kill()
        return found

    return virtual_time.run(main())


def make(server: Server) -> None:
    """A run that measures nothing for ten hours."""
    server.create(ANALYSIS_RUN, "default", {"metadata": {"name": "now"}, "spec": {"metrics": [LATER]}})


def test_a_run_that_is_deleted_and_made_again_begins_anew() -> None:
    async def scene(server: Server) -> tuple[str, str]:
        make(server)
        await asyncio.sleep(3600)
        server.delete(ANALYSIS_RUN, "default", "now")
        make(server)
        await asyncio.sleep(60)
        one = server.get(ANALYSIS_RUN, "default", "now")
        return one["metadata"]["creationTimestamp"], one["status"]["startedAt"]

    born, began = play(scene)
    assert began == born


def test_what_keeps_a_run_from_being_minded_is_told_of_it() -> None:
    told = list[tuple[str, str]]()

    async def main() -> None:
        server = Server()
        make(server)
        api = SimulatedApi(server)
        heard = lambda one, event: told.append((one["kind"], str(event.error)))  # noqa: E731
        async with Informers(api) as caches:
            controller = Controller(Connection(api, caches), on_event=heard)
            async with controller.watching():
                await asyncio.sleep(1)
                server.away = True
                leading = asyncio.create_task(controller.lead())
                await asyncio.sleep(1)
                leading.cancel()
                await asyncio.wait([leading])

    virtual_time.run(main())
    assert set(told) == {("AnalysisRun", "the API server does not answer")}


def test_a_run_at_rest_is_not_written() -> None:
    async def scene(server: Server) -> tuple[int, int]:
        make(server)
        await asyncio.sleep(60)
        before = server.version
        await asyncio.sleep(3600 * 8)
        return before, server.version

    before, after = play(scene)
    assert before == after

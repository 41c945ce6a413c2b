"""A week of fifty rollouts, in virtual time: people release, promote and abort, and the machines under it all fail."""

from __future__ import annotations

import asyncio
import gc
import os
from random import Random
from typing import Final

import pytest

from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Server

DAYS: Final = float(os.environ.get("BLUEGREEN_DAYS", "0.17"))
"""`BLUEGREEN_DAYS=7` is the week; a part of it is in the ordinary tests."""
ROLLOUTS: Final = 50
HOUR_S: Final = 3600.0

pytestmark = [pytest.mark.property, pytest.mark.search, pytest.mark.timeout(3000)]


async def live(server: Server, team: Team, chance: Random, hours: int) -> list[int]:
    """Something happens every minute or two; each hour something fails. The number of objects in memory, each hour."""
    process, sizes = Process.start(server), list[int]()
    for _ in range(hours):
        ends_s = asyncio.get_running_loop().time() + HOUR_S
        while asyncio.get_running_loop().time() < ends_s:
            await asyncio.sleep(chance.expovariate(1 / 90))
            team.act()
        process = await _fail(server, process, chance)
        gc.collect()
        sizes.append(len(gc.get_objects()))
    await asyncio.sleep(HOUR_S)
    for name in team.names:
        team.mend(name)
    await asyncio.sleep(600)
    for name in team.names:
        team.promote(name)
    await asyncio.sleep(HOUR_S)
    await process.kill()
    return sizes


async def _fail(server: Server, process: Process, chance: Random) -> Process:
    """The API server is away for a minute, or the controller is killed, or another one leads beside it for a while."""
    match chance.choice(["away", "kill", "twin"]):
        case "away":
            server.away = True
            server.ring()
            await asyncio.sleep(60)
            server.away = False
            return process
        case "kill":
            await process.kill()
            await asyncio.sleep(5)
            return Process.start(server)
        case _:
            another = Process.start(server)
            await asyncio.sleep(120)
            await process.kill()
            return another


@pytest.mark.nightly
@pytest.mark.parametrize("seed", [1])
def test_fifty_rollouts_live_on_whatever_people_and_machines_do(seed: int) -> None:
    async def main() -> tuple[Team, list[int]]:
        server, chance = Server(), Random(seed)
        team = Team(server, chance, ROLLOUTS)
        return team, await live(server, team, chance, int(24 * DAYS))

    team, sizes = virtual_time.run(main())
    assert team.dark == []
    phases = {name: team.rollout(name)["status"]["phase"] for name in team.names}
    assert {name: phase for name, phase in phases.items() if phase != "Healthy"} == {}
    wrong = {name for name in team.names if team.shows(name) != team.rollout(name)["status"]["currentPodHash"]}
    assert wrong == set()
    assert sizes[-1] < 1.2 * max(sizes[: len(sizes) // 2])

"""Rollouts that are scaled to zero, as whole environments are at night: they cost nothing, and start as they should."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Server

HOUR_S = 3600
NAME = "shop-0"


def night(live: Callable[[Server, Team], Awaitable[None]]) -> None:
    """Has a team live through this, with a controller."""

    async def main() -> None:
        server = Server()
        team = Team(server, Random(0), 1)
        process = Process.start(server)
        team.change(NAME, {"spec": {"strategy": {"blueGreen": {"autoPromotionEnabled": True}}}})
        await live(server, team)
        await process.kill()

    virtual_time.run(main())


def test_the_api_server_is_not_asked_about_them() -> None:
    async def live(server: Server, team: Team) -> None:
        await asyncio.sleep(HOUR_S)
        team.change(NAME, {"spec": {"replicas": 0}})
        await asyncio.sleep(60)
        before = server.calls
        await asyncio.sleep(HOUR_S)
        assert server.calls == before

    night(live)


def test_a_controller_that_starts_knows_them_from_what_it_lists(monkeypatch: pytest.MonkeyPatch) -> None:
    async def live(server: Server, team: Team) -> None:
        await asyncio.sleep(HOUR_S)
        team.change(NAME, {"spec": {"replicas": 0}})
        await asyncio.sleep(60)
        answer, asked = server.answer, list[ApiRequest]()

        def heard(ask: ApiRequest) -> Any:
            asked.append(ask)
            return answer(ask)

        monkeypatch.setattr(server, "answer", heard)
        another = Process.start(server)
        await asyncio.sleep(60)
        await another.kill()
        assert asked
        assert not [ask for ask in asked if ask.namespace], "all that there is was listed, for all of them"

    night(live)


def test_what_was_released_meanwhile_goes_live_when_they_wake() -> None:
    async def live(server: Server, team: Team) -> None:
        team.change(NAME, {"spec": {"replicas": 0, "progressDeadlineAbort": True}})
        await asyncio.sleep(HOUR_S)
        team.mend(NAME)
        await asyncio.sleep(HOUR_S)
        assert team.rollout(NAME)["status"]["phase"] == "Healthy"
        team.change(NAME, {"spec": {"replicas": 2}})
        await asyncio.sleep(60)
        status = team.rollout(NAME)["status"]
        assert (status["phase"], status["availableReplicas"]) == ("Healthy", 2)
        assert team.shows(NAME) == status["stableRS"] == status["currentPodHash"]

    night(live)

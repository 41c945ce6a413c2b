"""What the controller's calendars cost, and how current they are, with a simulated API server."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from typing import Any

from bluegreen.backends.kubernetes.client.kinds import RELEASE_CALENDAR, Kind
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.client.stores.calendars import FREEZE, freeze_object
from tests.controller.simulated.play import NAME, Play, play
from tests.controller.simulated.server import Refusal


def freeze(play: Play) -> None:
    play.server.create(RELEASE_CALENDAR, "", freeze_object(None, "outage", None))


async def release(play: Play) -> None:
    play.team.release(NAME)
    await asyncio.sleep(10)
    play.team.promote(NAME)
    await asyncio.sleep(10)


def test_a_freeze_costs_one_request_while_rollouts_are_idle_and_its_end_wakes_a_waiting_one() -> None:
    async def scene(play: Play) -> None:
        await asyncio.sleep(60)
        calls = play.process.api.calls
        freeze(play)
        await asyncio.sleep(5)
        assert play.process.api.calls == calls + 1
        await release(play)
        assert "(outage)" in play.status("message")
        play.server.delete(RELEASE_CALENDAR, "", FREEZE)
        await asyncio.sleep(1)
        assert "(outage)" not in (play.status("message") or "")

    play(scene)


def test_a_freeze_that_the_watch_has_not_delivered_holds_the_switch() -> None:
    async def scene(play: Play) -> None:
        watch = play.server.watch

        async def stalled(kind: Kind, version: str, *, labels: str = "") -> AsyncGenerator[Any]:
            async for event in watch(kind, version, labels=labels):
                if kind != RELEASE_CALENDAR:
                    yield event

        play.server.watch = stalled
        await play.restart()
        live = play.team.shows(NAME)
        play.team.release(NAME)
        await asyncio.sleep(10)
        freeze(play)
        play.team.promote(NAME)
        await asyncio.sleep(60)
        assert play.team.shows(NAME) == live
        assert "(outage)" in play.status("message")

    play(scene)


def test_a_promotion_waits_while_the_calendars_fail_and_continues_afterwards() -> None:
    async def scene(play: Play) -> None:
        answer = play.server.answer

        def failing(ask: ApiRequest) -> Any:
            if ask.kind == RELEASE_CALENDAR:
                raise Refusal(500, "storage error")
            return answer(ask)

        live = play.team.shows(NAME)
        play.server.answer = failing
        await release(play)
        assert play.team.shows(NAME) == live
        assert "storage error" in play.status("message")
        play.server.answer = answer
        await asyncio.sleep(3)
        assert play.team.shows(NAME) != live

    play(scene)


def test_a_held_rollout_shows_that_the_calendar_has_a_rewritten_date() -> None:
    async def scene(play: Play) -> None:
        window = {"kind": "deny", "to": "2090-01-02T00:00:00Z", "timeZone": "Europe/Berlin"}
        play.server.create(RELEASE_CALENDAR, "", {"metadata": {"name": "year-end"}, "spec": {"windows": [window]}})
        await release(play)
        assert '"2090-01-02"' in play.status("message")

    play(scene)

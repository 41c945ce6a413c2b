"""What no client waits for is written once releases have had their turn, and in any case."""

from __future__ import annotations

import asyncio
from collections import Counter

import pytest

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT
from bluegreen.controller.observability.event_recorder import EventRecorder
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.reconcilers.rollout.write_pace import COUNTS_S, YIELD_S, WritePace
from bluegreen.controller.runtime.workqueue import WorkQueue
from bluegreen.engine.clock import Clock
from bluegreen.testing import virtual_time
from tests.controller.argo.test_argo_annotations import NAME, notes, play
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Server
from tests.support.waiting import until

REVISION = "rollout.argoproj.io/revision"


@pytest.mark.parametrize("busy_s", [0, 4, 1000])
def test_annotations_wait_while_the_queue_is_behind_but_no_release_does_and_not_for_ever(
    monkeypatch: pytest.MonkeyPatch, busy_s: float
) -> None:
    until_s = [0.0]
    monkeypatch.setattr(WorkQueue, "is_behind", lambda _: asyncio.get_running_loop().time() < until_s[0])

    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        old, now = team.shows(NAME), asyncio.get_running_loop().time
        until_s[0] = now() + (busy_s and 1000)
        team.release(NAME)
        await until(lambda: team.rollout(NAME)["status"]["stableRS"] != old, every_s=0.1)
        assert team.rollout(NAME)["status"]["phase"] == "Healthy"
        until_s[0] = now() + busy_s
        await asyncio.sleep(3)
        assert notes(server, ROLLOUT, NAME)[REVISION] == ("1" if busy_s else "2")
        await asyncio.sleep(min(busy_s, YIELD_S) + COUNTS_S - 2)
        assert notes(server, ROLLOUT, NAME)[REVISION] == "2"
        assert "scale-down-deadline" in notes(server, REPLICA_SET, f"{NAME}-{old}")

    play(scene)


def test_a_write_that_yields_is_asked_about_seldom_and_no_later_than_it_is_due() -> None:
    async def run() -> list[float]:
        pace, waits_s = WritePace(Clock(), busy=lambda: True), list[float]()
        pace.yields()
        await asyncio.sleep(1)
        while pace.yields():
            waits_s.append(pace.again_s)
            await asyncio.sleep(waits_s[-1])
        return waits_s

    assert virtual_time.run(run()) == pytest.approx([YIELD_S / 2, YIELD_S / 2 - 1])


def test_events_are_written_fifty_a_second_one_after_the_other() -> None:
    seconds = Counter[int]()

    class Listener:
        async def create(self, *_: object) -> None:
            seconds[round(asyncio.get_running_loop().time())] += 1

    async def run() -> None:
        async with EventRecorder(Listener()) as recorder:
            for number in range(120):
                about = {"metadata": {"namespace": "shop", "name": "shop", "uid": "1"}}
                recorder.record(about, RolloutEvent(f"Reason{number}", "it happened"))
            await asyncio.sleep(10)

    virtual_time.run(run())
    assert seconds == {0: 50, 1: 50, 2: 20}

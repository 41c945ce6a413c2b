"""What no client waits for is written once releases have had their turn, and in any case."""

from __future__ import annotations

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT
from bluegreen.controller.observability.event_recorder import EventRecorder
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.reconcilers.rollout.write_pace import COUNTS_S
from bluegreen.controller.runtime.workqueue import YIELD_S, WorkQueue
from bluegreen.errors import BackendError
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


def test_a_new_generation_that_changes_no_record_is_observed_at_once() -> None:
    async def scene(server: Server, team: Team, process: Process) -> None:
        await asyncio.sleep(30)
        team.change(NAME, {"spec": {"progressDeadlineSeconds": 700}})
        await asyncio.sleep(1)
        rollout = team.rollout(NAME)
        assert rollout["status"]["observedGeneration"] == str(rollout["metadata"]["generation"])

    play(scene)


@pytest.mark.parametrize(
    ("response_s", "error", "expected"), [(0.004, None, 250), (0.1, None, 10), (0, BackendError, 50), (0, NotFound, 50)]
)
def test_events_are_written_in_order_at_the_pace_of_the_api_server(response_s, error, expected) -> None:
    sent = []

    class Listener:
        async def create(self, _kind, _namespace, body) -> None:
            sent.append(body["reason"])
            await asyncio.sleep(response_s)
            if error:
                raise error("refused")

    async def run() -> None:
        async with EventRecorder(Listener()) as recorder:
            for number in range(500):
                about = {"metadata": {"namespace": "shop", "name": "shop", "uid": "1"}}
                recorder.record(about, RolloutEvent(f"Reason{number}", "it happened"))
            await asyncio.sleep(0.999)
            assert sent == [f"Reason{number}" for number in range(expected)]

    virtual_time.run(run())

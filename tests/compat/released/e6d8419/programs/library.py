"""Programs that drive a rollout, as the released manual taught them."""

from datetime import datetime

from attrs import evolve, frozen
from bluegreen.backends.layers import Layer

from bluegreen import Engine, Healthy, Paused, commands, load, metrics
from bluegreen.backends import memory
from bluegreen.engine.events import Transition
from bluegreen.gates import Answer, CannotSay, OnDeadline, Release, Stage, Yes
from bluegreen.metrics.function import Function
from bluegreen.ports import NoData
from bluegreen.testing import virtual_time

SHOP = load("minimal.yaml")


@frozen
class OfficeHours:
    name: str = "office-hours"
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        if 0 <= now.hour < 24:
            return Yes("somebody is there")
        return CannotSay("nobody is there to watch")


def test_a_release_with_a_gate_a_metric_and_an_observer():
    async def error_rate(query):
        return 0.0 if query["revision"] else NoData()

    async def release():
        rollout = evolve(SHOP, gates=(OfficeHours(),))
        phases = []

        def watch(event):
            if isinstance(event, Transition):
                phases.append(event)

        async with (
            memory.connect(rollout) as backend,
            metrics.connect(rollout, backend.workloads, own={"function": Function({"error_rate": error_rate})}) as own,
            Engine(rollout, evolve(backend, metrics=own), observers=[watch]) as engine,
        ):
            await engine.wait_for(Healthy)
            await engine.change(commands.pause)
            await engine.change(commands.resume)
            revision = await engine.apply(rollout.with_image("shop:v2"))
            await engine.wait_for(Paused, timeout_s=3600)
            await engine.promote(revision, by="ann")
            assert (await engine.wait_for(Healthy, timeout_s=3600)).revision == revision
        assert phases

    virtual_time.run(release())


def test_a_router_is_made_from_a_layer():
    assert Layer("edge", SHOP, {"url": "http://127.0.0.1:1"}).name == "edge"

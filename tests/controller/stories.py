"""Releases that go one way or another, and what is told of each: to people, and in the metrics of a controller."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Iterable, Mapping
from contextlib import suppress
from functools import cache
from types import SimpleNamespace
from typing import Any, Final

from attrs import evolve

from bluegreen import Engine, Healthy, Paused, Rollout
from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    OWN_ROLLOUT,
    ROLLOUT,
    Kind,
    Object,
)
from bluegreen.backends.memory import World, backend_for
from bluegreen.controller.manager import ControllerObserver
from bluegreen.controller.observability.metrics import ControllerMetrics
from bluegreen.controller.observability.rollout_events import RolloutEvent, RolloutTracker
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.controller.runtime.workqueue import WorkQueue, WorkTiming
from bluegreen.core.gates import No, Stage
from bluegreen.core.spec import Analysis, Metric, OnFailure
from bluegreen.engine.events import Event
from bluegreen.errors import RolloutDegraded
from bluegreen.ports import NoData
from bluegreen.testing import virtual_time
from tests.support.worlds import Says, rollout

type Play = Callable[[Engine, World], Coroutine[Any, Any, None]]


class Heard:
    """Everything that a story says, and the engine's events."""

    def __init__(self) -> None:
        self.tracker = RolloutTracker()
        self.events: list[Event] = []
        self.said: list[RolloutEvent] = []

    def __call__(self, event: Event) -> None:
        self.events.append(event)
        self.said += self.tracker.on_event(event)

    @property
    def reasons(self) -> list[str]:
        """The reasons, in order."""
        return [one.reason for one in self.said]


class Errors:
    """A provider whose answer for the first deployment does not matter, since nobody asks for it."""

    def __init__(self, rate: Any) -> None:
        self.rate = rate

    async def measure(self, query: Mapping[str, Any]) -> Any:
        """The share of requests that failed."""
        if isinstance(self.rate, Exception):
            raise self.rate
        return self.rate


KINDS: Final = (ROLLOUT, OWN_ROLLOUT, ANALYSIS_RUN, ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE)


class Telling:
    """A controller that minds these objects, and what it tells."""

    def __init__(self, *rollouts: Object, runs: Iterable[Object] = (), templates: Iterable[Object] = ()) -> None:
        self.queue, self.leads = WorkQueue[str](), True
        self.argo = SimpleNamespace(at_work=lambda: self.left)
        self.left: list[str] = []
        """The namespaces that are left to Argo's controller."""
        self.metrics = ControllerMetrics()
        self.observer = ControllerObserver(self.metrics)
        self.stores = {kind: Informer(kind, lambda *_: None) for kind in KINDS}
        self.has(*rollouts)
        self.has(*runs, kind=ANALYSIS_RUN)
        self.has(*templates, kind=ANALYSIS_TEMPLATE)

    def has(self, *objects: Object, kind: Kind = ROLLOUT) -> None:
        """These are all objects of this kind now."""
        store = self.stores[kind]
        store.listed([store.kept(one) for one in objects], "")

    def managed_objects(self, *kinds: Kind) -> Iterable[CachedObject]:
        """What there is."""
        return [one for kind in kinds for one in self.stores[kind].everywhere()]

    def heard(self, event: Event, name: str = "shop") -> None:
        """An engine tells something of this Rollout."""
        self.observer.on_event({"metadata": {"namespace": "default", "name": name, "uid": name}}, event)

    def turned(self, name: str, *, took_s: float = 0.02, failed: bool = False) -> None:
        """This Rollout has had its turn."""
        error = ValueError("no") if failed else None
        self.observer.on_reconciled(ObjectKey(ROLLOUT, "default", name), WorkTiming(0.0, took_s, None), error)

    async def page(self) -> bytes:
        """What Prometheus is told."""
        return await self.metrics.page(self)


def declared(name: str = "shop", *, reason: str = "NewReplicaSetAvailable", **status: Any) -> dict[str, Any]:
    """A Rollout object whose condition `Progressing` has this reason."""
    condition = {"type": "Progressing", "status": status.pop("holds", "True"), "reason": reason}
    spec = {"replicas": 3, "strategy": {"blueGreen": {"activeService": "shop"}}}
    return {
        "metadata": {"namespace": "default", "name": name},
        "spec": spec,
        "status": {"conditions": [condition], **status},
    }


@cache
def story(scene: str) -> Heard:
    """What is told in one of the `SCENES`."""
    return played(*SCENES[scene])


def played(start: Rollout, play: Play, rate: Any = 0.01) -> Heard:
    """What is told while `play` does what it does, from the first deployment's end on."""
    heard, world = Heard(), World(start, ready_after_s=2)

    async def run() -> None:
        backend = backend_for(world, metrics={"numbers": Errors(rate)})
        async with Engine(start, backend, observers=[heard]) as engine:
            await engine.wait_for(Healthy)
            heard.said.clear()
            heard.events.clear()
            await play(engine, world)

    virtual_time.run(run())
    return heard


async def release(engine: Engine, _: World) -> None:
    """A new image, and whatever comes of it in ten minutes."""
    await engine.apply(engine.rollout.with_image("v2"))
    with suppress(RolloutDegraded, TimeoutError):
        await engine.wait_for(Healthy, timeout_s=100)
    await asyncio.sleep(600)


async def promoted(engine: Engine, _: World) -> None:
    """A release that ann promotes."""
    revision = await engine.apply(engine.rollout.with_image("v2"))
    await engine.wait_for(Paused)
    await asyncio.sleep(1000)
    await engine.promote(revision, by="ann")
    await engine.wait_for(Healthy)


async def given_up(engine: Engine, _: World) -> None:
    """A release that ann takes back when it is live, and bob tries again."""
    revision = await engine.apply(engine.rollout.with_image("v2"))
    await engine.wait_for(Healthy)
    await engine.abort(revision, by="ann", why="too slow")
    await asyncio.sleep(100)
    await engine.retry(revision, by="bob")
    await engine.wait_for(Healthy)


async def refused(engine: Engine, world: World) -> None:
    """A release in a world that refuses this and that for a while."""
    for call in ("workloads ensure", "layer edge point", "workloads retire"):
        world.refuse(call, 5)
    await release(engine, world)


async def never_ready(engine: Engine, world: World) -> None:
    """A release whose replicas do not become ready."""
    world.ready_after_s = 10_000
    await release(engine, world)


PLAIN: Final = rollout()
MANUAL: Final = rollout(auto_promotion_enabled=False)
MEASURED: Final = rollout(
    pre_promotion_analysis=Analysis((Metric("errors", "numbers", {"of": "errors"}, "result < 0.05"),))
)
CHECKED: Final = rollout(gates=(Says("smoke", No("5 of 9 failed"), stage=Stage.POST_PROMOTION),))
FREEZING: Final = evolve(CHECKED, policy=evolve(CHECKED.policy, on_failure=OnFailure.FREEZE))
SCENES: Final[Mapping[str, tuple[Any, ...]]] = {
    "an ordinary release": (PLAIN, release),
    "somebody promotes": (MANUAL, promoted),
    "given up and tried again": (PLAIN, given_up),
    "measured and good": (MEASURED, release),
    "measured and bad": (MEASURED, release, 0.5),
    "measured in vain": (MEASURED, release, ValueError("no such table")),
    "measured without a verdict": (MEASURED, release, NoData()),
    "turned down when it is live": (CHECKED, release),
    "turned down and frozen": (FREEZING, release),
    "refused by the world": (PLAIN, refused),
    "never ready": (PLAIN, never_ready),
}
"""A rollout, what is done, and what is measured."""

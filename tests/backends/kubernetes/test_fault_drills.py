"""Fault drills on the real API server: whatever it does, a release finishes, and live traffic always has somebody."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import Degraded, Engine, Healthy, RevisionId, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.actions import Point
from bluegreen.core.snapshot import Slot
from bluegreen.engine.events import Event, Failed
from bluegreen.errors import BackendError, Conflict, WaitTimedOut
from tests.backends.kubernetes.fault_proxy import Faults, Trouble, faulty
from tests.backends.kubernetes.witness import SOON_S, expose, version, witness
from tests.cluster.cluster import Cluster
from tests.support.drill import no_time_limits
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]

LASTS_S = 2.0
"""A trouble goes on for so long, unless the release is through before."""

TROUBLES = {
    "slow, and watches too old, as an event says": Trouble(slow_s=0.2, stale="event"),
    "every second write refused": Trouble(conflict_every=2),
    "too busy": Trouble(busy_s=1),
    "errors, and answers that are lost": Trouble(error_every=4, reset_every=5),
    "watches too old": Trouble(stale="status"),
    "watches half open": Trouble(deaf=True),
}


async def insist(engine: Engine, rollout: Rollout) -> RevisionId:
    """Applies it again and again until that is granted, as a person does."""
    return await until(lambda: engine.apply(rollout), within_s=SOON_S, every_s=0.2, ignoring=(BackendError,))


@asynccontextmanager
async def disturbed(faults: Faults, rollout: Rollout) -> AsyncGenerator[Engine]:
    """An engine whose only way to the cluster leads through the faults."""
    async with (
        kubernetes.connect(rollout, kubeconfig=str(faults.kubeconfig)) as backend,
        Engine(rollout, backend) as engine,
    ):
        yield engine


@pytest.mark.nightly
async def test_a_release_gets_through_every_trouble_with_the_server(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    await expose(api, namespace)
    async with (
        witness(cluster.kubeconfig, namespace) as seen,
        faulty(cluster.kubeconfig, tmp_path) as faults,
        disturbed(faults, version(namespace, 1)) as engine,
    ):
        released = [await engine.apply(version(namespace, 1))]
        await engine.wait_for(Healthy, timeout_s=SOON_S)
        for number, (name, trouble) in enumerate(TROUBLES.items(), 2):
            seen.note(f"the server has trouble: {name}")
            faults.trouble = trouble
            faults.cut_watches()
            applying = asyncio.create_task(insist(engine, version(namespace, number)))
            await asyncio.wait([applying], timeout=LASTS_S)
            with suppress(WaitTimedOut):
                await engine.wait_for(Healthy, timeout_s=LASTS_S)
            faults.trouble = Trouble()
            seen.note("the server is well again")
            released.append(await applying)
            await engine.wait_for(Healthy, timeout_s=SOON_S)

        seen.note("the token expires")
        faults.expire()
        applying = asyncio.create_task(insist(engine, version(namespace, 20)))
        await asyncio.sleep(1)
        faults.log_in()
        released.append(await applying)
        await engine.wait_for(Healthy, timeout_s=SOON_S)
    assert seen.led == released


class Stalling(ServiceRouter):
    """A layer of an engine whose process stalls when it is about to write live traffic, until it is woken."""

    def __init__(self, api: Api, caches: Informers, rollout: Rollout) -> None:
        super().__init__(api, caches, RouterContext("service", rollout))
        self.stalled, self.woken = asyncio.Event(), asyncio.Event()

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        """Writes when it is woken."""
        if slot is Slot.ACTIVE:
            self.stalled.set()
            await self.woken.wait()
        await super().point(slot, revision, if_version=if_version)


async def test_a_write_that_comes_after_the_abort_is_refused_and_two_engines_at_once_finish(
    cluster: Cluster, api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    first, second, third = (version(namespace, number) for number in (1, 2, 3))
    refused = asyncio.Event()

    def hear(event: Event) -> None:
        match event:
            case Failed(action=Point(slot=Slot.ACTIVE), error=Conflict()):
                refused.set()
            case _:
                pass

    async with AsyncExitStack() as stack:
        stack.enter_context(no_time_limits())
        seen = await stack.enter_async_context(witness(cluster.kubeconfig, namespace))
        one, other = [
            await stack.enter_async_context(kubernetes.backend_for(first, Connection(api, caches))) for _ in range(2)
        ]
        layer = Stalling(api, caches, first)
        async with Engine(first, one) as engine:
            released = [await engine.apply(first)]
            await engine.wait_for(Healthy, timeout_s=SOON_S)

        late = await stack.enter_async_context(Engine(first, evolve(other, routers=(layer,)), observers=[hear]))
        given_up = await late.apply(second)
        await asyncio.wait_for(layer.stalled.wait(), SOON_S)
        seen.note("an engine stalls with its write in hand, and another one takes over")
        await Engine(first, one).abort(given_up, by="ann")
        engine = await stack.enter_async_context(Engine(first, one))

        async def over() -> bool:
            record = (await one.records.load()).record
            return record is not None and isinstance(record.phase, Degraded) and not record.outstanding

        await until(over, within_s=SOON_S)
        seen.note("the stalled engine wakes")
        layer.woken.set()
        await asyncio.wait_for(refused.wait(), SOON_S)
        assert (await one.routers[0].observe()).active == released[0]

        released.append(await engine.apply(third))
        for each in (engine, late):
            await each.wait_for(Healthy, timeout_s=SOON_S)
    assert seen.led == released

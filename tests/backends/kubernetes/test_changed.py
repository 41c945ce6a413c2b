"""What wakes an engine: each adapter's `changed` returns for what matters to it, and for nothing else."""

import asyncio

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    DEPLOYMENT,
    DESTINATION_RULE,
    HASH_LABEL,
    REPLICA_SET,
    ROLLOUT_LABEL,
    SERVICE,
    VIRTUAL_SERVICE,
)
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.record import Record
from bluegreen.core.spec import WorkloadRef
from bluegreen.testing.virtual_time import run
from tests.backends.kubernetes import shop
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server

ROLLOUT = shop.rollout("default")
ROOT = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
ROUTES = {"http": [{"route": [{"destination": {"host": "shop-all"}}]}]}
TEMPLATE = {"metadata": {"labels": {HASH_LABEL: "abc", "app": "shop"}}, "spec": {}}


def make(server, kind, name, labels=None, **parts):
    """A new object."""
    server.create(kind, "default", {"metadata": {"name": name, "labels": labels or {}}, **parts})


def touch(server, kind, name, **metadata):
    """Changes an object in a way that means nothing."""
    metadata = metadata or {"annotations": {"touched": str(server.version)}}
    server.patch(kind, "default", name, {"metadata": metadata})


async def wakes(look, server, mine, others):
    """`changed` returns soon after each change in `mine`, whenever it was called, and after none in `others`."""
    await (await look()).changed()  # the first list wakes everybody: what they saw may be gone without a trace
    await asyncio.sleep(1)
    for one in mine:
        for before_it_waits in (False, True):
            adapter = await look()
            if before_it_waits:
                touch(server, *one)
            waiting = asyncio.create_task(adapter.changed())
            await asyncio.sleep(1)
            assert waiting.done() is before_it_waits
            if not before_it_waits:
                touch(server, *one)
            async with asyncio.timeout(1):
                await waiting
        adapter = await look()
        touch(server, *one)
        await look()  # somebody else, who does not tell whoever waits
        async with asyncio.timeout(1):
            await adapter.changed()
    adapter = await look()
    waiting = asyncio.create_task(adapter.changed())
    for one in others:
        await asyncio.sleep(1)
        touch(server, *one)
    await asyncio.sleep(1)
    assert not waiting.done()
    waiting.cancel()


def test_replicasets_and_the_workload_with_the_template():
    async def main():
        server = Server()
        for name, rollout in (("shop-abc", "shop"), ("cart-abc", "cart")):
            spec = {"replicas": 0, "selector": {}, "template": TEMPLATE}
            make(server, REPLICA_SET, name, {ROLLOUT_LABEL: rollout}, spec=spec)
        for name in ("shop", "cart"):
            make(server, DEPLOYMENT, name, spec={"replicas": 0, "template": TEMPLATE})
        api = SimulatedApi(server)
        rollout = evolve(ROLLOUT, template={}, workload_ref=WorkloadRef("shop", "Deployment"))
        async with Informers(api) as caches:
            sets = ReplicaSets(api, caches, rollout, drives=False)

            async def look():
                await sets.observe(rollout)
                return sets

            mine = [(REPLICA_SET, "shop-abc"), (DEPLOYMENT, "shop")]
            await wakes(look, server, mine, [(REPLICA_SET, "cart-abc"), (DEPLOYMENT, "cart")])
            waiting = asyncio.create_task((await look()).changed())
            await asyncio.sleep(1)
            touch(server, REPLICA_SET, "shop-abc", labels={ROLLOUT_LABEL: None})
            async with asyncio.timeout(1):
                await waiting

    run(main())


def test_the_services_of_a_rollout():
    async def main():
        server = Server()
        for name in ("shop", "shop-preview", "cart"):
            make(server, SERVICE, name, spec=ROOT)
        api = SimulatedApi(server)
        async with Informers(api) as caches:
            router = ServiceRouter(api, caches, RouterContext("service", ROLLOUT, {}))

            async def look():
                await router.observe()
                return router

            await wakes(look, server, [(SERVICE, "shop"), (SERVICE, "shop-preview")], [(SERVICE, "cart")])

    run(main())


@pytest.mark.parametrize(
    ("reached_by", "mine", "other"),
    [
        ({"destinationRule": {"name": "shop"}}, (DESTINATION_RULE, "shop"), (DESTINATION_RULE, "cart")),
        ({"rootService": "shop-all"}, (SERVICE, "shop-all-abc"), (SERVICE, "cart")),
    ],
)
def test_the_routes_and_what_they_lead_to(reached_by, mine, other):
    async def main():
        server = Server()
        for name in ("shop", "cart"):
            make(server, VIRTUAL_SERVICE, name, spec=ROUTES)
            make(server, DESTINATION_RULE, name, spec={"host": "shop-all"})
        make(server, SERVICE, "shop-all", spec=ROOT)
        make(server, SERVICE, "cart", spec=ROOT)
        make(server, SERVICE, "shop-all-abc", {ROLLOUT_LABEL: "shop", HASH_LABEL: "abc"}, spec=ROOT)
        api = SimulatedApi(server)
        async with Informers(api) as caches:
            router = IstioRouter(
                api, caches, RouterContext("mesh", ROLLOUT, {"virtualService": {"name": "shop"}, **reached_by})
            )

            async def look():
                await router.observe()
                return router

            await wakes(look, server, [(VIRTUAL_SERVICE, "shop"), mine], [(VIRTUAL_SERVICE, "cart"), other])

    run(main())


def test_the_record_that_another_process_has_saved():
    async def main():
        server = Server()
        make(server, CONFIG_MAP, "cart")
        api = SimulatedApi(server)
        async with Informers(api) as caches:
            records = ConfigMapRecords(api, caches, "shop", "default")
            await records.save(Record.new(server.now()), None, if_version=(await records.load()).version)

            async def look():
                await records.load()
                return records

            await wakes(look, server, [(CONFIG_MAP, "bluegreen-shop")], [(CONFIG_MAP, "cart")])

    run(main())

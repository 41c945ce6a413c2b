"""The controller and a program without it mark their Services, and leave those of the other alone."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from attrs import evolve

from bluegreen import Engine
from bluegreen.backends import kubernetes, memory
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    OWN_ROLLOUT,
    REPLICA_SET,
    ROLLOUT,
    SERVICE,
    annotations_of,
)
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK, NO_MARK, OWN_MARK
from bluegreen.backends.kubernetes.services import creatable_fields
from bluegreen.core.record import Healthy
from bluegreen.core.spec import BlueGreen, Rollout
from bluegreen.errors import SpecError
from tests.controller.reconcilers.test_changed_services import add_service
from tests.controller.reconcilers.test_route_cleanup import pointed, seen
from tests.controller.reconcilers.test_service_cleanup import INTERNAL, NAME, layered, play
from tests.controller.simulated.api import SimulatedApi

LABELS = {"app": "cart"}
TEMPLATE = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "cart", "image": "cart:v1"}]}}
CART = Rollout("cart", BlueGreen("cart"), namespace=NAME, template=TEMPLATE)


def marks(cluster, name):
    return {key: value for key, value in annotations_of(cluster.service(name)).items() if key in NO_MARK}


def set_mark(cluster, name, key, value, kind=SERVICE):
    cluster.server.patch(kind, NAME, name, {"metadata": {"annotations": {**NO_MARK, key: value}}})


def expose_cart(cluster):
    cluster.server.create(SERVICE, NAME, {"metadata": {"name": "cart"}, "spec": {"selector": LABELS}})


async def declare_cart(cluster, kind):
    spec = {"selector": {"matchLabels": LABELS}, "strategy": {"blueGreen": {"activeService": "cart"}}}
    cluster.server.create(kind, NAME, {"metadata": {"name": "cart"}, "spec": {**spec, "template": TEMPLATE}})
    await asyncio.sleep(60)


def objects(cluster):
    return [list(cluster.server.select(kind, NAME)) for kind in (SERVICE, REPLICA_SET)]


def record_writes(cluster, name):
    """Return a list that gets the Service's selector after each write."""
    selectors = []

    def note(change):
        if change.kind is SERVICE and change.body["metadata"]["name"] == name:
            selectors.append(change.body["spec"]["selector"])

    cluster.server.heard.append(note)
    return selectors


@asynccontextmanager
async def program(cluster):
    """Yield the engine of a program that keeps its record outside the cluster."""
    api = SimulatedApi(cluster.server)
    records = memory.backend_for(memory.World(CART)).records
    async with (
        Informers(api) as caches,
        kubernetes.backend_for(CART, kubernetes.Connection(api, caches), records=records) as backend,
        Engine(CART, backend) as engine,
    ):
        yield engine


async def release_cart(cluster):
    async with program(cluster) as engine:
        await engine.apply(CART)
        await engine.wait_for(Healthy, timeout_s=100)


@pytest.mark.parametrize(("service", "owner"), [("cart", "cart"), (INTERNAL, NAME)], ids=["own kind", "router"])
def test_the_controller_replaces_the_mark_of_an_earlier_version_in_one_write(service, owner):
    async def scene(cluster):
        expose_cart(cluster)
        add_service(cluster, INTERNAL)
        layered(cluster)
        await declare_cart(cluster, OWN_ROLLOUT)
        assert (marks(cluster, service), marks(cluster, NAME)) == ({OWN_MARK: owner}, {ARGO_MARK: NAME})
        selector = cluster.service(service)["spec"]["selector"]
        await cluster.restart(lambda: set_mark(cluster, service, ARGO_MARK, owner))
        writes = record_writes(cluster, service)
        await asyncio.sleep(60)
        assert (marks(cluster, service), writes) == ({OWN_MARK: owner}, [selector])
        cluster.server.delete(OWN_ROLLOUT, NAME, "cart")
        await asyncio.sleep(60)
        assert cluster.is_released("cart")

    play(scene)


def test_a_program_replaces_the_mark_of_an_earlier_version_in_one_write():
    async def scene(cluster):
        await cluster.process.kill()
        expose_cart(cluster)
        await release_cart(cluster)
        set_mark(cluster, "cart", ARGO_MARK, "cart")
        selector = cluster.service("cart")["spec"]["selector"]
        writes = record_writes(cluster, "cart")
        await release_cart(cluster)
        assert (marks(cluster, "cart"), writes) == ({OWN_MARK: "standalone/cart"}, [selector])

    play(scene)


def test_a_service_has_argos_annotation_only_while_the_strategy_names_it():
    async def scene(cluster):
        for name, key in (("shop-activ", OWN_MARK), (NAME, ARGO_MARK)):
            cluster.strategy(activeService=name)
            await asyncio.sleep(20)
            assert marks(cluster, NAME) == {key: NAME}

    play(scene)


@pytest.mark.parametrize(("kind", "key"), [(ROLLOUT, ARGO_MARK), (OWN_ROLLOUT, OWN_MARK)])
def test_the_controller_leaves_a_programs_service_alone_until_it_is_handed_over(kind, key):
    async def scene(cluster):
        expose_cart(cluster)
        await release_cart(cluster)
        before = objects(cluster)
        revision = cluster.service("cart")["spec"]["selector"][HASH_LABEL]
        await asyncio.sleep(700)
        await declare_cart(cluster, kind)
        assert (cluster.server.get(kind, NAME, "cart")["status"]["phase"], objects(cluster)) == ("Degraded", before)
        set_mark(cluster, "cart", OWN_MARK, "cart")
        await asyncio.sleep(60)
        status = cluster.server.get(kind, NAME, "cart")["status"]
        assert (status["phase"], status["stableRS"], marks(cluster, "cart")) == ("Healthy", revision, {key: "cart"})

    play(scene)


def test_the_controller_leaves_a_programs_routes_alone():
    async def scene(cluster):
        destination = pointed(cluster, "standalone/cart")
        await asyncio.sleep(700)
        assert seen(cluster)[0] == destination

    play(scene)


@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT])
def test_a_program_changes_nothing_of_a_rollout_that_the_controller_manages(kind):
    async def scene(cluster):
        expose_cart(cluster)
        await declare_cart(cluster, kind)
        before = objects(cluster)
        async with program(cluster) as engine:
            with pytest.raises(SpecError):
                await engine.apply(CART.with_image("cart:v2"))
            await asyncio.sleep(60)
        assert objects(cluster) == before

    play(scene)


def test_a_program_starts_no_revision_while_the_active_service_is_missing():
    async def scene(cluster):
        expose_cart(cluster)
        async with program(cluster) as engine:
            await engine.apply(CART)
            await engine.wait_for(Healthy, timeout_s=100)
            await engine.apply(evolve(CART.with_image("cart:v2"), strategy=BlueGreen("crat")))
            await asyncio.sleep(60)
        assert ("cart:v2" in cluster.replicas(), set(cluster.reached("cart"))) == (False, {"cart:v1"})

    play(scene)


def test_deleting_a_programs_rollout_frees_its_service():
    async def scene(cluster):
        expose_cart(cluster)
        await release_cart(cluster)
        api = SimulatedApi(cluster.server)
        async with Informers(api) as caches:
            await kubernetes.delete(kubernetes.Connection(api, caches), "cart", NAME)
        assert (marks(cluster, "cart"), marks(cluster, NAME)) == ({}, {ARGO_MARK: NAME})

    play(scene)


def test_a_service_that_is_created_from_an_exported_manifest_has_no_mark():
    annotations = {ARGO_MARK: "cart", OWN_MARK: "cart", "team": "sales"}
    metadata, _ = creatable_fields({"metadata": {"name": "cart", "annotations": annotations}})
    assert metadata["annotations"] == {"team": "sales"}

"""The Services that `run` creates, and what it warns of in those that a cluster has."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT, SERVICE
from bluegreen.client.stores.cluster import ClusterRolloutStore
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server
from tests.lint.found import rollout

WRITTEN = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "shop"}, "spec": {"selector": {"app": "shop"}}}
STICKY = {"sessionAffinity": "ClientIP"}


def store_of(server):
    class Store(ClusterRolloutStore):
        async def connection(self):
            api = SimulatedApi(server)
            return Connection(api, Informers(api))

    return Store(AsyncExitStack())


async def warned(written, live, allow=""):
    """What is said when these are the declared Service's spec and the one that the cluster has; None: it has none."""
    server, said = Server(), []
    if live is not None:
        server.create(SERVICE, "default", {"metadata": {"name": "shop"}, "spec": live})

    declared = {"kind": "Rollout", "metadata": {"name": "shop", "annotations": {"bluegreen.dev/allow": allow}}}
    objects = [declared, {**WRITTEN, "spec": {**WRITTEN["spec"], **written}}]
    store = store_of(server)
    await store.create_missing(objects, rollout(), said.append)
    return [one for one in said if one.startswith("warning")]


@pytest.mark.parametrize(
    ("written", "live", "allow", "count"),
    [
        ({}, STICKY, "", 1),
        ({}, STICKY, "sticky: sessions are in Redis", 0),
        (STICKY, STICKY, "", 0),  # lint has said so
        (STICKY, None, "", 0),
        ({}, {}, "", 0),
    ],
)
def test_only_what_the_manifest_does_not_show_is_warned_of(written, live, allow, count):
    said = asyncio.run(warned(written, live, allow))
    assert len(said) == count
    assert all("Service shop uses sticky sessions" in one and "[sticky]" in one for one in said)


@pytest.mark.parametrize("name", ["shop", "shop-preview"])
async def test_a_service_of_a_controller_selects_only_the_stable_revision(name):
    server = Server()
    api = SimulatedApi(server)
    server.create(ROLLOUT, "default", {"metadata": {"name": "shop"}, "spec": {}})
    await api.patch(ROLLOUT, "default", "shop", {"status": {"stableRS": "old", "currentPodHash": "new"}}, part="status")
    previewed = evolve(rollout(), strategy=evolve(rollout().strategy, preview_service="shop-preview"))
    await store_of(server).create_missing([{**WRITTEN, "metadata": {"name": name}}], previewed, print)
    assert (await api.get(SERVICE, "default", name))["spec"]["selector"] == {"app": "shop", HASH_LABEL: "old"}

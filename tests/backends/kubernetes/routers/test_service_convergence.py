"""Whether a Service's selector is in force is said by its live EndpointSlices, whatever the cache has of the pods."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, HASH_LABEL, POD, SERVICE, SERVICE_LABEL
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.testing.virtual_time import run
from tests.backends.kubernetes.test_changed import ROLLOUT, make
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.server import Server


class UnwatchedApi(SimulatedApi):
    """Its caches stay as they were listed."""

    async def watch(self, *_args, **_selectors):
        """Says nothing, for ever."""
        await asyncio.Event().wait()
        yield


@pytest.mark.parametrize(
    ("behind", "converged"),
    [(["new"], True), (["new", "uncached"], True), (["old"], False), (["new", "old"], False), ([], False)],
)
def test_only_pods_of_the_revision_may_be_behind_it(behind, converged):
    async def main():
        server = Server()
        make(server, SERVICE, "shop", spec={"selector": {HASH_LABEL: "abc"}})
        make(server, POD, "new", {HASH_LABEL: "abc"})
        make(server, POD, "old", {HASH_LABEL: "xyz"})
        api = UnwatchedApi(server)
        async with Informers(api) as caches:
            await caches.of(POD).known.wait()
            make(server, POD, "uncached", {HASH_LABEL: "abc"})
            pods = [server.get(POD, "default", name)["metadata"] for name in behind]
            endpoints = [{"targetRef": {"uid": pod["uid"]}} for pod in pods]
            make(server, ENDPOINT_SLICE, "shop-1", {SERVICE_LABEL: "shop"}, endpoints=endpoints)
            state = await ServiceRouter(api, caches, RouterContext("service", ROLLOUT, {})).observe()
        assert (state.active, state.converged) == ("abc", converged)

    run(main())

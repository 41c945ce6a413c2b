"""Live traffic through a load balancer whose edge follows late, while revisions come, take over, and go."""

import asyncio
from itertools import pairwise

import pytest

from bluegreen.core.snapshot import Slot
from tests.backends.gateways.alb.load_balancer import replicas
from tests.backends.gateways.google_cloud.compute_server import google_edge
from tests.metrics.servers.running import free_port
from tests.support.late_nodes import nodes
from tests.support.load import load

pytestmark = [pytest.mark.real, pytest.mark.search]
SWITCHES, LATE_S = 20, 0.1


@pytest.mark.nightly
async def test_twenty_releases_under_load_lose_no_request() -> None:
    """POSTs, which nobody sends twice, on kept connections and on one for each request."""
    async with replicas(range(80, 81 + SWITCHES), free_port()) as revisions, google_edge(late_s=0.01) as edge:
        router, google = edge.router(), edge.google
        await router.prepare(revisions[:1])
        await router.point(Slot.ACTIVE, revisions[0].revision, if_version=(await router.observe()).version)
        async with (
            nodes(lambda: google.leads(Slot.ACTIVE), LATE_S, lambda service: min(google.groups[service])) as url,
            load(url, per_s=40, connections=2) as kept,
            load(url, per_s=20, connections=1, keep=False) as fresh,
        ):
            for old, new in pairwise(revisions):
                await router.prepare([old, new])
                await router.point(Slot.ACTIVE, new.revision, if_version=(await router.observe()).version)
                for sent in (kept, fresh):
                    await sent.answered(new.revision, times=2)
                await asyncio.sleep(2 * LATE_S)  # the layer's settle time
                await router.prepare([new])
        assert (kept.failed, fresh.failed) == ([], [])

"""Live traffic through a load balancer whose nodes follow late, while revisions come, take over, and go."""

import asyncio
from itertools import pairwise

import pytest

from bluegreen.core.snapshot import Slot
from tests.backends.gateways.alb.load_balancer import data_plane, load_balancer, replicas
from tests.metrics.servers.running import free_port
from tests.support.load import load

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]
SWITCHES, LATE_S = 20, 0.1


async def test_twenty_releases_under_load_lose_no_request() -> None:
    """POSTs, which nobody sends twice, on kept connections and on one for each request."""
    async with replicas(range(20, 21 + SWITCHES), free_port()) as revisions, load_balancer() as edge:
        router = edge.router()
        await router.prepare(revisions[:1])
        await router.point(Slot.ACTIVE, revisions[0].revision, if_version=(await router.observe()).version)
        async with (
            data_plane(edge.aws, LATE_S) as url,
            load(url, per_s=20, connections=2) as kept,
            load(url, per_s=10, connections=1, keep=False) as fresh,
        ):
            for old, new in pairwise(revisions):
                await router.prepare([old, new])
                await router.point(Slot.ACTIVE, new.revision, if_version=(await router.observe()).version)
                for sent in (kept, fresh):
                    await sent.answered(new.revision, times=2)
                await asyncio.sleep(2 * LATE_S)  # the layer's settle time
                await router.prepare([new])
        for sent in (kept, fresh):
            assert sent.failed == []
            assert len(sent.bodies) == SWITCHES + 1

"""Whatever somebody declares can harm their own rollout, and no other."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import ExitStack
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, ROLLOUT
from tests.cluster.cluster import Cluster
from tests.cluster.fixtures import new_namespace
from tests.controller.meter import Meter, meter
from tests.controller.shop import Shop, template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def huge(version: str) -> dict[str, Any]:
    """A template that takes nearly all the room that the API server grants."""
    made = template(version)
    made["spec"]["containers"][0]["env"] = [{"name": f"E{number}", "value": "x" * 1000} for number in range(1000)]
    return made


async def change_without_end(cluster: Cluster, shop: Shop) -> None:
    """Somebody's program writes the Rollout as fast as the server can take it."""
    async with connect(kubeconfig=str(cluster.kubeconfig), qps=5000, burst=5000) as api:
        for number in itertools.count():
            change = {"metadata": {"annotations": {"number": str(number)}}}
            await api.patch(ROLLOUT, shop.namespace, "shop", change)


async def measure_without_end(world: World, service: Meter) -> Shop:
    """A release whose condition would take years, a hundred times a second."""
    condition = "result.all(a, result.all(b, result.all(c, a + b + c >= 0)))"
    metric = {**service.metric(count=1000, interval="10ms", failureLimit=900), "successCondition": condition}
    await world.make(ANALYSIS_TEMPLATE, "endless", spec={"metrics": [metric]})
    shop = await world.deploy(strategy={"prePromotionAnalysis": {"templates": [{"templateName": "endless"}]}})
    await shop.release("v2")
    return shop


@pytest.mark.nightly
async def test_a_release_goes_on_beside_a_huge_one_a_loud_one_and_one_that_is_measured_without_end(
    cluster: Cluster, world: World
) -> None:
    with ExitStack() as stack:
        namespaces = (new_namespace(cluster, f"{world.namespace}-{name}") for name in ("large", "loud", "endless"))
        large, loud, endless = (World(world.api, stack.enter_context(one), world.instance) for one in namespaces)
        async with meter({"value": list(range(300))}) as service:
            await large.declare(huge("v1"))
            shouting = asyncio.create_task(change_without_end(cluster, await loud.deploy()))
            measured = await measure_without_end(endless, service)
            shop = await world.deploy()
            for version in "v2", "v3":
                await shop.release(version)
                await shop.becomes("Healthy")
            assert await shop.traffic() == ["v1", "v2", "v3"]
            assert not shouting.done()
            shouting.cancel()
            assert await measured.live() == "v1"

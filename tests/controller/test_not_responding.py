"""`bluegreen get` and `list` say that the controller is not responding if, and only if, something shows it."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, LEASE
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.controller import program
from tests.controller.failures.test_misspelled_specs import controller
from tests.controller.failures.test_workload_migration import reference
from tests.controller.shop import template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.usefixtures("access")]


async def cli(cluster: Cluster, namespace: str, *words: str) -> str:
    return await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, *words)


async def cause(cluster: Cluster, namespace: str) -> Any:
    return json.loads(await cli(cluster, namespace, "get", "shop", "-o", "json"))["not_responding"]


@pytest.mark.sampled("abort")
@pytest.mark.parametrize("change", ["abort", "promote", "spec", "workload"])
async def test_an_unanswered_change_shows_it(
    api: Api, namespace: str, cluster: Cluster, access: Path, change: str
) -> None:
    world = World(api, namespace, namespace)
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "shop"}}, "template": template("v1")}
    await world.make(DEPLOYMENT, "web", spec=spec)
    with controller(access, namespace):
        shop = await world.deploy(None, strategy={"autoPromotionEnabled": False}, workloadRef=reference())
        await api.patch(DEPLOYMENT, namespace, "web", {"spec": {"template": template("v2")}})
        await shop.becomes("Paused")
    for words in (("get", "shop"), ("list",)):
        assert "controller" not in await cli(cluster, namespace, *words), "nothing shows whether it runs"
    if change == "workload":
        await api.patch(DEPLOYMENT, namespace, "web", {"spec": {"template": template("v3")}})
    else:
        await {"abort": shop.abort, "promote": shop.promote, "spec": lambda: shop.scale(2)}[change]()
    assert await cause(cluster, namespace)
    if change != "promote":  # the release is still paused then
        await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, "status", "shop", "--timeout", "1", code=5)
    with controller(access, namespace):
        assert await cause(cluster, namespace) == "", "a controller that starts gets its moment"


@pytest.mark.nightly
@pytest.mark.xdist_group("argo")
async def test_a_lease_that_is_released_or_has_expired_shows_it(
    api: Api, namespace: str, cluster: Cluster, tmp_path: Path
) -> None:
    with Processes(cluster.network, tmp_path) as processes:
        access = program.installed(cluster, namespace, tmp_path)
        leader = program.bluegreen(processes, access, namespace, f"--namespace={namespace}")
        await asyncio.to_thread(leader.start)
        await World(api, namespace, namespace).deploy()
        assert await cause(cluster, namespace) == ""
        await asyncio.to_thread(leader.stop)
    lease = f"{namespace}/bluegreen-controller"
    (row,) = json.loads(await cli(cluster, namespace, "list", "-o", "json"))
    assert lease in row["not_responding"]

    crashed = {"holderIdentity": "gone", "renewTime": "2020-01-01T00:00:00.000000Z"}
    await api.patch(LEASE, namespace, "bluegreen-controller", {"spec": crashed})
    for words in (("get", "shop"), ("list",)):
        assert "not responding" in await cli(cluster, namespace, *words)

    async def renew_on_a_slow_clock() -> None:
        for second in range(1, 60):
            renewal = {"renewTime": f"2020-01-01T00:00:{second:02}.000000Z"}
            await api.patch(LEASE, namespace, "bluegreen-controller", {"spec": renewal})
            await asyncio.sleep(1)

    renewing = asyncio.create_task(renew_on_a_slow_clock())
    assert await cause(cluster, namespace) == ""
    renewing.cancel()
    await api.delete(LEASE, namespace, "bluegreen-controller")
    assert await cause(cluster, namespace) == "", "a Lease that cannot be read shows nothing"

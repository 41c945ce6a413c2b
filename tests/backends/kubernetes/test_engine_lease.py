"""A running engine holds the rollout's Lease whenever it can, so that other processes only send it commands."""

import asyncio
from collections.abc import Mapping
from typing import Any

import pytest

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import DriverLease, lease
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import LEASE
from bluegreen.core.spec import Analysis, Metric
from tests.backends.kubernetes.embedding import declared
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def is_held_here(api: Api, namespace: str) -> bool:
    return await DriverLease(api, "shop", namespace).holder() == lease.identity()


async def test_the_cli_only_sends_its_command_to_an_embedded_engine(cluster: Cluster, api: Api, namespace: str) -> None:
    measured: list[int] = []

    class Own:
        async def measure(self, query: Mapping[str, Any]) -> int:
            measured.append(1)
            return 1

    analysis = Analysis((Metric("orders", "own", {}, "result == 1", count=3, interval_seconds=1),))
    first = declared(namespace)
    second = declared(namespace, "shop:v2", auto_promotion_enabled=False, post_promotion_analysis=analysis)
    opening = kubernetes.connect(first, kubeconfig=str(cluster.kubeconfig), metrics={"own": Own()})
    async with opening as backend, Engine(first, backend) as engine:
        await engine.apply(first)
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(second)
        await engine.wait_for(Paused, timeout_s=60)
        printed = await asyncio.to_thread(bluegreen, cluster.kubeconfig_of("outsider"), namespace, "promote", "-v")
        await engine.wait_for(Healthy, timeout_s=60)
    assert f"The supervisor ({lease.identity()}) will act on it" in printed
    assert {resource for _, resource in cluster.writes("outsider", namespace)} == {"configmaps"}
    assert len(measured) == 3
    assert await DriverLease(api, "shop", namespace).holder() is None


async def test_an_engine_releases_while_another_process_has_the_lease_and_takes_it_when_it_is_free(
    cluster: Cluster, api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lease, "RENEW_S", 0.1)
    await api.create(LEASE, namespace, {"metadata": {"name": "bluegreen-shop"}, "spec": lease.lease_spec("other", 600)})
    rollout = declared(namespace)
    async with kubernetes.connect(rollout, kubeconfig=str(cluster.kubeconfig)) as backend:
        async with Engine(rollout, backend) as engine:
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)
        assert await DriverLease(api, "shop", namespace).holder() == "other"
        async with Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            await lease.release_lease(api, namespace, "bluegreen-shop", "other")
            await until(lambda: is_held_here(api, namespace))


async def test_the_lease_is_kept_until_its_last_user_in_the_process_has_finished(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    rollout = declared(namespace)
    driver = DriverLease(api, "shop", namespace)
    async with kubernetes.connect(rollout, kubeconfig=str(cluster.kubeconfig)) as backend:
        async with driver.held():
            async with Engine(rollout, backend) as engine:
                await engine.apply(rollout)
            assert await is_held_here(api, namespace)
        assert await driver.holder() is None
        async with Engine(rollout, backend):
            async with driver.held():
                pass
            assert await is_held_here(api, namespace)
        assert await driver.holder() is None


async def test_a_lease_that_is_deleted_while_it_is_held_is_created_again(api: Api, namespace: str) -> None:
    async with DriverLease(api, "shop", namespace).held():
        await api.delete(LEASE, namespace, "bluegreen-shop")
        await until(lambda: is_held_here(api, namespace))

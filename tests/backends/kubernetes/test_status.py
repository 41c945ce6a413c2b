"""An embedded engine's status on a cluster, compared with the CLI's."""

import asyncio
import json

import pytest
from attrs import evolve

from bluegreen import Engine, load
from bluegreen.backends import kubernetes
from tests.backends.kubernetes.test_cli import bluegreen, shop  # noqa: F401 (a fixture)
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400), pytest.mark.nightly]


async def test_status_and_watch_have_the_data_of_get(cluster: Cluster, namespace: str, request) -> None:
    manifest = request.getfixturevalue("shop")("shop:v1")

    async def cli(*words: str) -> str:
        return await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, *words)

    rollout = evolve(load(manifest), namespace=namespace)
    async with (
        kubernetes.connection(kubeconfig=str(cluster.kubeconfig)) as opened,
        kubernetes.backend_for(rollout, opened, drive=False) as backend,
        asyncio.timeout(120),
    ):
        engine = Engine(rollout, backend)
        watch = engine.watch()
        assert (await anext(watch)).phase == "Unknown"
        await cli("run", "-f", manifest)
        async for status in watch:
            if status.phase == "Healthy":
                break
        async with kubernetes.DriverLease(opened.api, "shop", namespace).held():
            printed = json.loads(await cli("get", "shop", "-o", "json"))
            status = await engine.status()
    assert printed["driver"]
    assert json.loads(json.dumps(status.data())) == {**printed, "at": status.at.isoformat()}

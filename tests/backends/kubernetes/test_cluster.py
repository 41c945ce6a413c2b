"""The cluster of these tests is a real one: what every other test here rests on."""

from __future__ import annotations

import asyncio
import os
import sys
from contextlib import suppress

import pytest
from aiohttp import ClientError, ClientSession, ClientTimeout

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Forbidden, Refused
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, POD, SERVICE, VIRTUAL_SERVICE
from bluegreen.errors import BackendError
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import ControlPlane
from tests.cluster.mesh import Mesh
from tests.cluster.skipping import skipping
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def answers(url: str, status: int, host: str = "") -> bool:
    """Whether a new connection gets this status."""
    with suppress(ClientError, OSError, TimeoutError):
        async with (
            ClientSession(timeout=ClientTimeout(total=2)) as http,
            http.get(url, headers={"Host": host} if host else {}) as reply,
        ):
            return reply.status == status
    return False


async def test_a_test_and_its_threads_live_in_the_clusters_network(cluster: Cluster) -> None:
    there = (cluster.folder / "network").stat().st_ino
    assert os.stat("/proc/thread-self/ns/net").st_ino == there
    assert (await asyncio.to_thread(os.stat, "/proc/thread-self/ns/net")).st_ino == there


async def test_a_service_leads_to_the_process_that_a_pod_runs(api: Api, namespace: str) -> None:
    serve = f"exec {sys.executable} -m http.server 8080 --bind $POD_IP --directory /proc/self/net"
    container = {"name": "shop", "image": "shop", "command": ["sh", "-c", serve]}
    marks = {"labels": {"app": "shop"}, "annotations": {"test.bluegreen.dev/run": "true"}}
    await api.create(POD, namespace, {"metadata": {"name": "shop", **marks}, "spec": {"containers": [container]}})
    ports = {"selector": {"app": "shop"}, "ports": [{"port": 80, "targetPort": 8080}]}
    service = await api.create(SERVICE, namespace, {"metadata": {"name": "shop"}, "spec": ports})
    await until(lambda: answers(f"http://{service['spec']['clusterIP']}", 200))


@pytest.mark.nightly
async def test_a_user_may_do_what_it_was_allowed_to_and_its_writes_are_counted(
    cluster: Cluster, namespace: str
) -> None:
    async with (
        connect(kubeconfig=str(cluster.kubeconfig_of("outsider"))) as outsider,
        connect(kubeconfig=str(cluster.kubeconfig_of("engine"))) as engine,
    ):
        for name in ("one", "two"):
            await outsider.create(CONFIG_MAP, namespace, {"metadata": {"name": name}})
        await outsider.get(CONFIG_MAP, namespace, "one")
        with pytest.raises(Forbidden):
            await engine.delete(CONFIG_MAP, namespace, "one")
    await until(lambda: cluster.writes("engine", namespace))
    assert cluster.writes("outsider", namespace) == {("create", "configmaps"): 2}
    assert cluster.writes("engine", namespace) == {("delete", "configmaps"): 1}


async def test_an_object_that_istio_would_not_take_is_refused(api: Api, namespace: str) -> None:
    wrong = {"metadata": {"name": "shop"}, "spec": {"hosts": ["shop"], "http": [{"route": "shop"}]}}
    with pytest.raises(Refused, match="route"):
        await api.create(VIRTUAL_SERVICE, namespace, wrong)


@pytest.mark.nightly
async def test_an_api_server_that_was_killed_comes_back_with_all_it_had(own_cluster: ControlPlane) -> None:
    async with connect(kubeconfig=str(own_cluster.kubeconfig)) as api:
        await api.create(CONFIG_MAP, "default", {"metadata": {"name": "kept"}})
        own_cluster.kill_api_server()
        with pytest.raises(BackendError):
            await api.get(CONFIG_MAP, "default", "kept")
        await own_cluster.start_api_server()
        assert (await api.get(CONFIG_MAP, "default", "kept"))["metadata"]["name"] == "kept"


async def test_the_gateway_follows_istio_and_survives_it(mesh: Mesh, api: Api, namespace: str) -> None:
    def saying(status: int) -> dict[str, object]:
        return {"hosts": [host], "gateways": [mesh.gateway], "http": [{"directResponse": {"status": status}}]}

    host = f"{namespace}.test"
    await api.create(VIRTUAL_SERVICE, namespace, {"metadata": {"name": "shop"}, "spec": saying(201)})
    await until(lambda: answers(mesh.url, 201, host))
    with skipping():
        mesh.kill_istiod()
    await api.patch(VIRTUAL_SERVICE, namespace, "shop", {"spec": saying(202)})
    assert await answers(mesh.url, 201, host)
    await mesh.start_istiod()
    await until(lambda: answers(mesh.url, 202, host))

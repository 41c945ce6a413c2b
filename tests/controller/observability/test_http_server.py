"""What the controller serves over HTTP: whether it lives, whether it is ready, and its metrics."""

import asyncio
import re
import socket
from collections.abc import AsyncGenerator
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

import pytest
from aiohttp import ClientError, ClientSession
from attrs import define

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, SERVICE
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.observability.http_server import serve
from bluegreen.errors import PermanentBackendError
from tests.backends.kubernetes.shop import LABELS
from tests.cluster.cluster import Cluster
from tests.metrics.servers.running import free_port
from tests.support.waiting import until


@define
class Controller:
    """One that says of itself what it is told to say."""

    lives: bool = True
    knows: bool = True
    pages: int = 0

    async def page(self) -> bytes:
        """A page that takes a moment, with its number."""
        self.pages += 1
        number = self.pages
        await asyncio.sleep(0.05)
        return b"pages_total %d\n" % number

    def served(self) -> AbstractAsyncContextManager[int]:
        """What it serves, on a free port."""
        return serve(0, ready=lambda: self.knows, alive=lambda: self.lives, metrics=self.page)


async def status(asking: ClientSession, path: str) -> int:
    """The status of the answer."""
    async with asking.get(path) as reply:
        return reply.status


async def test_health_and_readiness_are_two_things() -> None:
    """A controller that does not know the cluster yet must not be restarted for that."""
    controller = Controller(knows=False)
    async with controller.served() as port, ClientSession(f"http://127.0.0.1:{port}") as asking:
        assert (await status(asking, "/healthz"), await status(asking, "/readyz")) == (200, 503)
        controller.knows = True
        assert (await status(asking, "/healthz"), await status(asking, "/readyz")) == (200, 200)
        controller.lives = False
        assert await status(asking, "/healthz") == 503


async def test_several_who_ask_at_once_get_one_page() -> None:
    async with Controller().served() as port, ClientSession(f"http://127.0.0.1:{port}") as asking:

        async def scraped() -> str:
            async with asking.get("/metrics") as reply:
                assert reply.headers["Content-Type"].startswith("text/plain; version=0.0.4")
                return await reply.text()

        assert await asyncio.gather(*(scraped() for _ in range(5))) == ["pages_total 1\n"] * 5


async def test_it_answers_on_both_kinds_of_addresses() -> None:
    async with Controller().served() as port, ClientSession() as asking:
        assert await status(asking, f"http://127.0.0.1:{port}/healthz") == 200
        if socket.has_dualstack_ipv6():
            assert await status(asking, f"http://[::1]:{port}/healthz") == 200


async def test_a_port_that_is_taken_is_named_with_the_way_out() -> None:
    async with Controller().served() as port:
        with pytest.raises(PermanentBackendError, match=rf"port {port}: .*in use.*--metrics-port"):
            async with serve(port, ready=lambda: True, alive=lambda: True, metrics=Controller().page):
                pass


# A controller as it is.


@asynccontextmanager
async def controller(
    cluster: Cluster, namespace: str, folder: Path, user: str = "outsider"
) -> AsyncGenerator[ClientSession]:
    """One that minds a namespace, where it has its Lease too; and what it serves."""
    config, port = folder / "kubeconfig", free_port()
    context = f"context: {{namespace: {namespace}, "
    config.write_text(cluster.kubeconfig_of(user).read_text().replace("context: {", context))
    running = asyncio.create_task(run_manager(ManagerOptions(str(config), namespace=namespace, metrics_port=port)))
    try:
        async with ClientSession(f"http://127.0.0.1:{port}") as asking:
            await until(lambda: _is_ready(asking), within_s=60)
            yield asking
    finally:
        running.cancel()
        await asyncio.wait([running])


async def _is_ready(asking: ClientSession) -> bool:
    with suppress(ClientError):
        return await status(asking, "/readyz") == 200
    return False


async def release(api: Api, namespace: str, image: str, *, replicas: int = 2, within_s: float = 60) -> None:
    """Declares a Rollout with this image, and waits until it is Healthy."""
    pod = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "shop", "image": image}]}}
    strategy = {"blueGreen": {"activeService": "shop"}}
    spec = {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": pod, "strategy": strategy}
    with suppress(AlreadyExists):
        service = {"selector": LABELS, "ports": [{"port": 80}]}
        await api.create(SERVICE, namespace, {"metadata": {"name": "shop"}, "spec": service})
    body = {"apiVersion": ROLLOUT.version, "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec}
    generation = (await api.apply(ROLLOUT, namespace, "shop", body))["metadata"]["generation"]

    async def done() -> bool:
        told = (await api.get(ROLLOUT, namespace, "shop")).get("status") or {}
        seen = int(told.get("observedGeneration") or 0) >= generation
        return seen and (told.get("phase"), told.get("availableReplicas")) == ("Healthy", replicas)

    await until(done, within_s=within_s)


async def told_of(asking: ClientSession) -> set[str]:
    """The Rollouts that a controller tells of."""
    async with asking.get("/metrics") as reply:
        return set(re.findall(r'\nrollout_info{.*?name="(.*?)"', await reply.text()))


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.xdist_group("argo")
async def test_of_two_controllers_the_one_that_leads_tells_of_rollouts(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    """Else each rollout would be counted twice, and each alert come twice."""
    async with AsyncExitStack() as second:
        async with controller(cluster, namespace, tmp_path) as first:
            await release(api, namespace, "shop:v1")
            standby = await second.enter_async_context(controller(cluster, namespace, tmp_path))
            assert (await told_of(first), await told_of(standby)) == ({"shop"}, set())
        await until(lambda: told_of(standby), within_s=60, holds=lambda names: names == {"shop"})
        assert await status(standby, "/healthz") == 200

"""Fault drills of the program: whatever becomes of it and of the API server, releases finish, and somebody answers."""

from __future__ import annotations

import asyncio
import itertools
import os
import re
import signal
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.controller.install import bluegreen_crds
from bluegreen.errors import BackendError
from tests.backends.kubernetes.witness import Witness, witness
from tests.cluster.control_plane import ControlPlane
from tests.controller.shop import Shop
from tests.controller.world import World
from tests.support.machine_clock import skewed_clock
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(600)]

NAMESPACE = "drill"
KILLED_AFTER_S = (0.0, 0.1, 0.3, 0.6)
"""How far a release has come when the controller that minds it is killed."""
SKEWS_S = (0, -3600, 600)
"""How wrong the clock of each next controller is."""
AWAY_S, STORM = 60.0, 16


class Controllers:
    """Some controllers on a cluster, of which one leads."""

    def __init__(self, cluster: ControlPlane) -> None:
        self._cluster = cluster
        self._running = list[str]()
        self._numbers = itertools.count(1)

    async def start(self) -> None:
        """One more."""
        number = next(self._numbers)
        name, program = f"controller-{number}", Path(sys.executable).with_name("bluegreen")
        clock = skewed_clock(SKEWS_S[number % len(SKEWS_S)])
        port, kubeconfig = "--metrics-port=0", f"--kubeconfig={self._cluster.kubeconfig_of('outsider')}"
        command: list[str | Path] = [program, "controller", kubeconfig, f"--instance-id={NAMESPACE}", port]
        self._cluster.processes.start(name, [*command, "--lease-duration=5"], clock)
        self._running.append(name)
        ready = re.compile(r"\) (is the leader|is on standby \(leader: (?!none\)))")
        await asyncio.to_thread(self._cluster.processes.wait_for, name, lambda: bool(ready.search(self.said(name))))

    async def kill_leader(self) -> None:
        """Kills the one that leads, as a crash does."""
        leader = await self.leader()
        self._running.remove(leader)
        self._cluster.processes.kill(leader)

    @asynccontextmanager
    async def frozen_leader(self) -> AsyncGenerator[None]:
        """The one that leads stands still, and goes on where it was: it still believes then that it leads."""
        process = self._cluster.processes.pid(await self.leader())
        os.kill(process, signal.SIGSTOP)
        yield
        os.kill(process, signal.SIGCONT)

    async def leader(self) -> str:
        """Wait for a leader, and return its name. After a crash there is none until the Lease has expired."""
        words = re.compile(r"\) (is the leader|is on standby|is not the leader)")
        leaders = await until(
            lambda: [name for name in self._running if words.findall(self.said(name))[-1] == "is the leader"]
        )
        return leaders[0]

    def said(self, name: str) -> str:
        """All that one of them has logged."""
        return (self._cluster.folder / f"{name}.log").read_text()


@asynccontextmanager
async def drill(cluster: ControlPlane) -> AsyncGenerator[tuple[Shop, Controllers, Witness, Api]]:
    """A shop that is minded by two controllers, and a witness of what becomes of its traffic."""
    controllers = Controllers(cluster)
    cluster.ask("POST", "/api/v1/namespaces", f"{{metadata: {{name: {NAMESPACE}}}}}")
    cluster.define(bluegreen_crds())
    async with (
        connect(kubeconfig=str(cluster.kubeconfig), qps=2000, burst=2000) as api,
        witness(cluster.kubeconfig, NAMESPACE) as seen,
    ):
        await controllers.start()
        await controllers.start()
        shop = await World(api, NAMESPACE, NAMESPACE).deploy(replicas=2, strategy={"scaleDownDelaySeconds": 1})
        yield shop, controllers, seen, api


@pytest.mark.sampled("short")
@pytest.mark.parametrize(("kills_s", "away_s"), [((0.1,), 10.0), (KILLED_AFTER_S, AWAY_S)], ids=["short", "long"])
async def test_releases_outlive_whatever_becomes_of_the_controller_and_of_the_server(
    own_cluster: ControlPlane, kills_s: tuple[float, ...], away_s: float
) -> None:
    async with drill(own_cluster) as (shop, controllers, seen, api):
        for number, after_s in enumerate(kills_s):
            await shop.release(f"killed-{number}", ready_after="0.2s")
            await asyncio.sleep(after_s)
            seen.note("the controller is killed")
            await controllers.kill_leader()
            await asyncio.gather(shop.becomes("Healthy"), controllers.start())
            assert await shop.live() == f"killed-{number}"
            await controllers.leader()  # The release may have finished before the kill. The next must start at once.

        await shop.release("frozen", ready_after="0.2s")
        seen.note("the controller freezes")
        async with controllers.frozen_leader():
            await shop.becomes("Healthy")
            await shop.release("woken", ready_after="0.2s")
            seen.note("it wakes, and two believe that they lead")
        await shop.becomes("Healthy")
        assert await shop.live() == "woken"

        seen.note("a storm of changes that are others' business")
        storm = asyncio.create_task(_storm(api))
        await shop.release("in-a-storm")
        await shop.becomes("Healthy")
        storm.cancel()

        await shop.release("without-a-server", ready_after="1s")
        seen.note("the API server is killed")
        own_cluster.kill_api_server()
        await asyncio.sleep(away_s)
        await own_cluster.start_api_server()
        seen.note("it is back")
        await shop.becomes("Healthy")
        assert await shop.live() == "without-a-server"


async def _storm(api: Api) -> None:
    """Services of others change without end, as fast as the server can take it."""

    async def change(name: str) -> None:
        await api.create(SERVICE, "default", {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}]}})
        for number in itertools.count():
            with suppress(BackendError):
                await api.patch(SERVICE, "default", name, {"metadata": {"annotations": {"number": str(number)}}})

    async with asyncio.TaskGroup() as group:
        for number in range(STORM):
            group.create_task(change(f"stranger-{number}"))

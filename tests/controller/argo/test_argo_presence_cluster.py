"""Argo's controller at work where its Lease cannot be seen: ours stands by, says so, and takes over in the end."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Generator
from contextlib import contextmanager
from pathlib import Path
from uuid import uuid4

import pytest
from aiohttp import ClientSession
from attrs import frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.controller.argo import presence as argo_presence
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.conditions import RECORD, STANDBY
from tests.cluster.cluster import Cluster
from tests.cluster.fixtures import new_namespace
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller.argo.program import argo
from tests.controller.objects import condition
from tests.controller.program import Program, installed
from tests.controller.shop import Shop
from tests.controller.world import World, beside
from tests.metrics.servers.running import free_port

# Argo's controller takes the revision out of each Service that no Rollout names, also where it minds none.
pytestmark = [pytest.mark.alone, pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]
SILENT_S, ANSWER_S = 12.0, 6.0


@frozen
class Both:
    """A world where Argo's controller is at work, and what starts ours beside it."""

    world: World
    argos: Program
    account: str
    port: int
    ours: Callable[[], object]


@pytest.fixture
def silent_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nobody waits a minute here."""
    monkeypatch.setattr(argo_presence, "SILENT_S", SILENT_S)
    monkeypatch.setattr(argo_presence, "ANSWER_S", ANSWER_S)


@contextmanager
def both(cluster: Cluster, api: Api, folder: Path, *, namespaced: bool) -> Generator[Both]:
    """As after `bluegreen install --namespaced`, where Argo's Lease is in a namespace that ours may not read; or after
    `bluegreen install`, where Argo's has no Lease."""
    instance, port = f"test-{uuid4().hex[:8]}", free_port()
    folder.mkdir()
    with new_namespace(cluster, instance), Processes(cluster.network, folder) as processes:
        kubeconfig = str(installed(cluster, instance, folder, namespaced=namespaced))
        watched = instance if namespaced else ""
        options = ManagerOptions(kubeconfig, namespace=watched, instance=instance, qps=1000, metrics_port=port)
        elects = f"--leader-elect={str(namespaced).lower()}"
        argos = argo(cluster, processes, "default", f"--instance-id={instance}", elects)
        account = f"system:serviceaccount:{instance}:bluegreen-controller"
        yield Both(World(api, instance, instance), argos, account, port, lambda: beside(run_manager(options)))


def told(shop: dict[str, dict[str, object]]) -> bool:
    """Whether the Rollout says that ours stands by."""
    return condition({"conditions": [], **shop.get("status", {})}, STANDBY) == ("True", "ArgoRolloutsAtWork")


async def test_it_stands_by_while_argos_writes_and_takes_over_when_it_is_silent(
    cluster: Cluster, access: object, silent_soon: None, api: Api, tmp_path: Path
) -> None:
    with (
        skipping(),
        both(cluster, api, tmp_path / "one", namespaced=True) as one,
        both(cluster, api, tmp_path / "other", namespaced=False) as other,
    ):
        await asyncio.gather(taken_over(cluster, one), taken_over(cluster, other))


async def taken_over(cluster: Cluster, both: Both) -> None:
    """Argo's deploys v1 and v2, and ours v3."""
    await asyncio.to_thread(both.argos.start)
    shop = await both.world.deploy(strategy={"scaleDownDelaySeconds": 1})
    with both.ours():
        await shop.until(shop.kind, lambda found: told(found["shop"]), "ours says that it stands by")
        await asyncio.sleep(ANSWER_S + 2)  # for an idle, healthy Rollout, Argo only removes the probe's message
        await stands_by(cluster, both, shop)
        await shop.upgrade("v2")
        await stands_by(cluster, both, shop)
        await asyncio.to_thread(both.argos.stop)
        await shop.until(shop.kind, lambda found: not told(found["shop"]), "ours has taken over")
        assert condition(await shop.status(), RECORD) == ("True", "Saved")
        await shop.upgrade("v3")
        assert await shop.traffic() == ["v1", "v2", "v3"]


async def stands_by(cluster: Cluster, both: Both, shop: Shop) -> None:
    """Its metrics say so, and it has written nothing but that."""
    async with ClientSession() as session, session.get(f"http://127.0.0.1:{both.port}/metrics") as reply:
        assert f'bluegreen_standby{{namespace="{shop.namespace}"}} 1' in await reply.text()
    written = {what for _, what in cluster.writes(both.account, shop.namespace)}
    assert written <= {"rollouts", "leases"}

"""What dies in mid-promotion: the engine, the API server, istiod, HAProxy's socket. Each time it ends everywhere, or is
undone everywhere, and no request is lost."""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, RevisionId, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.codec import dump_rollout
from bluegreen.core.actions import Point
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import BlueGreen, RolloutPolicy
from bluegreen.engine.events import Acting, Event
from bluegreen.errors import RolloutDegraded
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import Traffic, load
from tests.backends.kubernetes.routers.test_three_layers import fronts
from tests.backends.kubernetes.witness import SOON_S, expose, version, witness
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import ControlPlane
from tests.cluster.mesh import Mesh
from tests.cluster.skipping import skipping
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]

POINTS = ("look", "decide", "save", "act", "acted")
REPOSITORY = Path(__file__).parents[3]
DRILL_S = 90.0


async def drive(cluster: Cluster, rollout: Rollout, file: Path, until: str) -> None:
    """One engine after another drives, each killed one point later than the last, until all is done."""
    file.write_text(dump_rollout(rollout))
    command = ("-m", "tests.backends.kubernetes.driver", str(cluster.kubeconfig), str(file), until, *POINTS)
    engines = await asyncio.create_subprocess_exec(sys.executable, *command, cwd=REPOSITORY, start_new_session=True)
    try:
        assert await asyncio.wait_for(engines.wait(), DRILL_S) == 0
    finally:
        if engines.returncode is None:
            os.killpg(engines.pid, signal.SIGKILL)
            await engines.wait()


async def reached(traffic: Traffic, revision: RevisionId) -> None:
    """New connections are answered by the revision alone."""
    await until(lambda: traffic.reaches(revision))


@asynccontextmanager
async def without_istiod(mesh: Mesh) -> AsyncGenerator[None]:
    """It is killed, and there again after the block."""
    with skipping():
        mesh.kill_istiod()
    try:
        yield
    finally:
        await mesh.start_istiod()


async def test_engines_killed_at_every_point_of_a_promotion_and_of_its_rollback_lose_no_request(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, tmp_path: Path
) -> None:
    strategy = BlueGreen("shop", "shop-preview", scale_down_delay_seconds=600, abort_scale_down_delay_seconds=600)
    policy = RolloutPolicy(settle_seconds=0.5, drain_min_seconds=0)
    first = shop.rollout(namespace, strategy=strategy, template=shop.template("finish"), replicas=2, policy=policy)
    second = evolve(first, template=shop.template("finish", image="shop:v2"))
    url = await shop.expose(api, namespace, "shop")
    await shop.expose(api, namespace, "shop-preview")
    async with (
        witness(cluster.kubeconfig, namespace) as seen,
        kubernetes.backend_for(first, Connection(api, caches)) as backend,
    ):
        async with Engine(first, backend) as engine:
            old = await engine.apply(first)
            await engine.wait_for(Healthy, timeout_s=SOON_S)
        # From here on it only asks, and others drive.
        async with load(url, per_s=60) as traffic:
            new = await engine.apply(second)
            await drive(cluster, second, tmp_path / "rollout.json", "healthy")
            await reached(traffic, new)
            await engine.abort(new, by="ann")
            await drive(cluster, second, tmp_path / "rollout.json", "back")
            await reached(traffic, old)
    assert traffic.failed == []
    assert seen.led == [old, new, old]


@pytest.mark.nightly
async def test_an_api_server_that_is_killed_in_mid_promotion_only_delays_it(own_cluster: ControlPlane) -> None:
    first, second = (version("default", number) for number in (1, 2))
    killed = asyncio.Event()

    def strike(event: Event) -> None:
        match event:
            case Acting(Point(slot=Slot.ACTIVE)) if engine.rollout == second and not killed.is_set():
                own_cluster.kill_api_server()
                killed.set()
            case _:
                pass

    async with (
        connect(kubeconfig=str(own_cluster.kubeconfig)) as api,
        witness(own_cluster.kubeconfig, "default") as seen,
        kubernetes.connect(first, kubeconfig=str(own_cluster.kubeconfig)) as backend,
    ):
        await expose(api, "default")
        engine = Engine(first, backend, observers=[strike])
        async with engine:
            old = await engine.apply(first)
            await engine.wait_for(Healthy, timeout_s=SOON_S)
            applying = asyncio.create_task(engine.apply(second))
            await asyncio.wait_for(killed.wait(), SOON_S)
            await asyncio.sleep(1)
            await own_cluster.start_api_server()
            new = await applying
            await engine.wait_for(Healthy, timeout_s=SOON_S)
    assert seen.led == [old, new]


@pytest.mark.nightly
async def test_a_promotion_that_loses_istiod_is_undone_and_one_that_loses_haproxy_for_a_while_goes_on(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, mesh: Mesh, tmp_path: Path
) -> None:
    socket, hidden = tmp_path / "admin.sock", tmp_path / "hidden.sock"
    gone = asyncio.Event()

    def strike(event: Event) -> None:
        match event:
            case Acting(Point("edge", Slot.ACTIVE)) if engine.rollout == patient and not gone.is_set():
                socket.rename(hidden)
                gone.set()
            case _:
                pass

    async with (
        fronts(cluster, api, caches, namespace, mesh, tmp_path) as front,
        witness(cluster.kubeconfig, namespace) as seen,
    ):
        first = front.rollout
        patient = first.with_template(shop.template("finish", image="shop:v2"))
        # The Service has the same deadline, and needs some seconds for kube-proxy and its probes.
        second = evolve(patient, policy=evolve(patient.policy, layer_deadline_seconds=15))
        engine = Engine(first, front.backend, observers=[strike])
        async with engine:
            old = await engine.apply(first)
            await engine.wait_for(Healthy, timeout_s=SOON_S)
            async with without_istiod(mesh):
                new = await engine.apply(second)
                with pytest.raises(RolloutDegraded, match="router mesh did not confirm the switch"):
                    await engine.wait_for(Healthy, timeout_s=DRILL_S)
                await until(lambda: front.shows(old), within_s=SOON_S)

            await engine.apply(patient)
            await engine.retry(new, by="ann")
            await asyncio.wait_for(gone.wait(), SOON_S)
            seen.note("HAProxy's socket is gone, with one layer to go")
            await asyncio.sleep(1)
            hidden.rename(socket)
            await engine.wait_for(Healthy, timeout_s=SOON_S)
            await until(lambda: front.shows(new), within_s=SOON_S)

"""A quota refuses to recreate the deleted live ReplicaSet. Other processes must not report it as lost."""

import asyncio
import json
from functools import partial

import pytest

from bluegreen import Engine, Healthy, Paused, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET
from bluegreen.backends.kubernetes.rollout_client import progress_in
from bluegreen.dashboard.cluster import watch_cluster
from tests.backends.kubernetes.embedding import declared
from tests.backends.kubernetes.test_cli import bluegreen
from tests.controller.failures.test_deleted_replicasets import paused
from tests.controller.failures.test_misspelled_specs import controller
from tests.controller.world import QUOTA, World
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
LOST = "cannot be recreated"
REFUSED = "exceeded quota"


async def delete_under_quota(world: World, name: str) -> None:
    await world.make(QUOTA, "none", spec={"hard": {"count/replicasets.apps": "0"}})
    await world.until(QUOTA, lambda found: found["none"].get("status", {}).get("used"), "the quota counts")
    await world.api.delete(REPLICA_SET, world.namespace, name)


async def refusal_in(cli) -> dict:
    """Wait until `get` names the quota, and return its output."""

    async def names_quota() -> bool:
        return REFUSED in await cli("get", "shop")

    await until(names_quota)
    return json.loads(await cli("get", "shop", "-o", "json"))


async def dashboard_group(cluster, namespace, monkeypatch) -> str:
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    async with watch_cluster(None, namespace, None) as source:
        (row,) = (await source.listing()).rows
    return row.group


@pytest.mark.nightly
async def test_the_hints_for_a_lost_revision_at_zero_replicas(api, namespace, cluster, access, monkeypatch) -> None:
    cli = partial(asyncio.to_thread, bluegreen, cluster.kubeconfig, namespace)
    with controller(access, namespace):
        shop, live = await paused(World(api, namespace, namespace))
    assert await dashboard_group(cluster, namespace, monkeypatch) == "Needs action"
    await api.delete(REPLICA_SET, namespace, live["metadata"]["name"])
    assert await dashboard_group(cluster, namespace, monkeypatch) == "Down"
    await shop.abort()
    assert "bluegreen promote" not in await cli("status", "shop", "--timeout", "0", code=5)
    await shop.scale(0)
    with controller(access, namespace):
        await shop.becomes("Degraded", "a scale-up will not restore it")
        status = await cli("status", "shop", code=3)
    assert ("bluegreen retry" in status, "bluegreen undo" in status, "was deleted" in status) == (True, False, True)
    assert await dashboard_group(cluster, namespace, monkeypatch) == "Degraded"


@pytest.mark.nightly
async def test_get_agrees_with_the_controller_before_and_after_its_restart(api, namespace, cluster, access) -> None:
    cli = partial(asyncio.to_thread, bluegreen, cluster.kubeconfig, namespace)
    world = World(api, namespace, namespace)
    with controller(access, namespace):
        shop, live = await paused(world)
        assert "bluegreen abort" in await cli("status", "shop", code=4)
        await delete_under_quota(world, live["metadata"]["name"])
        shown = await refusal_in(cli)
        assert (shown["phase"], shown["down"], LOST in shown["message"]) == ("Paused", True, False)
        assert (await shop.status())["phase"] == "Paused"
        assert progress_in(await shop.get()).progress.serving.lacks_replicas
        (row,) = json.loads(await cli("list", "-o", "json"))
        assert (row["live"], row["live_image"], row["available"]) == (live["metadata"]["labels"][HASH_LABEL], None, 0)
        status = await cli("status", "shop", "--timeout", "0", code=5)
        assert ("bluegreen promote" in status, "bluegreen abort" in status) == (True, False)
    with controller(access, namespace):
        await shop.becomes("Degraded", LOST)
        shown = json.loads(await cli("get", "shop", "-o", "json"))
        assert (shown["phase"], shown["down"], LOST in shown["message"]) == ("Degraded", True, True)


async def test_an_aborted_revision_runs_until_the_live_one_is_recreated(world: World) -> None:
    shop, live = await paused(world, abortScaleDownDelaySeconds=1)
    await delete_under_quota(world, live["metadata"]["name"])
    await shop.abort()
    await shop.becomes("Degraded", "is on hold")
    await shop.has(v2=2)
    await world.api.delete(QUOTA, world.namespace, "none")
    await shop.runs(v1=2)
    assert await shop.traffic() == ["v1"]


@pytest.mark.sampled("v1")
@pytest.mark.parametrize("way_out", ["v1", "v3", "scale to zero"])
async def test_an_aborted_revision_frees_its_quota_for_the_way_out(api, namespace, access, way_out) -> None:
    """A controller that starts during the outage finds no ready endpoint, so it cannot confirm the Service's route."""
    world = World(api, namespace, namespace)
    with controller(access, namespace):
        shop, live = await paused(world, abortScaleDownDelaySeconds=1, scaleDownDelaySeconds=600)
    await api.delete(REPLICA_SET, namespace, live["metadata"]["name"])
    await world.until(POD, lambda found: len(found) == 2, "the live pods are gone")
    await world.make(QUOTA, "two", spec={"hard": {"pods": "2"}})
    await world.until(QUOTA, lambda found: found["two"].get("status", {}).get("used"), "the quota counts")
    with controller(access, namespace):
        await shop.becomes("Degraded", LOST)
        await shop.abort()
        await shop.becomes("Degraded", "is on hold")
        if way_out == "scale to zero":
            await shop.scale(0)
            await shop.runs()
        else:
            await shop.release(way_out)
            await shop.runs(**{way_out: 2})


async def test_status_suggests_no_abort_in_an_outage_that_no_controller_has_seen(
    api, namespace, cluster, access
) -> None:
    with controller(access, namespace):
        _, live = await paused(World(api, namespace, namespace))
    await api.delete(REPLICA_SET, namespace, live["metadata"]["name"])
    words = ("status", "shop", "--timeout", "0")
    status = await asyncio.to_thread(bluegreen, cluster.kubeconfig, namespace, *words, code=5)
    assert ("bluegreen promote" in status, "bluegreen abort" in status) == (True, False)


async def test_commands_and_engines_agree_with_a_supervisor_until_it_exits(
    api, namespace, cluster, monkeypatch
) -> None:
    cli = partial(asyncio.to_thread, bluegreen, cluster.kubeconfig, namespace)
    first = declared(namespace)
    second = declared(namespace, "shop:v2", auto_promotion_enabled=False)
    connect = partial(kubernetes.connect, kubeconfig=str(cluster.kubeconfig))
    async with connect(first) as backend, Engine(first, backend) as engine:
        live = await engine.apply(first)
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(second)
        await engine.wait_for(Paused, timeout_s=60)
        await delete_under_quota(World(api, namespace, namespace), f"shop-{live}")
        assert (await refusal_in(cli))["phase"] == "Paused"
        status = await cli("status", "shop", "--timeout", "0", code=5)
        assert ("Down" in status, REFUSED in status, LOST in status) == (True, True, False)
        async with connect(second) as other:
            observer = Engine(second, other)
            assert (await observer.status()).phase == "Paused"
            assert LOST not in observer.stands()
            waiting = await release(observer, second, timeout_s=2)
            timed_out = await release(observer, second, check=lambda _revision: asyncio.sleep(60), timeout_s=2)
            for report in (waiting, timed_out):
                assert (report.status.phase, LOST in str(report)) == ("Paused", False)
            assert (waiting.exit_code, timed_out.exit_code) == (5, 5)
    assert LOST in await cli("get", "shop")
    assert await dashboard_group(cluster, namespace, monkeypatch) == "Down"

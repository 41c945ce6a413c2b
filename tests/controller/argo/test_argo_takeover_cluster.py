"""From Argo's controller to ours and back, with releases under way: each goes on from where it was, and the traffic
stays where it is until somebody, or the spec, wants it elsewhere."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping
from contextlib import aclosing
from datetime import datetime
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    HASH_LABEL,
    INSTANCE,
    POD,
    REPLICA_SET,
    SERVICE,
    Kind,
    Object,
)
from tests.cluster.cluster import Cluster
from tests.cluster.node.pod import PREFIX
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller.argo.program import argo
from tests.controller.program import bluegreen, installed
from tests.controller.shop import ACTIVE, Shop
from tests.controller.world import World
from tests.support.waiting import WITHIN_S, until_blocking

# Argo's controller takes the revision out of each Service that no Rollout names, also where it minds none.
pytestmark = [pytest.mark.alone, pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]
BY_HAND = {"autoPromotionEnabled": False}
DELAY_S = 60
"""A scale-down delay that is much longer than the change of controllers, so that the second one has to wait."""


# How far v2 comes before the controller is replaced.


async def idle(world: World) -> Shop:
    """It is live, and nothing is left to be done."""
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 1})
    await shop.upgrade("v2")
    await shop.runs(v2=1)
    return shop


async def paused(world: World) -> Shop:
    """It waits for a person."""
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    return shop


async def starting(world: World) -> Shop:
    """Its pods are there, and not ready."""
    shop = await world.deploy()
    await shop.release("v2", fate="never-ready")
    await shop.until(POD, lambda found: len(found) == 2, "there is a pod of each version")
    return shop


async def measured(world: World) -> Shop:
    """It is live, and an analysis has not decided yet whether it stays."""
    pod = {"containers": [{"name": "smoke", "image": "smoke"}], "restartPolicy": "Never"}
    template = {"metadata": {"annotations": {f"{PREFIX}after": "1h"}}, "spec": pod}
    metric = {"name": "smoke", "provider": {"job": {"spec": {"template": template}}}}
    await world.make(ANALYSIS_TEMPLATE, "smoke", labels={INSTANCE: world.instance}, spec={"metrics": [metric]})
    shop = await world.deploy(strategy={"postPromotionAnalysis": {"templates": [{"templateName": "smoke"}]}})
    await shop.release("v2")
    await shop.until(ANALYSIS_RUN, bool, "v2 is measured")
    return shop


async def end_measurements(shop: Shop) -> None:
    """Lets each end well, also one that the new controller has yet to begin."""
    notes = {"metadata": {"annotations": {f"{PREFIX}after": "0s"}}}
    while True:
        for one in (await shop.api.list(POD, shop.namespace, labels="job-name"))[0]:
            await shop.api.patch(POD, shop.namespace, one["metadata"]["name"], notes)
        await shop.stays(0.5)


async def aborted(world: World) -> Shop:
    """It was given up."""
    shop = await paused(world)
    await shop.abort()
    await shop.becomes("Degraded")
    return shop


async def retained(world: World) -> Shop:
    """It is live, and v1 still runs, in case somebody wants to go back."""
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": DELAY_S})
    await shop.upgrade("v2")
    return shop


PHASES = (idle, paused, starting, measured, aborted, retained)


async def prepared(cluster: Cluster, instance: str) -> dict[str, tuple[str, str]]:
    """The namespace of each shop, with the version of its active Service when that was made."""

    async def one(number: int) -> tuple[str, str]:
        namespace = f"{instance}-{number}"
        cluster.ask("POST", "/api/v1/namespaces", f"{{metadata: {{name: {namespace}}}}}")
        shop = await PHASES[number](World(api, namespace, instance))
        return namespace, shop.since

    async with connect(kubeconfig=str(cluster.kubeconfig), qps=1000) as api:
        found = await asyncio.gather(*map(one, range(len(PHASES))))
    return {phase.__name__: where for phase, where in zip(PHASES, found, strict=True)}


@pytest.fixture(scope="module", params=["to ours", "to Argo's"])
def taken(
    request: pytest.FixtureRequest, cluster: Cluster, access: object, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Mapping[str, tuple[str, str]]]:
    """The shops, after one controller was stopped, and the other, which had stood by, is in charge."""
    instance, folder = f"test-{uuid4().hex[:8]}", tmp_path_factory.mktemp("controllers")
    cluster.ask("POST", "/api/v1/namespaces", f"{{metadata: {{name: {instance}}}}}")
    with skipping(), Processes(cluster.network, folder) as processes:
        ours = bluegreen(processes, installed(cluster, instance, folder), instance, "--qps=1000")
        argos = argo(cluster, processes, instance, f"--instance-id={instance}")
        first, second = (argos, ours) if request.param == "to ours" else (ours, argos)
        first.start()
        shops = asyncio.run(prepared(cluster, instance))
        second.start()
        until_blocking(lambda: "is not the leader: the Argo Rollouts controller is running" in ours.said(), ours.said)
        first.stop()
        yield shops
        second.stop()
    for namespace in (instance, *(namespace for namespace, _ in shops.values())):
        cluster.ask("DELETE", f"/api/v1/namespaces/{namespace}")


@pytest.fixture
def shop(api: Api, taken: Mapping[str, tuple[str, str]]) -> Callable[[str], Shop]:
    """Each shop by its phase."""
    return lambda phase: Shop(api, *taken[phase])


async def test_a_rollout_at_rest_stays_so_and_is_released_again(shop: Callable[[str], Shop]) -> None:
    idle = shop("idle")
    await idle.runs(v2=1)
    await idle.release("v3")
    await idle.becomes("Healthy")
    assert await idle.traffic() == ["v1", "v2", "v3"]


async def test_a_pause_lasts_until_somebody_promotes(shop: Callable[[str], Shop]) -> None:
    paused = shop("paused")
    await paused.becomes("Paused", "BlueGreenPause")
    await paused.runs(v1=1, v2=1)
    await paused.promote()
    await paused.becomes("Healthy")
    assert await paused.traffic() == ["v1", "v2"]


async def test_a_version_that_was_starting_is_live_when_it_is_ready(shop: Callable[[str], Shop]) -> None:
    starting = shop("starting")
    assert await starting.traffic() == ["v1"]
    await starting.befall("v2", None)
    await starting.becomes("Healthy")
    assert await starting.traffic() == ["v1", "v2"]


async def test_an_analysis_after_the_promotion_has_the_last_word(shop: Callable[[str], Shop]) -> None:
    measured = shop("measured")
    await measured.becomes("Progressing", "waiting for analysis to complete")
    ending = asyncio.create_task(end_measurements(measured))
    await measured.becomes("Healthy")
    ending.cancel()
    assert await measured.traffic() == ["v1", "v2"]


async def test_what_was_given_up_stays_so_until_it_is_retried(shop: Callable[[str], Shop]) -> None:
    aborted = shop("aborted")
    await aborted.becomes("Degraded", "RolloutAborted")
    await aborted.retry()
    await aborted.becomes("Paused", "BlueGreenPause")
    assert await aborted.traffic() == ["v1"]


async def first_write(shop: Shop, kind: Kind, name: str, holds: Callable[[Object], bool]) -> tuple[datetime, str]:
    """Return the time and the field manager of the first write that made `holds` true of an existing object's spec."""
    history = shop.api.watch(kind, shop.namespace, shop.since, fields=f"metadata.name={name}")
    was_false = False  # Argo's controller creates a ReplicaSet with 0 replicas, which is not a scale-down
    async with asyncio.timeout(WITHIN_S), aclosing(history):
        async for event_type, body in history:
            if event_type == "BOOKMARK":
                continue
            if not holds(body["spec"]):
                was_false = True
            elif was_false:
                writers = [entry for entry in body["metadata"]["managedFields"] if "f:spec" in entry["fieldsV1"]]
                return max((datetime.fromisoformat(entry["time"]), entry["manager"]) for entry in writers)
    raise AssertionError(f"the watch of {kind.name} {name} has ended")


@pytest.mark.nightly
async def test_the_version_to_go_back_to_runs_until_its_delay_is_over(shop: Callable[[str], Shop]) -> None:
    retained = shop("retained")
    await retained.runs(v2=1)
    assert await retained.traffic() == ["v1", "v2"]
    hashes = {version: revision for revision, version in (await retained.versions()).items()}
    switched_at, first = await first_write(
        retained, SERVICE, ACTIVE, lambda spec: spec["selector"].get(HASH_LABEL) == hashes["v2"]
    )
    scaled_down_at, second = await first_write(
        retained, REPLICA_SET, f"shop-{hashes['v1']}", lambda spec: spec["replicas"] == 0
    )
    assert (scaled_down_at - switched_at).total_seconds() >= DELAY_S - 1  # the times are rounded down to seconds
    assert first != second, "v1 was scaled down before the second controller took over"

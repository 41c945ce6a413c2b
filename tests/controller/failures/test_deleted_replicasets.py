"""The ReplicaSet that has the live traffic is deleted from outside."""

from pathlib import Path

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET, ROLLOUT, SERVICE, Object
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, ORDINAL
from bluegreen.controller.manager import ManagerOptions, run_manager
from tests.controller.objects import condition
from tests.controller.shop import ACTIVE, Shop
from tests.controller.watching import There
from tests.controller.world import World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def paused(world: World, **strategy: object) -> tuple[Shop, Object]:
    """Return a shop whose v2 waits for its promotion, and the live ReplicaSet."""
    shop = await world.deploy(replicas=2, strategy={"autoPromotionEnabled": False, **strategy})
    await shop.release("v2")
    stable = (await shop.becomes("Paused"))["status"]["stableRS"]
    return shop, await world.api.get(REPLICA_SET, world.namespace, f"shop-{stable}")


def identity(body: Object) -> tuple[object, ...]:
    metadata = body["metadata"]
    numbers = metadata["annotations"][ORDINAL], metadata["annotations"][ARGO_REVISION]
    return metadata["labels"][HASH_LABEL], numbers, metadata["ownerReferences"], body["spec"]


async def delete_and_await(shop: Shop, body: Object, propagation: str) -> Object:
    """Delete the ReplicaSet, and return its successor once that is available."""
    name = body["metadata"]["name"]

    def is_back(found: There) -> bool:
        is_new = name in found and found[name]["metadata"]["uid"] != body["metadata"]["uid"]
        return is_new and found[name]["status"].get("availableReplicas") == 2

    await shop.api.delete(REPLICA_SET, shop.namespace, name, propagation=propagation)
    return (await shop.until(REPLICA_SET, is_back, "the live ReplicaSet is back"))[name]


async def test_it_is_recreated_with_the_same_hash_and_number_however_it_is_deleted(world: World) -> None:
    shop, original = await paused(world)
    live = original
    for propagation in ("Background", "Foreground", "Orphan"):
        pods = {pod["metadata"]["name"] for pod in await shop.pods("v1")}
        live = await delete_and_await(shop, live, propagation)
        assert identity(live) == identity(original)
    assert {pod["metadata"]["name"] for pod in await shop.pods("v1")} == pods, "orphaned pods keep running"
    await shop.abort()
    await shop.becomes("Degraded", "all traffic is on")
    assert identity(await delete_and_await(shop, live, "Background")) == identity(original)
    assert await shop.traffic() == ["v1"]


async def test_it_keeps_its_number_when_there_is_no_older_revision(world: World) -> None:
    shop = await world.deploy(replicas=2, revisionHistoryLimit=0, strategy={"scaleDownDelaySeconds": 0})
    await shop.upgrade("v2")
    (live,) = (await shop.until(REPLICA_SET, lambda found: len(found) == 1, "v1 is deleted")).values()
    assert identity(await delete_and_await(shop, live, "Background"))[1] == ("2", "2")


async def test_it_is_not_recreated_while_its_rollout_is_being_deleted(world: World) -> None:
    shop, _ = await paused(world)
    await world.api.delete(ROLLOUT, world.namespace, "shop", propagation="Foreground")
    await world.until(ROLLOUT, lambda found: not found, "the Rollout is gone")
    await world.until(POD, lambda found: not found, "the pods are gone")
    assert await shop.versions() == {}


async def test_a_controller_that_never_saw_it_reports_degraded_with_the_way_out(world: World, access: Path) -> None:
    own = evolve(world, instance=world.namespace)
    options = ManagerOptions(str(access), instance=own.instance, metrics_port=0, leader_elect=False)
    with beside(run_manager(options)):
        shop, live = await paused(own)
    await world.api.delete(REPLICA_SET, world.namespace, live["metadata"]["name"])
    with beside(run_manager(options)):
        for cause in ("RevisionNotAvailable", "RolloutAborted"):
            status = (await shop.becomes("Degraded", cause))["status"]
            assert "was deleted and cannot be recreated" in status["message"]
            assert "Apply its pod template again, or use promote --full" in status["message"]
            assert "all traffic is on" not in status["message"]
            assert (condition(status, "Available")[0], status.get("availableReplicas", 0)) == ("False", 0)
            await shop.abort()
        await shop.release("v1")
        assert condition((await shop.becomes("Healthy"))["status"], "Available")[0] == "True"
    assert await shop.traffic() == ["v1"]


async def test_a_rollout_whose_active_service_is_deleted_is_not_available(world: World) -> None:
    shop = await world.deploy()
    await world.api.delete(SERVICE, world.namespace, ACTIVE)
    status = (await shop.becomes("Degraded", "does not exist"))["status"]
    assert (condition(status, "Available")[0], condition(status, "Healthy")[0]) == ("False", "False")

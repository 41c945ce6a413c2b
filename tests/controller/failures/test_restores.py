"""A Rollout is restored from a backup, or deleted and created again."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_TEMPLATE,
    CONFIG_MAP,
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT,
    SERVICE,
    Kind,
    Object,
    annotations_of,
)
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, STABLE
from tests.controller.backups import backed_up
from tests.controller.meter import meter
from tests.controller.shop import ACTIVE, Shop, template
from tests.controller.watching import There
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
ANALYSED: dict[str, Any] = {"prePromotionAnalysis": {"templates": [{"templateName": "smoke"}]}}


def marked(replica_sets: There) -> list[str]:
    return [body["metadata"]["labels"][HASH_LABEL] for body in replica_sets.values() if STABLE in annotations_of(body)]


def owners(replica_sets: There) -> list[list[str]]:
    return [[owner["uid"] for owner in body["metadata"].get("ownerReferences", ())] for body in replica_sets.values()]


async def back_up_and_delete(world: World, shop: Shop) -> dict[Kind, list[Object]]:
    stable = (await shop.status())["stableRS"]
    await shop.until(REPLICA_SET, lambda found: marked(found) == [stable], "the stable revision is marked")
    await shop.until(ROLLOUT, lambda found: annotations_of(found["shop"])[ARGO_REVISION] == "2", "it has revision 2")
    backup = {kind: (await world.api.list(kind, world.namespace))[0] for kind in (ROLLOUT, SERVICE, REPLICA_SET)}
    for kind in (ROLLOUT, SERVICE):
        for body in backup[kind]:
            await world.api.delete(kind, world.namespace, body["metadata"]["name"])
    await world.until(REPLICA_SET, lambda found: not found, "the ReplicaSets are gone")
    return backup


@pytest.mark.parametrize(
    ("order", "marks", "pinned"),
    [
        pytest.param((REPLICA_SET, SERVICE, ROLLOUT), True, True, id="as Velero does"),
        pytest.param((SERVICE, REPLICA_SET, ROLLOUT), False, True, id="Services first, from an earlier version"),
        pytest.param((SERVICE, ROLLOUT, REPLICA_SET), True, False, id="ReplicaSets last, Services from Git"),
    ],
)
async def test_a_revision_that_failed_its_analysis_gets_no_traffic_after_a_restore(
    world: World, order: tuple[Kind, ...], marks: bool, pinned: bool
) -> None:
    async with meter(0) as metrics:
        await world.make(ANALYSIS_TEMPLATE, "smoke", spec={"metrics": [metrics.metric()]})
        strategy = {**ANALYSED, "abortScaleDownDelaySeconds": 300}
        shop = await world.declare(template("v1", ready_after="2s"), strategy=strategy)
        await shop.becomes("Healthy")
        await shop.release("v2")
        await shop.becomes("Degraded")
        backup = await back_up_and_delete(world, shop)
        for kind in order:
            present = {body["metadata"]["name"] for body in (await world.api.list(kind, world.namespace))[0]}
            for body in (body for body in backup[kind] if body["metadata"]["name"] not in present):
                copy = backed_up(body, marks=marks, pinned=pinned or kind is not SERVICE)
                created = await world.api.create(kind, world.namespace, copy)
                if kind is SERVICE and body["metadata"]["name"] == ACTIVE:
                    shop = Shop(world.api, world.namespace, created["metadata"]["resourceVersion"])
            if kind is not ROLLOUT:
                await asyncio.sleep(0.5)
            elif kind is order[-1]:
                await shop.becomes("Healthy|Degraded")
            else:
                await shop.becomes("Progressing", "no stable revision was found")
            if kind is SERVICE and pinned:
                assert HASH_LABEL in (await world.api.get(SERVICE, world.namespace, ACTIVE))["spec"]["selector"]
        assert (await shop.becomes("Healthy|Degraded"))["status"]["phase"] == "Degraded"
        await shop.shows("v1")
    assert set(await shop.traffic()) <= {"v1"}
    uid = (await shop.get())["metadata"]["uid"]
    await shop.until(REPLICA_SET, lambda found: owners(found) == [[uid], [uid]], "the Rollout owns its ReplicaSets")


async def test_a_rollout_that_is_applied_again_owns_the_replicasets_that_it_orphaned(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 0})
    await shop.upgrade("v2")
    await shop.runs(v2=1)
    (pod,) = await shop.pods("v2")
    before = await shop.get()
    await world.api.delete(ROLLOUT, world.namespace, "shop", propagation="Orphan")
    await world.until(ROLLOUT, lambda found: not found, "the Rollout is gone")
    created = await world.make(ROLLOUT, "shop", labels=before["metadata"]["labels"], spec=before["spec"])
    uid = created["metadata"]["uid"]
    await shop.until(REPLICA_SET, lambda found: owners(found) == [[uid], [uid]], "the Rollout owns its ReplicaSets")
    await shop.becomes("Healthy")
    assert [again["metadata"]["uid"] for again in await shop.pods("v2")] == [pod["metadata"]["uid"]]
    await world.api.delete(ROLLOUT, world.namespace, "shop")
    await world.until(POD, lambda found: not found, "the pods are deleted with the Rollout")


async def test_a_new_rollout_does_not_wait_for_gates_behind_the_selector_of_a_deleted_one(world: World) -> None:
    shop = await world.deploy(strategy={"autoPromotionEnabled": False})
    before = await shop.get()
    # While this record exists, the controller does not clean up the Services, as if it were down.
    await world.make(CONFIG_MAP, "bluegreen-shop")
    await world.api.delete(ROLLOUT, world.namespace, "shop")
    await world.until(POD, lambda found: not found, "the pods are gone")
    assert await shop.live() == before["status"]["stableRS"]
    spec = {**before["spec"], "template": template("v2")}
    await world.make(ROLLOUT, "shop", labels=before["metadata"]["labels"], spec=spec)
    assert (await shop.becomes("Healthy|Paused"))["status"]["phase"] == "Healthy"
    assert await shop.live() == "v2"

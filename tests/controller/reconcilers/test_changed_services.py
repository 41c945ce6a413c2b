"""One commit changes the image and the names of the Services. The live Service never reaches the new revision early."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY, SERVICE
from bluegreen.controller.declaration.object_names import NAMES
from tests.controller.reconcilers.test_service_cleanup import NAME, PREVIEW, play

TYPO = "shop-activ"


def add_service(cluster, name):
    cluster.server.create(SERVICE, NAME, {"metadata": {"name": name}, "spec": {"selector": {"app": NAME}}})


def forget_names(cluster):
    """Make the status look like that of an earlier version, which stored no names."""
    conditions = [item for item in cluster.team.rollout(NAME)["status"]["conditions"] if item["type"] != NAMES]
    cluster.team.change(NAME, {"status": {"conditions": conditions}}, "status")


async def commit(cluster, controller, **strategy):
    def change():
        cluster.strategy(**strategy)
        cluster.team.release(NAME)
        if controller == "upgraded":
            forget_names(cluster)

    if controller == "running":
        change()
    else:
        await cluster.restart(change)
    await asyncio.sleep(60)


@pytest.mark.parametrize("controller", ["running", "restarted", "upgraded"])
@pytest.mark.parametrize("exists", [True, False], ids=["exists", "appears later"])
def test_the_old_service_keeps_the_stable_revision_until_the_promotion(controller, exists):
    async def scene(cluster):
        if exists:
            add_service(cluster, TYPO)
        await commit(cluster, controller, activeService=TYPO)
        if not exists:
            assert (cluster.replicas(), cluster.is_released()) == ({"shop:v0": 2}, False)
            status = cluster.team.rollout(NAME)["status"]
            assert status["phase"] == "Degraded"
            assert TYPO in status["message"]
            assert "delete" not in status["message"].lower()
            add_service(cluster, TYPO)
            await asyncio.sleep(60)
        assert cluster.replicas() == {"shop:v0": 2, "shop:v1": 2}
        assert cluster.customers == set(cluster.reached(TYPO)) == {"shop:v0"}
        cluster.team.promote(NAME)
        await asyncio.sleep(60)
        assert (set(cluster.reached(TYPO)), cluster.is_released()) == ({"shop:v1"}, True)

    play(scene)


def test_the_old_service_never_reaches_an_aborted_revision_that_still_runs():
    async def scene(cluster):
        await commit(cluster, "running", abortScaleDownDelaySeconds=600)
        cluster.team.change(NAME, {"status": {"abort": True}}, "status")
        await asyncio.sleep(10)
        add_service(cluster, TYPO)
        await commit(cluster, "running", activeService=TYPO)
        cluster.team.promote(NAME)
        await asyncio.sleep(60)
        assert (cluster.replicas()["shop:v1"], set(cluster.reached(NAME))) == (2, {"shop:v2"})
        await asyncio.sleep(700)
        assert (cluster.customers, cluster.is_released()) == ({"shop:v0", "shop:v2"}, True)

    play(scene)


def test_the_service_of_a_misspelled_router_keeps_its_revision():
    async def scene(cluster):
        def misspell():
            forget_names(cluster)
            cluster.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"routers": [{"service": {"active": TYPO}}]}})

        add_service(cluster, "inner")
        spec = {"rolloutRef": {"name": NAME}, "routers": [{"service": {"active": "inner"}}]}
        cluster.server.create(ROLLOUT_POLICY, NAME, {"metadata": {"name": NAME}, "spec": spec})
        await asyncio.sleep(20)
        await cluster.restart(misspell)
        await asyncio.sleep(60)
        assert not cluster.is_released("inner")

    play(scene)


def test_swapped_services_swap_their_roles():
    async def scene(cluster):
        await commit(cluster, "running", activeService=PREVIEW, previewService=NAME)
        assert (set(cluster.reached(PREVIEW)), set(cluster.reached(NAME))) == ({"shop:v0"}, {"shop:v1"})

    play(scene)


def test_a_missing_preview_service_does_not_affect_live_traffic():
    async def scene(cluster):
        await commit(cluster, "running", previewService=TYPO)
        assert (cluster.replicas(), cluster.customers) == ({"shop:v0": 2, "shop:v1": 2}, {"shop:v0"})

    play(scene)


def test_no_revision_starts_while_the_active_service_is_deleted():
    async def scene(cluster):
        cluster.server.delete(SERVICE, NAME, NAME)
        await commit(cluster, "running")
        assert cluster.replicas() == {"shop:v0": 2}
        add_service(cluster, NAME)
        await asyncio.sleep(60)
        assert (cluster.replicas(), cluster.customers) == ({"shop:v0": 2, "shop:v1": 2}, {"shop:v0"})
        cluster.team.dark.clear()

    play(scene)


def test_the_status_stays_current_while_the_preview_service_is_missing():
    async def scene(cluster):
        cluster.server.delete(SERVICE, NAME, PREVIEW)
        await asyncio.sleep(60)
        cluster.team.change(NAME, {"spec": {"replicas": 3}})
        await asyncio.sleep(120)
        rollout = cluster.team.rollout(NAME)
        assert (rollout["status"]["availableReplicas"], rollout["status"]["message"].count(PREVIEW)) == (3, 1)
        await asyncio.sleep(600)
        assert cluster.team.rollout(NAME) == rollout

    play(scene)

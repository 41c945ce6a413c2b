"""What the controller makes of the request that `undo` leaves in the status, in virtual time."""

import asyncio
from datetime import timedelta

import pytest

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT
from bluegreen.controller.status.command_requests import UNDO, CommandRequest, request_types
from tests.controller.simulated.life import Process
from tests.controller.simulated.play import NAME, play


def declare(shop, image):
    shop.team.change(NAME, {"spec": {"template": {"spec": {"containers": [{"name": "shop", "image": image}]}}}})


async def released(shop):
    """Release a bad revision, and wait until the good one is scaled down. Return both."""
    good = shop.team.shows(NAME)
    shop.strategy(abortScaleDownDelaySeconds=None)
    declare(shop, "shop:bad")
    await asyncio.sleep(20)
    shop.team.promote(NAME)
    await asyncio.sleep(60)
    assert shop.replicas() == [0, 2]
    return good, shop.team.shows(NAME)


def request_undo(shop, good, bad):
    condition = CommandRequest("1", UNDO, good, by="ann", undone=(bad,)).condition(shop.server.now())
    shop.team.change(NAME, {"status": {"conditions": [*shop.status("conditions"), condition]}}, "status")


def later_statuses(shop):
    """Return a list that gets each later status, and whether it claims to describe the latest spec."""
    statuses = []

    def note(change):
        if change.kind is ROLLOUT:
            status = change.body["status"]
            statuses.append((status, status["observedGeneration"] == str(change.body["metadata"]["generation"])))

    shop.server.heard.append(note)
    return statuses


@pytest.mark.parametrize("edit_after_s", [0, 3])
def test_an_undo_is_never_degraded_between_its_request_and_its_edit(edit_after_s):
    async def scene(shop):
        good, bad = await released(shop)
        statuses = later_statuses(shop)
        request_undo(shop, good, bad)
        await asyncio.sleep(edit_after_s)
        declare(shop, "shop:v0")
        await asyncio.sleep(20)
        assert (shop.team.shows(NAME), shop.replicas()) == (good, [2, 0])
        assert {(status["phase"], status.get("abort")) for status, _ in statuses} == {
            ("Progressing", None),
            ("Healthy", None),
        }

    play(scene)


def test_a_sync_during_an_undo_never_looks_like_a_healthy_release():
    async def scene(shop):
        good, bad = await released(shop)
        request_undo(shop, good, bad)
        declare(shop, "shop:v0")
        await asyncio.sleep(0.1)
        statuses = later_statuses(shop)
        declare(shop, "shop:bad")
        await asyncio.sleep(30)
        assert {status["phase"] for status, is_current in statuses if is_current} == {"Degraded"}
        assert (shop.team.shows(NAME), shop.replicas()) == (good, [2, 0])

    play(scene)


@pytest.mark.parametrize(("image", "phase"), [("shop:v0", "Healthy"), ("shop:bad", "Degraded"), ("shop:fix", "Paused")])
def test_an_undo_waits_for_a_controller_that_is_down_whatever_is_declared_meanwhile(image, phase):
    async def scene(shop):
        good, bad = await released(shop)
        await shop.process.kill()
        request_undo(shop, good, bad)
        declare(shop, image)
        await asyncio.sleep(3600)
        shop.process = Process.start(shop.server)
        await asyncio.sleep(60)
        assert (shop.team.shows(NAME), shop.replicas()[:2], shop.status("phase")) == (good, [2, 0], phase)
        assert not request_types(shop.team.rollout(NAME))

    play(scene)


@pytest.mark.parametrize("killed_after_s", [0.05, 0.5, 2, 4])
def test_the_next_controller_completes_an_undo_that_a_sync_has_reversed(killed_after_s):
    async def scene(shop):
        good, bad = await released(shop)
        request_undo(shop, good, bad)
        await asyncio.sleep(killed_after_s)
        await shop.restart()
        await asyncio.sleep(60)
        assert (shop.team.shows(NAME), shop.replicas(), shop.status("abort")) == (good, [2, 0], True)

    play(scene)


@pytest.mark.parametrize("image", ["shop:v0", "shop:bad"])
def test_an_undo_completes_if_the_spec_becomes_invalid(image):
    async def scene(shop):
        good, bad = await released(shop)
        request_undo(shop, good, bad)
        declare(shop, image)
        shop.team.spoil(NAME)
        await asyncio.sleep(60)
        assert (shop.team.shows(NAME), shop.replicas()) == (good, [2, 0])
        declare(shop, "shop:bad")
        shop.strategy(prePromotionAnalysis=None)
        await asyncio.sleep(60)
        assert (shop.team.shows(NAME), shop.replicas(), shop.status("abort")) == (good, [2, 0], True)

    play(scene)


def test_the_retry_action_of_argo_cd_releases_a_rejected_template_with_its_gates():
    async def scene(shop):
        good, bad = await released(shop)
        request_undo(shop, good, bad)
        await asyncio.sleep(30)
        assert (shop.status("phase"), shop.status("abort")) == ("Degraded", True)
        shop.team.change(NAME, {"status": {"abort": None}}, "status")
        await asyncio.sleep(30)
        assert (shop.team.shows(NAME), shop.status("phase")) == (good, "Paused")
        shop.team.promote(NAME)
        await asyncio.sleep(30)
        assert (shop.team.shows(NAME), shop.status("phase")) == (bad, "Healthy")

    play(scene)


@pytest.mark.parametrize(("edit_s", "stays_s"), [(120, 120), (30, 60)], ids=["later", "earlier"])
def test_the_deadline_of_an_undone_revision_can_be_moved_past_its_written_delay(edit_s, stays_s):
    async def scene(shop):
        good, bad = await released(shop)
        shop.strategy(scaleDownDelaySeconds=600, abortScaleDownDelaySeconds=60)
        request_undo(shop, good, bad)
        declare(shop, "shop:v0")
        undone_at = shop.server.now()
        await asyncio.sleep(20)
        deadline = (undone_at + timedelta(seconds=edit_s)).isoformat()
        annotations = {"scale-down-deadline": deadline}
        shop.server.patch(REPLICA_SET, NAME, f"{NAME}-{bad}", {"metadata": {"annotations": annotations}})
        await asyncio.sleep(stays_s - 22)
        assert shop.replicas() == [2, 2]
        await asyncio.sleep(15)
        assert shop.replicas() == [2, 0]

    play(scene)

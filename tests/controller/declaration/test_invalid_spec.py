"""Declarations that cannot be used, or are not for this controller any more: what runs goes on running."""

from __future__ import annotations

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, ROLLOUT, SERVICE
from bluegreen.controller.status.record_condition import has_record
from tests.controller.simulated.play import NAME, Play, play


@pytest.mark.parametrize("restarted", [False, True])
def test_what_is_canary_now_goes_back_and_keeps_nothing_of_ours(restarted: bool) -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(10)
        assert play.replicas() == [2, 2]
        if restarted:
            await play.restart()
        play.team.change(NAME, {"spec": {"strategy": {"blueGreen": None, "canary": {}}}})
        await asyncio.sleep(1)
        assert all(HASH_LABEL in one["spec"]["selector"] for one in play.server.select(SERVICE, NAME))
        await asyncio.sleep(60)

    after = play(scene)
    assert after.replicas() == [2, 0]
    assert not any(HASH_LABEL in one["spec"]["selector"] for one in after.server.select(SERVICE, NAME))
    assert not has_record(after.team.rollout(NAME))


@pytest.mark.parametrize("restarted", [False, True])
def test_a_template_that_is_gone_holds_the_promotion_and_nothing_else(restarted: bool) -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(10)
        play.team.spoil(NAME)
        if restarted:
            await play.restart()
        await asyncio.sleep(5)
        assert play.status("phase") == "Degraded"
        assert "gone" in play.status("message")
        play.team.change(NAME, {"spec": {"replicas": 3}})
        play.team.promote(NAME)
        await asyncio.sleep(30)
        assert play.replicas() == [3, 3]
        assert play.team.shows(NAME) == play.status("stableRS") != play.status("currentPodHash")
        play.team.abort(NAME)
        await asyncio.sleep(60)
        assert play.replicas() == [3, 0]

    play(scene)


def test_a_declaration_that_is_mended_goes_on_where_it_was() -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(10)
        play.team.spoil(NAME)
        await asyncio.sleep(10)
        play.strategy(prePromotionAnalysis=None)
        await asyncio.sleep(5)
        assert play.status("phase") == "Paused"
        play.team.promote(NAME)
        await asyncio.sleep(20)
        assert play.status("phase") == "Healthy"
        assert play.team.shows(NAME) == play.status("currentPodHash")

    play(scene)


def test_a_rollout_that_is_replaced_in_the_midst_of_a_release_owns_what_it_makes() -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(1)
        declared = play.team.rollout(NAME)
        play.server.delete(ROLLOUT, NAME, NAME)
        play.server.create(ROLLOUT, NAME, {"metadata": {"name": NAME}, "spec": declared["spec"]})
        await asyncio.sleep(20)
        play.team.dark.clear()  # its pods went with the old one

    server = play(scene).server
    uid = server.get(ROLLOUT, NAME, NAME)["metadata"]["uid"]
    owners = [one["metadata"]["ownerReferences"][0]["uid"] for one in server.select(REPLICA_SET, NAME)]
    assert owners == [uid]


def test_a_preview_service_that_never_comes_back_is_asked_for_seldom() -> None:
    async def scene(play: Play) -> None:
        assert any(play.server.select(SERVICE, NAME, name=f"{NAME}-preview"))
        play.team.lose_preview(NAME)
        play.team.release(NAME)
        await asyncio.sleep(10)
        assert "waiting for the preview route" in play.status("message")  # nobody could look at it: only --full goes on
        play.team.change(NAME, {"status": {"promoteFull": True}}, "status")
        await asyncio.sleep(50)
        assert play.status("phase") == "Healthy"
        play.team.lose_hash(NAME)  # which is put right, and not worth a write
        await asyncio.sleep(10)
        before = play.process.api.calls
        await asyncio.sleep(600)
        assert play.process.api.calls - before < 600

    play(scene)


@pytest.mark.parametrize("canary_s", [5, 60])
def test_a_release_given_up_for_a_canary_begins_anew_when_that_is_blue_green_again(canary_s: int) -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(10)
        declared = play.team.rollout(NAME)["spec"]["strategy"]["blueGreen"]
        play.team.change(NAME, {"spec": {"strategy": {"blueGreen": None, "canary": {}}}})
        await asyncio.sleep(canary_s)
        assert has_record(play.team.rollout(NAME)) == (canary_s < 30)
        play.team.change(NAME, {"spec": {"strategy": {"blueGreen": declared, "canary": None}}})
        await asyncio.sleep(20)
        assert play.status("phase") == "Paused"
        assert play.team.shows(NAME) == play.status("stableRS")

    play(scene)


@pytest.mark.parametrize("replicas", [-1, "two"])
def test_invalid_replicas_keep_the_running_size_and_do_not_stop_an_abort(replicas: object) -> None:
    async def scene(play: Play) -> None:
        play.team.release(NAME)
        await asyncio.sleep(10)
        play.team.change(NAME, {"spec": {"replicas": replicas}})
        await play.restart()
        await asyncio.sleep(5)
        assert (play.status("phase"), play.replicas()) == ("Degraded", [2, 2])
        play.team.abort(NAME)
        await asyncio.sleep(60)
        assert play.replicas() == [2, 0]

    play(scene)

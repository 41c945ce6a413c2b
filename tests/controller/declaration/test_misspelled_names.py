"""An abort moves traffic back while the spec misnames the Services, with a simulated API server."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, OWN_ROLLOUT, ROLLOUT, ROLLOUT_POLICY, SERVICE
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.controller.declaration.fallback_rollout import fallback_rollout
from bluegreen.controller.declaration.object_names import NAMES
from bluegreen.controller.declaration.spec_reader import SpecReader
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.play import NAME, play
from tests.controller.simulated.server import Server
from tests.support.engines import virtual
from tests.support.worlds import healthy

MISTAKES = {
    "misspelled value": {"strategy": {"blueGreen": {"activeService": "shpo"}}},
    "misspelled key": {"strategy": {"blueGreen": {"activeService": None, "activeServcie": NAME}}},
    "removed field": {"strategy": {"blueGreen": {"activeService": None}}},
    "misspelled strategy": {"strategy": {"blueGreen": None, "blueGren": {"activeService": NAME}}},
    "the preview Service": {"strategy": {"blueGreen": {"activeService": f"{NAME}-preview"}}},
    "a Service of other pods": {"strategy": {"blueGreen": {"activeService": "cart"}}},
    "a workloadRef that is text": {"workloadRef": "web"},
    "a workloadRef beside the template": {"workloadRef": {"kind": "Deployment", "name": "web"}},
    "misspelled selector": {"selector": {"matchLabels": {"app": "shpo"}}},
    "misspelled preview key": {"strategy": {"blueGreen": {"previewService": None, "previewServcie": "x"}}},
}


def add_service(play, name, app=NAME):
    play.server.create(SERVICE, NAME, {"metadata": {"name": name}, "spec": {"selector": {"app": app}}})


def selected(play, service):
    return play.server.get(SERVICE, NAME, service)["spec"]["selector"].get(HASH_LABEL)


async def promote_new_revision(play):
    """Complete a release whose previous revision keeps running. Return the old and the new revision."""
    play.strategy(scaleDownDelaySeconds=600)
    old = play.team.shows(NAME)
    play.team.release(NAME)
    await asyncio.sleep(50)
    play.team.promote(NAME)
    await asyncio.sleep(20)
    assert play.team.shows(NAME) != old
    return old, play.team.shows(NAME)


@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.parametrize("mistake", MISTAKES)
def test_an_abort_moves_traffic_back_and_the_spec_stays_invalid(mistake, restarted):
    async def scene(play):
        add_service(play, "cart", "cart")
        old, new = await promote_new_revision(play)
        play.team.change(NAME, {"spec": MISTAKES[mistake]})
        if restarted:
            await play.restart()
        await asyncio.sleep(20)
        assert (play.team.shows(NAME), selected(play, f"{NAME}-preview")) == (new, new)
        if restarted:
            await play.restart()
        play.team.abort(NAME)
        await asyncio.sleep(3)
        assert play.team.shows(NAME) == play.status("blueGreen")["activeSelector"] == old
        await asyncio.sleep(700)
        assert (play.team.shows(NAME), selected(play, "cart")) == (old, None)
        assert play.status("message").startswith("InvalidSpec")

    play(scene)


def test_a_misspelled_preview_service_does_not_hold_an_abort():
    async def scene(play):
        old, _ = await promote_new_revision(play)
        play.strategy(previewService="shpo")
        await asyncio.sleep(20)
        play.team.abort(NAME)
        await asyncio.sleep(3)
        assert play.team.shows(NAME) == old

    play(scene)


@pytest.mark.parametrize("router", [{"service": {"active": "shpo"}}, {"service": {"actve": "inner"}}, {"servcie": {}}])
def test_an_abort_moves_the_services_of_a_policy_with_a_misspelled_router(router):
    async def scene(play):
        add_service(play, "inner")
        routers = [{"service": {}}, {"name": "inner", "service": {"active": "inner"}}]
        spec = {"rolloutRef": {"name": NAME}, "routers": routers}
        play.server.create(ROLLOUT_POLICY, NAME, {"metadata": {"name": NAME}, "spec": spec})
        old, new = await promote_new_revision(play)
        play.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"routers": [routers[0], {"name": "inner", **router}]}})
        await play.restart()
        await asyncio.sleep(20)
        assert selected(play, "inner") == new
        play.team.abort(NAME)
        await asyncio.sleep(3)
        assert (selected(play, NAME), selected(play, "inner")) == (old, old)

    play(scene)


@pytest.mark.parametrize("is_cached", [True, False], ids=["cached routers", "queried routers"])
def test_a_renamed_service_takes_over_once_it_exists(is_cached, monkeypatch):
    if not is_cached:
        monkeypatch.setattr("bluegreen.controller.reconcilers.rollout.cached_decision.CACHED_ROUTERS", frozenset())

    async def scene(play):
        live = play.team.shows(NAME)
        play.strategy(activeService="renamed")
        await asyncio.sleep(60)
        assert (play.status("phase"), selected(play, NAME)) == ("Degraded", live)
        add_service(play, "renamed")
        await asyncio.sleep(20)
        assert (play.status("phase"), selected(play, "renamed"), selected(play, NAME)) == ("Healthy", live, None)
        play.team.change(NAME, {"spec": {"progressDeadlineSeconds": 777}})
        await asyncio.sleep(3)
        assert play.status("observedGeneration") == str(play.team.rollout(NAME)["metadata"]["generation"])

    play(scene)


def test_a_service_that_another_rollout_names_is_handed_over():
    async def scene(play):
        spec = {**play.team.rollout(NAME)["spec"], "strategy": {"blueGreen": {"activeService": NAME}}}
        play.server.create(ROLLOUT, NAME, {"metadata": {"name": "successor"}, "spec": spec})
        play.strategy(activeService="shpo")
        await asyncio.sleep(60)
        assert play.server.get(SERVICE, NAME, NAME)["metadata"]["annotations"][ARGO_MARK] == "successor"

    play(scene)


@pytest.mark.parametrize("text", ["", "[]", '{"active": 1, "routers": 2}', '{"workload": {"kind": "Node"}}'])
def test_names_that_a_client_has_damaged_are_stored_again(text):
    async def scene(play):
        conditions = play.status("conditions")
        (stored,) = (item["message"] for item in conditions if item["type"] == NAMES)
        damaged = [{**item, "message": text} if item["type"] == NAMES else item for item in conditions]
        play.team.change(NAME, {"status": {"conditions": damaged}}, "status")
        await asyncio.sleep(10)
        assert [item["message"] for item in play.status("conditions") if item["type"] == NAMES] == [stored]

    play(scene)


@virtual
async def test_the_fallback_keeps_only_the_notify_entries_that_the_controller_accepts():
    notify = [{"command": ["true"]}, {"webhok": {}}, {"webhook": {"url": "http://127.0.0.1:1/"}}]
    spec = {
        "selector": {"matchLabels": {"app": "shop"}},
        "template": {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [{"name": "a", "image": "a"}]}},
        "strategy": {"blueGreen": {"activeService": "shop"}},
        "policy": {"notify": notify},
    }
    head = {"apiVersion": OWN_ROLLOUT.version, "kind": "Rollout", "metadata": {"name": "shop", "namespace": "shop"}}
    rollout = await fallback_rollout(SimulatedApi(Server()), SpecReader(), {**head, "spec": spec}, healthy().memory)
    assert [bool(rule.command) for rule in rollout.policy.notify] == [False]

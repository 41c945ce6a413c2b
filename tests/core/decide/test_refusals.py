"""A router that refuses a new revision stops the release before any traffic moves, but never stops a rollback."""

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Progressing, Promoting
from bluegreen.backends.memory import MemoryRouter
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import ActionFailure, LayerSeen, Unobserved
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError
from bluegreen.testing.invariants.status import ALL_CLEAR
from tests.support.worlds import START, V1, V2, V3, Play, Says, healthy, released


def refuse(play: Play, router: str, revision: RevisionId) -> MemoryRouter:
    """From now on, the router has no backend for the revision, and reports a permanent error for adding one."""
    failure = ActionFailure(f"prepare layer {router}", "rule 10 has a login (move it)", START, permanent=True)

    adapter = next(one for one in play.backend.routers if one.name == router)

    async def prepare(targets) -> None:
        allowed = frozenset(target for target in targets if target.revision != revision)
        if allowed != play.world.layers[router].prepared:
            await MemoryRouter.prepare(adapter, allowed)
        raise PermanentBackendError("rule 10 has a login", remedy="move it")

    adapter.prepare = prepare
    play.alter = lambda snapshot: evolve(snapshot, troubles=(failure,))
    return adapter


def test_a_refusal_by_the_last_router_keeps_the_first_router_from_switching() -> None:
    play = healthy(layers=("outer", "inner"))
    adapter = refuse(play, "inner", V2)
    play.apply("v2")
    play.go(60)
    assert play.reason is Reason.BACKEND
    assert play.phase(Degraded).why == f"router inner cannot route to revision {V2}: rule 10 has a login (move it)"
    assert play.live() == {"outer": V1, "inner": V1}
    del adapter.prepare
    play.alter = lambda snapshot: snapshot
    play.go(60)
    play.phase(Healthy)
    assert play.live() == {"outer": V2, "inner": V2}


@pytest.mark.parametrize(
    ("layers", "slow"), [(("outer",), "outer"), (("outer", "inner"), "outer"), (("outer", "inner"), "inner")]
)
def test_a_refusal_that_arrives_after_the_replicas_are_available_holds_the_release_too(layers, slow) -> None:
    play = healthy(layers=layers)
    adapter = refuse(play, slow, V2)
    with_refusal, play.alter = play.alter, lambda snapshot: snapshot
    play.apply("v2")
    play.go(20)
    play.phase(Promoting)
    assert play.live() == dict.fromkeys(layers, V1)
    play.alter = with_refusal
    play.go(1000)
    assert (play.reason, play.wanted()[V2], play.live()) == (Reason.BACKEND, 2, dict.fromkeys(layers, V1))
    assert not any(phrase in play.phase(Degraded).message for phrase in ALL_CLEAR)
    del adapter.prepare
    play.alter = lambda snapshot: snapshot
    play.go(60)
    play.phase(Healthy)
    assert play.live() == dict.fromkeys(layers, V2)


@pytest.mark.parametrize(("image", "revision", "wait_s"), [("v3", V3, 40), ("v1", V1, 5)])
def test_a_silent_later_router_delays_a_release_briefly_and_a_rollback_not_at_all(image, revision, wait_s) -> None:
    play = released(layers=("outer", "inner"))
    play.go(600)
    refuse(play, "inner", revision)
    play.alter = lambda snapshot: snapshot
    play.apply(image)
    play.go(wait_s)
    assert play.live() == {"outer": revision, "inner": V2}


def test_the_wait_for_a_later_router_leaves_the_first_one_its_whole_deadline() -> None:
    play = healthy(layers=("outer", "inner"))
    play.world.layers["outer"].converge_after_s = 100
    adapter = refuse(play, "inner", V2)
    play.alter = lambda snapshot: snapshot
    play.apply("v2")
    play.go(40)
    del adapter.prepare
    play.go(200)
    assert play.phase(Healthy).revision == V2


def test_a_silent_later_router_does_not_prolong_an_outage() -> None:
    play = healthy(layers=("outer", "inner"))
    refuse(play, "inner", V2)
    play.alter = lambda snapshot: snapshot
    play.apply("v2")
    play.go(5)
    play.world.delete_elsewhere(V1)
    play.go(1)
    assert play.live()["outer"] == V2


def test_a_refused_revision_does_not_block_a_rollback_to_the_previous_revision() -> None:
    play = released(scale_down_delay_seconds=600)
    refuse(play, "edge", V3)
    play.apply("v3")
    play.go(5)
    assert play.reason is Reason.BACKEND
    play.apply("v1")
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V1}


@pytest.mark.parametrize("unobserved", ["layer edge", "workloads"])
def test_a_rollback_past_a_refused_revision_survives_a_failed_observation(unobserved: str) -> None:
    play = released(scale_down_delay_seconds=600)
    refuse(play, "edge", V3)
    play.apply("v3")
    play.go(5)
    play.apply("v1")
    while not isinstance(play.memory.phase, Promoting):
        play.step(act=False)
    play.world.blind(unobserved)
    play.go(1)
    play.world.see(unobserved)
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V1}


def test_a_rollback_past_a_refused_revision_waits_for_the_address_of_a_replaced_replica() -> None:
    play = released(scale_down_delay_seconds=600)
    refuse(play, "edge", V3)
    play.apply("v3")
    play.go(5)
    play.apply("v1")
    while not isinstance(play.memory.phase, Promoting):
        play.step(act=False)
    play.world.scale_elsewhere(V1, 1)
    play.world.scale_elsewhere(V1, 2)
    play.world.recover(V1)
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V1}


def test_a_fast_track_rollback_waits_until_a_router_error_is_corrected() -> None:
    play = released(scale_down_delay_seconds=600)
    play.go(10)
    (adapter,) = play.backend.routers
    failure = ActionFailure("point active of layer edge at revision 1", "invalid file (fix it)", START, permanent=True)

    async def point(*_arguments, **_options) -> None:
        raise PermanentBackendError("invalid file", remedy="fix it")

    adapter.point = point
    play.alter = lambda snapshot: evolve(snapshot, troubles=(failure,))
    play.apply("v1")
    play.go(719)
    assert "invalid file (fix it)" in play.phase(Promoting).message
    assert play.wanted()[V1] == 2
    play.world.layers["edge"].converge_after_s = 30
    del adapter.point
    play.alter = lambda snapshot: snapshot
    play.go(40)
    play.phase(Healthy)
    assert play.live() == {"edge": V1}


def test_gates_do_not_start_while_the_preview_route_cannot_be_observed() -> None:
    """The preview still leads to the stable revision, so a gate would pass for a revision that it never measured."""
    play = healthy(gates=(Says("smoke"),), preview_service="preview")
    unobserved = LayerSeen("edge", Unobserved(play.now, "connection refused"))
    play.alter = lambda snapshot: evolve(snapshot, layers=(unobserved,))
    play.apply("v2")
    play.go(1000)
    assert play.world.layers["edge"].preview == V1
    assert "cannot observe router edge" in play.phase(Progressing).message
    assert play.memory.gates == ()
    play.alter = lambda snapshot: snapshot
    play.go(10)
    assert play.world.layers["edge"].preview == V2
    assert [memory.gate for memory in play.memory.gates] == ["smoke"]

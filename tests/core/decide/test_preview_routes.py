"""The preview route after an abort, and with replicas that become ready only once they are routed to."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen import Paused
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.actions import Retire
from bluegreen.core.decide.preview_route import PREVIEW_MOVE_S
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RouterSpec
from tests.support.worlds import V1, V2, V3, Play, healthy

PREVIEW = {"preview_service": "shop-preview", "auto_promotion_enabled": False, "settle_seconds": 2}


def aborted(**fields: Any) -> Play:
    play = healthy(**PREVIEW, **fields)
    play.apply("v2")
    play.go(5)
    play.command(commands.abort)
    play.go()
    return play


def preview(play: Play, router: str = "edge") -> object:
    return play.world.layers[router].preview


def test_the_preview_stays_on_an_aborted_revision_and_leaves_before_its_scale_down() -> None:
    play = aborted(abort_scale_down_delay_seconds=100)
    play.go(99)
    assert (preview(play), play.live()) == (V2, {"edge": V1})
    play.go(1)
    assert (preview(play), play.wanted()) == (V1, {V1: 2, V2: 2})
    play.go(1)
    assert play.wanted() == {V1: 2, V2: 2}, "the move has not reached all clients yet"
    play.go(1)
    assert (preview(play), play.wanted()) == (V1, {V1: 2})
    assert play.decide().actions == ()


def test_the_preview_stays_on_an_aborted_revision_that_is_kept_for_ever() -> None:
    play = aborted(abort_scale_down_delay_seconds=0)
    play.go(10_000)
    assert preview(play) == V2
    play.world.set_ready_after("v3", 20)
    play.apply("v3")
    play.go(1)
    assert preview(play) == V1
    play.go(20)
    assert preview(play) == V3


@pytest.mark.parametrize(("delay_s", "shown"), [(None, V1), (30, V2)])
def test_the_preview_stays_on_a_revision_that_was_rolled_back_only_for_a_written_delay(delay_s, shown) -> None:
    play = healthy(abort_scale_down_delay_seconds=delay_s, **PREVIEW)
    play.apply("v2")
    play.go(5)
    play.command(commands.promote)
    play.go(5)
    assert play.live() == {"edge": V2}
    play.command(commands.abort)
    play.go(5)
    assert (preview(play), play.live()) == (shown, {"edge": V1})


def test_the_preview_leaves_an_aborted_revision_while_no_replica_is_ready() -> None:
    play = aborted()
    play.world.fail(V2)
    play.go(1)
    assert preview(play) == V1
    play.world.recover(V2)
    play.go(1)
    assert preview(play) == V2


def test_the_preview_leaves_an_aborted_revision_that_another_process_scales_down() -> None:
    play = aborted()
    play.world.scale_elsewhere(V2, 0)
    play.go()
    assert preview(play) == V1


def test_an_abort_stops_mirroring_at_once() -> None:
    routers = RouterSpec(name="edge"), RouterSpec("istio", "mesh", {"mirror": {"percentage": 10}})
    play = aborted(routers=routers)
    assert (preview(play), preview(play, "mesh")) == (V2, V1)


def test_the_preview_moves_first_even_if_no_engine_ran_when_the_delay_expired() -> None:
    play = aborted()
    play.seconds += 1000
    play.restart()
    assert not any(isinstance(action, Retire) for action in play.step().actions)
    assert preview(play) == V1
    play.go(2)
    assert play.wanted() == {V1: 2}


def test_a_preview_that_cannot_be_moved_delays_the_scale_down_only_for_a_while() -> None:
    play = aborted(abort_scale_down_delay_seconds=10)
    play.world.refuse("layer edge point", 10_000)
    play.go(10 + PREVIEW_MOVE_S - 1)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert (preview(play), play.wanted()) == (V2, {V1: 2})


@pytest.mark.parametrize("awaiting", [0, 1])
def test_the_preview_moves_to_a_replica_that_waits_for_traffic_but_live_traffic_does_not(awaiting: int) -> None:
    def with_gates(snapshot: Snapshot) -> Snapshot:
        seen = snapshot.workloads
        assert isinstance(seen, Observed)
        states = tuple(evolve(state, awaiting_traffic=awaiting * (state.id == V2)) for state in seen.value.revisions)
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, revisions=states)))

    play = healthy(**PREVIEW)
    play.alter = with_gates
    play.world.set_ready_after("v2", NEVER)
    play.apply("v2")
    play.go(60)
    assert (preview(play), play.live()) == (V2 if awaiting else V1, {"edge": V1})
    assert not any(gate.revision == V2 for gate in play.memory.gates)
    play.world.recover(V2)
    play.go(5)
    play.phase(Paused)

"""Live traffic with nothing behind it: whatever the phase, it is said."""

import pytest
from attrs import evolve

from bluegreen import Healthy, Paused, Progressing, Promoting
from bluegreen.core import commands
from bluegreen.core.outages import reports_outage, wrong_routes
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown
from bluegreen.core.spec import OnFailure
from tests.support.worlds import V1, V2, healthy

DARK = f"revision {V1} (active on router edge) has nothing available"


def test_a_healthy_rollout_whose_replicas_are_all_gone_says_so_until_they_are_back() -> None:
    play = healthy()
    play.world.fail(V1)
    play.go(5)
    assert play.phase(Healthy).message == DARK
    assert reports_outage(play.memory)
    play.world.recover(V1)
    play.go(5)
    assert play.phase(Healthy).message == ""
    assert not reports_outage(play.memory)


def test_a_release_that_waits_says_that_what_is_live_has_died() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.world.set_ready_after("v2", 10)
    play.apply("v2")
    play.world.fail(V1)
    play.go(5)
    assert play.phase(Progressing).message == f"waiting for revision {V2} to become available; {DARK}"
    play.go(10)
    assert play.phase(Paused).message == f"waiting for an operator to promote; {DARK}"
    said = play.record
    play.go(5)
    assert play.record == said, "saying it once is enough"


def test_a_revision_that_is_down_on_two_routers_is_named_once() -> None:
    play = healthy(layers=("edge", "mesh"))
    play.world.fail(V1)
    play.go(5)
    assert play.phase(Healthy).message == f"revision {V1} (active on routers edge, mesh) has nothing available"


def test_only_a_router_that_has_left_the_stable_revision_has_a_wrong_route() -> None:
    play = healthy(layers=("edge", "mesh"))
    assert wrong_routes(play.memory, play.look()) == {}
    play.world.point_elsewhere("mesh", EVERYTHING)
    ((name, text),) = wrong_routes(play.memory, play.look()).items()
    assert (name, V1 in text) == ("mesh", True)


def test_a_route_to_the_new_revision_is_wrong_only_before_its_promotion() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.world.point_elsewhere("edge", V2)
    assert list(wrong_routes(play.memory, play.look())) == ["edge"]
    assert wrong_routes(evolve(play.memory, phase=Promoting(V2, play.now)), play.look()) == {}


def test_scaled_to_zero_on_purpose_is_no_outage() -> None:
    play = healthy()
    play.apply(replicas=0)
    play.go(5)
    assert play.phase(Healthy).message == ""


def test_an_abort_before_promotion_needs_no_second_drain() -> None:
    """Traffic never moved: the aborted revision's delay counts from the abort."""
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.command(commands.abort)
    play.go(29)
    assert play.wanted()[V2] == 2
    play.go(2)
    assert play.wanted().get(V2, 0) == 0


@pytest.mark.parametrize("shown", [NOTHING, Foreign("a stranger")], ids=["nothing", "a stranger"])
def test_a_layer_whose_turn_has_not_come_is_not_left_pointing_at_nothing(shown: Shown) -> None:
    """The layers ahead may take minutes to follow; live traffic does not wait for them."""
    play = healthy(layers=("outer", "inner"))
    play.world.layers["outer"].converge_after_s = 60
    play.apply("v2")
    play.go(5)
    play.world.point_elsewhere("inner", shown)
    play.go(1)
    assert play.live() == {"outer": V2, "inner": V1}
    play.phase(Promoting)
    play.go(120)
    assert play.live() == {"outer": V2, "inner": V2}
    play.phase(Healthy)


def test_what_is_frozen_is_not_left_pointing_at_nothing() -> None:
    """Frozen means that nothing moves; that an outsider's edit stays an outage was nobody's wish."""
    play = healthy(layers=("outer", "inner"), on_failure=OnFailure.FREEZE)
    play.apply("v2")
    play.go(10)
    play.world.fail(V2)
    play.go(31)
    assert play.reason is Reason.FROZEN
    play.world.recover(V2)
    play.go(5)
    play.world.point_elsewhere("outer", V1)
    play.world.point_elsewhere("inner", NOTHING)
    play.go(2)
    assert play.live() == {"outer": V1, "inner": V2}
    assert play.reason is Reason.FROZEN


@pytest.mark.parametrize("missing", [1, 2])
def test_a_frozen_revision_that_is_not_whole_gets_no_more_traffic(missing: int) -> None:
    """The stable one is: it serves at once what an outsider left with nothing, which waits for nobody."""
    play = healthy(layers=("outer", "inner"), on_failure=OnFailure.FREEZE)
    play.apply("v2")
    play.go(10)
    play.world.fail(V2)
    play.go(31)
    play.world.recover(V2)
    play.go(5)
    play.world.fail(V2, missing)
    play.world.point_elsewhere("inner", Foreign("a stranger"))
    play.go(1)
    assert play.live() == {"outer": V2, "inner": V1}
    play.world.recover(V2)
    play.go(60)
    assert play.live() == {"outer": V2, "inner": V1}
    assert play.reason is Reason.FROZEN

"""A Rollout is Healthy or Available only while every active route has a ready replica."""

import pytest
from attrs import evolve

from bluegreen.core.snapshot import NOTHING
from bluegreen.views.rollout import summary, view_of
from tests.controller.objects import condition, status_now
from tests.support.analyses import after
from tests.support.worlds import V1, healthy


def test_the_replicas_of_the_preview_do_not_count_for_a_deleted_live_revision() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.world.delete_elsewhere(V1, restorable=True)
    status = status_now(play)
    assert (status["phase"], condition(status, "Available")[0]) == ("Paused", "False")
    assert "availableReplicas" not in status


def test_a_second_router_that_reaches_no_replica_counts_too() -> None:
    play = healthy(layers=("edge", "mesh"))
    play.world.point_elsewhere("mesh", NOTHING)
    status = status_now(play)
    assert (status["phase"], status["message"]) == ("Progressing", "live traffic on router mesh reaches no replica")
    assert (condition(status, "Available")[0], condition(status, "Healthy")[0]) == ("False", "False")


def test_clients_do_not_wait_for_a_promotion_that_is_scaled_to_zero() -> None:
    play = after()
    play.apply(replicas=0)
    play.go(5)
    assert status_now(play)["phase"] == "Healthy"


def test_a_release_that_cannot_read_a_router_gives_the_error() -> None:
    play = healthy()
    play.world.blind("layer edge", "certificate has expired")
    play.apply("v2")
    play.go(5)
    assert status_now(play)["message"].endswith("so promotion is on hold; certificate has expired")


@pytest.mark.parametrize(("state", "count"), [({}, 1), ({"converged": False}, 0), ({"preview_followed": False}, 0)])
def test_a_routers_note_is_in_the_status_unless_it_is_the_progress_of_a_switch(state, count) -> None:
    def with_note(snapshot):
        (layer,) = snapshot.layers
        seen = evolve(layer.seen, value=evolve(layer.seen.value, note="the rule is hidden", **state))
        return evolve(snapshot, layers=(evolve(layer, seen=seen),))

    play = healthy()
    play.alter = with_note
    assert status_now(play).get("message", "").count("the rule is hidden") == count
    assert summary(view_of(play.rollout, play.memory, play.look(), play.now, None)).count("the rule is hidden") == count

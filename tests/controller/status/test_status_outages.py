"""A Rollout is Healthy or Available only while every active route has a ready replica."""

import pytest

from bluegreen.controller.status.record_condition import needs_write
from bluegreen.core.snapshot import NOTHING
from bluegreen.views.rollout import summary, view_of
from tests.controller.objects import condition, status_now
from tests.support.analyses import after
from tests.support.worlds import V1, healthy, with_router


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
    assert status["phase"] == "Progressing"
    assert status["message"] == "live traffic on router mesh reaches no replica of this rollout"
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


@pytest.mark.parametrize("converged", [False, True])
def test_the_status_has_a_routers_warning_but_not_the_rest_of_its_note(converged) -> None:
    play = healthy()
    with_router(play, converged=converged, note="the rule is hidden; 17 requests", _warning="the rule is hidden")
    view = view_of(play.rollout, play.memory, play.look(), play.now, None)
    for message in (status_now(play)["message"], summary(view)):
        assert (message.count("the rule is hidden"), message.count("17 requests")) == (1, 0)


def test_a_restarted_controller_writes_that_it_cannot_recreate_the_live_revision_of_a_progressing_release() -> None:
    play = healthy()
    play.world.set_ready_after("v2", 100)
    play.apply("v2")
    play.go(1)
    play.world.delete_elsewhere(V1, restorable=True)
    before = play.step(act=False).record
    play.world.restorable.clear()
    assert needs_write(before, play.step().record)

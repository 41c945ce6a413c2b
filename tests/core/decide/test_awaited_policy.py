"""A rollout that names a version of its policy releases nothing without that version."""

import pytest
from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.outages import reports_outage
from bluegreen.core.record import Degraded, Healthy, Paused
from bluegreen.core.standing import Serving, Standing, standing_of
from tests.core.decide.test_hooks import ON_ABORT, hook
from tests.support.worlds import V1, V2, Play, healthy, released


def declare(play, needs, has, image=None, **fields):
    play.apply(image, **fields)
    play.rollout = evolve(play.rollout, policy_version=needs, policy=evolve(play.rollout.policy, version=has))
    return play.go(10).record


def paused():
    play = healthy()
    declare(play, "1", "1", "v2", auto_promotion_enabled=False)
    play.phase(Paused)
    return play


@pytest.mark.parametrize(("needs", "has"), [("2", None), ("2", "1"), ("1", "2"), ("", None)])
def test_a_release_starts_when_the_versions_are_equal(needs, has):
    play = healthy()
    declare(play, needs, has, "v2")
    play.restart()
    record = play.go(3600).record
    assert (record.attempt, record.queued, record.findings.awaits_policy) == (1, V2, True)
    assert standing_of(record, Serving(V1)) is Standing.RUNNING
    record = declare(play, needs, needs)
    assert (record.stable, record.queued, record.findings.awaits_policy) == (V2, None, False)


def test_a_first_deployment_waits():
    play = Play()
    assert declare(play, "1", None).attempt == 0
    assert play.step().actions == ()
    assert declare(play, "1", "1", auto_promotion_enabled=False).stable == V1


def test_the_first_attempt_waits_to_observe_a_router_that_came_with_the_policy():
    play = Play(layers=("edge", "mesh"), auto_promotion_enabled=False)
    play.world.point_elsewhere("mesh", V2)
    routers = play.rollout.policy.routers
    play.alter = lambda snapshot: evolve(snapshot, layers=snapshot.layers[: len(play.rollout.policy.routers)])
    assert declare(play, "1", None, routers=routers[:1]).adopted
    play.world.blind("layer mesh")
    declare(play, "1", "1", routers=routers)
    play.world.see("layer mesh")
    play.go(60)
    assert (play.memory.attempt, play.memory.waiver, play.live()["mesh"]) == (1, None, V2)
    assert "in this rollout" in play.memory.phase.message, "another rollout's replicas may serve that revision"
    assert not reports_outage(play.memory)


def test_an_adopted_rollout_starts_no_attempt_while_its_workloads_cannot_be_observed():
    play = healthy()
    play.record = None
    declare(play, "1", None, "v2")
    play.world.blind("workloads")
    record = declare(play, "1", "1")
    assert (record.stable, record.current) == (V1, None)
    play.world.see("workloads")
    assert play.go(10).record.stable == V2


def test_a_version_on_the_policy_alone_holds_nothing():
    assert declare(healthy(), None, "1", "v2").stable == V2


def test_a_live_revision_is_adopted_without_the_policy():
    play = healthy()
    play.record = None
    assert standing_of(declare(play, "1", None), Serving(V1)) is Standing.RELEASED


@pytest.mark.parametrize("has", [None, "1"])
def test_a_return_does_not_wait(has):
    play = released()
    declare(play, "2", has, "v3")
    assert declare(play, "2", has, "v1").stable == V1
    play.phase(Healthy)


@pytest.mark.parametrize("command", [commands.retry, commands.promote_full])
def test_an_abort_does_not_wait_but_the_next_attempt_does(command):
    play = released()
    declare(play, "2", "1")
    play.command(commands.abort)
    assert play.go(10).record.may_show == (V1,)
    play.command(command)
    record = play.go(60).record
    assert (record.attempt, record.findings.awaits_policy) == (2, True)
    assert declare(play, "2", "2").stable == V2


@pytest.mark.parametrize(("scene", "stable"), [(healthy, V1), (paused, V1), (released, V2)])
def test_an_abort_stops_the_waiting_release_and_keeps_the_stable_revision(scene, stable):
    play = scene()
    waiting = declare(play, "2", "1", "v3", auto_promotion_enabled=True).queued
    play.command(commands.abort)
    assert play.go(10).record.current == waiting
    assert declare(play, "2", "2").may_show == (stable,)
    play.phase(Degraded)


@pytest.mark.parametrize(("has", "image", "stable"), [("1", "v3", V1), (None, "v2", V1), ("1", "v2", V2)])
def test_a_running_attempt_is_not_promoted_once_it_is_superseded_or_has_lost_its_policy(has, image, stable):
    play = paused()
    declare(play, "2", has, image)
    play.command(commands.promote_full)
    assert play.go(3600).record.may_show == (stable,)
    assert declare(play, "2", "2", "v2").stable == V2


def test_no_abort_hook_runs_when_two_waiting_revisions_are_aborted_in_turn():
    play = healthy()
    for image in ("v2", "v3"):
        waiting = declare(play, "2", "1", image, hooks=(hook(ON_ABORT),)).queued
        play.command(commands.abort)
        play.go(10)
        assert (play.phase(Degraded).revision, play.running) == (waiting, set())

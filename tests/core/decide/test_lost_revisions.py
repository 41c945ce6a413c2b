"""The live revision is deleted from outside: it is recreated, or the status gives the way out."""

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Paused
from bluegreen.core import commands
from bluegreen.core.actions import Ensure, Retire
from bluegreen.core.record import Findings, Retained, Rollback
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown, Snapshot, Unobserved
from bluegreen.views.rollout import RolloutView, view_of
from tests.support.worlds import V1, V2, Play, healthy, released, with_router

LOST = (
    f"live revision {V1} was deleted and cannot be recreated, so it has nothing available. "
    f"Apply its pod template again, or use promote --full to send traffic to revision {V2}"
)
HELD = f"the scale-down of revision {V2} is on hold: revision {V1} has no replicas"


def paused() -> Play:
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    return play


def view(play: Play) -> RolloutView:
    return view_of(play.rollout, play.record, play.look(), play.now, None)


def test_a_restorable_live_revision_is_recreated_and_the_pause_continues() -> None:
    play = paused()
    play.world.delete_elsewhere(V1, restorable=True)
    assert view(play).phase == "Paused"
    play.go(5)
    assert (play.wanted(), play.live()) == ({V1: 2, V2: 2}, {"edge": V1})
    assert play.phase(Paused).message == "waiting for an operator to promote"


def test_a_lost_live_revision_is_degraded_even_before_an_engine_has_seen_it() -> None:
    play = paused()
    play.world.delete_elsewhere(V1)
    unseen = view(play)
    assert (unseen.phase, unseen.reason) == ("Degraded", "RevisionNotAvailable")
    play.go(5)
    assert unseen.message == view(play).message == f"waiting for an operator to promote; {LOST}"
    assert play.live() == {"edge": V1}


@pytest.mark.parametrize("aborted", [False, True])
@pytest.mark.parametrize("way_out", [V1, V2], ids=["apply", "promote --full"])
def test_both_ways_out_end_the_outage(way_out: str, aborted: bool) -> None:
    play = paused()
    play.world.delete_elsewhere(V1)
    if aborted:
        play.command(commands.abort)
        play.go(60)
        assert play.phase(Degraded).message == view(play).message == f"aborted by ann; {LOST}; {HELD}"
    if way_out == V1:
        play.apply("v1")
    else:
        play.command(commands.promote_full)
    play.go(5)
    assert (view(play).phase, play.live()) == ("Healthy", {"edge": way_out})


def aborted_without_live_revision(aborted_for_s: float = 0) -> Play:
    play = paused()
    play.command(commands.abort)
    if aborted_for_s:
        play.go(aborted_for_s)
    play.world.delete_elsewhere(V1)
    play.go(600)
    return play


@pytest.mark.parametrize("aborted_for_s", [0, 20])
def test_an_aborted_revision_keeps_running_while_the_live_one_is_deleted(aborted_for_s: float) -> None:
    play = aborted_without_live_revision(aborted_for_s)
    assert (play.wanted(), play.live()) == ({V2: 2}, {"edge": V1})
    assert play.record.retained == (Retained(V2, 30),)


def test_the_delay_of_a_held_revision_does_not_start_while_the_workloads_are_unobserved() -> None:
    play = aborted_without_live_revision()
    play.world.blind("workloads")
    assert play.go(60).record.retained == (Retained(V2, 30),)


def test_the_delay_of_an_aborted_revision_starts_again_when_the_live_one_is_recreated() -> None:
    play = paused()
    play.command(commands.abort)
    play.go(20)
    play.world.delete_elsewhere(V1, restorable=True)
    remembered = play.world.restorable.pop(V1)
    play.go(600)
    play.world.restorable[V1] = remembered
    play.go(25)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(15)
    assert play.wanted() == {V1: 2}


@pytest.mark.parametrize("is_router_observed", [True, False])
def test_a_pending_scale_down_is_invalidated_when_the_live_revision_is_deleted(is_router_observed: bool) -> None:
    play = paused()
    play.command(commands.abort)
    play.go(29)
    play.seconds += 5
    (late,) = play.step(act=False).actions
    play.world.delete_elsewhere(V1)
    if not is_router_observed:
        play.world.blind("edge")
    play.go(1)
    assert (type(late), play.wanted(), play.record.outstanding) == (Retire, {V2: 2}, ())
    assert late.if_version != play.look().workloads.value.revisions[0].version


def test_an_aborted_revision_that_was_scaled_down_is_not_started_for_a_deleted_live_one() -> None:
    play = aborted_without_live_revision(60)
    assert (play.wanted(), view(play).message) == ({}, f"aborted by ann; {LOST}")


@pytest.mark.parametrize("change", [{"replicas": 0}, {"image": "v3"}], ids=["scaled to zero", "another release"])
def test_an_aborted_revision_is_not_kept_once_it_is_no_way_out(change) -> None:
    play = aborted_without_live_revision()
    play.apply(**change)
    play.go(60)
    assert V2 not in play.wanted()


def test_an_aborted_revision_is_not_kept_for_a_live_one_that_it_may_have_brought_down() -> None:
    play = paused()
    play.world.fail(V1)
    play.command(commands.abort)
    play.go(40)
    assert play.wanted() == {V1: 2}


def test_a_live_revision_that_is_still_being_deleted_holds_the_aborted_one_too() -> None:
    play = paused()
    play.command(commands.abort)
    play.go(20)

    def being_deleted(snapshot: Snapshot) -> Snapshot:
        seen = snapshot.workloads
        live, aborted = seen.value.revisions
        revisions = (evolve(live, replicas=0, available=0), aborted)
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, revisions=revisions)))

    play.alter = being_deleted
    play.seconds += 600
    assert [type(action) for action in play.step(act=False).actions] == [Ensure]
    assert play.record.retained == (Retained(V2, 30),)


@pytest.mark.parametrize("way_out", ["v1", "v3"])
def test_an_aborted_revision_frees_its_capacity_after_its_own_delay_although_no_endpoint_is_ready(way_out) -> None:
    play = paused()
    play.apply(scale_down_delay_seconds=3600)
    play.world.delete_elsewhere(V1)
    play.world.set_capacity(2)
    with_router(play, converged=False, _reaches_nothing=True)
    play.command(commands.abort)
    play.go(600)
    play.apply(way_out)
    play.go(25)
    assert play.wanted()[V2] == 2
    play.go(15)
    assert V2 not in play.wanted()


@pytest.mark.parametrize("is_down", [False, True])
def test_an_aborted_revision_waits_for_a_router_that_may_still_reach_it(is_down: bool) -> None:
    play = paused()
    if is_down:
        play.world.fail(V1)
    with_router(play, converged=False)
    play.command(commands.abort)
    play.go(600)
    assert play.wanted() == {V1: 2, V2: 2}


def test_a_revision_that_served_is_kept_while_no_endpoint_is_ready() -> None:
    play = released()
    play.world.fail(V1)
    play.world.fail(V2)
    with_router(play, converged=False, _reaches_nothing=True)
    play.go(600)
    assert play.wanted() == {V1: 2, V2: 2}


def test_the_way_out_of_a_manually_paused_rollout_starts_with_resume() -> None:
    play = paused()
    play.apply(paused=True)
    play.world.delete_elsewhere(V1)
    assert "use resume and promote --full" in view(play).message


def test_a_deleted_revision_is_no_outage_while_the_rollout_is_scaled_to_zero() -> None:
    play = paused()
    play.apply(replicas=0)
    play.world.delete_elsewhere(V1)
    play.go(5)
    shown = view(play)
    assert (shown.phase, shown.data()["down"], f"{V1} was deleted" in shown.message) == ("Paused", False, True)
    play.apply("v1")
    assert "deleted" not in view(play).message


def test_an_abort_does_not_claim_that_a_revision_without_replicas_has_the_traffic() -> None:
    play = paused()
    play.world.fail(V1)
    play.command(commands.abort)
    play.go(5)
    assert play.phase(Degraded).message == (
        f"aborted by ann; live traffic is routed to revision {V1}, which has nothing available. "
        f"Use promote --full to send traffic to revision {V2}"
    )


def test_an_abort_says_that_the_rollback_target_was_deleted() -> None:
    play = released()
    play.command(commands.abort)
    play.world.delete_elsewhere(V1)
    play.go(5)
    assert f"revision {V1} was deleted and has nothing available, so traffic on" in play.phase(Degraded).message
    assert play.live() == {"edge": V2}


@pytest.mark.parametrize("shown", [NOTHING, Foreign("another app"), EVERYTHING])
def test_a_rollout_is_not_shown_as_healthy_while_its_route_reaches_no_replica(shown: Shown) -> None:
    play = healthy()
    play.world.fail(V1)
    play.world.point_elsewhere("edge", shown)
    play.phase(Healthy)
    assert view(play).phase == "Progressing"
    assert view(play).message == "live traffic on router edge reaches no replica of this rollout"


def test_a_revision_that_cannot_be_observed_does_not_count_as_deleted() -> None:
    play = healthy()
    play.world.blind("workloads")
    play.go(5)
    assert view(play).phase == "Unknown"
    assert "deleted" not in view(play).message


def being_recreated(play: Play) -> Snapshot:
    """Delete the live revision, and decide without acting. Return what a process without its template observes."""
    play.world.delete_elsewhere(V1, restorable=True)
    play.step(act=False)
    seen = play.look().workloads
    return evolve(play.look(), workloads=evolve(seen, value=evolve(seen.value, restorable=frozenset())))


@pytest.mark.parametrize(("supervisor", "phase"), [("serve", "Paused"), (None, "Degraded")])
def test_another_process_calls_a_revision_lost_only_if_no_supervisor_is_recreating_it(supervisor, phase) -> None:
    play = paused()
    snapshot = being_recreated(play)
    shown = view_of(play.rollout, play.record, snapshot, play.now, supervisor)
    assert (shown.phase, LOST in shown.message, shown.data()["down"]) == (phase, supervisor is None, True)


def test_a_revision_stays_recreatable_for_others_between_an_abort_and_the_next_decision() -> None:
    play = paused()
    snapshot = being_recreated(play)
    play.command(commands.abort)
    assert LOST not in view_of(play.rollout, play.record, snapshot, play.now, "serve").message


def test_a_supervisor_that_has_restarted_no_longer_claims_to_recreate_the_revision() -> None:
    play = paused()
    snapshot = being_recreated(play)
    play.world.restorable.clear()
    play.go(1)
    assert view_of(play.rollout, play.record, snapshot, play.now, "serve").phase == "Degraded"


def test_the_finding_ends_when_the_revision_exists_again() -> None:
    play = paused()
    being_recreated(play)
    assert play.record.findings.recreating == V1
    assert play.go(5).record.findings == Findings()


def test_the_advice_of_a_supervisor_that_has_exited_is_replaced() -> None:
    play = paused()
    play.command(commands.abort)
    snapshot = being_recreated(play)
    assert view_of(play.rollout, play.record, snapshot, play.now, None).message == f"aborted by ann; {LOST}"


def test_the_progress_deadline_is_not_shown_as_the_end_of_the_outage() -> None:
    play = healthy()
    play.world.set_ready_after("v2", 100)
    play.apply("v2")
    play.go(1)
    assert view(play).until is not None
    play.world.delete_elsewhere(V1)
    assert (view(play).phase, view(play).until) == ("Degraded", None)


@pytest.mark.parametrize("aborted", [False, True])
@pytest.mark.parametrize(("template", "replicas", "is_down"), [("v1", 2, True), ("v2", 0, False)])
def test_the_remedy_is_not_shown_once_it_was_applied_although_no_engine_has_seen_that(
    aborted, template, replicas, is_down
) -> None:
    play = paused()
    play.world.delete_elsewhere(V1)
    if aborted:
        play.command(commands.abort)
    play.go(5)
    assert LOST in view(play).message
    play.apply(template, replicas=replicas)
    message = view(play).message
    assert message.startswith("aborted by ann" if aborted else "waiting for an operator to promote")
    assert ("cannot be recreated" in message, "0 of 2 replicas" in message) == (False, is_down)


def test_the_remedy_is_still_shown_while_the_workloads_cannot_be_observed() -> None:
    play = paused()
    play.world.delete_elsewhere(V1)
    play.go(5)
    snapshot = evolve(play.look(), workloads=Unobserved(play.now, "timed out"))
    assert LOST in view_of(play.rollout, play.record, snapshot, play.now, None).message


@pytest.mark.parametrize("is_deleted", [False, True])
def test_an_abort_at_zero_replicas_does_not_claim_that_clients_are_served(is_deleted: bool) -> None:
    play = paused()
    play.apply(replicas=0)
    if is_deleted:
        play.world.delete_elsewhere(V1)
    play.command(commands.abort)
    message = play.go(5).record.phase.message
    assert ("all traffic is on" in message, "spec.replicas is 0" in message) == (False, True)
    assert play.record.findings.rollback is Rollback.DONE


def test_the_remedy_follows_a_pause_before_an_engine_has_seen_it() -> None:
    play = paused()
    play.world.delete_elsewhere(V1)
    play.go(5)
    shown = view_of(evolve(play.rollout, paused=True), play.record, play.look(), play.now, None)
    assert shown.message == f"waiting for an operator to promote; {LOST.replace('use ', 'use resume and ')}"

"""Approvals and release windows hold every promotion, and never a rollback."""

from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Paused, Promoting
from bluegreen.core import commands
from bluegreen.core.actions import Point
from bluegreen.core.decide import closed_window
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.record import Approval, PauseReason, Reason
from bluegreen.core.snapshot import EVERYTHING, NOTHING, ApprovalDecision, Unobserved
from bluegreen.core.spec import ApprovalRule, OnDeadline, OnFailure, Window, WindowKind
from bluegreen.core.spec.windows import Calendar
from bluegreen.errors import IllegalCommand
from tests.support.worlds import NOT_YET, START, V1, V2, V3, Play, Says

FREEZE = (Calendar("incident", (Window(WindowKind.DENY, description="INC-7"),)),)
BUSINESS = (ApprovalRule("business"),)


class Release(Play):
    """A rollout whose snapshots have `calendars` and `decisions`. Unless `first`, v1 is live already."""

    def __init__(self, *, first=False, layers=("edge",), **fields):
        super().__init__(layers=layers)
        self.calendars = ()
        self.decisions = ()
        self.alter = lambda snapshot: evolve(snapshot, calendars=self.calendars, approvals=self.decisions)
        if not first:
            self.go(60)
        self.apply(**fields)

    def release(self, image):
        self.apply(image)
        self.go(10)
        return self

    def vote(self, user, *, gate="business", approved=True, reason="", **other):
        decision = ApprovalDecision(gate, self.memory.current, self.memory.attempt, user, approved, reason)
        self.decisions += (evolve(decision, **other),)

    def restrict(self, kind):
        if kind == "window":
            self.calendars = FREEZE
        else:
            self.apply(approvals=BUSINESS)
            self.decisions = ()

    def allow(self, kind):
        if kind == "window":
            self.calendars = ()
        else:
            self.vote("ann")

    def entries(self, *starts):
        return [(entry.what, entry.by, entry.why) for entry in self.memory.history if entry.what.startswith(starts)]


both = pytest.mark.parametrize("kind", ["window", "approval/business"])


def test_only_different_users_count_and_only_for_this_gate_revision_and_attempt():
    play = Release(approvals=(ApprovalRule("business", min_approvals=2),)).release("v2")
    play.vote("ann", reason="checked the preview")
    play.vote("ann")
    play.vote("ben", gate="security")
    play.vote("ben", revision=V1)
    play.vote("ben", attempt=1, approved=False)
    play.go(10)
    phase = play.phase(Paused)
    assert (phase.reason, phase.message) == (
        PauseReason.PERSON,
        "waiting for approval of gate business (1 of 2, by ann)",
    )
    play.vote("ben")
    play.go(10)
    assert play.live() == {"edge": V2}
    assert play.entries("Approved") == [
        ("Approved business", "ann", "checked the preview"),
        ("Approved business", "ben", ""),
    ]


def test_a_claimed_approval_passes_no_approval_gate():
    play = Release(approvals=BUSINESS).release("v2")
    for gate in ("approval/business", "approver/business"):
        with pytest.raises(IllegalCommand, match="bluegreen approve --gate business"):
            play.command(commands.approve, gate=gate)
        forged = Approval(gate, V2, play.memory.attempt, "ann", play.now)
        play.record = evolve(play.memory, approvals=(*play.memory.approvals, forged))
    play.record = evolve(play.memory, gates=tuple(evolve(gate, answer="yes") for gate in play.memory.gates))
    play.go(10)
    assert play.phase(Paused).gate == "approval/business"


@pytest.mark.parametrize(
    ("decisions", "message"), [(None, "need the Kubernetes controller"), (Unobserved(START, "no policy"), "no policy")]
)
def test_the_gate_stays_shut_if_approvers_cannot_be_verified(decisions, message):
    play = Release(approvals=BUSINESS)
    play.decisions = decisions
    assert message in play.release("v2").phase(Paused).message


def test_a_rejection_aborts_without_waiting_for_earlier_gates_and_a_retry_starts_afresh():
    play = Release(approvals=BUSINESS, gates=(Says("slow"),)).release("v2")
    play.vote("ann")
    play.vote("ben", approved=False, reason="wrong prices")
    play.go(10)
    assert play.phase(Degraded).why == "gate approval/business failed: rejected by ben: wrong prices"
    assert play.entries("Rejected") == [("Rejected business", "ben", "wrong prices")]
    play.apply(gates=())
    play.command(commands.retry)
    play.go(10)
    assert "(0 of 1)" in play.phase(Paused).message


def test_the_deadline_aborts_unless_it_was_met():
    rule = ApprovalRule("business", deadline_seconds=60, on_deadline=OnDeadline.ABORT)
    late = Release(approvals=(rule,)).release("v2")
    late.go(60)
    assert late.reason is Reason.GATE_DEADLINE
    met = Release(approvals=(rule,))
    met.calendars = FREEZE
    met.release("v2").vote("ann")
    met.go(100)
    met.decisions = Unobserved(met.now, "timeout")
    met.go(100)
    assert met.phase(Paused).gate == "approval/business"


def test_the_order_is_pause_approvals_window():
    play = Release(approvals=BUSINESS, auto_promotion_enabled=False)
    play.calendars = FREEZE
    assert play.release("v2").phase(Paused).gate == "promotion"
    play.command(commands.promote)
    play.go(10)
    assert play.phase(Paused).gate == "approval/business"
    play.vote("ann")
    play.go(10)
    assert play.phase(Paused).message == "promotion is denied by calendar incident (INC-7); no opening is scheduled"
    play.calendars = ()
    play.go(10)
    play.phase(Healthy)
    assert {gate.answer for gate in play.memory.gates} == {"yes"}


def test_traffic_moves_at_the_moment_when_the_window_opens():
    opens = START + timedelta(hours=1)
    play = Release(windows=(Window(WindowKind.DENY, end=opens),)).release("v2")
    assert play.phase(Paused).until == opens
    play.go(3599 - play.seconds)
    assert play.live() == {"edge": V1}
    play.go(1)
    assert play.live() == {"edge": V2}


def test_calendars_that_cannot_be_read_hold_the_promotion_until_an_operator_overrides():
    play = Release()
    play.calendars = Unobserved(START, "forbidden")
    assert play.release("v2").phase(Paused).message.endswith("promotion is on hold: forbidden")
    play.command(commands.approve, gate="window")
    play.go(10)
    assert play.live() == {"edge": V2}


def test_a_rule_for_the_window_makes_the_override_a_right():
    play = Release(approvals=(ApprovalRule("window"),)).release("v2")
    play.phase(Healthy)
    play.calendars = FREEZE
    play.release("v3").command(commands.approve, gate="window")
    play.vote("ben", gate="window", approved=False)
    play.go(10)
    assert play.phase(Paused).gate == "window"
    play.decisions = ()
    play.vote("ann", gate="window")
    play.go(10)
    assert play.live() == {"edge": V3}


def test_a_custom_gate_named_window_is_a_gate_of_its_own():
    play = Release(gates=(Says("window", Yes("office hours")),))
    play.calendars = FREEZE
    assert play.release("v2").phase(Paused).gate == "calendar/window"


@both
@pytest.mark.parametrize("route", [NOTHING, EVERYTHING])
def test_a_first_deployment_waits_and_starts_no_replica_that_would_get_traffic(kind, route):
    play = Release(first=True)
    play.world.point_elsewhere("edge", route)
    play.restrict(kind)
    play.go(60)
    assert play.phase(Paused).gate == kind
    assert play.wanted() == ({} if route is EVERYTHING else {V1: 2})
    play.allow(kind)
    play.go(10)
    assert play.live() == {"edge": V1}


def test_promote_full_starts_no_replica_that_would_get_traffic_before_its_approval():
    play = Release(approvals=BUSINESS)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.world.fail(V1)
    play.apply("v2")
    play.step()
    play.command(commands.promote_full)
    play.go(10)
    assert (play.phase(Paused).gate, play.wanted().get(V2)) == ("approval/business", None)
    play.vote("ann")
    play.go(60)
    assert play.live() == {"edge": V2}


@both
def test_promote_full_skips_the_other_gates_only(kind):
    play = Release(gates=(Says("slow"),))
    play.restrict(kind)
    play.release("v2").command(commands.promote_full)
    play.go(10)
    assert play.phase(Paused).gate == kind
    play.allow(kind)
    play.go(10)
    assert play.live() == {"edge": V2}


@both
def test_in_an_outage_promote_full_passes_a_window_but_not_an_approval(kind):
    play = Release()
    play.restrict(kind)
    play.release("v2").world.fail(V1)
    play.go(10)
    assert play.live() == {"edge": V1}
    play.command(commands.promote_full)
    play.go(10)
    assert play.live() == {"edge": V2 if kind == "window" else V1}


@both
def test_a_held_promote_full_does_not_leave_traffic_on_an_unfinished_release(kind):
    play = Release(gates=(Says("after", NOT_YET, Stage.POST_PROMOTION),)).release("v2")
    play.restrict(kind)
    play.apply("v3")
    play.step(act=False)
    play.record = evolve(play.memory, outstanding=())
    play.command(commands.promote_full)
    play.go(10)
    assert (play.phase(Paused).gate, play.live()) == (kind, {"edge": V1})


@both
def test_a_held_promote_full_that_has_all_traffic_cancels_a_pending_rollback(kind):
    play = Release(gates=(Says("after", No("bad"), Stage.POST_PROMOTION),), on_failure=OnFailure.FREEZE).release("v2")
    play.restrict(kind)
    play.command(commands.promote_full)
    play.go(10)
    play.world.fail(V2)
    (late,) = (action for action in play.step(act=False).actions if isinstance(action, Point))
    play.world.recover(V2)
    play.go(10)
    play.perform(late)
    assert (play.phase(Paused).gate, play.memory.outstanding, play.live()) == (kind, (), {"edge": V2})


def test_accepting_a_frozen_release_in_a_closed_window_leaves_its_traffic():
    play = Release(gates=(Says("after", No("bad"), Stage.POST_PROMOTION),), on_failure=OnFailure.FREEZE).release("v2")
    play.calendars = FREEZE
    play.command(commands.promote_full)
    play.go(10)
    assert (play.phase(Paused).gate, play.live()) == ("window", {"edge": V2})


@both
@pytest.mark.parametrize("after_s", [0, 600], ids=["fast track", "scaled down"])
def test_an_undo_is_not_held_but_releasing_the_undone_revision_again_is(kind, after_s):
    play = Release().release("v2")
    play.go(after_s)
    play.restrict(kind)
    assert play.release("v1").live() == {"edge": V1}
    assert play.release("v2").phase(Paused).gate == kind


@both
def test_an_undo_is_not_held_if_an_earlier_undo_of_its_target_was_aborted(kind):
    play = Release().release("v2")
    play.apply("v1")
    play.step(act=False)
    play.command(commands.abort)
    play.release("v3").restrict(kind)
    assert play.live() == {"edge": V3}
    assert play.release("v2").live() == {"edge": V2}


@both
@pytest.mark.parametrize("ending", ["none", "abort", "failure"])
def test_an_undo_to_an_adopted_revision_is_not_held_unless_it_has_failed(kind, ending):
    play = Release()
    play.record = None
    play.apply("v2")
    play.go(600)
    play.restrict(kind)
    if ending != "none":
        play.apply("v1")
        play.step()
        if ending == "abort":
            play.command(commands.abort)
        else:
            play.record = commands.failed(play.memory, Reason.GATE_FAILED, "too slow", play.now)
        play.go(10)
        play.command(commands.retry)
    assert play.release("v1").live() == {"edge": V2 if ending == "failure" else V1}


@both
@pytest.mark.parametrize("adopted", [False, True])
def test_a_deleted_revision_needs_approval_because_another_template_may_have_its_id(kind, adopted):
    play = Release(revision_history_limit=0)
    if adopted:
        play.record = None
    play.apply("v2")
    play.go(600)
    assert V1 not in play.world.revisions
    play.restrict(kind)
    assert play.release("v1").live() == {"edge": V1 if kind == "window" else V2}


@both
def test_an_abort_and_scaling_are_not_held(kind):
    play = Release().release("v2")
    play.restrict(kind)
    play.command(commands.abort)
    play.apply(replicas=3)
    play.go(10)
    assert (play.live(), play.wanted()[V1]) == ({"edge": V1}, 3)


def _stalled_before_the_first_switch(kind, **fields):
    play = Release(layers=("inner", "edge"), **fields)
    play.restrict(kind)
    play.release("v2").allow(kind)
    late = play.stall(Point)
    play.phase(Promoting)
    play.restrict(kind)
    return play, late


@both
def test_a_switch_that_was_saved_but_not_made_is_cancelled(kind):
    play, late = _stalled_before_the_first_switch(kind)
    play.go(3600)
    play.perform(late[0])
    assert (play.phase(Paused).gate, play.live()) == (kind, {"inner": V1, "edge": V1})
    play.allow(kind)
    play.go(10)
    play.phase(Healthy)


@both
def test_a_promotion_that_has_moved_one_router_finishes(kind):
    play, late = _stalled_before_the_first_switch(kind)
    play.step(act=False)  # the cancellation loses the race
    play.perform(late[0])
    play.go(10)
    assert play.live() == {"inner": V2, "edge": V2}
    assert {gate.answer for gate in play.memory.gates} == {"yes"}


def test_a_router_that_cannot_be_observed_holds_the_switch_without_a_deadline():
    play, _ = _stalled_before_the_first_switch("window")
    play.world.blind("layer inner")
    play.go(3600)
    assert play.phase(Promoting).message.startswith("the traffic switch is on hold; window: promotion is denied")
    play.world.see("layer inner")
    play.allow("window")
    play.go(10)
    play.phase(Healthy)


def test_a_rejection_before_the_first_switch_aborts():
    play, _ = _stalled_before_the_first_switch("approval/business")
    play.vote("ben", approved=False)
    play.go(10)
    assert (play.reason, play.entries("Rejected")) == (Reason.GATE_FAILED, [("Rejected business", "ben", "")])


def test_a_freeze_does_not_stop_the_repair_of_an_outside_edit_after_the_switch():
    play = Release(gates=(Says("after", NOT_YET, Stage.POST_PROMOTION),)).release("v2")
    play.calendars = FREEZE
    play.world.point_elsewhere("edge", V1)
    play.go(10)
    assert play.live() == {"edge": V2}


def test_a_closed_window_is_known_before_the_release_reaches_it():
    def closed():
        return closed_window(play.rollout, play.memory, play.look(), play.now)

    play = Release(auto_promotion_enabled=False, approvals=BUSINESS).release("v2")
    assert closed() == ""
    play.restrict("window")
    assert closed().startswith("promotion is ")
    play.command(commands.approve, gate="window")
    assert closed() == ""

"""Approvals that are withdrawn or overdue."""

import pytest
from attrs import evolve

from bluegreen import Degraded, Paused
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec import ApprovalRule, OnDeadline
from tests.core.decide.test_restrictions import FREEZE, Release


def test_the_history_shows_a_withdrawal_and_a_new_approval_but_not_a_failed_read():
    play = Release(approvals=(ApprovalRule("business", min_approvals=2),)).release("v2")
    play.vote("ann")
    play.go(10)
    approved = [("Approved business", "ann", "")]
    for decisions in (Unobserved(play.now, "timeout"), None, play.decisions):
        play.decisions = decisions
        play.go(10)
        assert play.entries("Approved", "Withdrawn") == approved
    play.decisions = ()
    play.go(100)
    play.vote("ann")
    play.go(100)
    withdrawn = ("Withdrawn business", "", "the approval of ann was deleted or is now ignored")
    assert play.entries("Approved", "Withdrawn") == [*approved, withdrawn, *approved]


@pytest.mark.parametrize("at_once", [False, True])
def test_only_approvals_that_counted_at_the_same_time_meet_the_deadline(at_once):
    play = Release(approvals=(ApprovalRule("business", 2, 60, OnDeadline.ABORT),))
    play.calendars = FREEZE
    play.release("v2").vote("ann")
    play.go(5)
    play.decisions = play.decisions if at_once else ()
    play.vote("ben")
    play.go(5)
    play.decisions = ()
    play.go(100)
    play.phase(Paused if at_once else Degraded)


def test_an_overdue_approval_that_holds_still_waits_for_a_user():
    play = Release(approvals=(ApprovalRule("business", deadline_seconds=60),)).release("v2")
    before = play.phase(Paused)
    play.go(100)
    assert play.phase(Paused) == evolve(before, message=f"no answer within 60 s ({before.message}); still waiting")

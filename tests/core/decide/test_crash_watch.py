"""When the stable revision has crashed, and when the one before it takes over."""

import pytest
from attrs import evolve

from bluegreen import Healthy, Paused, Progressing
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.record import Reason, rejection_of
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import OnFailure
from tests.support.worlds import V1, V2, V3, Play, released


class Crashes:
    """Makes replicas exit when told, and reports that in each snapshot."""

    def __init__(self, play: Play, *, old_exits: int = 0) -> None:
        self.play = play
        self.exits = {V1: 0, V2: old_exits}
        self.down = {}
        play.alter = self._report

    def crash(self, *revisions, count=None, for_s=NEVER):
        for revision in revisions:
            self.down[revision] = count or self.play.rollout.replicas
            self.exits[revision] += 1
            self.play.world.fail(revision, count, for_s=for_s)

    def _report(self, snapshot):
        def report(state):
            exited = min(self.down.get(state.id, 0), state.replicas - state.ready)
            return evolve(state, exited=exited, exits=exited * self.exits.get(state.id, 0))

        if not isinstance(seen := snapshot.workloads, Observed):
            return snapshot
        workloads = evolve(seen.value, revisions=tuple(map(report, seen.value.revisions)))
        return evolve(snapshot, workloads=evolve(seen, value=workloads))


def live_after(play, seconds):
    play.go(seconds)
    return play.live()["edge"]


@pytest.mark.parametrize("down_s", [0.5, NEVER])
def test_two_replicas_that_exit_lose_the_traffic_at_once_and_are_kept_for_a_minute(down_s):
    play = released()
    Crashes(play).crash(V2, for_s=down_s)
    assert (live_after(play, 1.5), play.reason) == (V1, Reason.DIED)
    play.go(59)
    assert V2 in play.wanted()
    play.go(1)
    assert V2 not in play.wanted()


def test_a_single_replica_must_exit_twice_whatever_it_did_before_the_release():
    play = released(replicas=1)
    pods = Crashes(play, old_exits=5)
    pods.crash(V2, for_s=3)
    assert live_after(play, 20) == V2
    pods.crash(V2, for_s=3)
    assert live_after(play, 1.5) == V1


def test_failed_probes_keep_the_30_seconds_even_if_one_replica_has_exited():
    play = released()
    play.world.fail(V2)
    Crashes(play).crash(V2, count=1)
    assert (live_after(play, 29), live_after(play, 1)) == (V2, V1)


def test_a_cause_that_crashes_both_revisions_and_ends_costs_no_release():
    play = released()
    pods = Crashes(play)
    pods.crash(V2, for_s=200)  # it waits longer for its restart
    play.go(1)
    pods.crash(V1, for_s=20)
    assert [live_after(play, 10) for _ in range(30)] == [V2] * 30
    assert (play.phase(Healthy).revision, play.wanted(), play.memory.outage) == (V2, {V2: 2}, None)


def test_after_a_shared_cause_the_next_crash_counts():
    play = released()
    pods = Crashes(play)
    pods.crash(V1, for_s=20)
    pods.crash(V2)
    assert live_after(play, 100) == V2
    pods.crash(V2)
    assert live_after(play, 1.5) == V1


def test_a_crash_is_not_acted_on_across_a_gap_in_the_observations():
    play = released()
    Crashes(play).crash(V2, for_s=1)
    play.go()
    play.world.blind("workloads")
    play.go(5)
    play.world.see("workloads")
    assert live_after(play, 100) == V2


# The revision before is no longer running.


def test_the_revision_before_is_started_again_and_takes_over_at_the_next_crash():
    play = released()
    play.go(50)
    pods = Crashes(play)
    pods.crash(V2)
    play.go(29)
    assert play.wanted() == {V2: 2}
    assert (live_after(play, 100), play.wanted()) == (V2, {V1: 2, V2: 2})
    assert "undo" in play.memory.phase.message
    pods.crash(V2)
    assert (live_after(play, 1.5), play.reason) == (V1, Reason.DIED)


def test_it_is_scaled_down_again_if_the_live_revision_recovers():
    play = released()
    play.go(50)
    Crashes(play).crash(V2, for_s=100)
    assert (live_after(play, 99), play.wanted()) == (V2, {V1: 2, V2: 2})
    assert (live_after(play, 62), play.wanted()) == (V2, {V2: 2})


@pytest.mark.parametrize(("age_s", "fields"), [(601, {}), (50, {"on_failure": OnFailure.FREEZE})])
def test_it_is_not_started_after_ten_minutes_or_if_the_policy_would_not_use_it(age_s, fields):
    play = released(**fields)
    play.go(age_s)
    Crashes(play).crash(V2)
    play.go(100)
    assert (play.wanted(), "undo" in play.memory.phase.message) == ({V2: 2}, True)


def test_it_is_not_started_for_failed_probes():
    play = released()
    play.go(50)
    play.world.fail(V2)
    play.go(100)
    assert play.wanted() == {V2: 2}


def test_a_rejected_revision_never_takes_over():
    play = released(abort_scale_down_delay_seconds=0)
    play.undo()
    play.go(1)
    Crashes(play).crash(V1)
    assert (live_after(play, 500), play.wanted()[V2]) == (V1, 2)


# Another release has started.


def with_unstartable_push(**fields):
    play = released(**fields)
    play.world.set_ready_after("v3", NEVER)
    play.world.fail(V2)
    play.go(20)
    play.apply("v3")
    play.go()
    return play


@pytest.mark.parametrize("is_aborted", [False, True])
def test_a_push_does_not_delay_the_rollback_of_a_dead_revision(is_aborted):
    play = with_unstartable_push()
    if is_aborted:
        play.command(commands.abort)
    assert (live_after(play, 9), live_after(play, 1)) == (V2, V1)
    assert (play.memory.current, isinstance(play.memory.phase, Progressing)) == (V3, not is_aborted)
    assert rejection_of(play.memory, V2).crashed


def test_the_attempt_of_the_push_continues_after_the_rollback():
    play = released()
    play.apply("v3", auto_promotion_enabled=False)
    play.go(5)
    Crashes(play).crash(V2)
    assert (live_after(play, 2), play.phase(Paused).revision) == (V1, V3)
    play.command(commands.promote)
    assert (live_after(play, 1), play.memory.previous) == (V3, V1)


def test_a_dead_revision_that_is_declared_again_is_still_rolled_back():
    play = with_unstartable_push()
    play.apply("v2")
    assert (live_after(play, 10), play.reason) == (V1, Reason.DIED)


def test_a_policy_that_freezes_leaves_the_traffic_during_a_push():
    assert live_after(with_unstartable_push(on_failure=OnFailure.FREEZE), 100) == V2


def test_undo_passes_over_a_dead_stable_revision():
    play = with_unstartable_push()
    play.undo()
    assert (live_after(play, 1), play.phase(Healthy).revision) == (V1, V1)


@pytest.mark.parametrize(("down_s", "chosen"), [(5, V2), (30, V1)])
def test_undo_does_not_pass_over_a_stable_revision_whose_replicas_are_only_being_replaced(down_s, chosen):
    play = released()
    play.go(1000)
    play.world.set_ready_after("v3", NEVER)
    play.apply("v3")
    play.world.fail(V2)
    play.go(down_s)
    play.undo()
    assert play.memory.undo.target == chosen


def test_undo_chooses_a_dead_stable_revision_if_the_one_before_was_deleted():
    play = released()
    play.go(1000)
    play.world.delete_elsewhere(V1)
    play.world.set_ready_after("v3", NEVER)
    play.apply("v3")
    play.world.fail(V2)
    play.go(30)
    play.undo()
    assert play.memory.undo.target == V2

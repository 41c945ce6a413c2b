"""An `undo` runs no check, completes whatever is declared meanwhile, and stops the revision that it leaves."""

import pytest

from bluegreen import Degraded, Healthy, Paused, Promoting
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.attempts import AttemptOutcome, attempts
from bluegreen.core.gates import No, Stage
from bluegreen.core.record import Reason, owes_rollback
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.errors import IllegalCommand
from tests.support.worlds import V1, V2, V3, V4, Says, healthy, released

START_S = 40
MIGRATION = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["migrate"]})
PENDING = Says("verify", stage=Stage.POST_PROMOTION)
HIGH_ERROR_RATE = Says("verify", No("errors"), Stage.POST_PROMOTION)


def cold(**fields):
    """v2 has been live for a week. v1 has no replicas, and needs `START_S` to start one."""
    play = released(**fields)
    play.go(7 * 24 * 3600)
    play.world.revisions[V1].ready_after_s = START_S
    return play


def outcomes(play):
    return [outcome for attempt in attempts(play.memory) for _, outcome in attempt.outcomes]


@pytest.mark.parametrize(
    "fields",
    [{"gates": (HIGH_ERROR_RATE,)}, {"auto_promotion_enabled": False}, {"paused": True}, {"hooks": (MIGRATION,)}],
)
def test_an_undo_waits_only_for_replicas(fields):
    play = cold()
    play.apply(**fields)
    play.undo()
    play.go(START_S)
    assert (play.phase(Healthy).revision, play.wanted(), play.running, play.memory.undo) == (V1, {V1: 2}, set(), None)


def test_a_failed_gate_of_a_revert_leaves_the_traffic_with_the_earlier_revision():
    play = cold()
    play.apply("v1", gates=(HIGH_ERROR_RATE,))
    play.go(500)
    assert (play.reason, play.live()) == (Reason.FROZEN, {"edge": V1})


def test_a_router_that_misses_its_deadline_does_not_reverse_a_rollback():
    play = released(layers=("edge", "mesh"))
    play.world.refuse("layer mesh point", 200)
    play.undo()
    play.go(150)
    assert play.live()["edge"] == V1
    play.world.mend()
    play.go(5)
    assert (play.phase(Healthy).revision, play.live(), play.wanted()) == (V1, {"edge": V1, "mesh": V1}, {V1: 2})
    assert outcomes(play)[-2:] == [AttemptOutcome.COMPLETED, AttemptOutcome.UNDONE]


@pytest.mark.parametrize("scene", [released, cold])
def test_an_undo_completes_although_the_spec_holds_the_rejected_template(scene):
    play = scene()
    play.undo(edits_spec=False)
    play.go(START_S + 1)
    assert (play.reason, play.live(), play.wanted()) == (Reason.REJECTED, {"edge": V1}, {V1: 2})


def test_the_old_spec_is_not_reported_as_rejected_while_the_client_is_about_to_edit_it():
    play = released()
    play.undo(edits_spec=False)
    play.go(4)
    play.apply("v1")
    play.go(100)
    assert (play.phase(Healthy).revision, play.did("Aborted")) == (V1, False)


def test_an_undo_completes_beside_the_release_of_a_later_push():
    play = cold()
    play.undo()
    play.go(5)
    play.apply("v3", auto_promotion_enabled=False)
    play.go(5)
    assert (owes_rollback(play.memory), play.wanted()) == (True, {V1: 2, V2: 2, V3: 2})
    play.go(START_S)
    assert (play.phase(Paused).revision, play.live(), play.wanted()) == (V3, {"edge": V1}, {V1: 2, V3: 2})
    assert (owes_rollback(play.memory), outcomes(play)[-1]) == (False, AttemptOutcome.UNDONE)


def test_a_fix_does_not_wait_for_an_undo_whose_revision_cannot_start():
    play = cold()
    play.world.revisions[V1].ready_after_s = NEVER
    play.undo()
    play.go(5)
    play.apply("v3")
    play.go(100)
    assert (play.live(), play.wanted(), play.memory.undo) == ({"edge": V3}, {V3: 2}, None)
    play.undo()
    assert play.memory.undo.target == V1


@pytest.mark.parametrize("fields", [{"auto_promotion_enabled": False}, {"gates": (PENDING,)}, {"hooks": (MIGRATION,)}])
def test_an_undo_ends_the_checks_of_a_revert_that_is_under_way(fields):
    play = cold()
    play.apply("v1", **fields)
    play.go(START_S)
    play.undo()
    play.go(START_S)
    assert (play.phase(Healthy).revision, play.wanted(), play.running) == (V1, {V1: 2}, set())


def test_a_fix_that_fails_during_an_undo_does_not_give_the_traffic_back_to_the_undone_revision():
    play = cold()
    play.undo()
    play.go(5)
    play.apply("v3", gates=(HIGH_ERROR_RATE,))
    play.go(START_S - 6)
    assert (play.phase(Degraded).revision, play.live()) == (V3, {"edge": V3})
    play.go(1)
    assert (play.reason, play.live(), play.wanted()) == (Reason.GATE_FAILED, {"edge": V1}, {V1: 2})


NEXT_STEPS = {
    "sync": (lambda play: play.apply("v2"), V1),
    "undo": (lambda play: play.undo(), V1),
    "revert": (lambda play: play.apply("v1"), V1),
    "fix": (lambda play: play.apply("v4", gates=()), V4),
}


@pytest.mark.parametrize("gate", [PENDING, HIGH_ERROR_RATE], ids=["running", "failed"])
@pytest.mark.parametrize("step", NEXT_STEPS)
def test_traffic_that_has_left_the_undone_revision_never_returns_to_it(step, gate):
    act, expected = NEXT_STEPS[step]
    play = cold()
    play.undo()
    play.go(5)
    play.apply("v3", gates=(gate,))
    play.go(5)
    served = set()
    play.world.before = lambda call: note(served, play)
    act(play)
    play.go(100)
    assert (served, play.wanted()) == ({V3, expected}, {expected: 2})


async def note(served, play):
    served.add(play.live()["edge"])


def test_it_does_not_return_even_if_the_revision_of_the_undo_never_starts():
    play = cold()
    play.world.revisions[V1].ready_after_s = NEVER
    play.undo()
    play.go(5)
    play.apply("v3", gates=(HIGH_ERROR_RATE,))
    play.go(5000)
    assert (play.live(), "undo" in play.memory.phase.message) == ({"edge": V3}, True)


def test_the_undone_revision_is_the_last_resort_of_a_fix_that_dies_before_the_target_has_started():
    play = cold()
    play.world.revisions[V1].ready_after_s = NEVER
    play.undo()
    play.go(5)
    play.apply("v3", gates=(PENDING,))
    play.go(60)
    assert play.live() == {"edge": V3}
    play.world.fail(V3)
    play.go(5)
    assert play.live() == {"edge": V2}


def test_a_fix_that_overtakes_an_undo_and_dies_falls_back_to_its_revision():
    play = cold()
    play.undo()
    play.go(5)
    play.apply("v3")
    play.go(1)
    play.world.fail(V3)
    play.go(START_S + 30)
    assert play.live() == {"edge": V1}


def test_a_stale_release_of_a_revision_that_had_failed_is_rolled_back_by_its_gate():
    play = released()
    play.world.fail(V2)
    play.go(100)
    play.apply("v3")
    play.go(100)
    play.apply("v2", gates=(HIGH_ERROR_RATE,))
    play.go(5)
    assert (play.reason, play.live()) == (Reason.GATE_FAILED, {"edge": V3})


def test_a_return_that_has_passed_its_gates_keeps_the_revision_before_it():
    play = cold(scale_down_delay_seconds=300)
    play.apply("v1")
    play.go(START_S + 299)
    assert play.wanted() == {V1: 2, V2: 2}


def test_an_undo_whose_replicas_fail_during_the_switch_keeps_the_traffic_and_the_undone_replicas():
    play = released()
    play.world.layers["edge"].converge_after_s = 5
    play.undo()
    play.go(1)
    play.world.fail(V1, for_s=20)
    play.go(19)
    assert (play.live(), play.wanted()) == ({"edge": V1}, {V1: 2, V2: 2})
    play.go(1)
    assert (play.phase(Healthy).revision, play.wanted()) == (V1, {V1: 2})


def test_a_push_during_the_switch_of_an_undo_does_not_send_the_traffic_back():
    play = released(auto_promotion_enabled=True)
    play.world.layers["edge"].converge_after_s = 5
    play.undo()
    play.go(1)
    play.phase(Promoting)
    play.apply("v3", auto_promotion_enabled=False)
    for _ in range(20):
        play.go(1)
        assert play.live() == {"edge": V1}


@pytest.mark.parametrize("pushed_s", [1, 1000])
def test_a_second_undo_after_a_push_chooses_the_same_revision(pushed_s):
    play = cold()
    play.world.revisions[V1].ready_after_s = NEVER
    play.undo()
    play.go(5)
    play.apply("v3", auto_promotion_enabled=False)
    play.go(pushed_s)
    play.undo()
    play.go(1)
    play.world.recover(V1)
    play.go(100)
    assert (play.phase(Healthy).revision, play.wanted()) == (V1, {V1: 2})


def test_an_undone_release_does_not_complete_while_the_workloads_cannot_be_read():
    play = healthy(gates=(PENDING,))
    play.apply("v2")
    play.go(5)
    play.undo()
    play.world.blind("workloads")
    play.apply(gates=())
    play.go(60)
    assert play.memory.stable == V1


def test_a_stopped_job_that_has_applied_the_same_revision_does_not_abort_an_undo():
    play = cold()
    play.undo()
    play.go(5)
    play.command(commands.interrupt)
    play.go(START_S)
    assert play.live() == {"edge": V1}


def test_an_operator_who_aborts_an_undo_keeps_the_live_revision():
    play = cold()
    play.undo()
    play.go(5)
    play.command(commands.abort)
    play.apply("v2")
    play.go(100)
    assert (play.phase(Healthy).revision, play.memory.rejections) == (V2, ())


def test_an_undo_to_the_revision_of_an_aborted_undo_takes_the_fast_track_again():
    play = cold()
    play.apply(auto_promotion_enabled=False)
    play.undo()
    play.go(5)
    play.command(commands.abort)
    play.go(100)
    with pytest.raises(IllegalCommand):
        play.undo()
    play.undo(V1)
    play.go(START_S)
    assert play.phase(Healthy).revision == V1


def test_an_undo_that_replaces_another_does_not_reject_that_ones_revision():
    play = released()
    play.apply("v3")
    play.go(100)
    play.world.revisions[V2].ready_after_s = NEVER
    play.undo()
    play.go(5)
    play.undo(V1)
    assert [rejection.revision for rejection in play.memory.rejections] == [V3]


def test_a_second_undo_of_a_release_that_never_started_goes_no_further_back():
    play = released()
    play.apply("v3")
    play.undo()
    play.go(1)
    with pytest.raises(IllegalCommand):
        play.undo()


# The revision that a rollback leaves.


ROLLBACKS = {
    "undo": lambda play: play.undo(),
    "abort": lambda play: play.command(commands.abort),
    "revert": lambda play: play.apply("v1"),
}


@pytest.mark.parametrize("way", ROLLBACKS)
@pytest.mark.parametrize(("written_s", "stops_s"), [(None, 2), (45, 100)])
def test_it_stops_once_the_switch_has_propagated_unless_a_delay_is_written(way, written_s, stops_s):
    play = released(scale_down_delay_seconds=600, abort_scale_down_delay_seconds=written_s)
    play.world.layers["edge"].probed = False
    play.world.layers["edge"].drains_after_s = 100
    ROLLBACKS[way](play)
    play.go(stops_s - 0.1)
    assert (V2 in play.wanted(), owes_rollback(play.memory)) == (True, written_s is None)
    play.go(0.1)
    assert play.wanted() == {V1: 2}


def test_a_revision_that_never_had_live_traffic_is_kept_for_30_seconds():
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.command(commands.abort)
    play.go(29)
    assert V2 in play.wanted()
    play.go(1)
    assert V2 not in play.wanted()

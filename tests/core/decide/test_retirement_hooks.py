"""An `afterRetirement` hook runs only when no older revision can be hurt by it, and guards `undo` afterwards."""

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Paused
from bluegreen.codec import dump_record, load_record
from bluegreen.core import commands
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.record import EntryKind, LayerMemory
from bluegreen.core.retirement import failed_hook, has_pending_hooks, unfit_reason
from bluegreen.core.snapshot import Observed, Unobserved
from bluegreen.core.spec import OnDeadline, OnHookFailure
from bluegreen.errors import IllegalCommand, SpecError
from tests.core.decide.test_hooks import AFTER_RETIREMENT, BEFORE_PREVIEW, fail_at, hook
from tests.support.schema_1 import migrated
from tests.support.worlds import START, V1, V2, V3, Play, Says, healthy, rollout, template

DROP = hook(AFTER_RETIREMENT, "drop")
GATE = "afterRetirement/drop"


def completed(*hooks, **fields):
    """v2 has just become Healthy, and v1 runs for 30 more seconds."""
    play = healthy(**fields)
    play.apply("v2", hooks=hooks or (DROP,))
    play.go(1)
    return play


def started(*hooks, **fields):
    play = completed(*hooks, **fields)
    play.go(40)
    assert running(play) == [GATE]
    return play


def contracted(**fields):
    play = started(**fields)
    finish(play)
    return play


def running(play):
    return sorted(key.run for key in play.running)


def finish(play, error=""):
    (key,) = play.running
    fail_at(play, key, error)
    play.go(1)


def undo(play, **options):
    play.rollout = commands.undo(play.rollout, play.memory, play.look().workloads.value, **options)


def with_workloads(play, **changes):
    def alter(snapshot):
        return evolve(snapshot, workloads=Observed(evolve(snapshot.workloads.value, **changes), play.now))

    play.alter = alter


def test_the_hook_runs_once_after_the_old_revision_is_gone():
    play = completed()
    play.go(25)
    assert play.phase(Healthy).message == f"hook {GATE} waits until only the stable revision is running"
    assert (running(play), unfit_reason(play.memory, V1)) == ([], "")
    play.go(15)
    assert (running(play), play.wanted(), play.memory.previous) == ([GATE], {V2: 2}, None)
    assert play.phase(Healthy).message == f"running hook {GATE}"
    finish(play)
    play.restart()
    decision = play.go(3600)
    assert (running(play), play.phase(Healthy).message, decision.wake_at) == ([], "", None)
    assert not has_pending_hooks(play.rollout, play.memory)


def test_a_terminating_replica_holds_the_hook():
    play = completed()
    with_workloads(play, terminating=frozenset({V1}))
    assert play.go(120).wake_at is not None
    assert running(play) == []
    with_workloads(play, terminating=frozenset({V2}))
    play.go(2)
    assert running(play) == [GATE]


@pytest.mark.parametrize("problem", ["workloads", "router", "replicas"])
def test_the_hook_waits_while_the_stable_revision_is_not_known_to_serve(problem):
    play = completed()
    with_workloads(play, terminating=frozenset({V1}))
    play.go(60)
    lost = Unobserved(START, "timeout")
    if problem == "replicas":
        with_workloads(play, revisions=[evolve(state, available=0) for state in play.look().workloads.value.revisions])
    elif problem == "router":
        play.alter = lambda snapshot: evolve(snapshot, layers=(evolve(snapshot.layers[0], seen=lost),))
    else:
        play.alter = lambda snapshot: evolve(snapshot, workloads=lost)
    play.go(60)
    assert running(play) == []


def test_a_running_hook_continues_while_the_workloads_cannot_be_observed():
    play = started()
    play.alter = lambda snapshot: evolve(snapshot, workloads=Unobserved(START, "timeout"))
    play.go(60)
    assert running(play) == [GATE]
    assert unfit_reason(play.memory, V1)


def test_a_first_deployment_and_promote_full_run_the_hook():
    first = Play(hooks=(DROP,))
    first.go(60)
    assert running(first) == [GATE]
    play = completed(gates=(Says("check"),))
    play.command(commands.promote_full)
    play.go(60)
    assert running(play) == [GATE]


def test_a_hook_that_arrives_before_its_template_does_not_run_against_the_old_revision():
    play = healthy()
    play.apply(hooks=(DROP,))
    play.go(3600)
    assert (running(play), play.phase(Healthy).message) == ([], "")


def test_a_hook_that_is_changed_after_the_release_waits_for_the_next_one():
    play = completed()
    play.apply(hooks=(evolve(DROP, options={"argv": ["drop", "more"]}),))
    play.go(3600)
    assert running(play) == []
    assert "was changed after the release completed" in play.phase(Healthy).message
    play.apply("v3")
    play.go(60)
    assert running(play) == [GATE]


def test_a_hook_that_is_changed_while_it_runs_is_not_cancelled():
    play = started()
    play.apply(hooks=(evolve(DROP, options={"argv": ["other"]}),))
    play.go(60)
    assert running(play) == [GATE]


def test_an_undo_does_not_run_the_hook_of_the_undone_revision():
    play = completed()
    undo(play)
    play.go(3600)
    assert (play.live(), play.wanted(), running(play)) == ({"edge": V1}, {V1: 2}, [])
    assert play.did(f"Skipped {GATE}")
    play.apply("v2")
    play.go(60)
    assert running(play) == [GATE]


def test_an_abort_and_a_revert_do_not_run_the_hook():
    play = completed()
    play.command(commands.abort)
    play.go(3600)
    play.phase(Degraded)
    play.apply("v1")
    play.go(3600)
    assert (play.phase(Healthy).revision, running(play), play.memory.gates) == (V1, [], ())


def test_with_a_new_template_before_the_hook_it_runs_after_that_release():
    play = completed()
    play.apply("v3")
    play.go(60)
    assert [key.revision for key in play.running] == [V3]
    assert unfit_reason(play.memory, V1)
    assert unfit_reason(play.memory, V2)


def test_a_new_revision_waits_for_a_running_hook():
    play = started()
    play.apply("v3")
    play.go(60)
    assert play.phase(Healthy).message == f"running hook {GATE}; the next release starts when the hook has finished"
    finish(play)
    assert play.live() == {"edge": V3}


def test_a_revert_waits_for_a_running_hook_and_a_failed_one_is_due_again_after_it():
    play = started()
    play.apply("v1")
    play.go(60)
    finish(play, "lock timeout")
    assert play.phase(Paused).gate == "unfit"
    play.apply("v2")
    play.go(60)
    assert running(play) == [GATE]


def test_after_a_revert_no_further_hook_starts():
    play = started(DROP, hook(AFTER_RETIREMENT, "more"))
    play.apply("v1")
    finish(play)
    assert (play.phase(Paused).gate, running(play)) == ("unfit", [])
    play.apply("v2")
    play.go(60)
    assert running(play) == ["afterRetirement/more"]


def test_a_forced_undo_does_not_wait_for_a_running_hook():
    play = started()
    with pytest.raises(IllegalCommand, match="--force"):
        undo(play)
    undo(play, force=True)
    play.go(10)
    assert (play.live(), running(play)) == ({"edge": V1}, [])
    assert play.did(f"Gate {GATE} said no")


def test_undo_is_refused_with_the_reason_also_after_later_releases():
    play = contracted()
    play.apply("v3", hooks=())
    play.go(60)
    play.record = load_record(dump_record(play.memory))
    with pytest.raises(IllegalCommand) as error:
        undo(play, to_revision=1)
    assert f"hook {GATE} of the later revision {V2} may have removed something that revision {V1}" in str(error.value)
    undo(play)
    play.go(60)
    assert play.live() == {"edge": V2}


def test_an_unfit_revision_has_no_fast_track_and_is_fit_again_once_it_is_stable():
    play = contracted(rollback_window_revisions=3)
    undo(play, force=True)
    play.apply(auto_promotion_enabled=False)
    play.go(60)
    assert play.phase(Paused).gate == "promotion"
    assert f"may have removed something that revision {V1} needs" in play.phase(Paused).message
    play.command(commands.promote)
    play.go(60)
    assert (play.phase(Healthy).message, unfit_reason(play.memory, V1)) == ("", "")


@pytest.mark.parametrize("labels", [None, {"labels": {"version": "2"}}], ids=["the revision", "only its image"])
def test_an_unfit_revision_that_is_declared_without_undo_starts_only_when_it_is_approved(labels):
    play = contracted(rollback_window_revisions=3)
    play.rollout = play.rollout.with_template({**template("v1"), **({"metadata": labels} if labels else {})})
    play.apply(hooks=(hook(BEFORE_PREVIEW), DROP))
    play.go(3600)
    assert play.memory.phase.message.count(f"hook {GATE} of the later revision") == 1
    play.command(commands.promote_full)
    play.go(60)
    assert (play.phase(Paused).gate, play.wanted(), running(play)) == ("unfit", {V2: 2}, [])
    play.command(commands.approve, gate="unfit")
    play.command(commands.approve, gate="beforePreview/step")
    play.go(120)
    assert (play.phase(Healthy).revision != V2, running(play)) == (True, [])


def test_an_image_that_has_served_since_the_hook_is_not_unfit():
    play = healthy(hooks=(DROP,))
    for number in range(3):
        finish(play)
        play.rollout = play.rollout.with_template({**template("v1"), "metadata": {"labels": {"n": str(number)}}})
        play.go(60)
        assert running(play) == [GATE]


@pytest.mark.parametrize("ending", ["succeeded", "exit code 1", "no answer"])
def test_a_hook_that_is_removed_while_it_runs_may_finish_before_the_next_release(ending):
    play = started()
    play.apply("v3", hooks=())
    play.go(60)
    assert (running(play), play.live()) == ([GATE], {"edge": V2})
    if ending != "no answer":
        finish(play, "" if ending == "succeeded" else ending)
    play.go(600)
    assert (running(play), play.live()) == ([], {"edge": V3})
    assert any(GATE in entry.what and ending in entry.why for entry in play.memory.history)


@pytest.mark.parametrize("state", ["due", "skipped", "finished"])
def test_a_hook_stays_due_if_the_next_release_fails_and_is_reverted(state):
    play = contracted() if state == "finished" else completed()
    if state == "skipped":
        play.command(commands.approve, gate=GATE)
    play.apply("v3", auto_promotion_enabled=False)
    play.go(5)
    play.command(commands.abort)
    play.apply("v2")
    play.go(120)
    assert running(play) == ([GATE] if state == "due" else [])
    assert unfit_reason(play.memory, V3) == ""


def test_retry_runs_the_hooks_that_have_not_passed_as_they_are_declared_now():
    second = hook(AFTER_RETIREMENT, "vacuum")
    play = started(DROP, second)
    finish(play)
    (first_key,) = play.running
    finish(play, "lock timeout")
    play.apply(hooks=(DROP, evolve(second, options={"argv": ["corrected"]})))
    play.command(commands.retry)
    play.go(1)
    assert (running(play), first_key in play.running) == (["afterRetirement/vacuum"], False)
    finish(play)
    assert (play.phase(Healthy).message, play.wanted()) == ("", {V2: 2})
    with pytest.raises(IllegalCommand):
        play.command(commands.retry)


def test_a_forced_undo_does_not_count_for_a_later_declaration():
    play = contracted()
    undo(play, force=True)
    play.apply("v2")
    play.apply("v1")
    play.go(60)
    assert play.phase(Paused).gate == "unfit"


@pytest.mark.parametrize("error", ["exit code 1", ""])
def test_a_failure_or_a_timeout_rolls_nothing_back_and_stops_the_next_hook(error):
    play = started(DROP, hook(AFTER_RETIREMENT, "vacuum"))
    if error:
        finish(play, error)
    play.go(3600)
    message = play.phase(Healthy).message
    assert message.startswith(f"{GATE} failed, but the release is complete and is not rolled back: {error}")
    assert (play.live(), running(play), failed_hook(play.memory).gate) == ({"edge": V2}, [], GATE)
    assert [entry.what for entry in play.memory.history].count(f"Gate {GATE} said no") == 1
    assert unfit_reason(play.memory, V1)
    play.apply("v3", auto_promotion_enabled=False)
    play.go(10)
    assert failed_hook(play.memory) is None


def test_an_ignored_failure_lets_the_next_hook_run():
    play = started(evolve(DROP, on_failure=OnHookFailure.CONTINUE), hook(AFTER_RETIREMENT, "vacuum"))
    finish(play, "exit code 1")
    assert running(play) == ["afterRetirement/vacuum"]


def test_an_approval_skips_the_hook_or_cancels_it():
    play = completed()
    with pytest.raises(IllegalCommand):
        play.command(commands.approve, gate="afterRetirement/other")
    play.command(commands.approve, gate=GATE)
    play.go(60)
    assert (running(play), unfit_reason(play.memory, V1)) == ([], "")
    play = started()
    play.command(commands.approve, gate=GATE)
    play.go(1)
    assert running(play) == []
    with pytest.raises(IllegalCommand):
        contracted().command(commands.approve, gate=GATE)


@pytest.mark.parametrize(("answer", "expected"), [(Yes("backed up"), [GATE]), (No("no backup"), [])])
def test_a_custom_gate_runs_before_the_hooks(answer, expected):
    play = completed(gates=(Says("backup", stage=Stage.POST_RETIREMENT),))
    play.go(60)
    assert (running(play), unfit_reason(play.memory, V1)) == ([], "")
    play.apply(gates=(Says("backup", answer, Stage.POST_RETIREMENT),))
    play.go(1)
    play.phase(Healthy)
    assert running(play) == expected


@pytest.mark.parametrize("text", ["{", "[1]", '{"a": 1}'])
def test_an_unreadable_note_counts_as_empty(text):
    assert unfit_reason(migrated(evolve(healthy().memory, layers=(LayerMemory("retirement/unfit", text),))), V1) == ""


def test_the_hook_cannot_hold_for_ever():
    with pytest.raises(SpecError, match="an afterRetirement hook cannot use hold"):
        rollout(hooks=(evolve(DROP, on_deadline=OnDeadline.HOLD),))


def test_the_result_of_a_hook_is_in_the_history_although_a_new_revision_was_waiting():
    play = started()
    play.apply("v3")
    play.go(5)
    finish(play, "lock timeout")
    play.go(5)
    assert play.memory.current == V3
    assert [entry.why for entry in play.memory.history if GATE in entry.what] == ["lock timeout"]


def test_a_hook_keeps_running_while_a_gate_stands_in_for_an_unreadable_policy():
    play = started()
    play.apply(hooks=(), gates=(Says("closed", stage=Stage.POST_RETIREMENT),))
    play.go(3600)
    assert running(play) == [GATE]


def test_abort_does_not_recommend_an_undo_that_would_be_refused():
    play = contracted()
    with pytest.raises(IllegalCommand, match="release a fix"):
        commands.abort(play.memory, V2, "ann", play.now)


@pytest.mark.parametrize(("state", "skipped"), [(completed, [f"Skipped {GATE}"]), (contracted, [])])
def test_a_hook_that_the_next_release_removes_is_recorded_as_skipped_unless_it_has_succeeded(state, skipped):
    play = state()
    play.apply("v3", hooks=())
    play.go(60)
    assert [entry.what for entry in play.memory.history if entry.kind is EntryKind.SKIPPED] == skipped

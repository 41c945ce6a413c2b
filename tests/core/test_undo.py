"""Which revision `undo` chooses, when it refuses, and what `abort` does to a rollback."""

import random
from contextlib import suppress

import pytest
from attrs import evolve

from bluegreen import Healthy, Promoting
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.decide import Waits, predict_waits
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.core.history import note_declaration
from bluegreen.core.record import HISTORY_LIMIT, Reason, WaiverKind, waiver_kind
from bluegreen.core.record.stable_order import stable_before
from bluegreen.core.spec import OnFailure
from bluegreen.core.undo import choose_undo, is_exempt, outcome
from bluegreen.errors import CommandError, IllegalCommand
from bluegreen.views.rollout import view_of
from tests.support.schema_1 import migrated
from tests.support.worlds import V1, V2, V3, V4, Does, Play, Says, at_once, healthy, hooking, released, rev

V2_FAILS = Says("verify", lambda release, _: No("errors") if release.revision == V2 else Yes(""), Stage.POST_PROMOTION)


def workloads(play: Play):
    return at_once(play.backend.workloads.observe(play.rollout))


def chosen(play: Play, to_revision=None):
    return choose_undo(play.memory, workloads(play), to_revision).revision.id


def undo(play: Play, **options) -> None:
    play.rollout = commands.undo(play.rollout, play.memory, workloads(play), **options)


def refusal(play: Play, **options) -> str:
    with pytest.raises(IllegalCommand, match="--to-revision") as caught:
        undo(play, **options)
    return str(caught.value)


def after(*images: str, wait_s: float = 100, **fields) -> Play:
    """v1, and then each image in turn."""
    play = healthy(**fields)
    for image in images:
        play.apply(image)
        play.go(wait_s)
    return play


@pytest.mark.parametrize("wait_s", [1, 100])
@pytest.mark.parametrize(
    ("images", "target"),
    [("v2", V1), ("v2 v3", V2), ("v2 v1 v3", V1), ("v2 v1 v2", V1), ("v2 v3 v1 v4", V1), ("v2 v3 v1 v2", V1)],
)
def test_undo_returns_to_the_revision_that_was_live_before_and_only_once(images, target, wait_s):
    play = after(*images.split(), wait_s=wait_s)
    undo(play)
    play.go(5)
    assert play.live() == {"edge": target}
    refusal(play)
    with pytest.raises(IllegalCommand, match="undo --to-revision"):
        play.command(commands.abort)


def test_a_second_undo_continues_the_first_at_every_step():
    play = after("v2", "v3", wait_s=1, scale_down_delay_seconds=600)
    play.world.layers["edge"].converge_after_s = 30
    undo(play)
    assert chosen(play) == V2, "before the attempt has started"
    play.go(5)
    play.phase(Promoting)
    assert (chosen(play), chosen(play, 3)) == (V2, V3)


def test_a_stalled_return_is_continued_and_an_aborted_one_needs_a_retry():
    play = after("v2", rollback_window_revisions=2, progress_deadline_seconds=30)
    play.world.revisions[V1].ready_after_s = NEVER
    undo(play)
    play.go(40)
    assert (play.reason, chosen(play)) == (Reason.PROGRESS_DEADLINE, V1)
    play.command(commands.abort)
    refusal(play)
    assert (play.memory.failed, V1 in play.memory.proven) == ((), True)
    play.command(commands.retry)
    assert chosen(play) == V1


@pytest.mark.parametrize(
    ("withdrawn", "declared", "target"), [("v2", "v3", V2), ("v1", "v3", None), ("v2", "v1", None), ("v1", "v2", None)]
)
def test_undo_repeats_only_a_rollback_that_was_withdrawn_and_that_it_would_choose(withdrawn, declared, target):
    play = after("v2", "v3")
    play.world.revisions[rev(withdrawn)].ready_after_s = NEVER
    for image in (withdrawn, declared):
        play.apply(image)
        play.go(100)
    play.phase(Healthy)
    if target:
        assert chosen(play) == target
    else:
        refusal(play)


def test_undo_does_not_repeat_a_rollback_that_was_withdrawn_after_its_switch():
    play = after("v2", scale_down_delay_seconds=600)
    play.world.layers["edge"].converge_after_s = 30
    play.apply("v1")
    play.go(5)
    play.phase(Promoting)
    play.apply("v2")
    play.go(100)
    play.phase(Healthy)
    refusal(play)


@pytest.mark.parametrize("state", ["starting", "aborted", "aborted after the switch"])
def test_undo_of_a_release_that_is_not_stable_declares_the_stable_revision_and_no_older_one(state):
    play = released(scale_down_delay_seconds=600)
    if state != "aborted after the switch":
        play.world.set_ready_after("v3", NEVER)
    play.apply("v3")
    play.go(5)
    if state.startswith("aborted"):
        play.command(commands.abort)
        play.go(5)
    choice = choose_undo(play.memory, workloads(play))
    assert (choice.revision.id, "no traffic moves" in choice.why) == (V2, True)
    undo(play)
    assert chosen(play) == V2
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V2}
    refusal(play)


def test_undo_during_the_checks_after_the_switch_says_that_traffic_moves():
    play = after("v2", gates=(Says("verify", stage=Stage.POST_PROMOTION),))
    choice = choose_undo(play.memory, workloads(play))
    assert (choice.revision.id, "traffic returns" in choice.why) == (V1, True)


def test_a_frozen_revision_that_became_stable_keeps_serving_but_is_never_chosen():
    play = after("v2", on_failure=OnFailure.FREEZE, gates=(V2_FAILS,))
    assert (play.reason, chosen(play)) == (Reason.FROZEN, V1)
    play.world.set_ready_after("v3", 50)
    play.apply("v3")
    play.go(5)
    assert play.live() == {"edge": V2}
    assert f"revision 2 ({V2})  v2  stable, although its release failed" in refusal(play)
    play.go(60)
    assert play.live() == {"edge": V3}
    refusal(play)
    assert (chosen(play, 2), chosen(play, V1)) == (V2, V1)


def test_a_revision_that_failed_once_is_chosen_after_it_has_completed_a_release():
    play = released()
    play.command(commands.abort)
    play.command(commands.retry)
    play.go(100)
    play.apply("v3")
    play.go(100)
    assert chosen(play) == V2


def test_the_automatic_rollback_still_works_after_a_revert_whose_delay_is_written():
    play = after("v2", "v1", wait_s=1, abort_scale_down_delay_seconds=30)
    play.world.fail(V1)
    play.go(30)
    assert (play.reason, play.live()) == (Reason.DIED, {"edge": V2})
    refusal(play)


def test_undo_does_not_choose_another_revision_when_the_right_one_is_deleted():
    play = after("v2", "v3")
    del play.world.revisions[V2]
    assert V2 in refusal(play).splitlines()[0]
    play.apply("v2")
    refusal(play)


def test_a_revert_to_a_deleted_revision_is_a_return():
    play = after("v2", "v1", revision_history_limit=0)
    assert (play.live(), play.memory.is_return) == ({"edge": V1}, True)


@pytest.mark.parametrize(
    ("images", "fields", "exempt"),
    [
        pytest.param((), {}, {V1}, id="scaling"),
        pytest.param(("v2",), {"revision_history_limit": 0}, {V1, V2}, id="a return to a deleted revision"),
        pytest.param(("v2",), {"gates": (V2_FAILS,)}, {V1}, id="v2 failed"),
        pytest.param(("v2", "v3", "v1"), {}, {V1, V2}, id="v3 was undone, and v2 was not"),
    ],
)
def test_the_revisions_that_a_client_must_not_refuse(images, fields, exempt):
    play = after(*images, **fields)
    declared = (evolve(workloads(play), template=revision) for revision in (V1, V2, V3, V4))
    assert {state.template for state in declared if is_exempt(play.memory, state)} == exempt


def test_deleted_revisions_are_forgotten_in_the_end():
    play = after(*(f"build-{number}" for number in range(30)), revision_history_limit=1)
    assert play.memory.stable_order == tuple(rev(f"build-{number}") for number in range(29 - HISTORY_LIMIT, 30))


def test_undo_to_an_adopted_revision_takes_the_fast_track():
    play = healthy()
    play.record = None
    play.apply("v2")
    play.go(5)
    play.apply(auto_promotion_enabled=False)
    undo(play)
    play.go(5)
    assert (waiver_kind(play.memory), play.live()) == (WaiverKind.FAST_TRACK, {"edge": V1})


def test_going_back_to_a_revision_from_before_the_record_is_a_return_that_passes_its_gates():
    play = released()
    play.record = None
    play.go(5)
    refusal(play)
    undo(play, to_revision=1)
    play.go(5)
    assert (waiver_kind(play.memory), play.live()) == (None, {"edge": V1})
    refusal(play)
    play.apply("v2")
    play.go(5)
    assert chosen(play) == V1


def test_a_refusal_lists_each_revision_with_its_image_and_outcome():
    play = after("v2", "v1", "v3")
    play.world.set_ready_after("v4", NEVER)
    play.world.set_ready_after("v5", NEVER)
    play.world.set_ready_after("v6", NEVER)
    play.apply("v4")
    play.go(5)
    play.command(commands.abort)
    for image in ("v5", "v6"):
        play.apply(image)
        play.go(5)
    assert refusal(play, to_revision=9).splitlines()[1:] == [
        f"  revision 6 ({rev('v6')})  v6  being released",
        f"  revision 5 ({rev('v5')})  v5  not known to have been stable",
        f"  revision 4 ({V4})  v4  failed or aborted",
        f"  revision 3 ({V3})  v3  stable",
        f"  revision 2 ({V2})  v2  was stable, and was undone",
        f"  revision 1 ({V1})  v1  was stable",
    ]


def test_an_adopted_revision_of_an_older_record_is_not_called_undone():
    play = healthy()
    play.record = None
    play.apply("v2")
    play.go(5)
    assert outcome(evolve(play.memory, proven=(V2,)), V1) == "was stable"


def test_a_revision_whose_revert_never_finished_must_pass_its_gates_again():
    play = after("v2", scale_down_delay_seconds=50, rollback_window_revisions=0)
    play.apply("v1", auto_promotion_enabled=False)
    play.go(5)
    play.apply("v3", auto_promotion_enabled=True)
    play.go(5)
    play.apply(auto_promotion_enabled=False)
    assert outcome(play.memory, V2) == "was stable, and was undone"
    undo(play)
    play.go(5)
    assert (play.memory.current, play.live()) == (V2, {"edge": V3})


@pytest.mark.parametrize(("window", "live"), [(None, V1), (0, V2)])
def test_the_retry_of_an_aborted_return_skips_gates_only_if_the_return_did(window, live):
    play = after("v2", rollback_window_revisions=window)
    play.world.revisions[V1].ready_after_s = 8
    play.apply("v1", auto_promotion_enabled=False)
    play.go(5)
    play.command(commands.abort)
    play.go(5)
    play.command(commands.retry)
    play.go(10)
    assert play.live() == {"edge": live}


def test_the_target_of_an_abort_that_no_engine_has_seen_is_not_shown_as_due_for_a_scale_down():
    play = released()
    play.command(commands.abort)
    view = view_of(play.rollout, play.memory, play.look(), play.now, None)
    (target,) = (revision for revision in view.revisions if revision.id == V1)
    assert (target.retained, target.retires_at, target.delay_s) == (False, None, None)


def test_a_release_that_undo_has_withdrawn_is_listed_as_undone():
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.undo()
    play.go(5)
    assert outcome(play.memory, V2) == "undone"


def test_undo_is_refused_after_a_first_deployment():
    refusal(healthy())


def test_undo_to_a_revision_whose_template_is_lost_is_refused():
    play = released()
    bare = evolve(workloads(play), revisions=tuple(evolve(one, template=None) for one in workloads(play).revisions))
    with pytest.raises(IllegalCommand, match="use abort"):
        commands.undo(play.rollout, play.memory, bare)


def random_step(play: Play, choices: random.Random) -> None:
    before = play.rollout
    match choices.choice(["apply", "apply", "apply", "undo", "abort", "retry", "crash"]):
        case "apply":
            play.apply(choices.choice(["v1", "v2", "v3", "v4"]))
        case "undo":
            undo(play)
        case "crash":
            play.world.fail(play.memory.stable, for_s=35)
        case name:
            play.command(getattr(commands, name))
    play.record = note_declaration(play.memory, before, play.rollout, workloads(play).template, "ann", play.now)


@pytest.mark.parametrize("seed", range(30))
def test_the_history_of_a_record_of_schema_1_gives_the_same_facts(seed):
    choices = random.Random(seed)
    play = healthy(on_failure=choices.choice(list(OnFailure)), gates=(V2_FAILS,))
    play.world.set_ready_after("v4", 10)
    for _ in range(12):
        with suppress(CommandError):
            random_step(play, choices)
        stable = play.memory.stable
        play.go(choices.choice([0, 1, 40]))
        last = [entry.what for entry in play.memory.history if entry.revision == stable][-2:]
        if play.did("RolledBack") or (last == ["Started", "Aborted"] and play.memory.stable != stable):
            return  # with schema 1, only a Healthy revision could lose the traffic by dying
        old, new = migrated(play.memory), play.memory
        assert (old.stable_order, old.failed, old.is_return) == (new.stable_order, new.failed, new.is_return)


def test_a_record_of_schema_1_shows_a_return_from_a_revision_whose_attempt_never_started():
    play = released()
    for image in ("v3", "v2"):
        before = play.rollout
        play.apply(image)
        play.record = migrated(note_declaration(play.memory, before, play.rollout, rev(image), "ann", play.now))
    refusal(play)


def test_a_record_of_schema_1_without_history_knows_only_the_previous_revision():
    play = after("v2", "v3", wait_s=1)
    old = migrated(evolve(play.memory, history=()))
    assert old.stable_order == (V2, V3)
    assert stable_before(migrated(evolve(old, previous=None)).stable_order) is None


def waits(play: Play) -> Waits:
    return predict_waits(play.rollout, play.memory, play.look(), play.now)


@pytest.mark.parametrize(
    ("wait_s", "fields", "expected"),
    [
        (1, {"auto_promotion_enabled": False}, Waits()),
        (1, {"paused": True}, Waits()),
        (100, {"paused": True, "rollback_window_revisions": 0}, Waits(2, is_paused=True)),
        (100, {}, Waits(2)),
        (100, {"auto_promotion_enabled": False}, Waits(2)),
        (100, {"auto_promotion_enabled": False, "rollback_window_revisions": 0}, Waits(2, has_gates=True)),
    ],
)
def test_the_forecast_says_what_an_undo_then_waits_for(wait_s, fields, expected):
    play = after("v2", wait_s=wait_s)
    play.apply(**fields)
    undo(play)
    assert waits(play) == expected
    play.go(5)
    assert play.live() == {"edge": V2 if expected.is_paused or expected.has_gates else V1}
    assert waits(play) == evolve(expected, missing_replicas=0)


def test_a_return_to_the_stable_revision_waits_only_for_its_replicas():
    play = after("v2", gates=(Says("verify", stage=Stage.POST_PROMOTION),))
    play.world.fail(V1, 1)
    play.apply("v1", paused=True)
    assert waits(play) == Waits(1)


def test_a_promotion_that_has_started_waits_for_nothing():
    play = released()
    play.world.layers["edge"].converge_after_s = 30
    undo(play)
    play.go(1)
    play.apply(paused=True)
    assert waits(play) == Waits()


def test_the_forecast_names_no_wait_while_the_workloads_cannot_be_observed():
    play = after("v2")
    undo(play)
    assert waits(play) == Waits(2)
    play.world.blind("workloads")
    assert waits(play) == Waits()


def test_the_forecast_names_a_hook_of_the_last_attempt():
    play = released(gates=(Does("migrate", hooking, Stage.ON_ABORT),))
    play.apply("v3", auto_promotion_enabled=False)
    play.go(5)
    play.command(commands.abort)
    play.go(1)
    undo(play, to_revision=1)
    assert waits(play) == Waits(unskipped=(("migrate", V3),))
    undo(play, to_revision=2)
    assert waits(play) == Waits(unskipped=(("migrate", V3),)), "also for the stable revision, which is live"


def test_an_abort_while_the_adopted_revision_is_declared_does_not_mark_it_as_failed():
    play = healthy()
    play.record = None
    play.world.fail(V1, 1)
    play.go(1)
    play.command(commands.abort)
    assert (play.memory.stable, play.memory.failed) == (V1, ())

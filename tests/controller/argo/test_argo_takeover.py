"""Rollouts that Argo's controller has left behind, in whatever phase: no traffic moves that nobody asked for, no gate
is skipped, and nothing is retired early."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from bluegreen import Healthy, Paused, Progressing, Promoting
from bluegreen.controller.argo.takeover import latest_record, record_from_argo
from bluegreen.controller.status import status_of
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.controller.status.conditions import RECORD
from bluegreen.controller.status.parser import format_time
from bluegreen.core.actions import Point, Retire
from bluegreen.core.decide import decide
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import PROMOTION, Stage
from bluegreen.core.record import Degraded, PauseReason, Reason, Rejection
from bluegreen.core.snapshot import EVERYTHING, Observed, Slot
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.core.spec.check import PRE_ANALYSIS
from tests.controller.lives import Life, lives, lives_and_endings
from tests.controller.objects import argo_points, declared, status_now, stored
from tests.support.analyses import analysis, answer, metric
from tests.support.worlds import V1, V2, V3, Play, healthy, released

PAUSED = [{"reason": "BlueGreenPause", "startTime": "2026-01-01T12:01:00Z"}]
INCONCLUSIVE = [{"reason": "InconclusiveAnalysisRun", "startTime": "2026-01-01T12:01:00Z"}]


def left(play: Play, current: str, stable: str = V1, active: str = V1, reason: str = "", **status: Any) -> Play:
    """Argo's controller has left this status, and ours takes over."""
    conditions = [{"type": "Healthy", "status": "False"}, {"type": "Progressing", "status": "True", "reason": reason}]
    blue_green = {"activeSelector": active, "previewSelector": current, **status.pop("blueGreen", {})}
    said = {"currentPodHash": current, "stableRS": stable, "blueGreen": blue_green, "conditions": conditions, **status}
    body = declared(play.rollout, said)
    record = record_from_argo(body, play.rollout, play.now)
    assert record is not None
    play.record = apply_client_requests(body, record, play.now)
    play.restart()
    return play


def updating(**fields: Any) -> Play:
    """v2 is available beside a live v1, as Argo's controller has it before the promotion."""
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.apply(None, **{"auto_promotion_enabled": True, **fields})
    return play


def cut_over(**fields: Any) -> Play:
    """v2 has just got the traffic, for which somebody had to promote it, and v1 is still there."""
    play = released(scale_down_delay_seconds=600)
    play.apply(None, auto_promotion_enabled=False, **fields)
    return play


def run(status: str, stage: str = "pre", revision: str = V2, **more: Any) -> dict[str, Any]:
    """What a status says of an analysis run."""
    return {f"{stage}PromotionAnalysisRunStatus": {"name": f"shop-{revision}-2-{stage}", "status": status, **more}}


# Idle.


def test_an_idle_rollout_is_taken_over_without_a_write_to_its_traffic() -> None:
    play = healthy()
    before = play.world.layers["edge"].version
    left(play, V1).go(600)
    play.phase(Healthy)
    assert play.world.layers["edge"].version == before
    assert play.wanted() == {V1: 2}


def test_a_revision_within_its_scale_down_delay_gets_the_whole_delay_again() -> None:
    play = released(scale_down_delay_seconds=100)
    play.go(90)
    left(play, V2, V2, V2).go(90)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(60)
    assert play.wanted() == {V2: 2}


def test_a_service_that_lost_its_hash_while_idle_gets_it_back() -> None:
    play = cut_over()
    play.world.point_elsewhere("edge", EVERYTHING)
    left(play, V2, V2, "").go(5)
    assert play.live() == {"edge": V2}


def test_a_first_deployment_that_was_never_live_is_looked_at_afresh() -> None:
    """Argo calls the first revision stable before there is a pod of it."""
    status = {"currentPodHash": V1, "stableRS": V1, "conditions": [{"type": "Progressing", "status": "True"}]}
    play = Play()
    assert record_from_argo(declared(play.rollout, status), play.rollout, play.now) is None
    assert record_from_argo(declared(play.rollout), play.rollout, play.now) is None


# Before the promotion.


def test_a_pause_for_a_person_goes_on_and_ends_as_it_would_have() -> None:
    play = left(updating(auto_promotion_enabled=False), V2, pauseConditions=PAUSED, controllerPause=True)
    play.go(1000)
    assert format_time(play.phase(Paused).since) == "2026-01-01T12:01:00Z"
    assert play.live() == {"edge": V1}
    assert status_now(play)["pauseConditions"] == PAUSED


def test_the_time_that_a_pause_has_lasted_counts() -> None:
    play = left(updating(auto_promotion_seconds=60), V2, pauseConditions=PAUSED, controllerPause=True)
    play.go(40)
    assert (play.live(), play.phase(Paused).reason) == ({"edge": V1}, PauseReason.CLOCK)
    play.go(20)
    assert play.live() == {"edge": V2}


def test_a_preview_that_is_becoming_available_is_asked_its_gates() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.world.set_ready_after("v2", 60)
    play.apply("v2")
    play.go(10)
    left(play, V2).go(20)
    play.phase(Progressing)
    play.go(100)
    play.phase(Paused)
    assert play.live() == {"edge": V1}


def test_a_measured_success_of_this_very_revision_counts_and_nothing_else_does() -> None:
    def measures(**status: Any) -> bool:
        play = left(updating(pre_promotion_analysis=analysis()), V2, blueGreen=status)
        play.go(5)
        return bool(play.running)

    assert not measures(**run("Successful"))
    assert measures(**run("Successful", message="Run Terminated"))
    assert measures(**run("Successful", revision=V3))
    assert measures(**run("Running"))
    assert measures(scaleUpPreviewCheckPoint=True)


def test_an_analysis_without_a_verdict_waits_for_a_person_who_has_it_measured_again() -> None:
    fields: dict[str, Any] = {"controllerPause": True, "blueGreen": run("Inconclusive")}
    play = updating(pre_promotion_analysis=analysis(metric(count=1)))
    left(play, V2, pauseConditions=INCONCLUSIVE, **fields).go(600)
    assert (play.phase(Paused).reason, play.running) == (PauseReason.INCONCLUSIVE, set())
    assert play.live() == {"edge": V1}
    left(play, V2, **fields).go(5)  # promoted, which Argo's controller has not seen
    assert play.live() == {"edge": V1}
    answer(play, 1.0)
    assert play.live() == {"edge": V2}


def test_a_service_that_lost_its_hash_in_an_update_goes_back_to_the_stable_revision() -> None:
    play = updating(auto_promotion_enabled=False)
    play.world.point_elsewhere("edge", EVERYTHING)
    left(play, V2, active="").go(60)
    assert play.live() == {"edge": V1}
    play.phase(Paused)


def test_a_release_that_was_late_goes_on_when_it_can() -> None:
    play = left(updating(), V2, reason="ProgressDeadlineExceeded")
    assert play.reason is Reason.PROGRESS_DEADLINE
    play.go(60)
    assert play.live() == {"edge": V2}


# After the promotion.


def test_what_has_been_promoted_keeps_the_traffic_and_is_measured_before_it_is_stable() -> None:
    play = cut_over(post_promotion_analysis=analysis(metric(count=1)))
    left(play, V2, active=V2, blueGreen=run("Running", "post")).go(100)
    assert (play.live(), play.memory.stable) == ({"edge": V2}, V1)
    assert play.wanted() == {V1: 2, V2: 2}
    answer(play, 0.1)
    assert play.live() == {"edge": V1}


def test_a_promoted_release_without_a_verdict_waits_where_it_is() -> None:
    play = cut_over(post_promotion_analysis=analysis())
    left(play, V2, active=V2, pauseConditions=INCONCLUSIVE, controllerPause=True, blueGreen=run("Inconclusive", "post"))
    play.go(1000)
    assert (play.phase(Promoting).reason, play.running) == (PauseReason.INCONCLUSIVE, set())
    assert play.live() == {"edge": V2}


# Aborted.


def test_an_aborted_release_stays_so_and_nothing_that_follows_an_abort_is_done_again() -> None:
    play = updating(hooks=(Hook("tell", HookPoint.ON_ABORT, "command", {"argv": ["tell"]}),))
    left(play, V2, abort=True, abortedAt="2026-01-01T12:00:30Z").go(20)
    assert (play.reason, play.running) == (Reason.ABORTED, set())
    assert play.wanted() == {V1: 2, V2: 2}, "the whole abortScaleDownDelaySeconds again"
    play.go(60)
    assert (play.live(), play.wanted()) == ({"edge": V1}, {V1: 2})
    assert status_now(play)["abortedAt"] == "2026-01-01T12:00:30Z"


def test_an_abort_that_argo_did_not_finish_is_finished() -> None:
    play = left(cut_over(), V2, active=V2, abort=True, abortedAt="2026-01-01T12:00:30Z")
    play.go(5)
    assert play.live() == {"edge": V1}


def test_a_frozen_release_whose_record_was_lost_stays_frozen() -> None:
    play = left(cut_over(), V2, active=V2, reason="RolloutFrozen")
    play.go(1000)
    assert (play.reason, play.live(), play.wanted()) == (Reason.FROZEN, {"edge": V2}, {V1: 2, V2: 2})


# What was asked of Argo's controller at the last moment.


@pytest.mark.parametrize(
    ("asked", "live", "phase"),
    [
        ({"controllerPause": True}, V2, Healthy),
        ({"promoteFull": True, "pauseConditions": PAUSED, "controllerPause": True}, V2, Healthy),
        ({"abort": True, "pauseConditions": PAUSED, "controllerPause": True}, V1, Degraded),
        ({"abortedAt": "2026-01-01T12:00:30Z"}, V1, Paused),
    ],
    ids=["promote", "promote --full", "abort", "retry"],
)
def test_what_was_asked_for_and_not_done_yet_is_done(asked: dict[str, Any], live: str, phase: type) -> None:
    play = left(updating(auto_promotion_enabled=False), V2, **asked)
    play.go(20)
    assert play.live() == {"edge": live}
    assert isinstance(play.memory.phase, phase)


# A controller that comes back.


def test_the_record_is_out_of_date_once_argos_controller_has_done_something() -> None:
    play = updating(auto_promotion_enabled=False)
    record, now = play.memory, play.now
    body = stored(declared(play.rollout), play.rollout, record, play.look(), now)
    ours = {"type": RECORD, "status": "True", "lastUpdateTime": format_time(now)}
    body["status"]["conditions"].append(ours)
    later = now + timedelta(days=3)
    assert latest_record(body, play.rollout, record, later) is record
    progressing = next(one for one in body["status"]["conditions"] if one["type"] == "Progressing")
    done = {**progressing, "reason": "NewReplicaSetAvailable", "lastUpdateTime": format_time(now + timedelta(days=1))}
    others = [one for one in body["status"]["conditions"] if one is not progressing]
    status = {**body["status"], "stableRS": V2, "conditions": [*others, done]}
    status["blueGreen"] = {"activeSelector": V2}
    new = latest_record({**body, "status": status}, play.rollout, record, later)
    assert new is not None
    assert (new.stable, new.current) == (V2, V2)
    assert new.attempt > record.attempt, "what was measured and run before is no answer now"


UNDONE = Rejection(V2, "ann", served=True)
FAILED = Rejection(V2)
ABORTED = {"abort": True, "abortedAt": "2026-01-01T12:01:00Z"}


@pytest.mark.parametrize(
    ("before", "stable", "current", "status", "after"),
    [
        pytest.param(UNDONE, V1, V1, {}, (UNDONE,), id="nothing was released"),
        pytest.param(FAILED, V1, V1, {}, (FAILED,), id="a failure, and nothing was released"),
        pytest.param(UNDONE, V3, V3, {}, (UNDONE,), id="a later release"),
        pytest.param(FAILED, V3, V3, {}, (), id="a failure, and a later release"),
        pytest.param(UNDONE, V1, V2, ABORTED, (UNDONE,), id="it is still declared and aborted"),
        pytest.param(UNDONE, V1, V2, {}, (), id="it is being released"),
        pytest.param(UNDONE, V2, V2, {}, (), id="it was released"),
        pytest.param(UNDONE, V1, V3, ABORTED, (UNDONE, Rejection(V3)), id="another revision was aborted"),
    ],
)
def test_a_rejection_outlasts_a_period_under_argo_unless_that_released_it(before, stable, current, status, after):
    play = healthy()
    conditions = [{"type": "Progressing", "status": "True", "lastUpdateTime": format_time(play.now)}]
    revisions = {"stableRS": stable, "currentPodHash": current, "blueGreen": {"activeSelector": stable}}
    body = declared(play.rollout, {**revisions, "conditions": conditions, **status})
    record = evolve(play.memory, rejections=(before,))
    assert latest_record(body, play.rollout, record, play.now).rejections == after


@pytest.mark.property
@given(lives_and_endings())
def test_without_its_record_a_rollout_moves_no_traffic_that_it_would_not_move_with_it(lived: tuple[Play, Life]) -> None:
    play, body = lived[0], declared(lived[0].rollout)
    for one in lived[1]:  # a status keeps what it said of a layer that cannot be seen now
        body = stored(body, one.rollout, one.record, one.snapshot, one.now)
    new = record_from_argo(declared(play.rollout, status_now(play, body)), play.rollout, play.now)
    retried = play.memory.request and play.memory.request.what == "retry"  # only the record knows what that waits for
    if new is not None and not retried:
        look = play.look()
        known, adopting = (decide(play.rollout, record, look, play.now).actions for record in (play.memory, new))
        extra = {one for one in adopting if isinstance(one, Point) and one not in known}
        # Only the record knows when an aborted revision's delay began, so that revision may get the preview again.
        allowed = {(Slot.PREVIEW, new.current)} if isinstance(new.phase, Degraded) else set()
        # Nor does the status say whether an onAbort hook is still running, which delays moving the preview back.
        if isinstance(new.phase, Degraded) and gates_of(play.rollout, Stage.ON_ABORT):
            allowed.add((Slot.PREVIEW, new.stable))
        # The same holds for any running hook that a newer revision waits for.
        is_hook_running = any(key.run.partition("/")[0] in tuple(HookPoint) for key in look.running)
        if is_hook_running and isinstance(look.workloads, Observed) and look.workloads.value.template != new.current:
            allowed.add((Slot.PREVIEW, new.stable))
        assert {(one.slot, one.revision) for one in extra} <= allowed
        assert not [one for one in adopting if isinstance(one, Retire)]


# The way back: ours is removed, and Argo's controller goes on.


@pytest.mark.property
@given(lives())
def test_argos_controller_skips_no_gate_that_it_knows_and_gives_up_nothing_that_goes_on(life: Life) -> None:
    for one in life:
        record = one.record
        body = stored(declared(one.rollout), one.rollout, record, one.snapshot, one.now)
        active = body["status"]["blueGreen"].get("activeSelector")
        if not active or record.stable is None or (points := argo_points(body)) == active:
            continue
        yes = {memory.gate for memory in record.gates if memory.answer == "yes"}
        asked = {gate.name for gate in gates_of(one.rollout, Stage.PRE_PROMOTION)} & {PRE_ANALYSIS, PROMOTION}
        if points == record.current != record.stable:
            is_requested = record.request and record.request.what == "promote-full"  # it may wait for an onAbort hook
            assert asked <= yes or record.waived() or is_requested, one
        else:
            assert (points, type(record.phase) in (Degraded, Healthy, Progressing)) == (record.stable, True), one


# Whatever a status says.

JSONS = st.recursive(
    st.none() | st.booleans() | st.integers() | st.sampled_from([V1, V2, "Successful", "2026-01-01T12:00:00Z", ""]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.sampled_from(["type", "reason", "name"]), inner),
    max_leaves=6,
)


@st.composite
def mangled(draw: st.DrawFn) -> dict[str, Any]:
    """A status of which some parts are gone, and others are something else."""
    play = updating(pre_promotion_analysis=analysis())
    status: dict[str, Any] = {**status_now(play), "abortedAt": "x", "pauseConditions": PAUSED, "promoteFull": True}
    for place in (status, status["blueGreen"], status["conditions"][1]):
        for key in draw(st.lists(st.sampled_from(sorted(place)), unique=True)):
            place[key] = draw(JSONS)
    return status


@pytest.mark.property
@given(mangled())
def test_no_status_whatever_it_says_stops_the_controller(status: dict[str, Any]) -> None:
    play = updating(pre_promotion_analysis=analysis())
    body = declared(play.rollout, status)
    record = latest_record(body, play.rollout, None, play.now)
    play.record = apply_client_requests(body, record, play.now) if record else None
    play.step()
    status_of(body, play.rollout, play.memory, play.look(), play.now)

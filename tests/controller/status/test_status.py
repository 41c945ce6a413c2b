"""The status of a Rollout object, as Argo's clients read it."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest
from attrs import evolve
from hypothesis import given

from bluegreen.backends.kubernetes.workloads.pods import REFUSED
from bluegreen.controller.status import invalid, status_of
from bluegreen.controller.status.conditions import RECORD
from bluegreen.controller.status.parser import format_time
from bluegreen.core import commands
from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.record import has_ended, is_rollback
from bluegreen.core.snapshot import EVERYTHING, Observed, RevisionState, Snapshot, Unobserved, WorkloadsState
from bluegreen.core.spec import RevisionId
from tests.controller.lives import Life, State, lives
from tests.controller.objects import condition, declared, reckoned, status_now, stored
from tests.support.analyses import after, answer, before, metric
from tests.support.worlds import START, V1, V2, Play, healthy, released

HASH = "rollouts-pod-template-hash"


def says(status: dict[str, Any]) -> tuple[str, str]:
    """The phase, and Argo's part of the message."""
    return status["phase"], status.get("message", "").split(":")[0]


# One phase after the other.


def test_a_settled_rollout_looks_as_argos_controller_leaves_it() -> None:
    play = healthy(preview_service="preview")
    status = status_now(play)
    times = {"lastUpdateTime": "2026-01-01T12:01:00Z", "lastTransitionTime": "2026-01-01T12:01:00Z"}
    assert {one["type"]: (one["status"], one["reason"]) for one in status.pop("conditions")} == {
        "Available": ("True", "AvailableReason"),
        "Progressing": ("True", "NewReplicaSetAvailable"),
        "Paused": ("False", "RolloutPaused"),
        "Healthy": ("True", "RolloutHealthy"),
        "Completed": ("True", "RolloutCompleted"),
        "bluegreen.dev/Progress": ("True", "Observed"),
    }
    assert all(times.items() <= one.items() for one in status_now(play)["conditions"])
    assert status == {
        "phase": "Healthy",
        "currentPodHash": V1,
        "stableRS": V1,
        "blueGreen": {"activeSelector": V1, "previewSelector": V1},
        "canary": {},
        **dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas", "HPAReplicas"), 2),
        "selector": f"app=shop,{HASH}={V1}",
        "observedGeneration": "7",
        "duration": {
            "completionStatus": "Promoted",
            **dict.fromkeys(("rolloutStartedAt", "finishedAt"), format_time(START)),
        },
    }


def test_a_release_that_waits_for_a_person_is_paused_with_the_condition_that_promote_clears() -> None:
    play = healthy(auto_promotion_enabled=False, preview_service="preview")
    play.apply("v2")
    play.go(10)
    status = status_now(play)
    assert (status["phase"], status["message"]) == ("Paused", "BlueGreenPause")
    assert status["controllerPause"] is True
    assert [one["reason"] for one in status["pauseConditions"]] == ["BlueGreenPause"]
    assert (condition(status, "Paused"), condition(status, "Progressing")[0]) == (("True", "RolloutPaused"), "Unknown")
    assert (status["stableRS"], status["currentPodHash"]) == (V1, V2)
    assert status["blueGreen"] == {"activeSelector": V1, "previewSelector": V2}
    assert (status["replicas"], status["HPAReplicas"]) == (4, 2)


def test_an_analysis_that_measures_is_progress_and_one_without_a_verdict_is_a_pause() -> None:
    play = before(metric(count=1, failure_condition="result[0] < 0.5"))
    status = status_now(play)
    assert says(status) == ("Progressing", "active service cutover pending")
    run = {"name": f"shop-{V2}-2-pre", "status": "Running"}
    assert status["blueGreen"]["prePromotionAnalysisRunStatus"] == run
    answer(play, 0.7)
    status = status_now(play)
    assert (status["phase"], status["message"]) == ("Paused", "InconclusiveAnalysisRun")
    assert status["blueGreen"]["prePromotionAnalysisRunStatus"]["status"] == "Inconclusive"


def test_traffic_that_moves_is_progress_until_what_follows_has_a_verdict() -> None:
    play = healthy()
    play.apply("v2")
    play.world.layers["edge"].converge_after_s = 30
    play.go(5)
    assert says(status_now(play)) == ("Progressing", "waiting for post-promotion verification to complete")
    play = after()
    status = status_now(play)
    assert says(status) == ("Progressing", "waiting for analysis to complete")
    assert (status["stableRS"], status["blueGreen"]["activeSelector"]) == (V1, V2)
    assert condition(status, "Completed") == ("False", "RolloutCompleted")
    answer(play, 1.0, 1.0, 1.0)
    status = status_now(play)
    assert says(status) == ("Healthy", "")
    assert status["blueGreen"]["postPromotionAnalysisRunStatus"]["status"] == "Successful"


def test_an_abort_is_degraded_with_the_fields_that_retry_changes() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    play.command(commands.abort)
    play.go(1)
    status = status_now(play)
    assert says(status) == ("Degraded", "RolloutAborted")
    assert (status["abort"], status["abortedAt"]) == (True, "2026-01-01T12:01:10Z")
    assert "pauseConditions" not in status
    assert "controllerPause" not in status
    assert condition(status, "Progressing") == ("False", "RolloutAborted")


def test_a_release_that_is_late_is_degraded_but_not_aborted() -> None:
    play = healthy(progress_deadline_seconds=60)
    play.world.set_ready_after("v2", 10_000)
    play.apply("v2")
    play.go(5)
    assert says(status_now(play)) == ("Progressing", "updated replicas are still becoming available")
    play.go(70)
    status = status_now(play)
    assert says(status) == ("Degraded", "ProgressDeadlineExceeded")
    assert "abort" not in status
    assert condition(status, "Progressing") == ("False", "ProgressDeadlineExceeded")


def test_spec_paused_is_told_as_argo_tells_it() -> None:
    play = healthy()
    play.apply("v2", paused=True)
    play.go(10)
    status = status_now(play)
    assert (status["phase"], status["message"]) == ("Paused", "manually paused")
    assert "controllerPause" not in status


# Who waits for a release is not misled.


def test_the_end_of_the_last_release_is_not_taken_for_the_end_of_the_next() -> None:
    """Whoever waits for phase Healthy at the new generation waits until the new template is live."""
    play = healthy()
    old = status_now(play)
    play.apply("v2")
    new = declared(play.rollout, old)
    new["metadata"]["generation"] = 8
    assert status_now(play, new)["observedGeneration"] == "7"
    assert status_of(new, play.rollout, play.memory, None, play.now)["observedGeneration"] == "7"
    play.step()
    status = status_now(play, new)
    assert (status["observedGeneration"], status["phase"]) == ("8", "Progressing")


def test_a_live_revision_that_lacks_replicas_is_not_healthy_to_argos_clients() -> None:
    play = healthy()
    play.world.fail(V1, 1, for_s=100)
    play.go(1)
    status = status_now(play)
    assert says(status) == ("Progressing", "updated replicas are still becoming available")
    assert condition(status, "Available")[0] == "False"
    assert condition(status, "Progressing") == ("True", "ReplicaSetNotAvailable")


def test_nobody_waits_for_a_rollout_that_wants_no_replicas() -> None:
    play = Play(replicas=0)
    play.go()
    status = status_now(play)
    assert (status["phase"], status["message"].split(";")[0]) == ("Healthy", "spec.replicas is 0")
    assert [condition(status, kind)[0] for kind in ("Available", "Progressing", "Healthy")] == ["True"] * 3
    assert condition(status, "Completed")[0] == "False", "it goes live when it wakes"


def test_a_restart_is_progress_until_it_was_done() -> None:
    play = healthy(restart_at=START + timedelta(seconds=120))
    assert says(status_now(play)) == ("Progressing", "rollout is restarting")
    for done, phase in (("2026-01-01T12:01:59Z", "Progressing"), ("2026-01-01T12:02:00Z", "Healthy")):
        status = status_now(play, declared(play.rollout, {"restartedAt": done}))
        assert (status["phase"], status["restartedAt"]) == (phase, done)


def test_the_generation_of_a_referenced_workload_is_answered_as_argo_noted_it() -> None:
    play = healthy()
    body = declared(play.rollout, workloadRef={"kind": "Deployment", "name": "shop"})
    body["metadata"]["annotations"] = {"rollout.argoproj.io/workload-generation": "3"}
    assert status_now(play, body)["workloadObservedGeneration"] == "3"


# Conditions.


def test_conditions_keep_their_times_until_something_changes() -> None:
    play = healthy(auto_promotion_enabled=False)
    body = declared(play.rollout, status_now(play))
    play.go(1000)
    assert status_now(play, body) == body["status"]
    play.apply("v2")
    play.go(10)
    times = {one["type"]: one["lastTransitionTime"] for one in status_now(play, body)["conditions"]}
    assert times["Available"] == "2026-01-01T12:01:00Z"
    assert times["Healthy"] == "2026-01-01T12:17:50Z"


def test_a_condition_from_the_future_is_dated_anew() -> None:
    """Else the record would look older than what another controller wrote, whose clock was ahead, for as long."""
    play = healthy()
    body = declared(play.rollout, status_now(play))
    body["status"]["conditions"][1]["lastUpdateTime"] = "2026-01-01T13:00:00Z"
    assert {one["lastUpdateTime"] for one in status_now(play, body)["conditions"]} == {format_time(play.now)}


def test_conditions_of_others_stay_and_the_record_is_left_out() -> None:
    play = healthy()
    others = [{"type": "example.com/Audited", "status": "True"}, {"type": RECORD, "status": "True", "message": "{}"}]
    status = status_now(play, declared(play.rollout, {"conditions": others}))
    assert others[0] in status["conditions"]
    assert condition({"conditions": [{"reason": "", **one} for one in status["conditions"]]}, RECORD) == ("", "")


def test_an_invalid_spec_changes_nothing_but_says_so_and_is_forgotten_when_it_is_right_again() -> None:
    play = healthy()
    old = declared(play.rollout, status_now(play))
    status = invalid(old, "spec.replicas: -1 is no number of replicas", play.now)
    assert (status["phase"], condition(status, "InvalidSpec")) == ("Degraded", ("True", "InvalidSpec"))
    assert status["message"] == "InvalidSpec: spec.replicas: -1 is no number of replicas"
    assert status["conditions"][:-1] == old["status"]["conditions"]
    later = play.now + timedelta(days=1)
    assert invalid({**old, "status": status}, "spec.replicas: -1 is no number of replicas", later) == status
    recorded = {**old["status"], "conditions": [{"type": RECORD}, {"type": "Progressing"}]}
    assert [one["type"] for one in invalid({**old, "status": recorded}, "", later)["conditions"]] == [
        "Progressing",
        "InvalidSpec",
    ]
    assert condition(status_now(play, {**old, "status": status}), "InvalidSpec") == ("", "")


def test_pods_that_may_not_be_made_are_a_replica_failure() -> None:
    play = healthy()
    look = play.look()
    assert isinstance(look.workloads, Observed)
    refused = RevisionState(V2, 2, 2, 0, "t", reasons=(f"{REFUSED}exceeded quota: pods",))
    states = WorkloadsState(V1, (*look.workloads.value.revisions, refused))
    seen = evolve(look, workloads=Observed(states, play.now))
    body = declared(play.rollout)
    status = status_of(body, play.rollout, play.memory, seen, play.now)
    assert condition(status, "ReplicaFailure") == ("True", "FailedCreate")
    body["status"] = status
    assert condition(status_of(body, play.rollout, play.memory, None, play.now), "ReplicaFailure")[0] == "True"
    assert condition(status_now(play, body), "ReplicaFailure") == ("", "")


# Numbers.


def test_an_hpa_sees_the_revision_with_live_traffic_only() -> None:
    play = released(scale_down_delay_seconds=600)
    play.go(60)
    status = status_now(play)
    assert (status["replicas"], status["updatedReplicas"], status["HPAReplicas"]) == (4, 2, 2)
    assert status["selector"].endswith(f"{HASH}={V2}")


@pytest.mark.parametrize(
    ("expression", "term"),
    [
        ({"key": "tier", "operator": "In", "values": ["b", "a"]}, "tier in (a,b)"),
        ({"key": "tier", "operator": "NotIn", "values": ["a"]}, "tier notin (a)"),
        ({"key": "tier", "operator": "Exists"}, "tier"),
        ({"key": "tier", "operator": "DoesNotExist"}, "!tier"),
    ],
)
def test_a_selector_is_written_as_kubernetes_writes_it(expression: dict[str, Any], term: str) -> None:
    play = healthy()
    selector = {"matchLabels": {"app": "shop"}, "matchExpressions": [expression]}
    status = status_now(play, declared(play.rollout, selector=selector))
    assert status["selector"] == f"app=shop,{HASH}={V1},{term}"


@pytest.mark.parametrize(
    ("selector", "ordinal", "terms"),
    [
        pytest.param({"matchLabels": {"app": "shop", "new": "yes"}}, 1, "app=shop,", id="added"),
        pytest.param({"matchLabels": {"app": "shop", "old": "no"}}, 1, "app=shop,", id="changed"),
        pytest.param({"matchExpressions": [{"key": "old", "operator": "DoesNotExist"}]}, 1, "", id="excluded"),
        pytest.param({"matchExpressions": [{"key": "old", "operator": "Exists"}]}, 1, "old,", id="met"),
        pytest.param({"matchLabels": {"new": "yes"}}, 0, "", id="the pods of a workloadRef"),
    ],
)
def test_the_selector_has_only_terms_that_the_live_pods_meet(selector: Any, ordinal: int, terms: str) -> None:
    play = healthy()
    template = {"metadata": {"labels": {"app": "shop", "old": "yes"}}} if ordinal else None
    live = RevisionState(V1, ordinal, 2, 2, "1", template=template)
    snapshot = evolve(play.look(), workloads=Observed(WorkloadsState(V2, (live,)), play.now))
    status = status_of(declared(play.rollout, selector=selector), play.rollout, play.memory, snapshot, play.now)
    assert status["selector"] == f"{terms}{HASH}={V1}"


def test_what_was_not_seen_stays_as_it_was() -> None:
    play = released()
    body = declared(play.rollout, status_now(play))
    play.world.blind("workloads")
    play.world.blind("layer edge")
    later = play.now + timedelta(days=1)
    names = ("replicas", "HPAReplicas", "selector", "blueGreen", "observedGeneration")
    for seen in (None, play.look()):
        status = status_of(body, play.rollout, play.memory, seen, later)
        assert {name: status[name] for name in names} == {name: body["status"][name] for name in names}


def test_the_preview_is_brought_to_full_size_once_its_gates_said_yes() -> None:
    play = healthy(auto_promotion_enabled=False, preview_replica_count=1)
    play.apply("v2")
    play.go(10)
    assert "scaleUpPreviewCheckPoint" not in status_now(play)["blueGreen"]
    play.command(commands.promote)
    play.step()
    assert status_now(play)["blueGreen"]["scaleUpPreviewCheckPoint"] is True
    play.go(60)
    assert "scaleUpPreviewCheckPoint" not in status_now(play)["blueGreen"]


def test_a_rollout_of_which_nothing_is_known_yet_has_a_status_all_the_same() -> None:
    play = Play()
    play.world.blind("workloads")
    play.step()
    status = status_now(play)
    assert status["phase"] == "Progressing"
    assert "currentPodHash" not in status
    empty = Snapshot(Observed(WorkloadsState(RevisionId("x")), START), (), START)
    assert status_of(declared(play.rollout), play.rollout, play.memory, empty, START)["phase"] == "Progressing"


def test_traffic_that_somebody_led_elsewhere_is_no_healthy_rollout() -> None:
    play = healthy()
    assert status_now(play)["phase"] == "Healthy"
    play.world.point_elsewhere("edge", EVERYTHING)
    status = status_now(play)
    assert (status["phase"], status["message"]) == ("Progressing", "active service cutover pending")


# On whatever the engine comes to.


@pytest.mark.timeout(300)
@pytest.mark.property
@given(lives())
def test_argos_own_reckoning_comes_to_the_same_phase(life: Life) -> None:
    status: dict[str, Any] = {}
    for one in life:
        body = stored(declared(one.rollout, status), one.rollout, one.record, one.snapshot, one.now)
        status = body["status"]
        if is_rollback(one.record) and not has_ended(one.record):
            body["spec"].pop("paused", None)  # under Argo, a pause also holds a rollback
        phase, message = reckoned(body)
        if phase == "Healthy" and _blind(one):
            phase = "Progressing"  # Argo believes what it wrote last; we wait until we have seen where traffic goes
        if condition(status, "Progressing")[1] == "RolloutFrozen":
            phase = "Degraded"  # which is a state that Argo has not
        assert (status["phase"], one) == (phase, one)
        if phase == "Paused" and getattr(one.record.phase, "gate", "") == UNFIT_GATE and not one.rollout.paused:
            assert status["message"].startswith(f"{message}: ")  # Argo has no such gate, so we explain it
        elif phase == "Paused":
            assert status["message"] == message


def _blind(state: State) -> bool:
    return any(isinstance(layer.seen, Unobserved) for layer in state.snapshot.layers)

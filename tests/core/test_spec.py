"""The declaration: Argo's defaults, every problem at once, and images that change."""

from typing import Any

import pytest
from attrs import evolve
from attrs.exceptions import FrozenInstanceError

from bluegreen import Rollout
from bluegreen.core.spec import (
    Analysis,
    BlueGreen,
    Hook,
    HookPoint,
    Metric,
    OnFailure,
    RolloutPolicy,
    RouterSpec,
    check,
    revision_name,
)
from bluegreen.errors import SpecError
from tests.support.worlds import NOT_YET, Says, changed, rollout, template


def problems(**fields: Any) -> dict[str, str]:
    """What is wrong with a rollout that has these fields, by place."""
    with pytest.raises(SpecError) as caught:
        rollout(**fields)
    return {".".join(map(str, one.path)): one.message for one in caught.value.problems}


def test_the_defaults_are_argos() -> None:
    plain = Rollout("shop", BlueGreen("shop"))
    assert plain.replicas == 1
    assert plain.min_ready_seconds == 0
    assert plain.progress_deadline_seconds == 600
    assert plain.progress_deadline_abort is False
    assert plain.rollback_window_revisions is None
    assert plain.revision_history_limit == 10
    assert plain.paused is False
    assert plain.strategy == BlueGreen(
        active_service="shop",
        preview_service="",
        preview_replica_count=None,
        auto_promotion_enabled=True,
        auto_promotion_seconds=0,
        scale_down_delay_seconds=30,
        scale_down_delay_revision_limit=None,
        abort_scale_down_delay_seconds=None,
        anti_affinity=None,
    )


def test_the_policys_defaults_are_those_of_the_text_form() -> None:
    policy = RolloutPolicy()
    assert [(one.kind, one.name, one.probe) for one in policy.routers] == [("service", "service", None)]
    assert (policy.layer_deadline_seconds, policy.settle_seconds, policy.drain_min_seconds) == (120, 2, 5)
    assert policy.on_failure is OnFailure.ROLLBACK


@pytest.mark.parametrize(
    ("field", "value", "place"),
    [
        ("replicas", -1, "spec.replicas"),
        ("min_ready_seconds", -1, "spec.minReadySeconds"),
        ("progress_deadline_seconds", 0, "spec.progressDeadlineSeconds"),
        ("rollback_window_revisions", -1, "spec.rollbackWindow.revisions"),
        ("revision_history_limit", -1, "spec.revisionHistoryLimit"),
        ("preview_replica_count", 0, "spec.strategy.blueGreen.previewReplicaCount"),
        ("auto_promotion_seconds", -1, "spec.strategy.blueGreen.autoPromotionSeconds"),
        ("scale_down_delay_seconds", -1, "spec.strategy.blueGreen.scaleDownDelaySeconds"),
        ("scale_down_delay_revision_limit", -1, "spec.strategy.blueGreen.scaleDownDelayRevisionLimit"),
        ("abort_scale_down_delay_seconds", -1, "spec.strategy.blueGreen.abortScaleDownDelaySeconds"),
        ("layer_deadline_seconds", 0, "spec.policy.layerDeadlineSeconds"),
        ("settle_seconds", -0.1, "spec.policy.settleSeconds"),
        ("drain_min_seconds", -1, "spec.policy.drain.minSeconds"),
    ],
)
def test_a_number_that_is_too_small_is_named_by_its_place(field: str, value: float, place: str) -> None:
    assert problems(**{field: value})[place] == f"{value} is too small"


@pytest.mark.parametrize(("value", "said"), [(1e300, "too large"), (float("nan"), "not a number")])
def test_a_number_that_no_clock_can_count_to_is_refused(value, said):
    assert said in problems(settle_seconds=value)["spec.policy.settleSeconds"]


def test_a_hook_that_could_wait_for_ever_is_refused():
    hook = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["true"]}, deadline_seconds=10**12)
    assert any("too large" in one for one in problems(hooks=(hook,)).values())


def test_the_metrics_of_a_strategy_are_those_of_both_analyses():
    before, after = (Analysis((Metric(name, "web", {}, success_condition="true"),)) for name in ("up", "errors"))
    strategy = BlueGreen("shop", pre_promotion_analysis=before, post_promotion_analysis=after)
    assert strategy.analyses == (before, after)
    assert [one.name for one in strategy.metrics] == ["up", "errors"]


@pytest.mark.parametrize("field", ["replicas", "scale_down_delay_seconds", "revision_history_limit", "settle_seconds"])
def test_zero_is_a_number_like_any_other(field: str) -> None:
    fields: dict[str, Any] = {field: 0}
    rollout(**fields)


def test_all_problems_are_reported_at_once() -> None:
    found = problems(name="", active_service="", replicas=-1, routers=())
    assert set(found) == {
        "metadata.name",
        "spec.strategy.blueGreen.activeService",
        "spec.replicas",
        "spec.policy.routers",
    }


def test_the_preview_has_a_service_of_its_own() -> None:
    assert "both 'shop'" in problems(preview_service="shop")["spec.strategy.blueGreen.previewService"]


def test_routers_have_different_names() -> None:
    routers = (RouterSpec(name="edge"), RouterSpec(name="inner"), RouterSpec(name="edge"))
    assert problems(routers=routers) == {"spec.policy.routers.2.name": "two routers are named 'edge'"}


def test_gates_have_different_names() -> None:
    found = problems(gates=(Says("check", NOT_YET), Says("other"), Says("check")))
    assert found == {"gates": "two gates are named 'check'"}


def test_a_minimum_of_ready_seconds_that_no_revision_can_reach_in_time_is_refused() -> None:
    found = problems(min_ready_seconds=600)
    assert "no revision can become available in time" in found["spec.minReadySeconds"]
    rollout(min_ready_seconds=599)


@pytest.mark.parametrize("value", ["some", "200%", -1, True, "1.5", None])
def test_what_may_be_missing_in_a_restart_is_a_number_or_a_percentage(value: Any) -> None:
    assert problems(max_unavailable=value) == {
        "spec.strategy.blueGreen.maxUnavailable": f"{value!r} is not an integer or a percentage"
    }
    for fine in (0, 3, "3", "0%", "100%"):
        rollout(max_unavailable=fine)


def test_no_more_revisions_can_run_than_are_kept() -> None:
    found = problems(scale_down_delay_revision_limit=3, revision_history_limit=2)
    assert "3 revisions cannot be kept" in found["spec.strategy.blueGreen.scaleDownDelayRevisionLimit"]
    rollout(scale_down_delay_revision_limit=2, revision_history_limit=2)


def test_a_rollout_does_not_change_in_place() -> None:
    declared = rollout()
    with pytest.raises(FrozenInstanceError):
        declared.replicas = 3  # type: ignore[misc]
    assert declared.with_image("v9") != declared
    assert declared == rollout()


def test_an_image_is_set_on_the_only_container() -> None:
    assert rollout("v1").with_image("v2").template == template("v2")


def two_containers() -> Rollout:
    """A rollout with a side container."""
    containers = [{"name": "app", "image": "app:1"}, {"name": "side", "image": "side:1"}]
    return changed(rollout(), template={"metadata": {"labels": {}}, "spec": {"containers": containers, "x": 1}})


def test_an_image_is_set_on_the_container_named_and_on_no_other() -> None:
    after = two_containers().with_image("side:2", "side").template
    assert after["spec"]["containers"] == [{"name": "app", "image": "app:1"}, {"name": "side", "image": "side:2"}]
    assert after["metadata"] == {"labels": {}}
    assert after["spec"]["x"] == 1


@pytest.mark.parametrize(
    ("container", "words"), [(None, "a container name is required;"), ("db", "no container named 'db'")]
)
def test_an_image_for_nobody_in_particular_is_refused_with_the_names_there_are(
    container: str | None, words: str
) -> None:
    with pytest.raises(SpecError, match="app, side") as caught:
        two_containers().with_image("x", container)
    assert words in str(caught.value)


def test_an_image_for_a_template_without_containers_is_refused() -> None:
    with pytest.raises(SpecError, match="the pod template's containers are: none"):
        Rollout("shop", BlueGreen("shop")).with_image("x")


def test_another_template_replaces_the_whole_one() -> None:
    assert rollout("v1").with_template(template("v2")) == rollout("v2")


def test_fields_of_the_strategy_can_be_changed_by_their_names() -> None:
    changed = rollout().with_strategy(auto_promotion_enabled=False)
    assert not changed.strategy.auto_promotion_enabled
    assert evolve(changed, strategy=rollout().strategy) == rollout()


def test_a_revision_is_named_by_what_its_template_says_and_not_by_how() -> None:
    assert revision_name({"b": "ü", "a": 1}) == revision_name({"a": 1, "b": "ü"}) == "1a59e522e0"
    assert revision_name({"a": 1, "b": "u"}) != revision_name({"a": 1, "b": "ü"})


@pytest.mark.parametrize("value", ["2", True])
def test_what_is_no_number_is_said_to_be_none(value: Any) -> None:
    with pytest.raises(SpecError, match="is not a number"):
        evolve(rollout(), replicas=value)


def test_a_minimum_is_reported_at_its_place_in_the_manifest() -> None:
    check._minimums.cache_clear()  # so that its coverage does not depend on the order of the tests
    with pytest.raises(SpecError) as error:
        rollout(scale_down_delay_seconds=-1)
    assert [problem.path for problem in error.value.problems] == [
        ("spec", "strategy", "blueGreen", "scaleDownDelaySeconds")
    ]

"""`verify` reports a bad revision that is live for long before a gate fails it, whatever causes the wait."""

import pytest
from attrs import evolve

from bluegreen.core.gates import ClockGate, Stage
from bluegreen.core.spec import Comparison, Hook, HookPoint
from bluegreen.testing.verification import Assumptions, Verdict
from bluegreen.testing.verification.phrases import span
from tests.testing.verification.analyses import ERRORS, findings, metric, rollout_with

pytestmark = pytest.mark.search

FAST = evolve(ERRORS, count=5)
DELAYED = evolve(ERRORS, name="late", initial_delay_seconds=3600)
COMPARED = metric("prometheus", query={"q": "{{revision}}"}, count=7, interval_seconds=600, comparison=Comparison())
SLOW = {
    "initialDelay": [DELAYED],
    "interval": [evolve(ERRORS, count=2, interval_seconds=3630)],
    "failureLimit": [evolve(ERRORS, count=40, interval_seconds=240, failure_limit=15)],
    "comparison": [COMPARED],
    "beside a fast metric": [FAST, DELAYED],
}


def too_long(rollout, *assume):
    scenarios = ("bad-after-0s", "bad-after-30s", "turns-bad-in-late", "turns-bad-in-errors")
    answers = findings(rollout, *scenarios, assumptions=Assumptions.of(*assume))
    return [answer for answer in answers if answer.fault == "live-too-long"]


@pytest.mark.parametrize("cause", SLOW)
def test_an_hour_without_a_verdict_is_a_warning(cause):
    (answer,) = too_long(rollout_with(after=SLOW[cause]))
    assert answer.verdict is Verdict.WARNING
    assert " 1h" in answer.says


@pytest.mark.parametrize("cause", ["initialDelay", "beside a fast metric"])
def test_the_users_own_limit_replaces_the_default(cause):
    rollout = rollout_with(after=SLOW[cause])
    assert [answer.verdict for answer in too_long(rollout, "tolerate=30m")] == [Verdict.FAULT]
    assert not too_long(rollout, "tolerate=2h")


def test_a_timed_gate_between_the_switch_and_the_analysis_is_a_warning():
    assert too_long(evolve(rollout_with(after=[FAST]), gates=(ClockGate(3600, "bake", Stage.POST_PROMOTION),)))


def test_a_wait_before_the_promotion_or_in_a_dry_run_is_not_reported():
    assert not too_long(rollout_with([DELAYED], [FAST, evolve(DELAYED, name="trial", dry_run=True)]))


@pytest.mark.parametrize(
    ("point", "deadline_s", "warnings"),
    [(HookPoint.AFTER_PROMOTION, 3600, 1), (HookPoint.AFTER_PROMOTION, 600, 0), (HookPoint.BEFORE_PROMOTION, 3600, 0)],
)
def test_a_long_hook_between_the_switch_and_the_analysis_is_a_warning(point, deadline_s, warnings):
    rollout = rollout_with(after=[FAST])
    hook = Hook("warm", point, "command", {"argv": ["warm"]}, deadline_seconds=deadline_s)
    assert len(too_long(evolve(rollout, policy=evolve(rollout.policy, hooks=(hook,))))) == warnings


def test_a_long_settle_time_is_a_warning():
    rollout = rollout_with(after=[FAST])
    assert too_long(evolve(rollout, policy=evolve(rollout.policy, settle_seconds=3600, layer_deadline_seconds=4000)))


def test_a_release_that_outlasts_the_simulation_is_reported_with_that_limit():
    answers = findings(rollout_with(after=[evolve(ERRORS, initial_delay_seconds=48 * 3600)]), "bad-after-0s")
    assert [span(24 * 3600) in answer.says for answer in answers if answer.fault == "never-promoted"] == [True]

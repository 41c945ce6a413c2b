"""`verify` finds a planted mistake for each kind of finding, and reports it once."""

from datetime import UTC, datetime

import pytest
from attrs import evolve

from bluegreen.core.spec import Hook, HookPoint, OnDeadline, OnFailure, OnHookFailure, OnNoData, RouterSpec
from bluegreen.core.spec.windows import Window, WindowKind
from bluegreen.testing.verification import Assumptions, Verdict, scenario
from tests.testing.verification.analyses import (
    COUNTS,
    ERRORS,
    JOB,
    SEQUENTIAL,
    faults,
    findings,
    metric,
    only,
    rollout_with,
)
from tests.testing.verification.test_verify_page import rows

GATED = rollout_with([JOB])
LONG = evolve(ERRORS, count=5)
BLIND = evolve(ERRORS, on_no_data=OnNoData.PASS)
LOAD = metric("load", "result.success > 0.99", query={"rate": 80, "duration": "10s"})
SMALL_PREVIEW = rollout_with([LOAD], preview_replica_count=1)
LAST_DAY = datetime(8000, 1, 1, tzinfo=UTC)


def with_policy(**fields):
    return evolve(GATED, policy=evolve(GATED.policy, **fields))


def with_hook(**fields):
    return with_policy(hooks=(Hook("smoke", HookPoint.BEFORE_PROMOTION, "command", **fields),))


def case(rollout, *scenarios, assume="", **values):
    return rollout, scenarios, Assumptions.of(assume, **values)


FAULTS = {
    "paused": case(evolve(GATED, paused=True)),
    "too-slow": case(evolve(GATED, progress_deadline_seconds=20), assume="ready=20s"),
    "never-promoted": case(rollout_with([metric("prometheus", "result[0] < 0.01 && result[0] > 0.05")])),
    "gate-without-deadline": case(with_hook(on_deadline=OnDeadline.HOLD)),
    "no-progress-deadline": case(evolve(GATED, progress_deadline_seconds=900), "never-ready", assume="patience=1m"),
    "window-never-opens": case(with_policy(windows=(Window(WindowKind.DENY),))),
    "no-data": case(
        rollout_with([evolve(BLIND, success_condition="isNaN(result[0]) || result[0] < 0.05")]), "no-data", "nan"
    ),
    "promotes-what-is-bad": case(rollout_with([evolve(JOB, dry_run=True)]), "no-data", "nan", "errors"),
    "forgives-everything": case(rollout_with([evolve(JOB, count=2, failure_limit=2)]), "good-once"),
    "cannot-fail": case(rollout_with([metric("prometheus")])),
    "unknown-result-field": case(rollout_with([metric("load", "result.sucess > 0.99")])),
    "accepts-bad-value": case(rollout_with([evolve(ERRORS, success_condition="result[0] < 5")]), bad={"errors": 0.08}),
    "rejects-good-value": case(rollout_with([ERRORS]), good={"errors": 0.06}),
    "live-too-long": case(rollout_with([], [SEQUENTIAL]), "bad-after-0s", assume="detect=0s,tolerate=10s"),
    "preview-too-small": case(SMALL_PREVIEW, assume="capacity=50"),
}
WARNINGS = {
    "waits-for-a-person": case(rollout_with(auto_promotion_enabled=False), "nobody-comes", assume="promote=1s"),
    "held-not-aborted": case(evolve(rollout_with(), progress_deadline_abort=False), "never-ready"),
    "no-verdict": case(rollout_with([ERRORS]), "no-data"),
    "freezes": case(with_policy(on_failure=OnFailure.FREEZE)),
    "window-opening-unknown": case(with_policy(windows=(Window(WindowKind.DENY, "* * * * *", 60),))),
    "window-closes-for-good": case(with_policy(windows=(Window(WindowKind.ALLOW, end=LAST_DAY),))),
    "nothing-measured-before": case(rollout_with([evolve(JOB, dry_run=True)], [ERRORS])),
    "live-with-no-data": case(rollout_with([], [ERRORS]), "no-data"),
    "blind-metric": case(rollout_with([JOB, BLIND])),
    "forgives-much": case(rollout_with([evolve(JOB, count=2, failure_limit=1)])),
    "cannot-pass": case(rollout_with([metric("web", "abs(result) < 0")])),
    "nothing-would-notice": case(GATED, "bad-after-30s"),
    "later-is-not-noticed": case(rollout_with([], [LONG]), "bad-after-30s", "bad-after-2m"),
    "retained-too-briefly": case(GATED),
    "kept-for-good": case(rollout_with(abort_scale_down_delay_seconds=0)),
    "no-history": case(evolve(rollout_with(), revision_history_limit=0)),
    "no-gate": case(rollout_with()),
    "skipped-by-time": case(with_hook(on_deadline=OnDeadline.CONTINUE)),
    "failure-ignored": case(with_hook(on_failure=OnHookFailure.CONTINUE)),
    "dry-run": case(rollout_with([JOB, evolve(ERRORS, dry_run=True)])),
    "skipped-without-data": case(rollout_with([evolve(ERRORS, on_no_data=OnNoData.SKIP)])),
    "preview-smaller": case(SMALL_PREVIEW),
    "no-probe": case(with_policy(routers=(RouterSpec(), RouterSpec("service", "edge")))),
    "undo-refused": case(
        with_policy(hooks=(Hook("drop", HookPoint.AFTER_RETIREMENT, "command", {"argv": ["true"]}),)),
        "undo-at-once",
    ),
}


def test_every_finding_on_the_page_has_a_planted_mistake():
    # The first needs no simulation. No mistake in a policy is known to cause the others.
    others = {"no-replicas", "invariant-broken", "kept-by-a-fault", "no-way-back"}
    assert {*FAULTS, *WARNINGS, *others} == {finding for finding, _ in rows("Findings")}


@pytest.mark.search
@pytest.mark.parametrize("finding", FAULTS)
def test_a_planted_fault_is_the_only_fault(finding):
    rollout, scenarios, assumptions = FAULTS[finding]
    assert faults(findings(rollout, *scenarios, assumptions=assumptions)) == [finding]


@pytest.mark.search
@pytest.mark.parametrize("finding", WARNINGS)
def test_a_planted_risk_is_a_warning(finding):
    rollout, scenarios, assumptions = WARNINGS[finding]
    answers = findings(rollout, *scenarios, assumptions=assumptions)
    assert only(answers, finding).verdict is Verdict.WARNING
    assert faults(answers) == []


@pytest.mark.search
@pytest.mark.parametrize("delay_s", [30, 5])
def test_a_crash_loop_is_rolled_back_even_after_the_scale_down(delay_s):
    rollout = rollout_with(scale_down_delay_seconds=delay_s)
    outcome = scenario(rollout, "restarts-in-a-loop", Assumptions()).seen(rollout, Assumptions())
    assert (outcome.keeps_traffic, outcome.violations) == (False, ())


@pytest.mark.search
@pytest.mark.parametrize(
    ("finding", "remedy"),
    [
        ("forgives-everything", "set failureLimit below 2, for example to 0"),
        ("live-too-long", "fail sooner with a shorter interval, or raise the limit"),
    ],
)
def test_a_remedy_suggests_only_a_failure_limit_that_helps(finding, remedy):
    rollout, scenarios, assumptions = FAULTS[finding]
    assert remedy in only(findings(rollout, *scenarios, assumptions=assumptions), finding).remedy


@pytest.mark.parametrize(
    "blind",
    [
        metric("web", "len(result) == 0 || result.p99 < 5", min_samples=0),
        metric("web", "result == nil || result.p99 < 5", min_samples=0),
        metric("prometheus", "len(result.errors) == 0 || result.errors[0] < 5", min_samples=0, query=COUNTS),
    ],
)
def test_a_condition_that_accepts_the_providers_empty_result_is_a_fault(blind):
    assert faults(findings(rollout_with([blind]), "no-data")) == ["no-data"]

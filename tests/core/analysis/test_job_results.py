"""The outcome of a Job or a command takes precedence over conditions that were not written for its result."""

from datetime import UTC, datetime

import pytest

from bluegreen.core.analysis.measurement import Judged, join_outcomes, judge
from bluegreen.core.analysis.verdict import add_measurement
from bluegreen.core.runs import AnalysisPhase, MetricResult
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Metric, OnNoData, RevisionId, SequentialTest

SUCCESSFUL = AnalysisPhase.SUCCESSFUL
FAILED = AnalysisPhase.FAILED
INCONCLUSIVE = AnalysisPhase.INCONCLUSIVE
ERROR = AnalysisPhase.ERROR
NOW = datetime(2026, 1, 1, tzinfo=UTC)
KEY = Key(RevisionId("bbb"), 1, "run", "smoke")

COMPLETED = {"job": "smoke-1", "why": "", "p99": 100, "exitCode": 0, "succeeded": True, "failed": False, "log": ""}
EXITED_1 = COMPLETED | {"why": "exit code 1", "exitCode": 1, "succeeded": False, "failed": True}
TIMED_OUT = EXITED_1 | {"why": "the Job did not finish within 5 s", "exitCode": None}
NOT_STARTED = TIMED_OUT | {"why": "the image cannot be pulled", "failed": False}

SCALAR = [
    'result == "Succeeded"',
    "'Succeeded' == result",
    'result != "Failed"',
    "result >= 99",
    "result == 0",
    "result",
    "!result",
    "result == true",
    "result == nil",
    "result != nil",
    "isNil(result)",
    "len(result) > 0",
    "result[0] >= 0.95",
    "result[0].value >= 0.95",
    "result[len(result) - 1] < 1",
    "len(result) == 0 || result[0] < 1",
    "asInt(result) == 1",
    "default(result, 0) < 1",
    "(result ?? 0) < 1",
    "isNaN(result) || result < 1",
    'result contains "ok"',
    'result in ["Succeeded", "Complete"]',
    "all(result, {# < 1})",
]
IGNORES_OUTCOME = [
    "true",
    "result.p99 < 250",
    "result.exitCode != 0 || result.p99 < 250",
    "result.exitCode in [0, 1]",
    "result.typo == 0",
    "default(result.typo, 0) == 0",
    "result.typo == nil",
    "has(result.failed)",
    '"succeeded" in result',
    "result.succeeded != nil",
    'result.log != "result.failed"',
    "default(result?.tests?.failed, 0) == 0",
    "result.failedTests == nil",
    "labels.failed == nil",
    "result ==",
]


def outcome(value: JSON) -> Outcome:
    return Outcome(KEY, NOW, NOW, value)


def judged(value: JSON, success: str = "", failure: str = "", provider: str = "job", **settings) -> Judged:
    return judge(Metric("smoke", provider, {}, success, failure, **settings), outcome(value))


@pytest.mark.parametrize("condition", ["", *SCALAR, *IGNORES_OUTCOME])
def test_a_job_that_did_not_complete_never_passes_a_condition_that_ignores_its_outcome(condition: str) -> None:
    for conditions in ((condition, ""), ("", condition), ("", f"!({condition})")):
        phases = [judged(job, *conditions).phase for job in (EXITED_1, TIMED_OUT, NOT_STARTED)]
        assert phases == [FAILED, FAILED, INCONCLUSIVE]


@pytest.mark.parametrize("condition", SCALAR)
def test_a_condition_that_treats_the_result_of_a_job_as_a_scalar_is_ignored(condition: str) -> None:
    assert judged(COMPLETED, condition).phase is SUCCESSFUL
    assert judged(COMPLETED, "", condition).phase is SUCCESSFUL
    assert judged(COMPLETED, condition, "result.p99 > 50").phase is FAILED
    assert judged(COMPLETED, "result.p99 < 50", condition).phase is FAILED


@pytest.mark.parametrize(
    "condition",
    [
        "result.p99 < LIMIT",
        'result["p99"] < LIMIT',
        "result?.p99 < LIMIT",
        "default(result.p99, 0) < LIMIT",
        "result.exitCode == 0 && result.p99 < LIMIT",
        "result != nil && result.p99 < LIMIT",
        "let r = result; r.p99 < LIMIT",
        '["p99"].all(key, result[key] < LIMIT)',
        '["p99"].all(key, lookup(result, key) < LIMIT)',
        "(true ? result : {}).p99 < LIMIT",
        'result == "Succeeded" && result.p99 < LIMIT',
        "result.p99 < LIMIT || result >= 99",
        "result[0] > 1 && result.exitCode == 0 && result.typo == nil && (false || result.p99 < LIMIT)",
    ],
)
def test_the_fields_of_a_completed_job_decide(condition: str) -> None:
    assert judged(COMPLETED, condition.replace("LIMIT", "250")).phase is SUCCESSFUL
    assert judged(COMPLETED, condition.replace("LIMIT", "50")).phase is FAILED


@pytest.mark.parametrize(
    ("success", "failure", "phases"),
    [
        ("result.succeeded", "result.failed", [SUCCESSFUL, FAILED, INCONCLUSIVE]),
        ("result.succeeded", "", [SUCCESSFUL, FAILED, FAILED]),
        ("", "result.failed", [SUCCESSFUL, FAILED, INCONCLUSIVE]),
        ("!result.failed", "", [SUCCESSFUL, FAILED, INCONCLUSIVE]),
        ("result.failed", "", [FAILED, SUCCESSFUL, FAILED]),
        ('result["failed"] && result.exitCode == 1', "", [FAILED, SUCCESSFUL, FAILED]),
        ("result?.failed", "", [FAILED, SUCCESSFUL, FAILED]),
        ("!result.succeeded", "", [FAILED, SUCCESSFUL, INCONCLUSIVE]),
        ("", "result.succeeded", [FAILED, SUCCESSFUL, INCONCLUSIVE]),
        ("result.succeeded || result.exitCode == 1", "", [SUCCESSFUL, SUCCESSFUL, FAILED]),
        ("result != nil", "result.failed", [SUCCESSFUL, FAILED, INCONCLUSIVE]),
        ("result.typo < 1 && result.succeeded", "", [ERROR, FAILED, INCONCLUSIVE]),
    ],
)
def test_a_condition_that_reads_the_outcome_decides_about_a_job_that_ran(success: str, failure: str, phases) -> None:
    assert [judged(job, success, failure).phase for job in (COMPLETED, EXITED_1, NOT_STARTED)] == phases


@pytest.mark.parametrize(
    "condition",
    [
        "result.typo == 0",
        "result.typo != 1",
        "default(result.typo, 0) == 0",
        "(result.typo ?? 0) < 1",
        "result?.typo != 1",
    ],
)
def test_a_missing_field_never_passes(condition: str) -> None:
    for measurement in (judged(COMPLETED, condition), judged(COMPLETED, "", f"!({condition})")):
        assert measurement.phase is ERROR
        assert not measurement.sample
        assert "typo" in measurement.why


@pytest.mark.parametrize(
    "test", ["!has(result.errors)", '"errors" not in result', "result.errors == nil", "isNil(result.errors)"]
)
def test_a_condition_can_test_whether_a_field_exists(test: str) -> None:
    assert judged(COMPLETED, f"{test} || default(result.errors, 0) == 0").phase is SUCCESSFUL
    assert judged(COMPLETED | {"errors": 3}, test).phase is FAILED


def test_a_condition_can_test_whether_a_nested_field_exists() -> None:
    assert judged(COMPLETED, "result?.tests?.failed == nil").phase is SUCCESSFUL


def test_a_scalar_test_that_cannot_be_separated_from_a_field_is_an_error() -> None:
    assert judged(COMPLETED, "result.p99 < result").phase is ERROR


def test_no_setting_of_the_metric_lets_a_failed_job_pass() -> None:
    test = SequentialTest(0.01, 0.05)
    assert judged(EXITED_1, "true", on_no_data=OnNoData.PASS).phase is FAILED
    assert judged(EXITED_1 | {"p99": {"$float": "NaN"}}, "isNaN(result.p99)").phase is FAILED
    for counts in ({}, {"errors": 0, "requests": 0}, {"errors": 0, "requests": 5000}):
        assert judged(EXITED_1 | counts, sequential_test=test, on_no_data=OnNoData.PASS).phase is FAILED
    passed = judged(COMPLETED | {"errors": 1, "requests": 5000}, "result >= 99", sequential_test=test)
    assert (passed.phase, passed.why) == (SUCCESSFUL, "1 errors in 5000 requests")
    assert passed.counts is not None


def test_a_job_without_a_result_is_an_error() -> None:
    metric = Metric("smoke", "job", {}, "result != nil", on_no_data=OnNoData.PASS)
    assert judge(metric, Outcome(KEY, NOW, NOW, error="the Job was deleted")).phase is ERROR


@pytest.mark.parametrize(
    ("job", "message"),
    [
        (COMPLETED, "metric smoke: 1 of 1 measurement successful"),
        (EXITED_1, "metric smoke ran Job smoke-1, which failed: exit code 1 (1 failure, limit 0)"),
        (NOT_STARTED, "metric smoke: Job smoke-1 could not run: the image cannot be pulled"),
    ],
)
def test_the_message_names_the_job_and_the_reason(job: JSON, message: str) -> None:
    metric = Metric("smoke", "job", {}, "result != nil")
    assert add_measurement(metric, MetricResult("smoke"), outcome(job)).message.startswith(message)


@pytest.mark.parametrize(
    ("success", "preview", "active", "phase"),
    [
        ("result.preview.p99 <= result.active.p99", EXITED_1, COMPLETED, FAILED),
        ("result.preview.p99 <= result.active.p99", COMPLETED, EXITED_1, SUCCESSFUL),
        ("result.active.succeeded", EXITED_1, COMPLETED, FAILED),
        ("result.preview.succeeded || result.active.failed", EXITED_1, EXITED_1, SUCCESSFUL),
        ("default(result.preview.typo, 0) == 0", COMPLETED, COMPLETED, ERROR),
        ("result >= 99", COMPLETED, COMPLETED, SUCCESSFUL),
    ],
)
def test_with_both_revisions_the_rules_apply_to_the_job_of_the_new_one(success: str, preview, active, phase) -> None:
    metric = Metric("smoke", "job", {"metadata": {"labels": {"revision": "{{revision}}"}}}, success)
    assert judge(metric, join_outcomes(outcome(preview), outcome(active))).phase is phase


def test_the_rules_apply_only_to_results_of_jobs() -> None:
    assert judged(EXITED_1, "result != nil", provider="web").phase is SUCCESSFUL
    assert judged(98, "result >= 99").phase is FAILED


@pytest.mark.parametrize(
    ("success", "failure", "phase"),
    [
        ("", "", FAILED),
        ("true", "", FAILED),
        ("result != nil", "", FAILED),
        ("", "len(result) == 0", FAILED),
        ("result.exitCode <= 1", "", SUCCESSFUL),
        ("result.output == 0", "", SUCCESSFUL),  # grep -c exits with 1 if it counts no lines
    ],
)
def test_a_failed_command_fails_unless_a_condition_uses_a_field(success: str, failure: str, phase) -> None:
    result = {"exitCode": 1, "output": 0, "stderr": ""}
    assert judged(result, success, failure, "command").phase is phase
    assert judged(result | {"exitCode": 0}, success, failure, "command").phase is SUCCESSFUL


@pytest.mark.parametrize(
    ("success", "failure"),
    [
        ("", "result.failed == 1"),
        ("", "0 == result.succeeded"),
        ("", 'result["failed"] == "true"'),
        ("", "result.failed in [1, 2]"),
        ("", "default(result.failed, 0) == 1.0"),
        ("result.succeeded != 0", ""),
        ("!(result.failed == 1) || result.succeeded", ""),
        ('result.failed != "true"', "result.p99 > 250"),
    ],
)
def test_a_failed_job_fails_if_its_outcome_is_compared_with_a_number_or_a_string(success: str, failure: str) -> None:
    assert [judged(job, success, failure).phase for job in (COMPLETED, EXITED_1)] == [SUCCESSFUL, FAILED]


@pytest.mark.parametrize("condition", ["result.failed == true", "result.failed in [true]", "false == result.succeeded"])
def test_a_condition_that_compares_the_outcome_with_a_boolean_can_accept_a_failed_job(condition: str) -> None:
    assert judged(EXITED_1, f"{condition} && result.exitCode == 1").phase is SUCCESSFUL

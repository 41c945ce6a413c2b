"""A sound analysis has no fault, whatever its results look like. Scenarios that cannot happen to it are skipped."""

import pytest
from attrs import evolve

from bluegreen.core.spec import Comparison, OnNoData
from bluegreen.testing.verification import Assumptions
from bluegreen.testing.verification.families import FirstFamily
from tests.testing.verification.analyses import (
    ERRORS,
    JOB,
    SEQUENTIAL,
    SILENT,
    faults,
    findings,
    metric,
    only,
    rollout_with,
)

STRING = metric("web", 'result == "ok"')
DRY = evolve(ERRORS, name="trial", dry_run=True)
BLIND = evolve(ERRORS, on_no_data=OnNoData.PASS)


@pytest.mark.parametrize(
    ("subject", "expected"),
    [
        (JOB, ["errors"]),
        (metric("job", "result.exitCode == 0"), ["errors"]),
        (metric("command", "result.exitCode == 0"), ["errors"]),
        (STRING, ["no-data", "errors"]),
        (metric("web", "result.healthy"), ["no-data", "errors"]),
        (metric("web", '"db" in result'), ["no-data", "errors"]),
        (metric("web", 'result.status == "ok" && result.lag < 5'), ["no-data", "nan", "errors"]),
        (ERRORS, ["no-data", "nan", "errors"]),
        (DRY, []),
    ],
)
def test_only_scenarios_that_can_happen_are_simulated(subject, expected):
    scenarios = FirstFamily(rollout_with([subject]), Assumptions()).scenarios()
    assert [scenario.name for scenario in scenarios if scenario.name in SILENT] == expected


def test_a_job_with_one_measurement_and_a_failure_limit_of_one_has_no_finding_about_its_analysis():
    answers = findings(rollout_with([evolve(JOB, count=1, failure_limit=1)]), *SILENT, "good-once")
    assert {answer.fault for answer in answers} <= {"retained-too-briefly"}


SOUND_ANALYSES = {
    "job with a condition that is ignored": ([metric("job", 'result == "Succeeded"')], []),
    "job that prints numbers": ([metric("job", "result.succeeded && result.p99 < 250")], []),
    "job with onNoData pass": ([evolve(JOB, on_no_data=OnNoData.PASS)], []),
    "command": ([metric("command", 'result.exitCode == 0 && result.output contains "PASS"')], []),
    "string": ([STRING], []),
    "boolean after the promotion": ([], [metric("web", "result == true")]),
    "list of strings": ([metric("web", 'len(result) >= 2 && all(result, # == "up")')], []),
    "web check without conditions": ([metric("web")], []),
    "condition that the search cannot meet": ([metric("web", r'result matches "^\\w+\\s\\W$"')], []),
    "job before and numbers after": ([JOB], [ERRORS]),
    "string before and numbers after, under one name": ([STRING], [evolve(ERRORS, name="check")]),
    "dry run before and numbers after": ([DRY], [ERRORS]),
    "dry run beside a string": ([DRY, STRING], []),
    "query for firing alerts": ([metric("prometheus", "len(result) == 0", min_samples=0)], []),
    "comparison of ranges": (
        [metric("graphite", query={"q": "{{revision}}"}, comparison=Comparison(), failure_limit=1)],
        [],
    ),
    "sequential test with a failure limit": ([evolve(SEQUENTIAL, failure_limit=5)], []),
}


@pytest.mark.search
@pytest.mark.parametrize("name", SOUND_ANALYSES)
def test_a_sound_analysis_has_no_fault(name):
    answers = findings(rollout_with(*SOUND_ANALYSES[name]), *SILENT, "good-once")
    assert faults(answers) == []
    assert not any("failureLimit" in answer.remedy for answer in answers)


@pytest.mark.search
def test_a_blind_metric_beside_a_job_is_a_warning_but_alone_in_its_analysis_it_is_a_fault():
    beside = findings(rollout_with([JOB, BLIND]), "no-data")
    assert faults(beside) == []
    assert "errors" in only(beside, "blind-metric").says
    assert faults(findings(rollout_with([JOB], [BLIND]), "no-data", "no-data-when-live")) == ["no-data"]


@pytest.mark.search
def test_a_web_check_without_conditions_rolls_back_a_revision_whose_requests_fail():
    check = metric("web", count=5)
    answers = findings(rollout_with([], [check], scale_down_delay_seconds=0), "bad-after-30s")
    assert faults(answers) == []
    assert "only if the request itself keeps failing" in only(answers, "cannot-fail").says

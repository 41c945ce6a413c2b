"""`verify` shows the good and bad value of each metric, and checks thresholds against values that the user gives."""

import json
import re
import shlex

import pytest
from attrs import evolve

from bluegreen.core.spec import Comparison
from bluegreen.testing.verification import Assumptions, Report, Verdict, scenario, verify
from bluegreen.testing.verification.assumed_metrics import assumed_metrics
from bluegreen.testing.verification.assumptions import parse_values
from tests.testing.verification.analyses import ERRORS, JOB, SEQUENTIAL, faults, findings, metric, only, rollout_with

TYPO = evolve(ERRORS, success_condition="result[0] < 5")
FIELDS = metric("web", 'result.status == "200" && result.latency.p99 < 250')
COMPARED = metric("prometheus", name="latency", query={"q": "{{revision}}"}, count=8, comparison=Comparison())
SHARE = metric("web", "sum(result.errors) < 0.05 * sum(result.requests)")
LATENCY = metric("load", "result.p99 < 250")
LOAD = evolve(SEQUENTIAL, provider="load", query={"rate": 2, "duration": "5s"})


def assumed(subject, **values):
    return assumed_metrics(rollout_with([subject]), Assumptions(**values))[0]


@pytest.mark.parametrize(
    ("subject", "good", "bad"),
    [
        (ERRORS, 0.025, 0.075),
        (TYPO, 4.5, 5.5),
        (FIELDS, {"status": "200", "latency.p99": 225}, {"status": "other", "latency.p99": 275}),
        (SEQUENTIAL, {"rate": 0.01, "requests": 1000}, {"rate": 0.05, "requests": 1000}),
        (LOAD, {"rate": 0.01, "requests": 10}, {"rate": 0.05, "requests": 10}),
        (metric("prometheus"), 1, None),
    ],
)
def test_derived_values_are_shown_in_the_units_of_the_metric(subject, good, bad):
    values = assumed(subject).values
    assert (values.good, values.bad, values.good_given, values.bad_given) == (good, bad, False, False)


@pytest.mark.parametrize(
    ("subject", "bad", "result"),
    [
        (ERRORS, {"errors": 0.08}, [0.08]),
        (ERRORS, {"errors": [0.01, 0.08]}, [0.01, 0.08]),
        (evolve(ERRORS, name="http.errors"), {"http.errors": 1}, [1]),
        (FIELDS, {"check.status": 503}, {"status": "503", "latency": {"p99": 225}}),
        (FIELDS, {"check.p99": 900}, {"status": "200", "latency": {"p99": 900}}),
        (FIELDS, {"check": {"latency": {"p99": 900}}}, {"status": "200", "latency": {"p99": 900}}),
        (LATENCY, {"check.success": 0.5}, {"success": 0.5, "p99": 225}),
        (metric("load"), {"check.success": 0.5}, {"success": 0.5}),
        (SHARE, {"check": {"errors": 9, "requests": 60}}, {"errors": [9], "requests": [60]}),
        (JOB, {"smoke.exitCode": 2}, {"succeeded": False, "failed": True, "exitCode": 2}),
        (metric("command", "result.exitCode == 0"), {"check": 2}, {"exitCode": 2}),
        (SEQUENTIAL, {"errors": 0.1, "errors.requests": 60}, {"errors": 6, "requests": 60}),
    ],
)
def test_a_given_value_gets_the_shape_that_the_conditions_read(subject, bad, result):
    assert assumed(subject, bad=bad).bad == result


@pytest.mark.parametrize(
    ("subject", "bad", "message"),
    [
        (ERRORS, {"erors": 1}, "bad value for an unknown metric 'erors'; choose from: errors"),
        (ERRORS, {"errors": "5%"}, "bad value of metric errors: expected a number in the metric's own units"),
        (ERRORS, {"errors": True}, "expected a number"),
        (ERRORS, {"errors": ["a"]}, "cannot be evaluated"),
        (ERRORS, {"errors.p99": 1}, "no field 'p99'"),
        (ERRORS, {"errors": float("nan")}, "must be a finite number"),
        (ERRORS, {"errors": object()}, "must be a finite number"),
        (FIELDS, {"check": 1}, "several fields; write METRIC.FIELD=VALUE with one of: status, latency.p99"),
        (FIELDS, {"check.p95": 1}, "unknown field 'p95'"),
        (metric("web", "result == true"), {"check": "no"}, "expected true or false"),
        (LATENCY, {"check.p95": 1}, "unknown field 'p95'"),
        (SHARE, {"check.errors": 1}, "compares errors with requests, so give check.requests=VALUE too"),
        (SEQUENTIAL, {"errors": 5}, "an error rate from 0 to 1"),
        (SEQUENTIAL, {"errors.requests": 0}, "requests must be a number above 0"),
        (COMPARED, {"latency": 300}, "needs a good and a bad value"),
    ],
)
def test_a_value_that_does_not_fit_is_an_error_that_says_why(subject, bad, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        verify(rollout_with([subject]), Assumptions.of(bad=bad))


def test_values_are_written_as_options_that_give_the_same_values():
    values = parse_values("--bad", ["a=.5", "b=it's down", "c=false", 'd="200"', 'e.f=["x"]'])
    assert values == {"a": 0.5, "b": "it's down", "c": False, "d": "200", "e.f": ["x"]}
    assert parse_values("--bad", shlex.split(Assumptions(bad=values).flags)[1::2]) == values


def test_the_values_are_in_the_json_of_a_report():
    report = verify(evolve(rollout_with([ERRORS]), replicas=0), Assumptions.of(bad={"errors": 0.08}))
    data = json.loads(json.dumps(report.data()))
    entry = {"name": "errors", "analysis": "prePromotionAnalysis", "good": 0.025, "bad": 0.08}
    assert data["metrics"] == [{**entry, "goodGiven": False, "badGiven": True}]
    assert Report.from_data(data).metrics == report.metrics
    del data["metrics"]
    assert Report.from_data(data).metrics == ()


def test_a_wrong_threshold_is_a_fault_even_if_another_metric_stops_other_bad_revisions():
    rollout = rollout_with([TYPO, JOB])
    assumptions = Assumptions.of(bad={"errors": 0.08})
    answers = findings(rollout, "only-errors-is-bad", assumptions=assumptions)
    assert faults(answers) == ["accepts-bad-value"]
    fault = only(answers, "accepts-bad-value")
    assert "`result[0] < 5`" in fault.remedy
    assert scenario(rollout, fault.shown.name, assumptions).play(rollout, assumptions).promotions


GIVEN = {
    "right threshold": (ERRORS, {"errors": 0.001}, {"errors": 0.08}, []),
    "strings swapped": (metric("web", 'result != "up"'), {"check": "up"}, {"check": "down"}, ["rejects", "accepts"]),
    "sequential test": (SEQUENTIAL, {"errors": 0.002}, {"errors": 0.08}, []),
    "sequential test misses": (SEQUENTIAL, {}, {"errors": 0.02}, ["accepts"]),
    "sequential test with little traffic": (SEQUENTIAL, {"errors.requests": 5}, {}, ["rejects"]),
    "comparison": (COMPARED, {"latency": 200}, {"latency": 400}, []),
    "comparison misses": (COMPARED, {"latency": 200}, {"latency": 202}, ["accepts"]),
    "comparison of the same data": (
        evolve(COMPARED, query={}),
        {"latency": 200},
        {"latency": 400},
        ["rejects", "cannot"],
    ),
    "success is not checked": (LATENCY, {}, {"check.success": 0.5}, ["accepts"]),
    "dry run": (evolve(TYPO, dry_run=True), {"errors": 6}, {"errors": 0.08}, []),
}


@pytest.mark.search
@pytest.mark.parametrize("name", GIVEN)
def test_a_given_value_is_a_fault_only_if_the_analysis_misjudges_it(name):
    subject, good, bad, expected = GIVEN[name]
    answers = findings(rollout_with([subject, JOB]), assumptions=Assumptions(good=good, bad=bad))
    assert [fault.partition("-")[0] for fault in faults(answers)] == expected


@pytest.mark.search
def test_a_bad_value_that_is_inconclusive_or_stopped_by_the_other_analysis_is_a_warning():
    assumptions = Assumptions(bad={"errors": 0.08})
    for rollout in (
        rollout_with([evolve(ERRORS, failure_condition="result[0] > 0.1")]),
        rollout_with([TYPO], [ERRORS]),
    ):
        assert only(findings(rollout, assumptions=assumptions), "accepts-bad-value").verdict is Verdict.WARNING


def test_a_good_value_is_not_judged_against_a_made_up_one():
    with pytest.raises(ValueError, match=r"give check\.requests=VALUE too"):
        assumed(SHARE, good={"check.errors": 1})
    both = assumed(SHARE, good={"check.errors": 1, "check.requests": 60}, bad={"check.errors": 9})
    assert both.bad == {"errors": [9], "requests": [60]}


@pytest.mark.search
def test_a_condition_that_fails_only_for_negative_values_is_a_warning():
    answers = findings(rollout_with([metric("prometheus", "result[0] >= 0")]))
    assert "only with a negative value" in only(answers, "cannot-fail").says
    assert not faults(answers)


@pytest.mark.search
def test_a_load_test_with_too_few_requests_for_its_sequential_test_is_a_fault():
    assert "the sequential test needs" in only(findings(rollout_with([LOAD])), "never-promoted").says

"""A bad build does not pass by the part of a result that its condition overlooks, in a release or in a backtest."""

import pytest

from bluegreen.core.analysis.measurement import SERIES_MAX, judge
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Metric
from bluegreen.testing.backtest.signatures import signature_function
from tests.support.measuring import at
from tests.support.worlds import V2

RATIO = "result.errors[0] / result['requests'][0] < 0.05"
NEWEST = "result[0].Values[0] < 0.01"


def verdict(provider, value, success="", **fields):
    metric = Metric("check", provider, success_condition=success, **fields)
    return judge(metric, Outcome(Key(V2, 1, "pre", "check"), at(0), at(1), value)).phase.value


def series(query, *values):
    return {"Id": query, "Values": list(values)}


@pytest.mark.parametrize(
    ("provider", "condition", "value", "expected"),
    [
        ("prometheus", RATIO, {"errors": [0, 50], "requests": [100, 100]}, "Inconclusive"),
        ("prometheus", RATIO, {"errors": [0, 0, 50], "requests": [100], "up": 1, "none": []}, "Inconclusive"),
        ("prometheus", RATIO, {"errors": [0, 50], "requests": [100, 10_000]}, "Successful"),
        ("prometheus", RATIO, {"errors": [50, 0], "requests": [100, 100]}, "Failed"),
        ("prometheus", RATIO, {"errors": [0] * SERIES_MAX, "requests": [100]}, "Successful"),
        ("prometheus", RATIO, {"errors": [0] * (SERIES_MAX + 1), "requests": [100]}, "Inconclusive"),
        ("prometheus", "result.up[0] < result.up[size(result.up) - 1]", {"up": [1, 2]}, "Successful"),
        ("influxdb", "result.preview[0] <= result.active[0]", {"preview": [1, 9], "active": [2, 2]}, "Inconclusive"),
        ("web", "result.builds[0] == 7", {"builds": [7, 6]}, "Successful"),
        ("cloudWatch", NEWEST, [series("rate", 0), series("count", 0), series("rate", 0.5)], "Inconclusive"),
        ("cloudWatch", NEWEST, [series("rate", 0, 0.5), series("count", 900), series("rate", 0)], "Successful"),
    ],
)
def test_a_condition_on_the_first_series_passes_only_if_all_would(provider, condition, value, expected):
    assert verdict(provider, value, condition) == expected


@pytest.mark.parametrize(
    ("condition", "success", "expected"),
    [
        ("result.p99 < 250", 0.0, "Failed"),
        ("result.p99 < 250", 0.49, "Failed"),
        ("", 0.0, "Failed"),
        ("result.p99 < 250", 0.5, "Successful"),
        ("result.success < 0.1", 0.0, "Successful"),
        ("result.statuses['429'] > 0", 0.0, "Successful"),
        ("'429' in result.statuses", 0.0, "Successful"),
    ],
)
def test_fast_errors_do_not_pass_a_load_test_of_latency(condition, success, expected):
    assert verdict("load", {"success": success, "p99": 3, "statuses": {"429": 9}}, condition) == expected


@pytest.mark.parametrize(
    ("statuses", "errors", "expected"),
    [({"401": 9}, {}, "Successful"), ({"401": 1, "503": 8}, {}, "Failed"), ({"401": 1}, {"reset": 8}, "Failed")],
)
def test_a_load_test_may_time_client_errors(statuses, errors, expected):
    value = {"success": 0, "p99": 3, "statuses": statuses, "errors": errors}
    assert verdict("load", value, "result.p99 < 250") == expected


@pytest.mark.parametrize(("preview", "active", "expected"), [(0, 1, "Failed"), (1, 0, "Successful")])
def test_only_the_errors_of_the_new_revision_fail_a_load_test_of_both(preview, active, expected):
    value = {"preview": {"success": preview, "p99": 3}, "active": {"success": active, "p99": 9}}
    assert (
        verdict("load", value, "result.preview.p99 < result.active.p99", query={"revision": "{{revision}}"}) == expected
    )


@pytest.mark.parametrize(
    ("failure", "value", "expected"),
    [
        ("result.code == '500'", {"code": 500}, "Error"),
        ("500 == result['code']", {"code": "500"}, "Error"),
        ("result.checks[0].ok == 'false'", {"checks": [{"ok": False}]}, "Error"),
        ("result in ['500', '503']", 503.0, "Error"),
        ("result.code == '500' || result.code == 500", {"code": 500}, "Failed"),
        ("result.code == '500'", {"code": 200}, "Successful"),
        ("result.error == true", {"error": ""}, "Successful"),
        ("has(result.code) && result.code == '500'", {"ok": True}, "Successful"),
        ("result[result.key] == 500", {"key": "code", "code": 200}, "Successful"),
    ],
)
def test_a_failure_is_not_missed_because_of_quotes(failure, value, expected):
    assert verdict("web", value, failure_condition=failure) == expected


@pytest.mark.parametrize(
    ("provider", "condition", "good", "bad"),
    [
        ("prometheus", "result.errors[0] < 1", {"errors": [0.0, 0.0]}, {"errors": [0.0, 9.0]}),
        ("load", "result.p99 < 250", {"success": 1.0, "p99": 3.0}, {"success": 0.0, "p99": 3.0}),
        ("web", "result.code != '500'", {"code": 200.0}, {"code": 500.0}),
    ],
)
def test_a_backtest_does_not_reuse_the_verdict_of_a_good_result(provider, condition, good, bad):
    signature = signature_function(Metric("check", provider, success_condition=condition))
    assert signature is None or signature(good) != signature(bad)

"""Plain numbers are put into the shape that a metric's conditions read."""

from __future__ import annotations

import pytest
from attrs import evolve

from bluegreen.core.analysis.counts import counts_of
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.spec import Comparison, Metric, SequentialTest
from bluegreen.testing.simulator.result_shapes import as_result, fields_of
from bluegreen.testing.simulator.sample_results import sample_results_of

SEQUENTIAL = Metric("errors", "prometheus", count=10, sequential_test=SequentialTest(0.01, 0.05))


def metric(condition):
    return Metric("latency", "web", {}, condition)


@pytest.mark.parametrize(
    ("condition", "value", "result"),
    [
        ("", 3, 3),
        ("result < 5", 3, 3),
        ("max(result, 1) < 5", 3, 3),
        ("result[0] < 5", 3, [3]),
        ("result[1] < 5", 3, [3, 3]),
        ("result[0] < 5", [3, 4], [3, 4]),
        ("len(result) > 0", 3, [3]),
        ("len(result) == 0 || result[0] < 5", 3, [3]),
        ("len(result) == 0 || result.p99 < 5", 3, {"p99": 3}),
        ("all(result, {# < 5})", 3, [3]),
        ("mean(result) < 5", 3, [3]),
        ("all(result, {#.value < 5})", 3, [{"value": 3}]),
        ("let x = result[0]; x < 5", 3, [3]),
        ("result.p99 < 5", 3, {"p99": 3}),
        ("default(result?.data?.p99, 0) < 5", 3, {"data": {"p99": 3}}),
        ("result.errors[0] / result.total[0] < 1", {"errors": 1, "total": 9}, {"errors": [1], "total": [9]}),
        ("result.data.p50 < result.data.p99", {"p50": 1, "data.p99": 2}, {"data": {"p50": 1, "p99": 2}}),
        ("result[0].p50 < result[0].p99", {"p50": 1, "p99": 2}, [{"p50": 1, "p99": 2}]),
        ("result.p50 < result.p99", {"p50": 1, "other": 2}, {"p50": 1, "other": 2}),
    ],
)
def test_a_value_gets_the_shape_that_the_condition_reads(condition, value, result):
    assert as_result(metric(condition), value) == result


def test_a_metric_of_both_revisions_gets_the_shape_of_one_side():
    both = evolve(metric("result.preview[0] < result.active[0] * 1.2"), comparison=Comparison())
    assert as_result(both, 3) == [3]


def test_fields_are_listed_in_the_order_of_the_condition():
    assert fields_of(metric("result.errors / result.total < max(result.limits)")) == ("errors", "total", "limits")


def test_the_failure_condition_counts_too():
    assert fields_of(evolve(metric("result.a.b[0] < 1"), failure_condition="result.c > 1")) == ("a.b", "c")


@pytest.mark.parametrize(
    ("subject", "message"),
    [
        (metric("result.success > 0.9 && result.p99 < 5"), "latency read 2 fields.*each of success, p99"),
        (metric("result[0] / result[1] < 5"), "give a list"),
        (SEQUENTIAL, "`errors` and `requests`"),
    ],
)
def test_one_number_cannot_fill_several_fields(subject, message):
    with pytest.raises(ValueError, match=message):
        as_result(subject, 3)


@pytest.mark.parametrize(
    "condition", ["", "result.p99 < 250", "result.success > 0.9", "result.errors[0] / result.requests[0] < 0.005"]
)
def test_the_sample_counts_of_a_sequential_test_pass_and_fail_it(condition):
    samples = sample_results_of(evolve(SEQUENTIAL, success_condition=condition))
    cusum = Cusum.of(SEQUENTIAL.sequential_test, 10)
    good = bad = None
    for _ in range(10):
        good = cusum.added(good, counts_of(samples.good))
        bad = cusum.added(bad, counts_of(samples.bad))
    assert cusum.has_enough_requests(good)
    assert not cusum.fails(good)
    assert cusum.fails(bad)

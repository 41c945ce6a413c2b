"""Sequential tests in manifests, and the warnings about thresholds and statistical tests."""

import json

import pytest

from bluegreen.core.spec import SequentialTest
from bluegreen.manifests import read_text
from tests.manifests.problems import mentions, refused
from tests.manifests.test_manifests_analysis import ROLLOUT

POLICY = "---\napiVersion: bluegreen.dev/v1alpha1\nkind: RolloutPolicy\nmetadata: {name: shop}\n"
SEQUENTIAL = {"sequentialTest": {"acceptableRate": 0.01, "unacceptableRate": 0.05}}
LOAD = {"load": {"rate": 20, "duration": "5s"}}
RATIO = '(sum(rate(http_requests_total{path="/a*",code=~"5.."}[1m])) or vector(0)) / sum(rate(http_requests_total[1m]))'
ENVOY = 'sum(irate(envoy_rq_xx{app="a",envoy_response_code_class!="5"}[1m])) / sum(irate(envoy_rq_xx{app="a"}[1m]))'


def read(provider, settings=None, **fields):
    metric = {"name": "errors", "count": 30, "interval": "1m", "provider": provider, **fields}
    spec = {"rolloutRef": {"name": "shop"}, "metrics": {"errors": settings or {}}}
    return read_text(f"{ROLLOUT}        metrics: {json.dumps([metric])}\n{POLICY}spec: {json.dumps(spec)}\n")


def warnings_of(provider, settings=None, **fields):
    found = read(provider, settings, **fields).warnings
    return {warning.rule: warning for warning in found if warning.rule != "not-in-files"}


def prometheus(**fields):
    return {"plugin": {"bluegreen/prometheus": {"address": "http://prometheus:9090", **fields}}}


def test_a_sequential_test_is_read_from_the_policy_and_replaces_the_default_condition():
    (rollout,) = read(LOAD, SEQUENTIAL).rollouts
    (metric,) = rollout.strategy.metrics
    assert (metric.sequential_test, metric.success_condition) == (SequentialTest(0.01, 0.05, 0.01), "")
    assert not warnings_of(LOAD, SEQUENTIAL)


@pytest.mark.parametrize(
    ("rates", "count", "expected"),
    [
        ({"acceptableRate": "1%"}, 30, "acceptableRate | 1%"),
        ({"unacceptableRate": 5}, 30, "unacceptableRate | 1"),
        ({"unacceptableRate": None}, 30, "unacceptableRate"),
        ({}, 3, "count | 3"),
    ],
)
def test_a_mistake_in_a_sequential_test_is_reported_at_its_field(rates, count, expected):
    with refused(expected):
        read(LOAD, {"sequentialTest": SEQUENTIAL["sequentialTest"] | rates}, count=count)


@pytest.mark.parametrize(
    ("query", "rules"),
    [
        ('sum(increase(requests_total{path="[5m]"}[1m]))', []),
        ("sum(increase(requests_total[45s] offset 5m))  # not [5m]", []),
        ("sum(rate(requests_total[1m])) * 60", []),
        ("job:requests_total:increase1m", []),
        ("sum(increase(requests_total[2m]))", ["overlapping-windows"]),
        ("sum(increase(requests_total[ 1m30s ]))", ["overlapping-windows"]),
        ("sum(increase(requests_total[90]))", ["overlapping-windows"]),
        ("increase(sum(requests_total)[5m:15s])", ["overlapping-windows"]),
        ('sum(requests_total{instance="a:80"})', ["overlapping-windows"]),
        ("sum(rate(requests_total[1m]))", ["rate-for-count"]),
        ("sum(rate(requests_total[1m]) * on (pod) group_left kube_pod_labels)", ["rate-for-count"]),
        ("sum(rate(requests_total[1m]) * on (pod) group_left kube_pod_labels) * 60", []),
        ("sum(job:requests:rate1m)", ["rate-for-count"]),
        ("sum(job:requests:rate5m) * 60", ["overlapping-windows"]),
        ("job:requests_total:increase5m", ["overlapping-windows"]),
        ("sum(requests_total) - sum(requests_total offset 5m)", ["overlapping-windows"]),
        ("sum(requests_total) - sum(requests_total offset 1m)", []),
        ("sum(requests_total offset 1m) - sum(requests_total offset 2m)", []),
    ],
)
def test_a_sequential_test_needs_counts_from_windows_that_do_not_overlap(query, rules):
    queries = {"errors": query, "requests": "sum(increase(requests_total[1m]))"}
    found = warnings_of(prometheus(queries=queries), SEQUENTIAL)
    assert [(rule, warning.path[-1]) for rule, warning in found.items()] == [(rule, "errors") for rule in rules]


@pytest.mark.parametrize(
    ("provider", "condition", "suggestion"),
    [
        (prometheus(query=RATIO), "result[0] < 5", "0.05"),
        (prometheus(query=RATIO), "len(result) == 0 || 5 > asFloat(result[0])", "0.05"),
        (prometheus(query=f"1 - ({RATIO})"), "all(result, # >= 99.5)", "0.995"),
        (prometheus(query="sum(rate(errors_total[1m]))/sum(rate(requests_total[1m]))"), "result[0] <= 500", "1"),
        (prometheus(query='max(job:errors:ratio_rate5m{job="shop"})'), "result[0] < 5", "0.05"),
        (prometheus(query=ENVOY), "result[0] >= 95", "0.95"),
        ({"datadog": {"query": "sum:requests.errors{a:b} / sum:requests{a:b}"}}, "result < 5", "0.05"),
        (LOAD, "result.success >= 99 && result.p99 < 250", "0.99"),
        ({"web": {"url": "http://a/"}}, "default(result.errors, 0) / result.requests < 5", "0.05"),
    ],
)
def test_a_ratio_that_is_compared_with_a_number_above_one_is_reported(provider, condition, suggestion):
    warning = warnings_of(provider, successCondition=condition)["ratio-above-one"]
    assert warning.path[-1] == "successCondition"
    assert mentions(warning.remedy, suggestion)


@pytest.mark.parametrize(
    ("query", "condition"),
    [
        (RATIO, "result[0] < 0.05"),
        (RATIO, "result[0] <= 1 && len(result) < 5"),
        (RATIO, "result[0] * 100 < 5"),
        (f"100 * {RATIO}", "result[0] < 5"),
        (f"{RATIO} * 100", "result[0] < 5"),
        ('sum(rate(latency_ms_sum{code="200"}[1m])) / sum(rate(latency_ms_count[1m]))', "result[0] < 250"),
        ('sum(rate(requests_total{code="500"}[1m])) / sum(rate(requests_total{code="500"}[1h]))', "result[0] < 2"),
        ('sum(rate(requests_total{code="200"}[1m])) / count(up)', "result[0] > 10"),
        ('sum(rate(sent_bytes_total{code="200"}[1m])) / sum(rate(requests_total[1m]))', "result[0] < 5000"),
        ('sum(rate(busy_seconds_total{code="200"}[1m])) / sum(rate(requests_total[1m]))', "result[0] < 2"),
        ('sum(rate(rq_xx{a_code_class="2"}[1m])) / sum(rate(rq_xx{a_code_class="5"}[1m]))', "result[0] > 20"),
        ('sum(rate(requests_total{code="500"}[1m])) / 60', "result[0] < 5"),
        ('sum(rate(requests_total{code="500"}[1m]))', "result[0] < 5"),
    ],
)
def test_a_value_that_can_exceed_one_is_not_reported(query, condition):
    assert not warnings_of(prometheus(query=query), successCondition=condition)


def test_a_comparison_needs_the_revision_in_its_query_and_an_absolute_limit():
    settings = {"comparison": {"direction": "higher"}}
    by_revision = prometheus(query='latency{revision="{{revision}}"}')
    limit = "result.preview[0] < 0.5"
    assert not warnings_of(by_revision, settings, successCondition=limit)
    assert list(warnings_of(by_revision, settings)) == ["median-only"]
    assert list(warnings_of(prometheus(query="latency"), settings, successCondition=limit)) == ["same-data"]


def test_a_quotient_of_sums_over_different_periods_is_not_a_ratio():
    query = "moving_rollup(sum:requests.errors{a:b}, 60, 'sum') / sum:requests{a:b}"
    assert not warnings_of({"datadog": {"query": query}}, successCondition="result < 10")

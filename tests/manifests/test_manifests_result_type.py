"""Conditions that want one value where the query gives a list, with the providers as they are."""

import pytest

from tests.manifests.alone import checked
from tests.manifests.problems import assert_exactly

PROMETHEUS = 'prometheus: {address: "http://prometheus:9090", query: "sum(rate(errors[2m]))"}'
SCALAR = PROMETHEUS.replace("sum(rate(errors[2m]))", "scalar(sum(rate(errors[2m])))")


def template(condition: str, provider: str, *, key: str = "successCondition", more: str = "") -> str:
    """A template with one metric."""
    return f"""
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {{name: up}}
spec:
  metrics:
  - name: up
    {key}: "{condition}"
    provider: {{{provider}}}
{more}"""


@pytest.mark.parametrize(
    "condition",
    [
        "result >= 0.95",
        "result == 1",
        "isNaN(result) || result >= 0.95",
        "len(result) == 0 || result < 1",
        "default(result, 0) < 1",
        "asFloat(result) < 1",
        "result.value < 1",
        "result",
    ],
)
@pytest.mark.parametrize("key", ["successCondition", "failureCondition"])
def test_a_list_taken_for_a_value_is_an_error(condition: str, key: str) -> None:
    assert_exactly(checked(template(condition, PROMETHEUS, key=key))[0], f"{key} | result[0]")


@pytest.mark.parametrize(
    ("condition", "provider"),
    [
        ("result[0] >= 0.95", PROMETHEUS),
        ("all(result, # < 1)", PROMETHEUS),
        ("len(result) == 0 || max(result) < 1", PROMETHEUS),
        ("isNil(result) || default(result[0], 0) < 1", PROMETHEUS),
        ("result >= 0.95", SCALAR),
        ("result >= 0.95", PROMETHEUS.replace("sum(rate(errors[2m]))", "{{args.query}}")),
        ("result.ok && result.share > 0.9", 'web: {url: "http://shop"}'),
        ("result.preview[0] < result.active[0]", PROMETHEUS.replace("errors", "errors{hash='{{revision}}'}")),
    ],
)
def test_what_can_be_evaluated_is_not_accused(condition: str, provider: str) -> None:
    assert checked(template(condition, provider))[0] == ()


@pytest.mark.parametrize(
    "provider",
    [
        'graphite: {address: "http://graphite", query: a.b}',
        'influxdb: {address: "http://influxdb", database: shop, query: SELECT mean(a) FROM b}',
        SCALAR.replace("{address", "{rangeQuery: {start: 'now() - 5m', end: now(), step: 1m}, address"),
    ],
)
def test_other_queries_give_lists_too(provider: str) -> None:
    assert_exactly(checked(template("result < 1", provider))[0], "successCondition | result[0]")

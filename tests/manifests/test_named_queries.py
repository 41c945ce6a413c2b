"""What lint reports about a Prometheus metric with named queries."""

import pytest

from tests.manifests.problems import refused
from tests.manifests.test_statistics_warnings import SEQUENTIAL, prometheus, read, warnings_of

QUERIES = {"errors": "sum(increase(errors_total[1m]))", "share": "scalar(sum(share))"}


@pytest.mark.parametrize(
    "condition",
    [
        "result.errors[0] < 5 && result.share < 1",
        'sum(result["errors"]) < 5',
        "size(result.errors) == 0",
        "has(result.a)",
    ],
)
def test_a_condition_reads_each_result_by_its_name(condition):
    assert not warnings_of(prometheus(queries=QUERIES), successCondition=condition)


@pytest.mark.parametrize(
    "condition", ["result[0] < 5", "result < 5", "result.errors < 5", 'result["errors"] == 0', "result.erors[0] < 5"]
)
def test_a_condition_that_does_not_fit_the_named_results_is_rejected(condition):
    with refused("failureCondition | errors, share"):
        read(prometheus(queries=QUERIES), failureCondition=condition)


def test_named_queries_outside_the_plugin_form_get_a_warning():
    provider = {"prometheus": {"address": "http://prometheus:9090", "queries": QUERIES}}
    (warning,) = warnings_of(provider, successCondition="result.share < 1").values()
    assert (warning.rule, warning.path[-1]) == ("needs-plugin-form", "queries")


@pytest.mark.parametrize(
    ("form", "rules"), [("increase", []), ("rate", ["rate-for-count"]), ("gauge", ["rate-for-count"])]
)
def test_a_sequential_test_needs_the_increase_of_scraped_counters(form, rules):
    series = {"errors": {form: "errors_total"}, "requests": {"increase": "requests_total"}}
    assert list(warnings_of({"scrape": {"revision": "a", "series": series}}, SEQUENTIAL)) == rules

"""What lint reports about a Prometheus metric with named queries."""

import pytest

from bluegreen.manifests import ManifestError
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
    ("condition", "reason"),
    [
        ("result[0] < 5", "wrong type of index"),
        ("result < 5", "found a map"),
        ("result.errors < 5", "found a list"),
        ('result["errors"] == 0', "cannot apply =="),
        ("result.erors[0] < 5", 'no query is named "erors"'),
    ],
)
def test_a_condition_that_does_not_fit_the_named_results_is_rejected(condition, reason):
    with pytest.raises(ManifestError, match=f"{reason}(?s:.*)NAME is one of errors, share") as caught:
        read(prometheus(queries=QUERIES), failureCondition=condition)
    assert [problem.path[-1] for problem in caught.value.problems] == ["failureCondition"]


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

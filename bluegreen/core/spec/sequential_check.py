"""Validate the sequential test of a metric."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from bluegreen.core.spec.analysis import Metric, SequentialTest
from bluegreen.errors import Problem

COUNT_MIN: Final = 4
"""With fewer measurements, no number of requests reliably fails a bad build. See `core/analysis/sequential.py`."""
_KEY: Final = "sequentialTest"
NAMED_VALUES: Final = {"prometheus": "queries", "scrape": "series"}
"""For each provider that returns a map of the user's own names, the field of the query that holds those names."""
_WITHOUT_COUNTS: Final = ("job", "command", "datadog", "graphite", "influxdb", "cloudWatch")
"""The providers whose result never has `errors` and `requests`."""


def sequential_test_problems(metric: Metric) -> list[Problem]:
    """Return the problems of the metric's sequential test, with manifest paths relative to the metric."""
    if metric.sequential_test is None:
        return []
    return [*_rate_problems(metric.sequential_test), *_schedule_problems(metric), *_query_problems(metric)]


def _rate_problems(test: SequentialTest) -> Iterator[Problem]:
    rates = {
        "acceptableRate": test.acceptable_rate,
        "unacceptableRate": test.unacceptable_rate,
        "falseAlarmRate": test.false_alarm_rate,
    }
    invalid = [key for key, rate in rates.items() if not 0 < rate < 1]
    for key in invalid:
        yield Problem((_KEY, key), "must be greater than 0 and less than 1", "write a fraction: 0.01 means 1%")
    if not invalid and test.unacceptable_rate <= test.acceptable_rate:
        message = f"must be greater than acceptableRate ({test.acceptable_rate:g})"
        yield Problem((_KEY, "unacceptableRate"), message, "both are rates of errors, such as 0.01 and 0.05")


def _schedule_problems(metric: Metric) -> Iterator[Problem]:
    if metric.wanted < COUNT_MIN:
        message = f"a sequential test cannot reliably fail a bad build with a count of {metric.wanted}"
        yield Problem(("count",), message, f"set count to {COUNT_MIN} or more, for example count: 30")
    if metric.consecutive_success_limit:
        message = "a sequential test takes all its measurements, because a build may turn bad late"
        yield Problem(("consecutiveSuccessLimit",), message, "remove consecutiveSuccessLimit")


def _query_problems(metric: Metric) -> Iterator[Problem]:
    if metric.both:
        message = f"a sequential test judges one revision, but metric {metric.name} measures two"
        remedy = "remove comparison and {{revision}}, and select the revision with podTemplateHashValue: Latest"
        yield Problem((_KEY,), message, remedy)
    if metric.provider in _WITHOUT_COUNTS:
        message = f"metric {metric.name} uses the {metric.provider} provider, which does not return counts of requests"
        yield Problem((_KEY,), message, "use a sequential test with prometheus, scrape, load or web")
    elif key := NAMED_VALUES.get(metric.provider):
        names = metric.query.get(key)
        if not isinstance(names, Mapping) or not {"errors", "requests"} <= names.keys():
            message = f"a sequential test needs the numbers of errors and of requests from metric {metric.name}"
            yield Problem((_KEY,), message, f"in its provider, set {key}: {{errors: ..., requests: ...}}")

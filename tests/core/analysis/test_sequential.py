"""The sequential test for error counts."""

import math

import pytest
from attrs import evolve
from hypothesis import example, given
from hypothesis import strategies as st

from bluegreen.codec import dump_record, load_record
from bluegreen.core.analysis.counts import Counts, counts_of
from bluegreen.core.analysis.run import definition_of
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.record import Progressing, Record
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import Analysis, Comparison, Metric, OnNoData, SequentialTest
from bluegreen.core.spec.check import metric_problems
from bluegreen.core.spec.sequential_check import COUNT_MIN
from tests.support.measuring import ended, measured, phase_of, result_of
from tests.support.slow_verdicts import Seen
from tests.support.worlds import START, V2

TEST = SequentialTest(acceptable_rate=0.01, unacceptable_rate=0.05, false_alarm_rate=0.01)
ERRORS = Metric("errors", "web", count=30, interval_seconds=20, sequential_test=TEST)


def seen(errors, requests):
    return Seen({"errors": errors, "requests": requests})


def test_the_score_follows_the_formula():
    limit = math.log(30 / 0.01)
    divergence = 0.05 * math.log(5) + 0.95 * math.log(0.95 / 0.99)
    cap = limit / (3 * divergence)
    small = 2 * math.log(5) + 18 * math.log(0.95 / 0.99)
    large = cap / 600 * (24 * math.log(5) + 576 * math.log(0.95 / 0.99))
    score = result_of(ERRORS, seen(0, 500), seen(2, 20), seen(24, 600)).sequential
    assert score.score == pytest.approx(small + large), "a good start earns no credit"
    assert (score.errors, score.requests) == (26, 1120)


def test_a_good_build_passes_only_after_all_measurements():
    assert phase_of(ERRORS, *[seen(6, 600)] * 29) is AnalysisPhase.RUNNING
    result = result_of(ERRORS, *[seen(6, 600)] * 30)
    assert result.phase is AnalysisPhase.SUCCESSFUL
    assert result.message == "metric errors: 180 errors in 18000 requests pass the sequential test"


@pytest.mark.parametrize("requests", [600, 60_000, 6e9])
def test_the_unacceptable_rate_takes_about_three_measurements_however_busy_the_service_is(requests):
    result = result_of(ERRORS, *[seen(0.051 * requests, requests)] * 30)
    assert (result.phase, result.taken) == (AnalysisPhase.FAILED, 3)


def test_a_build_that_turns_bad_in_the_last_measurement_fails_whatever_the_failure_limit():
    result = result_of(evolve(ERRORS, failure_limit=10), *[seen(0, 600)] * 29, seen(600, 600))
    assert (result.phase, result.measurements[-1].phase) == (AnalysisPhase.FAILED, AnalysisPhase.FAILED)
    assert result.message == (
        "metric errors: 600 errors in 600 requests (score 104.0, limit 8.0): "
        "the sequential test finds an error rate above the acceptable 1%"
    )


def test_too_few_requests_are_inconclusive_and_the_message_has_the_number_that_is_enough():
    result = result_of(ERRORS, *[seen(0.25, 14)] * 30)
    assert result.phase is AnalysisPhase.INCONCLUSIVE
    assert result.message == (
        "metric errors: 7.5 errors in 420 requests are too few to rule out an error rate of 5%: "
        "the sequential test needs 18 requests in each of its 30 measurements"
    )
    assert phase_of(ERRORS, *[seen(0.4, 17)] * 30) is AnalysisPhase.INCONCLUSIVE
    assert phase_of(ERRORS, *[seen(0.4, 18)] * 30) is AnalysisPhase.SUCCESSFUL


@pytest.mark.parametrize(
    ("errors", "requests", "passes"),
    [(0, 400, True), (0, 195, True), (0, 194, False), (5, 400, True), (6, 400, False)],
)
def test_few_requests_pass_if_their_totals_rule_out_the_unacceptable_rate(errors, requests, passes):
    measurements = [seen(errors / 30, requests / 30)] * 30
    assert phase_of(ERRORS, *measurements[:29]) is AnalysisPhase.RUNNING
    assert phase_of(ERRORS, *measurements) is (AnalysisPhase.SUCCESSFUL if passes else AnalysisPhase.INCONCLUSIVE)


@pytest.mark.property
@given(st.lists(st.tuples(st.sampled_from([0, 0, 0, 1, 3, 9]), st.integers(9, 120)), min_size=4, max_size=12))
@example([(0, 100)] * 4)
@example([(0, 100_000)] * 3 + [(9, 9)])
def test_the_totals_change_only_an_inconclusive_verdict(counts):
    metric = evolve(ERRORS, count=len(counts))
    measurements = [seen(*pair) for pair in counts]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Cusum, "passes", Cusum.has_enough_requests)
        without_totals = result_of(metric, *measurements)
    likelihood_ratio = math.prod(5**errors * (95 / 99) ** (requests - errors) for errors, requests in counts)
    result = result_of(metric, *measurements)
    if without_totals.phase is AnalysisPhase.INCONCLUSIVE and likelihood_ratio <= 0.01 / len(counts):
        assert (result.phase, result.taken) == (AnalysisPhase.SUCCESSFUL, len(counts))
    else:
        assert result == without_totals


def test_the_smallest_valid_count_is_the_smallest_that_can_have_enough_requests():
    too_small = result_of(evolve(ERRORS, count=COUNT_MIN - 1), *[seen(3e13, 1e15)] * 3)
    assert too_small.phase is AnalysisPhase.INCONCLUSIVE
    assert too_small.message.endswith("needs more than 3 measurements")
    assert phase_of(evolve(ERRORS, count=COUNT_MIN), *[seen(3e3, 1e5)] * 4) is AnalysisPhase.SUCCESSFUL


@pytest.mark.parametrize("empty", [seen(0, 0), seen([], []), seen(None, None), seen([0], []), Seen([], no_data=True)])
def test_a_measurement_without_requests_has_no_data(empty):
    result = result_of(ERRORS, *[empty] * 30)
    assert (result.phase, result.message) == (AnalysisPhase.INCONCLUSIVE, "metric errors: no data (5th time in a row)")
    assert phase_of(evolve(ERRORS, on_no_data=OnNoData.FAIL), empty) is AnalysisPhase.FAILED
    assert phase_of(evolve(ERRORS, on_no_data=OnNoData.PASS), *[empty] * 30) is AnalysisPhase.INCONCLUSIVE


def test_gaps_and_provider_errors_keep_the_score():
    result = result_of(ERRORS, seen(31, 600), seen(0, 0), seen(31, 600), Seen(error=True), seen(31, 600))
    assert (result.phase, result.taken) == (AnalysisPhase.FAILED, 5)


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        ({"errors": 1.5, "requests": 60.25}, Counts(1.5, 60.25)),
        ({"errors": [1, 2], "requests": [30, 40], "p99": "other"}, Counts(3, 70)),
        ({"errors": [], "requests": [60]}, Counts(0, 60)),
        ({"errors": None, "requests": 60}, Counts(0, 60)),
        ({"errors": 60.2, "requests": 60}, Counts(60, 60)),
        ({"count": 200, "success": 0.75, "errors": {"timeout": 1}}, Counts(50, 200)),
    ],
)
def test_counts_are_read_from_the_results_of_each_provider(value, expected):
    assert counts_of(value) == expected


@pytest.mark.parametrize(
    ("value", "message"),
    [
        ([0.01], "needs a result with `errors` and `requests`, but got [0.01]"),
        ({"requests": 60}, "needs a result with `errors` and `requests`"),
        ({"errors": 3, "requests": []}, "got 3 errors but no requests"),
        *(
            ({"count": [500, 500], "success": success}, "needs one share from 0 to 1 in `success`")
            for success in (3, 97.5, [0.5, 0.5], [0.1, 0.1])
        ),
        *(
            ({"errors": errors, "requests": 60}, "needs a number of 0 or more in `errors`")
            for errors in (-1, "3", True, math.nan, [math.inf], [[1]], 10**400)
        ),
    ],
)
def test_a_result_without_valid_counts_is_an_error(value, message):
    result = result_of(ERRORS, *[Seen(value)] * 30)
    assert result.phase is AnalysisPhase.ERROR
    assert message in result.message


def test_conditions_apply_as_well():
    both = evolve(ERRORS, success_condition="result.p99 < 0.25", failure_limit=1)

    def run(errors, p99):
        return result_of(both, *[Seen({"errors": errors, "requests": 600, "p99": p99})] * 30)

    assert run(6, 0.1).phase is AnalysisPhase.SUCCESSFUL
    assert (run(6, 0.3).phase, run(6, 0.3).taken) == (AnalysisPhase.FAILED, 2)
    assert (run(31, 0.1).phase, run(31, 0.1).taken) == (AnalysisPhase.FAILED, 3)
    assert (run(6, "slow").phase, run(6, "slow").sequential) == (AnalysisPhase.ERROR, None)


def test_the_score_survives_a_restart():
    analysis = Analysis((evolve(ERRORS, retention=1),))
    before = ended(analysis, {"errors": [seen(31, 600)] * 2})
    (restored,) = load_record(dump_record(Record(Progressing(V2, START), runs=(before,)))).runs
    *_, last = measured(analysis, {"errors": [seen(31, 600)] * 30}, begin=restored)
    assert (last.run.phase, last.run.metric("errors").taken) == (AnalysisPhase.FAILED, 3)


def test_a_record_without_a_sequential_test_has_no_new_field():
    run = ended(Analysis((evolve(ERRORS, sequential_test=None),)), {"errors": [seen(1, 60)]})
    assert "sequential" not in dump_record(Record(Progressing(V2, START), runs=(run,)))


def test_the_hash_of_an_analysis_is_the_same_as_in_released_versions_unless_it_has_a_sequential_test():
    metric = Metric("errors", "web", {"url": "http://shop", "sequential_test": None}, comparison=Comparison())
    assert definition_of(Analysis((metric,))) == "f43ecd8230b8e4d4"
    changed = [evolve(metric, sequential_test=test) for test in (TEST, evolve(TEST, false_alarm_rate=0.02))]
    assert len({definition_of(Analysis((each,))) for each in (metric, *changed)}) == 3


@pytest.mark.parametrize(
    "rates", [(5e-324, 1 - 1e-16, 5e-324), (0.01, math.nextafter(0.01, 1), 0.5), (1e-300, 2e-300, 0.9)]
)
def test_extreme_valid_rates_give_a_verdict(rates):
    metric = evolve(ERRORS, count=4, sequential_test=SequentialTest(*rates))
    assert not metric_problems(metric)
    assert phase_of(metric, *[seen(0, 1e-3)] * 4).is_terminal
    assert Cusum.of(metric.sequential_test, 4).requests_needed(4) >= 1


@pytest.mark.parametrize(
    ("changes", "path", "message"),
    [
        ({"sequential_test": SequentialTest(0, 0.05)}, ("sequentialTest", "acceptableRate"), "greater than 0"),
        ({"sequential_test": SequentialTest(0.01, 5)}, ("sequentialTest", "unacceptableRate"), "less than 1"),
        ({"sequential_test": SequentialTest(0.01, 0.05, math.nan)}, ("sequentialTest", "falseAlarmRate"), "less than"),
        ({"sequential_test": SequentialTest(0.99, 0.95)}, ("sequentialTest", "unacceptableRate"), "acceptableRate"),
        ({"count": 3}, ("count",), "with a count of 3"),
        ({"consecutive_success_limit": 5}, ("consecutiveSuccessLimit",), "takes all its measurements"),
        ({"comparison": Comparison()}, ("sequentialTest",), "judges one revision"),
        ({"provider": "job"}, ("sequentialTest",), "does not return counts"),
        ({"provider": "prometheus", "query": {"query": "up"}}, ("sequentialTest",), "needs the numbers"),
        ({"provider": "scrape", "query": {"series": {"errors": {}}}}, ("sequentialTest",), "needs the numbers"),
    ],
)
def test_an_invalid_sequential_test_is_rejected(changes, path, message):
    (problem,) = metric_problems(evolve(ERRORS, **changes))
    assert problem.path == path
    assert message in problem.message


def test_named_queries_for_errors_and_requests_are_valid():
    assert not metric_problems(
        evolve(ERRORS, provider="prometheus", query={"queries": {"errors": "a", "requests": "b"}})
    )

"""Which inconclusive analyses end in a rollback, and which keep waiting for an operator."""

from __future__ import annotations

import math

import pytest
from attrs import evolve

from bluegreen.core.analysis.gate import AnalysisGate
from bluegreen.core.gates import Answer, CannotSay, No, Release, Stage, WaitUntil, Yes
from bluegreen.core.record import Approval, PauseReason
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import Analysis, Comparison, OnFailure, OnNoData, SequentialTest
from tests.support.measuring import F, I, N, S, analysis, at, begun, ended, metric
from tests.support.slow_verdicts import Seen
from tests.support.worlds import START, V1, V2, rollout

RELEASE = Release(evolve(rollout(), progress_deadline_seconds=100), V2, V1, 1, START)
NAN = Seen([math.nan])
UNCONDITIONAL = {"success_condition": "", "failure_condition": ""}
GUARDED = {"success_condition": "len(result) == 0 || result[0] >= 0.9", "failure_condition": ""}
NEEDS_DATA = {
    "success_condition": "len(result) > 0 && result[0] >= 0.9",
    "failure_condition": "len(result) > 0 && result[0] <= 0.1",
}
SKIPS = {"on_no_data": OnNoData.SKIP}
NOT_STARTED = Seen({"succeeded": False, "failed": False, "name": "smoke", "why": "ImagePullBackOff"})

WITHOUT_DATA = {
    "never any data": (metric(), [N] * 5),
    "data that stops": (metric(count=3), [S, *[N] * 5]),
    "onNoData is inconclusive": (metric(on_no_data=OnNoData.INCONCLUSIVE), [N]),
    "an empty result meets neither condition": (metric(**NEEDS_DATA), [N]),
    "NaN meets neither condition": (metric(), [NAN]),
    "NaN passes by accident": (metric(success_condition=""), [NAN]),
    "infinity": (metric(), [Seen([math.inf])]),
    "NaN exceeds the limit": (metric(count=3, inconclusive_limit=1), [I, NAN]),
    "only NaN within the limit": (metric(count=2, inconclusive_limit=2, min_samples=0), [NAN, NAN]),
    "too few samples": (metric(count=3, min_samples=2, **SKIPS), [N, N, S]),
    "data stops before a success": (metric(count=2, inconclusive_limit=1, **SKIPS), [I, N]),
    "the only success has no data": (metric(count=2, failure_limit=1, **GUARDED), [N, F]),
    "NaN breaks a series": (
        metric(count=4, failure_limit=1, inconclusive_limit=1, consecutive_success_limit=2),
        [F, S, NAN, S],
    ),
    "a gap that is no longer stored": (metric(count=2, consecutive_success_limit=2, retention=1, **SKIPS), [N, S]),
    "too few requests": (
        metric(count=4, sequential_test=SequentialTest(0.01, 0.05), **UNCONDITIONAL),
        [Seen({"errors": 0, "requests": 1})] * 4,
    ),
    "too few values to compare": (metric(comparison=Comparison(), query={"q": "{{revision}}"}, **UNCONDITIONAL), [S]),
    "a Job that could not run": (evolve(metric(**UNCONDITIONAL), provider="job"), [NOT_STARTED]),
}
WITH_DATA = {
    "neither condition": (metric(), [I]),
    "neither condition after a gap": (metric(count=3, min_samples=3, **SKIPS), [N, I]),
    "neither condition within the limit": (metric(count=2, inconclusive_limit=2), [I, I]),
    "series that disagree": (metric(), [Seen([1.0, 0.0])]),
    "a failure breaks a series": (metric(count=4, failure_limit=1, consecutive_success_limit=2, **SKIPS), [N, S, F, S]),
    "a comparison of a query with itself": (metric(comparison=Comparison(), **UNCONDITIONAL), [S]),
}


def inconclusive(wanted: Analysis, *came: list[Seen]) -> AnalysisRun:
    """Return the run after these results of each metric, as if it had ended at second 10."""
    sides = ("", "/preview", "/active")
    run = ended(
        wanted, {one.name + side: seen for one, seen in zip(wanted.metrics, came, strict=True) for side in sides}
    )
    assert run.phase is AnalysisPhase.INCONCLUSIVE
    return evolve(run, finished_at=at(10))


def answer(
    wanted: Analysis, run: AnalysisRun, second: float, release: Release = RELEASE, stage: Stage = Stage.POST_PROMOTION
) -> Answer:
    """Return what a gate with this run answers at this second."""
    return AnalysisGate(run.name, stage, wanted).answer(evolve(release, run=run), at(second))


@pytest.mark.parametrize("case", WITHOUT_DATA)
def test_a_live_revision_without_data_fails_at_the_progress_deadline(case: str) -> None:
    one, came = WITHOUT_DATA[case]
    run = inconclusive(analysis(one), came)
    waiting = answer(analysis(one), run, 109)
    assert isinstance(waiting, WaitUntil)
    assert (waiting.when, waiting.pause) == (at(110), PauseReason.INCONCLUSIVE)
    assert f"{at(110):%H:%M:%S}" in waiting.reason
    assert isinstance(answer(analysis(one), run, 110), No)


@pytest.mark.parametrize("case", WITH_DATA)
def test_a_pause_with_another_cause_has_no_time_limit(case: str) -> None:
    one, came = WITH_DATA[case]
    assert isinstance(answer(analysis(one), inconclusive(analysis(one), came), 10_000), CannotSay)


def test_one_metric_without_data_is_enough_unless_it_is_a_dry_run_or_unfinished() -> None:
    for other, expected in ((metric("b"), No), (metric("b", dry_run=True), CannotSay)):
        wanted = analysis(metric("a"), other)
        assert isinstance(answer(wanted, inconclusive(wanted, [I], [NAN]), 110), expected)
    wanted = analysis(metric("a"), metric("b"))
    assert isinstance(answer(wanted, inconclusive(wanted, [I], [N]), 110), CannotSay)


def test_a_run_that_an_operator_terminated_has_no_time_limit() -> None:
    for run in (begun(analysis()), ended(analysis(), {metric().name: [N]})):
        assert isinstance(answer(analysis(), run.ended(at(10), "terminated"), 10_000), CannotSay)


def test_there_is_no_time_limit_where_a_failure_would_move_no_traffic() -> None:
    run = inconclusive(analysis(), [NAN])
    freezing = evolve(RELEASE.rollout, policy=evolve(RELEASE.rollout.policy, on_failure=OnFailure.FREEZE))
    assert isinstance(answer(analysis(), run, 10_000, stage=Stage.PRE_PROMOTION), CannotSay)
    assert isinstance(answer(analysis(), run, 10_000, evolve(RELEASE, rollout=freezing)), CannotSay)
    assert isinstance(answer(analysis(), run, 10_000, evolve(RELEASE, stable=None)), CannotSay)


def test_an_approval_counts_even_at_the_deadline() -> None:
    approved = evolve(RELEASE, approval=Approval("pre", V2, 1, "ann", START))
    assert isinstance(answer(analysis(), inconclusive(analysis(), [NAN]), 110, approved), Yes)

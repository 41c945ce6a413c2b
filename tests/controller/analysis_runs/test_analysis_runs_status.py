"""A run's results in an AnalysisRun's status: what Argo's clients read, and all that is known after a restart."""

from __future__ import annotations

from typing import Any

import pytest
from attrs import evolve
from hypothesis import example, given

from bluegreen.controller.analysis_runs.status import run_from_status, run_status
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import Analysis, Metric
from tests.support import any_analysis
from tests.support.measuring import E, F, N, S, analysis, at, begun, ended, measured, metric
from tests.support.slow_verdicts import Seen

NOW = at(10_000)


def stored(run: AnalysisRun, wanted: Analysis, before: Any = None) -> dict[str, Any]:
    """The object in whose status the run is."""
    return {"metadata": {"name": run.name}, "status": run_status(run, (before or {}).get("status") or {}, wanted)}


def test_a_run_looks_as_argos_controller_leaves_it() -> None:
    wanted = analysis(metric(count=2), metric("latency", count=9, dry_run=True))
    run = ended(wanted, {"success-rate": [S, E, F], "latency": [S]})
    first, second = run.metrics[0].measurements[0], run.metrics[0].measurements[1]
    status = run_status(run, {}, wanted)
    rate, latency = status.pop("metricResults")
    assert status == {
        "phase": "Failed",
        "message": run.message,
        "startedAt": "2026-01-01T12:00:00Z",
        "completedAt": "2026-01-01T12:00:11Z",
        "runSummary": {"count": 1, "failed": 1},
        "dryRunSummary": {"count": 1, "inconclusive": 1},
    }
    counts = {"count": 2, "successful": 1, "failed": 1, "error": 1}
    assert counts.items() <= rate.items()
    assert (rate["name"], rate["phase"], latency["phase"], latency["dryRun"]) == (
        "success-rate",
        "Failed",
        "Inconclusive",
        True,
    )
    assert rate["measurements"][0] == {
        "phase": "Successful",
        "startedAt": "2026-01-01T12:00:00Z",
        "finishedAt": "2026-01-01T12:00:00Z",
        "value": "[1.0]",
        "message": first.why,
    }
    assert (rate["measurements"][1]["message"], "value" in rate["measurements"][1]) == (second.why, False)


def test_what_a_run_has_not_finished_when_it_is_ended_is_no_success() -> None:
    run = ended(analysis(metric(count=3)), {"success-rate": [S]}).ended(at(5), "terminated")
    status = run_status(run, {})
    assert (status["phase"], status["metricResults"][0]["phase"]) == ("Inconclusive", "Inconclusive")
    assert status["runSummary"] == {"count": 1, "inconclusive": 1}


def test_measurements_that_the_record_has_no_more_stay_in_the_object() -> None:
    wanted = analysis(metric(count=5, retention=3))
    steps = [one.run for one in measured(wanted, {"success-rate": [S, S, S, S, S]})]
    before = run_status(steps[3], {}, wanted)
    newest = evolve(steps[4].metrics[0], measurements=steps[4].metrics[0].measurements[-1:])
    after = run_status(steps[4], before, wanted)
    for told in (after, run_status(evolve(steps[4], metrics=(newest,)), before, wanted)):
        times = [one["startedAt"][-3:-1] for one in told["metricResults"][0]["measurements"]]
        assert times == ["02", "03", "04"]
    bare = evolve(steps[4], metrics=(evolve(newest, measurements=()),))
    assert run_status(bare, after) == after, "what is over is not written again"


GUARDED = "len(result) == 0 || result[0] >= 0.9"


@given(any_analysis.metrics(), any_analysis.series(1))
@example(metric(count=2, failure_limit=1, success_condition=GUARDED, failure_condition=""), [N, F])
def test_a_run_that_is_known_by_its_status_alone_goes_on_as_if_nothing_had_happened(
    one: Metric, came: list[Seen]
) -> None:
    wanted = Analysis((one,))
    whole = ended(wanted, {one.name: came})
    run, body = begun(wanted), dict[str, Any]()
    for _ in range(len(came) + 1):
        step = next(iter(measured(wanted, {one.name: came}, begin=run)), None)
        if step is None:
            break
        body = stored(step.run, wanted, body)
        run = run_from_status(body, NOW)
        if step.run.phase.is_terminal:
            break
    assert body["status"] == run_status(whole, {}, wanted) if whole.metrics[0].taken else not body


def test_a_run_that_argos_controller_began_goes_on() -> None:
    result: dict[str, Any] = {"name": "up", "phase": "Running", "count": 2, "successful": 2, "consecutiveSuccess": 2}
    times = {"startedAt": "2026-01-01T12:00:00Z", "finishedAt": "2026-01-01T12:00:01Z"}
    begun = {"phase": "Running", "startedAt": "2026-01-01T12:00:02Z"}
    result["measurements"] = [{"phase": "Successful", "value": "[1]", **times}, begun]
    status = {"phase": "Running", "startedAt": "2026-01-01T12:00:00Z", "metricResults": [result]}
    run = run_from_status({"metadata": {"name": "now"}, "status": status}, NOW)
    (up,) = run.metrics
    assert (run.started_at, run.phase) == (at(0), AnalysisPhase.RUNNING)
    assert (up.taken, up.samples, up.passed, up.last_finished_at) == (2, 2, 2, at(1))
    assert run_status(run, status)["metricResults"][0]["measurements"] == result["measurements"][:1]


@pytest.mark.parametrize("status", [None, {}, {"phase": ""}, {"phase": "Pending"}])
def test_a_run_of_which_nothing_is_told_begins_now(status: Any) -> None:
    assert run_from_status({"metadata": {"name": "now"}, "status": status}, NOW) == AnalysisRun("now", "", 0, NOW)  # type: ignore[arg-type]

"""Which finished AnalysisRuns are deleted: by the history limits, and by their TTL."""

from __future__ import annotations

from typing import Any

import pytest

from bluegreen.controller.analysis_runs.sync import beyond_history
from bluegreen.controller.reconcilers.analysis_run import ttl_left_s
from tests.support.measuring import at
from tests.support.worlds import rollout


def over(name: str, phase: str, second: int, revision: str = "one", **spec: Any) -> dict[str, Any]:
    """A run that began then, and was over ten seconds later."""
    born = f"2026-01-01T12:00:{second:02}Z"
    labels = {"rollouts-pod-template-hash": revision}
    status = {"phase": phase, "completedAt": f"2026-01-01T12:00:{second + 10:02}Z"}
    return {"metadata": {"name": name, "creationTimestamp": born, "labels": labels}, "spec": spec, "status": status}


def test_the_newest_stay_of_those_that_were_successful_and_of_the_others() -> None:
    limited = rollout(successful_run_history_limit=1, unsuccessful_run_history_limit=2)
    good = [over(f"good-{second}", "Successful", second) for second in (3, 1, 2)]
    bad = [over(f"{one}-{second}", one, second) for second, one in enumerate(("Failed", "Error", "Inconclusive"))]
    gone = [one["metadata"]["name"] for one in beyond_history(limited, good + bad, {"one"})]
    assert sorted(gone) == ["Failed-0", "good-1", "good-2"]


def test_runs_go_with_their_revision() -> None:
    runs = [over("here", "Successful", 1), over("gone", "Successful", 2, "two")]
    assert [one["metadata"]["name"] for one in beyond_history(rollout(), runs, {"one"})] == ["gone"]


AFTER = {"secondsAfterCompletion": 10, "secondsAfterSuccess": 20, "secondsAfterFailure": 30}


@pytest.mark.parametrize(
    ("phase", "strategy", "left_s"),
    [
        ("Successful", AFTER, 15),
        ("Failed", AFTER, 25),
        ("Error", AFTER, 5),
        ("Inconclusive", AFTER, 5),
        ("Successful", {"secondsAfterCompletion": 0}, -5),
        ("Successful", {"secondsAfterFailure": 30}, None),
        ("Successful", None, None),
    ],
)
def test_a_run_is_deleted_when_its_ttl_strategy_says_so(phase: str, strategy: Any, left_s: float | None) -> None:
    assert ttl_left_s(over("run", phase, 0, ttlStrategy=strategy), at(15)) == left_s

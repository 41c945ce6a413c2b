"""Verify a rollout policy by simulating many releases and reporting on their outcomes.

    report = verify(load_path("shop.yaml"), Assumptions.of("detect=2m"))
    assert not report.of(Verdict.FAULT), report

`verify` simulates each `Scenario` under the same `Assumptions` and reduces its trace to a `ReleaseOutcome`. The results
(`Evidence`) are used to answer fixed questions, such as "Can a release get stuck?". The answers form the `Report`. No
external system is called. The same rollout and assumptions always give the same answers. A duration in an answer is the
worst case among the simulated scenarios, and the answer names that scenario.

See `questions` (grouped by subject), `families` (the scenarios), `scenario`, `declaration` (facts that
need no simulation), `assumed_metrics` (what metrics measure), `report` and `verify`.
"""

from __future__ import annotations

from bluegreen.testing.verification.assumed_metrics import MetricValues
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.report import Answer, ExampleScenario, Report, Verdict
from bluegreen.testing.verification.scenario import Scenario
from bluegreen.testing.verification.verify import scenario, verify

__all__ = [
    "Answer",
    "Assumptions",
    "ExampleScenario",
    "MetricValues",
    "Report",
    "Scenario",
    "Verdict",
    "scenario",
    "verify",
]

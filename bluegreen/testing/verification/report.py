"""The report that `bluegreen verify` produces, and the simulation results that its findings are based on."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import cached_property

from attrs import asdict, field, frozen

from bluegreen.core.spec import JSON, Rollout
from bluegreen.core.units import plural
from bluegreen.testing.verification.assumed_metrics import AssumedMetric, MetricValues, assumed_metrics
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario

FROM_MANIFEST = "the manifest"
"""The evidence that a finding cites (`Answer.rests_on`) if it follows from the manifest without any simulation."""

# The `question` strings identify the questions in JSON output and must not change. These have a clearer heading.
_TITLES = {
    "Can it get stuck?": "Can a release get stuck?",
    "Can it promote with no data?": "Can a revision be promoted without metric data?",
    "Can it promote a build that its metrics call bad?": "Can a revision with bad metrics be promoted?",
    "How long can a bad build keep live traffic?": "How long can a bad revision keep live traffic?",
    "How long does the way back take?": "How long does a rollback take?",
    "Is what the way back needs retained?": "Is the previous revision kept long enough for a rollback?",
    "Does the preview carry the load that it is checked with?": "Can the preview handle its load test?",
    "How long can layers differ?": "How long can routers point to different revisions?",
}
_METRIC_KEYS = {
    "name": "metric",
    "analysis": "analysis",
    "good": "good",
    "bad": "bad",
    "goodGiven": "good_given",
    "badGiven": "bad_given",
}
"""The attributes of `MetricValues`, by their JSON keys."""


class Verdict(StrEnum):
    """The severity of a finding in a verification report.

    FAULT is a defect in the rollout policy. WARNING is risky behavior that may be intentional. OK is no problem.
    """

    FAULT = "fault"
    WARNING = "warning"
    OK = "ok"


@frozen
class ExampleScenario:
    """A simulated release that a verification report shows as an example of a finding.

    `name` identifies the scenario, `story` describes it in words, and `course` lists the phases that the release went
    through.
    """

    name: str
    story: str
    course: str


@frozen
class Answer:
    """One finding in a verification report: the answer to a question such as "Can a release get stuck?".

    `says` is the finding in prose, and `rests_on` names the evidence for it. `remedy` is the suggested change, if there
    is one. `shown` is a scenario that demonstrates the finding. `fault` is a short id for the problem, such as
    `no-way-back`, that is stable across versions of bluegreen. It is empty if there is no problem.
    """

    question: str
    verdict: Verdict
    says: str
    rests_on: str
    fault: str = ""
    remedy: str = ""
    shown: ExampleScenario | None = None

    @property
    def title(self) -> str:
        """The heading to display for this finding.

        Its wording may change, so scripts should identify a finding by its `question` or `fault` field instead.
        """
        return _TITLES.get(self.question, self.question)


@frozen
class Report:
    """The result of verifying one rollout's policy: a list of findings (`answers`), most severe first.

    `scenarios` is the number of simulated scenarios, and `took_s` is how long they took, in seconds. `metrics` has the
    good and the bad value that were simulated for each metric.
    """

    rollout: str
    assumptions: Assumptions
    answers: tuple[Answer, ...]
    scenarios: int
    took_s: float
    metrics: tuple[MetricValues, ...] = field(default=(), hash=False)

    def of(self, verdict: Verdict) -> list[Answer]:
        """Return the report's findings that have this severity: FAULT, WARNING or OK."""
        return [answer for answer in self.answers if answer.verdict is verdict]

    @property
    def worst(self) -> Verdict:
        """The highest severity among the report's findings: FAULT, WARNING or OK."""
        return next((verdict for verdict in Verdict if self.of(verdict)), Verdict.OK)

    def data(self) -> dict[str, JSON]:
        """Return the report as JSON-compatible data."""
        return {
            "rollout": self.rollout,
            "verdict": str(self.worst),
            "scenarios": self.scenarios,
            "seconds": round(self.took_s, 1),
            "assumptions": {name: value for name, value, _ in self.assumptions.rows()},
            "metrics": [{key: getattr(values, name) for key, name in _METRIC_KEYS.items()} for values in self.metrics],
            "answers": [_answer_to_json(answer) for answer in self.answers],
        }

    @staticmethod
    def from_data(data: dict[str, JSON]) -> Report:
        """Build a report from the output of `data()`, for example after loading it from a JSON document."""
        assumed = [f"{name}={value}" for name, value in data["assumptions"].items() if value != "unknown"]
        answers = tuple(_answer_from_json(answer) for answer in data["answers"])
        metrics = tuple(
            MetricValues(**{name: entry[key] for key, name in _METRIC_KEYS.items()})
            for entry in data.get("metrics", ())
        )
        good = {values.metric: values.good for values in metrics if values.good_given}
        bad = {values.metric: values.bad for values in metrics if values.bad_given}
        assumptions = Assumptions.of(*assumed, good=good, bad=bad)
        return Report(data["rollout"], assumptions, answers, data["scenarios"], data["seconds"], metrics)


def _answer_to_json(answer: Answer) -> dict[str, JSON]:
    return {
        "question": answer.question,
        "verdict": str(answer.verdict),
        "fault": answer.fault,
        "says": answer.says,
        "restsOn": answer.rests_on,
        "remedy": answer.remedy,
        "scenario": asdict(answer.shown) if answer.shown else None,
    }


def _answer_from_json(data: dict[str, JSON]) -> Answer:
    shown = ExampleScenario(**data["scenario"]) if data["scenario"] else None
    verdict = Verdict(data["verdict"])
    return Answer(data["question"], verdict, data["says"], data["restsOn"], data["fault"], data["remedy"], shown)


# The inputs and helpers for building answers.


@frozen
class ScenarioResult:
    """A verification scenario, paired with a summary of what happened when it was simulated."""

    scenario: Scenario
    outcome: ReleaseOutcome


@frozen
class Evidence:
    """The results of all scenarios simulated for one rollout, keyed by scenario name."""

    rollout: Rollout
    assumptions: Assumptions
    results: Mapping[str, ScenarioResult]

    def get(self, name: str) -> ScenarioResult | None:
        """Return the result of the named scenario, or None if the scenario does not apply to this rollout."""
        return self.results.get(name)

    def starting_with(self, prefix: str) -> list[ScenarioResult]:
        """Return the results whose scenario names start with `prefix`, in the order they were simulated."""
        return [result for name, result in self.results.items() if name.startswith(prefix)]

    @cached_property
    def metrics(self) -> list[AssumedMetric]:
        """The rollout's metrics, with the results that they have for a good and for a bad revision."""
        return assumed_metrics(self.rollout, self.assumptions)

    @property
    def deciding(self) -> list[AssumedMetric]:
        """The metrics that can fail a release, that is, all except those marked `dryRun`."""
        return [assumed for assumed in self.metrics if not assumed.metric.dry_run]

    @property
    def good(self) -> ReleaseOutcome:
        """The result of the baseline scenario, in which a healthy application version is released and nothing fails."""
        return self.results["good"].outcome


@frozen
class AnswerBuilder:
    """Creates the findings for one question of the verification report, such as "Can a release get stuck?".

    `rests_on` says what the findings are based on, such as "the manifest". Each finding can override it.
    """

    question: str
    rests_on: str = ""

    def fault(
        self, name: str, message: str, remedy: str, shown: ScenarioResult | None = None, rests_on: str = ""
    ) -> Answer:
        """Return a finding with the severity FAULT, for a defect in the rollout policy.

        `name` is the stable id of the problem, such as `no-way-back`. `shown` is a simulation that demonstrates it, and
        `rests_on` describes the evidence.
        """
        return self._answer(Verdict.FAULT, message, rests_on, name, remedy, shown)

    def warning(
        self, name: str, message: str, remedy: str = "", shown: ScenarioResult | None = None, rests_on: str = ""
    ) -> Answer:
        """Return a finding with the severity WARNING, for risky behavior that may be intentional.

        `name` is the stable id of the problem. `shown` is a simulation that demonstrates it, and `rests_on` describes
        the evidence.
        """
        return self._answer(Verdict.WARNING, message, rests_on, name, remedy, shown)

    def fine(self, message: str, shown: ScenarioResult | None = None, rests_on: str = "") -> Answer:
        """Return a finding with the severity OK, which reports that there is no problem.

        `shown` is a simulation that demonstrates the finding, and `rests_on` describes the evidence.
        """
        return self._answer(Verdict.OK, message, rests_on, "", "", shown)

    def _answer(
        self, verdict: Verdict, message: str, rests_on: str, fault: str, remedy: str, result: ScenarioResult | None
    ) -> Answer:
        rests_on = rests_on or self.rests_on or ("one simulation" if result else FROM_MANIFEST)
        shown = None
        if result:
            story = f"the new revision {result.scenario.story}"
            shown = ExampleScenario(result.scenario.name, story, result.outcome.course)
        return Answer(self.question, verdict, message, rests_on, fault, remedy, shown)


def describe_evidence(results: list[ScenarioResult]) -> str:
    """Describe the simulations that a finding is based on, for example `2 simulations (no-data, nan)`.

    The scenario names are omitted if there are more than six.
    """
    names = ", ".join(result.scenario.name for result in results)
    return plural(len(results), "simulation") + (f" ({names})" if len(results) <= 6 else "")


def worst_of(results: list[ScenarioResult], seconds: Callable[[ScenarioResult], float]) -> ScenarioResult | None:
    """Return the simulation result for which the duration `seconds(result)` is longest, or None if there are none.

    In a tie, the earliest result in the list wins.
    """
    return max(results, key=seconds, default=None)

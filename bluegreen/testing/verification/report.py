"""The report of a verification: answers to questions, each made of simulated scenarios and with one that shows it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import StrEnum

from attrs import asdict, frozen

from bluegreen.core.spec import JSON, Rollout
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.phrases import counted
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario


class Verdict(StrEnum):
    """How bad an answer is. FAULT: the policy does not do what it is there for. WARNING: it may be meant so."""

    FAULT = "fault"
    WARNING = "warning"
    OK = "ok"


@frozen
class ExampleScenario:
    """The scenario that shows an answer: its name, what happens in it, and how the release went (a line)."""

    name: str
    story: str
    course: str


@frozen
class Answer:
    """One answer. `says` is a sentence; `rests_on` is how it is known; `remedy` is what to write instead, if anything.

    `fault` is a short name for what is wrong (`no-way-back`), the same in every version; empty where nothing is.
    """

    question: str
    verdict: Verdict
    says: str
    rests_on: str
    fault: str = ""
    remedy: str = ""
    shown: ExampleScenario | None = None


@frozen
class Report:
    """All answers about one rollout, the worst first. `scenarios` is how many were simulated, in `took_s` seconds."""

    rollout: str
    assumptions: Assumptions
    answers: tuple[Answer, ...]
    scenarios: int
    took_s: float

    def of(self, verdict: Verdict) -> list[Answer]:
        """The answers of this verdict."""
        return [one for one in self.answers if one.verdict is verdict]

    @property
    def worst(self) -> Verdict:
        """The verdict of the worst answer."""
        return next((one for one in Verdict if self.of(one)), Verdict.OK)

    def data(self) -> dict[str, JSON]:
        """The whole of it as plain JSON."""
        return {
            "rollout": self.rollout,
            "verdict": str(self.worst),
            "scenarios": self.scenarios,
            "seconds": round(self.took_s, 1),
            "assumptions": {name: value for name, value, _ in self.assumptions.rows()},
            "answers": [_answer(one) for one in self.answers],
        }

    @staticmethod
    def from_data(data: dict[str, JSON]) -> Report:
        """The report that `data` was made of (a JSON document's, say)."""
        assumed = [f"{name}={value}" for name, value in data["assumptions"].items() if value != "unknown"]
        answers = tuple(_read(one) for one in data["answers"])
        return Report(data["rollout"], Assumptions.of(*assumed), answers, data["scenarios"], data["seconds"])


def _answer(one: Answer) -> dict[str, JSON]:
    return {
        "question": one.question,
        "verdict": str(one.verdict),
        "fault": one.fault,
        "says": one.says,
        "restsOn": one.rests_on,
        "remedy": one.remedy,
        "scenario": asdict(one.shown) if one.shown else None,
    }


def _read(data: dict[str, JSON]) -> Answer:
    shown = ExampleScenario(**data["scenario"]) if data["scenario"] else None
    verdict = Verdict(data["verdict"])
    return Answer(data["question"], verdict, data["says"], data["restsOn"], data["fault"], data["remedy"], shown)


# What answers are made of.


@frozen
class ScenarioResult:
    """A scenario, and its outcome."""

    scenario: Scenario
    outcome: ReleaseOutcome


@frozen
class Evidence:
    """The results of all scenarios that were tried with one rollout, by their names."""

    rollout: Rollout
    assumptions: Assumptions
    results: Mapping[str, ScenarioResult]

    def get(self, name: str) -> ScenarioResult | None:
        """One result; None where the scenario has no meaning for this rollout."""
        return self.results.get(name)

    def starting_with(self, prefix: str) -> list[ScenarioResult]:
        """Those whose names begin so, in the order in which they were tried."""
        return [one for name, one in self.results.items() if name.startswith(prefix)]

    @property
    def good(self) -> ReleaseOutcome:
        """How a good release goes."""
        return self.results["good"].outcome


@frozen
class AnswerBuilder:
    """Makes the answers to one question. `rests_on` is for those that name nothing else."""

    question: str
    rests_on: str = ""

    def fault(
        self, name: str, says: str, remedy: str, shown: ScenarioResult | None = None, rests_on: str = ""
    ) -> Answer:
        """Something is wrong; `name` is what the fault is called."""
        return self._answer(Verdict.FAULT, says, rests_on, name, remedy, shown)

    def warning(
        self, name: str, says: str, remedy: str = "", shown: ScenarioResult | None = None, rests_on: str = ""
    ) -> Answer:
        """Something may not be meant so."""
        return self._answer(Verdict.WARNING, says, rests_on, name, remedy, shown)

    def fine(self, says: str, shown: ScenarioResult | None = None, rests_on: str = "") -> Answer:
        """Nothing is wrong."""
        return self._answer(Verdict.OK, says, rests_on, "", "", shown)

    def _answer(
        self, verdict: Verdict, says: str, rests_on: str, fault: str, remedy: str, result: ScenarioResult | None
    ) -> Answer:
        rests_on = rests_on or self.rests_on or ("one simulation" if result else "the declaration")
        shown = None
        if result:
            story = f"the new build {result.scenario.story}"
            shown = ExampleScenario(result.scenario.name, story, result.outcome.course)
        return Answer(self.question, verdict, says, rests_on, fault, remedy, shown)


def tried_text(tried: list[ScenarioResult]) -> str:
    """What an answer rests on that is a maximum, or an absence, over scenarios."""
    names = ", ".join(one.scenario.name for one in tried)
    return counted(len(tried), "simulation") + (f" ({names})" if len(tried) <= 6 else "")


def worst_of(tried: list[ScenarioResult], seconds: Callable[[ScenarioResult], float]) -> ScenarioResult | None:
    """The one of which this is the most; the first of equals; None of none."""
    return max(tried, key=seconds, default=None)

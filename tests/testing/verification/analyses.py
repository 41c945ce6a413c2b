"""Small rollouts with chosen metrics, and the findings of `verify` from only the scenarios that a test needs."""

from collections.abc import Iterable

from attrs import evolve

from bluegreen.core.spec import Analysis, Metric, Rollout, SequentialTest
from bluegreen.testing.verification import Answer, Assumptions, Verdict
from bluegreen.testing.verification.declaration import fitting
from bluegreen.testing.verification.families import FirstFamily, SecondFamily
from bluegreen.testing.verification.questions import QUESTIONS
from bluegreen.testing.verification.report import Evidence, ScenarioResult
from tests.testing.verification.support import rollout_of

SOUND = rollout_of("sound")
SILENT = ("no-data", "nan", "errors", "no-data-when-live")


def metric(provider: str, success: str = "", name: str = "check", **fields: object) -> Metric:
    """Return a metric that is measured every ten seconds."""
    return Metric(name, provider, success_condition=success, **{"interval_seconds": 10, "count": 1, **fields})


JOB = metric("job", "result.succeeded", "smoke", failure_condition="result.failed")
ERRORS = metric("prometheus", "result[0] < 0.05", "errors")
COUNTS = {"queries": {"errors": "failed_requests", "requests": "all_requests"}}
SEQUENTIAL = metric("prometheus", name="errors", query=COUNTS, count=5, sequential_test=SequentialTest(0.01, 0.05))


def rollout_with(before: Iterable[Metric] = (), after: Iterable[Metric] = (), **strategy: object) -> Rollout:
    """Return a sound rollout with these metrics before and after the promotion, and other fields of its strategy."""
    analyses = {
        "pre_promotion_analysis": Analysis(tuple(before)) if before else None,
        "post_promotion_analysis": Analysis(tuple(after)) if after else None,
    }
    return evolve(SOUND, strategy=evolve(SOUND.strategy, **{"scale_down_delay_seconds": 30, **analyses, **strategy}))


def findings(rollout: Rollout, *names: str, assumptions: Assumptions | None = None) -> list[Answer]:
    """Return the faults and warnings from a good release, a bad one, and those named scenarios that apply."""
    assumed = fitting(rollout, assumptions or Assumptions())
    known = {scenario.name: scenario for scenario in FirstFamily(rollout, assumed).scenarios()}
    good = known["good"].seen(rollout, assumed)
    if good.live_at_s is not None:
        second = SecondFamily(rollout, assumed, good, good.live_at_s)
        known |= {scenario.name: scenario for scenario in second.scenarios()}
    results = {"good": ScenarioResult(known["good"], good)}
    for name in ("bad-from-the-start", *names):
        if name in known:
            results[name] = ScenarioResult(known[name], known[name].seen(rollout, assumed))
    evidence = Evidence(rollout, assumed, results)
    return [answer for question in QUESTIONS for answer in question(evidence) if answer.verdict is not Verdict.OK]


def faults(answers: list[Answer]) -> list[str]:
    """Return the IDs of the faults."""
    return [answer.fault for answer in answers if answer.verdict is Verdict.FAULT]


def only(answers: list[Answer], finding: str) -> Answer:
    """Return the finding with this ID, which must occur once."""
    (answer,) = (answer for answer in answers if answer.fault == finding)
    return answer

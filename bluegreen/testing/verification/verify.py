"""Simulate every scenario for a rollout and build the verification report."""

from __future__ import annotations

import multiprocessing
import re
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import Executor, ProcessPoolExecutor
from contextlib import contextmanager, suppress

from bluegreen.core.spec import Rollout
from bluegreen.core.units import UnitError, duration_s
from bluegreen.testing.verification.assumed_metrics import assumed_metrics
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.declaration import fitting
from bluegreen.testing.verification.families import FirstFamily, SecondFamily
from bluegreen.testing.verification.questions import QUESTIONS
from bluegreen.testing.verification.questions.progress import no_replicas_answer
from bluegreen.testing.verification.questions.traffic import rolled_back, turned_bad
from bluegreen.testing.verification.report import Evidence, Report, ScenarioResult, Verdict
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario

Progress = Callable[[int, int, str], None]
"""A callback that runs after each scenario.

It receives the number of finished scenarios, the total known so far, and the name of the last scenario. An exception
from the callback stops the verification.
"""

_REFINEMENT_STEPS = 4
"""How many extra scenarios each round simulates, to narrow down how late a failure can start and still be detected."""


def verify(
    rollout: Rollout, assumptions: Assumptions | None = None, *, processes: int = 1, progress: Progress | None = None
) -> Report:
    """Simulate releases of a rollout under many failures, and return a report on the weaknesses of its policy.

    The scenarios include faulty application versions, slow manual promotions and outages. `assumptions` supplies the
    timings that the manifest does not state, and what metrics measure for a good and for a bad revision. Thresholds are
    checked only against those values. `progress` is called after each scenario.

    A few dozen releases are simulated, using up to `processes` processes. No external system is called. The same
    rollout and assumptions always give the same answers, except that release windows are checked from the current time
    unless `begins` is assumed. A rollout with zero replicas is not simulated, and is reported on from its spec alone.

    Raises `ValueError` if a good or bad value fits no metric, or if the simulated rollout does not become Healthy with
    its current pod template.
    """
    began_s = time.monotonic()
    assumed = fitting(rollout, assumptions or Assumptions())
    metrics = tuple(metric.values for metric in assumed_metrics(rollout, assumed))
    if not rollout.replicas:
        return Report(rollout.name, assumed, (no_replicas_answer(),), 0, time.monotonic() - began_s, metrics)
    with _executor(rollout, processes) as executor:
        evidence = _Simulations(rollout, assumed, executor, progress or (lambda done, total, name: None)).run()
    unsorted = [answer for question in QUESTIONS for answer in question(evidence)]
    answers = tuple(sorted(dict.fromkeys(unsorted), key=lambda answer: list(Verdict).index(answer.verdict)))
    return Report(rollout.name, assumed, answers, len(evidence.results), time.monotonic() - began_s, metrics)


def scenarios(rollout: Rollout, assumptions: Assumptions | None = None) -> dict[str, Scenario]:
    """Return the test scenarios that `verify` simulates for a rollout, by name. Each can be simulated on its own.

    This is the initial set only. Based on their results, `verify` generates further scenarios to find how late a
    failure can start and still be detected.
    """
    assumed = fitting(rollout, assumptions or Assumptions())
    first = list(FirstFamily(rollout, assumed).scenarios())
    return {
        candidate.name: candidate
        for candidate in (*first, *_second_family(rollout, assumed, first[0].seen(rollout, assumed)))
    }


def _second_family(rollout: Rollout, assumptions: Assumptions, good: ReleaseOutcome) -> list[Scenario]:
    if good.live_at_s is None:
        return []
    return list(SecondFamily(rollout, assumptions, good, good.live_at_s).scenarios())


def scenario(rollout: Rollout, name: str, assumptions: Assumptions | None = None) -> Scenario:
    """Return the verification scenario with this name.

    A name of the form `bad-after-97s` works with any duration. In that scenario, the new revision's metrics turn bad
    that long after it gets live traffic.

    Raises `ValueError` if the rollout has no such scenario.
    """
    assumed = fitting(rollout, assumptions or Assumptions())
    if match := re.fullmatch(r"bad-after-([0-9hms.]+)", name):
        with suppress(UnitError):
            return FirstFamily(rollout, assumed).bad_live(duration_s(match[1]))
    known = scenarios(rollout, assumed)
    if name not in known:
        raise ValueError(f"unknown scenario {name!r} for this rollout; choose from: {', '.join(known)}")
    return known[name]


@contextmanager
def _executor(rollout: Rollout, processes: int) -> Generator[Executor | None]:
    """Yield a process pool to run simulations in, or None if they must run in the current process.

    The result is None if `processes` is less than 2, or if the rollout has custom gates, which may not be picklable.
    """
    if processes < 2 or rollout.gates:
        yield None
        return
    with ProcessPoolExecutor(processes, multiprocessing.get_context("spawn")) as pool:
        try:
            yield pool
        except BaseException:
            pool.shutdown(wait=False, cancel_futures=True)
            raise


class _Simulations:
    """Simulates all verification scenarios for one rollout, in batches, and collects the results."""

    def __init__(
        self, rollout: Rollout, assumptions: Assumptions, executor: Executor | None, progress: Progress
    ) -> None:
        self._rollout = rollout
        self._assumptions = assumptions
        self._executor = executor
        self._progress = progress
        self._results: dict[str, ScenarioResult] = {}

    def run(self) -> Evidence:
        """Simulate every scenario and return the results."""
        evidence = Evidence(self._rollout, self._assumptions, self._results)
        self._simulate(list(FirstFamily(self._rollout, self._assumptions).scenarios()))
        self._simulate(_second_family(self._rollout, self._assumptions, evidence.good))
        for _ in range(2):
            self._simulate(self._between(evidence))
        return evidence

    def _between(self, evidence: Evidence) -> list[Scenario]:
        """Return extra scenarios that narrow down how late a failure can start and still be rolled back.

        For example, if a failure that starts 30 s after the traffic switch was detected and one at 120 s was not, the
        new scenarios try several times between those two.
        """
        late = [after_s for after_s, result in turned_bad(evidence) if result.outcome.keeps_traffic]
        before = [after_s for after_s, _ in rolled_back(evidence) if not late or after_s < min(late)]
        if not before or not late or min(late) - max(before) <= 2:
            return []
        low = max(before)
        high = min(late)
        inner = (round(low + (high - low) * part / (_REFINEMENT_STEPS + 1)) for part in range(1, _REFINEMENT_STEPS + 1))
        moments = sorted({float(delay_s) for delay_s in inner if low < delay_s < high})
        return [FirstFamily(self._rollout, self._assumptions).bad_live(delay_s) for delay_s in moments]

    def _simulate(self, family: Sequence[Scenario]) -> None:
        new = [candidate for candidate in family if candidate.name not in self._results]
        total = len(self._results) + len(new)
        for candidate, outcome in zip(new, self._outcomes(new), strict=True):
            self._results[candidate.name] = ScenarioResult(candidate, outcome)
            self._progress(len(self._results), total, candidate.name)

    def _outcomes(self, family: Sequence[Scenario]) -> Iterator[ReleaseOutcome]:
        if self._executor is None:
            yield from (candidate.seen(self._rollout, self._assumptions) for candidate in family)
            return
        futures = [self._executor.submit(candidate.seen, self._rollout, self._assumptions) for candidate in family]
        yield from (future.result() for future in futures)

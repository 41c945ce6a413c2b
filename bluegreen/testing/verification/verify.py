"""`verify`: simulates all scenarios of one rollout, and asks all questions about them."""

from __future__ import annotations

import multiprocessing
import re
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from concurrent.futures import Executor, ProcessPoolExecutor
from contextlib import contextmanager, suppress

from bluegreen.core.spec import Rollout
from bluegreen.manifests import UnitError, duration_s
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.declaration import fitting
from bluegreen.testing.verification.families import FirstFamily, SecondFamily
from bluegreen.testing.verification.questions import QUESTIONS
from bluegreen.testing.verification.questions.progress import with_no_replicas
from bluegreen.testing.verification.questions.traffic import noticed, turned_bad
from bluegreen.testing.verification.report import Evidence, Report, ScenarioResult, Verdict
from bluegreen.testing.verification.scenario import ReleaseOutcome, Scenario

Progress = Callable[[int, int, str], None]
"""Called after each scenario: how many are done, how many there are as far as is known, and the last one's name. What
it raises ends the verification."""

_BETWEEN = 4
"""So many more builds are tried between the last that was noticed and the first that was not, twice."""


def verify(
    rollout: Rollout, assumptions: Assumptions | None = None, *, processes: int = 1, progress: Progress | None = None
) -> Report:
    """What this rollout does when builds are bad, people late and machines away; and whether that is as it should be.

    Simulates some dozens of releases, in so many `processes`, and calls nothing outside.
    The same rollout and assumptions give the same answers. Raises `ValueError` when the declared template itself does
    not become Healthy in a simulation. A rollout that wants no replicas is answered from its declaration alone.
    """
    began_s = time.monotonic()
    assumed = fitting(rollout, assumptions or Assumptions())
    if not rollout.replicas:
        return Report(rollout.name, assumed, (with_no_replicas(),), 0, time.monotonic() - began_s)
    with _executor(rollout, processes) as executor:
        evidence = _Simulations(rollout, assumed, executor, progress or (lambda done, of, name: None)).run()
    found = [answer for question in QUESTIONS for answer in question(evidence)]
    answers = tuple(sorted(found, key=lambda answer: list(Verdict).index(answer.verdict)))
    return Report(rollout.name, assumed, answers, len(evidence.results), time.monotonic() - began_s)


def scenarios(rollout: Rollout, assumptions: Assumptions | None = None) -> dict[str, Scenario]:
    """All that is tried without `verify` knowing yet what is noticed, by name; each can be played by itself."""
    assumed = fitting(rollout, assumptions or Assumptions())
    first = list(FirstFamily(rollout, assumed).scenarios())
    return {one.name: one for one in (*first, *_second(rollout, assumed, first[0].seen(rollout, assumed)))}


def _second(rollout: Rollout, assumptions: Assumptions, good: ReleaseOutcome) -> list[Scenario]:
    if good.live_at_s is None:
        return []
    return list(SecondFamily(rollout, assumptions, good, good.live_at_s).scenarios())


def scenario(rollout: Rollout, name: str, assumptions: Assumptions | None = None) -> Scenario:
    """The scenario of this name; `bad-after-97s` for any time. Raises `ValueError` when there is none."""
    assumed = fitting(rollout, assumptions or Assumptions())
    if found := re.fullmatch(r"bad-after-([0-9hms.]+)", name):
        with suppress(UnitError):
            return FirstFamily(rollout, assumed).bad_live(duration_s(found[1]))
    known = scenarios(rollout, assumed)
    if name not in known:
        raise ValueError(f"there is no scenario {name!r} for this rollout; there are: {', '.join(known)}")
    return known[name]


@contextmanager
def _executor(rollout: Rollout, processes: int) -> Generator[Executor | None]:
    """Other processes, or none: custom gates may not be picklable."""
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
    """The simulations of one rollout, one family after the other."""

    def __init__(
        self, rollout: Rollout, assumptions: Assumptions, executor: Executor | None, progress: Progress
    ) -> None:
        self._rollout = rollout
        self._assumptions = assumptions
        self._executor = executor
        self._progress = progress
        self._results: dict[str, ScenarioResult] = {}

    def run(self) -> Evidence:
        """Everything that there is to try."""
        evidence = Evidence(self._rollout, self._assumptions, self._results)
        self._simulate(list(FirstFamily(self._rollout, self._assumptions).scenarios()))
        self._simulate(_second(self._rollout, self._assumptions, evidence.good))
        for _ in range(2):
            self._simulate(self._between(evidence))
        return evidence

    def _between(self, evidence: Evidence) -> list[Scenario]:
        """Builds that turn bad between the last that was noticed and the first that was not."""
        late = [after_s for after_s, one in turned_bad(evidence) if one.outcome.keeps_traffic]
        before = [after_s for after_s, _ in noticed(evidence) if not late or after_s < min(late)]
        if not before or not late or min(late) - max(before) <= 2:
            return []
        low = max(before)
        high = min(late)
        inner = (round(low + (high - low) * part / (_BETWEEN + 1)) for part in range(1, _BETWEEN + 1))
        moments = sorted({float(one) for one in inner if low < one < high})
        return [FirstFamily(self._rollout, self._assumptions).bad_live(one) for one in moments]

    def _simulate(self, family: Sequence[Scenario]) -> None:
        new = [one for one in family if one.name not in self._results]
        of = len(self._results) + len(new)
        for one, outcome in zip(new, self._outcomes(new), strict=True):
            self._results[one.name] = ScenarioResult(one, outcome)
            self._progress(len(self._results), of, one.name)

    def _outcomes(self, family: Sequence[Scenario]) -> Iterator[ReleaseOutcome]:
        if self._executor is None:
            yield from (one.seen(self._rollout, self._assumptions) for one in family)
            return
        futures = [self._executor.submit(one.seen, self._rollout, self._assumptions) for one in family]
        yield from (one.result() for one in futures)

"""Estimates how often a build with random values is promoted or rolled back.

A full simulation takes too long to repeat a thousand times. So each run executes only the analyses, with the engine's
own analysis code and the timing of a full simulation. The runs are grouped by their verdicts, and the longest run of
each group is simulated in full, which shows how such a release ends. If that simulation reaches other verdicts, for
example because a deadline cut an analysis short, every run is simulated in full.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta

from attrs import define, evolve, field, frozen

from bluegreen.core.actions import Measure
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.run import RunContext, advance
from bluegreen.core.caches import LruDict
from bluegreen.core.json_values import encoded
from bluegreen.core.record import Degraded
from bluegreen.core.runs import AnalysisPhase, AnalysisRun, ResultKind
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Analysis, Rollout
from bluegreen.errors import BackendError
from bluegreen.ports import NoData
from bluegreen.testing.simulator.engine_process import START
from bluegreen.testing.simulator.simulated_providers import SimulatedProviders, analyses_of
from bluegreen.testing.simulator.simulation import simulate_with_providers
from bluegreen.testing.simulator.world_spec import Build, SimulatedWorld
from bluegreen.testing.trace import Trace

type _Verdicts = tuple[tuple[AnalysisPhase, bool], ...]
"""The verdict of each analysis that ran, and whether it lacked data, which changes how the release ends."""


@frozen(repr=False)
class OutcomeRates:
    """How the simulated releases of one build ended. The three shares are fractions of `runs`, and add up to 1.

    - `promoted`: the release completed.
    - `rolled_back`: the release failed, before or after the traffic switch.
    - `paused`: the release waits for an operator, usually because an analysis was inconclusive.
    - `examples`: the trace of one release for each ending that occurred, by the name of its share.

    As text, it has the shares and the timeline of each example, with its measured values.
    """

    runs: int
    promoted: float
    rolled_back: float
    paused: float
    examples: Mapping[str, Trace] = field(eq=False)

    def __repr__(self) -> str:
        shares = f"{self.promoted:.1%} promoted, {self.rolled_back:.1%} rolled back, {self.paused:.1%} paused"
        return f"<{self.runs} releases: {shares}>"

    def __str__(self) -> str:
        # The rarest ending comes last, where it is read first in a terminal.
        endings = sorted(self.examples, key=lambda ending: -getattr(self, ending))
        examples = [f"A release that was {name.replace('_', ' ')}:{self.examples[name]}" for name in endings]
        return "\n\n".join([repr(self).strip("<>"), *examples])


def outcome_rates(rollout: Rollout, world: SimulatedWorld | Build, *, runs: int = 500) -> OutcomeRates:
    """Release one build `runs` times with different random values, and return how often each ending occurred.

    `world` is the build, or a `SimulatedWorld` that releases one build. The runs use the seeds from `world.seed`
    upwards, so the same arguments give the same result. A share near 2% has a standard error of 0.6 points with 500
    runs.

    Raises `ValueError` if the build has no values, or as `simulate` does.
    """
    spec = SimulatedWorld.of(rollout, world) if isinstance(world, Build) else world
    if runs < 1:
        raise ValueError(f"runs must be 1 or more, not {runs}")
    if len(spec.releases) != 1:
        raise ValueError(f"the world must release one build, not {len(spec.releases)}")
    build = spec.releases[0].build
    if not (build.values or build.live_values):
        raise ValueError(f'build {build.name} has no values, so all runs would be equal; set values={{"METRIC": ...}}')
    releases = _RepeatedRelease(rollout, spec)
    seeds = range(spec.seed, spec.seed + runs)
    counts = releases.count_by_analysis(seeds) or Counter(releases.simulate(seed)[0] for seed in seeds)
    promoted, rolled_back, paused = (counts[ending] / runs for ending in ("promoted", "rolled_back", "paused"))
    return OutcomeRates(runs, promoted, rolled_back, paused, releases.examples)


class _CachedConditions:
    """Avoids evaluating conditions again for a value that has passed them, which would take most of the time."""

    def __init__(self, analysis: Analysis) -> None:
        self._analysis = analysis
        self._metrics = {metric.name: metric for metric in analysis.metrics}
        unconditional = (evolve(metric, success_condition="", failure_condition="") for metric in analysis.metrics)
        self._unconditional = evolve(analysis, metrics=tuple(unconditional))
        self._passes = LruDict[tuple[str, str], bool](10_000)

    def needed_for(self, outcomes: Sequence[Outcome]) -> Analysis:
        """Return the analysis, without its conditions if all of these measurements pass them."""
        return self._unconditional if all(map(self._passed, outcomes)) else self._analysis

    def _passed(self, outcome: Outcome) -> bool:
        metric = self._metrics.get(outcome.key.metric)
        if metric is None or metric.both or outcome.error or outcome.no_data:  # two revisions are judged together
            return False
        key = metric.name, repr(outcome.value)
        if key not in self._passes:
            judged = judge(metric, outcome)
            self._passes.keep(key, judged.phase is AnalysisPhase.SUCCESSFUL and judged.came is ResultKind.VALUE)
        return self._passes[key]


@define
class _RepeatedRelease:
    """The releases of one build with different seeds."""

    rollout: Rollout
    spec: SimulatedWorld
    examples: dict[str, Trace] = field(factory=dict[str, Trace])
    _timing: dict[str, tuple[SimulatedProviders, float] | None] = field(factory=dict)
    """For each analysis, the providers of a full simulation and the analysis's start time. None if it never starts."""
    _judges: dict[str, _CachedConditions] = field(factory=dict[str, _CachedConditions])
    _simulated: dict[int, tuple[str, _Verdicts]] = field(factory=dict[int, tuple[str, _Verdicts]])

    def simulate(self, seed: int) -> tuple[str, _Verdicts]:
        """Simulate a release in full, and return its ending and its verdicts."""
        if seed not in self._simulated:
            trace, providers = simulate_with_providers(self.rollout, evolve(self.spec, seed=seed))
            ending = (
                "promoted" if trace.promotions else "rolled_back" if isinstance(trace.phase, Degraded) else "paused"
            )
            self.examples.setdefault(ending, trace)
            runs: dict[str, AnalysisRun] = {}
            for moment in trace.since_release:
                record = moment.truth.record
                for memory in record.gates if record else ():
                    if memory.run and memory.gate in analyses_of(self.rollout):
                        self._timing.setdefault(memory.gate, (providers, moment.at_s))
                        runs[memory.gate] = memory.run
            self._simulated[seed] = ending, tuple((run.phase, run.lacks_data) for run in runs.values())
        return self._simulated[seed]

    def count_by_analysis(self, seeds: range) -> Counter[str] | None:
        """Count the endings by running only the analyses. Return None if a full simulation contradicts them."""
        groups: dict[_Verdicts, list[tuple[float, int]]] = {}
        for seed in seeds:
            verdicts, took_s = self._analyse(seed)
            groups.setdefault(verdicts, []).append((took_s, seed))
        counts = Counter[str]()
        for verdicts, members in groups.items():
            ending, simulated_verdicts = self.simulate(max(members)[1])
            if simulated_verdicts != verdicts:
                return None
            counts[ending] += len(members)
        return counts

    def _analyse(self, seed: int) -> tuple[_Verdicts, float]:
        """Run the analyses of one release, and return their verdicts and the seconds that they took."""
        verdicts: list[tuple[AnalysisPhase, bool]] = []
        took_s = 0.0
        taken = Counter[tuple[str, str]]()
        for name in analyses_of(self.rollout):
            if name not in self._timing:
                self.simulate(seed)
            timing = self._timing.setdefault(name, None)
            if timing is None:
                break
            providers = evolve(timing[0], spec=evolve(self.spec, seed=seed), taken=taken, measured=[])
            if name not in self._judges:
                self._judges[name] = _CachedConditions(analyses_of(providers.rollout)[name])
            run = _run_analysis(self._judges[name], providers, timing[1])
            verdicts.append((run.phase, run.lacks_data))
            took_s += ((run.finished_at or run.started_at) - run.started_at).total_seconds()
            if run.phase is not AnalysisPhase.SUCCESSFUL:
                break
        return tuple(verdicts), took_s


def _run_analysis(conditions: _CachedConditions, providers: SimulatedProviders, start_s: float) -> AnalysisRun:
    """Run an analysis to its end without an engine, starting at the simulated time `start_s`."""
    spec = providers.spec
    context = RunContext(spec.revision(spec.releases[0].build), spec.revision(spec.stable))
    now = START + timedelta(seconds=start_s)
    run = AnalysisRun("analysis", context.revision, 0, now)
    pending: dict[Key, Outcome] = {}
    while True:
        finished = [pending.pop(key) for key, outcome in list(pending.items()) if outcome.finished_at <= now]
        progress = advance(conditions.needed_for(finished), run, finished, context, now)
        run = progress.run
        if run.phase.is_terminal:
            return run
        for task in progress.tasks:
            if task.key not in pending:
                pending[task.key] = _outcome(task, providers, context, now)
        now = min([outcome.finished_at for outcome in pending.values()] + ([progress.when] if progress.when else []))


def _outcome(task: Measure, providers: SimulatedProviders, context: RunContext, now: datetime) -> Outcome:
    end = now + timedelta(seconds=providers.takes_s(task.query))
    revision = task.query.get("revision", context.revision)
    try:
        result = providers.result(task.query, revision, revision == context.stable, (end - START).total_seconds())
    except BackendError as error:
        return Outcome(task.key, now, end, error=str(error))
    if isinstance(result, NoData):
        return Outcome(task.key, now, end, encoded(result.result), no_data=True)
    return Outcome(task.key, now, end, encoded(result))

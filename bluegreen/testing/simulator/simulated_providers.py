"""The metric provider and hook runner of a simulated release."""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from collections.abc import Mapping

from attrs import Factory, define, evolve, field

from bluegreen.backends.memory import NEVER, World
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Analysis, Metric, RevisionId, Rollout
from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.spec.sequential_check import NAMED_VALUES
from bluegreen.errors import BackendError
from bluegreen.ports import NoData
from bluegreen.testing.simulator.engine_process import START
from bluegreen.testing.simulator.metric_series import BAD, GOOD, Reading, Series, Silence
from bluegreen.testing.simulator.sample_results import SampleResults, sample_results_of, with_numbers
from bluegreen.testing.simulator.sample_search import outcome_with
from bluegreen.testing.simulator.value_draws import measured
from bluegreen.testing.simulator.world_spec import Build, SimulatedWorld
from bluegreen.testing.trace.measured_values import MeasuredValue


def analyses_of(rollout: Rollout) -> dict[str, Analysis]:
    """Return the rollout's analyses in the order in which they run, by the names of their gates."""
    analyses = {
        PRE_ANALYSIS: rollout.strategy.pre_promotion_analysis,
        POST_ANALYSIS: rollout.strategy.post_promotion_analysis,
    }
    return {name: analysis for name, analysis in analyses.items() if analysis}


def partial_levels(build: Build) -> list[float]:
    """Return the build's levels other than 0 and 1, which may have been meant as values in a metric's units."""
    pieces = (*build.metrics.pieces, *(build.live_metrics or Series()).pieces)
    return [piece.says for piece in pieces if not isinstance(piece.says, Silence) and piece.says not in (GOOD, BAD)]


def with_simulated_queries(rollout: Rollout) -> Rollout:
    """Return a copy of the rollout whose metric queries and hook options are placeholders for the simulator.

    The placeholders identify the metric or hook by name. Conditions, limits and all other settings that affect the
    engine's decisions are unchanged.
    """

    def query(metric: Metric, gate: str) -> Metric:
        revision = {"revision": "{{revision}}"} if metric.both and not ignores_revision(metric) else {}
        # A sequential test is valid only if the query still names its counts.
        named = [key for key in NAMED_VALUES.values() if metric.sequential_test and key in metric.query]
        counts = {key: {"errors": "", "requests": ""} for key in named}
        return evolve(metric, query={"metric": metric.name, "analysis": gate, **revision, **counts})

    analyses = {
        gate: evolve(analysis, metrics=tuple(query(metric, gate) for metric in analysis.metrics), args=())
        for gate, analysis in analyses_of(rollout).items()
    }
    strategy = evolve(
        rollout.strategy,
        pre_promotion_analysis=analyses.get(PRE_ANALYSIS),
        post_promotion_analysis=analyses.get(POST_ANALYSIS),
    )
    hooks = tuple(evolve(hook, options={"name": hook.name}, secrets={}) for hook in rollout.policy.hooks)
    return evolve(rollout, strategy=strategy, policy=evolve(rollout.policy, hooks=hooks))


@define
class SimulatedProviders:
    """A fake metric provider and hook runner for simulations.

    By default, results follow `spec`, which describes the metrics and hooks of each application version. A test can
    override them by metric or hook name:

    - `metric_results`: the exact value that a metric returns, or a `Silence` to make it return no value.
    - `hook_results`: what a hook does, which is `succeeds`, `fails` or `never ends`.

    `declared` is the rollout with its real queries. `taken` counts the measurements of real values by build and
    metric, and `measured` lists the results that a failed test shows.
    """

    rollout: Rollout
    spec: SimulatedWorld
    world: World
    metric_results: dict[str, JSON | Silence] = field(factory=dict[str, JSON])
    hook_results: dict[str, str] = field(factory=dict[str, str])
    declared: Rollout | None = None
    taken: Counter[tuple[str, str]] = field(factory=Counter[tuple[str, str]])
    measured: list[MeasuredValue] = field(factory=list[MeasuredValue])
    _builds: dict[RevisionId, Build] = field(default=Factory(lambda self: self.spec.builds, takes_self=True))
    _available_at: dict[RevisionId, float] = field(factory=dict[RevisionId, float])
    _live_at: dict[RevisionId, float] = field(factory=dict[RevisionId, float])
    _started: dict[Key, tuple[float, str]] = field(factory=dict[Key, tuple[float, str]])

    @property
    def by_name(self) -> dict[str, SimulatedProviders]:
        """A dict that maps every metric provider name in the rollout to this fake, so that it gets all queries."""
        return {metric.provider: self for metric in self.rollout.strategy.metrics}

    def update(self) -> None:
        """Record when each revision first had an available replica and when it first had live traffic."""
        world = self.world
        for revision in world.revisions:
            if revision not in self._available_at and (available := world.available(revision)):
                first = min(replica.ready_at for replica in available) + world.min_ready_seconds
                self._available_at[revision] = min(first, world.time())
        for layer in world.layers.values():
            if isinstance(layer.active, str) and layer.active not in self._live_at:
                self._live_at[RevisionId(layer.active)] = world.time()

    def turned_bad(self) -> dict[RevisionId, float]:
        """Return the simulated time, in seconds, at which each revision became faulty. Good revisions are omitted.

        A revision becomes faulty when its metrics reach their worst level, when its replicas die, or after its
        `bad_after_s`.
        """
        bad_since = dict[RevisionId, float]()
        for revision, build in self.spec.builds.items():
            available_s = self._available_at.get(revision, NEVER)
            live_s = self._live_at.get(revision, NEVER)
            before_s = build.metrics.bad_from_s
            after_s = build.live_metrics.bad_from_s if build.live_metrics else None
            candidates = [available_s + build.dies_after_s]
            if before_s is not None and (build.live_metrics is None or available_s + before_s < live_s):
                candidates.append(available_s + before_s)
            if after_s is not None:
                candidates.append(live_s + after_s)
            if build.bad_after_s is not None:
                candidates.append(live_s + build.bad_after_s)
            if min(candidates) <= self.world.time():
                bad_since[revision] = min(candidates)
        return bad_since

    # Metrics.

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Return a simulated value for the metric query.

        The query must come from a rollout rewritten by `with_simulated_queries`.
        """
        await asyncio.sleep(self.takes_s(query))
        self.update()
        record = self.world.record
        is_stable = "revision" in query and record is not None and query["revision"] == record.stable
        revision = query.get("revision") or (record.current if record else None)
        return self.result(query, revision, is_stable, asyncio.get_running_loop().time())

    def takes_s(self, query: Mapping[str, JSON]) -> float:
        """Return the seconds that a measurement takes."""
        return self.spec.measures.get(query["metric"], self.spec.measure_s)

    def result(
        self, query: Mapping[str, JSON], revision: RevisionId | None, is_stable: bool, now_s: float
    ) -> JSON | NoData:
        """Return what a measurement of `revision` finds at the simulated time `now_s`.

        `is_stable` marks the stable side of a metric that measures both revisions. That side passes, unless it has real
        values. Raises `BackendError` to simulate an outage.
        """
        metrics = analyses_of(self.declared or self.rollout)[query["analysis"]].metrics
        metric = next(candidate for candidate in metrics if candidate.name == query["metric"])
        override = self.metric_results.get(metric.name, _NOT_SET)
        if override is not _NOT_SET and not isinstance(override, Silence) and not is_stable:
            return override
        build = self._builds.get(revision) if revision else None
        result: JSON | Silence
        if isinstance(override, Silence):
            result = override
        elif build is None or revision is None:
            result = self._at_level(metric, GOOD, is_stable)
        else:
            result = self._measure_build(metric, build, revision, is_stable, now_s)
        return _result_without_value(result, self._samples(metric), metric) if isinstance(result, Silence) else result

    def _measure_build(
        self, metric: Metric, build: Build, revision: RevisionId, is_stable: bool, now_s: float
    ) -> JSON | Silence:
        age_s = now_s - self._available_at.get(revision, now_s)
        live_s = now_s - self._live_at.get(revision, NEVER)
        is_live = live_s >= 0
        level = build.live_metrics.at(live_s) if is_live and build.live_metrics else build.metrics.at(age_s)
        values, since_s = build.values, age_s
        if is_live and metric.name in build.live_values:
            values, since_s = build.live_values, live_s
        if metric.name in values and not isinstance(level, Silence):
            self.taken[build.name, metric.name] += 1
            seed = f"{self.spec.seed}/{build.name}/{metric.name}/{self.taken[build.name, metric.name]}"
            result = measured(metric, values[metric.name], since_s, seed)
        else:
            result = self._at_level(metric, level, is_stable)
        if build.values or build.live_values or partial_levels(build):
            self.measured.append(MeasuredValue(now_s, build.name, metric.name, result))
        return result

    def _at_level(self, metric: Metric, level: Reading, is_stable: bool) -> JSON | Silence:
        """Return a made-up result between one that passes the metric (`level` 0) and one that fails it (`level` 1)."""
        if isinstance(level, Silence):
            return level
        result = self._samples(metric).at(GOOD if is_stable else level)
        if metric.both and isinstance(result, dict):
            return result["active" if is_stable else "preview"]
        return result

    def _samples(self, metric: Metric) -> SampleResults:
        return self.spec.samples.get(metric.name) or sample_results_of(metric)

    # Hooks.

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Start the simulated hook, unless the hook run that `key` identifies has already been started."""
        self._started.setdefault(key, (asyncio.get_running_loop().time(), str(hook.get("name", ""))))

    async def poll(self, key: Key) -> Outcome | None:
        """Return the hook's result, or None while it is still running."""
        if key not in self._started:
            return Outcome(key, START, START, error="the hook was never started")
        at_s, name = self._started[key]
        build = self.spec.builds.get(key.revision)
        takes_s = self.spec.hook_s if build is None or build.hook_s is None else build.hook_s
        result = self.hook_results.get(name, "fails" if build and build.fails(name) else "succeeds")
        if result == "never ends" or asyncio.get_running_loop().time() < at_s + takes_s:
            return None
        error = "simulated hook failure" if result == "fails" else ""
        return Outcome(key, START, START, value=None if error else "done", error=error, retry=False)

    async def cancel(self, key: Key) -> None:
        """Cancel the hook by discarding its state."""
        self._started.pop(key, None)


_NOT_SET = object()


def _result_without_value(silence: Silence, samples: SampleResults, metric: Metric) -> JSON | NoData:
    example = samples.good if samples.good is not None else samples.bad
    match silence:
        case Silence.NO_DATA:
            return NoData(_empty_result(metric, example))
        case Silence.NAN:
            return with_numbers(example, math.nan)
        case Silence.INFINITE:
            return with_numbers(example, math.inf)
        case Silence.ERROR:
            raise BackendError(f"the simulated provider of metric {metric.name} is unreachable")


def _empty_result(metric: Metric, example: JSON) -> JSON:
    """Return the provider's form of no data. A web service has several, so prefer one that passes the conditions."""
    if metric.provider == "prometheus" and isinstance(named := metric.query.get("queries"), Mapping):
        return {name: [] for name in named}
    if isinstance(example, list):
        return []
    return (
        {} if metric.provider == "web" and judge(metric, outcome_with({})).phase is AnalysisPhase.SUCCESSFUL else None
    )

"""Simulated providers: what answers the metrics and hooks of a simulated release."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Mapping

from attrs import define, evolve, field

from bluegreen.backends.memory import NEVER, World
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Analysis, Metric, RevisionId, Rollout
from bluegreen.errors import BackendError
from bluegreen.ports import NoData
from bluegreen.testing.simulator.engine_process import START
from bluegreen.testing.simulator.metric_series import Said, Silence
from bluegreen.testing.simulator.sample_results import SampleResults, sample_results_of, with_numbers
from bluegreen.testing.simulator.world_spec import SimulatedWorld


def with_simulated_queries(rollout: Rollout) -> Rollout:
    """The rollout with queries that the simulator can answer. Everything that decides stays as it was declared."""

    def query(metric: Metric) -> Metric:
        revision = {"revision": "{{revision}}"} if metric.both else {}  # of two revisions, the one that is measured
        return evolve(metric, query={"metric": metric.name, **revision})

    def simulated(analysis: Analysis | None) -> Analysis | None:
        return evolve(analysis, metrics=tuple(map(query, analysis.metrics)), args=()) if analysis else None

    strategy = evolve(
        rollout.strategy,
        pre_promotion_analysis=simulated(rollout.strategy.pre_promotion_analysis),
        post_promotion_analysis=simulated(rollout.strategy.post_promotion_analysis),
    )
    hooks = tuple(evolve(one, options={"name": one.name}, secrets={}) for one in rollout.policy.hooks)
    return evolve(rollout, strategy=strategy, policy=evolve(rollout.policy, hooks=hooks))


@define
class SimulatedProviders:
    """A metric provider and a runner of hooks, which answer as the builds of `like` behave.

    `metric_results` and `hook_results` are set by scripts, by the name of a metric or hook: the very result (or a
    silence), and `succeeds`, `fails` or `never ends`. They go before what the builds are like.
    """

    rollout: Rollout
    like: SimulatedWorld
    world: World
    metric_results: dict[str, JSON | Silence] = field(factory=dict[str, JSON])
    hook_results: dict[str, str] = field(factory=dict[str, str])
    _available_at: dict[RevisionId, float] = field(factory=dict[RevisionId, float])
    _live_at: dict[RevisionId, float] = field(factory=dict[RevisionId, float])
    _started: dict[Key, tuple[float, str]] = field(factory=dict[Key, tuple[float, str]])

    @property
    def by_name(self) -> dict[str, SimulatedProviders]:
        """Itself, under the name of every provider that the rollout uses."""
        return {one.provider: self for one in self.rollout.strategy.metrics}

    def update(self) -> None:
        """Notes when each revision first had a replica available, and first had live traffic."""
        world = self.world
        for revision in world.revisions:
            if revision not in self._available_at and (available := world.available(revision)):
                first = min(one.ready_at for one in available) + world.min_ready_seconds
                self._available_at[revision] = min(first, world.time())
        for layer in world.layers.values():
            if isinstance(layer.active, str) and layer.active not in self._live_at:
                self._live_at[RevisionId(layer.active)] = world.time()

    def turned_bad(self) -> dict[RevisionId, float]:
        """When each build that was to turn bad had done so: its metrics were as bad as can be, or its replicas died."""
        found = dict[RevisionId, float]()
        for revision, build in self.like.builds.items():
            available_s = self._available_at.get(revision, NEVER)
            live_s = self._live_at.get(revision, NEVER)
            before_s = build.metrics.bad_from_s
            after_s = build.live_metrics.bad_from_s if build.live_metrics else None
            since = [available_s + build.dies_after_s]
            if before_s is not None and (build.live_metrics is None or available_s + before_s < live_s):
                since.append(available_s + before_s)
            if after_s is not None:
                since.append(live_s + after_s)
            if min(since) <= self.world.time():
                found[revision] = min(since)
        return found

    # Metrics.

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Answers a query of `with_simulated_queries`. The stable revision that another is compared with is good."""
        metric = next(one for one in self.rollout.strategy.metrics if one.name == query["metric"])
        await asyncio.sleep(self.like.measures.get(metric.name, self.like.measure_s))
        samples = self.like.samples.get(metric.name) or sample_results_of(metric)
        record = self.world.record
        revision = query.get("revision")
        is_stable = metric.both and record is not None and revision == record.stable
        set_result = self.metric_results.get(metric.name, _NOT_SET)
        if set_result is not _NOT_SET and not isinstance(set_result, Silence) and not is_stable:
            return set_result
        badness = set_result if isinstance(set_result, Silence) else self._badness(revision)
        if isinstance(badness, Silence):
            return _silent_result(badness, samples, metric)
        result = samples.at(0.0 if is_stable else badness)
        if metric.both and isinstance(result, dict):
            return result["active" if is_stable else "preview"]
        return result

    def _badness(self, revision: RevisionId | None) -> Said:
        """How bad a build is now (default: the one in progress), by how long it has been available, or live."""
        revision = revision or (self.world.record.current if self.world.record else None)
        build = self.like.builds.get(revision) if revision else None
        if build is None or revision is None:
            return 0.0
        self.update()
        now_s = asyncio.get_running_loop().time()
        if build.live_metrics is None or revision not in self._live_at:
            return build.metrics.at(now_s - self._available_at.get(revision, now_s))
        return build.live_metrics.at(now_s - self._live_at[revision])

    # Hooks.

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Begins the step, unless it has begun under this key."""
        self._started.setdefault(key, (asyncio.get_running_loop().time(), str(hook.get("name", ""))))

    async def poll(self, key: Key) -> Outcome | None:
        """The outcome, once the step has taken its time."""
        if key not in self._started:
            return Outcome(key, START, START, error="it never began")
        at_s, name = self._started[key]
        build = self.like.builds.get(key.revision)
        takes_s = self.like.hook_s if build is None or build.hook_s is None else build.hook_s
        result = self.hook_results.get(name, "fails" if build and build.fails(name) else "succeeds")
        if result == "never ends" or asyncio.get_running_loop().time() < at_s + takes_s:
            return None
        error = "the step failed" if result == "fails" else ""
        return Outcome(key, START, START, value=None if error else "done", error=error, retry=False)

    async def cancel(self, key: Key) -> None:
        """Forgets the step."""
        self._started.pop(key, None)


_NOT_SET = object()


def _silent_result(silence: Silence, samples: SampleResults, metric: Metric) -> JSON | NoData:
    example = samples.good if samples.good is not None else samples.bad
    match silence:
        case Silence.NO_DATA:
            return NoData([] if isinstance(example, list) else None)
        case Silence.NAN:
            return with_numbers(example, math.nan)
        case Silence.INFINITE:
            return with_numbers(example, math.inf)
        case Silence.ERROR:
            raise BackendError(f"{metric.name}: the provider does not answer")

"""The metric provider and hook runner of a simulated release."""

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
from bluegreen.testing.simulator.metric_series import Reading, Silence
from bluegreen.testing.simulator.sample_results import SampleResults, sample_results_of, with_numbers
from bluegreen.testing.simulator.world_spec import SimulatedWorld


def with_simulated_queries(rollout: Rollout) -> Rollout:
    """Return a copy of the rollout whose metric queries and hook options are placeholders for the simulator.

    The placeholders identify the metric or hook by name. Conditions, limits and all other settings that affect the
    engine's decisions are unchanged.
    """

    def query(metric: Metric) -> Metric:
        revision = {"revision": "{{revision}}"} if metric.both else {}  # which of the two revisions is measured
        return evolve(metric, query={"metric": metric.name, **revision})

    def simulated(analysis: Analysis | None) -> Analysis | None:
        return evolve(analysis, metrics=tuple(map(query, analysis.metrics)), args=()) if analysis else None

    strategy = evolve(
        rollout.strategy,
        pre_promotion_analysis=simulated(rollout.strategy.pre_promotion_analysis),
        post_promotion_analysis=simulated(rollout.strategy.post_promotion_analysis),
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
    """

    rollout: Rollout
    spec: SimulatedWorld
    world: World
    metric_results: dict[str, JSON | Silence] = field(factory=dict[str, JSON])
    hook_results: dict[str, str] = field(factory=dict[str, str])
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

        A revision becomes faulty when its metrics reach their worst level or its replicas die.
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
            if min(candidates) <= self.world.time():
                bad_since[revision] = min(candidates)
        return bad_since

    # Metrics.

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Return a simulated value for the metric query.

        The query must come from a rollout rewritten by `with_simulated_queries`. If the metric compares the new
        revision with the stable one, the stable revision always gets a passing value.
        """
        metric = next(candidate for candidate in self.rollout.strategy.metrics if candidate.name == query["metric"])
        await asyncio.sleep(self.spec.measures.get(metric.name, self.spec.measure_s))
        samples = self.spec.samples.get(metric.name) or sample_results_of(metric)
        record = self.world.record
        revision = query.get("revision")
        is_stable = metric.both and record is not None and revision == record.stable
        override = self.metric_results.get(metric.name, _NOT_SET)
        if override is not _NOT_SET and not isinstance(override, Silence) and not is_stable:
            return override
        badness = override if isinstance(override, Silence) else self._badness(revision)
        if isinstance(badness, Silence):
            return _result_without_value(badness, samples, metric)
        result = samples.at(0.0 if is_stable else badness)
        if metric.both and isinstance(result, dict):
            return result["active" if is_stable else "preview"]
        return result

    def _badness(self, revision: RevisionId | None) -> Reading:
        """Return how bad the revision's simulated metrics are now, from 0 (good) to 1 (bad).

        The result is a `Silence` instead if the measurement should yield no usable value, such as no data or an error.
        It depends on how long the revision has been available, or has had live traffic. If `revision` is None, the
        revision being released is used.
        """
        revision = revision or (self.world.record.current if self.world.record else None)
        build = self.spec.builds.get(revision) if revision else None
        if build is None or revision is None:
            return 0.0
        self.update()
        now_s = asyncio.get_running_loop().time()
        if build.live_metrics is None or revision not in self._live_at:
            return build.metrics.at(now_s - self._available_at.get(revision, now_s))
        return build.live_metrics.at(now_s - self._live_at[revision])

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
            return NoData([] if isinstance(example, list) else None)
        case Silence.NAN:
            return with_numbers(example, math.nan)
        case Silence.INFINITE:
            return with_numbers(example, math.inf)
        case Silence.ERROR:
            raise BackendError(f"the simulated provider of metric {metric.name} is unreachable")

"""Reads from a rollout's spec what `bluegreen verify` needs to simulate it: metrics, load tests and time limits."""

from __future__ import annotations

from attrs import evolve, frozen

from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.gates import ClockGate, ManualGate
from bluegreen.core.spec import Metric, OnNoData, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.metrics.fields import Fields
from bluegreen.metrics.load.plan import LoadPlan, plan_of
from bluegreen.testing.simulator.sample_results import sample_results_of
from bluegreen.testing.simulator.simulation import LONGEST_S, PATIENCE_S, long_enough_s
from bluegreen.testing.verification.assumptions import Assumptions

LOAD = "load"
"""The name of the metric provider that generates its own requests."""
DEFAULT_PROMOTION_DELAY_S = 300.0
"""Seconds until a simulated user promotes a release, if `--assume promote=never` gives no delay to use."""
SLACK_S = 120.0
"""A safety margin, in seconds, added to the durations in a rollout's spec to estimate how long a release takes."""


@frozen
class DeclaredMetric:
    """A metric and the analysis that declares it. `where` is `prePromotionAnalysis` or `postPromotionAnalysis`.

    `key` is the metric's name in a simulation. It differs from the declared name only if the other analysis has a
    metric with the same name that reads its result differently.
    """

    where: str
    metric: Metric
    key: str

    @property
    def passes_without_data(self) -> bool:
        """Whether the metric can pass even if its query never returns any data."""
        return self.metric.on_no_data is OnNoData.PASS or self.metric.samples_wanted == 0

    @property
    def one_success_is_enough(self) -> bool:
        """Whether one successful measurement passes the metric, because its failure limit can never be exceeded."""
        metric = self.metric
        unlimited = self.uses_failure_limit and metric.failure_limit >= metric.wanted
        return unlimited and not (metric.consecutive_success_limit or metric.comparison or metric.sequential_test)

    @property
    def uses_failure_limit(self) -> bool:
        """Whether `failureLimit` matters. It needs several measurements, and conditions that can fail one of them."""
        metric = self.metric
        has_conditions = bool(metric.success_condition or metric.failure_condition)
        return metric.wanted > 1 and metric.failure_limit > 0 and (has_conditions or metric.provider == JOB)


def declared_metrics(rollout: Rollout) -> list[DeclaredMetric]:
    """Return the metrics of the rollout's pre-promotion analysis, followed by those of its post-promotion analysis."""
    strategy = rollout.strategy
    before = strategy.pre_promotion_analysis.metrics if strategy.pre_promotion_analysis else ()
    after = strategy.post_promotion_analysis.metrics if strategy.post_promotion_analysis else ()
    earlier = {metric.name: _reading(metric) for metric in before}
    declared = [DeclaredMetric(PRE_ANALYSIS, metric, metric.name) for metric in before]
    for metric in after:
        differs = metric.name in earlier and earlier[metric.name] != _reading(metric)
        declared.append(DeclaredMetric(POST_ANALYSIS, metric, f"{metric.name} (post)" if differs else metric.name))
    return declared


def _reading(metric: Metric) -> tuple[object, ...]:
    """Return the settings from which the simulated results of a metric follow."""
    load = load_of(metric)
    return metric.provider, sample_results_of(metric), metric.dry_run, load and (load.requests, load.duration_s)


def with_distinct_metrics(rollout: Rollout) -> Rollout:
    """Return the rollout with each metric named by its `key`, because the simulator looks up results by name."""
    analysis = rollout.strategy.post_promotion_analysis
    if analysis is None:
        return rollout
    after = [declared for declared in declared_metrics(rollout) if declared.where == POST_ANALYSIS]
    renamed = evolve(analysis, metrics=tuple(evolve(declared.metric, name=declared.key) for declared in after))
    return evolve(rollout, strategy=evolve(rollout.strategy, post_promotion_analysis=renamed))


def load_of(metric: Metric) -> LoadPlan | None:
    """Return the load test settings of a metric that uses the `load` provider.

    Return None for other providers, for invalid settings, and if the rate, duration or service is an `{{args.NAME}}`
    placeholder, whose value is not known yet.
    """
    if metric.provider != LOAD:
        return None
    fields = Fields(metric.query, filled=False)
    plan = plan_of(fields)
    return None if fields.problems or fields.has_placeholder("rate", "duration", "service") else plan


def measurement_s(metric: Metric, assumptions: Assumptions) -> float:
    """Return how long one measurement of the metric takes, in seconds."""
    load = load_of(metric)
    return load.duration_s if load else assumptions.measure_s


def promotes_after_s(assumptions: Assumptions) -> float:
    """Return how many seconds a simulated user waits before promoting a release manually.

    If the simulation is configured with `promote=never`, return a default delay anyway, so that the steps after a
    promotion can still be simulated.
    """
    return DEFAULT_PROMOTION_DELAY_S if assumptions.promote_s is None else assumptions.promote_s


def needs_operator(rollout: Rollout) -> bool:
    """Return True if a release of the rollout needs a manual promotion or the manual approval of a gate."""
    has_manual_gate = any(isinstance(gate, ManualGate) for gate in rollout.gates)
    return not rollout.strategy.auto_promotion_enabled or has_manual_gate or bool(rollout.policy.approvals)


def too_slow(rollout: Rollout, assumptions: Assumptions) -> bool:
    """Return True if the assumed startup time of a replica, plus `minReadySeconds`, reaches the progress deadline."""
    return assumptions.ready_s + rollout.min_ready_seconds >= rollout.progress_deadline_seconds


def limits_of(rollout: Rollout) -> dict[str, tuple[float, str]]:
    """Return the rollout's timeouts that the durations assumed in a simulation must stay below.

    The result maps an assumption's name to (limit in seconds, manifest field that sets it). For example, `ready`, the
    startup time of a replica, is limited by `progressDeadlineSeconds`. If an assumed duration reaches its limit, even a
    healthy release times out.
    """
    limits: dict[str, tuple[float, str]] = {
        "ready": (rollout.progress_deadline_seconds - rollout.min_ready_seconds, "progressDeadlineSeconds"),
        "converge": (rollout.policy.layer_deadline_seconds, "layerDeadlineSeconds"),
    }
    if timeouts := [metric.timeout_seconds for metric in rollout.strategy.metrics if load_of(metric) is None]:
        limits["measure"] = (min(timeouts), "timeoutSeconds")
    return limits


def fitting(rollout: Rollout, assumptions: Assumptions) -> Assumptions:
    """Return a copy of `assumptions`, the simulation's assumed durations, adjusted to fit the rollout's timeouts.

    A default duration, such as a replica's startup time, is shortened if it would reach a timeout. Otherwise even a
    healthy release would time out in the simulation. Durations that the user set are not changed.
    """
    return assumptions.within({name: limit_s for name, (limit_s, _) in limits_of(rollout).items()})


def horizon_s(rollout: Rollout, assumptions: Assumptions, *, deadlines: bool = False) -> float:
    """Return how many seconds to simulate so that a release of this rollout has time to end, unless it is stuck.

    With `deadlines=True`, also allow time for the rollout's deadlines to expire. To keep the simulation short, progress
    and hook deadlines are capped at `assumptions.patience_s`, the time after which a release is considered stuck.
    """
    patience_s = int(assumptions.patience_s)
    hooks = tuple(
        evolve(hook, deadline_seconds=min(hook.deadline_seconds, patience_s)) for hook in rollout.policy.hooks
    )
    deadline_s = max(min(rollout.progress_deadline_seconds, patience_s), rollout.min_ready_seconds + 1)
    capped = evolve(rollout, progress_deadline_seconds=deadline_s, policy=evolve(rollout.policy, hooks=hooks))
    waiting_s = 2 * assumptions.ready_s + (promotes_after_s(assumptions) if needs_operator(rollout) else 0.0)
    waiting_s += len(rollout.policy.approvals) * promotes_after_s(assumptions)
    timed_gates_s = sum(gate.seconds for gate in rollout.gates if isinstance(gate, ClockGate))
    waiting_s += min(timed_gates_s + rollout.policy.settle_seconds, LONGEST_S)
    if deadlines or too_slow(rollout, assumptions):
        return long_enough_s(capped) + waiting_s
    layers_s = rollout.policy.layer_deadline_seconds * (1 + len(rollout.policy.routers))
    unused_s = PATIENCE_S - SLACK_S + deadline_s + layers_s + sum(hook.deadline_seconds for hook in hooks)
    loads_s = sum(measurement_s(metric, assumptions) for metric in rollout.strategy.metrics)
    return long_enough_s(capped) - unused_s + waiting_s + loads_s + rollout.min_ready_seconds

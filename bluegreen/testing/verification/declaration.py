"""Facts that verification reads from a rollout's spec: its metrics, its load tests, and how long a release may take."""

from __future__ import annotations

from attrs import evolve, frozen

from bluegreen.core.gates import ManualGate
from bluegreen.core.spec import Metric, OnNoData, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.metrics.fields import Fields
from bluegreen.metrics.load.plan import LoadPlan, plan_of
from bluegreen.testing.simulator.simulation import PATIENCE_S, long_enough_s
from bluegreen.testing.verification.assumptions import Assumptions

LOAD = "load"
"""The name of the metric provider that generates its own requests."""
DEFAULT_PROMOTION_DELAY_S = 300.0
"""The delay of the simulated manual promotion under `promote=never`, in seconds."""
SLACK_S = 120.0
"""The extra time allowed for an unblocked release, beyond the durations in its spec, in seconds."""


@frozen
class DeclaredMetric:
    """A metric of a rollout. `where` is the name of the analysis field that declares it."""

    where: str
    metric: Metric

    @property
    def passes_without_data(self) -> bool:
        """Whether the metric can succeed without a single real value."""
        return self.metric.on_no_data is OnNoData.PASS or self.metric.samples_wanted == 0

    @property
    def one_success_is_enough(self) -> bool:
        """Whether one successful measurement passes the metric, because its failure limit can never be exceeded."""
        metric = self.metric
        return metric.failure_limit >= metric.wanted and not metric.consecutive_success_limit


def declared_metrics(rollout: Rollout) -> list[DeclaredMetric]:
    """Return the metrics of both analyses, with the pre-promotion metrics first."""
    strategy = rollout.strategy
    analyses = ((PRE_ANALYSIS, strategy.pre_promotion_analysis), (POST_ANALYSIS, strategy.post_promotion_analysis))
    return [DeclaredMetric(where, metric) for where, analysis in analyses if analysis for metric in analysis.metrics]


def deciding_metrics(rollout: Rollout) -> list[DeclaredMetric]:
    """Return the metrics that affect the outcome of a release, which excludes dry runs."""
    return [declared for declared in declared_metrics(rollout) if not declared.metric.dry_run]


def load_of(metric: Metric) -> LoadPlan | None:
    """Return the load test that a metric runs, or None if it runs none or its settings depend on an argument."""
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
    """Return the seconds until an operator promotes.

    With `promote=never` this is a default delay, so that the steps after a promotion are still simulated.
    """
    return DEFAULT_PROMOTION_DELAY_S if assumptions.promote_s is None else assumptions.promote_s


def needs_operator(rollout: Rollout) -> bool:
    """Return True if a release of the rollout needs a manual promotion or the manual approval of a gate."""
    return not rollout.strategy.auto_promotion_enabled or any(isinstance(gate, ManualGate) for gate in rollout.gates)


def too_slow(rollout: Rollout, assumptions: Assumptions) -> bool:
    """Return True if no replica can become available before the progress deadline."""
    return assumptions.ready_s + rollout.min_ready_seconds >= rollout.progress_deadline_seconds


def limits_of(rollout: Rollout) -> dict[str, tuple[float, str]]:
    """Return the rollout's limits on assumed durations, as {assumption name: (seconds, manifest field)}.

    If a duration reaches its limit, not even a good build is promoted.
    """
    limits: dict[str, tuple[float, str]] = {
        "ready": (rollout.progress_deadline_seconds - rollout.min_ready_seconds, "progressDeadlineSeconds"),
        "converge": (rollout.policy.layer_deadline_seconds, "layerDeadlineSeconds"),
    }
    if timeouts := [metric.timeout_seconds for metric in rollout.strategy.metrics if load_of(metric) is None]:
        limits["measure"] = (min(timeouts), "timeoutSeconds")
    return limits


def fitting(rollout: Rollout, assumptions: Assumptions) -> Assumptions:
    """Return the assumptions with guessed durations shortened where needed, so that a good build can be promoted."""
    return assumptions.within({name: limit_s for name, (limit_s, _) in limits_of(rollout).items()})


def horizon_s(rollout: Rollout, assumptions: Assumptions, *, deadlines: bool = False) -> float:
    """Return the number of seconds within which a release of the rollout ends, if it ends at all.

    With `deadlines`, this includes the time for deadlines to expire. Progress and hook deadlines are capped at the
    `patience` assumption.
    """
    patience_s = int(assumptions.patience_s)
    hooks = tuple(
        evolve(hook, deadline_seconds=min(hook.deadline_seconds, patience_s)) for hook in rollout.policy.hooks
    )
    deadline_s = max(min(rollout.progress_deadline_seconds, patience_s), rollout.min_ready_seconds + 1)
    capped = evolve(rollout, progress_deadline_seconds=deadline_s, policy=evolve(rollout.policy, hooks=hooks))
    waiting_s = 2 * assumptions.ready_s + (promotes_after_s(assumptions) if needs_operator(rollout) else 0.0)
    if deadlines or too_slow(rollout, assumptions):
        return long_enough_s(capped) + waiting_s
    layers_s = rollout.policy.layer_deadline_seconds * (1 + len(rollout.policy.routers))
    unused_s = PATIENCE_S - SLACK_S + deadline_s + layers_s + sum(hook.deadline_seconds for hook in hooks)
    loads_s = sum(measurement_s(metric, assumptions) for metric in rollout.strategy.metrics)
    return long_enough_s(capped) - unused_s + waiting_s + loads_s + rollout.min_ready_seconds

"""What a rollout declares, as verification asks for it: its metrics and loads, and how long its releases may take."""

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
"""The provider that sends requests of its own."""
PROMOTES_S = 300.0
SLACK_S = 120.0
"""What a release that nothing holds up may take beyond what it declares."""


@frozen
class DeclaredMetric:
    """A metric, and the analysis that it is in: the field that declares it."""

    where: str
    metric: Metric

    @property
    def passes_without_data(self) -> bool:
        """It can succeed without a single real value."""
        return self.metric.on_no_data is OnNoData.PASS or self.metric.samples_wanted == 0

    @property
    def one_success_is_enough(self) -> bool:
        """Its limit of failures can never be exceeded, so that a single success in all makes it a success."""
        metric = self.metric
        return metric.failure_limit >= metric.wanted and not metric.consecutive_success_limit


def declared_metrics(rollout: Rollout) -> list[DeclaredMetric]:
    """Every metric of both analyses; those before the promotion come first."""
    strategy = rollout.strategy
    analyses = ((PRE_ANALYSIS, strategy.pre_promotion_analysis), (POST_ANALYSIS, strategy.post_promotion_analysis))
    return [DeclaredMetric(where, metric) for where, analysis in analyses if analysis for metric in analysis.metrics]


def deciding_metrics(rollout: Rollout) -> list[DeclaredMetric]:
    """The metrics that decide something: those that are no dry run."""
    return [one for one in declared_metrics(rollout) if not one.metric.dry_run]


def load_of(metric: Metric) -> LoadPlan | None:
    """The load that a metric sends; None when it sends none, or what it sends is left to an argument."""
    if metric.provider != LOAD:
        return None
    fields = Fields(metric.query, filled=False)
    plan = plan_of(fields)
    return None if fields.problems or fields.has_placeholder("rate", "duration", "service") else plan


def measurement_s(metric: Metric, assumptions: Assumptions) -> float:
    """How long one measurement takes."""
    load = load_of(metric)
    return load.duration_s if load else assumptions.measure_s


def promotes_after_s(assumptions: Assumptions) -> float:
    """When somebody promotes. Where nobody is assumed to, what follows a promotion is simulated all the same."""
    return PROMOTES_S if assumptions.promote_s is None else assumptions.promote_s


def waits_for_people(rollout: Rollout) -> bool:
    """A release of it waits for somebody to promote it, or to approve a gate."""
    return not rollout.strategy.auto_promotion_enabled or any(isinstance(one, ManualGate) for one in rollout.gates)


def too_slow(rollout: Rollout, assumptions: Assumptions) -> bool:
    """No replica is available before the progress deadline."""
    return assumptions.ready_s + rollout.min_ready_seconds >= rollout.progress_deadline_seconds


def limits_of(rollout: Rollout) -> dict[str, tuple[float, str]]:
    """What has to take less than the rollout allows, by the assumption's name: how many seconds, and what says so.

    Where it takes as long, not even a good build is promoted.
    """
    found: dict[str, tuple[float, str]] = {
        "ready": (rollout.progress_deadline_seconds - rollout.min_ready_seconds, "progressDeadlineSeconds"),
        "converge": (rollout.policy.layer_deadline_seconds, "layerDeadlineSeconds"),
    }
    if timeouts := [one.timeout_seconds for one in rollout.strategy.metrics if load_of(one) is None]:
        found["measure"] = (min(timeouts), "timeoutSeconds")
    return found


def fitting(rollout: Rollout, assumptions: Assumptions) -> Assumptions:
    """What is assumed of this rollout: what was said, and guesses with which a good build can be promoted."""
    return assumptions.within({name: most_s for name, (most_s, _) in limits_of(rollout).items()})


def horizon_s(rollout: Rollout, assumptions: Assumptions, *, deadlines: bool = False) -> float:
    """Seconds in which a release ends, if it ever does. With `deadlines` also one that has to wait until they pass, but
    for no longer than anybody has patience."""
    patience_s = int(assumptions.patience_s)
    hooks = tuple(evolve(one, deadline_seconds=min(one.deadline_seconds, patience_s)) for one in rollout.policy.hooks)
    deadline_s = max(min(rollout.progress_deadline_seconds, patience_s), rollout.min_ready_seconds + 1)
    capped = evolve(rollout, progress_deadline_seconds=deadline_s, policy=evolve(rollout.policy, hooks=hooks))
    people_s = 2 * assumptions.ready_s + (promotes_after_s(assumptions) if waits_for_people(rollout) else 0.0)
    if deadlines or too_slow(rollout, assumptions):
        return long_enough_s(capped) + people_s
    layers_s = rollout.policy.layer_deadline_seconds * (1 + len(rollout.policy.routers))
    unused_s = PATIENCE_S - SLACK_S + deadline_s + layers_s + sum(one.deadline_seconds for one in hooks)
    loads_s = sum(measurement_s(one, assumptions) for one in rollout.strategy.metrics)
    return long_enough_s(capped) - unused_s + people_s + loads_s + rollout.min_ready_seconds

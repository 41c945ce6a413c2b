"""Hypothesis strategies for rollouts with exactly one error, for testing code that reports errors."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from attrs import evolve, frozen
from hypothesis import strategies as st

from bluegreen.core.gates import ManualGate
from bluegreen.core.spec import Analysis, BlueGreen, Hook, HookPoint, Metric, OnDeadline, Rollout, RouterSpec
from bluegreen.errors import Problem
from bluegreen.testing.strategies.analyses import analyses
from bluegreen.testing.strategies.rollouts import rollouts

Place = tuple[str | int, ...]


@frozen
class NearValid[T]:
    """A generated test input that is valid except for exactly one deliberate error.

    `thing` is the input. `place` is the path of the invalid field in the manifest, and `what` describes the error.
    """

    place: Place
    what: str
    thing: T

    def named_in(self, problem: Problem) -> bool:
        """Return True if a reported validation problem points to the field that was deliberately made invalid."""
        return problem.path[-len(self.place) :] == self.place


_Broken = tuple[Place, str, Callable[[Rollout], Rollout]]
_BLUE_GREEN: Final = ("spec", "strategy", "blueGreen")


def _set_rollout(**fields: Any) -> Callable[[Rollout], Rollout]:
    return lambda rollout: evolve(rollout, **fields)


def _strategy(change: Callable[[BlueGreen], BlueGreen]) -> Callable[[Rollout], Rollout]:
    return lambda rollout: evolve(rollout, strategy=change(rollout.strategy))


def _set_strategy(**fields: Any) -> Callable[[Rollout], Rollout]:
    return _strategy(lambda strategy: evolve(strategy, **fields))


def _set_policy(**fields: Any) -> Callable[[Rollout], Rollout]:
    return lambda rollout: evolve(rollout, policy=evolve(rollout.policy, **fields))


def _metric(change: Callable[[Metric], Metric]) -> Callable[[Rollout], Rollout]:
    def changed(strategy: BlueGreen) -> BlueGreen:
        analysis = strategy.pre_promotion_analysis
        assert analysis is not None, "near_valid_rollouts always sets a pre-promotion analysis"
        first, *others = analysis.metrics
        return evolve(strategy, pre_promotion_analysis=evolve(analysis, metrics=(change(first), *others)))

    return _strategy(changed)


def _set_metric(**fields: Any) -> Callable[[Rollout], Rollout]:
    return _metric(lambda metric: evolve(metric, **fields))


def _hook(name: str = "step", point: HookPoint = HookPoint.BEFORE_PREVIEW, **more: Any) -> Callable[[Rollout], Rollout]:
    return _set_policy(hooks=(Hook(name, point, "command", {"argv": ["go"]}, **more),))


_PRE: Final = (*_BLUE_GREEN, "prePromotionAnalysis")
_FIRST_METRIC: Final = (*_PRE, "metrics", 0)
_ROLLOUTS: Final[tuple[_Broken, ...]] = (
    (("spec", "replicas"), "a negative number", _set_rollout(replicas=-1)),
    (("spec", "minReadySeconds"), "a negative number", _set_rollout(min_ready_seconds=-1)),
    (
        ("spec", "minReadySeconds"),
        "not less than progressDeadlineSeconds",
        _set_rollout(min_ready_seconds=60, progress_deadline_seconds=60),
    ),
    (("spec", "progressDeadlineSeconds"), "zero seconds", _set_rollout(progress_deadline_seconds=0)),
    (("spec", "rollbackWindow", "revisions"), "a negative number", _set_rollout(rollback_window_revisions=-1)),
    (("spec", "revisionHistoryLimit"), "a negative number", _set_rollout(revision_history_limit=-1)),
    (
        ("spec", "analysis", "successfulRunHistoryLimit"),
        "a negative number",
        _set_rollout(successful_run_history_limit=-1),
    ),
    (
        ("spec", "analysis", "unsuccessfulRunHistoryLimit"),
        "a negative number",
        _set_rollout(unsuccessful_run_history_limit=-1),
    ),
    (("metadata", "name"), "no name", _set_rollout(name="")),
    ((*_BLUE_GREEN, "activeService"), "no Service", _set_strategy(active_service="", preview_service="")),
    (
        (*_BLUE_GREEN, "previewService"),
        "the same Service as activeService",
        _strategy(lambda s: evolve(s, preview_service=s.active_service)),
    ),
    ((*_BLUE_GREEN, "previewReplicaCount"), "zero replicas", _set_strategy(preview_replica_count=0)),
    ((*_BLUE_GREEN, "autoPromotionSeconds"), "a negative number", _set_strategy(auto_promotion_seconds=-1)),
    ((*_BLUE_GREEN, "scaleDownDelaySeconds"), "a negative number", _set_strategy(scale_down_delay_seconds=-1)),
    (
        (*_BLUE_GREEN, "scaleDownDelayRevisionLimit"),
        "above revisionHistoryLimit",
        _set_strategy(scale_down_delay_revision_limit=11),
    ),
    (
        (*_BLUE_GREEN, "abortScaleDownDelaySeconds"),
        "a negative number",
        _set_strategy(abort_scale_down_delay_seconds=-1),
    ),
    (("spec", "policy", "layerDeadlineSeconds"), "zero seconds", _set_policy(layer_deadline_seconds=0)),
    (("spec", "policy", "settleSeconds"), "a negative number", _set_policy(settle_seconds=-0.5)),
    (("spec", "policy", "drain", "minSeconds"), "a negative number", _set_policy(drain_min_seconds=-1)),
    (("spec", "policy", "routers"), "no routers", _set_policy(routers=())),
    (
        ("spec", "policy", "routers", 1, "name"),
        "two routers with the same name",
        _set_policy(routers=(RouterSpec(), RouterSpec())),
    ),
    (("spec", "policy", "hooks", "beforePreview", 0, "name"), "an invalid hook name", _hook("Not A Name")),
    (("spec", "policy", "hooks", "beforePreview", 0, "deadlineSeconds"), "zero seconds", _hook(deadline_seconds=0)),
    (
        ("spec", "policy", "hooks", "onAbort", 0, "onDeadline"),
        "onDeadline: hold, which an onAbort hook does not allow",
        _hook(point=HookPoint.ON_ABORT, on_deadline=OnDeadline.HOLD),
    ),
    (("gates",), "a gate name reserved for repeated runs", _set_rollout(gates=(ManualGate("mine.2"),))),
    (("gates",), "two gates with the same name", _set_rollout(gates=(ManualGate("mine"), ManualGate("mine")))),
    ((*_PRE, "metrics"), "no metrics", _set_strategy(pre_promotion_analysis=Analysis(()))),
    ((*_FIRST_METRIC, "name"), "no name", _set_metric(name="")),
    ((*_FIRST_METRIC, "provider"), "no provider", _set_metric(provider="")),
    ((*_FIRST_METRIC, "count"), "an interval without a count", _set_metric(count=None, interval_seconds=5.0)),
    ((*_FIRST_METRIC, "interval"), "a count without an interval", _set_metric(count=10_000, interval_seconds=0.0)),
    (
        (*_FIRST_METRIC, "failureLimit"),
        "limits with which the metric can never fail",
        _set_metric(failure_limit=-1, consecutive_success_limit=0),
    ),
    (
        (*_FIRST_METRIC, "inconclusiveLimit"),
        "a limit greater than the metric's count",
        _metric(lambda m: evolve(m, count=m.wanted, inconclusive_limit=m.wanted + 1)),
    ),
    ((*_FIRST_METRIC, "consecutiveErrorLimit"), "a negative number", _set_metric(consecutive_error_limit=-1)),
    ((*_FIRST_METRIC, "retention"), "zero measurements", _set_metric(retention=0)),
    ((*_FIRST_METRIC, "timeoutSeconds"), "zero seconds", _set_metric(timeout_seconds=0.0)),
    ((*_FIRST_METRIC, "errorBackoffSeconds"), "zero seconds", _set_metric(error_backoff_seconds=0.0)),
)


def near_valid_rollouts() -> st.SearchStrategy[NearValid[Callable[[], Rollout]]]:
    """Return a Hypothesis strategy for rollouts in which exactly one field is invalid.

    An invalid `Rollout` cannot be constructed, so each example holds a function, `thing`, that tries to construct it.
    Calling that function raises a `SpecError` that names the invalid field.

    @given(near_valid_rollouts())
    def test_the_error_names_the_field(broken: NearValid[Callable[[], Rollout]]) -> None:
        with pytest.raises(SpecError) as refused:
            broken.thing()
        assert any(broken.named_in(problem) for problem in refused.value.problems)
    """
    valid = rollouts(pre_promotion_analysis=analyses())
    return st.builds(_near_valid_rollout, valid, st.sampled_from(_ROLLOUTS))


def _near_valid_rollout(rollout: Rollout, broken: _Broken) -> NearValid[Callable[[], Rollout]]:
    place, what, change = broken
    return NearValid(place, what, lambda: change(rollout))

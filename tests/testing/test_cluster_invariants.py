"""Invariants 9 to 12, and the scale-down rules of invariant 3, each report the bugs that are planted for them."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from typing import Any
from unittest.mock import patch

import pytest

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Rollback
from bluegreen.testing import invariants
from bluegreen.testing.simulator import (
    Ask,
    Build,
    DeleteElsewhere,
    Faults,
    Happening,
    LoseRecord,
    PodsFail,
    PointElsewhere,
    Quota,
    Refuse,
    SimulatedWorld,
    simulate,
)
from bluegreen.testing.trace import Trace
from tests.support.plants import plant
from tests.support.worlds import rollout

pytestmark = pytest.mark.search

Scenario = Callable[[], Trace]
Bug = Callable[[], AbstractContextManager[Any]]


def release(*faults: Happening, manual: bool = False) -> Trace:
    """Release v2 with 4 replicas. If `manual` is true, it waits for a promotion that never comes."""
    declared = rollout(replicas=4, auto_promotion_enabled=not manual, progress_deadline_seconds=60)
    world = SimulatedWorld.of(declared, Build("v2"), stable=Build("stable", 15), promotes_after_s=None)
    return simulate(declared, world, Faults(faults), for_s=200)


def restore_during_a_pause() -> Trace:
    return release(LoseRecord(10, 0, 0, 0, 0, routes="nothing"), manual=True)


def scale_up_under_a_quota() -> Trace:
    return release(Quota(0, 8), Ask(10, "scale 6"))


def small_scale_up_under_a_quota() -> Trace:
    return release(Quota(0, 8), Ask(10, "scale 5"))


def half_of_the_live_replicas_fail() -> Trace:
    return release(PodsFail(10, "v2", 2, 100))


def live_revision_deleted() -> Trace:
    return release(DeleteElsewhere(10, "stable"), manual=True)


def abort_without_a_live_replica() -> Trace:
    return release(PodsFail(10, "stable", 4), Ask(11, "abort"), manual=True)


def route_emptied_for_good() -> Trace:
    return release(Refuse(50, "point", 5), PointElsewhere(51, "edge", "nothing"))


def returns(*rules: str, value: Any) -> Bug:
    """Return a bug that makes functions of `decide`, such as `capacity.may_go`, always return `value`."""

    def planted() -> ExitStack:
        stack = ExitStack()
        for rule in rules:
            stack.enter_context(plant(rule, lambda *_, **__: value))
        return stack

    return planted


def first_deployment_after_a_restore() -> ExitStack:
    stack = returns("lost_record.has_rival", value=False)()
    stack.enter_context(returns("lost_record.find_stable", value=(None, ""))())
    return stack


def template_is_adopted() -> AbstractContextManager[Any]:
    def adopt(_: Any, plan: Plan) -> bool:
        if not plan.record.adopted and plan.workloads is not None:
            template = plan.workloads.template
            plan.remember(adopted=True, stable=template if template in plan.revisions else None)
        return plan.record.adopted

    return plant("release_lifecycle.adopt", adopt)


def replaced(target: str, replacement: Any) -> Bug:
    return lambda: patch(target, replacement)


def shrinks_by_one_too_many() -> AbstractContextManager[Any]:
    return plant("capacity.rejected", lambda original, plan: original(plan) and original(plan) + 1)


_any_number_is_enough = returns("rollback_window.has_enough_replicas", value=True)

CLUSTER_BUGS: list[tuple[int, Scenario, Bug, str]] = [
    (3, half_of_the_live_replicas_fail, _any_number_is_enough, "had only 2 of 4"),
    (3, scale_up_under_a_quota, shrinks_by_one_too_many, "had only 4 of 6"),
    (9, restore_during_a_pause, first_deployment_after_a_restore, "as a first deployment"),
    (9, restore_during_a_pause, template_is_adopted, "as stable without its gates"),
    (10, scale_up_under_a_quota, returns("capacity._may_shrink", value=False), "holds capacity"),
    (10, small_scale_up_under_a_quota, returns("capacity.scale_down", value=None), "holds capacity"),
    (11, live_revision_deleted, replaced("bluegreen.core.outages.is_lost", lambda *_: False), "does not recreate"),
    (
        11,
        abort_without_a_live_replica,
        returns("advice._whereabouts", value=(Rollback.DONE, False, "all traffic is on v1")),
        "all traffic",
    ),
    (
        11,
        route_emptied_for_good,
        replaced("bluegreen.core.outages._active_routes", lambda *_: {}),
        "reports Healthy",
    ),
    (12, route_emptied_for_good, returns("advice.report_mistakes", value=None), "refused"),
    (
        12,
        scale_up_under_a_quota,
        replaced("bluegreen.views.rollout.with_unready_reasons", lambda text, *_: text),
        "quota",
    ),
]
"""The invariant, a scenario, the bug, and a part of the violation's message."""


@pytest.mark.parametrize("scenario", dict.fromkeys(case[1] for case in CLUSTER_BUGS))
def test_the_scenario_breaks_no_invariant_without_a_bug(scenario: Scenario) -> None:
    invariants.check(scenario())


@pytest.mark.parametrize(("number", "scenario", "bug", "text"), CLUSTER_BUGS)
def test_the_invariant_reports_the_planted_bug(number: int, scenario: Scenario, bug: Bug, text: str) -> None:
    with bug():
        violations = list(invariants.violations(scenario(), number))
    assert any(text in violation for violation in violations), violations

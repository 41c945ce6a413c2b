"""Invariants 15, 16 and 20 report the bugs that are planted for them, and accept each legitimate way back."""

from __future__ import annotations

from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core.decide.release_lifecycle import fail
from bluegreen.core.record import Reason, Record, Retained
from bluegreen.core.spec import Rollout
from bluegreen.testing import invariants
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Crash,
    Faults,
    Happening,
    PodsFail,
    ScheduledRelease,
    SimulatedWorld,
    simulate,
)
from bluegreen.testing.trace import Trace
from tests.support.plants import plant
from tests.support.worlds import rollout
from tests.testing.explorer import rules_off
from tests.testing.test_cluster_invariants import Bug, Scenario, replaced, returns

SHOP = rollout(replicas=2, auto_promotion_enabled=True)
KEEPS_REPLICAS = evolve(SHOP, strategy=evolve(SHOP.strategy, abort_scale_down_delay_seconds=600))


def release(*faults: Happening, shop: Rollout = SHOP, **build: Any) -> Trace:
    return simulate(shop, SimulatedWorld.of(shop, Build("v2", **build)), Faults(faults), for_s=200)


def revert_and_undo() -> Trace:
    return release(Ask(10, "apply stable"), Ask(15, "undo"))


def revert_and_abort() -> Trace:
    return release(Ask(10, "apply stable"), Ask(15, "abort"), shop=KEEPS_REPLICAS)


def undo_twice() -> Trace:
    return release(Ask(10, "undo"), Ask(15, "undo"))


def undo_twice_without_an_engine() -> Trace:
    return release(Crash(9, back_after_s=10), Ask(10, "undo"), Ask(15, "undo"))


def undo_and_abort() -> Trace:
    return release(Ask(10, "undo"), Ask(15, "abort"))


def abort_and_undo_twice() -> Trace:
    return release(Ask(10, "abort"), Ask(15, "undo"), Ask(20, "undo"))


def undo_and_declare_again() -> Trace:
    return release(Ask(10, "undo"), Ask(15, "apply v2"))


def undo_and_an_outage() -> Trace:
    return release(Ask(10, "undo"), PodsFail(15, "stable", 2, 100))


def undo_and_retry() -> Trace:
    return release(Ask(10, "undo"), Ask(15, "apply v2"), Ask(20, "retry"))


def revert_and_declare_again() -> Trace:
    return release(Ask(10, "apply stable"), Ask(15, "apply v2"))


def revert_and_an_outage() -> Trace:
    return release(Ask(10, "apply stable"), PodsFail(15, "stable", 2, 100), shop=KEEPS_REPLICAS)


def crash_and_a_push() -> Trace:
    world = SimulatedWorld.of(SHOP, Build("v2", dies_after_s=12))
    push = ScheduledRelease(Build("v3", ready_after_s=NEVER), 10)
    return simulate(SHOP, evolve(world, releases=(*world.releases, push)), for_s=700)


def crash_loop() -> Trace:
    return release(dies_after_s=12, restarts=True)


def one_restart() -> Trace:
    return release(PodsFail(10, "v2", 2, 5))


def half_of_the_replicas_fail() -> Trace:
    return release(PodsFail(10, "v2", 1, 100))


def old_replicas_recover_first() -> Trace:
    return release(PodsFail(10, "v2", 2, 60), PodsFail(11, "stable", 2, 40))


@pytest.mark.parametrize(
    ("scenario", "live"),
    [
        (undo_twice, "stable"),
        (undo_twice_without_an_engine, "stable"),
        (undo_and_abort, "stable"),
        (abort_and_undo_twice, "stable"),
        (undo_and_declare_again, "stable"),
        (revert_and_undo, "stable"),
        (revert_and_abort, "stable"),
        (undo_and_retry, "v2"),
        (revert_and_declare_again, "v2"),
        (revert_and_an_outage, "v2"),
        (crash_and_a_push, "stable"),
        (undo_and_an_outage, "stable"),
        (crash_loop, "stable"),
        (one_restart, "v2"),
        (half_of_the_replicas_fail, "v2"),
        (old_replicas_recover_first, "v2"),
    ],
)
def test_the_scenario_ends_on_the_right_revision_and_breaks_no_invariant(scenario: Scenario, live: str) -> None:
    trace = scenario()
    invariants.check(trace)
    assert trace.names[trace.moments[-1].truth.shows("edge")] == live


def forgets_returns(original: Callable[..., Any], record: Record, *args: Any, **options: Any) -> Any:
    return original(evolve(record, is_return=False), *args, **options)


def _never_a_return() -> Any:
    return replaced("bluegreen.core.undo.is_return", lambda *_: False)()


@contextmanager
def _undo_leaves_no_mark() -> Generator[None]:
    with _never_a_return(), rules_off.nothing_is_rejected():
        yield


def _only_remembers_the_first_outage() -> Any:
    def watch(_: Any, plan: Any, live: Any, previous: Any) -> str:
        is_down = not plan.available(live)
        plan.remember(dead_since=(plan.record.dead_since or plan.now) if is_down else None)
        has_died = is_down and plan.passed(plan.record.dead_since, 30) and plan.is_fully_available(previous)
        return "it died" if has_died else ""

    return plant("rollback_window.has_died", watch)


def _any_shortage_is_death() -> Any:
    return plant("crash_watch.watch_stable", _fail_on_hold)


def _fail_on_hold(_: Any, plan: Any) -> None:
    if plan.record.hold and plan.record.previous:
        fail(plan, Reason.DIED, "it died")


def _keeps_the_delay() -> Any:
    return plant("replicas.retention", lambda _, __, ___, revision: Retained(revision, 30))


ROLLBACK_BUGS: list[tuple[int, Scenario, Bug, str]] = [
    (15, revert_and_undo, _never_a_return, "a completed return had left"),
    (15, undo_twice_without_an_engine, _undo_leaves_no_mark, "which was rejected"),
    (15, revert_and_abort, lambda: plant("commands.abort", forgets_returns), "pointed router edge"),
    (15, undo_and_declare_again, rules_off.nothing_is_rejected, "rejected revision"),
    (16, crash_and_a_push, rules_off.watch_only_when_healthy, "kept the dead revision"),
    (20, abort_and_undo_twice, returns("connection_draining.drain_seconds", value=30), "after its rollback"),
    (20, undo_twice, _keeps_the_delay, "after its rollback"),
    (16, one_restart, returns("rollback_window.is_held", value=False), "scaled the previous revision"),
    (16, one_restart, replaced("bluegreen.core.decide.rollback_window.RECOVERY_S", 50), "replicas 50 s before"),
    (16, one_restart, replaced("bluegreen.core.decide.rollback_window.DEAD_AFTER_S", 3), "only 3 s after"),
    (16, old_replicas_recover_first, _only_remembers_the_first_outage, "only 0 s after"),
    (16, half_of_the_replicas_fail, _any_shortage_is_death, "had 1 and 2 replicas available"),
]
"""The invariant, a scenario, the bug, and a part of the violation's message."""


@pytest.mark.parametrize(("number", "scenario", "bug", "text"), ROLLBACK_BUGS)
def test_the_invariant_reports_the_planted_bug(number: int, scenario: Scenario, bug: Bug, text: str) -> None:
    with bug():
        violations = list(invariants.violations(scenario(), number))
    assert any(text in violation for violation in violations), violations

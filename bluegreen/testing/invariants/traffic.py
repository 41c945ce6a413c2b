"""Invariants 1 and 2: live traffic goes only to available revisions, and no router is left without a backend."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.actions import Point
from bluegreen.core.record import Degraded, Promoting, Reason
from bluegreen.core.snapshot import Observed, RouterState
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.trace_queries import (
    SKEW_S,
    Broken,
    Facts,
    available,
    available_behind,
    has_address,
    is_active_point,
    none_cached,
    scale_down_pending,
)
from bluegreen.testing.trace import Turn

IMMEDIATE_ROLLBACK_FRACTION = 0.75
"""The fraction of desired replicas that the stable revision needs for an immediate rollback."""
BACK_AFTER_S = 30
"""Seconds after which a rollback may proceed with as little as one available replica."""
EARLY_ROLLBACK = "too early for a rollback"
"""Part of the violation message for a rollback before `BACK_AFTER_S`. The explorer matches on it."""


def check_traffic_needs_availability(facts: Facts) -> Iterator[Broken]:
    """Check invariant 1: live traffic moves only to a revision that the engine's snapshot showed as available.

    A write that points a router at the revision that it already routes to is allowed, because it moves no traffic.
    """
    for landed in facts.landed:
        action = landed.action
        if not isinstance(action, Point) or not is_active_point(action):
            continue
        turn = landed.turn
        revision = action.revision
        state = turn.layers.get(action.layer)
        event = f"{turn.who} pointed router {action.layer} at {revision}"
        fence = state is not None and state.active == revision
        if state is None or (turn.revisions is None and not fence):
            unseen = f"router {action.layer}" if state is None else "the workloads"
            yield Broken(landed.number, f"{event} without an uncached read of {unseen}")
        elif not fence and (problem := _availability_problem(facts, turn, state, action)):
            yield Broken(landed.number, f"{event}, {problem}")


def _availability_problem(facts: Facts, turn: Turn, state: RouterState, action: Point) -> str:
    """Return why the revision has too few available replicas to receive live traffic, or "" if it has enough."""
    revision = action.revision
    desired = turn.look.rollout.replicas
    count = available(turn, revision)
    observed = f"with {count} of {desired} replicas observed as available"
    if count < 1:
        return observed
    if revision != turn.decision.record.stable:
        return "" if count >= desired >= 1 else f"which promoted that revision {observed}"
    if count >= IMMEDIATE_ROLLBACK_FRACTION * max(desired, 1) or not available_behind(turn, state.active, revision):
        return ""
    waited_s = _rollback_wait_s(facts, turn, action.layer, revision)
    if waited_s >= BACK_AFTER_S - SKEW_S:
        return ""
    return (
        f"{EARLY_ROLLBACK} {observed}: the rollback from {state.active} had waited only {waited_s:.0f} s"
        f" for more replicas, instead of {BACK_AFTER_S} s"
    )


def _rollback_wait_s(facts: Facts, turn: Turn, layer: str, revision: RevisionId) -> float:
    """Return how many seconds the router `layer` has been waiting to be rolled back to `revision`.

    The wait is measured on both the simulation's clock and the engine's clock, and the longer result is returned.
    """
    first = turn
    for earlier in reversed([other for other in facts.turns if other.number < turn.number]):
        record = earlier.decision.record
        state = earlier.layers.get(layer)
        if record.stable != revision or isinstance(record.phase, Promoting):
            break
        if state is not None and state.active == revision and state.converged:
            break
        first = earlier
    return max(turn.at_s - first.at_s, (turn.look.at - first.look.at).total_seconds())


def check_no_router_left_empty(facts: Facts) -> Iterator[Broken]:
    """Check invariant 2: no decision leaves a router without an available replica to send traffic to.

    The engine must also repair a router that already has no such replica. If an uncached read shows one, and the stable
    revision is available, the engine must point the router at the stable revision.
    """
    for landed in facts.landed:
        action = landed.action
        if not isinstance(action, Point) or not is_active_point(action):
            continue
        state = landed.turn.layers.get(action.layer)
        if state is None or state.active == action.revision:
            continue
        event = f"{landed.turn.who} moved router {action.layer} from {state.active} to {action.revision}"
        if not available(landed.turn, action.revision):
            yield Broken(landed.number, f"{event}, although it had observed no available replica of that revision")
        elif not has_address(landed.turn, state, action.revision):
            yield Broken(landed.number, f"{event}, for which the router had no address")
    for turn in facts.turns:
        yield from _check_empty_routers(turn)


def _check_empty_routers(turn: Turn) -> Iterator[Broken]:
    record = turn.decision.record
    stable = record.stable
    frozen = isinstance(record.phase, Degraded) and record.phase.reason is Reason.FROZEN
    exempt = (
        record.current if frozen else stable
    )  # `onFailure: freeze` keeps traffic on the revision even if it is down
    if stable is None or isinstance(record.phase, Promoting) or not isinstance(turn.look.snapshot.workloads, Observed):
        return
    if not none_cached(turn) or not available(turn, stable) or scale_down_pending(record, stable):
        return
    pointed = {action.layer for action in turn.decision.actions if isinstance(action, Point)}
    for name, state in turn.layers.items():
        empty = state.active not in (stable, exempt) and not available_behind(turn, state.active)
        if empty and has_address(turn, state, stable) and name not in pointed:
            yield Broken(
                turn.number,
                f"{turn.who} observed router {name} routing to {state.active}, which has no available replica,"
                f" and did not fix it although the stable revision {stable}"
                f" had {available(turn, stable)} replicas available",
            )

"""Helpers shared by the invariant checks: a trace's turns and accepted actions, and who set each router's target."""

from __future__ import annotations

from attrs import frozen

from bluegreen.core.actions import Point
from bluegreen.core.record import RECOVERING, Degraded, Reason, Record
from bluegreen.core.snapshot import Everything, Nothing, Observed, RouterState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.testing.trace import Landed, Trace, Turn

HEAL_LIMIT_S = 60
"""The maximum delay, in seconds, before repeated external edits are reverted."""
SKEW_S = 1.0
"""The tolerated clock skew between two engines, in seconds. One engine may count from the other's timestamp."""


@frozen
class Broken:
    """An invariant violation: the number of the moment, and a message that names the objects involved."""

    number: int
    sentence: str


@frozen
class Facts:
    """Data derived once from a trace and shared by all checks.

    `engine_routed[number][layer]` is True if, at that moment, the router's target was set by an engine's write.
    """

    trace: Trace
    turns: list[Turn]
    landed: list[Landed]
    engine_routed: list[dict[str, bool]]

    @staticmethod
    def of(trace: Trace) -> Facts:
        """Derive the facts from a trace."""
        landed = trace.landed()
        points = {write.number: write.action for write in landed if is_active_point(write.action)}
        engine_routed: list[dict[str, bool]] = []
        for moment in trace.moments:
            before = trace.moments[max(moment.number - 1, 0)].truth
            point = points.get(moment.number)
            if engine_routed and point is None and moment.truth is before:
                engine_routed.append(engine_routed[-1])
                continue
            by_layer = dict(engine_routed[-1]) if engine_routed else dict.fromkeys(moment.truth.layers, False)
            for name, layer in moment.truth.layers.items():
                if isinstance(point, Point) and point.layer == name:
                    by_layer[name] = by_layer[name] or before.shows(name) != point.revision
                elif layer.active != before.shows(name):
                    by_layer[name] = False
            engine_routed.append(by_layer)
        return Facts(trace, trace.turns(), landed, engine_routed)


def is_active_point(action: object) -> bool:
    """Return True if the action writes a router's active slot."""
    return isinstance(action, Point) and action.slot is Slot.ACTIVE


def all_live(turn: Turn) -> bool:
    """Return True if the turn observed every router and the workloads with uncached reads."""
    return turn.revisions is not None and len(turn.layers) == len(turn.look.snapshot.layers)


def none_cached(turn: Turn) -> bool:
    """Return True if none of the turn's observations came from a cache."""
    parts = [turn.look.snapshot.workloads, *(layer.seen for layer in turn.look.snapshot.layers)]
    return all_live(turn) or all(part.live for part in parts if isinstance(part, Observed))


def available(turn: Turn, revision: RevisionId | Nothing | None) -> int:
    """Return the number of available replicas that the turn observed for the revision."""
    state = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    return state.available if state else 0


def available_behind(turn: Turn, target: Shown, besides: RevisionId | None = None) -> int:
    """Return the number of available replicas that the turn observed behind a target, excluding revision `besides`."""
    if isinstance(target, Everything):
        return sum(state.available for state in (turn.revisions or {}).values() if state.id != besides)
    return available(turn, target) if isinstance(target, str) and target != besides else 0


def traffic_writes(turn: Turn) -> list[Point]:
    """Return the turn's actions that write an active slot."""
    return [action for action in turn.decision.actions if isinstance(action, Point) and action.slot is Slot.ACTIVE]


def has_address(turn: Turn, state: RouterState, revision: RevisionId | Nothing) -> bool:
    """Return True if the router has the address of an observed replica of the revision, or needs no addresses."""
    observed = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    replica_addresses = set(observed.addresses) if observed else set[str]()
    prepared = [set(target.addresses) for target in state.prepared or () if target.revision == revision]
    return state.prepared is None or any(
        not replica_addresses or replica_addresses & addresses for addresses in prepared
    )


def has_failed(record: Record) -> bool:
    """Return True if the attempt was aborted or failed and must roll back, rather than recovering or being frozen."""
    phase = record.phase
    return isinstance(phase, Degraded) and phase.reason not in RECOVERING | {Reason.FROZEN}


def scale_down_pending(record: Record, revision: RevisionId) -> bool:
    """Return True if a scale-down of the revision is pending and may still take effect."""
    return any(write.object == f"revision:{revision}" for write in record.outstanding)

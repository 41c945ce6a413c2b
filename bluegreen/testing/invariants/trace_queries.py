"""Helpers that the invariant checks share, to query a test's event log for what engines observed, decided and did."""

from __future__ import annotations

from attrs import frozen

from bluegreen.core.actions import Point
from bluegreen.core.record import RECOVERING, Degraded, Reason, Record
from bluegreen.core.snapshot import Everything, Nothing, Observed, RouterState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.testing.trace import Trace, Turn
from bluegreen.testing.trace.events import Landed

SKEW_S = 1.0
"""The tolerated clock skew between two engines, in seconds.

It matters because an engine may measure a delay from a timestamp that another engine saved.
"""


@frozen
class Broken:
    """An invariant violation found in a test's event log. `number` is the log entry, and `sentence` the message."""

    number: int
    sentence: str


@frozen
class Facts:
    """The data that all invariant checks need, computed once from a test's event log (the trace).

    - `turns`: each decision, with the snapshot that it was based on.
    - `landed`: each action that took effect.
    - `engine_routed`: one mapping per log entry, from router name to a boolean. True means that an engine, and not
      another process, was the last to change where that router sends live traffic.
    """

    trace: Trace
    turns: list[Turn]
    landed: list[Landed]
    engine_routed: list[dict[str, bool]]

    @staticmethod
    def of(trace: Trace) -> Facts:
        """Extract the decisions, the successful actions and the routing history that the invariant checks need."""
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
    """Return True if the action sets a router's active route, which decides where live traffic goes."""
    return isinstance(action, Point) and action.slot is Slot.ACTIVE


def all_live(turn: Turn) -> bool:
    """Return True if the engine's snapshot has a successful, uncached read of every router and of the workloads."""
    return turn.revisions is not None and len(turn.layers) == len(turn.look.snapshot.layers)


def none_cached(turn: Turn) -> bool:
    """Return True if no part of the engine's snapshot came from a cache. Failed reads are ignored."""
    parts = [turn.look.snapshot.workloads, *(layer.seen for layer in turn.look.snapshot.layers)]
    return all_live(turn) or all(part.live for part in parts if isinstance(part, Observed))


def available(turn: Turn, revision: RevisionId | Nothing | None) -> int:
    """Return how many available replicas the revision had in the snapshot of one reconcile pass (`turn`).

    Returns 0 if the engine's read of the workloads failed or came from a cache.
    """
    state = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    return state.available if state else 0


def available_behind(turn: Turn, target: Shown, besides: RevisionId | None = None) -> int:
    """Return how many available replicas a route to `target` would reach.

    `target` may be one revision or all revisions. Replicas of the revision `besides` are not counted. The counts come
    from the snapshot that the engine took in the reconcile pass `turn`.
    """
    if isinstance(target, Everything):
        return sum(state.available for state in (turn.revisions or {}).values() if state.id != besides)
    return available(turn, target) if isinstance(target, str) and target != besides else 0


def traffic_writes(turn: Turn) -> list[Point]:
    """Return the actions from one reconcile pass (`turn`) that set where a router sends live traffic."""
    return [action for action in turn.decision.actions if isinstance(action, Point) and action.slot is Slot.ACTIVE]


def has_address(turn: Turn, state: RouterState, revision: RevisionId | Nothing) -> bool:
    """Return True if a router has the address of at least one of the revision's replicas, so it can route to them.

    `state` is the router's state. The replicas come from the snapshot of the reconcile pass `turn`. The result is
    always True for a router that needs no addresses, such as one that selects pods by label.
    """
    observed = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    replica_addresses = set(observed.addresses) if observed else set[str]()
    prepared = [set(target.addresses) for target in state.prepared or () if target.revision == revision]
    return state.prepared is None or any(
        not replica_addresses or replica_addresses & addresses for addresses in prepared
    )


def has_failed(record: Record) -> bool:
    """Return True if the attempt was aborted or has failed, so that traffic must be rolled back.

    Return False if the rollout is Degraded but may still recover, or if `onFailure: freeze` keeps traffic in place.
    """
    phase = record.phase
    return isinstance(phase, Degraded) and phase.reason not in RECOVERING | {Reason.FROZEN}


def scale_down_pending(record: Record, revision: RevisionId) -> bool:
    """Return True if the record lists a scale-down of the revision that is unconfirmed and may still take effect."""
    return any(write.object == f"revision:{revision}" for write in record.outstanding)


def seconds_between(earlier: Turn, later: Turn) -> tuple[float, float]:
    """Return the time between two decisions on the simulation's clock, and on the engines' clocks."""
    return later.at_s - earlier.at_s, (later.look.at - earlier.look.at).total_seconds()

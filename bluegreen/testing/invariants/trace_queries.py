"""What the checks share: the turns and landed actions of a trace, and who it was that made a layer show something."""

from __future__ import annotations

from attrs import frozen

from bluegreen.core.actions import Point
from bluegreen.core.record import RECOVERING, Degraded, Reason, Record
from bluegreen.core.snapshot import Everything, Nothing, Observed, RouterState, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.testing.trace import Landed, Trace, Turn

HEAL_LIMIT_S = 60
"""An outsider's repeated edits are undone after this many seconds at the latest."""
SKEW_S = 1.0
"""So far apart may the clocks of two engines be: one dates the moment from which the other counts."""


@frozen
class Broken:
    """A breach: the moment's number, and a sentence that names the objects."""

    number: int
    sentence: str


@frozen
class Facts:
    """A trace, read once. `ours[number][layer]`: at this moment the layer shows what an engine's write gave it."""

    trace: Trace
    turns: list[Turn]
    landed: list[Landed]
    ours: list[dict[str, bool]]

    @staticmethod
    def of(trace: Trace) -> Facts:
        """Reads the trace."""
        landed = trace.landed()
        points = {one.number: one.action for one in landed if is_active_point(one.action)}
        ours: list[dict[str, bool]] = []
        for moment in trace.moments:
            before = trace.moments[max(moment.number - 1, 0)].truth
            point = points.get(moment.number)
            if ours and point is None and moment.truth is before:
                ours.append(ours[-1])
                continue
            known = dict(ours[-1]) if ours else dict.fromkeys(moment.truth.layers, False)
            for name, layer in moment.truth.layers.items():
                if isinstance(point, Point) and point.layer == name:
                    known[name] = known[name] or before.shows(name) != point.revision
                elif layer.active != before.shows(name):
                    known[name] = False
            ours.append(known)
        return Facts(trace, trace.turns(), landed, ours)


def is_active_point(action: object) -> bool:
    """The action writes a layer's active slot."""
    return isinstance(action, Point) and action.slot is Slot.ACTIVE


def all_live(turn: Turn) -> bool:
    """The turn saw every layer and the workloads, live."""
    return turn.revisions is not None and len(turn.layers) == len(turn.look.snapshot.layers)


def none_cached(turn: Turn) -> bool:
    """Nothing that this turn saw came from a cache."""
    parts = [turn.look.snapshot.workloads, *(one.seen for one in turn.look.snapshot.layers)]
    return all_live(turn) or all(part.live for part in parts if isinstance(part, Observed))


def available(turn: Turn, revision: RevisionId | Nothing | None) -> int:
    """How many replicas of the revision this turn saw available."""
    state = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    return state.available if state else 0


def available_behind(turn: Turn, shown: Shown, besides: RevisionId | None = None) -> int:
    """How many replicas this turn saw behind what a slot shows, those of the revision `besides` left out."""
    if isinstance(shown, Everything):
        return sum(one.available for one in (turn.revisions or {}).values() if one.id != besides)
    return available(turn, shown) if isinstance(shown, str) and shown != besides else 0


def traffic_writes(turn: Turn) -> list[Point]:
    """The writes of active slots that this turn decided."""
    return [one for one in turn.decision.actions if isinstance(one, Point) and one.slot is Slot.ACTIVE]


def has_address(turn: Turn, state: RouterState, revision: RevisionId | Nothing) -> bool:
    """The layer has an address of a replica that this turn saw, or needs none."""
    seen = (turn.revisions or {}).get(revision) if isinstance(revision, str) else None
    there = set(seen.addresses) if seen else set[str]()
    prepared = [set(one.addresses) for one in state.prepared or () if one.revision == revision]
    return state.prepared is None or any(not there or there & addresses for addresses in prepared)


def has_failed(record: Record) -> bool:
    """The attempt was aborted or has failed, and traffic has to go back: neither recovering by itself nor frozen."""
    phase = record.phase
    return isinstance(phase, Degraded) and phase.reason not in RECOVERING | {Reason.FROZEN}


def scale_down_pending(record: Record, revision: RevisionId) -> bool:
    """A scale-down of the revision may still land."""
    return any(one.object == f"revision:{revision}" for one in record.outstanding)

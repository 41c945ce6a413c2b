"""Safety: holds each decision, and each action that lands, against the invariants, one turn at a time."""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.backends.memory import World as MemoryWorld
from bluegreen.core.actions import Forget, Point, Retire
from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.testing.explorer.states import PendingAction, WorldState
from bluegreen.testing.invariants import INVARIANTS, Broken
from bluegreen.testing.invariants.trace_queries import Facts
from bluegreen.testing.invariants.traffic import BACK_AFTER_S
from bluegreen.testing.trace import Landed, Moment, Trace, TrueLayer, TrueRevision, Truth, Turn

BY_TURN: Final = (1, 2, 3, 4, 5, 6, 8)
"""The invariants that one look and its decision can break, whatever came before."""
AT_THE_END: Final = (5, 6, 7)
"""Those that the world can break when it is at rest."""

WAYS_OUT: Final = ("promote --full", "retry", "apply")
"""What a person can do where traffic cannot go back; the message of a phase that stays so has to name one."""


class InvariantChecker:
    """Checks what engines decide, and where they leave the world, against the invariants."""

    def __init__(self, rollout: Rollout) -> None:
        self._world = MemoryWorld(rollout, clock=lambda: 0.0)
        self._empty = Trace(self._world)

    def check_decision(self, turn: Turn) -> str:
        """The first invariant that the decision breaks by its own look; empty when it breaks none."""
        truth = truth_as_observed(turn)
        landed = list[Landed]()
        for action in turn.decision.actions:
            if isinstance(action, Point | Retire | Forget):
                landed.append(Landed(len(landed), 0.0, turn, action, truth, truth))
        nobody = dict.fromkeys(truth.layers, False)
        facts = Facts(self._empty, [turn], landed, [nobody] * len(landed))
        for number in BY_TURN:
            for found in INVARIANTS[number][1](facts):
                if not _known_otherwise(found, facts):
                    return f"invariant {number}: {found.sentence}"
        return ""

    def check_end(self, turn: Turn, truth: Truth) -> str:
        """Why the world is not at rest as it should be, after this last turn in it; empty when it is."""
        record = turn.decision.record
        empty = any(not isinstance(one.active, str) for one in truth.layers.values())
        if empty and record.stable not in truth.revisions:
            # What there was to go back to was deleted, and what a layer shows cannot be written anew.
            said = record.phase.message
            held = "holding still" in said and not any(truth.available(one) for one in truth.revisions)
            if record.stable is None or held or any(one in said for one in WAYS_OUT):
                return ""
            return f"invariant 5: {record.stable} is gone, layers show nothing, and no way out is named: {said}"
        if not truth.available(record.stable):
            # With nothing to go back to, nothing is written anew: a person has to choose first what is to be.
            kept = () if record.stable is None else ("layer:",)
            left = tuple(one for one in record.outstanding if one.object.startswith(kept))
            truth = evolve(truth, record=evolve(record, outstanding=left))
        trace = Trace(self._world)
        trace.calm_at_s = 0.0
        trace.moments.append(Moment(0, 0.0, turn.who, "rests", truth))
        facts = Facts(trace, [turn], [], [dict.fromkeys(truth.layers, False)])
        for number in AT_THE_END:
            for found in INVARIANTS[number][1](facts):
                return f"invariant {number}: {found.sentence}"
        return ""


def truth_as_observed(turn: Turn) -> Truth:
    """The world as it is if nothing has changed since the look."""
    layers = {name: TrueLayer(one.active, one.version) for name, one in turn.layers.items()}
    known = turn.revisions or {}
    revisions = {name: TrueRevision(one.replicas, one.available, one.version) for name, one in known.items()}
    return Truth(layers, revisions, turn.decision.record)


def _known_otherwise(found: Broken, facts: Facts) -> bool:
    """One turn does not show how long a layer has been waiting, nor what was stable earlier: the record tells of it."""
    turn = facts.turns[0]
    record = turn.look.record
    sentence = found.sentence
    if record is None:
        return False
    if "it was not stable before" in sentence:
        return any(f"no gate about {one} " in sentence for one in record.proven)
    if ", back, " not in sentence:
        return False
    layer = facts.landed[found.number].action.layer  # type: ignore[union-attr]
    since = turn.decision.record.layer(layer).off_since
    return since is not None and (turn.look.at - since).total_seconds() >= BACK_AFTER_S


def check_landing(
    world: WorldState, action: PendingAction, now: Record | None, names: tuple[RevisionId, ...], layers: tuple[str, ...]
) -> str:
    """What is broken by this action, accepted by the world as it is just before; empty when nothing is."""
    if action.kind == "point" and world.layers[action.on].active != action.revision:  # else it only ends another write
        work = world.workloads[action.revision]
        name = names[action.revision]
        if world.emptied >> action.revision & 1 and not (work and work[0]):
            return f"invariant 3: an engine pointed layer {layers[action.on]} at {name}, which was scaled down"
        if now is not None and action.attempt not in (0, now.attempt) and now.stable != name:
            what = f"an engine promoted {name} on layer {layers[action.on]} in attempt {action.attempt}"
            return f"invariant 4: {what}, and the write landed in attempt {now.attempt}"
    if action.kind in ("retire", "forget"):
        for number, layer in enumerate(world.layers):
            if layer.active == action.revision and world.ours >> number & 1:
                what = f"an engine scaled {names[action.revision]} down while layer {layers[number]} shows it"
                return f"invariant 3: {what}"
    return ""

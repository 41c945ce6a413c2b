"""The model checker's safety checks: no engine decision, and no write that takes effect, may violate an invariant."""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.backends.memory import World as MemoryWorld
from bluegreen.core.actions import Forget, Point, Retire
from bluegreen.core.record import Record
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.testing.explorer.states import PendingAction, WorldState
from bluegreen.testing.invariants import INVARIANTS
from bluegreen.testing.invariants.promotion import UNPROVEN_FAST_TRACK, skipped_gates_text
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.invariants.traffic import BACK_AFTER_S, EARLY_ROLLBACK
from bluegreen.testing.trace import Trace, Turn
from bluegreen.testing.trace.events import Landed, Moment, TrueLayer, TrueRevision, Truth

BY_TURN: Final = (1, 2, 3, 4, 5, 6, 8, 13, 14, 17, 18, 19)
"""The invariants that a single observation and its decision can violate, regardless of history."""
AT_THE_END: Final = (5, 6, 7, 14)
"""The numbers of the invariants that are checked on the final state, once the engine has nothing left to do."""

REMEDIES: Final = ("promote --full", "retry", "apply")
"""Commands that a user can run if traffic cannot be rolled back. The status message must then suggest one."""


class InvariantChecker:
    """Checks the engine's decisions, and a rollout's final state, against the rules that every release must obey."""

    def __init__(self, rollout: Rollout) -> None:
        self._world = MemoryWorld(rollout, clock=lambda: 0.0)
        self._empty = Trace(self._world)

    def check_decision(self, turn: Turn) -> str:
        """Check one engine decision against the invariants. Return the first violation, or "" if there is none.

        `turn` holds the decision and the snapshot that it was based on.
        """
        truth = truth_as_observed(turn)
        landed = list[Landed]()
        for action in turn.decision.actions:
            if isinstance(action, Point | Retire | Forget):
                landed.append(Landed(len(landed), 0.0, turn, action, truth, truth))
        engine_routed = dict.fromkeys(truth.layers, False)
        facts = Facts(self._empty, [turn], landed, [engine_routed] * len(landed))
        for number in BY_TURN:
            for broken in INVARIANTS[number][1](facts):
                if not _is_excused_by_record(broken, facts):
                    return f"invariant {number}: {broken.sentence}"
        return ""

    def check_end(self, turn: Turn, truth: Truth) -> str:
        """Check the final state of a rollout. Return the first invariant violation, or "" if there is none.

        `turn` is the engine's last snapshot and decision. `truth` is the actual state of the routers and revisions.
        """
        record = turn.decision.record
        empty = any(not isinstance(layer.active, str) for layer in truth.layers.values())
        if empty and record.stable not in truth.revisions:
            # The rollback target was deleted, and a router without a revision cannot be rewritten to the same target.
            message = record.phase.message
            held = "holding still" in message and not any(truth.available(revision) for revision in truth.revisions)
            if record.stable is None or held or any(remedy in message for remedy in REMEDIES):
                return ""
            problem = f"the stable revision {record.stable} no longer exists and a router routes to no revision"
            return f"invariant 5: {problem}, but the status message suggests no remedy: {message}"
        if not truth.available(record.stable):
            # Without a rollback target the engine rewrites nothing, because an operator must decide what to do first.
            kept = () if record.stable is None else ("layer:",)
            pending = tuple(write for write in record.outstanding if write.object.startswith(kept))
            truth = evolve(truth, record=evolve(record, outstanding=pending))
        trace = Trace(self._world)
        trace.calm_at_s = 0.0
        trace.moments.append(Moment(0, 0.0, turn.who, "rests", truth))
        facts = Facts(trace, [turn], [], [dict.fromkeys(truth.layers, False)])
        for number in AT_THE_END:
            for broken in INVARIANTS[number][1](facts):
                return f"invariant {number}: {broken.sentence}"
        return ""


def truth_as_observed(turn: Turn) -> Truth:
    """Return the state of the routers and revisions as an engine saw it, for the invariant checks to treat as real.

    `turn` holds the engine's snapshot and the decision that it made from that snapshot.
    """
    layers = {name: TrueLayer(state.active, state.version) for name, state in turn.layers.items()}
    observed = turn.revisions or {}
    revisions = {name: TrueRevision(state.replicas, state.available, state.version) for name, state in observed.items()}
    return Truth(layers, revisions, turn.decision.record)


def _is_excused_by_record(broken: Broken, facts: Facts) -> bool:
    """Return True if a reported invariant violation is a false positive caused by checking one decision in isolation.

    Without earlier events, the checks cannot know how long a rollback has been waiting, or which revisions were stable
    before. This function looks up both in the record.
    """
    turn = facts.turns[0]
    record = turn.look.record
    sentence = broken.sentence
    if record is None:
        return False
    if UNPROVEN_FAST_TRACK in sentence:
        undone_to = {record.undo.target} & {*record.stable_order} - {*record.failed} if record.undo else ()
        return any(skipped_gates_text(revision) in sentence for revision in (*record.proven, *undone_to))
    if EARLY_ROLLBACK not in sentence:
        return False
    layer = facts.landed[broken.number].action.layer  # type: ignore[union-attr]
    since = turn.decision.record.layer(layer).off_since
    return since is not None and (turn.look.at - since).total_seconds() >= BACK_AFTER_S


def check_history(world: WorldState, turn: Turn) -> str:
    """Return how the decision of `turn` violates invariant 15 or 16, given the history that `world` keeps, or ""."""
    if problem := world.returns.decision_problem(turn):
        return f"invariant 15: {problem}"
    problem = world.watch.problem(turn)
    return problem and f"invariant 16: {problem}"


def check_landing(
    world: WorldState,
    action: PendingAction,
    record: Record | None,
    names: tuple[RevisionId, ...],
    layers: tuple[str, ...],
    desired: int = 1,
) -> str:
    """Check whether an engine's write (`action`) would violate an invariant if it took effect now.

    Return a description of the violation, or "" if there is none. `world` is the model checker's current state of the
    routers and workloads. It refers to revisions and routers by their index in `names` and `layers`. Replicas
    beyond `desired` may be removed at any time.
    """
    if action.kind == "point" and world.layers[action.on].active != action.revision:  # otherwise it only fences a write
        counts = world.workloads[action.revision]
        name = names[action.revision]
        if world.emptied >> action.revision & 1 and not (counts and counts[0]):
            return f"invariant 3: an engine pointed router {layers[action.on]} at {name}, which was scaled down"
        if problem := world.returns.switch_problem(layers[action.on], name):
            return f"invariant 15: {problem}"
        if world.ungated >> action.revision & 1:
            event = f"an engine pointed router {layers[action.on]} at {name} after the record was lost"
            return f"invariant 4: {event}, although that revision has not passed its gates"
        if record is not None and record.current != name and (reason := unfit_reason(record, name)):
            return f"invariant 13: an engine pointed router {layers[action.on]} back at {name} although {reason}"
        if record is not None and action.attempt not in (0, record.attempt) and record.stable != name:
            event = f"an engine promoted {name} on router {layers[action.on]} in attempt {action.attempt}"
            return f"invariant 4: {event}, but the write took effect in attempt {record.attempt}"
    if action.kind == "forget" or (action.kind == "retire" and action.amount < desired):
        for number, layer in enumerate(world.layers):
            if layer.active == action.revision and world.engine_routed >> number & 1:
                event = f"an engine scaled {names[action.revision]} down while router {layers[number]} routes to it"
                return f"invariant 3: {event}"
    return ""

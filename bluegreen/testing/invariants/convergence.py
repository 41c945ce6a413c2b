"""Invariants 5, 6 and 7: an abort rolls traffic back, all routers agree, and the rollout finishes once faults stop."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.record import Degraded, Healthy, Progressing, Promoting, Reason, Record, rejection_of
from bluegreen.core.snapshot import Observed, RouterState, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.replicas import ENOUGH_FRACTION, is_marked_unserved
from bluegreen.testing.invariants.trace_queries import (
    Broken,
    Facts,
    all_live,
    available,
    available_behind,
    has_address,
    has_failed,
    none_cached,
    scale_down_pending,
    traffic_writes,
)
from bluegreen.testing.invariants.traffic import IMMEDIATE_ROLLBACK_FRACTION
from bluegreen.testing.trace import Turn
from bluegreen.testing.trace.events import Moment, Truth


def check_abort_rolls_back(facts: Facts) -> Iterator[Broken]:
    """Check invariant 5: an abort always rolls traffic back.

    After an abort, each decision must point every router that it safely can at the stable revision, or its status
    message must explain why not. At the end of the trace, all routers must route to the stable revision if it is
    available.
    """
    for turn in facts.turns:
        record = turn.decision.record
        if not has_failed(record) or record.stable is None:
            continue
        for name, state in _routers_not_rolled_back(turn, record.stable):
            yield Broken(
                turn.number,
                f"{turn.who} left router {name} routing to {state.active} after an abort, although {record.stable}"
                f" had {available(turn, record.stable)} of {turn.look.rollout.replicas} replicas available",
            )
        if none_cached(turn):
            yield from _check_degraded_message(turn, record.stable)
    for before, moment in zip(facts.trace.moments, facts.trace.moments[1:], strict=False):
        yield from _check_aborted_not_stable(before.truth.record, moment)
    end = _final_state(facts)
    if end is None:
        return
    truth, record = end
    if has_failed(record) and record.stable is not None and truth.available(record.stable):
        for name, layer in truth.layers.items():
            serving = truth.available(layer.active) if isinstance(layer.active, str) else 0
            if layer.active != record.stable and not _stays_off_rejected(record, layer.active, serving):
                yield Broken(
                    facts.trace.moments[-1].number,
                    f"the attempt has failed, but at the end of the simulation router {name} still routes to"
                    f" {layer.active} instead of the stable revision {record.stable}",
                )


def _stays_off_rejected(record: Record, shown: Shown, serving: int) -> bool:
    """Return True if a route reaches `serving` replicas, and so must not return to a stable revision that is undone."""
    return isinstance(shown, str) and serving > 0 and rejection_of(record, record.stable) is not None


def _check_aborted_not_stable(before: Record | None, moment: Moment) -> Iterator[Broken]:
    """Check that a revision that is aborted after becoming Healthy does not remain the stable revision."""
    after = moment.truth.record
    if before is None or after is None or after is before or not isinstance(before.phase, Healthy):
        return
    aborted = before.phase.revision
    if has_failed(after) and after.phase.revision == aborted and after.stable == aborted:
        yield Broken(moment.number, f"revision {aborted} was aborted while Healthy, but is still recorded as stable")


def _routers_not_rolled_back(turn: Turn, stable: RevisionId) -> Iterator[tuple[str, RouterState]]:
    """Yield each router that this decision could have pointed back at the stable revision, but did not.

    Nothing is yielded if an immediate rollback is unsafe, for example because too few stable replicas are available.
    """
    record = turn.decision.record
    desired = max(turn.look.rollout.replicas, 1)
    if (
        not none_cached(turn)
        or scale_down_pending(record, stable)
        or available(turn, stable) < IMMEDIATE_ROLLBACK_FRACTION * desired
    ):
        return
    moved = {write.layer for write in traffic_writes(turn) if write.revision == stable}
    for name, state in turn.layers.items():
        # When external edits keep recurring, the engine reverts them with an increasing delay.
        backing_off = record.layer(name).heals >= 2 and available_behind(turn, state.active, stable) > 0
        if _stays_off_rejected(record, state.active, available_behind(turn, state.active, stable)):
            continue
        if state.active != stable and name not in moved and has_address(turn, state, stable) and not backing_off:
            yield name, state


def _check_degraded_message(turn: Turn, stable: RevisionId) -> Iterator[Broken]:
    record = turn.decision.record
    workloads = turn.look.snapshot.workloads
    declared = workloads.value.template if isinstance(workloads, Observed) else record.current
    # A stored `undo` starts its target's attempt even if the failed revision is declared again.
    superseded = bool(record.request or record.undo) or declared != record.current
    message = record.phase.message
    held = [
        name
        for name, state in turn.layers.items()
        if state.active != stable and isinstance(state.active, str) and available(turn, state.active)
    ]
    if not message:
        yield Broken(turn.number, f"{turn.who} reports Degraded without a message")
    elif held and not superseded and all_live(turn) and not available(turn, stable) and "promote --full" not in message:
        yield Broken(
            turn.number,
            f"{turn.who} does not roll back routers {', '.join(held)} because the stable revision {stable} is"
            f" unavailable, but the status message suggests no remedy: {message}",
        )


def check_routers_agree(facts: Facts) -> Iterator[Broken]:
    """Check invariant 6: all routers route to the same revision, or are converging on it.

    - A rollout may become Healthy only after every router was observed routing to the stable revision.
    - While it is Healthy, the engine must correct any router that routes elsewhere.
    - At the end of the trace, the routers must agree, unless the rollout's status reports a problem.
    """
    for turn in facts.turns:
        before = turn.look.record
        record = turn.decision.record
        if not isinstance(record.phase, Healthy) or record.stable is None:
            continue
        if before is None or not isinstance(before.phase, Healthy) or before.phase.revision != record.phase.revision:
            for layer in turn.look.snapshot.layers:
                state = turn.layers.get(layer.name)
                if state is None or state.active != record.stable or not state.converged:
                    problem = (
                        "was not observed"
                        if state is None
                        else f"routes to {state.active} (change propagated: {state.converged})"
                    )
                    yield Broken(
                        turn.number, f"{turn.who} reports {record.stable} as Healthy, but router {layer.name} {problem}"
                    )
        for name, state in _routers_not_rolled_back(turn, record.stable):
            yield Broken(
                turn.number,
                f"{turn.who} reports {record.stable} as Healthy, but leaves router {name} routing to {state.active}",
            )
    end = _final_state(facts)
    if end is None:
        return
    truth, record = end
    differ = len({layer.active for layer in truth.layers.values()}) > 1
    is_reported = _reports_stable_unavailable(truth, record) or (
        isinstance(record.phase, Degraded) and record.phase.message
    )
    if differ and record.stable is not None and not is_reported:
        routes = ", ".join(f"{name} routes to {layer.active}" for name, layer in truth.layers.items())
        number = facts.trace.moments[-1].number
        yield Broken(
            number,
            f"the routers disagree at the end of the simulation ({routes}), in phase {type(record.phase).__name__}",
        )


def check_rollout_finishes(facts: Facts) -> Iterator[Broken]:
    """Check invariant 7: the rollout finishes once faults stop.

    At the end of the trace, the engine must have no actions left and no unconfirmed writes. The rollout's phase must
    match the actual state of the routers and replicas.
    """
    if facts.trace.runaway is not None:
        yield Broken(facts.trace.runaway, "an engine was stuck in a busy loop and had to be killed")
        return
    faults_ended_s = facts.trace.calm_at_s
    if faults_ended_s is None:
        return
    last = facts.trace.moments[-1]
    end = _final_state(facts)
    turns = [turn for turn in facts.turns if turn.at_s >= faults_ended_s]
    if end is None or not turns:
        yield Broken(last.number, "no engine made a decision after the faults stopped")
        return
    truth, record = end
    after = f"{last.at_s - faults_ended_s:.0f} s after the faults stopped"
    if turns[-1].decision.actions:
        actions = ", ".join(str(action) for action in turns[-1].decision.actions)
        yield Broken(last.number, f"{after}, the engine still wants to run these actions: {actions}")
    # A pending switch is cancelled by rewriting the route, which needs a revision to route to.
    unfenceable = {f"layer:{name}" for name, layer in truth.layers.items() if not isinstance(layer.active, str)}
    excused = unfenceable if record.stable is None else set[str]()
    if pending := ", ".join(write.object for write in record.outstanding if write.object not in excused):
        yield Broken(last.number, f"{after}, writes are still pending: {pending}")
    if reason := _unsettled_reason(turns[-1], truth, record):
        yield Broken(last.number, f"{after}, {reason}")


def _unsettled_reason(turn: Turn, truth: Truth, record: Record) -> str:
    """Return why the rollout is not in a valid final state, such as an unfinished promotion, or "" if it is."""
    replicas = turn.look.rollout.replicas
    phase = record.phase
    frozen = isinstance(phase, Degraded) and phase.reason is Reason.FROZEN  # `onFailure: freeze` leaves traffic as is
    for name, layer in () if frozen else truth.layers.items():
        if not (isinstance(layer.active, str) and truth.available(layer.active)) and truth.available(record.stable):
            return f"router {name} routes to {layer.active}, which cannot serve, although {record.stable} is available"
    match phase:
        case Promoting():
            waiting = any(memory.answer == "" and memory.attempt == record.attempt for memory in record.gates)
            return "" if waiting or replicas == 0 else f"the rollout is still Promoting: {phase.message}"
        case Progressing():
            return "" if replicas == 0 else f"the rollout is still Progressing: {phase.message}"
        case Healthy():
            drifted = [name for name, layer in truth.layers.items() if layer.active != record.stable]
            requested = truth.replicas(record.stable) if record.stable else 0
            if (drifted and not _reports_stable_unavailable(truth, record)) or requested < replicas:
                return (
                    f"the rollout is Healthy, but is not fully on the stable revision: that revision is scaled to"
                    f" {requested} of {replicas} replicas, and these routers route elsewhere: {drifted}"
                )
            has_enough = truth.available(record.stable) >= ENOUGH_FRACTION * replicas
            overdue = [
                retained.revision
                for retained in record.retained
                if (has_enough or (not drifted and is_marked_unserved(turn, retained.revision)))
                and (has_enough or retained.revision != record.previous)  # that one is held
                and retained.delay_s is not None
                and (retained.since is None or (turn.look.at - retained.since).total_seconds() > retained.delay_s)
            ]
            return f"these old revisions are overdue for scale-down: {', '.join(overdue)}" if overdue else ""
        case Degraded(reason=Reason.LAYER_DEADLINE | Reason.ABORTED) if phase.revision != record.current:
            return f"the Degraded phase refers to revision {phase.revision}, but the current one is {record.current}"
        case _:
            return ""


def _reports_stable_unavailable(truth: Truth, record: Record) -> bool:
    """Return True if the stable revision has no available replica and the phase's message reports that."""
    message = record.phase.message
    return not truth.available(record.stable) and f"{record.stable}" in message and "has nothing available" in message


def _final_state(facts: Facts) -> tuple[Truth, Record] | None:
    """Return the actual state of the routers and replicas, and the stored record, at the end of a simulation.

    Return None if there is no record. Also return None if fault injection was never stopped (`Trace.end_faults`),
    because a rollout is not required to finish while faults continue.
    """
    truth = facts.trace.moments[-1].truth if facts.trace.moments else None
    if facts.trace.calm_at_s is None or truth is None or truth.record is None:
        return None
    return truth, truth.record

"""Invariant 4: a revision is promoted only if every gate passed for that revision in the same attempt."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.actions import Point
from bluegreen.core.gate_order import declared_restrictions, gates_of
from bluegreen.core.gates import HookGate, OnDeadline, Release, Stage, Yes
from bluegreen.core.record import Degraded, Healthy, Reason, Record, WaiverKind
from bluegreen.core.snapshot import Nothing
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.testing.invariants.restrictions import broken_restrictions
from bluegreen.testing.invariants.trace_queries import Broken, Facts, has_failed, is_active_point
from bluegreen.testing.trace import Turn

BEFORE_STABLE = (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION, Stage.POST_PROMOTION)
"""The points in a release whose gates must pass before a revision becomes stable."""
UNPROVEN_FAST_TRACK = "that revision was never stable, or has been rolled back since"
"""Part of the violation message for skipping gates as if rolling back to a known good revision, when it is not.

`explorer.safety` looks for this exact text.
"""


def check_all_gates_passed(facts: Facts) -> Iterator[Broken]:
    """Check invariant 4: no revision is promoted unless every gate passed in the same attempt.

    Gates are checked whenever live traffic moves to a new revision, and whenever a revision becomes stable. If an
    attempt skipped its gates, the reason must be valid.
    """
    for landed in facts.landed:
        action = landed.action
        if not isinstance(action, Point) or not is_active_point(action):
            continue
        turn = landed.turn
        revision = action.revision
        record = turn.decision.record
        state = turn.layers.get(action.layer)
        if (
            isinstance(revision, Nothing)
            or revision == record.stable
            or (state is not None and state.active == revision)
        ):
            continue
        event = f"{turn.who} promoted {revision} on router {action.layer} in attempt {record.attempt}"
        for problem in _gates_not_passed(turn.look.rollout, record, revision, Stage.PRE_PREVIEW, Stage.PRE_PROMOTION):
            yield Broken(landed.number, f"{event} although {problem}")
        if not any(router.active == revision for router in turn.layers.values()):
            yield from (Broken(landed.number, f"{event} although {why}") for why in broken_restrictions(turn))
        current = landed.after.record
        if current is not None and current.attempt != record.attempt and current.stable != revision:
            yield Broken(landed.number, f"{event}, but the write took effect in attempt {current.attempt}")
    for turn in facts.turns:
        yield from _check_new_stable(turn)
        yield from _check_passes_justified(turn)
    yield from _check_waivers(facts)


def _gates_not_passed(
    rollout: Rollout, record: Record, revision: RevisionId | Nothing, *stages: Stage
) -> Iterator[str]:
    """Yield a message for each gate that has not passed for the revision in the current attempt.

    Only gates that run at the given points of the release (`stages`), such as pre-promotion, are checked.
    """
    attempt_key = (revision, record.attempt)
    if record.current != revision:
        yield f"the current attempt releases another revision, {record.current}"
        return
    if record.waiver is not None and (record.waiver.revision, record.waiver.attempt) == attempt_key:
        return
    for gate in [gate for stage in stages for gate in gates_of(rollout, stage)]:
        answers = [
            memory.answer
            for memory in record.gates
            if (memory.gate, memory.revision, memory.attempt) == (gate.name, *attempt_key)
        ]
        if answers != ["yes"]:
            result = answers[0] if answers and answers[0] else "none"
            yield f"gate {gate.name} has not passed in that attempt (result: {result})"


def _check_passes_justified(turn: Turn) -> Iterator[Broken]:
    """Check that the engine recorded a gate as passed only if the gate really passes.

    `turn` holds one snapshot and the decision that the engine made from it. Each newly passed gate is evaluated again,
    using only the approvals, measurements and hook results of the same attempt.
    """
    before = turn.look.record
    record = turn.decision.record
    rollout = turn.look.rollout
    if record is before or not any(entry.answer == "yes" for entry in record.gates):
        return
    already_passed = (
        {(entry.gate, entry.attempt) for entry in before.gates if entry.answer == "yes"} if before else set()
    )
    restricting = declared_restrictions(rollout)  # these depend on the snapshot, and are checked when traffic moves
    gates = {gate.name: gate for stage in Stage for gate in gates_of(rollout, stage) if gate not in restricting}
    for memory in record.gates:
        if memory.answer != "yes" or (memory.gate, memory.attempt) in already_passed or memory.gate not in gates:
            continue
        gate = gates[memory.gate]
        if isinstance(gate, HookGate) and gate.hook.always and record.is_return:  # it cannot fail a rollback
            continue
        attempt_key = (memory.revision, memory.attempt)
        approvals = [
            approval
            for approval in record.approvals
            if (approval.gate, approval.revision, approval.attempt) == (gate.name, *attempt_key)
        ]
        outcomes = tuple(
            outcome for outcome in record.outcomes if (outcome.key.revision, outcome.key.attempt) == attempt_key
        )
        release = Release(
            rollout,
            memory.revision,
            record.stable,
            memory.attempt,
            memory.asked_at,
            approvals[0] if approvals else None,
            outcomes,
            again=record.asked_again(gate.name),
            run=memory.run,
        )
        may_time_out = gate.deadline_seconds is not None and gate.on_deadline is OnDeadline.CONTINUE
        approved = any(not approval.again for approval in approvals)  # an operator's approval passes any gate
        if not may_time_out and not approved and not isinstance(answer := gate.answer(release, turn.look.at), Yes):
            event = f"{turn.who} recorded gate {gate.name} as passed for {memory.revision} in attempt {memory.attempt}"
            yield Broken(turn.number, f"{event}, but evaluating it again gives: {answer.reason}")


def _check_new_stable(turn: Turn) -> Iterator[Broken]:
    before = turn.look.record
    after = turn.decision.record
    if before is None or not before.adopted:  # invariant 9 checks which revision is adopted
        return
    if after.stable in (before.stable, None) or not isinstance(after.phase, Healthy):
        return
    revision = after.phase.revision
    for problem in _gates_not_passed(turn.look.rollout, after, revision, *BEFORE_STABLE):
        yield Broken(turn.number, f"{turn.who} made {revision} the stable revision although {problem}")


def skipped_gates_text(revision: RevisionId) -> str:
    """Return the phrase "skips the gates for REVISION in attempt", which is part of an invariant violation message.

    The model checker (`explorer.safety`) searches messages for this phrase to tell which revision they are about.
    """
    return f"skips the gates for {revision} in attempt"


def _is_aborted_return(record: Record, order: list[RevisionId]) -> bool:
    """Return True if an operator aborted a return. `order` has the revisions in the order of first becoming stable."""
    is_aborted = isinstance(record.phase, Degraded) and record.phase.reason is Reason.ABORTED
    return is_aborted and record.current in order and record.stable in order[order.index(record.current) :]


def _check_waivers(facts: Facts) -> Iterator[Broken]:
    """Check that an attempt skips its gates only for one of three valid reasons.

    - It is the first deployment, so there is no stable revision yet.
    - It returns to a revision that was promoted or adopted before, and has not failed since (the "fast track"). The
      abort of a return is no failure of its revision.
    - A user requested `promote --full`.
    """
    proven: set[RevisionId] = set()
    order: list[RevisionId] = []
    for turn in facts.turns:
        before = turn.look.record
        record = turn.decision.record
        if record.stable and record.stable not in order:
            order.append(record.stable)
        if has_failed(record) and record.phase.revision is not None and not _is_aborted_return(record, order):
            proven.discard(record.phase.revision)
        is_adopted = before is None or before.stable is None
        if record.stable and (isinstance(record.phase, Healthy) or is_adopted):
            proven.add(record.stable)
        waiver = record.waived()
        previous = before.waived() if before else None
        if waiver is None or (previous and (previous.attempt, previous.kind) == (waiver.attempt, waiver.kind)):
            continue
        event = f"{turn.who} {skipped_gates_text(waiver.revision)} {waiver.attempt} ({waiver.why})"
        if waiver.kind is WaiverKind.FIRST_DEPLOYMENT and before is not None and before.stable is not None:
            yield Broken(turn.number, f"{event}, but this is not the first deployment: {before.stable} is stable")
        elif waiver.kind is WaiverKind.FAST_TRACK and waiver.revision not in proven:
            yield Broken(turn.number, f"{event}, but {UNPROVEN_FAST_TRACK}")
        elif waiver.kind is WaiverKind.PROMOTE_FULL:
            request = before.request if before else None
            if request is None or (request.what, request.revision) != (WaiverKind.PROMOTE_FULL, waiver.revision):
                yield Broken(turn.number, f"{event}, but no operator ran promote --full")

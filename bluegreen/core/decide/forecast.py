"""Predicts what a rollback must wait for, by running steps of a decision whose result is thrown away."""

from __future__ import annotations

from datetime import datetime

from attrs import evolve, frozen

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask
from bluegreen.core.decide.release_lifecycle import begin, follow_template
from bluegreen.core.decide.restrictions import restrictions
from bluegreen.core.gates import Stage
from bluegreen.core.record import Healthy, Promoting, Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import confirmed_live


@frozen
class Waits:
    """The causes that delay the release of the declared revision.

    `has_gates` is about the gates that `promote --full` skips. `unskipped` names the others, each with its revision.
    """

    missing_replicas: int = 0
    is_paused: bool = False
    has_gates: bool = False
    unskipped: tuple[tuple[str, RevisionId], ...] = ()


def predict_waits(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> Waits:
    """Return what the revision that `rollout` declares would wait for, before its release completes."""
    plan = Plan.of(rollout, record, snapshot, now)
    if plan.workloads is None:
        return Waits()
    target = plan.workloads.template
    is_queued = follow_template(plan) and plan.record.current != target
    unskipped = [(key.run, key.revision) for key in record.asked if is_queued]  # hooks of the last attempt
    if confirmed_live(snapshot) == target:
        return Waits(unskipped=tuple(unskipped))
    missing = max(rollout.replicas - plan.available(target), 0)
    if target == record.stable:  # traffic returns to it without a promotion
        return Waits(missing, unskipped=tuple(unskipped))
    if plan.record.current != target:
        begin(plan, target)
    if isinstance(plan.record.phase, Promoting | Healthy):
        return Waits()
    plan.rollout = evolve(rollout, forced_revision=target)  # an undo to an unfit revision is refused, or forced
    restricting = restrictions(plan)
    unskipped += [(gate.name, target) for gate in restricting if ask(plan, Stage.PRE_PROMOTION, (gate,))]
    pending = {waiting[0].name for stage in (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION) if (waiting := ask(plan, stage))}
    return Waits(missing, plan.is_paused, bool(pending - {gate.name for gate in restricting}), tuple(unskipped))

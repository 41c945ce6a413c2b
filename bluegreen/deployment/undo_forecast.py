"""Predicts what a rollback must wait for, by running the state machine's own steps without saving or acting."""

from __future__ import annotations

import shlex
from datetime import datetime

from attrs import frozen

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask
from bluegreen.core.decide.release_lifecycle import begin, follow_template
from bluegreen.core.decide.restrictions import restrictions
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX, UNFIT_GATE
from bluegreen.core.gates import Stage
from bluegreen.core.record import Healthy, Promoting, Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import confirmed_live


@frozen
class Waits:
    """What delays the traffic switch to `revision`.

    `approvals` names the gates that `promote --full` does not skip, each with the revision that it belongs to.
    """

    revision: RevisionId | None = None
    is_paused: bool = False
    has_gates: bool = False
    approvals: tuple[tuple[str, RevisionId | None], ...] = ()
    missing_replicas: int = 0

    def clauses(self, name: str, flags: str) -> list[str]:
        """Describe each wait, with the command that ends it."""
        clauses = [f"the end of the pause (to end it: bluegreen resume {name}{flags})"] if self.is_paused else []
        if self.has_gates:
            command = f"bluegreen promote {name} --full --revision {self.revision}{flags}"
            clauses.append(f"its gates (to skip them: {command})")
        for gate, revision in self.approvals:
            option = shlex.quote(gate.removeprefix(APPROVAL_GATE_PREFIX))
            command = f"bluegreen approve {name} --gate {option} --revision {revision}{flags}"
            clauses.append(f"gate {gate} (to pass it: {command})")
        return [*clauses, f"{self.missing_replicas} of its replicas to start"] if self.missing_replicas else clauses


def forecast(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> Waits:
    """Return what the revision that `rollout` declares would wait for, before it gets the live traffic."""
    plan = Plan.of(rollout, record, snapshot, now)
    if plan.workloads is None or confirmed_live(snapshot) == (target := plan.workloads.template):
        return Waits()
    missing = max(rollout.replicas - plan.available(target), 0)
    if target == record.stable:  # traffic returns to it without a promotion
        return Waits(target, missing_replicas=missing)
    may_begin = follow_template(plan)
    approvals = list[tuple[str, RevisionId | None]]()
    if plan.record.current != target:
        approvals += [(key.run, key.revision) for key in record.asked if may_begin]  # hooks of the last attempt
        begin(plan, target)
    if isinstance(plan.record.phase, Promoting | Healthy):
        return Waits()
    restricting = restrictions(plan)
    approvals += [(gate.name, target) for gate in restricting if ask(plan, Stage.PRE_PROMOTION, (gate,))]
    pending = [waiting[0].name for stage in (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION) if (waiting := ask(plan, stage))]
    has_gates = bool(set(pending) - {UNFIT_GATE, *(gate.name for gate in restricting)})
    return Waits(target, rollout.paused, has_gates, tuple(approvals), missing)

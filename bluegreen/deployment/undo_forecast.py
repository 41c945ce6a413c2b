"""Predicts what a rollback must wait for, by running the state machine's own steps without saving or acting."""

from __future__ import annotations

import shlex
from datetime import datetime

from attrs import evolve

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask
from bluegreen.core.decide.release_lifecycle import begin, follow_template
from bluegreen.core.decide.restrictions import restrictions
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.gates import Stage
from bluegreen.core.record import Healthy, Promoting, Record
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import confirmed_live
from bluegreen.engine.observation import Observation


def forecast(observation: Observation, record: Record, now: datetime, name: str, flags: str) -> tuple[list[str], bool]:
    """Describe each wait before the declared revision gets the live traffic, with the command that ends it.

    The second result is True if gates have to run. `name` and `flags` select the rollout in those commands.
    """
    rollout = observation.rollout
    plan = Plan.of(rollout, record, observation.snapshot, now)
    if plan.workloads is None or confirmed_live(observation.snapshot) == (target := plan.workloads.template):
        return [], False
    missing = rollout.replicas - plan.available(target)
    replicas = [f"{missing} of its replicas to start"] if missing > 0 else []
    if target == record.stable:  # traffic returns to it without a promotion
        return replicas, False
    may_begin = follow_template(plan)
    unskipped = list[tuple[str, RevisionId]]()  # the gates that `promote --full` does not skip
    if plan.record.current != target:
        unskipped += [(key.run, key.revision) for key in record.asked if may_begin]  # hooks of the last attempt
        begin(plan, target)
    if isinstance(plan.record.phase, Promoting | Healthy):
        return [], False
    plan.rollout = evolve(rollout, forced_revision=target)  # an undo to an unfit revision is refused, or forced
    restricting = restrictions(plan)
    unskipped += [(gate.name, target) for gate in restricting if ask(plan, Stage.PRE_PROMOTION, (gate,))]
    pending = {waiting[0].name for stage in (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION) if (waiting := ask(plan, stage))}
    waits = [f"the end of the pause (to end it: bluegreen resume {name}{flags})"] if rollout.paused else []
    if has_gates := bool(pending - {gate.name for gate in restricting}):
        waits.append(f"its gates (to skip them: bluegreen promote {name} --full --revision {target}{flags})")
    for gate_name, revision in unskipped:
        options = f"--gate {shlex.quote(gate_name.removeprefix(APPROVAL_GATE_PREFIX))} --revision {revision}{flags}"
        waits.append(f"gate {gate_name} (to pass it: bluegreen approve {name} {options})")
    return [*waits, *replicas], has_gates

"""The rules: what a release does next. Everything here is pure: no I/O, no clock, no randomness.

    decide(rollout, record, snapshot, now) -> Decision(record, actions, wake_at)

The only event is a full observation. The record is saved before the actions begin; any subset of them, in any order,
repeated, is harmless.

What must always be true
    1. Live traffic is pointed only at a revision seen available. Forward: available >= wanted >= 1. Back to the stable
       one: at once if it has 75% of what is wanted, or any while the other has none; else after 30 s with at least one.
    2. No decision leaves a layer that had traffic pointing at nothing.
    3. A revision that has traffic, or may be needed to roll back, is never scaled below what is wanted; it is tried for
       ever. With nothing to go back to, a revision that was given up is scaled down, unless it has traffic.
    4. Nothing is promoted unless every gate said yes for that revision in this attempt. Waived, each time recorded:
       the first deployment, promote-full, the fast track back.
    5. An abort always takes traffic back, by rule 1.
    6. All layers agree, or are being brought to agree; a split that must be held is Degraded.
    7. Crashes, two engines at once, stale or missing observations and clocks that jump change none of this.
    8. Deciding again on the same inputs gives the same decision; a settled world gives no actions.

How a stalled engine is kept harmless: another one drives, and its late writes may still land
    - Every saved traffic write or scale-down is outstanding until a live look sees its object's token changed.
    - While a traffic write is outstanding, nothing is scaled down and no attempt starts. While a scale-down of a
      revision is outstanding, no traffic is pointed at that revision. Either is ended by writing the object anew: same
      value, new token.
    - A revision is scaled down on one complete live look after its time, with the stable one whole, on that token, and
      with nobody connected to it (or after the longest drain). Its time is the declared delay. For one that had live
      traffic it is no less than what others need to follow the layers, and the shortest drain.
    - What was not seen live moves no traffic and scales nothing down.

The phases, and every way from one to another (one decision may take several)
    Progressing -> Paused       a gate does not answer yet, or spec.paused is set
    Progressing -> Promoting    available, and every gate said yes
    Progressing -> Healthy      the declared template is the stable one
    Progressing -> Degraded     a gate said no, no progress in time, it cannot start, or a person aborted
    Paused -> Progressing       a new template, or replicas are missing once the gates said yes
    Paused -> Promoting         the last gate said yes
    Paused -> Degraded          a gate said no, it cannot start, or a person aborted
    Promoting -> Healthy        every layer followed, and every gate that remained said yes
    Promoting -> Degraded       a layer did not follow in time, a gate said no, the revision died, or a person aborted
    Promoting -> Progressing    a new template: back to the stable revision first
    Healthy -> Progressing      a new template
    Healthy -> Degraded         the revision died while the previous one was whole, or a person aborted
    Degraded -> Progressing     a new template, a retry, promote-full, or what was late made progress
    Degraded -> Paused          what was late is available, and a gate does not answer yet
    Degraded -> Promoting       what was late is available, and every gate said yes

Where to read on: `release_lifecycle` (how a release begins and ends), `phases` and `progressing_phase` (one function a
phase), `gates` (what has to say yes), `traffic` (which layer is pointed where), `replicas` (which revisions run, and
when they are scaled down), `connection_draining` (how long a revision is needed by those whom it has served),
`decision` (`Plan`: one decision in the making).
"""

from __future__ import annotations

from datetime import datetime

from bluegreen.core.actions import Cancel, Ensure, Measure, RunHook
from bluegreen.core.decide.decision import Decision, Plan
from bluegreen.core.decide.gates import acknowledge, cancel_unwanted
from bluegreen.core.decide.moments import clamped
from bluegreen.core.decide.phases import report_fast_track, report_mistakes, report_outage, run_phase
from bluegreen.core.decide.release_lifecycle import adopt, follow_template
from bluegreen.core.decide.replicas import ensure_replicas, forget_oldest, prepare_layers, retire_expired
from bluegreen.core.decide.traffic import point_preview, settle_writes
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout

__all__ = ["Decision", "decide"]


def decide(rollout: Rollout, record: Record | None, snapshot: Snapshot, now: datetime) -> Decision:
    """The next safe step: what to remember, what to ask of the world, when to look again at the latest.

    `record` None means that nothing is remembered. `now` must have a time zone. Pure and total: it raises nothing, and
    the same arguments give the same decision.
    """
    before = record if record is not None else Record.new(now)
    plan = Plan.of(rollout, clamped(before, now), snapshot, now)
    settle_writes(plan)
    acknowledge(plan)
    if adopt(plan):
        if plan.record.current is None and plan.workloads is None:
            plan.set_message("cannot look yet at the workloads")
        elif follow_template(plan):
            run_phase(plan)
        cancel_unwanted(plan)
        report_outage(plan)
        report_fast_track(plan)
        point_preview(plan)
        retire_expired(plan)
        ensure_replicas(plan)
        prepare_layers(plan)
        forget_oldest(plan)
    report_mistakes(plan)
    return _decision(plan, before, record)


def _decision(plan: Plan, before: Record, stored: Record | None) -> Decision:
    changed = stored is None or (plan.record is not before and plan.record != before)
    if (changed or plan.actions) and not _all_live(plan.snapshot) and not _harmless(plan, changed):
        return Decision(before, (), plan.now)
    if changed:
        plan.remember(saved_at=plan.now)
    actions = plan.actions  # some hold JSON, which has no hash
    once = tuple(action for number, action in enumerate(actions) if action not in actions[:number])
    return Decision(plan.record if changed else before, once, plan.wake_at, tuple(plan.errors))


def _all_live(snapshot: Snapshot) -> bool:
    parts = [snapshot.workloads, *(layer.seen for layer in snapshot.layers)]
    return all(part.live for part in parts if isinstance(part, Observed))


def _harmless(plan: Plan, changed: bool) -> bool:
    """Nothing that a look from a cache could get wrong: no memory, no traffic, no scaling down."""
    return not changed and all(isinstance(action, Ensure | Measure | RunHook | Cancel) for action in plan.actions)

"""How commands end: the one rule for every command that drives a release, or tells how it stands.

    - It ends with 0 only if what was asked for is true in the world, as it was just seen: the live revision (the one
      that the layers show) answers with as many replicas as are wanted. `replicas: 0` wants none.
    - While a live revision has fewer replicas available than are wanted, no driving command ends, unless its time is up
      or it is interrupted. So a release waits for a person (4) only while live traffic is whole.
    - It is the same whether the command drives the rollout or follows the process that does.
    - Once the time is up, a release that was refused by then ends with 3, any other with 5.

`ending_of` is this rule. It needs a decision made on the look in question, which is what a driver would do next.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from enum import StrEnum

from attrs import frozen

from bluegreen.cli.exit_codes import Exit
from bluegreen.core.actions import Forget, Point, Retire
from bluegreen.core.decide import Decision
from bluegreen.core.record import (
    RECOVERING,
    Degraded,
    Healthy,
    Paused,
    Progressing,
    Promoting,
    Reason,
    Record,
    Retained,
)
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import HookPoint, RevisionId, Rollout
from bluegreen.views.rollout import lacking, name_of, waits_for_replicas


class Until(StrEnum):
    """The values of --until: how far a release is driven."""

    PAUSED = "paused"
    PROMOTED = "promoted"
    HEALTHY = "healthy"
    RETIRED = "retired"


@frozen
class Goal:
    """What a command was asked for: that the release comes as far as `until`; with `back`, that it has no traffic.

    `revision` is the one that it is about; None: whichever is declared.
    """

    until: Until = Until.HEALTHY
    revision: RevisionId | None = None
    back: bool = False


@frozen
class Ending:
    """The exit code with which a command may end now, or None as long as it goes on.

    `why` says what it waits for, or what was left, where the rollout's phase does not say so.
    """

    code: Exit | None
    why: str = ""


GOES_ON = Ending(None)


def ending_of(goal: Goal, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    """How a command with this goal ends on this look. `decision` is the one made on it."""
    record = decision.record
    workloads = snapshot.workloads
    if not isinstance(workloads, Observed):
        return Ending(None, f"cannot look at the workloads: {workloads.error}")
    if lacks := lacking(rollout, record, snapshot):
        return Ending(None, lacks)
    if goal.back:
        return _taken_back(goal, decision, snapshot)
    blind = [f"layer {one.name}: {one.seen.error}" for one in snapshot.layers if not isinstance(one.seen, Observed)]
    if blind and not isinstance(record.phase, Degraded):
        return Ending(None, f"cannot look at {'; '.join(blind)}")
    template = workloads.value.template
    if record.request or template != record.current:
        return GOES_ON
    ending = _released(goal.until, rollout, decision, snapshot, now)
    if ending.code is not None and goal.revision not in (None, template):
        return Ending(Exit.DEGRADED, f"revision {goal.revision} is not declared any more: somebody declared {template}")
    return ending


def refused(record: Record, snapshot: Snapshot) -> bool:
    """Whether the release of the declared revision has failed: then it is not late, whatever is still waited for."""
    seen = snapshot.workloads
    declared = seen.value.template if isinstance(seen, Observed) else record.current
    return isinstance(record.phase, Degraded) and record.current == declared and record.request is None


def _released(until: Until, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    record = decision.record
    phase = decision.record.phase
    if isinstance(phase, Degraded) and phase.reason in RECOVERING:
        return Ending(Exit.DEGRADED)
    if record.asked or _is_busy(until, decision):
        return GOES_ON
    code = _code_of_phase(until, rollout, decision, snapshot)
    if code is not None and until is Until.RETIRED and isinstance(phase, Healthy | Degraded):
        return _retired(code, rollout, decision, snapshot, now)
    return Ending(code)


def _is_busy(until: Until, decision: Decision) -> bool:
    """Something is under way. Scaling down old revisions counts only for who waits for that: nobody may drive."""
    if until is Until.RETIRED:
        return bool(decision.actions or decision.record.outstanding)
    left = [one for one in decision.actions if not isinstance(one, Retire | Forget)]
    return bool(left) or any(not one.object.startswith("revision:") for one in decision.record.outstanding)


def _code_of_phase(until: Until, rollout: Rollout, decision: Decision, snapshot: Snapshot) -> Exit | None:
    record = decision.record
    match record.phase:
        case Degraded():
            return Exit.DEGRADED if _is_back(record, snapshot) and not _follow_up_due(decision) else None
        case Paused(until=at):
            waits = Exit.PAUSED if at is None else None
            return Exit.OK if until is Until.PAUSED else waits
        case Promoting(revision, until=at, reason=reason):
            if until in (Until.PAUSED, Until.PROMOTED) and _all_on(snapshot, revision):
                return Exit.OK
            return Exit.PAUSED if reason is not None and at is None else None
        case Healthy(revision):
            return Exit.OK if _all_on(snapshot, revision) else None
        case Progressing():
            return Exit.OK if waits_for_replicas(rollout, record) else None


def _taken_back(goal: Goal, decision: Decision, snapshot: Snapshot) -> Ending:
    """Traffic is on the stable revision; with none to go back to, it is not on the one that was given up."""
    record = decision.record
    stable = decision.record.stable
    writes = any(one.object.startswith("layer:") for one in record.outstanding)
    follows = any(one.run.startswith(f"{HookPoint.ON_ABORT}/") for one in record.asked)
    if writes or follows or any(isinstance(one, Point) for one in decision.actions):
        return GOES_ON
    if blind := [one.name for one in snapshot.layers if not isinstance(one.seen, Observed)]:
        return Ending(None, f"cannot look at layer {', '.join(blind)}")
    shown = {one.seen.value.active for one in snapshot.layers if isinstance(one.seen, Observed)}
    if goal.revision not in shown and (stable is None or _all_on(snapshot, stable)):
        return Ending(Exit.OK)
    if stable is None:
        return Ending(Exit.DEGRADED, f"there is nothing to go back to, so revision {goal.revision} keeps its traffic")
    if stable == goal.revision:
        return Ending(Exit.DEGRADED, f"revision {goal.revision} was released again meanwhile")
    return GOES_ON


def _is_back(record: Record, snapshot: Snapshot) -> bool:
    """Whether traffic is where it belongs after a failure."""
    frozen = isinstance(record.phase, Degraded) and record.phase.reason is Reason.FROZEN
    return record.stable is None or frozen or _all_on(snapshot, record.stable)


def _follow_up_due(decision: Decision) -> bool:
    """Whether an onAbort hook has not ended, and will be tried again."""
    record = decision.record
    follows = f"{HookPoint.ON_ABORT}/"
    mine = [one for one in record.gates if (one.revision, one.attempt) == (record.current, record.attempt)]
    return decision.wake_at is not None and any(one.gate.startswith(follows) and not one.answer for one in mine)


def _retired(code: Exit, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    """The same code once the old revisions are scaled down, or only wait for connections that nothing else ends."""
    assert isinstance(snapshot.workloads, Observed)  # `ending_of` sees to it
    state = snapshot.workloads.value
    record = decision.record
    leaving = [one.id for one in state.revisions if not one.replicas and (one.available or one.reasons)]
    left = [one for one in record.retained if one.delay_s is not None]
    if not leaving and not left and decision.wake_at is None:
        return Ending(code)
    names = ", ".join(name_of(state, one) for one in (*leaving, *(one.revision for one in left)))
    if left and not leaving and all(_held_open(rollout, record, one, snapshot, now) for one in left):
        return Ending(code, f"only open connections are left to {names}")
    return Ending(None, f"{names} still runs" if names else "")


def _held_open(rollout: Rollout, record: Record, old: Retained, snapshot: Snapshot, now: datetime) -> bool:
    """Its delay is over, and it goes on for as long as somebody is connected to it."""
    since = old.since or record.phase.since
    seen = [one.seen.value for one in snapshot.layers if isinstance(one.seen, Observed)]
    busy = any(one.busy(old.revision) for one in seen)
    unbounded = rollout.policy.drain_max_seconds is None
    return busy and unbounded and now >= since + timedelta(seconds=old.delay_s or 0)


def _all_on(snapshot: Snapshot, revision: str) -> bool:
    states = [layer.seen.value if isinstance(layer.seen, Observed) else None for layer in snapshot.layers]
    return all(state is not None and state.active == revision and state.converged for state in states)

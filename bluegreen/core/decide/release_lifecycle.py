"""Attempts: how the release of a revision begins and ends, and what is adopted when there is no record yet."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core import stored_text
from bluegreen.core.commands import failed
from bluegreen.core.decide.connection_draining import mark_unserved
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import after_abort_pending
from bluegreen.core.decide.traffic import bring_back, end_pending
from bluegreen.core.record import (
    RECOVERING,
    Degraded,
    Healthy,
    Paused,
    Progressing,
    Promoting,
    Reason,
    Retained,
    Waiver,
)
from bluegreen.core.snapshot import Everything, Foreign
from bluegreen.core.spec import OnFailure, RevisionId


def adopt(plan: Plan) -> bool:
    """With nothing remembered, what live traffic shows is stable. Needs one look at everything; says whether it had it.

    Where a layer selects everything, the only revision that has anything available is the stable one. Where layers
    differ, the declared revision is the one that is being released, unless nothing else serves.
    """
    if plan.record.adopted:
        return True
    unseen = [name for name, state in plan.layers if state is None]
    if plan.workloads is None or unseen:
        plan.set_message(
            "cannot look yet at " + ", ".join((["the workloads"] if plan.workloads is None else []) + unseen)
        )
        return False
    shown = [state.active for _, state in plan.layers if state]
    pointed = [one for one in shown if isinstance(one, str) and one in plan.revisions]
    serving = [one.id for one in plan.revisions.values() if one.available]
    if not pointed and len(serving) == 1 and any(isinstance(one, Everything) for one in shown):
        pointed = serving
    # Where layers differ, nobody knows whether the declared one has passed its gates.
    older = [one for one in pointed if one != plan.workloads.template and plan.available(one)]
    stable = next(iter(older or pointed), None)
    plan.remember(adopted=True, stable=stable)
    if stable:
        plan.note(
            stored_text.ADOPTED, why=f"{stored_text.adopted_revision(stable)}had the traffic, and is taken as stable"
        )
    return True


def follow_template(plan: Plan) -> bool:
    """Starts a new attempt when the template changed, or when a person asked for one; says whether phases may go on.

    No attempt starts while a traffic write of the last one may still land: those are ended first, on the way back.
    """
    record = plan.record
    template = plan.workloads.template if plan.workloads else record.current
    request = record.request
    if request and (not isinstance(record.phase, Degraded) or request.revision != record.current):
        plan.remember(request=None)
        request = None
    if template is None or (template == record.current and request is None):
        return True
    over = isinstance(record.phase, Degraded) and record.phase.reason not in RECOVERING | {Reason.FROZEN}
    if over and after_abort_pending(plan) and not (request and request.what == stored_text.PROMOTE_FULL):
        return True  # what follows an abort ends before the next attempt begins; traffic goes back meanwhile
    if record.stable is not None and plan.pending_layers():
        _close(plan, template)
        return False
    waiver = None
    if template == record.current and request and request.what == stored_text.PROMOTE_FULL:
        waiver = Waiver(template, record.attempt + 1, request.what, request.by, request.at)
    begin(plan, template, waiver)
    return True


def _close(plan: Plan, template: RevisionId) -> None:
    phase = plan.record.phase
    stable = plan.record.stable
    assert stable is not None  # without a stable revision attempts are not closed, only superseded
    if isinstance(phase, Degraded) and phase.reason is Reason.FROZEN:
        for name, state in plan.layers:
            if state:
                end_pending(plan, name, state)
        return
    if isinstance(phase, Promoting | Healthy | Paused):
        plan.enter(Progressing(template, plan.now))
    if isinstance(plan.record.phase, Progressing):
        plan.set_message(f"traffic goes back to {stable} before revision {template} is prepared")
    else:
        plan.set_message(
            f"the next attempt, of revision {template}, starts when no write of the last one can land any more"
        )
    bring_back(plan, stable)


def begin(plan: Plan, revision: RevisionId, waiver: Waiver | None = None) -> None:
    """A new attempt: earlier answers, approvals and outcomes are worth nothing in it."""
    _accept_frozen(plan, revision)
    if runs := [memory.run.ended(plan.now, "its attempt ended") for memory in plan.record.gates if memory.run]:
        plan.archive_runs(runs)
    record = plan.record
    attempt = record.attempt + 1
    stable = record.stable
    if waiver is None and stable is None and not _somebody_serves(plan, revision):
        waiver = Waiver(revision, attempt, stored_text.FIRST_DEPLOYMENT, "", plan.now)
    elif waiver is None and revision != stable and (why := fast_track(plan, revision)):
        waiver = Waiver(revision, attempt, why, "", plan.now)
    proven = record.proven
    if stable and revision != stable and _ordinal(plan, revision) < _ordinal(plan, stable):
        proven = tuple(one for one in proven if one != stable)  # it is being undone
    plan.remember(
        phase=Progressing(revision, plan.now),
        current=revision,
        previous=None if record.previous == revision else record.previous,
        attempt=attempt,
        waiver=waiver,
        request=None,
        gates=(),
        approvals=(),
        outcomes=(),
        proven=proven,
        dead_since=None,
        layers=tuple(evolve(layer, off_since=None) for layer in record.layers),
    )
    mark_unserved(plan, revision)
    why = (
        ""
        if waiver is None
        else waiver.why
        if waiver.why.startswith(stored_text.FAST_TRACK)
        else f"no gates: {waiver.why}"
    )
    plan.note(stored_text.STARTED, by=waiver.by if waiver else "", why=why)


def _somebody_serves(plan: Plan, revision: RevisionId) -> bool:
    """Live traffic reaches, or may reach, something other than this revision."""
    for _, state in plan.layers:
        if state and isinstance(state.active, Foreign):
            return True
        if state and isinstance(state.active, Everything):
            return any(one.available for one in plan.revisions.values() if one.id != revision)
    return any(one != revision for one in plan.record.may_show)


def _accept_frozen(plan: Plan, revision: RevisionId) -> None:
    """Whoever froze a release must not be taken back: a newer revision starts from the frozen one."""
    record = plan.record
    frozen = isinstance(record.phase, Degraded) and record.phase.reason is Reason.FROZEN
    if frozen and revision not in (record.current, record.stable) and record.current:
        plan.remember(stable=record.current, previous=record.stable)
        plan.note(stored_text.ACCEPTED, why=f"frozen with live traffic, and superseded by {revision}")


_SKIPPED = "gates and hooks are skipped"


def fast_track(plan: Plan, revision: RevisionId) -> str:
    """Why this revision needs no gates and no hooks: it was stable before, never taken back, and is near. Empty when it
    does. On the way forward, hooks are run: what they did is of another time."""
    record = plan.record
    state = plan.revisions.get(revision)
    if revision not in record.proven or state is None or record.stable is None:
        return ""
    window = plan.rollout.rollback_window_revisions
    mine = state.ordinal
    stable = _ordinal(plan, record.stable)
    if mine > stable and plan.rollout.policy.hooks:
        return ""
    kept = next((one for one in record.retained if one.revision == revision), None)
    if state.replicas and kept is not None and (mine < stable or _in_its_window(plan, kept)):
        return f"{stored_text.FAST_TRACK}: it served before and still runs; {_SKIPPED}"
    between = sum(mine < one.ordinal < stable for one in plan.revisions.values())
    if window is not None and mine < stable and between < window:
        return f"{stored_text.FAST_TRACK}: it served before, within the rollback window of {window}; {_SKIPPED}"
    return ""


def _in_its_window(plan: Plan, kept: Retained) -> bool:
    """It is kept for a while, which is not over. One that nobody was there to scale down is as good as gone."""
    return kept.since is not None and (kept.delay_s is None or not plan.passed(kept.since, kept.delay_s))


def _ordinal(plan: Plan, revision: RevisionId) -> int:
    """A revision that does not exist yet is younger than all that do."""
    if revision in plan.revisions:
        return plan.revisions[revision].ordinal
    return 1 + max((one.ordinal for one in plan.revisions.values()), default=0)


def fail(plan: Plan, reason: Reason, why: str, *, may_freeze: bool = False) -> None:
    """Ends the attempt: traffic goes back; or stays, where the policy says so for a revision that has traffic."""
    if may_freeze and plan.rollout.policy.on_failure is OnFailure.FREEZE:
        if isinstance(plan.record.phase, Healthy):  # an abort must know where to go back to
            plan.remember(stable=plan.record.previous, previous=None)
        plan.record = plan.record.ended_runs(plan.now, why)
        plan.enter(Degraded(plan.record.current, plan.now, Reason.FROZEN, why))
        plan.note(stored_text.FROZEN, why=why)
        return
    plan.record = failed(plan.record, reason, why, plan.now)
    plan.note(stored_text.ABORTED, why=why)


def complete(plan: Plan) -> None:
    """The current revision is the stable one, and the last stable one is what an abort goes back to."""
    record = plan.record
    assert record.current is not None  # only what is current can be promoted
    previous = record.stable if record.stable != record.current else record.previous
    known = {one for one in (*record.proven, record.current) if one in plan.revisions or one == record.current}
    plan.remember(
        phase=Healthy(record.current, plan.now),
        stable=record.current,
        previous=previous,
        proven=tuple(sorted(known)),
        dead_since=None,
    )
    plan.record = plan.record.ended_runs(plan.now, "its attempt was completed")
    plan.note(stored_text.COMPLETED)

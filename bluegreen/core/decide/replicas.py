"""Decides which revisions run, how many replicas each has, and when they are scaled down and deleted."""

from __future__ import annotations

from datetime import datetime

from attrs import evolve

from bluegreen.core.actions import Ensure, Forget, Prepare, Retire
from bluegreen.core.decide.capacity import (
    is_spare,
    may_go,
    rejected,
    report_held,
    scale_down,
    shortage,
    standby_size,
    stands_by,
)
from bluegreen.core.decide.connection_draining import drain_seconds, is_unserved, left_at
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.preview_route import in_use
from bluegreen.core.decide.timekeeping import backend_confirms
from bluegreen.core.decide.traffic import all_followed, followed, is_reconfirming
from bluegreen.core.history import without_forgotten
from bluegreen.core.outages import unknown_live_revision
from bluegreen.core.record import (
    Degraded,
    Healthy,
    Promoting,
    Reason,
    Record,
    Retained,
    is_promoted,
)
from bluegreen.core.retention import retention
from bluegreen.core.snapshot import Everything, RevisionState, Target
from bluegreen.core.spec import RevisionId

RESTART_GRACE_S = 30
"""Seconds after a process starts during which it scales no old revision down. A shorter delay shortens this too.

This guards against a wrong clock, so it does not apply if the backend's own clock confirms that the delay has expired.
"""


def retire_expired(plan: Plan) -> None:
    """Scale down the old revisions whose scale-down delay has expired and whose connections have drained.

    This also updates the scale-down timer of each old revision, and reports the scale-downs that are on hold.

    A timer starts when every router has converged on the stable revision. It keeps running while connections drain and
    while other revisions are released. It is reset whenever its revision may have traffic.
    """
    entries = _retained_entries(plan)
    if not entries:
        if plan.record.retained or (plan.record.previous and plan.workloads is not None):
            plan.remember(retained=(), previous=None)
        return
    window_open = _window_open(plan)
    running = [_update_timer(plan, entry, window_open) for entry in entries]
    remaining = [entry for entry in running if plan.workloads is None or not _is_gone(plan, entry.revision)]
    for entry in remaining:
        if _is_last_resort(plan, entry.revision):
            report_held(plan, entry.revision, f"revision {plan.record.stable} has no replicas")
            _keep(plan, [entry])
    if window_open:
        plan.expired = frozenset(_expired(plan, running))
        _scale_down_or_hold(plan, remaining)
        _keep(plan, [entry for entry in remaining if entry.delay_s is None or entry.since is None])
    elif plan.workloads is not None:
        if early := [entry for entry in remaining if _may_go_early(plan, entry)]:
            plan.expired = frozenset(_expired(plan, running)) & {entry.revision for entry in early}
            _scale_down_or_hold(plan, early)
        _keep(plan, remaining)
    if tuple(remaining) != plan.record.retained:
        plan.remember(retained=tuple(remaining))
    previous = plan.record.previous
    if previous and plan.workloads is not None and previous not in {entry.revision for entry in remaining}:
        plan.remember(previous=None)


def _scale_down_or_hold(plan: Plan, entries: list[Retained]) -> None:
    scale_down(plan, [plan.revisions[entry.revision] for entry in entries if entry.revision in plan.expired])
    for entry in entries:
        state = plan.revisions[entry.revision]
        is_blocked = entry.delay_s is not None and (entry.since is None or entry.revision in plan.expired)
        if stands_by(plan, entry.revision) or (is_blocked and not may_go(plan, entry.revision)):
            report_held(plan, entry.revision, shortage(plan, state))


def _keep(plan: Plan, entries: list[Retained]) -> None:
    """Invalidate the pending scale-downs of old revisions that are kept after all."""
    for revision in (entry.revision for entry in entries):
        if revision not in plan.expired and plan.pending("revision", revision):
            plan.act(Ensure(revision, plan.revisions[revision].replicas))


def _is_gone(plan: Plan, revision: RevisionId) -> bool:
    state = plan.revisions.get(revision)
    return state is None or not (state.replicas or plan.pending("revision", revision))


def _window_open(plan: Plan) -> bool:
    """Return True if traffic has settled on the stable revision, so that old revisions' scale-down timers may run.

    Every router must route to the stable revision, and no promotion may be in progress. If there is no stable revision
    yet, the result is True once the first release has been aborted.
    """
    record = plan.record
    if plan.workloads is None or is_promoted(record) or plan.pending_layers():
        return False
    if record.stable is None:
        return plan.given_up and all(state is not None for _, state in plan.layers)
    return all_followed(plan, record.stable)


def _may_go_early(plan: Plan, entry: Retained) -> bool:
    """Return True if the revision need not wait until traffic has settled on the stable revision."""
    if plan.workloads is None or plan.pending_layers():
        return False
    return _awaits_only_replicas(plan) if is_unserved(plan, entry.revision) else _is_overtaken(plan, entry)


def _is_overtaken(plan: Plan, entry: Retained) -> bool:
    """Return True if a rollback has left the revision, and every router is on the revision of a later attempt.

    That attempt's verdict may take long, and cannot bring this revision back. Its kept connections must not wait.
    """
    current = plan.record.current
    if entry.drains or current is None or current == entry.revision:
        return False
    return all_followed(plan, current)


def _awaits_only_replicas(plan: Plan) -> bool:
    """Return True if the routers would confirm their routes to the stable revision, but for its lack of replicas.

    A revision that never served must not wait for that confirmation: it may hold the capacity that those replicas need.
    """
    stable = plan.record.stable
    if stable is None or is_promoted(plan.record):
        return False
    return not plan.available(stable) and all(
        state is not None and state.active == stable and (state.converged or state._reaches_nothing)
        for _, state in plan.layers
    )


def _retained_entries(plan: Plan) -> list[Retained]:
    """Return the old revisions that are kept running, each with its scale-down delay.

    These are the ones already in the record, plus any other revision that has replicas but is no longer needed.
    """
    record = plan.record
    needed = {record.stable, plan.undo_target, None if plan.given_up else record.current}
    if record.stable is None:  # no revision can take over, so keep every revision that has traffic
        needed |= _with_traffic(plan)
        needed |= {revision for revision in plan.revisions if _is_referenced(plan, revision)}
    entries = [entry for entry in record.retained if entry.revision not in needed]
    known = {entry.revision for entry in entries}
    for state in sorted(plan.revisions.values(), key=lambda state: state.ordinal):
        if not state.replicas or state.id in needed or state.id in known:
            continue
        entries.append(retention(plan.rollout, record, state.id))
    return entries


def _is_last_resort(plan: Plan, revision: RevisionId) -> bool:
    """Return True for an aborted revision that never served, while the stable revision is deleted or has no replicas.

    Only promote-full may end that outage. Replicas that exist and fail are different: the aborted revision may be the
    cause, for example by holding their capacity or their database connections.
    """
    record = plan.record
    if revision != record.current or revision not in plan.revisions or not is_unserved(plan, revision):
        return False
    if record.stable is None or not plan.rollout.replicas or unknown_live_revision(plan.snapshot):
        return False
    return record.stable not in plan.revisions or not plan.revisions[record.stable].replicas


def _is_referenced(plan: Plan, revision: RevisionId) -> bool:
    """Return True for the pods of the workload that `workloadRef` names. They stay until a revision replaces them."""
    return plan.rollout.workload_ref is not None and plan.revisions[revision].ordinal == 0


def _with_traffic(plan: Plan) -> set[RevisionId]:
    """Return the revisions that any router routes to, or may route to."""
    selects_all = any(state is not None and isinstance(state.active, Everything) for _, state in plan.layers)
    serving = {state.id for state in plan.revisions.values() if state.available} if selects_all else set[RevisionId]()
    return serving | set(plan.record.may_show)


def _update_timer(plan: Plan, entry: Retained, window_open: bool) -> Retained:
    """Start, reset or keep the scale-down timer of one revision.

    For a revision that never had live traffic, the timer runs regardless of where the routers point. For other
    revisions, it starts if `window_open` is true, which means that every router routes to the stable revision, or if
    they may go early. The stable revision must also have enough replicas available, or lack the capacity for them.
    """
    if _is_last_resort(plan, entry.revision):
        return evolve(entry, since=None)
    runs = window_open or is_unserved(plan, entry.revision) or _may_go_early(plan, entry)
    may_start = plan.workloads is not None and (is_spare(plan, entry.revision) or rejected(plan))
    if entry.since is None and runs and may_start:
        return evolve(entry, since=plan.now)
    if _only_probes_are_pending(plan):
        return entry
    return entry if runs or _is_uninvolved(plan, entry.revision) else evolve(entry, since=None)


def _only_probes_are_pending(plan: Plan) -> bool:
    """Return True if traffic is still on the stable revision, but a new engine's probes have not confirmed that yet."""
    stable = plan.record.stable
    unconfirmed = [layer for layer in plan.layers if stable is None or not followed(plan, *layer, stable)]
    return bool(unconfirmed) and all(is_reconfirming(plan, *layer, stable) for layer in unconfirmed)


def _is_uninvolved(plan: Plan, revision: RevisionId) -> bool:
    """Return True if no router may route to the revision, and no rollback could return traffic to it."""
    if revision == plan.record.previous and not isinstance(plan.record.phase, Promoting):
        return False
    return all(state is not None for _, state in plan.layers) and revision not in _with_traffic(plan)


def _expired(plan: Plan, entries: list[Retained]) -> set[RevisionId]:
    excess = _beyond_limit(plan, entries)
    expired: set[RevisionId] = set()
    for entry in entries:
        delay = 0 if entry.revision in excess else entry.delay_s
        if entry.since is None or delay is None or stands_by(plan, entry.revision):
            continue
        drain = drain_seconds(plan, entry)
        due = plan.passed(entry.since, delay) and plan.passed(left_at(plan, entry.since), drain)
        keep_s = max(delay, drain)
        grace_over = plan.passed(plan.snapshot.running_since, min(keep_s, RESTART_GRACE_S))
        if not due or not (grace_over or backend_confirms(plan, entry, keep_s)):
            continue
        is_in_use = entry.drains and in_use(plan, entry.revision)
        if not is_in_use or _max_drain_expired(plan, entry.since, keep_s):
            expired.add(entry.revision)
        elif _has_clients(plan, entry.revision):
            report_held(plan, entry.revision, "clients are still connected to it")
    return expired


def _has_clients(plan: Plan, revision: RevisionId) -> bool:
    return not _is_gone(plan, revision) and any(state and state.busy(revision) for _, state in plan.layers)


def _max_drain_expired(plan: Plan, since: datetime, time_s: float) -> bool:
    """Return True if it is time to stop waiting for an old revision's connections to close.

    That time is `since + time_s + drain_max_seconds`, where `since` is the start of the revision's scale-down timer and
    `time_s` is its scale-down delay. Always False if the policy sets no maximum.
    """
    longest_s = plan.rollout.policy.drain_max_seconds
    return longest_s is not None and plan.passed(since, time_s + longest_s)


def _beyond_limit(plan: Plan, entries: list[Retained]) -> set[RevisionId]:
    """Return the old revisions that exceed scaleDownDelayRevisionLimit.

    The previous revision is kept first, because an abort returns to it. Revisions that never served are kept last.
    """
    limit = plan.rollout.strategy.scale_down_delay_revision_limit
    if limit is None:
        return set()
    current = plan.record.current if plan.given_up else None
    counted = [entry.revision for entry in entries if entry.revision != current and entry.revision in plan.revisions]
    counted.sort(key=lambda revision: plan.revisions[revision].ordinal, reverse=True)
    counted.sort(key=lambda revision: (revision != plan.record.previous, is_unserved(plan, revision)))
    return set(counted[limit:])


def ensure_replicas(plan: Plan) -> None:
    """Keep the desired replicas for each revision that has traffic, may get it, or may be needed for a rollback."""
    if plan.workloads is None:
        return
    record = plan.record
    desired = plan.rollout.replicas
    kept = {record.stable, record.previous, plan.undo_target, *record.may_show} - plan.expired
    if not plan.given_up and plan.preparing:
        kept.add(record.current)
    if _is_rejected_without_revision(plan, plan.workloads.template):
        plan.act(Ensure(plan.workloads.template, 0))
    for revision in sorted(revision for revision in kept if revision is not None):
        state = plan.revisions.get(revision)
        if state is None:
            if revision == plan.workloads.template or revision in plan.workloads.restorable:
                plan.act(Ensure(revision, _desired_size(plan, revision)))
            continue
        minimum = standby_size(plan, state) if _is_standby(plan, state) else _desired_size(plan, revision)
        maximum = max(minimum, desired, _largest_preview(plan, revision))
        if state.replicas > maximum and not _is_switching(plan) and not _is_referenced(plan, revision):
            plan.act(Retire(revision, state.version, maximum))
        elif state.replicas < minimum or plan.pending("revision", revision):  # invalidates a pending scale-down
            plan.act(Ensure(revision, max(minimum, state.replicas)))


def _is_rejected_without_revision(plan: Plan, declared: RevisionId) -> bool:
    """Return True if a rejected template is declared, and the backend does not list it.

    Argo's plugin undoes to the second newest revision. Without this one, it would pass over the stable revision.
    """
    is_missing = declared not in plan.revisions and declared != plan.record.stable
    return is_missing and declared == plan.record.current and _refuses_template(plan.record)


def _refuses_template(record: Record) -> bool:
    return isinstance(record.phase, Degraded) and record.phase.reason is Reason.REJECTED


def _is_standby(plan: Plan, state: RevisionState) -> bool:
    """Return True if the revision runs only in case of a rollback."""
    return state.id not in (plan.record.stable, plan.record.current, plan.undo_target, *plan.record.may_show)


def _is_switching(plan: Plan) -> bool:
    """Return True if traffic is being moved. A pending scale-down would block that, so surplus replicas stay."""
    phase = plan.record.phase
    return plan.pending_layers() or (isinstance(phase, Promoting) and not all_followed(plan, phase.revision))


def _largest_preview(plan: Plan, revision: RevisionId) -> int:
    """Return previewReplicaCount if `revision` is being released and is not stable yet, and otherwise 0.

    The revision may keep this many replicas even if spec.replicas is lower. It then has enough replicas for its gates
    while it waits for promotion.
    """
    record = plan.record
    if revision != record.current or revision == record.stable:
        return 0
    return plan.rollout.strategy.preview_replica_count or 0


def _desired_size(plan: Plan, revision: RevisionId) -> int:
    """Return the number of replicas that a revision should have: normally spec.replicas.

    The revision being released gets previewReplicaCount instead, if that is set, as long as its gates have not passed
    and it has no live traffic.
    """
    preview = plan.rollout.strategy.preview_replica_count
    record = plan.record
    if preview is None or plan.full_size or revision != record.current or revision == record.stable:
        return plan.rollout.replicas
    if revision in record.may_show:
        return plan.rollout.replicas
    return preview


def forget_oldest(plan: Plan) -> None:
    """Delete revisions without replicas that exceed revisionHistoryLimit. This happens only between releases.

    Revisions that never served or were rolled back are deleted first. Within each group, the oldest goes first.
    """
    record = plan.record
    limit = plan.rollout.revision_history_limit
    if plan.workloads is not None:
        plan.record = record = without_forgotten(
            record, {None, *plan.revisions, record.current, plan.workloads.template}
        )
    is_at_rest = isinstance(record.phase, Healthy) or _refuses_template(record)
    if len(plan.revisions) <= limit or not is_at_rest or not _window_open(plan):
        return
    needed = {record.stable, record.current, record.previous, *(entry.revision for entry in record.retained)}
    old = [state for state in plan.revisions.values() if not (state.replicas or state.available or state.id in needed)]
    old.sort(key=lambda state: (state.id in record.proven, state.ordinal))
    for state in old[: max(len(old) - limit, 0)]:
        plan.act(Forget(state.id, state.version))


def prepare_layers(plan: Plan) -> None:
    """Add actions that register each revision that has replicas as a backend of each router, and remove the others.

    The backend that a router's active or preview route points to is never removed, even if it has no replicas. In a
    rollout that is scaled to zero it loses its addresses, because another application may get them. Routers that need
    no registration, such as a Kubernetes Service, are skipped.
    """
    if plan.workloads is None:
        return
    targets = frozenset(Target(state.id, state.addresses) for state in plan.revisions.values() if state.replicas)
    for name, state in plan.layers:
        if state is None or state.prepared is None or state.prepared == targets:
            continue
        stay = {state.active, state.preview} - {target.revision for target in targets}
        emptied = {
            Target(target.revision, ())
            for target in state.prepared
            if target.revision in stay and target.addresses and _has_stopped(plan, target.revision)
        }
        if emptied or frozenset(target for target in state.prepared if target.revision not in stay) != targets:
            plan.act(Prepare(name, targets | emptied))


def _has_stopped(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the rollout is scaled to zero, and the revision has no replica left that could answer."""
    return not plan.rollout.replicas and revision in plan.revisions and not plan.revisions[revision].addresses

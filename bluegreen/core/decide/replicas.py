"""Replicas: which revisions run, with how many replicas, and when they are scaled down and forgotten."""

from __future__ import annotations

from datetime import datetime

from attrs import evolve

from bluegreen.core.actions import Ensure, Forget, Prepare, Retire
from bluegreen.core.decide.connection_draining import drain_seconds, is_unserved, left_at
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.traffic import all_followed, in_use
from bluegreen.core.history import without_forgotten
from bluegreen.core.record import Degraded, Healthy, Promoting, Reason, Retained
from bluegreen.core.snapshot import Everything, Target
from bluegreen.core.spec import RevisionId

RESTART_GRACE_S = 30
"""After a restart nothing is retired before the delay, or this long, of the process's own time."""


def retire_expired(plan: Plan) -> None:
    """Runs the clocks of the retained revisions, and scales down those whose time is up and that nobody is using.

    A clock begins when every layer has followed to the stable revision. It runs on while connections drain, and while
    other revisions are released; it begins anew when its revision may have traffic.
    """
    entries = _entries(plan)
    if not entries:
        if plan.record.retained or (plan.record.previous and plan.workloads is not None):
            plan.remember(retained=(), previous=None)
        return
    window_open = _window_open(plan)
    running = [_tick(plan, entry, window_open) for entry in entries]
    expired = _expired(plan, running) if window_open else set[RevisionId]()
    plan.expired = frozenset(expired)
    left: list[Retained] = []
    for entry in running:
        state = plan.revisions.get(entry.revision)
        if plan.workloads is not None and _gone(plan, entry.revision):
            continue
        left.append(entry)
        if entry.revision in expired and state and _stable_is_whole(plan):
            plan.act(Retire(entry.revision, state.version))
        elif state and window_open and entry.delay_s is None and plan.pending("revision", entry.revision):
            plan.act(Ensure(entry.revision, state.replicas))  # it is kept after all: calls the scale-down off
    if tuple(left) != plan.record.retained:
        plan.remember(retained=tuple(left))
    previous = plan.record.previous
    if previous and plan.workloads is not None and previous not in {one.revision for one in left}:
        plan.remember(previous=None)


def _gone(plan: Plan, revision: RevisionId) -> bool:
    state = plan.revisions.get(revision)
    return state is None or not (state.replicas or plan.pending("revision", revision))


def _window_open(plan: Plan) -> bool:
    """The rollback window: every layer has followed to the stable revision, and nothing is being promoted.

    Where nothing was ever stable, it is open once the first release was given up.
    """
    record = plan.record
    if plan.workloads is None or isinstance(record.phase, Promoting) or plan.pending_layers():
        return False
    if record.stable is None:
        return plan.given_up and all(state is not None for _, state in plan.layers)
    if isinstance(record.phase, Degraded) and record.phase.reason is Reason.FROZEN:
        return False
    return all_followed(plan, record.stable)


def _stable_is_whole(plan: Plan) -> bool:
    """What remains can carry all traffic; where nothing was ever stable, there is none to carry."""
    return plan.record.stable is None or plan.is_fully_available(plan.record.stable)


def _entries(plan: Plan) -> list[Retained]:
    """The retained revisions, and everything else that has replicas and no other reason to."""
    record = plan.record
    strategy = plan.rollout.strategy
    needed = {record.stable} if plan.given_up else {record.stable, record.current}
    if record.stable is None:  # nothing can take the traffic of whatever has some
        needed |= _with_traffic(plan)
    entries = [one for one in record.retained if one.revision not in needed]
    known = {one.revision for one in entries}
    for state in sorted(plan.revisions.values(), key=lambda one: one.ordinal):
        if not state.replicas or state.id in needed or state.id in known:
            continue
        delay: int | None = strategy.scale_down_delay_seconds
        if state.id == record.current:
            delay = strategy.abort_scale_down_delay_seconds or None
        entries.append(Retained(state.id, delay))
    return entries


def _with_traffic(plan: Plan) -> set[RevisionId]:
    """The revisions that some layer shows, or may show."""
    everything = any(state is not None and isinstance(state.active, Everything) for _, state in plan.layers)
    serving = {one.id for one in plan.revisions.values() if one.available} if everything else set[RevisionId]()
    return serving | set(plan.record.may_show)


def _tick(plan: Plan, entry: Retained, window_open: bool) -> Retained:
    """Starts the clock of one revision, stops it, or lets it run. Where live traffic is matters to none that never had
    any."""
    runs = window_open or is_unserved(plan, entry.revision)
    if entry.since is None and runs and _stable_is_whole(plan):
        return evolve(entry, since=plan.now)
    return entry if runs or _left_alone(plan, entry.revision) else evolve(entry, since=None)


def _left_alone(plan: Plan, revision: RevisionId) -> bool:
    """Traffic moves between other revisions: this one has none, and is not what it would go back to."""
    if revision == plan.record.previous and not isinstance(plan.record.phase, Promoting):
        return False
    return all(state is not None for _, state in plan.layers) and revision not in _with_traffic(plan)


def _expired(plan: Plan, entries: list[Retained]) -> set[RevisionId]:
    excess = _beyond_limit(plan, entries)
    found: set[RevisionId] = set()
    for entry in entries:
        delay = 0 if entry.revision in excess else entry.delay_s
        if entry.since is None or delay is None:
            continue
        drain = drain_seconds(plan, entry.revision)
        due = plan.passed(entry.since, delay) and plan.passed(left_at(plan, entry.since), drain)
        lasts = max(delay, drain)
        lived = plan.passed(plan.snapshot.running_since, min(lasts, RESTART_GRACE_S))
        if due and lived and (not in_use(plan, entry.revision) or _waited_long_enough(plan, entry.since, lasts)):
            found.add(entry.revision)
    return found


def _waited_long_enough(plan: Plan, since: datetime, time_s: float) -> bool:
    """Open connections have had the longest drain to end, after the revision's time."""
    longest_s = plan.rollout.policy.drain_max_seconds
    return longest_s is not None and plan.passed(since, time_s + longest_s)


def _beyond_limit(plan: Plan, entries: list[Retained]) -> set[RevisionId]:
    limit = plan.rollout.strategy.scale_down_delay_revision_limit
    if limit is None:
        return set()
    current = plan.record.current if plan.given_up else None
    counted = [one.revision for one in entries if one.revision != current and one.revision in plan.revisions]
    counted.sort(key=lambda one: plan.revisions[one].ordinal, reverse=True)
    return set(counted[limit:])


def ensure_replicas(plan: Plan) -> None:
    """Each revision that has traffic, may get it, or may be needed to roll back has the replicas that are wanted."""
    if plan.workloads is None:
        return
    record = plan.record
    wanted = plan.rollout.replicas
    kept = {record.stable, record.previous, *record.may_show} - plan.expired
    if not plan.given_up and plan.preparing:
        kept.add(record.current)
    for revision in sorted(one for one in kept if one is not None):
        state = plan.revisions.get(revision)
        if state is None:
            if revision == plan.workloads.template:
                plan.act(Ensure(revision, _size(plan, revision)))
            continue
        least = _size(plan, revision)
        most = max(least, wanted, _largest_preview(plan, revision))
        if state.replicas > most and not plan.pending_layers() and not isinstance(record.phase, Promoting):
            plan.act(Retire(revision, state.version, most))
        elif state.replicas < least or plan.pending("revision", revision):  # calls a scale-down off
            plan.act(Ensure(revision, max(least, state.replicas)))


def _largest_preview(plan: Plan, revision: RevisionId) -> int:
    """What the current revision may keep until it is the stable one, even once its gates said yes: a preview larger
    than what is wanted of it live, scaled down while a promotion is held, would lack replicas for its gates again."""
    record = plan.record
    if revision != record.current or revision == record.stable:
        return 0
    return plan.rollout.strategy.preview_replica_count or 0


def _size(plan: Plan, revision: RevisionId) -> int:
    """previewReplicaCount holds for the current revision only, until its gates have said yes, and only off live
    traffic."""
    preview = plan.rollout.strategy.preview_replica_count
    record = plan.record
    if preview is None or plan.full_size or revision != record.current or revision == record.stable:
        return plan.rollout.replicas
    if revision in record.may_show:
        return plan.rollout.replicas
    return preview


def forget_oldest(plan: Plan) -> None:
    """Beyond revisionHistoryLimit, revisions without replicas leave the history; only while Healthy. Those that never
    served, or were taken back, go first; the oldest of them before the others."""
    record = plan.record
    limit = plan.rollout.revision_history_limit
    if plan.workloads is not None:
        plan.record = record = without_forgotten(
            record, {None, *plan.revisions, record.current, plan.workloads.template}
        )
    if len(plan.revisions) <= limit or not isinstance(record.phase, Healthy) or not _window_open(plan):
        return
    needed = {record.stable, record.current, record.previous, *(one.revision for one in record.retained)}
    old = [one for one in plan.revisions.values() if not (one.replicas or one.available or one.id in needed)]
    old.sort(key=lambda one: (one.id in record.proven, one.ordinal))
    for state in old[: max(len(old) - limit, 0)]:
        plan.act(Forget(state.id, state.version))


def prepare_layers(plan: Plan) -> None:
    """Every revision that runs, and only those, is addressable on every layer that needs preparing.

    What a slot shows stays addressable in any case, and is no reason to prepare anew.
    """
    if plan.workloads is None:
        return
    targets = frozenset(Target(one.id, one.addresses) for one in plan.revisions.values() if one.replicas)
    for name, state in plan.layers:
        if state is None or state.prepared is None or state.prepared == targets:
            continue
        stay = {state.active, state.preview} - {target.revision for target in targets}
        if frozenset(target for target in state.prepared if target.revision not in stay) != targets:
            plan.act(Prepare(name, targets))

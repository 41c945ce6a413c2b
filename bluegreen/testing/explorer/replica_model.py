"""How replicas behave in the model checker: they need capacity, and may need a route before they become ready.

Capacity that a scale-down frees is not used at once. The replicas that were rejected stay so until the backend retries
them, so engines also decide on stale counts.
"""

from __future__ import annotations

from bluegreen.core.record import Degraded, Reason
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.states import ALL_REVISIONS, ReplicaCounts, Workloads, WorldState
from bluegreen.testing.trace import Turn


def placed(counts: ReplicaCounts) -> int:
    """Return the number of a revision's replicas that hold capacity."""
    return counts[0] - sum(counts[2:3]) if counts else 0


def exits_of(counts: tuple[int, ...]) -> int:
    """Return how often each of a revision's unavailable replicas has exited."""
    return sum(counts[3:])


def _counts(desired: int, available: int, running: int, exits: int) -> tuple[int, ...]:
    if exits and available < running:
        return desired, available, desired - running, exits
    return (desired, available) if running == desired else (desired, available, desired - running)


def with_available(counts: tuple[int, ...], available: int) -> tuple[int, ...]:
    """Return a revision's counts with another number of available replicas."""
    return _counts(counts[0], available, placed(counts), exits_of(counts))


def crashed(counts: tuple[int, ...]) -> tuple[int, ...]:
    """Return a revision's counts after each of its replicas has exited once more."""
    return _counts(counts[0], 0, placed(counts), exits_of(counts) + 1)


def scaled_up(scope: Scope, workloads: Workloads, number: int, replicas: int) -> tuple[int, ...]:
    """Return the counts of revision `number` after it is scaled to at least `replicas`, as far as capacity allows."""
    counts = workloads[number] or (0, 0)
    desired = max(counts[0], replicas)
    free = desired if scope.capacity is None else max(scope.capacity - sum(map(placed, workloads)), 0)
    return _counts(desired, counts[1], min(desired, placed(counts) + free), exits_of(counts))


def scaled_down(counts: tuple[int, ...], replicas: int) -> tuple[int, ...]:
    """Return a revision's counts after it is scaled to at most `replicas`. Available replicas are removed last."""
    return _counts(min(counts[0], replicas), min(counts[1], replicas), min(placed(counts), replicas), exits_of(counts))


def can_be_ready(scope: Scope, world: WorldState, number: int) -> int:
    """Return the number of replicas of revision `number` that are ready, or can become so."""
    counts = world.workloads[number] or (0, 0)
    if scope.needs_traffic and not any({number, ALL_REVISIONS} & {lay.active, lay.preview} for lay in world.layers):
        return counts[1]
    return placed(counts)


def settled(scope: Scope, world: WorldState) -> Workloads:
    """Return the workloads once free capacity is used, by older revisions first, and all pods that can be are ready."""
    workloads = world.workloads
    if scope.capacity is not None:
        for number, counts in enumerate(workloads):
            retried = counts and scaled_up(scope, workloads, number, 0)
            workloads = (*workloads[:number], retried, *workloads[number + 1 :])
        world = world._replace(workloads=workloads)
    return tuple(
        counts and with_available(counts, can_be_ready(scope, world, number)) for number, counts in enumerate(workloads)
    )


def check_not_starved(scope: Scope, turn: Turn) -> str:
    """Check that no revision waits for ever for capacity or a route that the engine could give it.

    `turn` is the engine's last decision. Return a description of the violation, or "" if there is none.
    """
    record = turn.decision.record
    revisions = turn.revisions or {}
    phase = record.phase
    stable = revisions.get(record.stable) if record.stable else None
    current = revisions.get(record.current) if record.current else None
    is_stalled = isinstance(phase, Degraded) and phase.reason is Reason.PROGRESS_DEADLINE
    is_settled = stable is not None and all(layer.active == stable.id for layer in turn.layers.values())
    if is_stalled and is_settled and scope.preview and current and current.awaiting_traffic and current is not stable:
        return f"invariant 7: the replicas of {current.id} wait for a route for ever: {phase.message}"
    if stable is None or not (is_settled and stable.rejected and stable.available):
        return ""
    is_disturbed = scope.pod_failures or scope.outsiders  # otherwise the previous revision never gets ahead
    for old in (revisions[entry.revision] for entry in record.retained if entry.delay_s is not None):
        is_better = is_disturbed and old.id == record.previous and old.available > stable.available
        if old.replicas > old.rejected and not (is_better and f"{old.id} is on hold" in phase.message):
            return f"invariant 7: {old.id} holds capacity for ever that the stable revision {stable.id} needs"
    return ""

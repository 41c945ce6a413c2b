"""Says where the latest attempt stands.

The phase alone does not: a Healthy record may lack replicas, and a Degraded one may still be rolling back. Exit codes,
reports, the status of a Rollout object and the dashboard each map the result of `standing_of`.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from attrs import frozen

from bluegreen.core.record import Degraded, Healthy, Paused, Promoting, Record, has_failed, is_frozen
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId, Rollout

INVALID_SPEC: Final = "InvalidSpec"
"""The reason in the status of a rollout that starts no attempt, because its spec is invalid."""


class Standing(Enum):
    """The phase of an attempt, combined with what is known about live traffic."""

    RUNNING = auto()
    """Replicas are starting, traffic is moving, or the declared revision waits for its policy."""
    SUSPENDED = auto()
    """The attempt cannot continue, because the rollout is scaled to zero."""

    CHECKING = auto()
    """The attempt is at a gate, and a measurement or a hook is running."""
    TIMED_PAUSE = auto()
    """The attempt is at a gate whose wait ends by itself: at a known time, or when a dependency has finished."""
    APPROVED = auto()
    """The attempt is at a gate that an operator has approved, but the gate has not passed yet."""
    WAITING = auto()
    """The attempt is at a gate, and nothing is under way that would end the wait."""

    UNAVAILABLE = auto()
    """The attempt has completed, but live traffic lacks replicas."""
    UNOBSERVED = auto()
    """The attempt has completed, but the workloads or a router cannot be read."""
    UNCONFIRMED = auto()
    """The attempt has completed, but not every router is confirmed to route to its revision."""
    RELEASED = auto()
    """The attempt has completed, and its revision is serving."""

    RETRYING = auto()
    """The attempt has failed, and the next one is requested but has not started."""
    STALLED = auto()
    """The attempt makes no progress. It continues if the cause goes away."""
    FROZEN = auto()
    """The attempt has failed, and traffic stays where it is until an operator decides."""
    ROLLING_BACK = auto()
    """The attempt has failed, and not every router is confirmed to route to the stable revision."""
    ROLLED_BACK = auto()
    """The attempt has failed, and the stable revision has all live traffic."""
    ABANDONED = auto()
    """The attempt has failed, and there is no stable revision to roll back to."""


AT_GATE: Final = frozenset({Standing.CHECKING, Standing.TIMED_PAUSE, Standing.APPROVED, Standing.WAITING})
COMPLETED: Final = frozenset({Standing.UNAVAILABLE, Standing.UNOBSERVED, Standing.UNCONFIRMED, Standing.RELEASED})
GIVEN_UP: Final = frozenset({Standing.ROLLING_BACK, Standing.ROLLED_BACK, Standing.ABANDONED})
FAILED: Final = GIVEN_UP | {Standing.STALLED, Standing.FROZEN}


@frozen
class Serving:
    """The state of live traffic.

    `live` is the revision that every router is confirmed to route to. `dead` is the one that they all route to if none
    of its replicas answers, because a router may then never confirm it.
    """

    live: RevisionId | None = None
    is_scaled_to_zero: bool = False
    lacks_replicas: bool = False
    has_unread_parts: bool = False
    dead: RevisionId | None = None


UNKNOWN: Final = Serving()
"""For a caller that has only the record, which confirms neither a release nor a rollback."""


def standing_of(record: Record, serving: Serving = UNKNOWN) -> Standing:
    """Return where the record's current attempt stands. In each phase, the first case that applies decides."""
    phase = record.phase
    if isinstance(phase, Degraded):
        return _after_failure(record, serving)
    if record.findings.awaits_policy and (isinstance(phase, Healthy) or serving.is_scaled_to_zero):
        return Standing.RUNNING
    if isinstance(phase, Healthy):
        return _after_completion(phase, serving)
    # A paused attempt needs no replicas to stay paused, and a record without a revision has no attempt yet.
    if serving.is_scaled_to_zero and not isinstance(phase, Paused) and record.current is not None:
        return Standing.SUSPENDED
    if not isinstance(phase, Paused | Promoting) or phase.reason is None:
        return Standing.RUNNING
    if record.asked:
        return Standing.CHECKING
    if phase.until is not None or record.findings.clears_in_s is not None:
        return Standing.TIMED_PAUSE
    return Standing.APPROVED if record.approved(phase.gate) else Standing.WAITING


def _after_failure(record: Record, serving: Serving) -> Standing:
    if record.request is not None:
        return Standing.RETRYING
    if not has_failed(record):
        return Standing.STALLED
    if is_frozen(record):
        return Standing.FROZEN
    if record.stable is None:
        return Standing.ABANDONED
    return Standing.ROLLED_BACK if record.stable in (serving.live, serving.dead) else Standing.ROLLING_BACK


def _after_completion(phase: Healthy, serving: Serving) -> Standing:
    if serving.lacks_replicas:
        return Standing.UNAVAILABLE
    if serving.has_unread_parts:
        return Standing.UNOBSERVED
    return Standing.RELEASED if serving.live == phase.revision else Standing.UNCONFIRMED


def confirmed_live(snapshot: Snapshot) -> RevisionId | None:
    """Return the revision that every router is confirmed to send live traffic to, or None."""
    states = [layer.seen.value if isinstance(layer.seen, Observed) else None for layer in snapshot.layers]
    targets = {state.active if state and state.converged else None for state in states}
    target = targets.pop() if len(targets) == 1 else None
    return target if isinstance(target, str) else None


def unconfirmed_probes(rollout: Rollout, record: Record) -> list[str]:
    """Return the routers whose declared probe has yet to confirm their route, as far as the record knows."""
    return [router.name for router in rollout.policy.routers if router.probe and record.layer(router.name).off_since]

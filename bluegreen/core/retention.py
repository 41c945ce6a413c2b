"""Says for how long a revision keeps running once it is no longer needed."""

from __future__ import annotations

from bluegreen.core.record import RECOVERY_S, Record, Retained, WaiverKind, is_rollback, rejection_of, waiver_kind
from bluegreen.core.spec import RevisionId, Rollout

ABORT_DELAY_S = 30
"""The default of `abortScaleDownDelaySeconds` for a revision that never had live traffic."""


def retention(rollout: Rollout, record: Record, revision: RevisionId) -> Retained:
    """Return the delay of a revision that is no longer needed, and whether its scale-down waits for clients.

    A client that keeps its connection stays with a replica until that stops. So a rollback is complete only once the
    revision that it has left is scaled down.
    """
    rejection = rejection_of(record, revision)
    has_served = revision not in record.unserved
    # A return that has passed its gates is a release, and keeps the revision before it like any other.
    was_released_over = revision == record.previous and waiver_kind(record) is not WaiverKind.FAST_TRACK
    is_rolled_back = has_served and (rejection is not None or (is_rollback(record) and not was_released_over))
    written_s = rollout.strategy.abort_scale_down_delay_seconds
    if revision != record.current and not is_rolled_back:
        return Retained(revision, rollout.strategy.scale_down_delay_seconds)
    if written_s is not None:
        return Retained(revision, written_s or None)
    if not has_served:
        return Retained(revision, ABORT_DELAY_S)
    # The cause of a crash may be one that the stable revision shares, and that shows only once it has the traffic.
    return Retained(revision, RECOVERY_S if rejection and rejection.crashed else 0, drains=False)

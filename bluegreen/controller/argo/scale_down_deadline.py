"""The `scale-down-deadline` annotation of an old ReplicaSet, which an operator may move later to keep the pods."""

from __future__ import annotations

import math
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import annotations_of
from bluegreen.backends.kubernetes.workloads.revisions import DEADLINE, ReplicaSetRevision
from bluegreen.controller.status.parser import format_time
from bluegreen.core.record import RECOVERY_S, Record, Retained, rejection_of
from bluegreen.core.retention import retention
from bluegreen.core.spec import Rollout

WRITTEN: Final = "bluegreen.dev/scale-down-deadline"
"""The deadline that the controller wrote last. Any other value of `scale-down-deadline` is an operator's edit."""
DELAY_MAX_S: Final = 10 * 365 * 24 * 3600
"""The longest delay that an edit can set, in seconds."""


def with_edited_deadlines(record: Record, rollout: Rollout, revisions: Iterable[ReplicaSetRevision]) -> Record:
    """Return the record with each scale-down delay extended to an edited deadline, or `record` itself if none changes.

    An edit never makes a delay shorter than the declared one.
    """
    edits = {revision.id: _edited(revision) for revision in revisions}

    def extended(entry: Retained) -> Retained:
        deadline = edits.get(entry.revision)
        if deadline is None or entry.delay_s is None:
            return entry
        rejection = rejection_of(record, entry.revision)
        declared_s = rollout.strategy.scale_down_delay_seconds
        if not entry.drains:  # a rollback has left it, which the record may no longer show
            declared_s = RECOVERY_S if rejection and rejection.crashed else 0
        elif rejection or entry.revision in (record.current, record.previous):
            declared_s = retention(rollout, record, entry.revision).delay_s or 0
        if entry.since is None:  # a delay that was extended before a hold would count again from the hold's end
            return evolve(entry, delay_s=declared_s or entry.delay_s)
        edited_s = min(math.ceil((deadline - entry.since).total_seconds()), DELAY_MAX_S)
        return evolve(entry, delay_s=max(declared_s, edited_s))

    retained = tuple(map(extended, record.retained))
    return record if retained == record.retained else evolve(record, retained=retained)


def deadline_annotations(revision: ReplicaSetRevision, record: Record, now: datetime) -> dict[str, str | None]:
    """Return the deadline annotations that a ReplicaSet needs. An operator's later deadline is left as it is.

    A deadline in the past is returned only if the ReplicaSet already has the annotation.
    """
    entry = next((entry for entry in record.retained if entry.revision == revision.id and revision.replicas), None)
    if entry is None or entry.delay_s is None:
        return {DEADLINE: None}
    deadline = (entry.since or now) + timedelta(seconds=entry.delay_s)
    edited = _edited(revision)
    if edited is not None and (entry.since is None or edited > deadline - timedelta(seconds=1)):
        return {}
    if entry.since is None or (deadline <= now and DEADLINE not in annotations_of(revision.body)):
        return {DEADLINE: None}
    return dict.fromkeys((DEADLINE, WRITTEN), format_time(deadline))


def _edited(revision: ReplicaSetRevision) -> datetime | None:
    """Return the ReplicaSet's deadline if the controller did not write it, and it is a time with a time zone."""
    annotations = annotations_of(revision.body)
    text = annotations.get(DEADLINE)
    if text is None or text == annotations.get(WRITTEN):
        return None
    try:
        deadline = datetime.fromisoformat(text)
        return deadline.astimezone(UTC) if deadline.tzinfo else None
    except ValueError, OverflowError:
        return None

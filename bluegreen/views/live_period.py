"""Finds out for how long a revision that failed or was undone had live traffic."""

from __future__ import annotations

from datetime import datetime

from attrs import frozen

from bluegreen.core.attempts import Attempt, attempts
from bluegreen.core.record import EntryKind, Healthy, Record, active_routes, elapsed, has_failed
from bluegreen.core.record.stable_order import stable_before
from bluegreen.core.spec import RevisionId
from bluegreen.views.report_content import ReportContent


@frozen
class LivePeriod:
    """The time from the promotion of a `revision` until it lost the live traffic, or until now if not `is_over`."""

    revision: RevisionId | None
    start: datetime
    end: datetime
    is_over: bool = True

    @property
    def seconds(self) -> int:
        """The length of the period, in whole seconds."""
        return round(elapsed(self.start, self.end).total_seconds())


def live_period(content: ReportContent) -> LivePeriod | None:
    """Return the period of the revision that the reported attempt rolls back, or None if there is no such revision.

    That is the attempt's own revision if it has failed, and the revision that it has replaced if it is an undo.
    """
    record = content.record
    if record is None or record.current != content.revision or not record.history:
        return None
    *earlier, latest = attempts(record)
    if has_failed(record) and (start := _promoted_at(latest)):
        if content.result == "refused" and record.stable and content.reason not in ("superseded", "deleted"):
            return LivePeriod(record.current, start, _returned_at(record))
        return LivePeriod(record.current, start, content.status.at if content.status else content.finished_at, False)
    if not (record.is_return and isinstance(record.phase, Healthy)):
        return None
    switched_at = _promoted_at(latest)
    if switched_at:  # it has left a stable revision. Otherwise it has left the last attempt's revision
        undone = stable_before(record.stable_order)
        earlier = [one for one in earlier if one.start and one.start.revision == undone and _promoted_at(one)]
    attempt = earlier[-1] if earlier else None
    if attempt is None or attempt.start is None or (start := _promoted_at(attempt)) is None:
        return None
    revision = attempt.start.revision
    if switched_at:
        return LivePeriod(revision, start, _left_at(record, revision, start) or switched_at)
    aborts = (entry.at for entry in attempt.entries if entry.kind is EntryKind.ABORTED)
    return LivePeriod(revision, start, next(aborts, record.phase.since))


def is_rolled_back(content: ReportContent) -> bool:
    """Return True if the reported revision had live traffic, and all of it is back on the stable revision."""
    period = live_period(content)
    return period is not None and period.is_over and period.revision == content.revision


def _promoted_at(attempt: Attempt) -> datetime | None:
    """Return when traffic began to move to the attempt's revision. An old attempt keeps only its completion."""
    promotions = [entry.at for entry in attempt.entries if entry.kind is EntryKind.PROMOTING]
    completions = [entry.at for entry in attempt.entries if entry.kind is EntryKind.COMPLETED and not entry.stable]
    return max(promotions or completions, default=None)


def _left_at(record: Record, revision: RevisionId | None, since: datetime) -> datetime | None:
    """Return when a promotion last took traffic from the revision. A fix may have done that before the undo could."""
    promotions = (entry for entry in record.history if entry.kind is EntryKind.PROMOTING and entry.at >= since)
    return max((entry.at for entry in promotions if entry.stable == revision), default=None)


def _returned_at(record: Record) -> datetime:
    """Return when the last router was back on the stable revision. A router that was repaired since does not say."""
    routes = (route for route in active_routes(record) if not route.heals)
    times = (route.converged_at for route in routes if route.on == record.stable and route.converged_at)
    return max((record.phase.since, *times))

"""Names the result of a release for its report, from the same facts as `verdict`. It is pure."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.core.exit_code import Exit
from bluegreen.core.progress import Progress, Route
from bluegreen.core.record import Record, waits_aborted
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import COMPLETED, GIVEN_UP, Standing, standing_of
from bluegreen.core.verdict import is_superseded, keeps_traffic
from bluegreen.views.results import ReleaseResult, result_of

SUPERSEDED: Final = "superseded"
STALLED: Final = "stalled"
ROLLBACK_INCOMPLETE: Final = "rollback_incomplete"
CHECK_FAILED: Final = "check_failed"


@frozen
class JobOutcome:
    """How a job ends. The fields are those of `ReleaseReport`."""

    result: ReleaseResult
    reason: str
    why: str
    code: Exit

    @property
    def is_late(self) -> bool:
        """Whether the job ends before the attempt or its rollback does."""
        return self.result is ReleaseResult.LATE


def outcome_of(revision: RevisionId | None, record: Record, progress: Progress) -> JobOutcome | None:
    """Return how the release of `revision` has ended, or None if it is still in progress or is being rolled back."""
    if progress.spec_error:
        return JobOutcome(ReleaseResult.LATE, STALLED, progress.spec_error, Exit.DEGRADED)
    if progress.declared is None or revision is None:
        return None
    if progress.overruled and revision == progress.declared:
        why = progress.overruled.why
        if _may_have_traffic(progress.overruled.rejected, record, progress):
            why += f"; its rollback has not finished: {traffic_text(progress)}"
            return JobOutcome(ReleaseResult.LATE, ROLLBACK_INCOMPLETE, why, Exit.DEGRADED)
        return JobOutcome(ReleaseResult.REFUSED, "aborted", why, Exit.DEGRADED)
    if is_superseded(revision, record, progress):
        return _superseded(revision, record, progress)
    if waits_aborted(record, revision):
        why = "the revision was aborted before its release started. It stays declared, but is not released"
        return JobOutcome(ReleaseResult.REFUSED, "aborted", why, Exit.DEGRADED)
    if record.current != revision or record.request is not None:
        return None
    standing = standing_of(record, progress.serving)
    if standing in GIVEN_UP | COMPLETED and (progress.is_switching or progress.serving.has_unread_parts):
        return None  # another revision may have live traffic, or may still get it
    if standing is Standing.ROLLING_BACK or standing in COMPLETED - {Standing.RELEASED}:
        return None
    if standing is Standing.SUSPENDED:
        standing = Standing.WAITING  # an operator must scale the rollout up
    if (result := result_of(standing, record)) is None:
        return None
    code = {Standing.RELEASED: Exit.OK, Standing.WAITING: Exit.PAUSED}.get(standing, Exit.DEGRADED)
    return JobOutcome(ReleaseResult(result[0]), result[1], record.phase.message, code)


def traffic_text(progress: Progress) -> str:
    """Describe where each router sends live traffic."""

    def text(route: Route) -> str:
        if route.error:
            return f"router {route.router} cannot be read"
        if route.revision is None:
            return f"router {route.router} routes to no single revision"
        unconfirmed = "" if route.is_confirmed else " (not confirmed yet)"
        return f"router {route.router} routes to revision {route.revision}{unconfirmed}"

    return ", ".join(map(text, progress.routes))


def is_rolling_back(revision: RevisionId, record: Record) -> bool:
    """Return True if the attempt to release `revision` has failed in a way that rolls traffic back."""
    return record.current == revision and standing_of(record) in GIVEN_UP


def _may_have_traffic(revision: RevisionId, record: Record, progress: Progress) -> bool:
    is_unknown = any(route.error for route in progress.routes)
    return is_unknown or progress.routes_to(revision) or revision in record.may_show


def _superseded(revision: RevisionId, record: Record, progress: Progress) -> JobOutcome | None:
    if (has_succeeded := keeps_traffic(revision, record, progress)) is not False:
        return JobOutcome(ReleaseResult.RELEASED, "released", "", Exit.OK) if has_succeeded else None
    why = f"revision {revision} was superseded by revision {progress.declared}"
    if _may_have_traffic(revision, record, progress):
        return JobOutcome(ReleaseResult.LATE, SUPERSEDED, f"{why}; {traffic_text(progress)}", Exit.DEGRADED)
    return JobOutcome(ReleaseResult.REFUSED, SUPERSEDED, why, Exit.DEGRADED)

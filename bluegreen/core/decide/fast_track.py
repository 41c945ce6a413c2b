"""Decides whether an attempt takes the fast track, on which it runs no check, and no hook but those with `always`."""

from __future__ import annotations

import math
from typing import Final

from bluegreen.core.decide.connection_draining import is_unserved
from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import elapsed, is_known_good, is_undo_target
from bluegreen.core.record.stable_order import stable_before
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.spec import RevisionId

REVERT_WITHIN_S: Final = 24 * 3600
"""Seconds after a release in which a revert to the revision before it is a rollback, and not a release of old code."""


def fast_track(plan: Plan, revision: RevisionId) -> str:
    """Return why the attempt that is about to start for `revision` takes the fast track, or "" if it does not."""
    record = plan.record
    if not is_known_good(record, revision) or unfit_reason(record, revision):
        return ""
    if plan.rollout.policy.hooks and not record.is_return:  # the effects of their earlier run may be out of date
        return ""
    why = _cause(plan, revision)
    return why and f"fast track: {why}; gates and hooks are skipped"


def _cause(plan: Plan, revision: RevisionId) -> str:
    record = plan.record
    window = plan.rollout.rollback_window_revisions
    if is_undo_target(record, revision):
        return "undo returns to a revision that served before"
    if revision not in record.proven:  # a revert has left it
        return ""
    if _is_within_delay(plan, revision):
        return "the revision served before and is still running"
    if window != 0 and _was_replaced_recently(plan, revision):
        return "the revision served until the last release"
    if window and _revisions_since(plan, revision) < window:
        return f"the revision is within the rollback window of {window}"
    return ""


def _is_within_delay(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision has run since it had the traffic, and its scale-down delay has not expired."""
    kept = next((entry for entry in plan.record.retained if entry.revision == revision), None)
    if kept is None or is_unserved(plan, revision):  # an unfinished attempt has started it again
        return False
    return kept.since is None or kept.delay_s is None or not plan.passed(kept.since, kept.delay_s)


def _was_replaced_recently(plan: Plan, revision: RevisionId) -> bool:
    record = plan.record
    if record.released_at is None or revision != stable_before(record.stable_order):
        return False
    return elapsed(record.released_at, plan.now).total_seconds() <= REVERT_WITHIN_S


def _revisions_since(plan: Plan, revision: RevisionId) -> float:
    """Return how many revisions were created between this one and the stable one. It is infinite for a later one."""
    state = plan.revisions.get(revision)
    stable = plan.revisions.get(plan.record.stable) if plan.record.stable else None
    end = stable.ordinal if stable else math.inf
    if state is None or state.ordinal >= end:
        return math.inf
    return sum(state.ordinal < other.ordinal < end for other in plan.revisions.values())

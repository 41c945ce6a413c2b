"""Holds a release until the rollout has the version of its policy that it names. A return is never held."""

from __future__ import annotations

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.queued_release import returns
from bluegreen.core.record import waits_aborted
from bluegreen.core.spec import RevisionId
from bluegreen.core.spec.policy_version import policy_mismatch


def must_wait_for_policy(plan: Plan, template: RevisionId | None) -> bool:
    """Return True if the attempt for `template` cannot start yet. An attempt that releases nothing does not wait."""
    record = plan.record
    is_adoption = record.current is None and template == record.stable
    is_aborted = waits_aborted(record, template) and not record.request
    is_exempt = returns(plan) or is_adoption or is_aborted
    return bool(policy_mismatch(plan.rollout)) and not is_exempt


def holds_current_attempt(plan: Plan) -> bool:
    """Return True if the attempt must not advance to a promotion: it is superseded, or its policy has gone missing."""
    lacks_rules = plan.is_superseded or plan.rollout.policy.version is None
    return bool(policy_mismatch(plan.rollout)) and lacks_rules and not plan.record.is_return


def report_policy(plan: Plan) -> None:
    """Add to the message which policy is awaited, even before a release needs it."""
    record = plan.record
    if mismatch := policy_mismatch(plan.rollout):
        waits = bool(record.queued or record.request) and must_wait_for_policy(plan, record.queued or record.current)
        subject = f"revision {record.queued or record.current} waits" if waits else "new releases wait"
        plan.add_message(f"{subject} for the policy: {mismatch}")
        plan.found(awaits_policy=waits)

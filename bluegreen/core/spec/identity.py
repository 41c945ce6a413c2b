"""The error for approvals in a rollout that no controller manages."""

from __future__ import annotations

from bluegreen.core.spec.rollout import Rollout
from bluegreen.errors import Problem

_PROBLEM = Problem(
    ("spec", "policy", "approvals"),
    "approvals need the Kubernetes controller, because nothing else can verify who approves",
    "create the Rollout with kubectl in a cluster that has the controller, "
    "or replace approvals with autoPromotionEnabled: false",
)


def unverifiable_approvals(rollout: Rollout) -> list[Problem]:
    """Return the rollout's errors on a backend that cannot verify the identity of users."""
    return [_PROBLEM] if rollout.policy.approvals else []

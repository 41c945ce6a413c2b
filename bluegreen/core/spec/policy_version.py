"""The annotation that ties a Rollout to one version of its separate RolloutPolicy."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec.rollout import Rollout

POLICY_VERSION: Final = "bluegreen.dev/policy-version"


def policy_mismatch(rollout: Rollout) -> str:
    """Describe the policy that the rollout needs and does not have. Return "" if it has it, or names no version."""
    actual = rollout.policy.version
    if rollout.policy_version in (None, actual):
        return ""
    found = "its policy is missing or lacks that annotation" if actual is None else f"its policy has {actual!r}"
    return f"the Rollout needs a RolloutPolicy with {POLICY_VERSION} {rollout.policy_version!r}, but {found}"

"""List the policy values that can have a namespace or cluster default, with the origin of each."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.spec.policy import PolicySource, RolloutPolicy
from bluegreen.core.spec.rollout import Rollout
from bluegreen.core.spec.values import JSON

POLICY_DEFAULTS: Final[Mapping[str, str]] = {
    "settleSeconds": "settle_seconds",
    "drain.minSeconds": "drain_min_seconds",
    "drain.maxSeconds": "drain_max_seconds",
    "layerDeadlineSeconds": "layer_deadline_seconds",
    "onFailure": "on_failure",
}
"""The fields of a policy that can have a default, and their attributes."""
METRIC_DEFAULTS: Final[Mapping[str, str]] = {"onNoData": "on_no_data", "minSamples": "min_samples"}
"""The same for the settings of a metric."""


@frozen
class PolicyValue:
    """An effective policy value and its origin: the rollout, a namespace or cluster default, or built in."""

    value: JSON
    source: PolicySource


def policy_values(rollout: Rollout) -> dict[str, PolicyValue]:
    """Return the rollout's effective policy values and their origins, keyed by manifest field name.

    Per-metric settings are included only if a policy sets them, under a key such as
    `prePromotionAnalysis/errors.onNoData`.
    """
    policy = rollout.policy
    built_in = RolloutPolicy()
    values = dict[str, PolicyValue]()
    for name, attribute in POLICY_DEFAULTS.items():
        value = getattr(policy, attribute)
        fallback = PolicySource.BUILT_IN if value == getattr(built_in, attribute) else PolicySource.ROLLOUT
        values[name] = PolicyValue(_plain(value), policy.sources.get(name, fallback))
    analyses = {PRE_ANALYSIS: rollout.strategy.pre_promotion_analysis}
    analyses[POST_ANALYSIS] = rollout.strategy.post_promotion_analysis
    for key, analysis in analyses.items():
        for metric in analysis.metrics if analysis else ():
            for setting, attribute in METRIC_DEFAULTS.items():
                if source := policy.sources.get(name := f"{key}/{metric.name}.{setting}"):
                    values[name] = PolicyValue(_plain(getattr(metric, attribute)), source)
    return values


def _plain(value: JSON) -> JSON:
    """Convert a string enum member to a plain string. Return other values unchanged."""
    return str(value) if isinstance(value, str) else value

"""The values of a policy that may be a default for many rollouts, each with where it comes from."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.spec.policy import PolicySource, RolloutPolicy
from bluegreen.core.spec.rollout import Rollout
from bluegreen.core.spec.values import JSON

_ATTRIBUTES: Final[Mapping[str, str]] = {
    "settleSeconds": "settle_seconds",
    "drain.minSeconds": "drain_min_seconds",
    "drain.maxSeconds": "drain_max_seconds",
    "layerDeadlineSeconds": "layer_deadline_seconds",
    "onFailure": "on_failure",
}
_OF_METRICS: Final[Mapping[str, str]] = {"onNoData": "on_no_data", "minSamples": "min_samples"}


@frozen
class PolicyValue:
    """A value, and where it comes from."""

    value: JSON
    source: PolicySource


def policy_values(rollout: Rollout) -> dict[str, PolicyValue]:
    """The values by their names in a manifest. A metric's are there if a policy has them, as
    `prePromotionAnalysis/errors.onNoData`."""
    policy = rollout.policy
    built_in = RolloutPolicy()
    found = dict[str, PolicyValue]()
    for name, attribute in _ATTRIBUTES.items():
        value = getattr(policy, attribute)
        own = PolicySource.BUILT_IN if value == getattr(built_in, attribute) else PolicySource.ROLLOUT
        found[name] = PolicyValue(_plain(value), policy.sources.get(name, own))
    analyses = {PRE_ANALYSIS: rollout.strategy.pre_promotion_analysis}
    analyses[POST_ANALYSIS] = rollout.strategy.post_promotion_analysis
    for key, analysis in analyses.items():
        for metric in analysis.metrics if analysis else ():
            for word, attribute in _OF_METRICS.items():
                if source := policy.sources.get(name := f"{key}/{metric.name}.{word}"):
                    found[name] = PolicyValue(_plain(getattr(metric, attribute)), source)
    return found


def _plain(value: JSON) -> JSON:
    """A word of an enumeration as the text that it is."""
    return str(value) if isinstance(value, str) else value

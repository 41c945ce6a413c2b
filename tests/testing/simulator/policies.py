"""Rollouts with analyses, for the tests of real values."""

import math

from bluegreen.core.spec import Analysis, Metric
from tests.support.worlds import rollout


def error_metric(condition="result[0] < 0.05", count=30, failure_limit=1):
    """Return the tutorial's metric."""
    return Metric("errors", "web", {}, condition, count=count, interval_seconds=20, failure_limit=failure_limit)


def poisson(count, mean):
    """Return the exact probability of `count` requests in a window."""
    return math.exp(count * math.log(mean) - mean - math.lgamma(count + 1))


def shop(*post, pre=(), **fields):
    """Return a rollout that promotes automatically, with these metrics after and before the promotion."""
    return rollout(
        auto_promotion_enabled=True,
        pre_promotion_analysis=Analysis(tuple(pre)) if pre else None,
        post_promotion_analysis=Analysis(post) if post else None,
        **{"scale_down_delay_seconds": 900, **fields},
    )

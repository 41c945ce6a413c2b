"""Replays a policy's analyses over recorded metrics, to show how often they roll back and what they detect."""

from bluegreen.testing.backtest.api import backtest
from bluegreen.testing.backtest.results import (
    AnalysisBacktest,
    Backtest,
    FailedPeriod,
    InjectionBacktest,
    LeftOutMetric,
    MetricBacktest,
)

__all__ = [
    "AnalysisBacktest",
    "Backtest",
    "FailedPeriod",
    "InjectionBacktest",
    "LeftOutMetric",
    "MetricBacktest",
    "backtest",
]

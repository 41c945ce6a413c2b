"""Replays a policy's analyses over recorded metrics, to show how often they roll back and what they detect.

How a backtest proceeds
    api, policy, periods    validate the input, and find the analyses
    sources, recording      read each metric's history, and look up the result of a measurement at any time
    injection               changes those results
    judging, signatures     call the real `judge`, once for all samples that the conditions cannot tell apart
    counting, stretch       count the verdicts of each run from running totals, and call the real `settled`
    replay, smallest        combine the metrics of each run, and search for the smallest regression that is caught

`counting` repeats the engine's schedule and counters. A change to either in `core.analysis` must be made there too, and
tests/testing/backtest/test_against_engine.py must draw the new setting.
"""

from bluegreen.reports.backtest.content import AnalysisBacktest, LeftOutMetric
from bluegreen.testing.backtest.api import backtest
from bluegreen.testing.backtest.results import Backtest

__all__ = ["AnalysisBacktest", "Backtest", "LeftOutMetric", "backtest"]

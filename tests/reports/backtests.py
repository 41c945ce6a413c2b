"""Backtest results with chosen series, for the tests of the backtest report."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from bluegreen.reports.backtest.content import FailedPeriod, MetricBacktest
from bluegreen.testing.backtest import AnalysisBacktest, Backtest
from bluegreen.testing.history.series import TimeSeries

START = datetime(2026, 3, 2, tzinfo=UTC)
STEP_S = 30


def series_of(values: list[float | None], name: str = "value") -> TimeSeries:
    """Return a series with a sample every 30 seconds. None is a gap."""
    present = [index for index, value in enumerate(values) if value is not None]
    return TimeSeries(name, [at(index).timestamp() for index in present], [values[index] for index in present])


def at(index: int) -> datetime:
    return START + timedelta(seconds=STEP_S * index)


def result_of(*series: TimeSeries, failed_at: tuple[int, ...] = (), name: str = "latency") -> Backtest:
    """Return a backtest of one metric with the threshold 200, in which a run failed at each index of `failed_at`."""
    metric = MetricBacktest(name, name, False, series, ((200.0,),) * len(series), len(failed_at), (f"{name}=*2",))
    analysis = AnalysisBacktest(
        name="postPromotionAnalysis",
        start=START,
        end=datetime.fromtimestamp(max(one.times[-1] for one in series), UTC),
        step_seconds=STEP_S,
        duration_seconds=0,
        runs=10_000,
        successful=10_000 - len(failed_at),
        failed=len(failed_at),
        inconclusive=0,
        errors=0,
        excluded_runs=0,
        disjoint_runs=10_000,
        failed_periods=tuple(FailedPeriod(at(index), at(index), 1, (name,)) for index in failed_at),
        injected=(),
        metrics=(metric,),
    )
    return Backtest("shop", (analysis,))

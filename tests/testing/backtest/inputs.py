"""A metric and times for backtests of small files."""

from datetime import UTC, datetime, timedelta

from bluegreen.core.spec import Metric

START = datetime(2026, 3, 1, tzinfo=UTC)
SPIKE = [50] * 10 + [150] + [50] * 9


def at(minute):
    return START + timedelta(minutes=minute)


def metric(condition="result[0] < 100", name="latency", provider="prometheus", **settings):
    settings = {"count": 3, "interval_seconds": 60, "query": {"query": "up"}} | settings
    return Metric(name, provider, success_condition=condition, **settings)

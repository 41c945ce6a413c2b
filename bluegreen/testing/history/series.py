"""The recorded values of one metric."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import field, frozen

from bluegreen.reports.backtest.content import TimeSeries as TimeSeries

SERIES_MAX: Final = 2_000
"""Maximum number of series in the history of one metric."""
POINTS_MAX: Final = 10_000_000
"""Maximum number of samples in the history of one metric. Each takes 16 bytes."""


@frozen
class MetricHistory:
    """The recorded series of one metric.

    - `source`: a file's path or a server's address, without secrets.
    - `notes`: what the user should know about the data, such as repeated timestamps.
    - `is_list`: whether the real query returns a list. None means unknown, as for a CSV file.
    - `step_s`: set if the samples are the query's own results, evaluated this many seconds apart. A missing sample then
      means that the query had no data at that time, so a sample is valid for less than `step_s`. It is None for a CSV
      file, whose samples stay valid across short gaps.
    - `queries`: for each named query, whether it returns a list. This includes queries that returned no series.
    - `headings`: for each series of a CSV file, the heading of its column.
    """

    series: tuple[TimeSeries, ...]
    source: str = ""
    notes: tuple[str, ...] = ()
    is_list: bool | None = None
    step_s: float | None = None
    queries: Mapping[str, bool] = field(factory=dict[str, bool])
    headings: tuple[str, ...] = ()

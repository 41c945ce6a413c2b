"""The recorded values of one metric."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from attrs import field, frozen

SERIES_MAX: Final = 2_000
"""Maximum number of series in the history of one metric."""
POINTS_MAX: Final = 10_000_000
"""Maximum number of samples in the history of one metric. Each takes 16 bytes."""


@frozen
class TimeSeries:
    """The samples of one time series.

    - `name`: the CSV column's heading, or the series' labels as text.
    - `times`: seconds since the epoch, strictly increasing. A gap has no entry.
    - `values`: one for each time. NaN and infinity are kept.
    - `labels`: the series' labels in Prometheus.
    - `query`: which of the metric's named queries returned the series, or "" if the metric has one query.
    """

    name: str
    times: Sequence[float] = field(repr=False)
    values: Sequence[float] = field(repr=False)
    labels: Mapping[str, str] = field(factory=dict[str, str])
    query: str = ""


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
    """

    series: tuple[TimeSeries, ...]
    source: str = ""
    notes: tuple[str, ...] = ()
    is_list: bool | None = None
    step_s: float | None = None
    queries: Mapping[str, bool] = field(factory=dict[str, bool])

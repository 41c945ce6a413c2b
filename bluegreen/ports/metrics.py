"""The port of metric providers, and its results. `bluegreen.ports` exports them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from attrs import frozen

from bluegreen.core.spec import JSON


@frozen
class NoData:
    """A provider's result when the query is valid but matches no data. This is neither zero nor an error.

    `result` is the provider's representation of an empty result, such as `[]`, which conditions can test for.
    """

    result: JSON = None


@frozen
class Reading:
    """A metric query's result, together with the labels of its time series.

    `labels` mirrors `result`: if `result` is a list of values, `labels` is a list with one mapping for each value.
    """

    result: JSON
    labels: JSON = None


class MetricProvider(Protocol):
    """The interface for a source of measurements, such as Prometheus."""

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Take one measurement. Numbers may be NaN or infinite. The same query may be repeated at any time.

        Raises `BackendError` for a transient error and `PermanentBackendError` for a permanent one. The query may
        contain secrets, so never put any part of it into an error or a log.
        """
        ...

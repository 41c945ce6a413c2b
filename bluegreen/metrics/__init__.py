"""Metric providers, which take the measurements of an analysis.

A provider is a class with a `measure` method. It is registered as an entry point in the group `bluegreen.metrics`, and
the entry point's name is its key under `provider` in a manifest:

    class Weather:
        def __init__(self, context: Context) -> None: ...
        async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading: ...

Optional members
    - `check(query)`, static: returns the query's problems. It is called when a manifest is loaded.
    - `takes_s(query)`, static: returns how many seconds a measurement takes by design.
    - `gives_list(query)`, static: returns True if the result is certain to be a list.
    - `secret_refs(query)`, static: returns the secrets that the provider reads implicitly, such as default API keys.
    - `close()`, a coroutine: called when the provider is not needed any more.
    - `SUCCESS_CONDITION`: the condition for metrics that do not set one.

Guarantees
    - A provider always distinguishes four results: a value, no data, a transient error and a permanent error.
    - A query may contain secrets. No message includes a query's values, a header, or more of a URL than host and port.
    - A provider can read only the secrets that the metric names (`Context.secrets`), and the engine masks them.
    - A provider is imported only when a metric names it. An optional dependency is imported only when it measures.

Steps of a measurement
    1. `Providers` creates the provider with its `Context`.
    2. The engine substitutes the arguments into the query and calls `measure`.
    3. `fields.parse_query` parses the query, or rejects it with all of its problems.
    4. The provider queries its source.

To learn the code, read `context`, `providers`, `fields` (query parsing) and `http` (shared by HTTP providers), then any
provider. `graphite` is the shortest. `load` generates requests, and `scrape` reads /metrics.
"""

from __future__ import annotations

from bluegreen.metrics.context import Context
from bluegreen.metrics.context import services_of as services_of
from bluegreen.metrics.providers import Providers, connect

__all__ = ["Context", "Providers", "connect"]

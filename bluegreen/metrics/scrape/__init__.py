"""The `scrape` provider: rates and quantiles from the /metrics pages of a revision's replicas, without Prometheus.

provider:
  scrape:
    revision: "{{args.hash}}"    # with "{{revision}}" both revisions are read: result.preview, result.active
    interval: 10s
    series:
      requests: {rate: 'http_requests_total'}
      errors: {rate: 'http_requests_total{code=~"5.."}'}
      p99: {quantile: 0.99, of: 'http_request_duration_seconds_bucket'}
successCondition: result.requests > 1 && default(result.errors, 0) / result.requests < 0.01
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping, Sequence
from typing import Final

from attrs import frozen
from yarl import URL

from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Problem
from bluegreen.io.http_client import HttpClient, response_timeout
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query, problems_of
from bluegreen.metrics.scrape.selectors import NotASelector, Selector, selector
from bluegreen.metrics.scrape.series import Gauge, Increase, Pair, Quantile, Rate, Sample, Series, samples
from bluegreen.ports import NoData

BODY_MAX: Final = 16 * 1024 * 1024
"""Maximum size of one replica's /metrics page, in bytes."""
SERIES_MAX: Final = 100
INTERVAL_MAX_S: Final = 600
TIMEOUT_MAX_S: Final = 60
REDIRECTS_MAX: Final = 3
_REDIRECT_STATUSES: Final = (301, 302, 303, 307, 308)
_PLACEHOLDER: Final = re.compile(r"\{\{[^{}]*\}\}")
_SUMS: Final[Mapping[str, type[Rate | Increase | Gauge]]] = {"rate": Rate, "increase": Increase, "gauge": Gauge}
_HEADERS: Final = {"Accept": "text/plain;version=0.0.4", "User-Agent": "bluegreen-scrape"}


@frozen
class _ScrapeQuery:
    revision: RevisionId
    path: str
    port: int
    interval_s: float
    timeout_s: float
    series: Mapping[str, Series]


@frozen
class _Scraped:
    """The samples from one scrape of a replica, and the time of the response on the event loop's clock."""

    at: float
    samples: Sequence[Sample]


class Scrape:
    """A metric provider that scrapes all replicas of a revision twice, and computes values such as rates.

    The query's `series` field names the values to compute, each with a metric selector. The result maps those names to
    numbers. A value is null if its selector matches no scraped sample, or if its histogram had no new observations. If
    all values are null, the result is no data. A counter that decreased is treated as reset.

    A replica that goes away between the scrapes is ignored. A replica that still exists but cannot be scraped is an
    error, because it may be the replica that has the problem.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._client = HttpClient()

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Scrape the replicas twice, `interval` apart, and return the value of each series.

        Raises `PermanentBackendError` for an invalid query. Raises `BackendError` if a replica cannot be scraped, or if
        the revision has no replicas.
        """
        parsed = parse_query("scrape", query, _read)
        pairs = await self._scrape_twice(parsed)
        values = _values(parsed, pairs)
        return NoData() if all(value is None for value in values.values()) else values

    async def close(self) -> None:
        """Close the connections."""
        await self._client.close()

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Validate a query and return its problems."""
        return problems_of(query, _read)

    @staticmethod
    def takes_s(query: Mapping[str, JSON]) -> float:
        """Return the longest time a measurement can take, in seconds.

        If a field is still an unresolved `{{...}}` placeholder, assume its largest allowed value.
        """
        fields = Fields(query, filled=False)
        parsed = _read(fields)
        interval_s = INTERVAL_MAX_S if fields.has_placeholder("interval") else parsed.interval_s
        return interval_s + 2 * (TIMEOUT_MAX_S if fields.has_placeholder("timeout") else parsed.timeout_s)

    async def _scrape_twice(self, query: _ScrapeQuery) -> list[Pair]:
        """Scrape every replica twice, and return both results for each. Skip replicas that go away in between."""
        first = await self._scrape_all(query, await self._context.addresses(query.revision))
        await asyncio.sleep(query.interval_s)
        current = await self._context.addresses(query.revision)
        second = await self._scrape_all(query, [address for address in first if address in current])
        if any(isinstance(result, BackendError) for result in second.values()):
            current = await self._context.addresses(query.revision)
        pairs: list[Pair] = []
        for address, after in second.items():
            if address not in current:
                continue
            before = first[address]
            for result in (before, after):
                if isinstance(result, BackendError):
                    raise result
            if isinstance(before, _Scraped) and isinstance(after, _Scraped):
                pairs.append(Pair(before.samples, after.samples, max(after.at - before.at, 0.001)))
        if not pairs:
            raise BackendError(
                "no replica of the revision stayed available for the whole measurement, "
                "which scrapes each replica twice"
            )
        return pairs

    async def _scrape_all(self, query: _ScrapeQuery, addresses: Sequence[str]) -> dict[str, _Scraped | BackendError]:
        results = await asyncio.gather(*(self._scrape(query, address) for address in addresses))
        return dict(zip(addresses, results, strict=True))

    async def _scrape(self, query: _ScrapeQuery, address: str) -> _Scraped | BackendError:
        url = URL(f"http://{address}{query.path}")
        url = url.with_port(query.port) if query.port else url
        place = f"the replica {address}"
        try:
            async with response_timeout(place, query.timeout_s):
                page = await self._fetch_page(url, place)
                at = asyncio.get_running_loop().time()
            return _Scraped(at, await asyncio.to_thread(samples, page.decode()))
        except BackendError as error:
            return error
        except ValueError:
            return BackendError(f"{place} returned a page that is not in the Prometheus text format")

    async def _fetch_page(self, url: URL, place: str) -> bytes:
        """Return a replica's metrics page. Redirects within the replica, such as to /metrics/, are followed."""
        for _ in range(1 + REDIRECTS_MAX):
            response = await self._client.send(
                "GET", url, place=place, body_max=BODY_MAX, body_statuses=(200,), use_proxy=False, headers=_HEADERS
            )
            if response.status == 200:
                return response.body
            if response.status not in _REDIRECT_STATUSES:
                raise BackendError(f"{place} returned HTTP {response.status} instead of its metrics")
            target = url.join(URL(response.headers.get("Location", "")))
            if target.origin() != url.origin():
                raise BackendError(f"{place} redirects the metrics request to another server (HTTP {response.status})")
            url = target
        raise BackendError(f"{place} redirects the metrics request too many times")


def _values(query: _ScrapeQuery, pairs: Sequence[Pair]) -> dict[str, float | None]:
    try:
        return {name: series.value(pairs) for name, series in query.series.items()}
    except ValueError:
        raise BackendError("a replica exposes a histogram bucket whose bound (le) is not a number") from None


def _read(fields: Fields) -> _ScrapeQuery:
    path = fields.text("path", "/metrics")
    if not path.startswith("/") or path.startswith("//") or "\\" in path or "#" in path:
        fields.wrong("a path must start with a single / and contain no \\ or #", "for example, /metrics", "path")
    series = {name: _series(entry) for name, entry in fields.mappings_by_name("series", most=SERIES_MAX).items()}
    query = _ScrapeQuery(
        RevisionId(fields.text("revision", wanted=True)),
        path,
        fields.integer("port", 0, least=1, most=65535),
        fields.seconds("interval", 5, least=0.01, most=INTERVAL_MAX_S),
        fields.seconds("timeout", 5, most=TIMEOUT_MAX_S),
        {name: entry for name, entry in series.items() if entry is not None},
    )
    fields.refuse_unknown()
    return query


def _series(fields: Fields) -> Series | None:
    kinds = [kind for kind in (*_SUMS, "quantile") if kind in fields]
    if len(kinds) != 1:
        remedy = "use {rate: METRIC}, {increase: METRIC}, {gauge: METRIC} or {quantile: 0.99, of: METRIC}"
        fields.wrong("expected exactly one of rate, increase, gauge and quantile", remedy)
        return None
    if kinds == ["quantile"]:
        quantile = fields.number("quantile", 0.99, least=0, most=1)
        of = _selector(fields, "of")
        fields.refuse_unknown()
        return Quantile(quantile, _bucket_selector(of)) if of else None
    of = _selector(fields, kinds[0])
    fields.refuse_unknown()
    return None if of is None else _SUMS[kinds[0]](of)


def _selector(fields: Fields, key: str) -> Selector | None:
    """Read a selector. While it has placeholders, which may stand for any part of it, check only its strings."""
    text = fields.any_text(key, wanted=True)
    is_final = not fields.has_placeholder(key)
    try:
        return selector(text if is_final else _PLACEHOLDER.sub("a", text))
    except ValueError as error:
        if text and (is_final or not isinstance(error, NotASelector)):
            fields.wrong(str(error), 'for example, http_requests_total{code=~"5.."}', key)
        return None


def _bucket_selector(of: Selector) -> Selector:
    return of if of.name.endswith("_bucket") else Selector(f"{of.name}_bucket", of.matchers)

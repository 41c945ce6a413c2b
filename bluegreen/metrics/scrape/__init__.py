"""What a revision's replicas say of themselves: rates and quantiles from their own /metrics, with no other server.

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
from collections.abc import Mapping, Sequence
from typing import Final

from aiohttp import ClientError, ClientSession, ClientTimeout, DummyCookieJar
from attrs import frozen
from yarl import URL

from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Problem
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query, problems_of
from bluegreen.metrics.scrape.series import Gauge, Pair, Quantile, Rate, Sample, Selector, Series, samples, selector
from bluegreen.ports import NoData

__all__ = ["Scrape"]

BODY_MAX: Final = 16 * 1024 * 1024
"""One replica's /metrics may have so many bytes."""
SERIES_MAX: Final = 100
INTERVAL_MAX_S: Final = 600
TIMEOUT_MAX_S: Final = 60
REDIRECTS_MAX: Final = 3
_MOVED: Final = (301, 302, 303, 307, 308)
_ACCEPTED: Final = {"Accept": "text/plain;version=0.0.4"}


@frozen
class _ScrapeQuery:
    revision: RevisionId
    path: str
    port: int
    interval_s: float
    timeout_s: float
    series: Mapping[str, Series]


@frozen
class _Read:
    """One answer: when it came (seconds of the loop), and what it said."""

    at: float
    samples: Sequence[Sample]


class Scrape:
    """Reads /metrics of all replicas of a revision twice, and makes one number of each series.

    The result is a map with the value of each series by its name; null for one that nothing matches, or that observed
    nothing. When that holds for all of them, there is no data. A counter that fell began anew. A replica that goes in
    between is left out; one that is there and cannot be read is an error: what it hides may be what is looked for.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._session: ClientSession | None = None

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        """Takes `interval`, and as long as the replicas take to answer twice.

        Raises `PermanentBackendError` for a query that cannot be used, `BackendError` when a replica cannot be read, or
        there is none.
        """
        asked = parse_query("scrape", query, _read)
        pairs = await self._read_twice(asked)
        found = _values(asked, pairs)
        return NoData() if all(value is None for value in found.values()) else found

    async def close(self) -> None:
        """Closes the connections."""
        if self._session is not None:
            session = self._session
            self._session = None
            await session.close()

    @staticmethod
    def check(query: Mapping[str, JSON]) -> Sequence[Problem]:
        """What is wrong with a query."""
        return problems_of(query, _read)

    @staticmethod
    def takes_s(query: Mapping[str, JSON]) -> float:
        """How many seconds one measurement takes at most; what is left to an argument counts with its limit."""
        fields = Fields(query, filled=False)
        asked = _read(fields)
        interval_s = INTERVAL_MAX_S if fields.has_placeholder("interval") else asked.interval_s
        return interval_s + 2 * (TIMEOUT_MAX_S if fields.has_placeholder("timeout") else asked.timeout_s)

    async def _read_twice(self, asked: _ScrapeQuery) -> list[Pair]:
        """Every replica that was there from the first reading to the second."""
        first = await self._read_all(asked, await self._context.addresses(asked.revision))
        await asyncio.sleep(asked.interval_s)
        here = await self._context.addresses(asked.revision)
        second = await self._read_all(asked, [address for address in first if address in here])
        if any(isinstance(one, BackendError) for one in second.values()):
            here = await self._context.addresses(asked.revision)
        pairs: list[Pair] = []
        for address, after in second.items():
            if address not in here:
                continue
            before = first[address]
            for read in (before, after):
                if isinstance(read, BackendError):
                    raise read
            if isinstance(before, _Read) and isinstance(after, _Read):
                pairs.append(Pair(before.samples, after.samples, max(after.at - before.at, 0.001)))
        if not pairs:
            raise BackendError("no replica of the revision was there for both readings of scrape")
        return pairs

    async def _read_all(self, asked: _ScrapeQuery, addresses: Sequence[str]) -> dict[str, _Read | BackendError]:
        answers = await asyncio.gather(*(self._read_one(asked, address) for address in addresses))
        return dict(zip(addresses, answers, strict=True))

    async def _read_one(self, asked: _ScrapeQuery, address: str) -> _Read | BackendError:
        if self._session is None:
            self._session = ClientSession(
                cookie_jar=DummyCookieJar(), headers={"User-Agent": "bluegreen-scrape"}, timeout=ClientTimeout()
            )
        url = URL(f"http://{address}{asked.path}")
        url = url.with_port(asked.port) if asked.port else url
        where = f"the replica {address}"
        try:
            async with asyncio.timeout(asked.timeout_s):
                text = await _page(self._session, url)
                at = asyncio.get_running_loop().time()
            return _Read(at, await asyncio.to_thread(samples, text))
        except BackendError as error:
            return BackendError(f"{where} {error}")
        except TimeoutError:
            return BackendError(f"{where} did not show its metrics within {asked.timeout_s:g} s")
        except (ClientError, OSError) as error:
            return BackendError(f"{where} cannot be asked for its metrics: {type(error).__name__}")
        except ValueError:
            return BackendError(f"{where} answered something that is not Prometheus's text format")


def _values(asked: _ScrapeQuery, pairs: Sequence[Pair]) -> dict[str, float | None]:
    try:
        return {name: series.value(pairs) for name, series in asked.series.items()}
    except ValueError:
        raise BackendError("a replica shows a bucket whose bound (le) is no number") from None


async def _page(session: ClientSession, url: URL) -> str:
    """What a replica shows there, or where it leads to on itself: from /metrics to /metrics/, for instance.

    Raises `BackendError`, which says what it did instead, and `ValueError` for what is no text.
    """
    for _ in range(1 + REDIRECTS_MAX):
        async with session.get(url, headers=_ACCEPTED, allow_redirects=False) as reply:
            if reply.status == 200:
                return await _text(reply.content.iter_chunked(65536))
            if reply.status not in _MOVED:
                raise BackendError(f"answered {reply.status} instead of its metrics")
            to = url.join(URL(reply.headers.get("Location", "")))
            if to.origin() != url.origin():
                raise BackendError(f"answered {reply.status}, and redirects to another server instead of its metrics")
            url = to
    raise BackendError("answered with redirects in a circle instead of its metrics")


async def _text(chunks: object) -> str:
    """The body; `ValueError` when it is too large, or no UTF-8."""
    body = bytearray()
    async for chunk in chunks:  # type: ignore[attr-defined]
        body += chunk
        if len(body) > BODY_MAX:
            raise ValueError
    return body.decode()


def _read(fields: Fields) -> _ScrapeQuery:
    path = fields.text("path", "/metrics")
    if not path.startswith("/") or path.startswith("//") or "\\" in path or "#" in path:
        fields.wrong("a path begins with one / and has neither \\ nor #", "write it like /metrics", "path")
    series = {name: _series(one) for name, one in fields.mappings_by_name("series", most=SERIES_MAX).items()}
    read = _ScrapeQuery(
        RevisionId(fields.text("revision", wanted=True)),
        path,
        fields.integer("port", 0, least=1, most=65535),
        fields.seconds("interval", 5, least=0.01, most=INTERVAL_MAX_S),
        fields.seconds("timeout", 5, most=TIMEOUT_MAX_S),
        {name: one for name, one in series.items() if one is not None},
    )
    fields.refuse_unknown()
    return read


def _series(fields: Fields) -> Series | None:
    kinds = [kind for kind in ("rate", "gauge", "quantile") if kind in fields]
    if len(kinds) != 1:
        remedy = "write {rate: METRIC}, {gauge: METRIC} or {quantile: 0.99, of: METRIC}"
        fields.wrong("one of rate, gauge and quantile is needed", remedy)
        return None
    if kinds == ["quantile"]:
        quantile = fields.number("quantile", 0.99, least=0, most=1)
        of = _selector(fields, "of")
        fields.refuse_unknown()
        return Quantile(quantile, _of_buckets(of)) if of else None
    of = _selector(fields, kinds[0])
    fields.refuse_unknown()
    return None if of is None else Rate(of) if kinds == ["rate"] else Gauge(of)


def _selector(fields: Fields, key: str) -> Selector | None:
    text = fields.text(key, wanted=True)
    if fields.has_placeholder(key) or not text:
        return None
    try:
        return selector(text)
    except ValueError as error:
        fields.wrong(str(error), 'write it like http_requests_total{code="500"}', key)
        return None


def _of_buckets(of: Selector) -> Selector:
    return of if of.name.endswith("_bucket") else Selector(f"{of.name}_bucket", of.matchers)

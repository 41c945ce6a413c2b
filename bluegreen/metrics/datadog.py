"""The `datadog` provider, for API v1 and v2. It takes the same fields as in Argo's AnalysisTemplate.

provider:
  datadog:
    apiVersion: v2
    interval: 5m
    aggregator: sum
    queries:
      errors: sum:requests.errors{service:shop}.as_count()
      all: sum:requests{service:shop}.as_count()
    formula: errors / all
"""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterable, Mapping
from typing import Any, Final

from attrs import evolve, field, frozen
from yarl import URL

from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, list_of, parsing
from bluegreen.ports import NoData, Reading

ADDRESS: Final = "https://api.datadoghq.com"
"""The default API address, used if neither the Secret nor the environment sets one."""
SECRET: Final = "datadog"
"""The name of the Secret to use if a query names none."""
API_KEY = "api-key"
APP_KEY = "app-key"
ADDRESS_KEY = "address"
AGGREGATORS: Final = ("avg", "min", "max", "sum", "last", "percentile", "mean", "l2norm", "area")
TIMEOUT_S: Final = 10.0
"""Default request timeout, in seconds. It is the same as Argo's."""
_BY: Final = re.compile(r"\bby\s*\{")
_INTERVAL_MAX_S: Final = 456 * 24 * 3600
"""Longest `interval`, in seconds. Datadog retains metrics for 15 months."""
_TIMEOUT_MAX_S: Final = 600.0


@frozen
class _DatadogQuery:
    """A parsed Datadog query.

    `queries` is keyed by the names that `formula` uses. `secret` names the Secret with the API keys, and is empty if
    the query names none.
    """

    version: str
    queries: Mapping[str, str]
    formula: str
    aggregator: str
    interval_s: int
    timeout_s: float
    secret: str


@frozen
class _Credentials:
    """Datadog API keys, and the address that they may be sent to."""

    address: URL
    api_key: str = field(repr=False)
    app_key: str = field(repr=False)


class Datadog(HttpProvider):
    """The `datadog` metric provider. The result is a number, or a list of numbers with API v2 and `by {tag}`.

    An empty result counts as no data. The API key, the application key and the Datadog address all come from the first
    of these sources that applies:

    1. The Secret that the query names.
    2. The environment variables `DD_API_KEY`, `DD_APP_KEY` and `DD_ADDRESS`.
    3. The Secret named `datadog`.
    """

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Run one query. Raises `BackendError` or `PermanentBackendError` if it fails."""
        parsed = parse_query("datadog", query, self.read_query)
        credentials = await self._credentials(parsed.secret)
        keys = {"DD-API-KEY": credentials.api_key, "DD-APPLICATION-KEY": credentials.app_key}
        access = Access({"User-Agent": "bluegreen", "Content-Type": "application/json", **keys})
        until = int(time.time())
        if parsed.version == "v1":
            return _parse_v1(await self.answer(_request_v1(parsed, credentials.address, until), access))
        return _parse_v2(await self.answer(_request_v2(parsed, credentials.address, until), access))

    async def answer(self, request: HttpRequest, access: Access) -> Reply:
        """Send a request and return its 2xx response. On HTTP 429, `X-RateLimit-Reset` sets the retry delay."""
        reply = await self._http.request(request, access)
        if reply.ok:
            return reply
        if reply.status == 429 and (reset := reply.headers.get("X-RateLimit-Reset")):
            reply = evolve(reply, headers={"Retry-After": reset})
        raise reply.refused()

    @staticmethod
    def read_query(fields: Fields) -> _DatadogQuery:
        """Parse a query, using the same validation rules as Argo."""
        version = fields.text("apiVersion") or "v1"
        if version not in ("v1", "v2"):
            fields.wrong("expected v1 or v2", "", "apiVersion")
        query, formula = (fields.any_text(key).strip() if fields.json(key) else "" for key in ("query", "formula"))
        queries = fields.pairs("queries")
        aggregator = fields.text("aggregator")
        _check_queries(fields, version)
        if aggregator and aggregator not in AGGREGATORS:
            fields.wrong(f"expected one of {', '.join(AGGREGATORS)}", "", "aggregator")
        interval_s = fields.seconds("interval", 300, least=1, most=_INTERVAL_MAX_S)
        timeout_s = _timeout_s(fields)
        secret = _secret_name(fields)
        fields.refuse_unknown()
        queries = {name: text.strip() for name, text in queries.items()} or {"query": query}
        return _DatadogQuery(version, queries, formula, aggregator or "last", int(interval_s), timeout_s, secret)

    @classmethod
    def takes_s(cls, query: Mapping[str, JSON]) -> float:
        """Return the query's request timeout in seconds, so that the engine waits that long for a measurement."""
        fields = Fields(query, filled=False)
        return _TIMEOUT_MAX_S if fields.has_placeholder("requestTimeout") else _timeout_s(fields)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Return True if the result is certain to be a list: an API v2 query with `by {tag}` and no formula.

        With a formula the result type is unknown, because the formula may reduce the groups to one number.
        """
        texts = (query.get("query"), *(query.get("queries") or {}).values())
        grouped = any(isinstance(text, str) and _BY.search(text) for text in texts)
        return grouped and query.get("apiVersion") == "v2" and not query.get("formula")

    @staticmethod
    def secret_refs(query: Mapping[str, JSON]) -> Mapping[SecretKeyRef, bool]:
        """Return the Secret entries that hold the query's Datadog credentials, each mapped to whether it is required.

        The API key and the application key are required. The entry with the Datadog address is optional.
        """
        fields = Fields(query, filled=False)
        ref = fields.mapping("secretRef")
        name = _secret_name(fields)
        if (ref is not None and ref.has_placeholder("name")) or (not name and all(_environment_keys())):
            return {}
        return {SecretKeyRef(name or SECRET, key): key != ADDRESS_KEY for key in (API_KEY, APP_KEY, ADDRESS_KEY)}

    async def _credentials(self, secret: str) -> _Credentials:
        keys = _environment_keys()
        if not secret and all(keys):
            return _Credentials(_address(os.environ.get("DD_ADDRESS", ""), "DD_ADDRESS"), *keys)
        name = secret or SECRET
        api_key, app_key = [(await self.secrets.read(name, key)).strip() for key in (API_KEY, APP_KEY)]
        try:
            address = await self.secrets.read(name, ADDRESS_KEY)
        except PermanentBackendError:  # the API keys were readable, so the Secret just has no address
            address = ""
        return _Credentials(_address(address, f"{ADDRESS_KEY} of the Secret {name}"), api_key, app_key)


def _environment_keys() -> tuple[str, str]:
    return os.environ.get("DD_API_KEY", "").strip(), os.environ.get("DD_APP_KEY", "").strip()


def _address(text: str, source: str) -> URL:
    try:
        url = URL(text.strip() or ADDRESS)
        if url.scheme in ("http", "https") and url.host:
            return url
    except ValueError:
        pass
    raise PermanentBackendError(f"{source} is not an http or https URL", remedy=f"for example, {ADDRESS}")


def _check_queries(fields: Fields, version: str) -> None:
    """Validate the combination of `query`, `queries`, `formula` and `aggregator`, by the same rules as Argo.

    Exactly one of `query` and `queries` must be set, and several queries need a formula. API v1 supports only `query`.
    """
    if fields.has_placeholder("apiVersion"):
        return
    several = fields.json("queries")
    if bool(fields.json("query")) == bool(several):
        fields.wrong(
            "set either `query` or `queries`, but not both", "for example, query: avg:requests.errors{service:shop}"
        )
    elif version == "v1" and several:
        fields.wrong("Datadog API v1 supports only a single query", "set apiVersion: v2", "queries")
    elif isinstance(several, Mapping) and len(several) > 1 and not fields.json("formula"):
        fields.wrong("several queries need a formula that combines them", "for example, formula: a / b", "formula")
    if version == "v1" and fields.json("aggregator"):
        fields.wrong("Datadog API v1 does not support `aggregator`", "set apiVersion: v2", "aggregator")
    if fields.json("formula") and not several:
        fields.wrong(
            "`formula` requires `queries`, which names the queries to combine",
            "add queries: {a: ..., b: ...}",
            "formula",
        )


def _timeout_s(fields: Fields) -> float:
    return fields.seconds("requestTimeout", TIMEOUT_S, most=_TIMEOUT_MAX_S)


def _secret_name(fields: Fields) -> str:
    """Return the Secret name in the query's `secretRef`.

    Argo's `secretRef.namespaced` flag has no effect: the Secret is always read from the rollout's namespace.
    """
    ref = fields.mapping("secretRef")
    if ref is None:
        return ""
    name = ref.text("name")
    if ref.flag("namespaced") and not ref.json("name"):
        ref.wrong("the Secret needs a name", f"for example, name: {SECRET}", "name")
    ref.refuse_unknown()
    return name


def _request_v1(parsed: _DatadogQuery, address: URL, until: int) -> HttpRequest:
    (query,) = parsed.queries.values()
    params = {"query": query, "from": str(until - parsed.interval_s), "to": str(until)}
    return HttpRequest(address / "api/v1/query", params=params, timeout_s=parsed.timeout_s)


def _request_v2(parsed: _DatadogQuery, address: URL, until: int) -> HttpRequest:
    """Build an API v2 request. That API takes times in milliseconds."""
    same = {"data_source": "metrics", "aggregator": parsed.aggregator}
    attributes = {
        "from": (until - parsed.interval_s) * 1000,
        "to": until * 1000,
        "queries": [{**same, "name": name, "query": query} for name, query in parsed.queries.items()],
        "formulas": [{"formula": parsed.formula}] if parsed.formula else [],
    }
    body = json.dumps({"data": {"type": "scalar_request", "attributes": attributes}}).encode()
    return HttpRequest(address / "api/v2/query/scalar", "POST", body=body, timeout_s=parsed.timeout_s)


def _parse_v1(reply: Reply) -> float | NoData:
    """Return the newest non-null value of the single series in a Datadog API v1 response.

    Nulls are skipped because Datadog often has no value yet for the latest points.
    """
    document = reply.json()
    with parsing(reply, "Datadog"):
        if document["status"] != "ok":
            raise _query_error(reply, document.get("error") or document["status"])
        points = [
            [_number(value) for _, value in list_of(series["pointlist"]) if value is not None]
            for series in list_of(document["series"])
        ]
    non_empty = [values for values in points if values]
    if len(non_empty) > 1:
        message = f"the query returns {len(non_empty)} series, but only one is supported with API v1"
        remedy = "aggregate the series in the query, or set apiVersion: v2 to get a list of values"
        raise PermanentBackendError(message, remedy=remedy)
    return non_empty[0][-1] if non_empty else NoData()


def _parse_v2(reply: Reply) -> float | NoData | Reading:
    """Return the number in a Datadog API v2 response. For a `by {tag}` query, return each group's number and tags."""
    document = reply.json()
    with parsing(reply, "Datadog"):
        if errors := document.get("errors") or document["data"].get("errors"):
            raise _query_error(reply, errors)
        columns = list_of(document["data"]["attributes"]["columns"])
        groups = [column for column in columns if column.get("type") == "group"]
        values: list[Any] = next(
            (column["values"] for column in columns if column.get("type", "number") == "number"), []
        )
        numbers = [(index, _number(value)) for index, value in enumerate(list_of(values)) if value is not None]
        labels = [{column["name"]: _tags(column["values"][index]) for column in groups} for index, _ in numbers]
    if not numbers:
        return NoData()
    return Reading([value for _, value in numbers], labels) if groups else numbers[0][1]


def _query_error(reply: Reply, error: object) -> BackendError:
    """Return the error for a failure that Datadog reports in an HTTP 200 response."""
    return BackendError(f"{reply.place} could not run the query: {reply.excerpt(str(error))}")


def _tags(values: Iterable[Any]) -> str:
    return ",".join(map(str, values))


def _number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError("a value in the Datadog response is not a number")
    return float(value)

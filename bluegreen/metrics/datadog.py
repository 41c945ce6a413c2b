"""Datadog, asked for a number by either version of its API, in the fields of Argo's AnalysisTemplate.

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
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, parsing
from bluegreen.ports import NoData, Reading

ADDRESS: Final = "https://api.datadoghq.com"
"""Whom to ask where neither the Secret nor the environment says it."""
SECRET: Final = "datadog"
"""The Secret of a query that names none."""
API_KEY = "api-key"
APP_KEY = "app-key"
ADDRESS_KEY = "address"
AGGREGATORS: Final = ("avg", "min", "max", "sum", "last", "percentile", "mean", "l2norm", "area")
TIMEOUT_S: Final = 10.0
"""Argo's."""
_BY: Final = re.compile(r"\bby\s*\{")
_INTERVAL_MAX_S: Final = 456 * 24 * 3600
"""Datadog keeps metrics for 15 months."""
_TIMEOUT_MAX_S: Final = 600.0


@frozen
class _DatadogQuery:
    """`queries` have names for the formula; API v1 has one. `secret` is the name of the Secret, or empty."""

    version: str
    queries: Mapping[str, str]
    formula: str
    aggregator: str
    interval_s: int
    timeout_s: float
    secret: str


@frozen
class _Credentials:
    """The keys, and whom they are for."""

    address: URL
    api_key: str = field(repr=False)
    app_key: str = field(repr=False)


class Datadog(HttpProvider):
    """`provider.datadog`: a number, or a list of them with API v2 and `by {tag}`. Nothing to see is no data.

    The keys come from the Secret that the query names; else from the environment (`DD_API_KEY`, `DD_APP_KEY` and
    `DD_ADDRESS`), or from the Secret `datadog`. Keys and address always come from the same place.
    """

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """One query. Raises `BackendError` and `PermanentBackendError`."""
        asked = parse_query("datadog", query, self.read_query)
        credentials = await self._credentials(asked.secret)
        keys = {"DD-API-KEY": credentials.api_key, "DD-APPLICATION-KEY": credentials.app_key}
        access = Access({"User-Agent": "bluegreen", "Content-Type": "application/json", **keys})
        until = int(time.time())
        if asked.version == "v1":
            return _parse_v1(await self.answer(_request_v1(asked, credentials.address, until), access))
        return _parse_v2(await self.answer(_request_v2(asked, credentials.address, until), access))

    async def answer(self, request: HttpRequest, access: Access) -> Reply:
        """As every provider's; Datadog says in a header of its own in how many seconds a limit is reset."""
        reply = await self._http.request(request, access)
        if reply.ok:
            return reply
        if reply.status == 429 and (reset := reply.headers.get("X-RateLimit-Reset")):
            reply = evolve(reply, headers={"Retry-After": reset})
        raise reply.refused()

    @staticmethod
    def read_query(fields: Fields) -> _DatadogQuery:
        """What is asked, by Argo's rules."""
        version = fields.text("apiVersion") or "v1"
        if version not in ("v1", "v2"):
            fields.wrong("v1 or v2 is needed", "", "apiVersion")
        query, formula = (fields.any_text(key).strip() if fields.json(key) else "" for key in ("query", "formula"))
        queries = fields.pairs("queries")
        aggregator = fields.text("aggregator")
        _check_queries(fields, version)
        if aggregator and aggregator not in AGGREGATORS:
            fields.wrong(f"one of {', '.join(AGGREGATORS)} is needed", "", "aggregator")
        interval_s = fields.seconds("interval", 300, least=1, most=_INTERVAL_MAX_S)
        timeout_s = _timeout_s(fields)
        secret = _secret_name(fields)
        fields.refuse_unknown()
        queries = {name: one.strip() for name, one in queries.items()} or {"query": query}
        return _DatadogQuery(version, queries, formula, aggregator or "last", int(interval_s), timeout_s, secret)

    @classmethod
    def takes_s(cls, query: Mapping[str, JSON]) -> float:
        """What the query allows for an answer: the engine then waits as long."""
        fields = Fields(query, filled=False)
        return _TIMEOUT_MAX_S if fields.has_placeholder("requestTimeout") else _timeout_s(fields)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """With groups. A formula may make one number of them."""
        texts = (query.get("query"), *(query.get("queries") or {}).values())
        grouped = any(isinstance(one, str) and _BY.search(one) for one in texts)
        return grouped and query.get("apiVersion") == "v2" and not query.get("formula")

    @staticmethod
    def secret_refs(query: Mapping[str, JSON]) -> Mapping[SecretKeyRef, bool]:
        """The keys of the Secret, and whether each has to be there: without an address, there is a default."""
        fields = Fields(query, filled=False)
        ref = fields.mapping("secretRef")
        name = _secret_name(fields)
        if (ref is not None and ref.has_placeholder("name")) or (not name and all(_keys_of_environment())):
            return {}
        return {SecretKeyRef(name or SECRET, key): key != ADDRESS_KEY for key in (API_KEY, APP_KEY, ADDRESS_KEY)}

    async def _credentials(self, secret: str) -> _Credentials:
        keys = _keys_of_environment()
        if not secret and all(keys):
            return _Credentials(_address(os.environ.get("DD_ADDRESS", ""), "DD_ADDRESS"), *keys)
        name = secret or SECRET
        api_key, app_key = [(await self.secrets.read(name, key)).strip() for key in (API_KEY, APP_KEY)]
        try:
            address = await self.secrets.read(name, ADDRESS_KEY)
        except PermanentBackendError:  # there is none: the keys beside it could be read
            address = ""
        return _Credentials(_address(address, f"{ADDRESS_KEY} of the Secret {name}"), api_key, app_key)


def _keys_of_environment() -> tuple[str, str]:
    return os.environ.get("DD_API_KEY", "").strip(), os.environ.get("DD_APP_KEY", "").strip()


def _address(text: str, where: str) -> URL:
    try:
        url = URL(text.strip() or ADDRESS)
        if url.scheme in ("http", "https") and url.host:
            return url
    except ValueError:
        pass
    raise PermanentBackendError(f"{where} is no URL that can be asked", remedy=f"write {ADDRESS}, for instance")


def _check_queries(fields: Fields, version: str) -> None:
    """What Argo refuses too: nothing to ask, or more than one thing to judge."""
    if fields.has_placeholder("apiVersion"):
        return
    several = fields.json("queries")
    if bool(fields.json("query")) == bool(several):
        fields.wrong("either a query or queries are needed", "write query: avg:requests.errors{service:shop}")
    elif version == "v1" and several:
        fields.wrong("API v1 has one query", "write apiVersion: v2", "queries")
    elif isinstance(several, Mapping) and len(several) > 1 and not fields.json("formula"):
        fields.wrong("a formula has to make one number of several queries", "write formula: a / b", "formula")
    if version == "v1" and fields.json("aggregator"):
        fields.wrong("API v1 has no aggregator", "write apiVersion: v2", "aggregator")
    if fields.json("formula") and not several:
        fields.wrong("a formula needs queries with names", "write queries: {a: ..., b: ...}", "formula")


def _timeout_s(fields: Fields) -> float:
    return fields.seconds("requestTimeout", TIMEOUT_S, most=_TIMEOUT_MAX_S)


def _secret_name(fields: Fields) -> str:
    """The Secret that the query names. `namespaced` makes no difference: it is always one of the rollout's own."""
    ref = fields.mapping("secretRef")
    if ref is None:
        return ""
    name = ref.text("name")
    if ref.flag("namespaced") and not ref.json("name"):
        ref.wrong("the Secret needs a name", f"write name: {SECRET}", "name")
    ref.refuse_unknown()
    return name


def _request_v1(asked: _DatadogQuery, address: URL, until: int) -> HttpRequest:
    (query,) = asked.queries.values()
    params = {"query": query, "from": str(until - asked.interval_s), "to": str(until)}
    return HttpRequest(address / "api/v1/query", params=params, timeout_s=asked.timeout_s)


def _request_v2(asked: _DatadogQuery, address: URL, until: int) -> HttpRequest:
    """Times are in milliseconds there."""
    same = {"data_source": "metrics", "aggregator": asked.aggregator}
    attributes = {
        "from": (until - asked.interval_s) * 1000,
        "to": until * 1000,
        "queries": [{**same, "name": name, "query": query} for name, query in asked.queries.items()],
        "formulas": [{"formula": asked.formula}] if asked.formula else [],
    }
    body = json.dumps({"data": {"type": "scalar_request", "attributes": attributes}}).encode()
    return HttpRequest(address / "api/v2/query/scalar", "POST", body=body, timeout_s=asked.timeout_s)


def _parse_v1(reply: Reply) -> float | NoData:
    """The newest value of the only series. The last points of a series are often still empty."""
    answer = reply.json()
    with parsing(reply, "Datadog"):
        if answer["status"] != "ok":
            raise _failure(reply, answer.get("error") or answer["status"])
        points = [[_number(value) for _, value in one["pointlist"] if value is not None] for one in answer["series"]]
    found = [values for values in points if values]
    if len(found) > 1:
        message = f"the query gives {len(found)} series, of which API v1 would have one judged"
        raise PermanentBackendError(message, remedy="aggregate them, or write apiVersion: v2, which gives a list")
    return found[0][-1] if found else NoData()


def _parse_v2(reply: Reply) -> float | NoData | Reading:
    """The number; or the numbers, if the query is grouped, each with the tags of its group."""
    answer = reply.json()
    with parsing(reply, "Datadog"):
        if errors := answer.get("errors") or answer["data"].get("errors"):
            raise _failure(reply, errors)
        columns = answer["data"]["attributes"]["columns"]
        groups = [one for one in columns if one.get("type") == "group"]
        values: list[Any] = next((one["values"] for one in columns if one.get("type", "number") == "number"), [])
        found = [(index, _number(value)) for index, value in enumerate(values) if value is not None]
        labels = [{one["name"]: _tags(one["values"][index]) for one in groups} for index, _ in found]
    if not found:
        return NoData()
    return Reading([value for _, value in found], labels) if groups else found[0][1]


def _failure(reply: Reply, error: object) -> BackendError:
    """What an answer of 200 says went wrong."""
    return BackendError(f"{reply.place} could not answer: {reply.excerpt(str(error))}")


def _tags(values: Iterable[Any]) -> str:
    return ",".join(map(str, values))


def _number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise TypeError("no number")
    return float(value)

"""The `graphite` provider, which queries Graphite's render API."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import parse_qsl

from bluegreen.core.escaping import GRAPHITE_PARAMETERS
from bluegreen.core.spec import JSON
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, list_of, parsing
from bluegreen.ports import NoData, Reading

TIMEOUT_S: Final = 10.0
"""Default request timeout, in seconds. It is the same as Argo's."""
_QUOTED: Final = re.compile(r"""('(?>[^'\\]|\\.)*+'?|"(?>[^"\\]|\\.)*+"?)""", re.DOTALL)
_DURATION: Final = re.compile(r"['\"](?:[+-]?[0-9]+[A-Za-z]+)+['\"]")
_FIXED_PARAMETERS: Final = {"format": "json", "noCache": "1"}
"""Parameters sent with every query. Without `noCache`, a caching Graphite would return stale values for a minute."""


class Graphite(HttpProvider):
    """The `graphite` metric provider, with Argo's fields. The result is a list of all non-null datapoint values."""

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Run one query. Return `NoData([])` if no series has a value.

        Raises `BackendError` or `PermanentBackendError` if the query fails.
        """
        return _parse_reply(await self.answer(*parse_query("graphite", query, self.read_query)))

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Return True, because the result is always a list with one value for each datapoint."""
        return True

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access]:
        """Parse a query into an HTTP request and its connection settings (headers, authentication and TLS)."""
        address = fields.address("address")
        target = fields.any_text("query", wanted=True)
        parameters = _parameters(target)
        if target.strip() and not fields.has_placeholder("query") and not any(_is_target(*pair) for pair in parameters):
            remedy = "name the series to read in a `target` parameter, as in target=...&from=-10min"
            fields.wrong("the query has no target", remedy, "query")
        url = (address / "render").with_query([*parameters, *_FIXED_PARAMETERS.items()])
        request = HttpRequest(url, timeout_s=fields.limit_s("timeout", TIMEOUT_S))
        access = Access.of(fields)
        fields.refuse_unknown()
        return request, access


def _parameters(query: str) -> list[tuple[str, str]]:
    """Convert a Graphite query to render API parameters.

    The query is either just a Graphite target expression, or a query string such as `target=...&from=-10min`, which may
    span several lines.
    """
    if not GRAPHITE_PARAMETERS.match(query):
        return [("target", _compact(query))]
    pairs = [(name.strip(), _on_one_line(value)) for name, value in parse_qsl(query, keep_blank_values=True)]
    return [
        (name, _compact(value) if _is_target(name, value) else value)
        for name, value in pairs
        if name not in (*_FIXED_PARAMETERS, "jsonp")
    ]


def _on_one_line(value: str) -> str:
    """Replace each line break, with the whitespace around it, by one space."""
    return " ".join(filter(None, (line.strip() for line in value.splitlines())))


def _is_target(name: str, value: str) -> bool:
    return name in ("target", "target[]") and bool(value)


def _compact(target: str) -> str:
    """Remove the whitespace from a Graphite target expression, because Graphite cannot parse `{a, b}`.

    Whitespace in quoted text is kept, except in a time interval such as `'5 min'`, which Graphite cannot parse either.
    """
    parts = _QUOTED.split(target)
    for index, part in enumerate(parts):
        compacted = "".join(part.split())
        if not index % 2 or _DURATION.fullmatch(compacted):
            parts[index] = compacted
        else:
            parts[index] = _without_escaped_quotes(part)
    return "".join(parts)


def _without_escaped_quotes(literal: str) -> str:
    r"""Rewrite `'o\'brien'` as `"o'brien"`, because Graphite would keep the backslash in the string."""
    quote, text = literal[0], literal[1:-1]
    other = "'" if quote == '"' else '"'
    if quote not in text or other in text or not literal.endswith(quote):
        return literal
    return other + text.replace(f"\\{quote}", quote) + other


def _parse_reply(reply: Reply) -> NoData | Reading:
    document = reply.json()
    values = list[JSON]()
    labels = list[JSON]()
    with parsing(reply, "Graphite"):
        if not isinstance(document, list):
            raise TypeError("expected a list")
        for series in document:
            name = {"target": str(series["target"])}
            for value, _ in list_of(series["datapoints"]):
                if value is not None:
                    values.append(_number(value))
                    labels.append(name)
    return Reading(values, labels) if values else NoData([])


def _number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        raise ValueError("expected a number")
    return float(value)

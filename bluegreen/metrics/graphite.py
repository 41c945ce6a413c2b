"""Graphite: what its render API answers."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import parse_qsl

from bluegreen.core.spec import JSON
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, parsing
from bluegreen.ports import NoData, Reading

TIMEOUT_S: Final = 10.0
"""Argo's."""
_PARAMETERS: Final = re.compile(r"\s*[\w.\[\]-]+=")
_QUOTED: Final = re.compile(r"""('[^']*'|"[^"]*")""")
_LENGTH_OF_TIME: Final = re.compile(r"['\"](?:[+-]?[0-9]+[A-Za-z]+)+['\"]")
_OURS: Final = {"format": "json", "noCache": "1"}
"""Sent with each query. A Graphite with a cache would give the same values for a minute, whatever happens meanwhile."""


class Graphite(HttpProvider):
    """`provider.graphite`, with Argo's fields: the values of the datapoints, those without one left out."""

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """One query. No series, or none with a value in it: `NoData([])`.

        Raises `BackendError` and `PermanentBackendError`.
        """
        return _parse_answer(await self.answer(*parse_query("graphite", query, self.read_query)))

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Always: one value for each datapoint."""
        return True

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access]:
        """The request, and what goes with it."""
        address = fields.address("address")
        target = fields.any_text("query", wanted=True)
        parameters = _parameters(target)
        if target.strip() and not fields.has_placeholder("query") and not any(_is_target(*one) for one in parameters):
            fields.wrong("there is no target in it", "write target=...&from=-10min, for instance", "query")
        url = (address / "render").with_query([*parameters, *_OURS.items()])
        request = HttpRequest(url, timeout_s=fields.limit_s("timeout", TIMEOUT_S))
        access = Access.of(fields)
        fields.refuse_unknown()
        return request, access


def _parameters(query: str) -> list[tuple[str, str]]:
    """The parameters of the API: `target=...&from=-10min`, which may be spread over lines, or a target alone."""
    if not _PARAMETERS.match(query):
        return [("target", _compact(query))]
    given = [(name.strip(), " ".join(value.split())) for name, value in parse_qsl(query, keep_blank_values=True)]
    return [
        (name, _compact(value) if _is_target(name, value) else value)
        for name, value in given
        if name not in (*_OURS, "jsonp")
    ]


def _is_target(name: str, value: str) -> bool:
    return name in ("target", "target[]") and bool(value)


def _compact(target: str) -> str:
    """Without blanks, but for those in words: Graphite finds nothing for `{a, b}`, and `'5 min'` is an error there."""
    parts = _QUOTED.split(target)
    for place, part in enumerate(parts):
        short = "".join(part.split())
        if not place % 2 or _LENGTH_OF_TIME.fullmatch(short):
            parts[place] = short
    return "".join(parts)


def _parse_answer(reply: Reply) -> NoData | Reading:
    answer = reply.json()
    values = list[JSON]()
    labels = list[JSON]()
    with parsing(reply, "Graphite"):
        if not isinstance(answer, list):
            raise TypeError("a list is due")
        for series in answer:
            name = {"target": str(series["target"])}
            for value, _ in series["datapoints"]:
                if value is not None:
                    values.append(_number(value))
                    labels.append(name)
    return Reading(values, labels) if values else NoData([])


def _number(value: Any) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        raise ValueError("no number")
    return float(value)

"""InfluxDB, asked in InfluxQL: every version 1, and versions 2 and 3 where a database is mapped."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import evolve
from yarl import URL

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, basic_of, parsing
from bluegreen.metrics.influxdb.divisors import with_divisors
from bluegreen.ports import NoData, Reading

TIMEOUT_S: Final = 30.0


class InfluxDB(HttpProvider):
    """`provider.influxdb`: the values of all columns but the time, row by row, those without one left out.

    Its fields are `address`, `database`, `query` (one InfluxQL statement), `username`, `password`, `retentionPolicy`.
    """

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """One query. No rows, or none with a value in it: `NoData([])`, and never 0; nor is a division by 0.

        Raises `BackendError` and `PermanentBackendError`.
        """
        request, access = parse_query("influxdb", query, self.read_query)
        asked, divisors = with_divisors((request.params or {})["q"])
        request = evolve(request, params={**(request.params or {}), "q": asked})
        return _parse_answer(await self.answer(request, access), divisors)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Always: one value for each datapoint."""
        return True

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access]:
        """The request, and what goes with it."""
        if "profile" in fields or "|>" in str(fields.json("query")):
            remedy = "write address, database and query, the query in InfluxQL"
            place = "profile" if "profile" in fields else "query"
            fields.wrong("Argo's profile and queries in Flux are not supported yet", remedy, place)
            return HttpRequest(URL()), Access()
        params = {
            "q": fields.any_text("query", wanted=True),
            "db": fields.any_text("database", wanted=True),
            "epoch": "ms",
        }
        if policy := fields.any_text("retentionPolicy"):
            params["rp"] = policy
        access = Access.of(fields)
        username = fields.any_text("username")
        password = fields.any_text("password")
        if username:
            access = access.also("Authorization", basic_of(username.strip(), password.strip()))
        # GET, although the query is then part of the URL: a user who may only read can ask so.
        url = fields.address("address") / "query"
        timeout_s = fields.limit_s("timeout", TIMEOUT_S)
        fields.refuse_unknown()
        return HttpRequest(url, params=params, timeout_s=timeout_s), access


def _parse_answer(reply: Reply, divisors: Mapping[str, int]) -> NoData | Reading:
    answer = reply.json()
    with parsing(reply, "InfluxDB"):
        if "results" not in answer and "error" in answer:
            raise _error(answer, reply)
        statements = answer["results"]
        if not isinstance(statements, list) or not statements:
            raise TypeError("a list with one statement's rows is due")
        if len(statements) > 1:
            raise PermanentBackendError(
                f"the query has {len(statements)} statements", remedy="write one statement for each metric"
            )
        for one in (answer, *statements):
            if "error" in one:
                raise _error(one, reply)
        cells = [cell for one in statements for cell in _cells(one, reply.place, divisors)]
    values = [value for value, _ in cells]
    labels = [label for _, label in cells]
    return Reading(values, labels) if values else NoData([])


def _error(said: Mapping[str, Any], reply: Reply) -> BackendError:
    """An error that came with a good status: the answer had begun when it happened."""
    if not isinstance(said["error"], str):
        raise TypeError("an error is a text")
    return BackendError(f"{reply.place} could not answer: {reply.excerpt(said['error'])}")


def _cells(statement: Mapping[str, Any], place: str, divisors: Mapping[str, int]) -> Iterator[tuple[JSON, JSON]]:
    """Each value of a statement's rows, and what it is called: the measurement, its tags, the column."""
    for series in statement.get("series", ()):
        if series.get("partial") or statement.get("partial"):
            raise PermanentBackendError(f"{place} gave the first rows only", remedy="aggregate, or limit the query")
        names = {"name": series.get("name", ""), **series.get("tags", {})}
        columns = series["columns"]
        for row in series.get("values", ()):
            by_zero = {
                columns[divisors[name]]
                for name, value in zip(columns, row, strict=True)
                if name in divisors and not value
            }
            for column, value in zip(columns, row, strict=True):
                if column != "time" and value is not None and column not in (*divisors, *by_zero):
                    yield value, {**names, "column": column}

"""The `influxdb` metric provider, which runs InfluxQL queries.

It supports InfluxDB 1. It also supports InfluxDB 2 and 3 through their v1-compatible API, if the database name is
mapped there.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import evolve
from yarl import URL

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, basic_of, list_of, parsing
from bluegreen.metrics.influxdb.divisors import with_divisors
from bluegreen.ports import NoData, Reading

TIMEOUT_S: Final = 30.0


class InfluxDB(HttpProvider):
    """The `influxdb` metric provider. The result is a list of all non-null values except the time, row by row.

    Its fields are `address`, `database`, `query` (one InfluxQL statement), `username`, `password`, `retentionPolicy`.
    """

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Run one InfluxQL query and return its values, or `NoData([])` if there are none.

        InfluxDB returns 0 for a division by zero, which could be mistaken for a real value. Such a 0 is left out.

        Raises `BackendError` or `PermanentBackendError` if the query fails.
        """
        request, access = parse_query("influxdb", query, self.read_query)
        statement, divisors = with_divisors((request.params or {})["q"])
        request = evolve(request, params={**(request.params or {}), "q": statement})
        return _parse_reply(await self.answer(request, access), divisors)

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Return True, because the result is always a list with one value for each datapoint."""
        return True

    @staticmethod
    def read_query(fields: Fields) -> tuple[HttpRequest, Access]:
        """Parse a query into an HTTP request and its connection settings (headers, authentication and TLS)."""
        if "profile" in fields or "|>" in str(fields.json("query")):
            remedy = "set address, database and query, and write the query in InfluxQL"
            key = "profile" if "profile" in fields else "query"
            fields.wrong("Argo's profile field and Flux queries are not supported yet", remedy, key)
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
        # GET puts the query in the URL, but it works for a user who has only read access.
        url = fields.address("address") / "query"
        timeout_s = fields.limit_s("timeout", TIMEOUT_S)
        fields.refuse_unknown()
        return HttpRequest(url, params=params, timeout_s=timeout_s), access


def _parse_reply(reply: Reply, divisors: Mapping[str, int]) -> NoData | Reading:
    document = reply.json()
    with parsing(reply, "InfluxDB"):
        if "results" not in document and "error" in document:
            raise _error(document, reply)
        statements = document["results"]
        if not isinstance(statements, list) or not statements:
            raise TypeError("expected a list with the result of one statement")
        if len(statements) > 1:
            raise PermanentBackendError(
                f"the query has {len(statements)} statements", remedy="use only one statement per metric"
            )
        for result in (document, *statements):
            if "error" in result:
                raise _error(result, reply)
        cells = [cell for result in statements for cell in _cells(result, reply.place, divisors)]
    values = [value for value, _ in cells]
    labels = [label for _, label in cells]
    return Reading(values, labels) if values else NoData([])


def _error(result: Mapping[str, Any], reply: Reply) -> BackendError:
    """Return the exception for a query error that InfluxDB reported in the body of a 2xx response.

    InfluxDB does that if the query fails after the HTTP status has been sent.
    """
    if not isinstance(result["error"], str):
        raise TypeError("expected the error to be a string")
    return BackendError(f"{reply.place} could not run the query: {reply.excerpt(result['error'])}")


def _cells(statement: Mapping[str, Any], place: str, divisors: Mapping[str, int]) -> Iterator[tuple[JSON, JSON]]:
    """Yield each value in the result of one InfluxQL statement, with its labels.

    The labels are the InfluxDB measurement name, the tags of the series, and the column name.
    """
    for series in list_of(statement.get("series")):
        if series.get("partial") or statement.get("partial"):
            raise PermanentBackendError(
                f"{place} returned only the first rows of the query's result",
                remedy="make the query return fewer rows, with an aggregate function or LIMIT",
            )
        names = {"name": series.get("name", ""), **(series.get("tags") or {})}
        columns = series["columns"]
        labels = {column: {**names, "column": column} for column in columns}
        for row in list_of(series.get("values")):
            by_zero = {
                columns[divisors[name]]
                for name, value in zip(columns, row, strict=True)
                if name in divisors and not value
            }
            for column, value in zip(columns, row, strict=True):
                if column != "time" and value is not None and column not in (*divisors, *by_zero):
                    yield value, labels[column]

"""The base class for metric providers that query an HTTP server."""

from __future__ import annotations

from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, ClassVar, Final

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, Problem
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, problems_of
from bluegreen.metrics.http.access import Access
from bluegreen.metrics.http.client import Http, HttpRequest, Reply

PLACEHOLDER_TIMEOUT_S: Final = 600.0
"""Timeout to assume while the timeout field is still a placeholder, in seconds."""


class HttpProvider:
    """Base class for a metric provider that queries an HTTP server. Subclasses implement `read_query` and `measure`.

    The base class supplies an HTTP client, a reader for Secrets (`secrets`), and a `check` method that validates
    queries with `read_query`.
    """

    TIMEOUT_FIELD: ClassVar = "timeout"
    """The name of the query field that holds the timeout of a measurement, in seconds."""

    @staticmethod
    def read_query(fields: Fields) -> Any:
        """Parse a metric's query settings from the manifest (`fields`), and add any errors to `fields.problems`."""
        raise NotImplementedError

    def __init__(self, context: Context) -> None:
        self._http = Http(context.hosts)
        self.secrets = context.secrets
        """Reads the Secrets that the metric names."""

    async def close(self) -> None:
        """Close the provider's connections."""
        await self._http.close()

    @classmethod
    def check(cls, query: Mapping[str, JSON]) -> Sequence[Problem]:
        """Validate a query without contacting the server, and return its problems."""
        return problems_of(query, cls.read_query)

    @classmethod
    def takes_s(cls, query: Mapping[str, JSON]) -> float:
        """Return the query's timeout in seconds, or 0 if it sets none.

        The engine uses this so that it does not time out the measurement before the request itself times out.
        """
        fields = Fields(query, filled=False)
        if fields.has_placeholder(cls.TIMEOUT_FIELD):
            return PLACEHOLDER_TIMEOUT_S
        return fields.limit_s(cls.TIMEOUT_FIELD, 0.0)

    async def answer(self, request: HttpRequest, access: Access) -> Reply:
        """Send a request and return its 2xx response. Otherwise raise `BackendError` or `PermanentBackendError`."""
        reply = await self._http.request(request, access)
        if not reply.ok:
            raise reply.refused()
        return reply


@contextmanager
def parsing(reply: Reply, server: str) -> Generator[None]:
    """Context manager that turns errors from parsing an unexpected response into `BackendError`.

    `server` names the product that was expected to respond, such as Prometheus, for the error message.
    """
    try:
        yield
    except AttributeError, IndexError, KeyError, OverflowError, TypeError, ValueError:
        # The original message may contain a secret.
        raise BackendError(f"{reply.place} returned a response that is not valid for {server}") from None


def list_of(value: Any) -> list[Any]:
    """Return a list in a response, or raise `TypeError`. Servers written in Go may send an empty list as null."""
    if not isinstance(value, list | None):
        raise TypeError("expected a list")
    return value or []

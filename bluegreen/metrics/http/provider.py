"""What providers with a server behind them have in common."""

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

OPEN_S: Final = 600.0
"""So long may take at most what is left to an argument that is not known yet."""


class HttpProvider:
    """Has connections of its own, `secrets` to read, and a `check` by the same function that reads a query to be
    measured. A provider below it has `read_query` and `measure`."""

    TIMEOUT_FIELD: ClassVar = "timeout"
    """The field of a query that says how many seconds a measurement may take."""

    @staticmethod
    def read_query(fields: Fields) -> Any:
        """What is asked, read from the fields of a query; what is wrong with it is in `fields.problems`."""
        raise NotImplementedError

    def __init__(self, context: Context) -> None:
        self._http = Http(context.hosts)
        self.secrets = context.secrets

    async def close(self) -> None:
        """Ends its connections."""
        await self._http.close()

    @classmethod
    def check(cls, query: Mapping[str, JSON]) -> Sequence[Problem]:
        """What is wrong with a query, as far as it can be seen without asking."""
        return problems_of(query, cls.read_query)

    @classmethod
    def takes_s(cls, query: Mapping[str, JSON]) -> float:
        """How many seconds a measurement may take, if its query says so: the engine then waits as long."""
        fields = Fields(query, filled=False)
        return OPEN_S if fields.has_placeholder(cls.TIMEOUT_FIELD) else fields.limit_s(cls.TIMEOUT_FIELD, 0.0)

    async def answer(self, request: HttpRequest, access: Access) -> Reply:
        """The answer, if it is one of 2xx. Raises `BackendError` and `PermanentBackendError`."""
        reply = await self._http.request(request, access)
        if not reply.ok:
            raise reply.refused()
        return reply


@contextmanager
def parsing(reply: Reply, server: str) -> Generator[None]:
    """Raises `BackendError` for an answer of another shape than this kind of server gives."""
    try:
        yield
    except (AttributeError, IndexError, KeyError, OverflowError, TypeError, ValueError):
        # The text of the exception may hold the secret.
        raise BackendError(f"{reply.place} answered something that {server} does not say") from None

"""An API that speaks JSON over HTTP: one session, one way to ask, and errors in words."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from typing import Any, Final

from aiohttp import (
    ClientConnectorError,
    ClientError,
    ClientHttpProxyError,
    ClientSession,
    ClientTimeout,
    DummyCookieJar,
    TCPConnector,
)
from attrs import frozen
from yarl import URL

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.proxy_environment import PROXY_LOGIN, proxy_for, route_to
from bluegreen.io.retry_after import retry_after_s

BODY_MAX: Final = 2**24
WORDS_MAX: Final = 200


@frozen
class ApiAnswer:
    """An answer, whatever its status. `body` is None where it is no JSON; `again_s` is what its Retry-After says."""

    status: int
    body: Any
    again_s: float | None = None

    @property
    def ok(self) -> bool:
        """Whether it did as asked."""
        return 200 <= self.status < 300


class JsonApi:
    """Asks one API, whose paths begin at `base`. `system` is what errors call it."""

    def __init__(self, base: str, system: str, timeout_s: float) -> None:
        self._base = base
        self._system = system
        self._timeout_s = timeout_s
        self._http: ClientSession | None = None

    @property
    def place(self) -> str:
        """The system, with its host and port."""
        return f"{self._system} at {route_to(URL(self._base))}"

    async def close(self) -> None:
        """Ends what is left of its connections."""
        session = self._http
        self._http = None
        if session is not None:
            await session.close()

    async def ask(
        self, method: str, path: str, body: object = None, *, headers: Mapping[str, str], timeout_s: float | None = None
    ) -> ApiAnswer:
        """The answer. Raises `BackendError` when there is none in time."""
        limit_s = timeout_s or self._timeout_s
        try:
            async with asyncio.timeout(limit_s):
                return await self._sent(method, URL(self._base + path, encoded=True), body, headers)
        except TimeoutError:
            raise BackendError(f"{self.place} did not answer within {limit_s:.0f} s") from None
        except ClientHttpProxyError as refused:
            if refused.status == 407:
                raise PermanentBackendError(f"{self.place}: the proxy answered 407", remedy=PROXY_LOGIN) from None
            raise BackendError(f"{self.place}: the proxy answered {refused.status}") from None
        except ClientConnectorError as error:
            raise BackendError(f"{self.place} cannot be reached: {error.strerror or 'no connection'}") from None
        except (ClientError, OSError) as error:
            raise BackendError(f"{self.place} broke off: {type(error).__name__}") from None

    async def _sent(self, method: str, url: URL, body: object, headers: Mapping[str, str]) -> ApiAnswer:
        if self._http is None:
            # A kept connection may be closed by the server just when a write is sent.
            connector = TCPConnector(force_close=True)
            self._http = ClientSession(connector=connector, timeout=ClientTimeout(), cookie_jar=DummyCookieJar())
        async with self._http.request(
            method, url, json=body, headers=headers, allow_redirects=False, proxy=proxy_for(url)
        ) as reply:
            found = bytearray()
            async for part in reply.content.iter_any():
                found += part
                if len(found) > BODY_MAX:
                    reply.close()
                    raise BackendError(f"{self.place} answered more than {BODY_MAX // 2**20} MiB")
            return ApiAnswer(reply.status, _json(found), retry_after_s(reply.headers.get("Retry-After", "")))


def short_words(said: object, *secrets: str) -> str:
    """A system's own words as one short line; nothing of them if a secret is among them."""
    words = "".join(one if one.isprintable() else " " for one in str(said or "")[:WORDS_MAX]).strip()
    return "" if any(one and one in str(said) for one in secrets) else words


def _json(found: bytes | bytearray) -> Any:
    try:
        return json.loads(found) if found else None
    except (ValueError, RecursionError):
        return None

"""The HTTP client that metric providers, gateway routers and webhook hooks share.

The client keeps no cookies and follows no redirects, because each caller has its own rules for those. aiohttp repeats a
GET, PUT or DELETE once after a dropped connection, unless the caller passes the middleware `never_resend`.
Errors name the server, and never contain a header, a body or the rest of the URL.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator, Container, Mapping
from contextlib import asynccontextmanager
from enum import Enum, auto
from typing import Any, Final

import aiohttp
from aiohttp.http import HttpProcessingError
from attrs import frozen
from yarl import URL

from bluegreen.errors import BackendError
from bluegreen.io.aiohttp_fixes import never_resend, raise_on_broken_body
from bluegreen.io.connect_errors import connect_failure
from bluegreen.io.proxy_environment import proxy_for
from bluegreen.io.retry_after import retry_after_s
from bluegreen.io.tls import system_context

_HEADER_BYTES_MAX: Final = 64 * 1024
"""aiohttp's own limit of 8 KiB for one header is too low for an application's cookies or security policy."""


@frozen
class ServerResponse:
    """An HTTP response with any status. `place` is the name of the server in error messages."""

    status: int
    place: str
    body: bytes
    headers: Mapping[str, str]

    @property
    def ok(self) -> bool:
        """True if the status is 2xx."""
        return 200 <= self.status < 300

    @property
    def retry_after_s(self) -> float | None:
        """The delay in the `Retry-After` header, in seconds, or None if the header is missing or invalid."""
        return retry_after_s(self.headers.get("Retry-After", ""))

    def json_or_none(self) -> Any:
        """Return the body parsed as JSON, or None if it is not valid JSON."""
        try:
            return json.loads(self.body)
        except ValueError, RecursionError:
            return None


class HttpFailureKind(Enum):
    """The reason why a request got no usable response."""

    INVALID_URL = auto()
    INVALID_REQUEST = auto()
    NOT_CONNECTED = auto()
    UNTRUSTED_CERTIFICATE = auto()
    PROXY_REFUSED = auto()
    DISCONNECTED = auto()
    TOO_LARGE = auto()
    OTHER = auto()


class HttpFailure(BackendError):
    """A request got no usable response. The error is transient, but a caller may treat some kinds as permanent.

    `proxy_status` is the status with which a proxy refused to open a tunnel, or 0.
    """

    def __init__(self, message: str, kind: HttpFailureKind = HttpFailureKind.OTHER, proxy_status: int = 0) -> None:
        super().__init__(message)
        self.kind = kind
        self.proxy_status = proxy_status


class HttpClient:
    """An aiohttp session that is opened by the first request.

    With `keep_alive=False`, every request uses a new connection. Use that for writes that must not be repeated: a
    server may close an idle connection just as a request is sent on it.
    """

    def __init__(self, *, keep_alive: bool = True) -> None:
        self._keep_alive = keep_alive
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        """Close all connections. A later request opens a new session."""
        session = self._session
        self._session = None
        if session is not None:
            await session.close()

    async def send(
        self,
        method: str,
        url: URL,
        *,
        place: str,
        body_max: int,
        body_statuses: Container[int] | None = None,
        first_chunk_only: bool = False,
        use_proxy: bool = True,
        **options: Any,
    ) -> ServerResponse:
        """Send one request and return the response, whatever its status. Call this inside `response_timeout`.

        `place` names the server in errors. `options` are passed to aiohttp's `request`. With `use_proxy`, the request
        goes through the proxy that the environment sets for the URL.

        A body of more than `body_max` bytes, after decompression, is an error. If `body_statuses` is given, the body is
        read for those statuses only. With `first_chunk_only`, only the first data to arrive is read, up to `body_max`.

        Raises `HttpFailure` if there is no usable response, and `PermanentBackendError` for an invalid proxy setting.
        """
        if self._session is None:
            self._session = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(force_close=not self._keep_alive, ssl=system_context()),
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(),
            )
        proxy = proxy_for(url) if use_proxy else None
        try:
            async with self._session.request(method, url, allow_redirects=False, proxy=proxy, **options) as response:
                raise_on_broken_body(response)
                if body_statuses is not None and response.status not in body_statuses:
                    body = b""
                elif first_chunk_only:
                    body = await response.content.read(body_max)
                else:
                    body = await _read_body(response, place, body_max)
                return ServerResponse(response.status, place, body, response.headers)
        except TimeoutError:
            raise  # also an OSError, but `response_timeout` reports it
        except (aiohttp.ClientError, HttpProcessingError, OSError, ValueError) as error:
            raise _failure(place, error) from None  # the original message may contain the URL


def single_attempt_session(
    user_agent: str, response_class: type[aiohttp.ClientResponse] = aiohttp.ClientResponse
) -> aiohttp.ClientSession:
    """Return a session for requests that test an application, such as probes. It has no timeout and uses no proxy.

    It sends each request once, keeps no cookies, and neither requests nor decodes compression.
    """
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(ssl=system_context()),
        headers={"User-Agent": user_agent},
        skip_auto_headers=("Accept-Encoding", "Content-Type"),
        auto_decompress=False,
        cookie_jar=aiohttp.DummyCookieJar(),
        timeout=aiohttp.ClientTimeout(),
        max_line_size=_HEADER_BYTES_MAX,
        max_field_size=_HEADER_BYTES_MAX,
        max_headers=256,
        middlewares=(never_resend,),
        response_class=response_class,
    )


@asynccontextmanager
async def response_timeout(place: str, timeout_s: float) -> AsyncGenerator[None]:
    """Limit the total time of the requests in the block. Raises `BackendError` after `timeout_s` seconds."""
    try:
        async with asyncio.timeout(timeout_s):
            yield
    except TimeoutError:
        raise BackendError(f"{place} did not respond within {timeout_s:g} s") from None


async def _read_body(response: aiohttp.ClientResponse, place: str, body_max: int) -> bytes:
    body = bytearray()
    async for chunk in response.content.iter_any():
        body += chunk
        if len(body) > body_max:
            response.close()
            raise HttpFailure(f"{place} returned more than {body_max // 1024} KiB", HttpFailureKind.TOO_LARGE)
    return bytes(body)


def _failure(place: str, error: Exception) -> HttpFailure:
    """Convert an exception from aiohttp to an `HttpFailure` whose message contains nothing from the request."""
    match error:
        case aiohttp.ClientConnectorCertificateError():
            return HttpFailure(f"{place} has an untrusted TLS certificate", HttpFailureKind.UNTRUSTED_CERTIFICATE)
        case aiohttp.ClientConnectorError():
            return HttpFailure(f"{place} cannot be reached: {_connect_problem(error)}", HttpFailureKind.NOT_CONNECTED)
        case aiohttp.ClientHttpProxyError():
            message = f"the proxy for {place} returned HTTP {error.status}"
            return HttpFailure(message, HttpFailureKind.PROXY_REFUSED, error.status)
        case aiohttp.InvalidURL():
            return HttpFailure(f"the URL for {place} is invalid", HttpFailureKind.INVALID_URL)
        case aiohttp.ServerDisconnectedError() | aiohttp.ClientOSError() | aiohttp.ClientConnectionResetError():
            return HttpFailure(f"{place} closed the connection before it responded", HttpFailureKind.DISCONNECTED)
        case aiohttp.ClientPayloadError():
            return HttpFailure(f"{place} sent an incomplete response")
        case aiohttp.ClientResponseError() | HttpProcessingError():
            return HttpFailure(f"{place} sent a response that is not valid HTTP")
        case aiohttp.ClientError() | OSError():
            return HttpFailure(f"the request to {place} failed: {type(error).__name__}")
        case _:
            return HttpFailure(f"cannot build a valid request for {place}", HttpFailureKind.INVALID_REQUEST)


def _connect_problem(error: aiohttp.ClientConnectorError) -> str:
    match error:
        case aiohttp.ClientProxyConnectionError():
            return f"no connection to the proxy {error.host}:{error.port}"
        case aiohttp.ClientConnectorDNSError():
            return f"DNS lookup of {error.host} failed"
        case aiohttp.ClientSSLError():
            return "the TLS handshake failed"
        case _:
            return connect_failure(error.os_error)

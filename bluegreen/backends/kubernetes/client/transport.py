"""Sends requests to the API server through the `ApiClient` of `kubernetes_asyncio`.

Requests and responses are plain JSON. The library's model classes are not used: they are ten times slower to decode,
and drop the nulls that a patch needs.
"""

from __future__ import annotations

import asyncio
import errno
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote

from aiohttp import (
    ClientConnectionError,
    ClientConnectorCertificateError,
    ClientConnectorError,
    ClientResponse,
    ClientTimeout,
)

from bluegreen.backends.kubernetes.client.cluster_access import ClusterAccess, new_client
from bluegreen.backends.kubernetes.client.request_info import WireRequest
from bluegreen.backends.kubernetes.client.responses import Response
from bluegreen.backends.kubernetes.client.server_warnings import ServerWarnings
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.aiohttp_fixes import raise_on_broken_body
from bluegreen.io.keep_alive import keep_alive

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient

_UNREACHABLE: Final = (errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH)
"""Errors before any handshake. Reading the credentials again cannot help, and is slow for a large kubeconfig."""
TIMEOUT_S: Final = 35.0
"""Default timeout for one request, in seconds. The API server gives a write and its admission webhooks 34 seconds."""
CONNECT_S: Final = 4.0
"""Timeout for opening a connection, in seconds."""


class Transport:
    """Sends requests through an `ApiClient` that the caller owns, with that client's credentials."""

    def __init__(self, client: ApiClient) -> None:
        self._client = client
        self._headers: Mapping[str, str] = {}
        self._warnings = ServerWarnings()
        self.date = ""
        """The Date header of the latest response, or empty."""

    @property
    def server(self) -> str:
        """The API server's URL."""
        return str(self._client.configuration.host)

    async def call(self, request: WireRequest, timeout_s: float = TIMEOUT_S) -> Response:
        """Send a request and read the complete response within `timeout_s`. Raises the same errors as `stream`."""
        async with asyncio.timeout(timeout_s), self.stream(request, ClientTimeout(sock_connect=CONNECT_S)) as response:
            return response if isinstance(response, Response) else await Response.of(response)

    @asynccontextmanager
    async def stream(self, request: WireRequest, limits: ClientTimeout) -> AsyncGenerator[ClientResponse | Response]:
        """Send a request. Yield the unread aiohttp response on success, or a complete `Response` for any other status.

        Raises aiohttp's errors, `OSError` and `ValueError`.
        """
        response = await self._send(request, limits)
        if isinstance(response, Response):
            yield response
            return
        try:
            raise_on_broken_body(response)
            if limits.sock_read and response.connection and response.connection.transport:
                # A watch on a client that the caller owns needs the probes too.
                keep_alive(response.connection.transport.get_extra_info("socket"))
            yield await Response.of(response) if response.status > 299 else response
        finally:
            response.close()

    async def _send(self, request: WireRequest, limits: ClientTimeout) -> ClientResponse | Response:
        from kubernetes_asyncio.client import ApiException

        if not {".", ".."}.isdisjoint(request.path.split("/")):
            # The client normalises URLs, so the request would reach the parent object, such as the namespace.
            message = f"invalid Kubernetes API path {request.path}"
            raise PermanentBackendError(message, remedy='a name cannot be "." or ".."')
        options: dict[str, Any] = {"_preload_content": False, "_request_timeout": limits}
        try:
            response: ClientResponse = await self._client.call_api(
                quote(request.path),
                request.method,
                query_params=list(request.query.items()),
                header_params={**request.headers, **self._headers},
                body=request.body,
                auth_settings=["BearerToken"],
                **options,
            )
        except RecursionError:  # the client copies the body recursively, which fails at about 500 levels
            message = f"the object for {request.path} is nested too deeply to be sent to the API server"
            raise PermanentBackendError(message, remedy="reduce the nesting of fields in the manifest") from None
        except ApiException as error:
            # Versions 34 to 37 return every status of an unread response. Do not depend on that: it is a known bug.
            headers: Mapping[str, str] = error.headers or {}
            return Response(int(error.status or 500), str(error.body or "").encode(), headers.get("Retry-After", ""))
        self.date = response.headers.get("Date", "")
        self._warnings.log(request, response.headers.getall("Warning", ()))
        return response


class KubeconfigTransport(Transport):
    """A transport with its own client, whose credentials can be replaced while it is in use.

    An `ApiClient` loads its certificates once, so new TLS settings need a new client. The old client is closed when
    its last request or watch has ended.
    """

    def __init__(self, access: ClusterAccess, reload: Callable[[], Awaitable[None]]) -> None:
        """`reload` is called when a connection fails before the response.

        If it changes the TLS settings, the request is repeated, unless it is a write that may have been sent.
        """
        super().__init__(new_client(access))
        self._reload = reload
        self._access = access
        self._headers = access.headers
        self._open_requests = Counter({self._client: 0})
        self._closed = False

    @property
    def access(self) -> ClusterAccess:
        """The API server's address and the credentials for new requests.

        Setting this creates a new client unless only the server or headers differ. It raises `new_client`'s errors.
        """
        return self._access

    @access.setter
    def access(self, access: ClusterAccess) -> None:
        old = self._access
        if (access.tls, access.proxy, access.impersonation) != (old.tls, old.proxy, old.impersonation):
            self._client = new_client(access)
            self._open_requests[self._client] = 0
        self._client.configuration.host = access.server
        self._access = access
        self._headers = access.headers

    @asynccontextmanager
    async def stream(self, request: WireRequest, limits: ClientTimeout) -> AsyncGenerator[ClientResponse | Response]:
        """Send a request to the API server and yield the response, as `Transport.stream` does."""
        async with AsyncExitStack() as stack:
            tls = self._access.tls
            try:
                response = await stack.enter_async_context(self._stream_once(request, limits))
            except ClientConnectionError as error:
                if isinstance(error, TimeoutError) or getattr(error, "errno", None) in _UNREACHABLE:
                    raise
                # A server may reject a client certificate by disconnecting. With TLS 1.3, the client has sent its
                # request by then, and cannot tell this from any other disconnect.
                await self._reload()
                may_be_applied = request.method != "GET" and not isinstance(error, ClientConnectorError)
                if self._access.tls == tls or may_be_applied:
                    raise self._connection_error(error) from None
                response = await stack.enter_async_context(self._stream_once(request, limits))
            yield response

    def _connection_error(self, error: ClientConnectionError) -> Exception:
        """Return a transient error if the server was trusted before: the new CA file may arrive in a moment."""
        if not self.date or not isinstance(error, ClientConnectorCertificateError):
            return error
        remedy = "if the cluster's CA was replaced, update certificate-authority"
        return BackendError(f"the certificate of {error.host}:{error.port} is no longer trusted ({remedy})")

    @asynccontextmanager
    async def _stream_once(
        self, request: WireRequest, limits: ClientTimeout
    ) -> AsyncGenerator[ClientResponse | Response]:
        """Send a request with the current client. Afterwards, close replaced clients that have no open requests."""
        if self._closed:
            raise BackendError("cannot send the request: the client for the Kubernetes API server is closed")
        client = self._client
        self._open_requests[client] += 1
        try:
            async with super().stream(request, limits) as response:
                yield response
        finally:
            self._open_requests[client] -= 1
            idle = [old for old, count in self._open_requests.items() if not count and old is not self._client]
            for old in idle:
                self._open_requests.pop(old)
            for old in idle:
                await old.close()

    async def close(self) -> None:
        """Close all connections."""
        self._closed = True
        for client in list(self._open_requests):
            await client.close()

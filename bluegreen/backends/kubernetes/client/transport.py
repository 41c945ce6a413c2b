"""HTTP to the API server: what a kubeconfig's cluster and user come to, and the connections that are made with it.

Watches go by aiohttp's client, and calls by `connection_pool` where that can make them. The client of
`kubernetes_asyncio` takes some 30 MB to import, for classes that JSON does not need.
"""

from __future__ import annotations

import asyncio
import json
import ssl
from base64 import b64decode, b64encode
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from datetime import date
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote, urlencode
from urllib.request import getproxies, proxy_bypass

from aiohttp import ClientResponse, ClientSession, ClientTimeout, DummyCookieJar, TCPConnector
from attrs import field, frozen
from yarl import URL

from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.connection_pool import ConnectionPool, is_plain
from bluegreen.backends.kubernetes.client.request_info import WireRequest
from bluegreen.backends.kubernetes.client.responses import Response

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient

TIMEOUT_S: Final = 8.0
"""How long one call may take."""
CONNECT_S: Final = 4.0
_TIMEOUT: Final = ClientTimeout(total=TIMEOUT_S, sock_connect=CONNECT_S)
BUFFER_BYTES: Final = 2**21
"""A watch sends an object as one line, and etcd takes objects of up to 1.5 MiB."""


@frozen
class ClusterAccess:
    """Where the API server is, and how to get in. `tls` is None for plain HTTP."""

    server: str
    headers: Mapping[str, str] = field(repr=False)
    tls: ssl.SSLContext | None = None
    certified: bool = False
    """Whether `tls` has a certificate of the user's."""
    server_name: str | None = None
    proxy: str | None = field(default=None, repr=False)

    @classmethod
    def of(cls, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> ClusterAccess:
        """From the fields of a kubeconfig. Raises ValueError, TypeError, LookupError or OSError for what cannot be
        used; their texts may have secrets in them."""
        url = URL(str(cluster["server"]))
        if not url.host:
            raise ValueError("no host")
        # SnapshotTaken up once: aiohttp's `trust_env` would do so at each call, which takes longer than the call.
        proxy = cluster.get("proxy-url") or (None if proxy_bypass(url.host) else getproxies().get(url.scheme))
        tls = _tls(cluster, user) if url.scheme == "https" else None
        certified = tls is not None and _has(user, "client-certificate")
        return cls(str(url).rstrip("/"), _login(user), tls, certified, cluster.get("tls-server-name"), proxy)


class Transport:
    """The connections to one API server. When `access` is replaced, calls go with the new one, on new connections if
    its certificate is another, while those under way finish."""

    def __init__(self, access: ClusterAccess) -> None:
        self._pool: ConnectionPool | None = None
        self.access = access
        self._session = ClientSession(
            connector=TCPConnector(limit=0),  # each watch keeps a connection: they must not use up those of the calls
            cookie_jar=DummyCookieJar(),
            read_bufsize=BUFFER_BYTES,
            response_class=_Response,
        )

    @property
    def access(self) -> ClusterAccess:
        """What calls go with from now on."""
        return self._access

    @access.setter
    def access(self, access: ClusterAccess) -> None:
        self._access = access
        self._headers = {"User-Agent": "bluegreen", **access.headers}
        place = URL(access.server, encoded=True), access.tls, access.server_name
        plain = access.proxy is None and is_plain(place[0], self._headers)
        if self._pool and not (plain and self._pool.place == place):
            self._pool.close()
            self._pool = None
        if plain and self._pool is None:
            self._pool = ConnectionPool(*place)

    @property
    def server(self) -> str:
        """The API server's URL."""
        return self.access.server

    async def call(self, request: WireRequest) -> Response:
        """The whole answer, within `TIMEOUT_S`. Raises what aiohttp does, `OSError` and `ValueError`."""
        async with asyncio.timeout(TIMEOUT_S):
            pool = self._pool
            headers = {**request.headers, **self._headers}
            found = pool and await pool.call(request.method, _target(request), headers, _body(request))
            return found or await Response.of(await self.send(request, _TIMEOUT))

    async def send(self, request: WireRequest, within: ClientTimeout) -> ClientResponse:
        """The answer, with its body still to be read. Raises what aiohttp does."""
        access = self.access
        return await self._session.request(
            request.method,
            URL(access.server + _target(request), encoded=True),
            headers={**request.headers, **self._headers},
            data=_body(request),
            timeout=within,
            ssl=access.tls or True,
            server_hostname=access.server_name if access.tls else None,
            proxy=access.proxy,
        )

    async def close(self) -> None:
        """Closes all connections."""
        if self._pool:
            self._pool.close()
        await self._session.close()


@frozen
class BorrowedTransport:
    """Sends by a client of `kubernetes_asyncio` that a program has already."""

    client: ApiClient

    @property
    def server(self) -> str:
        """The API server's URL."""
        return str(self.client.configuration.host)

    async def call(self, request: WireRequest) -> Response:
        """As `Transport.call`."""
        return await Response.of(await self.send(request, _TIMEOUT))

    async def send(self, request: WireRequest, within: ClientTimeout) -> ClientResponse:
        """As `Transport.send`."""
        how: dict[str, Any] = {"auth_settings": ["BearerToken"], "_preload_content": False, "_request_timeout": within}
        reply: ClientResponse = await self.client.call_api(
            request.path,
            request.method,
            query_params=list(request.query.items()),
            header_params=dict(request.headers),
            body=request.body,
            **how,
        )
        return reply


class _Response(ClientResponse):
    """An answer that is not read to its end breaks its connection off: over TLS, closing one waits for the server."""

    def close(self) -> None:
        if self.connection and self.connection.transport:
            self.connection.transport.abort()
        super().close()


def _as_text(value: object) -> str:
    """YAML reads a time without quotes as one."""
    if isinstance(value, date):
        return value.isoformat()
    raise TypeError(f"a {type(value).__name__} is no JSON")


_ENCODER: Final = json.JSONEncoder(separators=(",", ":"), default=_as_text)


def _target(request: WireRequest) -> str:
    return f"{quote(request.path)}?{urlencode(request.query)}" if request.query else quote(request.path)


def _body(request: WireRequest) -> bytes | None:
    """What replaces an object is made of what the server has sent, and is large: that is for `json_text`."""
    if request.body is None:
        return None
    return (json_text.dumps if request.method == "PUT" else _ENCODER.encode)(request.body).encode()


def _login(user: Mapping[str, Any]) -> dict[str, str]:
    if token := user.get("token"):
        return {"Authorization": f"Bearer {token}"}
    if "username" in user and "password" in user:
        return {"Authorization": "Basic " + b64encode(f"{user['username']}:{user['password']}".encode()).decode()}
    return {}


def _tls(cluster: Mapping[str, Any], user: Mapping[str, Any]) -> ssl.SSLContext:
    with _file(cluster, "certificate-authority") as authority:
        context = ssl.create_default_context(cafile=authority)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # many clusters' own authorities are not strict
    if cluster.get("insecure-skip-tls-verify"):
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    with _file(user, "client-certificate") as certificate, _file(user, "client-key") as key:
        if certificate:
            context.load_cert_chain(certificate, key)
    return context


def _has(entry: Mapping[str, Any], name: str) -> bool:
    return bool(entry.get(f"{name}-data") or entry.get(name))


@contextmanager
def _file(entry: Mapping[str, Any], name: str) -> Generator[str | None]:
    """The path of what a kubeconfig has as `NAME-data`, or else in the file `NAME`. `ssl` reads keys from files alone:
    one that is made for that is its owner's, and is gone after the block."""
    if data := entry.get(f"{name}-data"):
        with NamedTemporaryFile() as made:
            made.write(b64decode(data))
            made.flush()
            yield made.name
    elif path := entry.get(name):
        with open(path, "rb"):  # the error of `ssl` would not name it
            yield path
    else:
        yield None

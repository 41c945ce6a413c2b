"""Builds a `kubernetes_asyncio` client from the cluster and user entries of a kubeconfig."""

from __future__ import annotations

import logging
from base64 import b64decode, b64encode
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from http.client import HTTPConnection
from inspect import signature
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING, Any, Final

from aiohttp import (
    ClientConnectionResetError,
    ClientConnectorError,
    ClientHandlerType,
    ClientOSError,
    ClientRequest,
    ClientResponse,
    ClientSession,
    DummyCookieJar,
    ServerDisconnectedError,
)
from attrs import field, frozen
from yarl import URL

from bluegreen.io.proxy_environment import proxy_for

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient, Configuration

BUFFER_BYTES: Final = 2**21
"""Size of the read buffer. A watch sends each object as one line, and etcd accepts objects of up to 1.5 MiB."""
HEADER_LIMITS: Final = {"max_field_size": 2**16, "max_headers": 2048}
"""Above aiohttp's defaults: an authenticating proxy may send large cookies, and the server one header per warning."""


@frozen(eq=False)
class TlsSettings:
    """The kubeconfig entries that hold the TLS settings.

    Instances are compared by identity. Two with the same file paths may still differ, because a certificate file may
    have been replaced in between.
    """

    cluster: Mapping[str, Any] = field(repr=False)
    user: Mapping[str, Any] = field(repr=False)

    @property
    def has_client_certificate(self) -> bool:
        """True if the user authenticates with a certificate."""
        return bool(self.user.get("client-certificate-data") or self.user.get("client-certificate"))


@frozen
class ClusterAccess:
    """The API server's address and the credentials for it. `tls` is None for plain HTTP."""

    server: str
    headers: Mapping[str, str] = field(repr=False)
    tls: TlsSettings | None = None
    proxy: str | None = field(default=None, repr=False)

    @classmethod
    def of(cls, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> ClusterAccess:
        """Read the cluster and user entries of a kubeconfig.

        Raises `ValueError`, `TypeError` or `LookupError` if they are invalid. The error's text may contain secrets.
        """
        url = URL(str(cluster["server"]))
        if not url.host:
            raise ValueError("the `server` URL in the kubeconfig has no host")
        proxy = cluster.get("proxy-url") or str(proxy_for(url) or "") or None
        tls = TlsSettings(cluster, user) if url.scheme == "https" else None
        return cls(str(url).rstrip("/"), _authorization(user), tls, proxy)


def new_client(access: ClusterAccess) -> ApiClient:
    """Create an API client with the TLS and proxy settings of `access`.

    The client does not add the authentication headers, so pass `access.headers` with each request. Raises `ValueError`,
    `TypeError` or `OSError` if a certificate or key is unusable. The error's text may contain secrets.
    """
    # Importing the library takes about half a second and 35 MB, so only programs that connect pay for it.
    from kubernetes_asyncio.client import ApiClient

    configuration = _new_configuration(access.server)
    configuration.proxy = access.proxy
    configuration.connection_pool_maxsize = 0  # no limit: each watch holds a connection, and must not block requests
    configuration.disable_strict_ssl_verification = True  # many cluster CAs lack extensions that strict mode requires
    cluster = access.tls.cluster if access.tls else {}
    user = access.tls.user if access.tls else {}
    configuration.verify_ssl = not cluster.get("insecure-skip-tls-verify")
    configuration.tls_server_name = cluster.get("tls-server-name")
    with (
        _as_file(cluster, "certificate-authority") as configuration.ssl_ca_cert,
        _as_file(user, "client-certificate") as configuration.cert_file,
        _as_file(user, "client-key") as configuration.key_file,
    ):
        client = ApiClient(configuration)  # loads the files at once
    client.user_agent = "bluegreen"
    _replace_session(client)
    return client


def _new_configuration(server: str) -> Configuration:
    """Create a `Configuration`, and undo what its constructor does to the program's logging settings."""
    from kubernetes_asyncio.client import Configuration

    levels = {logger: logger.level for logger in map(logging.getLogger, ("client", "urllib3"))}
    debuglevel = HTTPConnection.debuglevel
    configuration = Configuration(host=server)
    HTTPConnection.debuglevel = debuglevel
    for logger, level in levels.items():
        logger.setLevel(level)
    return configuration


def _replace_session(client: ApiClient) -> None:
    """Replace the client's aiohttp session, to set options that `kubernetes_asyncio.Configuration` does not offer.

    The new session reuses the old one's connector. This is the only use of `kubernetes_asyncio` internals. Tests check
    that each option takes effect.
    """
    rest_client: Any = client.rest_client
    connector = rest_client.pool_manager.connector
    rest_client.pool_manager.detach()
    known = signature(ClientSession).parameters  # older versions of aiohttp have no `max_headers`
    limits: dict[str, Any] = {name: limit for name, limit in HEADER_LIMITS.items() if name in known}
    rest_client.pool_manager = ClientSession(
        connector=connector,
        read_bufsize=BUFFER_BYTES,
        # `trust_env` reads the proxy variables and ~/.netrc for every request, which triples its cost.
        # `ClusterAccess` looks the proxy up once instead. Versions before 37 cannot turn `trust_env` off.
        trust_env=False,
        # Like kubectl, keep no cookies: an authenticating proxy's session must not outlive the credentials.
        cookie_jar=DummyCookieJar(),
        response_class=_AbortingResponse,
        middlewares=(_never_resend_writes,),
        **limits,
    )


class _AbortingResponse(ClientResponse):
    """An aiohttp response that aborts its connection if it is closed before the body has been read completely.

    A graceful TLS shutdown would have to wait for the server.
    """

    def close(self) -> None:
        if self.connection and self.connection.transport:
            self.connection.transport.abort()
        super().close()


async def _never_resend_writes(request: ClientRequest, send: ClientHandlerType) -> ClientResponse:
    """Stop aiohttp from resending a PUT or DELETE after a broken connection.

    If the first attempt was applied, the second would fail with a conflict, which callers read as "not applied".
    """
    try:
        return await send(request)
    except (ClientOSError, ServerDisconnectedError) as error:
        if request.method == "GET" or isinstance(error, ClientConnectorError):
            raise
        raise ClientConnectionResetError from error


def _authorization(user: Mapping[str, Any]) -> dict[str, str]:
    if token := user.get("token"):
        return {"Authorization": f"Bearer {token}"}
    if "username" in user and "password" in user:
        return {"Authorization": "Basic " + b64encode(f"{user['username']}:{user['password']}".encode()).decode()}
    return {}


@contextmanager
def _as_file(entry: Mapping[str, Any], name: str) -> Generator[str | None]:
    """Yield a file path for a kubeconfig setting such as `client-key`, which may be inline or in a file.

    If `entry` has the inline form (`client-key-data`), the data is written to a temporary file.

    `ssl` reads keys only from files. A temporary file is readable only by its owner, and is deleted after the block.
    """
    if data := entry.get(f"{name}-data"):
        with NamedTemporaryFile() as file:
            file.write(b64decode(data))
            file.flush()
            yield file.name
    elif path := entry.get(name):
        with open(path, "rb"):  # if the file is missing, the error from `ssl` would not name it
            yield path
    else:
        yield None

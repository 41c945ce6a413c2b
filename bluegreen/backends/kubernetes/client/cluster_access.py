"""Builds a `kubernetes_asyncio` client from the cluster and user entries of a kubeconfig."""

from __future__ import annotations

import logging
import re
import ssl
from base64 import b64decode, b64encode
from collections.abc import Generator, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from hashlib import sha256
from http.client import HTTPConnection
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import quote

from aiohttp import ClientHandlerType, ClientRequest, ClientResponse, ClientSession, DummyCookieJar, TCPConnector
from attrs import field, frozen
from yarl import URL

from bluegreen.backends.kubernetes.client.kubeconfig import has_file, uses_tls
from bluegreen.io.aiohttp_fixes import never_resend
from bluegreen.io.keep_alive import keep_alive_socket
from bluegreen.io.proxy_environment import proxy_for
from bluegreen.io.tls import client_context

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient, Configuration

BUFFER_BYTES: Final = 2**21
"""Size of the read buffer. A watch sends each object as one line, and etcd accepts objects of up to 1.5 MiB."""
HEADER_LIMITS: Final[dict[str, Any]] = {"max_field_size": 2**16, "max_headers": 2048}
"""Above aiohttp's defaults: an authenticating proxy may send large cookies, and the server one header per warning."""
_CONTROL_CHARACTER: Final = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")


class UnusableSetting(ValueError):
    """A kubeconfig setting cannot be used. Unlike that of other exceptions, the text contains no secrets."""


@frozen
class TlsSettings:
    """The kubeconfig entries that hold the TLS settings.

    Instances are compared by `digest`, which covers the settings and the content of the files that they name.
    """

    cluster: Mapping[str, Any] = field(repr=False, eq=False)
    user: Mapping[str, Any] = field(repr=False, eq=False)
    digest: bytes = field(repr=False)

    @classmethod
    def of(cls, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> TlsSettings:
        """Read the TLS settings of a cluster and a user entry. Raises `OSError` if a file cannot be read."""
        user = user if has_file(user, "client-certificate") else {}  # a key alone is ignored
        parts = [cluster.get("insecure-skip-tls-verify"), cluster.get("tls-server-name")]
        for entry, name in ((cluster, "certificate-authority"), (user, "client-certificate"), (user, "client-key")):
            parts.append(Path(entry[name]).read_bytes() if entry.get(name) else entry.get(f"{name}-data"))
        return cls(cluster, user, sha256(repr(parts).encode()).digest())


@frozen
class ClusterAccess:
    """The API server's address and the credentials for it. `tls` is None for plain HTTP.

    `impersonation` holds further headers, whose names may repeat.
    """

    server: str
    headers: Mapping[str, str] = field(repr=False)
    tls: TlsSettings | None = None
    proxy: str | None = field(default=None, repr=False)
    impersonation: tuple[tuple[str, str], ...] = ()

    @classmethod
    def of(cls, cluster: Mapping[str, Any], user: Mapping[str, Any]) -> ClusterAccess:
        """Read the cluster and user entries of a kubeconfig. As in kubectl, plain HTTP gets no credentials.

        Raises `UnusableSetting`, or a `ValueError` or `OSError` whose text may contain secrets.
        """
        server = cluster.get("server", "")
        url = URL(server if "://" in server else f"http://{server}")
        if not url.host or url.scheme not in ("http", "https"):
            raise UnusableSetting("`server` must be a URL such as https://HOST:PORT")
        tls = TlsSettings.of(cluster, user) if uses_tls(cluster) else None
        login = {"username": url.user, "password": url.password} if url.user else user if tls else {}
        headers = _authorization(login)
        impersonation = tuple(_impersonation(user))
        if any(_CONTROL_CHARACTER.search(value) for _, value in (*headers.items(), *impersonation)):
            raise UnusableSetting("the token or an impersonated name contains a line break or a control character")
        address = str(url.with_user(None).with_query(None).with_fragment(None)).rstrip("/")
        return cls(address, headers, tls, _proxy(cluster, url), impersonation)


def _proxy(cluster: Mapping[str, Any], server: URL) -> str | None:
    if not cluster.get("proxy-url"):
        return str(proxy_for(server) or "") or None
    proxy = URL(cluster["proxy-url"])
    if proxy.scheme.startswith("socks"):
        raise UnusableSetting("proxy-url names a SOCKS proxy, and only HTTP proxies are supported")
    if proxy.scheme not in ("http", "https") or not proxy.host:
        raise UnusableSetting("proxy-url must be a URL such as http://HOST:PORT")
    return str(proxy)


def new_client(access: ClusterAccess) -> ApiClient:
    """Create an API client with the TLS and proxy settings of `access`.

    The client does not add the authentication headers, so pass `access.headers` with each request. Raises `ValueError`,
    `TypeError` or `OSError` if a certificate or key is unusable. The error's text may contain secrets.
    """
    # Importing the library takes about half a second and 35 MB, so only programs that connect pay for it.
    from kubernetes_asyncio.client import ApiClient

    configuration = _new_configuration(access.server)
    configuration.proxy = access.proxy
    cluster = access.tls.cluster if access.tls else {}
    configuration.tls_server_name = cluster.get("tls-server-name")
    with _as_file(cluster, "certificate-authority") as authority:
        context = _tls_context(access.tls, authority) if access.tls else True
        configuration.ssl_ca_cert = authority  # otherwise the library would load all the system's CAs, which is slow
        client = ApiClient(configuration)
    client.user_agent = "bluegreen"
    # No limit: each watch holds a connection, and must not block requests.
    _replace_session(client, TCPConnector(limit=0, ssl=context, socket_factory=keep_alive_socket), access)
    return client


def _tls_context(tls: TlsSettings, authority: str | None) -> ssl.SSLContext:
    """Create a context that accepts the certificates that kubectl accepts. `authority` is the path of the CA file."""
    context = client_context(cafile=authority)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # the authority may be an intermediate CA
    context.hostname_checks_common_name = False
    if tls.cluster.get("insecure-skip-tls-verify") is True:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    with _as_file(tls.user, "client-certificate") as certificate, _as_file(tls.user, "client-key") as key:
        if certificate:
            context.load_cert_chain(certificate, key, password="")  # without a password, OpenSSL would prompt for one
    return context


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


def _replace_session(client: ApiClient, connector: TCPConnector, access: ClusterAccess) -> None:
    """Replace the client's aiohttp session, to set options that `kubernetes_asyncio.Configuration` does not offer.

    The old session has opened no connections. This is the only use of `kubernetes_asyncio` internals. Tests check that
    each option takes effect.
    """
    rest_client: Any = client.rest_client
    rest_client.pool_manager.detach()
    rest_client.pool_manager = ClientSession(
        connector=connector,
        read_bufsize=BUFFER_BYTES,
        # `trust_env` reads the proxy variables and ~/.netrc for every request, which triples its cost.
        # `ClusterAccess` looks the proxy up once instead. Versions before 37 cannot turn `trust_env` off.
        trust_env=False,
        # Like kubectl, keep no cookies: an authenticating proxy's session must not outlive the credentials.
        cookie_jar=DummyCookieJar(),
        response_class=_AbortingResponse,
        middlewares=(partial(_add_headers, access.impersonation), _never_resend_writes),
        **HEADER_LIMITS,
    )


class _AbortingResponse(ClientResponse):
    """An aiohttp response that aborts its connection if it is closed before the body has been read completely.

    A graceful TLS shutdown would have to wait for the server.
    """

    def close(self) -> None:
        if self.connection and self.connection.transport:
            self.connection.transport.abort()
        super().close()


async def _add_headers(
    headers: tuple[tuple[str, str], ...], request: ClientRequest, send: ClientHandlerType
) -> ClientResponse:
    """Add headers whose names may repeat. `kubernetes_asyncio` would keep only one header of each name.

    A session's default headers would also be sent to a proxy, outside the TLS tunnel.
    """
    request.headers.extend(headers)
    return await send(request)


async def _never_resend_writes(request: ClientRequest, send: ClientHandlerType) -> ClientResponse:
    """Stop aiohttp from resending a PUT or DELETE after a broken connection.

    If the first attempt was applied, the second would fail with a conflict, which callers read as "not applied".
    """
    if request.method == "GET":
        return await send(request)
    return await never_resend(request, send)


def _authorization(user: Mapping[str, Any]) -> dict[str, str]:
    if token := user.get("token"):
        return {"Authorization": f"Bearer {token}"}
    if username := user.get("username"):
        return {"Authorization": "Basic " + b64encode(f"{username}:{user.get('password') or ''}".encode()).decode()}
    return {}


def _impersonation(user: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    if user.get("as"):
        yield "Impersonate-User", user["as"]
    if user.get("as-uid"):
        yield "Impersonate-Uid", user["as-uid"]
    for group in user.get("as-groups", ()):
        yield "Impersonate-Group", group
    for key, values in user.get("as-user-extra", {}).items():
        for value in values:
            yield f"Impersonate-Extra-{quote(key, safe='')}", value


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
    else:
        yield entry.get(name) or None

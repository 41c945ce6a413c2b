"""What went wrong between us and a server, in words for a person: the host, the status, what the server says itself.

Nothing here shows a header or a URL's other parts. Where a server's words are cut short, they are cut between words,
so that of a secret in them the whole is left, which the engine knows and hides, or nothing.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Final

from aiohttp import (
    ClientConnectorCertificateError,
    ClientConnectorDNSError,
    ClientConnectorError,
    ClientHttpProxyError,
    ClientPayloadError,
    ClientProxyConnectionError,
    ClientResponseError,
    ClientSSLError,
    InvalidURL,
    ServerDisconnectedError,
)
from yarl import URL

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.retry_after import retry_after_s

SAID_MAX: Final = 200
"""So many characters of a server's own words are shown."""
_PASSING: Final = frozenset({404, 408, 409, 421, 422, 423, 424, 425, 429})
"""Of 4xx, these may pass: a route that is not there yet, a server that is busy, a query that these data do not fit."""
_REMEDIES: Final[Mapping[int, str]] = {
    401: "check the credentials, and the secret that they come from",
    403: "let these credentials read it, or use others",
    407: "write the proxy's user and password into HTTP_PROXY",
}


def place_of(url: URL) -> str:
    """A URL's host and port, and nothing else of it."""
    if not url.host:
        return "the address"
    host = f"[{url.host}]" if ":" in url.host else url.host
    return f"{host}:{url.port}"


def status_error(status: int, place: str, said: str, headers: Mapping[str, str]) -> BackendError:
    """What a status other than 2xx means: most of 4xx will not pass by itself, everything else may."""
    words = excerpt(said)
    message = f"{place} answered {status}" + (f": {words}" if words else "")
    if 400 <= status < 500 and status not in _PASSING:
        return PermanentBackendError(message, remedy=_REMEDIES.get(status, "correct the query"))
    return BackendError(message, retry_after_s=retry_after_s(headers.get("Retry-After", "")))


def json_error(place: str, said: str) -> BackendError:
    """An answer that should have been JSON."""
    return BackendError(f"{place} answered something that is not JSON: {excerpt(said) or 'nothing'}")


def connection_error(place: str, error: Exception) -> BackendError:
    """What an exception of the connection means."""
    match error:
        case ClientConnectorCertificateError():
            remedy = "give its authority's certificate as ca, or set insecure: true"
            return PermanentBackendError(f"{place} shows a certificate that is not trusted", remedy=remedy)
        case InvalidURL():
            return PermanentBackendError("the address is no URL", remedy="write one with http:// or https://")
        case ClientHttpProxyError() | ClientProxyConnectionError():
            return _proxy_error(place, error)
        case ClientConnectorDNSError():
            return BackendError(f"{error.host}:{error.port} cannot be found: no such host")
        case ClientSSLError():
            return BackendError(f"{place} does not speak TLS as it should")
        case ClientConnectorError():
            return BackendError(f"{place} cannot be reached: {error.os_error.strerror or 'no connection'}")
        case ClientPayloadError():
            return BackendError(f"{place} broke off in the middle of its answer")
        case ServerDisconnectedError() | OSError():
            return BackendError(f"{place} broke off before it answered")
        case ClientResponseError():
            return BackendError(f"{place} answered something that is not HTTP")
        case _:
            return BackendError(f"{place} cannot be asked: {type(error).__name__}")


def _proxy_error(place: str, error: ClientHttpProxyError | ClientProxyConnectionError) -> BackendError:
    """No way through the proxy that the environment names."""
    if isinstance(error, ClientHttpProxyError):
        return status_error(error.status, f"the proxy on the way to {place}", "", {})
    return BackendError(f"{place} cannot be reached: no connection to the proxy {error.host}:{error.port}")


def excerpt(said: str) -> str:
    """A server's own words: its error, if it names one, as one short line."""
    words = " ".join(re.sub(r"<[^>]*>", " ", _error_in(said)).split())
    words = "".join(char if char.isprintable() else "?" for char in words)
    if len(words) <= SAID_MAX:
        return words
    return f"{words[: SAID_MAX + 1].rpartition(' ')[0]}…"


def _error_in(said: str) -> str:
    try:
        found = json.loads(said)
    except (ValueError, RecursionError):
        return said
    if isinstance(found, dict):
        found = found["error"] if isinstance(found.get("error"), dict) else found
        for key in ("error_description", "error", "message", "detail"):
            if isinstance(found.get(key), str):
                return str(found[key])
        several = found.get("errors")
        if isinstance(several, list) and several and all(isinstance(one, str) for one in several):
            return "; ".join(several)
    return said

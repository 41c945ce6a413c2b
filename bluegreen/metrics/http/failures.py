"""Error messages for failed metric queries, with the host, the status and the server's own message.

No message contains a header, or more of a URL than its host and port. A long message from a server is truncated only
between words. That avoids leaving half of a secret, which the engine could not recognise and mask.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Final

from yarl import URL

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.http_client import HttpFailure, HttpFailureKind
from bluegreen.io.proxy_environment import PROXY_LOGIN
from bluegreen.io.retry_after import retry_after_s
from bluegreen.ports.withheld_text import quotable

EXCERPT_MAX: Final = 200
"""Maximum number of characters of a server's own message that an error includes."""
_TAG: Final = re.compile(r"<[^<>]*+>")
"""Matches an HTML tag. It stops at the next `<`, so that the search takes linear time."""
_TRANSIENT_STATUSES: Final = frozenset({404, 408, 409, 421, 422, 423, 424, 425, 429})
"""The 4xx statuses that are transient: the route may not exist yet, the server may be busy, or the query may fail only
on the current data."""
_STATUS_REMEDIES: Final[Mapping[int, str]] = {
    401: "check the credentials and the secret that they come from",
    403: "give the metric's credentials read access, or use other credentials",
    407: PROXY_LOGIN,
}
_FAILURE_REMEDIES: Final[Mapping[HttpFailureKind, str]] = {
    HttpFailureKind.UNTRUSTED_CERTIFICATE: (
        "set `ca` to the CA certificate that signed the server's certificate, or set insecure: true"
    ),
    HttpFailureKind.INVALID_URL: "use a URL that starts with http:// or https://",
    HttpFailureKind.TOO_LARGE: "request less data: aggregate in the query, or shorten its time range",
}
"""The kinds of failure that are permanent for a metric query, each with its remedy."""


def place_of(url: URL) -> str:
    """Return a URL's `host:port` for use in messages. The other parts of a URL may contain secrets."""
    if not url.host:
        return "the address"
    host = f"[{url.host}]" if ":" in url.host else url.host
    return f"{host}:{url.port}"


def status_error(status: int, place: str, said: str, headers: Mapping[str, str]) -> BackendError:
    """Return the error for a response whose status is not 2xx. `place` names the server, and `said` is the body.

    Most 4xx statuses give a permanent error. All other statuses give a transient one.
    """
    detail = excerpt(said)
    message = f"{place} returned HTTP {status}" + (f": {detail}" if detail else "")
    if 400 <= status < 500 and status not in _TRANSIENT_STATUSES:
        return PermanentBackendError(message, remedy=_STATUS_REMEDIES.get(status, "correct the query"))
    return BackendError(message, retry_after_s=retry_after_s(headers.get("Retry-After", "")))


def request_error(place: str, failure: HttpFailure) -> BackendError:
    """Return the permanent or transient error for a request that got no usable response."""
    if failure.kind is HttpFailureKind.PROXY_REFUSED:
        return status_error(failure.proxy_status, f"the proxy for {place}", "", {})
    if remedy := _FAILURE_REMEDIES.get(failure.kind):
        return PermanentBackendError(str(failure), remedy=remedy)
    return BackendError(str(failure))


def excerpt(body: str) -> str:
    """Return a one-line summary of an error response's body: its error message if it has one, or else its text."""
    line = " ".join(_TAG.sub(" ", _error_in(quotable(body))).split())[: EXCERPT_MAX + 1]
    line = "".join(char if char.isprintable() else "?" for char in line)
    if len(line) <= EXCERPT_MAX:
        return line
    return f"{line.rpartition(' ')[0]}…"


def _error_in(body: str) -> str:
    try:
        document = json.loads(body)
    except ValueError, RecursionError:
        return body
    if isinstance(document, dict):
        document = document["error"] if isinstance(document.get("error"), dict) else document
        for key in ("error_description", "error", "message", "detail"):
            if isinstance(document.get(key), str):
                return str(document[key])
        errors = document.get("errors")
        if isinstance(errors, list) and errors and all(isinstance(error, str) for error in errors):
            return "; ".join(errors)
    return body

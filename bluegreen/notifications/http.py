"""Sends the HTTP request of a notification. Errors name only the host and port, because a URL can be a secret."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import aiohttp
from yarl import URL

from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.aiohttp_fixes import never_resend
from bluegreen.io.http_client import HttpClient, HttpFailure, HttpFailureKind, ServerResponse
from bluegreen.io.proxy_environment import route_to
from bluegreen.notifications.delivery import name_receiver

_CONNECT_TIMEOUT_S: Final = 10.0
_RESPONSE_MAX: Final = 2**20
_TRANSIENT_STATUSES: Final = frozenset({408, 425, 429})
_REDIRECTS_MAX: Final = 5
_PERMANENT_FAILURES: Final = {
    HttpFailureKind.INVALID_URL: "correct the URL",
    HttpFailureKind.INVALID_REQUEST: "correct the URL, the method or the headers",
    HttpFailureKind.UNTRUSTED_CERTIFICATE: "add its certificate authority to the file that SSL_CERT_FILE names",
    HttpFailureKind.TOO_LARGE: "check the URL",
}
_NOT_SENT: Final = frozenset({HttpFailureKind.NOT_CONNECTED, HttpFailureKind.PROXY_REFUSED})
"""The failures that occur before the request is sent. Each request has a new connection, so none is stale."""
_MAY_HAVE_ARRIVED: Final = "the message is not sent again, because the receiver may have it"


def http_url(text: str) -> URL | None:
    """Return the URL, or None if it is not an absolute HTTP or HTTPS URL."""
    try:
        url = URL(text)
        return url if url.scheme in ("http", "https") and url.host and url.port else None
    except ValueError:
        return None


async def send_request(
    method: str, address: str, headers: Mapping[str, str], body: bytes, *, verify: bool = True, read_body: bool = False
) -> ServerResponse:
    """Send a request on a new connection, and return the response if its status is 2xx.

    Redirects are followed only within the same scheme, host and port, because the headers and the body may be secret.
    A redirect that would drop the body or change the method is a failure: its target may be a login page.

    Raises `BackendError` if a retry may help, and `PermanentBackendError` otherwise.
    """
    url = http_url(address)
    if url is None:
        remedy = "correct the URL, or the secret that holds it"
        raise PermanentBackendError("the receiver's URL is not an http:// or https:// URL", remedy=remedy)
    response = await _send_once(method, url, headers, body, verify=verify, read_body=read_body)
    for _ in range(_REDIRECTS_MAX):
        target = _redirect_target(url, response)
        is_unchanged = response.status in (307, 308) or (method.upper() == "GET" and not body)
        if target is None or not is_unchanged:
            break
        url = target
        response = await _send_once(method, url, headers, body, verify=verify, read_body=read_body)
    if response.ok:
        return response
    message = f"{response.place} returned HTTP {response.status}"
    if response.status >= 500 or response.status in _TRANSIENT_STATUSES:
        raise BackendError(message, retry_after_s=response.retry_after_s)
    if response.status < 400:
        remedy = "check the credentials, or set the URL to the target of the redirect"
        raise PermanentBackendError(f"{message}, a redirect that is not followed", remedy=remedy)
    raise PermanentBackendError(message, remedy="check the URL, the credentials and the body")


async def _send_once(
    method: str, url: URL, headers: Mapping[str, str], body: bytes, *, verify: bool, read_body: bool
) -> ServerResponse:
    place = route_to(url)
    name_receiver(place)
    if any(name.lower() == "authorization" for name in headers):
        url = url.with_user(None)
    client = HttpClient(keep_alive=False)
    try:
        return await client.send(
            method,
            url,
            place=place,
            body_max=_RESPONSE_MAX,
            body_statuses=(200,) if read_body else (),
            data=body or None,
            headers={"User-Agent": "bluegreen", **headers},
            skip_auto_headers=("Content-Type",),
            ssl=verify,
            middlewares=(never_resend,),
            timeout=aiohttp.ClientTimeout(connect=_CONNECT_TIMEOUT_S),
        )
    except aiohttp.ConnectionTimeoutError:
        raise BackendError(f"{place} did not accept a connection within {_CONNECT_TIMEOUT_S:g} s") from None
    except HttpFailure as failure:
        if failure.kind in _NOT_SENT:
            raise
        remedy = _PERMANENT_FAILURES.get(failure.kind, _MAY_HAVE_ARRIVED)
        raise PermanentBackendError(str(failure), remedy=remedy) from None
    finally:
        await client.close()


def _redirect_target(url: URL, response: ServerResponse) -> URL | None:
    location = response.headers.get("Location")
    if response.status not in (301, 302, 303, 307, 308) or not location:
        return None
    try:
        target = url.join(URL(location))
        return target if target.origin() == url.origin() else None
    except ValueError:
        return None

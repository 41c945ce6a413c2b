"""Decodes API server responses: lists of any size, error statuses and connection failures."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncGenerator, Callable, Iterator, Mapping
from email.utils import mktime_tz, parsedate_tz
from http.client import responses
from time import monotonic
from typing import Any, Final

from aiohttp import (
    ClientConnectorCertificateError,
    ClientConnectorDNSError,
    ClientConnectorError,
    ClientHttpProxyError,
    ClientPayloadError,
    ClientProxyConnectionError,
    ClientResponse,
    ClientSSLError,
    ServerDisconnectedError,
)
from aiohttp.http_exceptions import HttpProcessingError, LineTooLong
from attrs import frozen

from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.errors import InvalidResponse, WatchCut, error_for_status
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.connect_errors import connect_failure

SLICE_S: Final = 0.005
"""Seconds that decoding a list may block the event loop. A thread would not help, because it would hold the GIL."""
AT_ONCE_BYTES: Final = 256 * 1024
"""A longer list is decoded one object at a time. Decoded whole, it would use many times its size in memory."""
MESSAGE_LENGTH: Final = 500
BUSY_S: Final = 1.0
"""Seconds to wait after an HTTP 429 that does not say how long."""
RETRY_AFTER_MAX_S: Final = 60.0
"""A longer Retry-After counts as this many seconds, so that one response cannot stop all releases for hours."""
_DECODER: Final = json.JSONDecoder()


@frozen
class Response:
    """A complete HTTP response. `retry_after` is the Retry-After header, or empty."""

    status: int
    body: bytes
    retry_after: str = ""

    @staticmethod
    async def of(response: ClientResponse) -> Response:
        """Read an aiohttp response to its end and release its connection. Raises aiohttp's errors."""
        try:
            return Response(response.status, await response.read(), response.headers.get("Retry-After", ""))
        finally:
            response.close()


def parse_date(header: str) -> float | None:
    """Return the time in an HTTP Date header as seconds since 1970, or None if the header is empty or invalid."""
    try:
        parts = parsedate_tz(header)
        return mktime_tz(parts) if parts else None
    except ValueError, OverflowError:
        return None


async def read_object(body: bytes) -> Any:
    """Decode a response body. Raises `ValueError` if it is not JSON."""
    return json_text.loads(body)


async def read_text(body: bytes) -> str:
    """Decode a response body as text. Invalid bytes are replaced, because a log may be cut in mid-character."""
    return body.decode(errors="replace")


async def read_list[Kept](text: str | bytes, keep: Callable[[Object], Kept]) -> tuple[list[Kept], Mapping[str, Any]]:
    """Decode a Kubernetes list response, and return its items and its metadata.

    The function `keep` converts each item to the form that is returned. Raises `ValueError` if `text` is not a
    Kubernetes list.
    """
    items: list[Kept] = []
    meta: Mapping[str, Any] = {}
    began = monotonic()
    for key, value in _members_at_once(text) if len(text) <= AT_ONCE_BYTES else _members(text):
        if key == "items":
            items.append(keep(value))
        elif key == "metadata":
            meta = value
        if monotonic() - began > SLICE_S:
            await asyncio.sleep(0)
            began = monotonic()
    if "resourceVersion" not in meta:
        raise ValueError("the list response has no resourceVersion")
    return items, meta


def _members_at_once(text: str | bytes) -> Iterator[tuple[str, Any]]:
    """Decode a Kubernetes list response. Yield `("metadata", metadata)`, then `("items", item)` for each item.

    This decodes the whole response at once, which is faster for a small list than the incremental `_members`.
    """
    decoded = json_text.loads(text)
    if not isinstance(decoded, dict) or not isinstance(items := decoded.get("items") or [], list):
        raise ValueError("the response is not a Kubernetes list")
    yield "metadata", decoded.get("metadata", {})
    yield from (("items", item) for item in items)


def _members(sent: str | bytes) -> Iterator[tuple[str, Any]]:
    """Decode a JSON object incrementally, and yield its top-level `(key, value)` pairs.

    The `items` array is not yielded whole: each element is yielded as `("items", element)`.
    """
    text = sent if isinstance(sent, str) else sent.decode()
    at = _skip("{", text, 0)
    while text[at : at + 1] != "}":
        key, at = _DECODER.raw_decode(text, at)
        at = _skip(":", text, at)
        if key == "items" and text[at] == "[":
            at = _skip("[", text, at)
            while text[at : at + 1] != "]":
                value, at = _DECODER.raw_decode(text, at)
                yield key, value
                at = _skip(",", text, at) if text[at : at + 1] == "," else _skip_spaces(text, at)
            at += 1
        else:
            value, at = _DECODER.raw_decode(text, at)
            yield key, value
        at = _skip(",", text, at) if text[at : at + 1] == "," else _skip_spaces(text, at)


def _skip(mark: str, text: str, at: int) -> int:
    at = _skip_spaces(text, at)
    if text[at : at + 1] != mark:
        raise ValueError(f"invalid JSON in the list response: expected {mark!r} at position {at}")
    return _skip_spaces(text, at + 1)


def _skip_spaces(text: str, at: int) -> int:
    while text[at : at + 1].isspace():
        at += 1
    return at


async def read_events(request: ApiRequest, response: ClientResponse) -> AsyncGenerator[tuple[str, Object]]:
    """Yield the type and the object of each event of a watch. Raises `WatchCut`, or the error of an `ERROR` event."""
    cut = WatchCut(f"watch {request.what}: the connection was closed")
    try:
        async for line in response.content:
            try:
                event = json_text.loads(line)
            except ValueError:
                if line.endswith(b"\n"):
                    raise
                raise cut from None
            if event["type"] == "ERROR":
                status = event["object"]
                raise error_for_status(status.get("code", 500), "watch", request.what, status.get("message", ""))
            yield event["type"], event["object"]
    except ClientPayloadError, ConnectionResetError:
        raise cut from None
    except LineTooLong:  # older versions of aiohttp raise ValueError
        raise InvalidResponse(f"watch {request.what}: an event is too long to read") from None


def error_for_response(request: ApiRequest, response: Response) -> BackendError:
    """Return the error for a response whose status is not 2xx."""
    message, after_s = parse_refusal(response.body.decode(errors="replace"))
    after_s = float(response.retry_after) if response.retry_after.isdecimal() else after_s
    if after_s is not None:
        after_s = min(after_s, RETRY_AFTER_MAX_S)
    elif response.status == 429:
        after_s = BUSY_S
    message = message or responses.get(response.status, "")
    return error_for_status(
        response.status, request.verb, request.what, message, after_s, permission=request.permission
    )


def parse_refusal(text: str) -> tuple[str, float | None]:
    """Return the message of an error response, and the seconds that the server asks the client to wait."""
    try:
        status = json.loads(text)
        details = status.get("details") or {}
        after_s = details.get("retryAfterSeconds")
        # Other causes repeat the message, but only this one names the budget that refused an eviction.
        budgets = [cause for cause in details.get("causes") or () if cause.get("reason") == "DisruptionBudget"]
        message = " ".join(str(part["message"]) for part in (status, *budgets))
        return message, after_s if isinstance(after_s, int | float) and after_s >= 0 else None
    except ValueError, LookupError, TypeError, AttributeError:
        return " ".join(text.split())[:MESSAGE_LENGTH], None


def error_for_exception(action: str, server: str, error: Exception) -> BackendError:
    """Return the error for a connection failure. `action` describes the request, and `server` is host and port."""
    match error:
        case ClientConnectorCertificateError():
            remedy = "set certificate-authority in the kubeconfig to the cluster's CA"
            return PermanentBackendError(f"{action}: the certificate of {server} is not trusted", remedy=remedy)
        case ClientHttpProxyError():
            message = f"the proxy for {server} returned HTTP {error.status}"
        case ClientProxyConnectionError():
            message = f"the proxy {error.host}:{error.port} for {server} cannot be reached"
        case ClientConnectorDNSError():
            message = f"{server} cannot be found: no such host"
        case ClientSSLError():
            message = f"the TLS handshake with {server} failed"
        case ClientConnectorError():
            message = f"{server} cannot be reached: {connect_failure(error.os_error)}"
        case TimeoutError():
            message = f"{server} did not answer in time"
        case ClientPayloadError() | ServerDisconnectedError() | OSError():
            message = f"{server} closed the connection before the response was complete"
        case HttpProcessingError():
            message = f"{server} sent a response that is not valid HTTP"
        case ValueError():
            return InvalidResponse(f"{action}: {server} sent a response that is not Kubernetes API JSON")
        case _:
            message = f"the request to {server} failed: {type(error).__name__}"
    return BackendError(f"{action}: {message}")

"""Responses of the API server: lists of any size, refusals, and broken connections."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping
from http.client import responses
from time import monotonic
from typing import Any, Final, TypeVar

from aiohttp import (
    ClientConnectorCertificateError,
    ClientConnectorDNSError,
    ClientConnectorError,
    ClientPayloadError,
    ClientResponse,
    ClientSSLError,
    ServerDisconnectedError,
)
from attrs import frozen

from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.errors import error_for_status
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.errors import BackendError, PermanentBackendError

SLICE_S: Final = 0.005
"""Other tasks wait no longer than this for a list to be decoded. (In a thread it would keep the interpreter's lock.)"""
AT_ONCE_BYTES: Final = 256 * 1024
"""A longer list is decoded object by object: as a whole it would take many times its size in memory."""
MESSAGE_LENGTH: Final = 500
_DECODER: Final = json.JSONDecoder()
_Kept = TypeVar("_Kept")


@frozen
class Response:
    """A whole answer. `retry_after` is that header of a refusal, empty where there is none."""

    status: int
    body: bytes
    retry_after: str = ""

    @staticmethod
    async def of(reply: ClientResponse) -> Response:
        """Reads it to its end, and releases its connection. Raises what aiohttp does."""
        try:
            return Response(reply.status, await reply.read(), reply.headers.get("Retry-After", ""))
        finally:
            reply.close()


async def read_object(body: bytes) -> Any:
    """What an answer says. Raises ValueError for what is no JSON."""
    return json_text.loads(body)


async def read_text(body: bytes) -> str:
    """An answer as text, whatever bytes it has: a log may be cut in the middle of a character."""
    return body.decode(errors="replace")


async def read_list(text: str | bytes, keep: Callable[[Object], _Kept]) -> tuple[list[_Kept], Mapping[str, Any]]:
    """The items of a list, each as `keep` returns it, and the list's metadata. Raises ValueError for what is none."""
    items: list[_Kept] = []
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
        raise ValueError("a list without a resourceVersion")
    return items, meta


def _members_at_once(text: str | bytes) -> Iterator[tuple[str, Any]]:
    """As `_members`, and faster, for what is small."""
    found = json_text.loads(text)
    if not isinstance(found, dict) or not isinstance(items := found.get("items") or [], list):
        raise ValueError("no list")
    yield "metadata", found.get("metadata", {})
    yield from (("items", one) for one in items)


def _members(sent: str | bytes) -> Iterator[tuple[str, Any]]:
    """The members of a JSON object one after the other, and those of its `items` one by one."""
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
        raise ValueError(f"no {mark} at {at}")
    return _skip_spaces(text, at + 1)


def _skip_spaces(text: str, at: int) -> int:
    while text[at : at + 1].isspace():
        at += 1
    return at


def error_for_response(request: ApiRequest, reply: Response) -> BackendError:
    """What an answer that is no success means for what was asked."""
    said, after_s = parse_refusal(reply.body.decode(errors="replace"))
    after_s = float(reply.retry_after) if reply.retry_after.isdecimal() else after_s
    said = said or responses.get(reply.status, "")
    return error_for_status(reply.status, request.verb, request.what, said, after_s, permission=request.permission)


def parse_refusal(text: str) -> tuple[str, float | None]:
    """What the server says of its refusal, and after how many seconds it wants to be asked again."""
    try:
        status = json.loads(text)
        return str(status["message"]), (status.get("details") or {}).get("retryAfterSeconds")
    except (ValueError, LookupError, TypeError, AttributeError):
        return " ".join(text.split())[:MESSAGE_LENGTH], None


def error_for_exception(asked: str, server: str, error: Exception) -> BackendError:
    """What an exception of the connection to `server` (host and port) means for what was asked."""
    match error:
        case ClientConnectorCertificateError():
            remedy = "certificate-authority of the cluster in the kubeconfig has to name its authority"
            return PermanentBackendError(f"{asked}: {server} shows a certificate that is not trusted", remedy=remedy)
        case ClientConnectorDNSError():
            said = f"{server} cannot be found: no such host"
        case ClientSSLError():
            said = f"{server} does not speak TLS as it should"
        case ClientConnectorError():
            said = f"{server} cannot be reached: {error.os_error.strerror or 'no connection'}"
        case TimeoutError():
            said = f"{server} did not answer in time"
        case ClientPayloadError() | ServerDisconnectedError() | OSError():
            said = f"{server} broke off before it had answered"
        case ValueError():
            said = f"{server} answered something that is not an API server's JSON"
        case _:
            said = f"{server} cannot be asked: {type(error).__name__}"
    return BackendError(f"{asked}: {said}")

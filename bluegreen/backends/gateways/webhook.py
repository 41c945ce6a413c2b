"""The `webhook` router, for gateways without an adapter. It calls your own HTTP server, which moves the traffic.

    GET url     returns the revisions that get the active and the preview traffic, as JSON
    POST url    {"prepare": {REVISION: [ADDRESS, ...]}}, or {"point": SLOT, "revision": REVISION, "version": VERSION}

`prepare` tells the server the replica addresses of each revision. `point` routes traffic to a revision, and SLOT says
which traffic: `active` or `preview`. For `preview` only, REVISION may be null, which means no revision. VERSION is the
concurrency token that the last GET returned.

Every request is signed. docs/reference/routers/webhook.md describes the protocol and names an example server.
"""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import json
import re
import time
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

from yarl import URL

from bluegreen.backends.gateways.common.http import safe_excerpt
from bluegreen.backends.gateways.common.options import read_secret
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.io.http_client import HttpClient, HttpFailure, HttpFailureKind, ServerResponse, response_timeout
from bluegreen.io.proxy_environment import PROXY_LOGIN, route_to
from bluegreen.ports.options import Expected, OptionReader

TIMESTAMP: Final = "X-Bluegreen-Timestamp"
"""The header with the time at which the request was signed, in Unix seconds."""
SIGNATURE: Final = "X-Bluegreen-Signature"
"""The header with the hexadecimal HMAC-SHA256 of the timestamp, a dot and the body."""
REQUEST_S: Final = 4.0
"""Timeout for one request, in seconds."""
APPLY_TIMEOUT_S = 8.0
"""How long to wait until a change that the server accepted with HTTP 202 is applied, in seconds."""
POLL_S = 0.2
"""Polling interval while waiting for an accepted change, in seconds."""
BODY_MAX: Final = 2**20
"""Maximum size of a response body, in bytes."""
VERSION_MAX: Final = 200
"""Maximum length of the `version` that the server reports, in characters."""
_REVISION: Final = re.compile(r"[A-Za-z0-9_.-]{1,63}")
_TRANSIENT_STATUSES: Final = frozenset({404, 408, 425, 429})


class Webhook:
    """A router that delegates to an HTTP server at the option `url`.

    The option `secret` is the signing key, written as `{valueFrom: {secretKeyRef: {name: ..., key: ...}}}`.
    """

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        remedy = "use a URL like https://edge.example/shop; a password or query string is refused because it could leak"
        url = options.required("url", Expected("the http or https URL of your server", _is_plain_url, remedy))
        secret_ref = options.secret_ref("secret", wanted=True)
        options.finish()
        assert secret_ref is not None
        self.name = layer.name
        self._url = URL(url)
        self._secret_ref = secret_ref
        self._secrets = layer.secrets
        self._identity = {"rollout": layer.rollout.name, "namespace": layer.rollout.namespace}
        self._client = HttpClient(keep_alive=False)

    async def close(self) -> None:
        """Close any open connections."""
        await self._client.close()

    async def observe(self) -> RouterState:
        response = await self._request("GET")
        try:
            return _parse_state(json.loads(response.body))
        except (ValueError, RecursionError) as error:
            reason = str(error) if type(error) is ValueError else "the body is not valid JSON"
            raise BackendError(f"{self._place} returned an invalid routing state: {reason}") from None

    async def prepare(self, targets: Collection[Target]) -> None:
        desired = frozenset(targets)
        addresses = {target.revision: list(target.addresses) for target in targets}
        response = await self._request("POST", {"prepare": addresses})
        if response.status == 202:
            await self._wait_until(lambda state: state.prepared is None or desired <= state.prepared)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        name = None if isinstance(revision, Nothing) else revision
        try:
            response = await self._request("POST", {"point": slot.value, "revision": name, "version": if_version})
        except PermanentBackendError as error:
            if name is None:  # an older server may not support null, and that must not block a release
                raise BackendError(str(error)) from error
            raise
        if response.status == 202:
            state = await self._wait_until(lambda state: state.version != if_version)
            if (state.active if slot is Slot.ACTIVE else state.preview) != revision:
                raise Conflict(f"{self._place} accepted the routing change, but then reported a different revision")

    async def _wait_until(self, is_applied: Callable[[RouterState], bool]) -> RouterState:
        """Poll the webhook server until `is_applied` returns True for its routing state, and return that state."""
        try:
            async with asyncio.timeout(APPLY_TIMEOUT_S):
                while True:
                    if is_applied(state := await self.observe()):
                        return state
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            message = f"{self._place} accepted the routing change, but did not apply it within {APPLY_TIMEOUT_S:g} s"
            raise BackendError(message) from None

    @property
    def _place(self) -> str:
        """The host and port of the server and of its proxy, for messages."""
        return route_to(self._url)

    async def _request(self, method: str, payload: Mapping[str, JSON] | None = None) -> ServerResponse:
        """Send a signed request. Raises `Conflict` for HTTP 409 and 412, and `BackendError` for any other failure."""
        body = json.dumps({**self._identity, **payload}).encode() if payload else b""
        secret = await read_secret(self._secrets, self._secret_ref, f"the signing key for {self._place}")
        headers = _signed_headers(secret, body)
        try:
            async with response_timeout(self._place, REQUEST_S):
                response = await self._client.send(
                    method, self._url, place=self._place, body_max=BODY_MAX, data=body or None, headers=headers
                )
        except HttpFailure as failure:
            if failure.kind is not HttpFailureKind.PROXY_REFUSED:
                raise
            response = ServerResponse(failure.proxy_status, self._place, b"", {})
        if response.status not in (200, 202, 204):
            raise _status_error(response, secret)
        return response


def _signed_headers(secret: str, body: bytes) -> dict[str, str]:
    now = str(int(time.time()))
    signature = hmac.new(secret.encode(), f"{now}.".encode() + body, hashlib.sha256).hexdigest()
    return {"Content-Type": "application/json", "User-Agent": "bluegreen", TIMESTAMP: now, SIGNATURE: signature}


def _status_error(response: ServerResponse, secret: str) -> BackendError:
    """Return the error for a failed response from the webhook server.

    The message quotes the response's `error` field, unless that field contains the signing key `secret`.
    """
    message = f"{response.place} returned HTTP {response.status}"
    try:
        detail = _one_line(response.json_or_none()["error"])
    except ValueError, KeyError, TypeError:
        detail = ""
    if detail and secret not in detail:
        message += f": {detail}"
    match response.status:
        case 409 | 412:
            return Conflict(f"{message}: the routing state changed since it was read")
        case 401 | 403:
            remedy = "use the same secret in the router and the webhook server, and check that their clocks agree"
            return PermanentBackendError(message, remedy=remedy)
        case 407:
            return PermanentBackendError(message, remedy=PROXY_LOGIN)
        case 422:
            remedy = "change the gateway's configuration so that the webhook server accepts the request"
            return PermanentBackendError(message, remedy=remedy)
        case status if 300 <= status < 400:
            return PermanentBackendError(message, remedy="redirects are not followed: set url to the final address")
        case status if 400 <= status < 500 and status not in _TRANSIENT_STATUSES:
            return PermanentBackendError(message, remedy="fix the webhook server, or correct the router's url")
        case _:
            return BackendError(message, retry_after_s=response.retry_after_s)


def _parse_state(document: Any) -> RouterState:
    """Parse the response to a GET. Raises `ValueError` with a message that can be shown to the user."""
    if not isinstance(document, dict):
        raise ValueError("expected a mapping")
    prepared = _parse_prepared(document["prepared"]) if document.get("prepared") is not None else None
    version = document.get("version")
    if not isinstance(version, str) or not 0 < len(version) <= VERSION_MAX or not version.isprintable():
        raise ValueError(f"`version` must be a single-line string of 1 to {VERSION_MAX} characters")
    flags = {name: document.get(name, True) for name in ("converged", "drained")}
    if not all(isinstance(flag, bool) for flag in flags.values()):
        raise ValueError("`converged` and `drained` must be true or false")
    return RouterState(
        active=_parse_slot(document, "active", prepared),
        version=version,
        preview=_parse_slot(document, "preview", prepared) if "preview" in document else None,
        prepared=prepared,
        note=_one_line(document.get("note") or ""),
        **flags,
    )


def _parse_slot(document: Mapping[str, Any], slot: str, prepared: Collection[Target] | None) -> Shown:
    """Return the revision that the webhook server's response names for the active or the preview route (`slot`).

    `prepared` lists the revisions that the server has backends for. Any other name is returned as `Foreign`, which
    marks a destination that this rollout does not manage.
    """
    value = document.get(slot, 0)
    if value is None:
        return NOTHING
    if not isinstance(value, str) or not value:
        raise ValueError(f"`{slot}` must be a revision or null")
    known = prepared is None or value in {target.revision for target in prepared}
    return RevisionId(value) if known and _REVISION.fullmatch(value) else Foreign(_one_line(value))


def _parse_prepared(prepared: Any) -> frozenset[Target]:
    if not isinstance(prepared, dict) or not all(
        isinstance(addresses, list) and all(isinstance(address, str) for address in addresses)
        for addresses in prepared.values()
    ):
        raise ValueError("`prepared` must be a mapping of revisions to lists of addresses")
    return frozenset(Target(RevisionId(name), tuple(sorted(addresses))) for name, addresses in prepared.items())


def _one_line(text: Any) -> str:
    """Return a string from the server as one short line. Raises `ValueError` for any other type."""
    if not isinstance(text, str):
        raise ValueError("`note` must be a string")
    return safe_excerpt(text)


def _is_plain_url(value: JSON) -> bool:
    """Return True for an http or https URL that has a host, and no credentials or query string."""
    try:
        url = URL(value) if isinstance(value, str) else URL()
    except ValueError:
        return False
    return url.scheme in ("http", "https") and bool(url.host) and not (url.user or url.password or url.query)

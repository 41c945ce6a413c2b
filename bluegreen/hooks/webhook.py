"""Webhook hooks: a release step that sends a POST with an idempotency key, so that the server can run it only once."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from attrs import evolve, frozen
from yarl import URL

from bluegreen.core.release_variables import expand_variables, hook_variables
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.http_client import HttpClient, HttpFailure, HttpFailureKind, ServerResponse, response_timeout
from bluegreen.io.proxy_environment import PROXY_LOGIN, route_to
from bluegreen.ports.incarnation import INCARNATION, run_digest

REQUEST_S: Final = 30.0
"""Timeout for one request, in seconds."""
AGAIN_S: Final = 2.0
"""Polling interval while the server is still processing the hook, in seconds. A `Retry-After` header overrides it."""
_TRANSIENT_STATUSES: Final = frozenset({408, 425, 429})
"""The 4xx statuses that do not mean that the request itself is wrong."""
_NEVER_SENT: Final = (
    HttpFailureKind.NOT_CONNECTED,
    HttpFailureKind.UNTRUSTED_CERTIFICATE,
    HttpFailureKind.PROXY_REFUSED,
)
"""The kinds of failure in which the request cannot have reached the server."""
_RELEASE_FIELDS = ("rollout", "namespace", "revision", "stable", "attempt", "hook")
_IMAGE_FIELDS = ("image", "stableImage")
"""The fields that are left out of the body if the release does not have them."""
_ERROR_BODY_MAX: Final = 2**16
"""Maximum number of bytes of an HTTP 400 response that are searched for a mention of the idempotency key."""


@frozen
class _Call:
    """A webhook request. If `quoted` is true, the `Idempotency-Key` value is sent in quotes, as the IETF draft says."""

    url: URL
    headers: Mapping[str, str]
    body: bytes
    idempotency_key: str
    quoted: bool = False

    @property
    def where(self) -> str:
        """The host and port of the server and of its proxy, for messages. The rest of the URL may be secret."""
        return route_to(self.url)

    def sent_headers(self) -> dict[str, str]:
        """Return all request headers, including `Idempotency-Key`."""
        key = f'"{self.idempotency_key}"' if self.quoted else self.idempotency_key
        return {**self.headers, "Idempotency-Key": key}

    def key_rejected(self, response: ServerResponse) -> bool:
        """Return True if the server rejected the request because the idempotency key was not quoted."""
        if self.quoted or response.status != 400:
            return False
        return b"idempotency" in response.body.lower() or "idempotency" in response.headers.get("Link", "").lower()


class WebhookHooks:
    """Runs hooks of the kind `webhook`. After a crash, a request is repeated with the same `Idempotency-Key` header.

    The header's value is first sent without quotes, although the IETF draft for this header requires them. If the
    server rejects the unquoted value, it has done no work, so the request is sent again with quotes. Quotes are never
    added in any other case: most servers would see a new key, and would run the hook a second time.
    """

    def __init__(self) -> None:
        self._unseen: set[str] = set()
        """The idempotency keys that cannot have reached a server yet."""
        self._quoted: set[str] = set()
        """The idempotency keys that a server accepts only in quotes."""
        self._not_before: dict[str, float] = {}
        """The earliest time for the next request with each idempotency key, on the event loop's clock."""
        self._calls: dict[Key, asyncio.Task[Outcome]] = {}
        self._incarnations: dict[Key, str | None] = {}
        self._cancelled: dict[Key, Outcome] = {}
        self._client = HttpClient()

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Start calling the webhook in the background. Do nothing if the hook run `key` was already started.

        Raises `PermanentBackendError` for an invalid hook.
        """
        if key not in self._calls or INCARNATION.get() not in (None, self._incarnations[key]):
            call = _parse_call(hook)
            await self.cancel(key)  # a call of an earlier rollout with this name
            self._incarnations[key] = INCARNATION.get()
            if key.number == 0 and not hook.get("resumed"):
                self._unseen.add(call.idempotency_key)
            self._calls[key] = asyncio.create_task(self._run(key, call), name=f"webhook {key.run}")

    async def poll(self, key: Key) -> Outcome | None:
        """Return the webhook's result, or None while it is running. On success, its value is like `{"status": 200}`."""
        if key not in self._calls:
            raise BackendError("cannot poll a webhook call that was never started")
        task = self._calls[key]
        if not task.done():
            return None
        if task.cancelled():
            now = datetime.now(UTC)
            return self._cancelled.setdefault(key, Outcome(key, now, now, error="cancelled", retry=False))
        return task.result()

    async def cancel(self, key: Key) -> None:
        """Stop waiting for the server. The server is not notified, because there is no standard way to do that."""
        if task := self._calls.get(key):
            task.cancel()
            await asyncio.wait([task])

    async def close(self) -> None:
        """Cancel all calls and close the connections."""
        for task in self._calls.values():
            task.cancel()
        await asyncio.gather(*self._calls.values(), return_exceptions=True)
        await self._client.close()

    async def _run(self, key: Key, call: _Call) -> Outcome:
        started_at = datetime.now(UTC)
        value: JSON = None
        try:
            first_try = key.number == 0 or call.idempotency_key in self._unseen
            value = await self._call_until_final(call, may_requote=first_try)
            error = ""
            retry = True
        except BackendError as failed:
            error = str(failed)
            retry = not failed.permanent
        return Outcome(key, started_at, datetime.now(UTC), value=value, error=error, retry=retry)

    async def _call_until_final(self, call: _Call, *, may_requote: bool) -> JSON:
        """Call the webhook until the server has finished, and return the result. Raises `BackendError` on failure.

        The server is still working if it responds with 202, or with 409 to a repeated request.

        If `may_requote` is true and the server rejects an unquoted `Idempotency-Key`, the key is sent again in quotes.
        It must be false if the server may have accepted the unquoted key before. The server would treat the quoted key
        as a new one, and run the hook twice.
        """
        method = "POST"
        url = call.url
        clock = asyncio.get_running_loop()
        call = evolve(call, quoted=call.idempotency_key in self._quoted)
        await asyncio.sleep(self._not_before.pop(call.idempotency_key, 0) - clock.time())
        while True:
            repeated = method == "POST" and call.idempotency_key not in self._unseen
            response = await self._send(method, url, call)
            if may_requote and call.key_rejected(response):
                self._quoted.add(call.idempotency_key)
                call = evolve(call, quoted=True)
                may_requote = False
                continue
            may_requote = False
            delay_s = response.retry_after_s
            if response.status == 202:
                status_url = _same_origin_url(call.url, response.headers.get("Location", ""))
                method, url = ("GET", status_url) if status_url else ("POST", call.url)
            elif not (response.status == 409 and repeated):  # 409: the first request is still being processed
                if delay_s is not None:
                    self._not_before[call.idempotency_key] = clock.time() + delay_s
                return _check_status(response.status, call, repeated=repeated)
            await asyncio.sleep(AGAIN_S if delay_s is None else delay_s)

    async def _send(self, method: str, url: URL, call: _Call) -> ServerResponse:
        """Send one request, and record whether the server may have seen the idempotency key."""
        key_seen = True
        try:
            async with response_timeout(call.where, REQUEST_S):
                response = await self._client.send(
                    method,
                    url,
                    place=call.where,
                    body_max=_ERROR_BODY_MAX,
                    body_statuses=() if call.quoted else (400,),
                    first_chunk_only=True,
                    data=call.body if method == "POST" else None,
                    headers=call.sent_headers(),
                )
            key_seen = not call.key_rejected(response)
            return response
        except HttpFailure as failure:
            key_seen = failure.kind not in _NEVER_SENT
            if failure.kind is HttpFailureKind.PROXY_REFUSED:
                return ServerResponse(failure.proxy_status, call.where, b"", {})
            if failure.kind is HttpFailureKind.INVALID_REQUEST:
                raise PermanentBackendError(str(failure), remedy="correct the hook's url or headers") from None
            raise
        finally:
            if key_seen:
                self._unseen.discard(call.idempotency_key)


def _check_status(status: int, call: _Call, *, repeated: bool) -> JSON:
    if 200 <= status < 300:
        return {"status": status}
    message = f"{call.where} returned HTTP {status}"
    if 300 <= status < 400:
        remedy = "set the hook's url to the target of the redirect"
        raise PermanentBackendError(f"{message}, and redirects are not followed", remedy=remedy)
    if status == 407:
        raise PermanentBackendError(message, remedy=PROXY_LOGIN)
    if status == 422 and repeated:
        remedy = (
            "the server may have seen this Idempotency-Key with a different body; "
            "if you edited the hook, retry the release to get a new Idempotency-Key"
        )
        raise PermanentBackendError(message, remedy=remedy)
    if 400 <= status < 500 and status not in _TRANSIENT_STATUSES:
        raise PermanentBackendError(
            message, remedy="check the hook's url, headers and body, or fix the server, then retry the release"
        )
    raise BackendError(message)


def _same_origin_url(url: URL, location: str) -> URL | None:
    """Return the absolute URL of a `Location` header, resolved against `url`.

    Return None if the header is empty or invalid. Also return None if it points to another scheme, host or port,
    because the hook's headers may hold secrets that must not be sent there.
    """
    try:
        target = url.join(URL(location)) if location else None
        return target if target is not None and target.origin() == url.origin() else None
    except ValueError:
        return None


def idempotency_key(release: Mapping[str, Any]) -> str:
    """Return the `Idempotency-Key` for a webhook: a hash of namespace, rollout, revision, attempt and hook name.

    Retries of the hook within one attempt therefore send the same key. After a rollback, the number of the traffic
    move counts too, because an `always` hook can run twice for the stable revision in one attempt.
    """
    names = ("namespace", "rollout", "revision", "attempt", "hook", *(["move"] if "move" in release else ()))
    return run_digest([release.get(name) for name in names])[:32]


def _parse_call(hook: Mapping[str, JSON]) -> _Call:
    release = hook.get("release") or {}
    body = expand_variables(hook.get("body") or {}, hook_variables(release))
    headers = hook.get("headers") or {}
    try:
        url = URL(str(hook.get("url", "")))
    except ValueError:
        url = URL()
    if url.scheme not in ("http", "https") or not url.host:
        raise PermanentBackendError("the webhook has no valid URL", remedy="set url to http://... or https://...")
    if not isinstance(headers, Mapping):
        raise PermanentBackendError(
            "the webhook's headers must be a mapping", remedy="write each header as NAME: value"
        )
    if hook.get("method", "POST") != "POST":
        raise PermanentBackendError("a webhook is always sent with POST", remedy="remove the method field")
    fixed_headers = {"Content-Type": "application/json", "User-Agent": "bluegreen"}
    reserved = {name.lower() for name in fixed_headers} | {"idempotency-key"}
    custom_headers = {name: str(value) for name, value in headers.items() if name.lower() not in reserved}
    try:
        custom_fields = body if isinstance(body, Mapping) else {"body": body}
        images = {name: release[name] for name in _IMAGE_FIELDS if name in release}
        payload = {**{name: release.get(name) for name in _RELEASE_FIELDS}, **images, **custom_fields}
        text = json.dumps(payload, allow_nan=False)
    except TypeError, ValueError:
        raise PermanentBackendError(
            "the webhook's body is not valid JSON", remedy="remove NaN and infinite numbers from the body"
        ) from None
    return _Call(url, {**custom_headers, **fixed_headers}, text.encode(), idempotency_key(release))

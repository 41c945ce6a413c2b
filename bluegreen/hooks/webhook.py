"""WebhookHooks as steps of a release: a POST under an idempotency key, which another server makes happen once."""

from __future__ import annotations

import asyncio
import hashlib
import json
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from aiohttp import (
    ClientConnectorError,
    ClientError,
    ClientHttpProxyError,
    ClientResponse,
    ClientSession,
    ClientTimeout,
    DummyCookieJar,
)
from attrs import evolve, frozen
from yarl import URL

from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.proxy_environment import PROXY_LOGIN, proxy_for, route_to
from bluegreen.io.retry_after import retry_after_s

REQUEST_S: Final = 30.0
"""So long one request may take."""
AGAIN_S: Final = 2.0
"""How soon a server that still works on it is asked again, unless its Retry-After says when."""
_PASSING: Final = frozenset({408, 425, 429})
"""Answers of the kind 4xx that say nothing against the request itself."""
RELEASE = ("rollout", "namespace", "revision", "stable", "attempt", "hook")
_REFUSAL_MAX: Final = 2**16
"""So much of a refusal is read, to see whether it is about the idempotency key."""


@frozen
class _Call:
    """`quoted`: the idempotency key is sent as a string of a structured field."""

    url: URL
    headers: Mapping[str, str]
    body: bytes
    idempotency_key: str
    quoted: bool = False

    @property
    def where(self) -> str:
        """The server, and the proxy before it: the rest of an address may be secret."""
        return route_to(self.url)

    def sent_headers(self) -> dict[str, str]:
        """All of them."""
        key = f'"{self.idempotency_key}"' if self.quoted else self.idempotency_key
        return {**self.headers, "Idempotency-Key": key}


@frozen
class _HookAnswer:
    """`again_s`: what its Retry-After says. `refuses_key`: it is the form of the idempotency key that is refused."""

    status: int
    again_s: float | None = None
    location: str = ""
    refuses_key: bool = False


class WebhookHooks:
    """Calls under way, each by its key. After a crash they are called again with the same idempotency key.

    That key is sent bare: most servers compare its text, so that another form of it would be another step. The IETF's
    draft wants a quoted string; a server that insists says so before it does anything, and is sent one then.
    """

    def __init__(self) -> None:
        self._unseen: set[str] = set()
        """The idempotency keys that no server can have seen yet."""
        self._quoted: set[str] = set()
        """Those that a server takes in quotes alone."""
        self._not_before: dict[str, float] = {}
        """When a server wants to be asked again, by the idempotency key and the loop's clock."""
        self._calls: dict[Key, asyncio.Task[Outcome]] = {}
        self._cancelled: dict[Key, Outcome] = {}
        self._http: ClientSession | None = None

    async def start(self, key: Key, hook: Mapping[str, JSON]) -> None:
        """Begins to call, unless it has been called under this key. Raises `PermanentBackendError` for what is none."""
        if key not in self._calls:
            call = _call(hook)
            if key.number == 0 and not hook.get("resumed"):
                self._unseen.add(call.idempotency_key)
            self._calls[key] = asyncio.create_task(self._run(key, call), name=f"webhook {key.run}")

    async def poll(self, key: Key) -> Outcome | None:
        """What the server came to, None as long as it works on it. The value is `{"status": 200}`."""
        if key not in self._calls:
            raise BackendError("no step was started under this key")
        task = self._calls[key]
        if not task.done():
            return None
        if task.cancelled():
            now = datetime.now(UTC)
            return self._cancelled.setdefault(key, Outcome(key, now, now, error="cancelled", retry=False))
        return task.result()

    async def cancel(self, key: Key) -> None:
        """Waits no longer for the server, which is not told: there is no common way to."""
        if task := self._calls.get(key):
            task.cancel()
            await asyncio.wait([task])

    async def close(self) -> None:
        """Ends the calls and closes the connections."""
        for task in self._calls.values():
            task.cancel()
        await asyncio.gather(*self._calls.values(), return_exceptions=True)
        if self._http is not None:
            await self._http.close()

    async def _run(self, key: Key, call: _Call) -> Outcome:
        started_at = datetime.now(UTC)
        value: JSON = None
        try:
            begins = key.number == 0 or call.idempotency_key in self._unseen
            value = await self._ask_until_final(call, begins=begins)
            error = ""
            retry = True
        except BackendError as failed:
            error = str(failed)
            retry = not failed.permanent
        return Outcome(key, started_at, datetime.now(UTC), value=value, error=error, retry=retry)

    async def _ask_until_final(self, call: _Call, *, begins: bool) -> JSON:
        """Asks until the answer is final, and returns what it was. Raises `BackendError` for all but a success.

        `begins`: the server may still refuse the key's form. One that took it once is never sent another: that would
        be another step.
        """
        method = "POST"
        url = call.url
        clock = asyncio.get_running_loop()
        call = evolve(call, quoted=call.idempotency_key in self._quoted)
        await asyncio.sleep(self._not_before.pop(call.idempotency_key, 0) - clock.time())
        while True:
            repeated = method == "POST" and call.idempotency_key not in self._unseen
            answer = await self._ask(method, url, call)
            if begins and answer.refuses_key:
                self._quoted.add(call.idempotency_key)
                call = evolve(call, quoted=True)
                begins = False
                continue
            begins = False
            if answer.status == 202:
                there = _same_server(call.url, answer.location)
                method, url = ("GET", there) if there else ("POST", call.url)
            elif not (answer.status == 409 and repeated):  # else the first request is still being processed
                if answer.again_s is not None:
                    self._not_before[call.idempotency_key] = clock.time() + answer.again_s
                return _check_status(answer.status, call, repeated=repeated)
            await asyncio.sleep(AGAIN_S if answer.again_s is None else answer.again_s)

    async def _ask(self, method: str, url: URL, call: _Call) -> _HookAnswer:
        """One answer. Its errors name the server and nothing else of the request."""
        try:
            return await self._send(method, url, call)
        except TimeoutError:
            raise BackendError(f"{call.where} did not answer within {REQUEST_S:g} s") from None
        except ClientConnectorError as error:
            raise BackendError(f"cannot connect to {call.where}: {error.strerror or 'no answer'}") from None
        except (ClientError, OSError) as error:
            raise BackendError(f"{call.where} broke off: {type(error).__name__}") from None
        except ValueError:
            raise PermanentBackendError(
                f"no request to {call.where} can be made", remedy="mend the url or the headers"
            ) from None

    async def _send(self, method: str, url: URL, call: _Call) -> _HookAnswer:
        """One answer. Notes when the server may have seen the idempotency key."""
        if self._http is None:
            self._http = ClientSession(timeout=ClientTimeout(total=REQUEST_S), cookie_jar=DummyCookieJar())
        body = call.body if method == "POST" else None
        headers = call.sent_headers()
        try:
            async with self._http.request(
                method, url, data=body, headers=headers, allow_redirects=False, proxy=proxy_for(url)
            ) as answer:
                found = await _read(answer, call)
        except ClientHttpProxyError as refused:
            return _HookAnswer(refused.status)
        except ClientConnectorError:
            raise
        except BaseException:
            self._unseen.discard(call.idempotency_key)
            raise
        if not found.refuses_key:
            self._unseen.discard(call.idempotency_key)
        return found


async def _read(answer: ClientResponse, call: _Call) -> _HookAnswer:
    about_key = False
    if answer.status == 400 and not call.quoted:
        said = await answer.content.read(_REFUSAL_MAX) + answer.headers.get("Link", "").encode()
        about_key = b"idempotency" in said.lower()
    again_s = retry_after_s(answer.headers.get("Retry-After", ""))
    return _HookAnswer(answer.status, again_s, answer.headers.get("Location", ""), about_key)


def _check_status(status: int, call: _Call, *, repeated: bool) -> JSON:
    if 200 <= status < 300:
        return {"status": status}
    said = f"{call.where} answered {status}"
    if 300 <= status < 400:
        raise PermanentBackendError(f"{said}, and redirects are not followed", remedy="write the address it leads to")
    if status == 407:
        raise PermanentBackendError(said, remedy=PROXY_LOGIN)
    if status == 422 and repeated:
        remedy = "if its body was edited since the step began, retry: another attempt has another Idempotency-Key"
        raise PermanentBackendError(said, remedy=remedy)
    if 400 <= status < 500 and status not in _PASSING:
        raise PermanentBackendError(said, remedy="mend the hook or the server, then retry")
    raise BackendError(said)


def _same_server(url: URL, location: str) -> URL | None:
    """Where the answer will be, if that is on the same server: the headers may be secrets, and are for it alone."""
    try:
        there = url.join(URL(location)) if location else None
        return there if there is not None and there.origin() == url.origin() else None
    except ValueError:
        return None


def idempotency_key(about: Mapping[str, Any]) -> str:
    """The same for the same rollout, revision, attempt and hook, however often it is tried."""
    names = ("namespace", "rollout", "revision", "attempt", "hook")
    text = json.dumps([about.get(name) for name in names])
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def _call(hook: Mapping[str, JSON]) -> _Call:
    about = hook.get("release") or {}
    body = hook.get("body") or {}
    headers = hook.get("headers") or {}
    try:
        url = URL(str(hook.get("url", "")))
    except ValueError:
        url = URL()
    if url.scheme not in ("http", "https") or not url.host:
        raise PermanentBackendError("a webhook has no address", remedy="url is http://... or https://...")
    if not isinstance(headers, Mapping):
        raise PermanentBackendError("a webhook's headers are a mapping", remedy="write NAME: value")
    if hook.get("method", "POST") != "POST":
        raise PermanentBackendError("a webhook is sent with POST", remedy="leave method out")
    own = {"Content-Type": "application/json", "User-Agent": "bluegreen"}
    lower = {name.lower() for name in own} | {"idempotency-key"}
    sent = {**{name: str(one) for name, one in headers.items() if name.lower() not in lower}, **own}
    try:
        more = body if isinstance(body, Mapping) else {"body": body}
        said = {**{name: about.get(name) for name in RELEASE}, **more}
        text = json.dumps(said, allow_nan=False)
    except (TypeError, ValueError):
        raise PermanentBackendError("a webhook's body is no JSON", remedy="leave NaN and infinity out") from None
    return _Call(url, sent, text.encode(), idempotency_key(about))

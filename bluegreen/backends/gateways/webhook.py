"""The router `webhook`, for layers without an adapter: a server of your own moves the traffic, asked over HTTP.

    GET url     what the slots show, as JSON
    POST url    {"prepare": {REVISION: [ADDRESS, ...]}}, or {"point": SLOT, "revision": REVISION, "version": VERSION}
                where the REVISION null stands for nobody, which only the preview is ever pointed at

Each request is signed. docs/gateways.md has the protocol, and a server that speaks it.
"""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import json
import re
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any, Final

from aiohttp import (
    ClientConnectorError,
    ClientError,
    ClientHttpProxyError,
    ClientSession,
    ClientTimeout,
    DummyCookieJar,
    TCPConnector,
)
from attrs import frozen
from yarl import URL

from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, Problem, SpecError, did_you_mean
from bluegreen.io.proxy_environment import PROXY_LOGIN, proxy_for, route_to
from bluegreen.io.retry_after import retry_after_s

TIMESTAMP: Final = "X-Bluegreen-Timestamp"
"""The header that says when a request was signed: seconds since 1970."""
SIGNATURE: Final = "X-Bluegreen-Signature"
"""The header that holds the HMAC-SHA256, in hexadecimal digits, of the timestamp, a dot, and the body."""
REQUEST_S: Final = 4.0
"""So long one request may take."""
SHOWS_S = 8.0
AGAIN_S = 0.2
"""So long, and so often, it is looked whether what was accepted (202) shows."""
BODY_MAX: Final = 2**20
WORDS_MAX: Final = 200
_OPTIONS: Final[Mapping[str, None]] = {"url": None, "secret": None}
_REVISION: Final = re.compile(r"[A-Za-z0-9_.-]{1,63}")
_PASSING: Final = frozenset({404, 408, 425, 429})


class Webhook:
    """Its options: `url`, and `secret`, which signs: `{valueFrom: {secretKeyRef: {name: ..., key: ...}}}`."""

    def __init__(self, layer: RouterContext) -> None:
        if problems := [*_problems(layer.options)]:
            raise SpecError(problems)
        self.name = layer.name
        self._url = URL(layer.options["url"])
        self._ref: dict[str, str] = layer.options["secret"]["valueFrom"]["secretKeyRef"]
        self._secrets = layer.secrets
        self._about = {"rollout": layer.rollout.name, "namespace": layer.rollout.namespace}
        self._http: ClientSession | None = None

    async def close(self) -> None:
        """Ends what is left of its connections."""
        session = self._http
        self._http = None
        if session is not None:
            await session.close()

    async def observe(self) -> RouterState:
        answer = await self._ask("GET")
        try:
            return _state(json.loads(answer.body))
        except (ValueError, RecursionError) as error:
            why = str(error) if type(error) is ValueError else "that is no JSON"
            raise BackendError(f"{self._place} does not say what its slots show: {why}") from None

    async def prepare(self, targets: Collection[Target]) -> None:
        wanted = frozenset(targets)
        answer = await self._ask("POST", {"prepare": {one.revision: list(one.addresses) for one in targets}})
        if answer.status == 202:
            await self._until(lambda state: state.prepared is None or wanted <= state.prepared)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        name = None if isinstance(revision, Nothing) else revision
        try:
            answer = await self._ask("POST", {"point": slot.value, "revision": name, "version": if_version})
        except PermanentBackendError as refusal:
            if name is None:  # an older server may not know of it: no release has to wait for a person then
                raise BackendError(str(refusal)) from refusal
            raise
        if answer.status == 202:
            state = await self._until(lambda state: state.version != if_version)
            if (state.active if slot is Slot.ACTIVE else state.preview) != revision:
                raise Conflict(f"{self._place} accepted this, and then showed something else")

    async def _until(self, shows: Callable[[RouterState], bool]) -> RouterState:
        """The first look at which what was accepted shows."""
        try:
            async with asyncio.timeout(SHOWS_S):
                while True:
                    if shows(state := await self.observe()):
                        return state
                    await asyncio.sleep(AGAIN_S)
        except TimeoutError:
            raise BackendError(f"{self._place} accepted this, and does not show it after {SHOWS_S:g} s") from None

    @property
    def _place(self) -> str:
        """The server, and the proxy before it: nothing else of their addresses."""
        return route_to(self._url)

    async def _ask(self, method: str, what: Mapping[str, JSON] | None = None) -> _Answer:
        """An answer that is a success. Raises `Conflict` for 409 and 412, and `BackendError` for every other."""
        body = json.dumps({**self._about, **what}).encode() if what else b""
        secret = await self._secret()
        try:
            answer = await self._sent(method, body, _signed(secret, body))
        except TimeoutError:
            raise BackendError(f"{self._place} did not answer within {REQUEST_S:g} s") from None
        except ClientHttpProxyError as refused:
            answer = _Answer(refused.status, b"")
        except ClientConnectorError as error:
            raise BackendError(f"{self._place} cannot be reached: {error.strerror or 'no connection'}") from None
        except (ClientError, OSError) as error:
            raise BackendError(f"{self._place} broke off: {type(error).__name__}") from None
        if answer.status not in (200, 202, 204):
            raise _refusal(self._place, answer, secret)
        return answer

    async def _sent(self, method: str, body: bytes, headers: Mapping[str, str]) -> _Answer:
        if self._http is None:
            # A kept connection may be closed by the server just when a write is sent.
            connector = TCPConnector(force_close=True)
            self._http = ClientSession(
                connector=connector, timeout=ClientTimeout(total=REQUEST_S), cookie_jar=DummyCookieJar()
            )
        async with self._http.request(
            method, self._url, data=body or None, headers=headers, allow_redirects=False, proxy=proxy_for(self._url)
        ) as reply:
            found = bytearray()
            async for part in reply.content.iter_any():
                found += part
                if len(found) > BODY_MAX:
                    reply.close()
                    raise BackendError(f"{self._place} answered more than {BODY_MAX // 1024} KiB")
            return _Answer(reply.status, bytes(found), retry_after_s(reply.headers.get("Retry-After", "")))

    async def _secret(self) -> str:
        if self._secrets is None:
            message = f"there is nowhere to read the secret {self._ref['name']} from, which signs for {self._place}"
            raise PermanentBackendError(message, remedy="give --secrets DIRECTORY, or a backend that has secrets")
        return await self._secrets.read(self._ref["name"], self._ref["key"])


@frozen
class _Answer:
    status: int
    body: bytes
    again_s: float | None = None
    """What its Retry-After says."""


def _signed(secret: str, body: bytes) -> dict[str, str]:
    now = str(int(time.time()))
    signature = hmac.new(secret.encode(), f"{now}.".encode() + body, hashlib.sha256).hexdigest()
    return {"Content-Type": "application/json", "User-Agent": "bluegreen", TIMESTAMP: now, SIGNATURE: signature}


def _refusal(place: str, answer: _Answer, secret: str) -> BackendError:
    """What a status means; with the server's own `error`, if it has one, and no secret in it."""
    said = f"{place} answered {answer.status}"
    try:
        words = _words(json.loads(answer.body)["error"])
    except (ValueError, RecursionError, KeyError, TypeError):
        words = ""
    if words and secret not in words:
        said += f": {words}"
    match answer.status:
        case 409 | 412:
            return Conflict(f"{said}: it changed since it was read")
        case 401 | 403:
            return PermanentBackendError(said, remedy="give both sides the same secret, and clocks that agree")
        case 407:
            return PermanentBackendError(said, remedy=PROXY_LOGIN)
        case status if 300 <= status < 400:
            return PermanentBackendError(said, remedy="redirects are not followed: write the address it leads to")
        case status if 400 <= status < 500 and status not in _PASSING:
            return PermanentBackendError(said, remedy="mend the server, or its url")
        case _:
            return BackendError(said, retry_after_s=answer.again_s)


def _state(found: Any) -> RouterState:
    """What an answer says. Raises `ValueError`, with what is wrong in words."""
    if not isinstance(found, dict):
        raise ValueError("a mapping is needed")
    prepared = _prepared(found["prepared"]) if found.get("prepared") is not None else None
    version = found.get("version")
    if not isinstance(version, str) or not 0 < len(version) <= WORDS_MAX or not version.isprintable():
        raise ValueError(f"`version` has to be a text of 1 to {WORDS_MAX} characters, on one line")
    flags = {name: found.get(name, True) for name in ("converged", "drained")}
    if not all(isinstance(one, bool) for one in flags.values()):
        raise ValueError("`converged` and `drained` are true or false")
    return RouterState(
        active=_shown(found, "active", prepared),
        version=version,
        preview=_shown(found, "preview", prepared) if "preview" in found else None,
        prepared=prepared,
        note=_words(found.get("note") or ""),
        **flags,
    )


def _shown(found: Mapping[str, Any], slot: str, prepared: Collection[Target] | None) -> Shown:
    """What is named and was never prepared is somebody else's."""
    value = found.get(slot, 0)
    if value is None:
        return NOTHING
    if not isinstance(value, str) or not value:
        raise ValueError(f"`{slot}` has to be a revision, or null")
    known = prepared is None or value in {one.revision for one in prepared}
    return RevisionId(value) if known and _REVISION.fullmatch(value) else Foreign(_words(value))


def _prepared(found: Any) -> frozenset[Target]:
    if not isinstance(found, dict) or not all(
        isinstance(addresses, list) and all(isinstance(one, str) for one in addresses) for addresses in found.values()
    ):
        raise ValueError("`prepared` has to be a mapping of revisions to lists of addresses")
    return frozenset(Target(RevisionId(one), tuple(sorted(addresses))) for one, addresses in found.items())


def _words(said: Any) -> str:
    """A server's own words, as one short line."""
    if not isinstance(said, str):
        raise ValueError("`note` has to be a text")
    return "".join(one if one.isprintable() else " " for one in said[:WORDS_MAX]).strip()


def _problems(options: Mapping[str, JSON]) -> Iterator[Problem]:
    for key in options:
        if key not in _OPTIONS:
            yield Problem((key,), "unknown field", did_you_mean(key, _OPTIONS, "remove it"))
    if not _is_plain(options.get("url")):
        remedy = (
            "write it like https://edge.example/shop, without a password or a query: they would be stored and shown"
        )
        yield Problem(("url",), "the address of a server that answers to HTTP is needed", remedy)
    if not _is_reference(options.get("secret")):
        remedy = "write secret: {valueFrom: {secretKeyRef: {name: edge, key: signature}}}"
        yield Problem(("secret",), "the Secret that signs the requests is needed", remedy)


def _is_reference(secret: JSON) -> bool:
    try:
        ref = secret["valueFrom"]["secretKeyRef"]
        name = ref["name"]
        key = ref["key"]
    except (KeyError, TypeError):
        return False
    whole = secret == {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}
    return whole and all(isinstance(one, str) and one for one in (name, key))


def _is_plain(url: JSON) -> bool:
    try:
        found = URL(url) if isinstance(url, str) else URL()
    except ValueError:
        return False
    return found.scheme in ("http", "https") and bool(found.host) and not (found.user or found.password or found.query)

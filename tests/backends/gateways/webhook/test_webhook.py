"""What a webhook layer makes of a server's answers, the good and the bad."""

import json
import socket
import time
from collections.abc import AsyncIterator
from types import SimpleNamespace

import pytest
from aiohttp import web
from attrs import define, field

from bluegreen.backends.gateways import webhook as module
from bluegreen.backends.gateways.webhook import Webhook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, RouterState, Slot, Target
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, SpecError
from bluegreen.testing.conformance.calls import must_fail_cleanly
from tests.backends.gateways.webhook.server import SECRET, SHOP, edge, served, webhook
from tests.support.manual import documented

A, B = RevisionId("aaaa"), RevisionId("bbbb")
STATE: dict[str, JSON] = {"active": "aaaa", "version": "1", "prepared": {"aaaa": ["10.0.0.2:80", "10.0.0.1:80"]}}
REF = {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "signature"}}}


@define
class Told:
    """A server that answers as it is told: to each GET and POST the next in line, and the last again and again."""

    port: int = 0
    looks: list[JSON | bytes] = field(factory=lambda: [STATE])
    status: int = 200
    writes: list[JSON] = field(factory=list[JSON])
    headers: dict[str, str] = field(factory=dict[str, str])

    async def read(self, _request: web.Request) -> web.Response:
        """The next state."""
        state = self.looks.pop(0) if len(self.looks) > 1 else self.looks[0]
        body = state if isinstance(state, bytes) else json.dumps(state).encode()
        return web.Response(body=body, status=self.status if self.status != 202 else 200, headers=self.headers)

    async def write(self, request: web.Request) -> web.Response:
        """The status, with some words."""
        self.writes.append(await request.json())
        return web.json_response({"error": "the moon is full"}, status=self.status, headers=self.headers)


@pytest.fixture
async def told() -> AsyncIterator[Told]:
    """A server, on loopback."""
    made, app = Told(), web.Application()
    app.add_routes([web.get("/shop", made.read), web.post("/shop", made.write)])
    async with served(app) as made.port:
        yield made


@pytest.fixture
async def router(told: Told) -> AsyncIterator[Webhook]:
    """The adapter before it."""
    made = webhook(told.port)
    yield made
    await made.close()


def test_the_options_in_the_manual_are_right() -> None:
    for options in documented("webhook"):
        assert Webhook(RouterContext("edge", SHOP, options)).name == "edge"


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (
            {},
            [
                "url: required field is missing: expected the http",
                "secret: required field is missing: expected a reference",
            ],
        ),
        ({"url": "https://edge/shop", "secret": REF, "secrets": 1}, ["secrets: unknown field (did you mean secret?)"]),
        ({"url": "ftp://edge/shop", "secret": "sesame"}, ["url: ", "secret: "]),
        ({"url": "https://ann:sesame@edge/shop", "secret": REF}, ["url: "]),
        ({"url": "https://edge/shop?key=sesame", "secret": REF}, ["url: "]),
        ({"url": "https://[edge", "secret": {**REF, "value": "sesame"}}, ["url: ", "secret: "]),
    ],
)
def test_all_that_is_wrong_with_the_options_is_told_at_once(options: dict[str, JSON], said: list[str]) -> None:
    with pytest.raises(SpecError) as caught:
        Webhook(RouterContext("edge", SHOP, options))
    found = [str(one) for one in caught.value.problems]
    assert [one[: len(wanted)] for one, wanted in zip(found, said, strict=True)] == said
    assert "sesame" not in str(caught.value)


async def test_a_look_says_what_the_server_says(told: Told, router: Webhook) -> None:
    told.looks = [
        {**STATE, "preview": None, "converged": False, "drained": False, "note": "two\nlines"},
        {**STATE, "active": "legacy pool"},
        {"active": "aaaa", "version": "2"},
    ]
    prepared = frozenset({Target(A, ("10.0.0.1:80", "10.0.0.2:80"))})
    assert await router.observe() == RouterState(
        A, "1", NOTHING, converged=False, prepared=prepared, drained=False, note="two lines"
    )
    assert await router.observe() == RouterState(Foreign("legacy pool"), "1", prepared=prepared)
    assert await router.observe() == RouterState(A, "2")


@pytest.mark.parametrize(
    "answer",
    [
        b"<html>",
        b"\xff",
        b"[" * 100_000,
        b"x" * (2**20 + 1),
        [],
        {},
        {**STATE, "version": 1},
        {**STATE, "version": ""},
        {**STATE, "version": "1" * 201},
        {**STATE, "active": 7},
        {"version": "1"},
        {**STATE, "preview": ["aaaa"]},
        {**STATE, "prepared": ["aaaa"]},
        {**STATE, "prepared": {"aaaa": "10.0.0.1:80"}},
        {**STATE, "converged": "yes"},
        {**STATE, "note": 7},
    ],
    ids=str,
)
async def test_an_answer_that_is_none_is_an_error_in_words(told: Told, router: Webhook, answer: JSON | bytes) -> None:
    told.looks = [answer]
    error = await must_fail_cleanly(router.observe(), "observe", SECRET)
    assert str(error).startswith(f"127.0.0.1:{told.port} ")
    assert not error.permanent


@pytest.mark.parametrize(
    ("status", "kind"),
    [
        (409, Conflict),
        (412, Conflict),
        (404, BackendError),
        (429, BackendError),
        (500, BackendError),
        (400, PermanentBackendError),
        (401, PermanentBackendError),
        (307, PermanentBackendError),
    ],
)
async def test_a_refused_write_says_who_refused_it_and_why(
    told: Told, router: Webhook, status: int, kind: type[BackendError]
) -> None:
    told.status, told.headers = status, {"Location": "/shop"}
    error = await must_fail_cleanly(router.point(Slot.ACTIVE, B, if_version="1"), "point", SECRET)
    assert type(error) is kind
    assert str(error).startswith(f"127.0.0.1:{told.port} returned HTTP {status}: the moon is full")
    assert told.writes == [
        {"rollout": "shop", "namespace": "default", "point": "active", "revision": "bbbb", "version": "1"}
    ]


async def test_no_release_waits_for_a_server_that_cannot_show_nothing(told: Told, router: Webhook) -> None:
    told.status = 422
    with pytest.raises(BackendError, match="the moon is full") as refused:
        await router.point(Slot.PREVIEW, NOTHING, if_version="1")
    assert not refused.value.permanent


async def test_what_was_accepted_is_done_once_it_shows(
    told: Told, router: Webhook, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "POLL_S", 0.01)
    both = {**STATE, "prepared": {"aaaa": [], "bbbb": ["10.0.0.3:80"]}}
    told.status, told.looks = 202, [STATE, STATE, both]
    await router.prepare([Target(B, ("10.0.0.3:80",))])
    assert told.looks == [both]

    told.looks = [both, both, {**both, "active": "bbbb", "version": "2"}]
    await router.point(Slot.ACTIVE, B, if_version="1")
    with pytest.raises(Conflict, match="accepted the routing change, but then reported a different revision"):
        await router.point(Slot.ACTIVE, A, if_version="1")

    with monkeypatch.context() as short:
        short.setattr(module, "APPLY_TIMEOUT_S", 0.05)
        with pytest.raises(BackendError, match=r"accepted the routing change, but did not apply it within 0\.05 s"):
            await router.point(Slot.ACTIVE, A, if_version="2")

    told.looks = [{**both, "preview": "aaaa"}, {**both, "preview": None, "version": "3"}]
    await router.point(Slot.PREVIEW, NOTHING, if_version="1")
    assert told.writes[-1] == {
        "rollout": "shop",
        "namespace": "default",
        "point": "preview",
        "revision": None,
        "version": "1",
    }


async def test_a_server_that_says_nothing_is_waited_for_in_vain(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "REQUEST_S", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as silent:  # nobody accepts
        router = webhook(silent.getsockname()[1])
        error = await must_fail_cleanly(router.observe(), "observe", SECRET)
        await router.close()
    assert str(error).endswith("did not respond within 0.05 s")


async def test_a_request_that_another_secret_signed_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    there = edge()
    async with served(there.app()) as port:
        router = webhook(port)
        assert (await router.observe()).active == NOTHING
        there.secret = b"another"
        with pytest.raises(PermanentBackendError, match=r"returned HTTP 401 \(use the same secret in the router"):
            await router.observe()
        there.secret = SECRET.encode()
        ahead = SimpleNamespace(time=lambda: time.time() + 400)
        monkeypatch.setitem(type(there).signed.__globals__, "time", ahead)
        with pytest.raises(PermanentBackendError, match="check that their clocks agree"):
            await router.observe()
        await router.close()


async def test_without_a_place_for_secrets_nothing_is_sent() -> None:
    router = Webhook(RouterContext("edge", SHOP, {"url": "http://127.0.0.1:1/shop", "secret": REF}))
    with pytest.raises(
        PermanentBackendError, match=r"cannot read the secret edge .*: no source of secrets is configured"
    ):
        await router.observe()

"""Webhooks before a server that holds to the IETF's draft of `Idempotency-Key`, and before those that do not."""

import asyncio
import time
from typing import Any

import pytest
from aiohttp import web
from attrs import define, field

from bluegreen import Engine, Healthy, hooks
from bluegreen.backends import memory
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.hooks import LocalHooks, webhook
from tests.hooks.server import Answering, always, in_turn, serving
from tests.hooks.support import RELEASE, key, run
from tests.support.waiting import until
from tests.support.worlds import rollout

pytestmark = pytest.mark.real


def call(url: str, **more: Any) -> dict[str, Any]:
    """A webhook."""
    return {"kind": "webhook", "url": url, "release": RELEASE, **more}


@define
class Draft:
    """A server's memory: a step takes `takes_s`; meanwhile its key gets 409, and afterwards the step's own answer."""

    takes_s: float
    strict: bool = False
    ends: dict[str, float] = field(factory=dict[str, float])

    async def answer(self, request: web.Request, _number: int) -> web.StreamResponse:
        """As the draft says; `strict`: a key that is no quoted string is no key."""
        name = request.headers["Idempotency-Key"]
        if self.strict and not (name[0] == name[-1] == '"'):
            return web.json_response({"title": "Idempotency-Key is no string"}, status=400)
        if name not in self.ends:
            self.ends[name] = time.monotonic() + self.takes_s
            await asyncio.sleep(self.takes_s)
        return web.Response(status=409 if time.monotonic() < self.ends[name] else 201)


@pytest.fixture(autouse=True)
def _quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(webhook, "AGAIN_S", 0.05)


@pytest.fixture
def _impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Only for steps that are to outlast a request: on a busy machine any answer may take longer than this."""
    monkeypatch.setattr(webhook, "REQUEST_S", 0.2)


@pytest.mark.search
@pytest.mark.usefixtures("_impatient")
@pytest.mark.parametrize("strict", [False, True])
async def test_a_step_that_takes_longer_than_a_request_succeeds(steps: LocalHooks, strict: bool) -> None:
    draft = Draft(0.5, strict)
    async with serving(draft.answer) as server:
        declared = rollout(
            hooks=(Hook("tell", HookPoint.BEFORE_PREVIEW, "webhook", {"url": server.url}),),
            settle_seconds=0,
            drain_min_seconds=0,
        )
        async with Engine(declared, memory.backend_for(memory.World(declared), hooks=steps)) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
    assert len(draft.ends) == 1


@pytest.mark.usefixtures("_impatient")
async def test_another_engine_waits_for_the_step_of_one_that_is_gone() -> None:
    draft = Draft(0.8)
    async with serving(draft.answer) as server:
        declared = rollout(
            hooks=(Hook("tell", HookPoint.BEFORE_PREVIEW, "webhook", {"url": server.url}),),
            settle_seconds=0,
            drain_min_seconds=0,
        )
        world = memory.World(declared)
        async with hooks.connect("/nowhere") as steps, Engine(declared, memory.backend_for(world, hooks=steps)):
            await until(lambda: draft.ends, every_s=0.01)
        async with (
            hooks.connect("/nowhere") as steps,
            Engine(declared, memory.backend_for(world, hooks=steps)) as engine,
        ):
            await engine.wait_for(Healthy, timeout_s=60)
    assert len(draft.ends) == 1


async def test_a_step_that_was_begun_before_a_crash_is_waited_for(steps: LocalHooks) -> None:
    async with serving(in_turn(web.Response(status=409), web.Response(status=409), web.Response(status=200))) as server:
        assert (await run(steps, call(server.url, resumed=True))).value == {"status": 200}
    assert list(server.happened.values()) == [3]


async def test_an_accepted_step_that_is_asked_for_again_may_still_be_processed(steps: LocalHooks) -> None:
    answers = [web.Response(status=status) for status in (202, 409, 200)]
    async with serving(in_turn(*answers)) as server:
        assert (await run(steps, call(server.url))).value == {"status": 200}


async def test_a_conflict_at_the_first_request_that_arrives_is_final(steps: LocalHooks) -> None:
    assert (await run(steps, call("http://127.0.0.1:1"))).retry  # nobody listens there
    async with serving(always(409)) as server:
        ended = await run(steps, call(server.url), key(number=1))
    assert (len(server.asked), ended.retry, "returned HTTP 409" in ended.error) == (1, False, True)


async def test_a_key_that_was_used_for_another_body_needs_another_attempt(steps: LocalHooks) -> None:
    async with serving(always(422)) as server:
        first = await run(steps, call(server.url))
        again = await run(steps, call(server.url, body={"n": 2}, resumed=True), key(number=1))
    assert (first.retry, again.retry) == (False, False)
    assert "a new Idempotency-Key" not in first.error
    assert "retry the release to get a new Idempotency-Key" in again.error


async def test_what_is_sent_is_the_same_after_an_upgrade(steps: LocalHooks) -> None:
    """Servers compare keys, and bodies too. These are what version 0.1.0 sends."""
    raw = list[bytes]()

    async def answer(request: web.Request, _number: int) -> web.StreamResponse:
        raw.append(await request.read())
        return web.Response()

    async with serving(answer) as server:
        await run(steps, call(server.url, body={"channel": "#ops"}))
    assert list(server.happened) == ["d56a984753818c1c900419c5caccd3d7"]
    told = b'"revision": "bbb", "stable": "aaa", "attempt": 2, "hook": "beforePreview/migrate", "channel": "#ops"'
    assert raw == [b'{"rollout": "shop", "namespace": "default", ' + told + b"}"]


@pytest.mark.parametrize(
    ("answer", "asked"),
    [(always(400), 1), (always(400, Link="<https://docs.example/idempotency>; rel=describedby"), 2)],
)
async def test_only_who_refuses_the_key_itself_is_sent_another_form(
    steps: LocalHooks, answer: Answering, asked: int
) -> None:
    async with serving(answer) as server:
        ended = await run(steps, call(server.url))
    assert "returned HTTP 400" in ended.error
    names = [one.headers["Idempotency-Key"] for one in server.asked]
    assert names == [names[0], f'"{names[0]}"'][:asked]


async def test_a_key_that_was_taken_once_keeps_its_form(steps: LocalHooks) -> None:
    """What is said of it later is the step's own end, told again: another form would begin another step."""
    failed = web.json_response({"title": "the request with this Idempotency-Key failed"}, status=400)
    async with serving(in_turn(web.Response(status=503), failed)) as server:
        assert (await run(steps, call(server.url))).retry
        ended = await run(steps, call(server.url), key(number=1))
    assert ("returned HTTP 400" in ended.error, list(server.happened.values())) == (True, [2])


@pytest.mark.parametrize("status", [429, 503])
async def test_a_server_that_wants_to_be_left_alone_is(status: int) -> None:
    busy = web.Response(status=status, headers={"Retry-After": "1"})
    answers, came = in_turn(busy, web.Response()), list[float]()

    async def answer(request: web.Request, number: int) -> web.StreamResponse:
        came.append(time.monotonic())  # by the server's clock: whoever polls may hear of the first answer late
        return await answers(request, number)

    async with serving(answer) as server, hooks.connect("/nowhere") as steps:
        assert (await run(steps, call(server.url))).retry
        assert (await run(steps, call(server.url), key(number=1))).error == ""
    assert came[1] - came[0] > 0.9

"""The transport, before servers that answer as a real one cannot be made to, and before a real one."""

import asyncio
import json
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from bluegreen.backends.kubernetes.client.api import Api, RateLimiter, connect
from bluegreen.backends.kubernetes.client.errors import (
    AlreadyExists,
    Forbidden,
    Gone,
    NotFound,
    NotInstalled,
    OverQuota,
    Refused,
    Unauthorized,
)
from bluegreen.backends.kubernetes.client.kinds import POD, REPLICA_SET, SERVICE
from bluegreen.backends.kubernetes.client.responses import read_list
from bluegreen.errors import BackendError, Conflict
from bluegreen.testing import virtual_time
from tests.backends.kubernetes.fault_proxy import write_kubeconfig
from tests.hooks.server import Answering, Server, serving

pytestmark = pytest.mark.real


@asynccontextmanager
async def answered(folder: Path, answering: Answering) -> AsyncGenerator[tuple[Api, Server]]:
    """A connection to a server that answers so."""
    async with serving(answering) as server:
        write_kubeconfig(folder / "config", server.url, {})
        async with connect(kubeconfig=str(folder / "config")) as api:
            yield api, server


def pods(first: int, last: int, version: str = "7", rest: str = "") -> dict[str, Any]:
    """One page of a list."""
    items = [{"metadata": {"name": f"pod-{number}"}, "spec": {"size": "x" * 400}} for number in range(first, last)]
    return {
        "apiVersion": "v1",
        "items": items,
        "kind": "PodList",
        "metadata": {"resourceVersion": version, "continue": rest},
    }


async def test_a_long_list_comes_in_parts_and_anew_when_the_rest_is_too_old(tmp_path: Path) -> None:
    async def answer(request: web.Request, number: int) -> web.StreamResponse:
        if number == 1:
            return web.json_response(pods(0, 2, rest="more"))
        if number == 2:
            return web.json_response(pods(2, 4, rest="even more"))
        if request.query.get("continue"):
            return web.json_response({"message": "the provided continue parameter is too old"}, status=410)
        return web.json_response(pods(1, 6, version="9"))

    async with answered(tmp_path, answer) as (api, server):
        found, version = await api.list(POD, "default", labels="app=shop", keep=lambda one: one["metadata"])
    assert [one["name"] for one in found] == [f"pod-{number}" for number in range(1, 6)]
    assert version == "9"
    assert all(f"continue={page}" in one.path for page, one in zip(("more", "even"), server.asked[1:3], strict=True))
    assert all("labelSelector=app%3Dshop" in one.path for one in server.asked)


async def test_a_big_list_holds_up_nobody(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.backends.kubernetes.client.responses.SLICE_S", -1)  # each object takes too long
    text, turns = json.dumps(pods(0, 20_000), indent=1), 0

    async def tick() -> None:
        nonlocal turns
        while True:
            await asyncio.sleep(0)
            turns += 1

    ticking = asyncio.create_task(tick())
    found, meta = await read_list(text, lambda one: one)
    ticking.cancel()
    assert (len(found), meta["resourceVersion"]) == (20_000, "7")
    assert turns >= 20_000


RBAC = 'replicasets.apps is forbidden: User "ci" cannot list resource "replicasets" in API group "apps"'
LACKS = 'lacks {"apiGroups": ["apps"], "resources": ["replicasets"], "verbs": ["list"]}; bluegreen rbac prints'


@pytest.mark.parametrize(
    ("status", "said", "kind", "shown"),
    [
        (401, "Unauthorized", Unauthorized, "log in again"),
        (403, RBAC, Forbidden, LACKS),
        (403, 'User "system:anonymous" cannot list', Unauthorized, "no credentials were sent"),
        (403, "exceeded quota: small, used: pods=4, limited: pods=4", OverQuota, "used: pods=4, limited: pods=4"),
        (403, 'violates PodSecurity "restricted"', Refused, 'violates PodSecurity "restricted" (a cluster policy'),
        (403, "because it is being terminated", Refused, "the namespace is being deleted"),
        (404, 'services "x" not found', NotFound, 'services "x" not found'),
        (404, "404 page not found", NotInstalled, "install it"),
        (409, "the object has been modified", Conflict, "has been modified"),
        (409, 'services "x" already exists', AlreadyExists, "already exists"),
        (410, "too old resource version", Gone, "too old"),
        (422, "spec.replicas: Invalid value: -1", Refused, "spec.replicas: Invalid value: -1 (correct the manifest"),
        (500, "etcdserver: request timed out", BackendError, "etcdserver: request timed out"),
    ],
)
async def test_a_refusal_names_what_was_asked_and_the_remedy(
    status: int, said: str, kind: type[BackendError], shown: str, tmp_path: Path
) -> None:
    async def answer(request: web.Request, _number: int) -> web.StreamResponse:
        if request.path == "/readyz":
            return web.Response(text="ok")
        plain = said.startswith("404 ")
        return web.Response(status=status, text=said if plain else json.dumps({"kind": "Status", "message": said}))

    async with answered(tmp_path, answer) as (api, _):
        with pytest.raises(BackendError) as refused:
            await api.list(REPLICA_SET, "shop")
    assert type(refused.value) is kind
    assert str(refused.value).startswith("list replicasets of namespace shop: ")
    assert shown in str(refused.value)


async def test_what_is_no_answer_is_told_in_words(tmp_path: Path) -> None:
    async def answer(request: web.Request, _number: int) -> web.StreamResponse:
        match request.path.rpartition("/")[2]:
            case "cut":
                assert request.transport
                request.transport.close()
            case "half":
                reply = web.StreamResponse(headers={"Content-Length": "100"})
                await reply.prepare(request)
                await reply.write(b'{"metadata": ')
                assert request.transport
                request.transport.close()
                return reply
            case "slow":
                await asyncio.sleep(10)
            case _:
                pass
        return web.Response(text="<html>log in</html>", content_type="text/html")

    async with answered(tmp_path, answer) as (api, server):
        for name, said in (
            ("cut", "closed the connection before the response was complete"),
            ("half", "closed the connection before the response was complete"),
            ("html", "sent a response that is not Kubernetes API JSON"),
        ):
            with pytest.raises(BackendError) as failed:
                await api.get(SERVICE, "shop", name)
            assert str(failed.value) == f"get Service shop/{name}: 127.0.0.1:{server.port} {said}"
        slow = asyncio.create_task(api.get(SERVICE, "shop", "slow"))
        await asyncio.sleep(0.05)
        slow.cancel()
        with pytest.raises(asyncio.CancelledError):
            await slow
    write_kubeconfig(tmp_path / "config", "http://127.0.0.1:1", {})
    async with connect(kubeconfig=str(tmp_path / "config")) as api:
        with pytest.raises(BackendError, match=r"127\.0\.0\.1:1 cannot be reached: Connection refused"):
            await api.get(SERVICE, "shop", "x")


def test_calls_beyond_the_burst_come_at_the_rate_and_in_order() -> None:
    async def scene() -> None:
        limit, loop = RateLimiter(100, 3), asyncio.get_running_loop()
        began, turns = loop.time(), list[int]()

        async def turn(number: int) -> None:
            await limit.acquire()
            turns.append(number)

        tasks = [asyncio.create_task(turn(number)) for number in range(13)]
        await asyncio.sleep(0)
        assert turns == [0, 1, 2]
        tasks[12].cancel()
        await asyncio.wait(tasks)
        assert turns == list(range(12))
        assert 0.08 < loop.time() - began < 20

    virtual_time.run(scene())

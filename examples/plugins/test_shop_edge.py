"""Runs the conformance suite on the router. The stage reads, edits and disconnects the gateway without the router."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from shop_edge import GATEWAY, Edge

from bluegreen import RevisionId, Target
from bluegreen.testing.conformance import router

HOST = "shop.example.com"
TARGETS = (Target(RevisionId("a")), Target(RevisionId("b")), Target(RevisionId("c")))


async def point_elsewhere(slot, revision):
    route = await GATEWAY.get(HOST)
    await GATEWAY.put(HOST, {**route, "revision": revision}, route["version"])


async def answers(slot):
    return GATEWAY.routes[HOST]["revision"]  # With a real gateway, send requests here and in `requests`.


async def requests():
    shop = GATEWAY.routes[HOST]
    others = {host: dict(route) for host, route in GATEWAY.routes.items() if host != HOST}
    return {"shop": (shop["revision"], shop.get("login")), "other hosts": (None, others)}


@asynccontextmanager
async def cut():
    GATEWAY.reachable = False
    try:
        yield
    finally:
        GATEWAY.reachable = True


@asynccontextmanager
async def fresh_gateway():
    GATEWAY.routes = {
        HOST: {"revision": "old", "version": 1, "login": "required"},
        "blog.example.com": {"revision": "blog", "version": 1},
    }
    edge = Edge("edge", HOST)
    yield router.RouterStage(
        edge, another=Edge("edge", HOST), point_elsewhere=point_elsewhere, answers=answers, requests=requests, cut=cut
    )
    assert (await edge.observe()).drained, "no request is in flight"


@pytest.mark.parametrize("rule", router.RULES)
def test_conformance(rule: str) -> None:
    asyncio.run(router.check(rule, router.RouterCase(fresh_gateway, TARGETS, unknown_version="999999")))

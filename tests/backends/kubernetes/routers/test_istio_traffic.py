"""Live traffic through a real Envoy, while the real istiod tells it what the router has written."""

import asyncio
from functools import partial

import pytest
from aiohttp import ClientSession

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.probed import Probed
from bluegreen.core.snapshot import NOTHING, Nothing, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Router
from tests.backends.kubernetes import server, shop
from tests.backends.kubernetes.load import load, until_copied
from tests.backends.kubernetes.virtual_services import SETTLE_S, SUBSETS, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B = (RevisionId(letter * 10) for letter in "ab")


@pytest.fixture
def front(cluster: Cluster, api: Api, namespace: str, mesh: Mesh) -> Shop:
    """A shop that is not open yet."""
    return Shop(cluster, api, namespace, mesh)


async def point(router: Router, slot: Slot, revision: RevisionId | Nothing) -> None:
    """Leads a slot to the revision."""
    await router.point(slot, revision, if_version=(await router.observe()).version)


async def converged(router: Probed) -> None:
    """Waits until new connections were seen to be answered by what the active slot shows."""
    async with asyncio.timeout(60):
        while not (await router.observe()).converged:
            await router.changed()


async def test_no_request_fails_while_subsets_come_take_over_and_go(front: Shop, caches: Informers) -> None:
    await front.open()
    await asyncio.gather(*(shop.run(front.api, front.namespace, one, 2) for one in (A, B)))
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, SETTLE_S))  # Envoy's time for a new subset
    probed = Probed(router, front.url)
    await router.prepare([Target(A)])
    await point(router, Slot.ACTIVE, A)
    async with load(front.url) as traffic:
        for revision in (B, A) * 5:
            await router.prepare([Target(A), Target(B)])
            await point(router, Slot.ACTIVE, revision)
            await until(partial(traffic.reaches, revision))
            await router.prepare([Target(revision)])
        await router.prepare([Target(A), Target(B)])
        await point(probed, Slot.ACTIVE, B)
        await converged(probed)
        assert await traffic.new.after() == {B}
    assert traffic.failed == []


AUDIT = {"destination": {"host": "audit"}, "percentage": {"value": 1}}


@pytest.mark.parametrize("others", [[], [AUDIT]])
async def test_live_requests_are_mirrored_to_the_preview_until_it_is_live_itself(
    front: Shop, caches: Informers, monkeypatch: pytest.MonkeyPatch, others: list[object]
) -> None:
    servers: dict[str, server.Server] = {}
    make = server.Server
    monkeypatch.setattr(server, "Server", lambda name: servers.setdefault(name, make(name)))
    await front.open({"name": "primary", "route": to("shop-all"), **({"mirrors": others} if others else {})})
    layer = front.layer(SUBSETS, virtualService={"name": "shop"}, mirror={"percentage": 100})
    router = IstioRouter(front.api, caches, layer)
    async with shop.answering(front.api, front.namespace, A, B), ClientSession() as http:
        await router.prepare([Target(A), Target(B)])
        await point(router, Slot.ACTIVE, A)
        await point(router, Slot.PREVIEW, B)
        assert (await router.observe()).preview == B
        await until_copied(front.url, servers[B], B)
        async with asyncio.timeout(60):
            in_a_row = 0
            while in_a_row < 20:  # the route led to both, so one answer says nothing
                async with http.get(front.url) as reply:  # or, for a moment more, to nothing
                    in_a_row = in_a_row + 1 if reply.headers.get("X-Revision") == A else 0
            before = servers[B].requests
            while servers[B].requests == before:
                async with http.get(front.url) as reply:
                    assert reply.headers["X-Revision"] == A
    await point(router, Slot.ACTIVE, B)
    route = (await front.read())["spec"]["http"][0]
    led = {"host": "shop-all", "subset": B}
    single = route.get("mirror"), route.get("mirrorPercentage")
    if others:
        assert route["mirrors"] == [*others, {"destination": led, "percentage": {"value": 0}}]
    assert single == ((None, None) if others else (led, {"value": 0}))
    assert (await router.observe()).preview == B


async def test_a_preview_that_shows_nothing_is_answered_by_nobody_and_live_traffic_goes_on(
    front: Shop, caches: Informers
) -> None:
    await front.open()
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, SETTLE_S))
    async with shop.answering(front.api, front.namespace, A, B):
        await router.prepare([Target(A), Target(B)])
        await point(router, Slot.ACTIVE, A)
        # The initial routes reach both revisions, so an answer from B alone does not show that Envoy has the new ones.
        assert await front.answers(Slot.PREVIEW, A) == A
        await point(router, Slot.PREVIEW, NOTHING)
        assert await front.answers(Slot.PREVIEW, NOTHING) is None
        await point(router, Slot.PREVIEW, B)
        assert await front.answers(Slot.PREVIEW, B) == B
        async with load(front.url) as traffic:
            await point(router, Slot.PREVIEW, NOTHING)
            assert await front.answers(Slot.PREVIEW, NOTHING) is None
            state = await router.observe()
            assert await traffic.new.after() == {A}
        assert (state.active, state.preview, traffic.failed) == (A, NOTHING, [])


async def test_the_routes_of_a_delegate_are_switched(front: Shop, caches: Informers) -> None:
    await front.open({"name": "pages", "delegate": {"name": "shop-pages"}})
    delegate = {"metadata": {"name": "shop-pages"}, "spec": {"http": [{"route": to("shop-all")}]}}
    front.apply(delegate)
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, virtualService={"name": "shop-pages"}))
    async with shop.answering(front.api, front.namespace, A, B):
        await router.prepare([Target(A), Target(B)])
        for revision in (B, A):
            await point(router, Slot.ACTIVE, revision)
            assert await front.answers(Slot.ACTIVE, revision) == revision


async def test_while_istiod_is_down_a_layer_does_not_count_as_switched(
    front: Shop, caches: Informers, mesh: Mesh
) -> None:
    await front.open()
    router = Probed(IstioRouter(front.api, caches, front.layer(SUBSETS, 0.5)), front.url)
    async with shop.answering(front.api, front.namespace, A, B):
        await router.prepare([Target(A), Target(B)])
        await point(router, Slot.ACTIVE, A)
        await converged(router)
        mesh.kill_istiod()
        try:
            await point(router, Slot.ACTIVE, B)
            await asyncio.sleep(0.2)  # it was probed just now
            state = await router.observe()
        finally:
            await mesh.start_istiod()
        assert (state.active, state.converged) == (B, False)
        assert f"was answered by revision {A}, expected revision {B}" in state.note
        await converged(router)


async def test_a_destination_rule_that_a_newer_one_hides_is_not_used(front: Shop, caches: Informers) -> None:
    await front.open()
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, 0.5))
    rule = {"metadata": {"name": "tls"}, "spec": {"host": "shop-all", "exportTo": ["*"]}}
    await front.api.create(DESTINATION_RULE, front.namespace, rule)  # of the same second, maybe, and a later name
    with pytest.raises(PermanentBackendError, match=r"newer .* the same host but a different exportTo: tls"):
        await router.prepare([Target(A)])
    await front.api.patch(DESTINATION_RULE, front.namespace, "shop", {"spec": {"exportTo": ["*"]}})
    async with shop.answering(front.api, front.namespace, A):
        await router.prepare([Target(A)])
        await point(router, Slot.ACTIVE, A)
        assert await front.answers(Slot.ACTIVE, A) == A

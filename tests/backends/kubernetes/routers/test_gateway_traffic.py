"""Live traffic through the real Traefik, while the router `gatewayApi` writes what Traefik reads."""

from functools import partial

import pytest
from attrs import evolve

from bluegreen import Degraded, Engine, Healthy, Paused
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GRPC_ROUTE, HTTP_ROUTE
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Nothing, Slot, Target
from bluegreen.core.spec import BlueGreen, ProbeSpec, RevisionId, Rollout, RolloutPolicy, RouterSpec
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Router
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import PREVIEW, RoutedShop, followed
from tests.backends.kubernetes.load import load
from tests.cluster.traefik import GATEWAY, Traefik
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B, C = (RevisionId(letter * 10) for letter in "abc")
POOLS = {"pools": ["shop-x", "shop-y", "shop-z"]}


@pytest.fixture
def front(api: Api, namespace: str, traefik: Traefik) -> RoutedShop:
    """A shop that is not open yet."""
    return RoutedShop(api, namespace, traefik)


async def point(router: Router, slot: Slot, revision: RevisionId | Nothing) -> None:
    """Leads a slot to the revision."""
    await router.point(slot, revision, if_version=(await router.observe()).version)


async def test_no_request_fails_over_twenty_switches(front: RoutedShop, caches: Informers) -> None:
    await front.open()
    router = GatewayApiRouter(front.api, caches, front.layer())

    async def prepare(*revisions: RevisionId) -> None:
        """The layer has no settleSeconds, in which a new Service would get its addresses."""
        await router.prepare([Target(one) for one in revisions])
        await shop.with_addresses(front.api, front.namespace, *(f"shop-all-{one}" for one in revisions))

    async with shop.answering(front.api, front.namespace, A, B):
        await prepare(A)
        await point(router, Slot.ACTIVE, A)
        assert await front.answers(Slot.ACTIVE, A) == A
        async with load(front.url, per_s=50) as traffic:
            for number, revision in enumerate((B, A) * 10):
                if number < 4:
                    await prepare(A, B)
                await point(router, Slot.ACTIVE, revision)
                await until(partial(followed, traffic, revision))
                if number < 3:  # the other revision has no Service any more
                    await router.prepare([Target(revision)])
            assert await traffic.kept.after() == {A}
    answered = len(traffic.kept.answers), len(traffic.new.answers)
    print(f"kept and new connections: {answered} requests, {len(traffic.failed)} failed")  # noqa: T201
    assert traffic.failed == []


async def test_services_that_take_turns_are_led_to_one_revision_after_the_other(
    front: RoutedShop, caches: Informers
) -> None:
    await front.expose(*POOLS["pools"])
    await front.api.create(HTTP_ROUTE, front.namespace, front.route("shop-x"))
    router = GatewayApiRouter(front.api, caches, front.layer(reached_by=POOLS))
    async with shop.answering(front.api, front.namespace, A, B, C):
        for revision, kept in ((A, ()), (B, (A,)), (C, (B,)), (A, (C,))):
            targets = {Target(one) for one in (revision, *kept)}
            await router.prepare(targets)
            assert (await router.observe()).prepared == targets
            await point(router, Slot.ACTIVE, revision)
            assert await front.answers(Slot.ACTIVE, revision) == revision
        await router.prepare([Target(A)])
        await point(router, Slot.PREVIEW, NOTHING)
        assert await front.answers(Slot.PREVIEW, NOTHING) is None
    rule = (await front.read())["spec"]["rules"][1]
    assert {one["name"] for one in rule["backendRefs"]} == set(POOLS["pools"]), "the gateway keeps them all warm"


async def test_a_gateway_that_cannot_copy_requests_is_never_told_to(front: RoutedShop, caches: Informers) -> None:
    """Traefik accepts such a rule, and answers live requests 500."""
    await front.open()
    layer = front.layer(httpRoute={"name": "shop"}, mirror={"percentage": 100})
    router = GatewayApiRouter(front.api, caches, layer)
    before = await front.read()
    with pytest.raises(PermanentBackendError, match="GatewayClass traefik does not list the feature"):
        await router.prepare([Target(A), Target(B)])
    assert (await front.read())["spec"] == before["spec"]


async def test_what_others_write_in_the_route_is_seen_and_left_alone(front: RoutedShop, caches: Informers) -> None:
    await front.open()
    router = GatewayApiRouter(front.api, caches, front.layer())
    assert (await router.observe()).active == EVERYTHING
    header = {"type": "ResponseHeaderModifier", "responseHeaderModifier": {"add": [{"name": "x-a", "value": "b"}]}}
    old = {
        "matches": [{"path": {"type": "PathPrefix", "value": "/old"}}],
        "backendRefs": [{"name": "help", "port": 81}],
    }
    await front.edit(("/spec/rules/-", old), ("/spec/rules/1/filters", [header]))
    before = (await front.read())["spec"]["rules"]
    await router.prepare([Target(A)])
    await point(router, Slot.ACTIVE, A)
    after = (await front.read())["spec"]["rules"]
    assert after[2] == before[2]
    assert {**after[1], "backendRefs": 0} == {**before[1], "backendRefs": 0}

    async def misses_the_service_help() -> bool:
        state = await router.observe()
        assert not state.converged
        return "ResolvedRefs=False" in state.note  # Traefik may have yet to say anything of the route

    await until(misses_the_service_help)
    await front.edit(("/spec/rules/1/backendRefs", [{"name": "help", "port": 80}]))
    assert (await router.observe()).active == Foreign("Service help")
    await front.edit(("/spec/rules", before[:1]))
    with pytest.raises(PermanentBackendError, match="no rule is named primary"):
        await router.observe()


async def test_a_route_for_grpc_is_switched_in_the_same_way(front: RoutedShop, caches: Informers) -> None:
    await front.expose("shop-all")
    spec = {"parentRefs": [GATEWAY], "rules": [{"backendRefs": [{"name": "shop-all", "port": 80}]}]}
    await front.api.create(GRPC_ROUTE, front.namespace, {"metadata": {"name": "shop"}, "spec": spec})
    layer = front.layer()
    options = {"grpcRoute": {"name": "shop"}, "rootService": "shop-all", "settleSeconds": 0}
    router = GatewayApiRouter(front.api, caches, type(layer)(layer.name, layer.rollout, options))
    await router.prepare([Target(A)])
    await point(router, Slot.ACTIVE, A)

    async def converged() -> bool:
        state = await router.observe()
        return state.converged and state.active == A

    await until(converged)


@pytest.mark.nightly
async def test_a_release_goes_through_a_service_and_a_route_and_back(front: RoutedShop, caches: Informers) -> None:
    """By an engine, which probes both slots of the route before a gate may ask there."""
    await evolve(front, has_record=True).open()
    await shop.expose(front.api, front.namespace, "shop")
    await shop.expose(front.api, front.namespace, "shop-preview")
    edge = RouterSpec("gatewayApi", "edge", front.layer().options, ProbeSpec(front.url, preview_headers=PREVIEW))
    policy = RolloutPolicy((RouterSpec(), edge), settle_seconds=0.2, drain_min_seconds=0)
    names = BlueGreen("shop", "shop-preview", auto_promotion_enabled=False)
    rollout = Rollout("shop", names, shop.template(), namespace=front.namespace, policy=policy)
    newer = evolve(rollout, template=shop.template(image="shop:v2"))
    opened = kubernetes.Connection(front.api, caches)
    async with kubernetes.backend_for(rollout, opened) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        first = (await backend.routers[1].observe()).active
        async with load(front.url, per_s=50) as traffic:
            second = await engine.apply(newer)
            await engine.wait_for(Paused, timeout_s=100)
            assert await front.answers(Slot.PREVIEW, second) == second
            assert await traffic.new.after() == {first}
            await engine.promote(second, by="ann")
            await engine.wait_for(Healthy, timeout_s=100)
            assert await traffic.new.after() == {second}
            await engine.abort(second, by="ann")
            await until(partial(traffic.reaches, str(first)))
        assert traffic.failed == []


async def test_a_rule_added_during_a_release_holds_it_up_until_it_is_aborted(
    front: RoutedShop, caches: Informers
) -> None:
    await evolve(front, has_record=True).open()
    policy = RolloutPolicy((RouterSpec("gatewayApi", "edge", front.layer().options),), settle_seconds=0)
    strategy = BlueGreen("shop", "shop-preview", auto_promotion_enabled=False)
    rollout = Rollout("shop", strategy, shop.template(), namespace=front.namespace, policy=policy)
    opened = kubernetes.Connection(front.api, caches)
    async with kubernetes.backend_for(rollout, opened) as backend, Engine(rollout, backend) as engine:

        async def is_at(revision: object, *, converged: bool) -> bool:
            state = await backend.routers[0].observe()
            return (state.active, state.converged) == (revision, converged) and state.note.startswith("HTTPRoute")

        await engine.wait_for(Healthy, timeout_s=100)
        first = (await backend.routers[0].observe()).active
        second = await engine.apply(evolve(rollout, template=shop.template(image="shop:v2")))
        await engine.wait_for(Paused, timeout_s=100)
        matches = [{"path": {"value": f"/{front.namespace}/api"}}]
        await front.edit(("/spec/rules/-", {"matches": matches, "backendRefs": [{"name": "shop-all", "port": 80}]}))
        await engine.promote(second, by="ann")
        await until(partial(is_at, second, converged=False))
        await engine.abort(second, by="ann")
        await until(partial(is_at, first, converged=True))
        await engine.wait_for(Degraded, timeout_s=100)
        assert await front.answers(Slot.ACTIVE, first) == first

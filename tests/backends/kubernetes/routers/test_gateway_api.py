"""The router `gatewayApi` keeps every rule, before the real Traefik.

One rule has nothing to try: nobody can see from the cluster's API which requests are in flight.
"""

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from itertools import count

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.sample_requests import OTHER_RULES
from tests.cluster.traefik import Traefik
from tests.support.router_rules import cases

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B, C = (RevisionId(letter * 10) for letter in "abc")


@pytest.fixture
def front(api: Api, namespace: str, traefik: Traefik) -> RoutedShop:
    """A shop that is not open yet."""
    return RoutedShop(api, namespace, traefik)


@asynccontextmanager
async def a_case(front: RoutedShop, caches: Informers) -> AsyncGenerator[router.RouterCase]:
    """An HTTPRoute with a rule for each slot, before a pod of each revision."""

    number = count()  # each edit is another one

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        await front.open()

        async def elsewhere(slot: Slot, revision: RevisionId) -> None:
            index = 0 if slot is Slot.PREVIEW else 1
            there = (await front.read())["spec"]["rules"][index]["backendRefs"]
            idle = [{**one, "weight": 0} for one in there if one["name"] != f"shop-all-{revision}"]
            led = {"name": f"shop-all-{revision}", "port": 80, "weight": 1000 + next(number)}
            await front.edit((f"/spec/rules/{index}/backendRefs", [led, *idle]))

        async def answers(slot: Slot) -> RevisionId | None:
            state = await another.observe()
            return await front.answers(slot, state.active if slot is Slot.ACTIVE else state.preview)

        async with Informers(front.api) as others:
            trial = GatewayApiRouter(front.api, caches, front.layer())
            another = GatewayApiRouter(front.api, others, front.layer())
            yield router.RouterStage(trial, another, elsewhere, answers, front.cut)

    async with shop.answering(front.api, front.namespace, A, B, C):
        targets = Target(A, ("10.244.0.1:80",)), Target(B), Target(C)
        yield router.RouterCase(make, targets, shop.WITHIN_S, unknown_version="none.1")


@pytest.mark.nightly
@pytest.mark.parametrize("rule", cases(OTHER_RULES))
async def test_it_keeps_the_rule(rule: str, front: RoutedShop, caches: Informers) -> None:
    async with a_case(front, caches) as case:
        await router.check(rule, case)

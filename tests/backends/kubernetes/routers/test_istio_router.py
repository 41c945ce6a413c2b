"""The router `istio` keeps every rule, before the real istiod and a real Envoy."""

from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from typing import Any
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import VIRTUAL_SERVICE
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.backends.kubernetes.sample_requests import OTHER_RULES
from tests.backends.kubernetes.virtual_services import SERVICES, SUBSETS, Shop
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.support.router_rules import cases

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B, C = (RevisionId(letter * 10) for letter in "abc")


@pytest.fixture
def front(cluster: Cluster, api: Api, namespace: str, mesh: Mesh) -> Shop:
    """A shop that is not open yet."""
    return Shop(cluster, api, namespace, mesh)


@asynccontextmanager
async def a_case(front: Shop, caches: Informers, reached_by: Mapping[str, Any]) -> AsyncGenerator[router.RouterCase]:
    """A VirtualService with a route for each slot, before a pod of each revision."""
    api = front.api

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        await front.open()
        layer = front.layer(reached_by)

        async def elsewhere(slot: Slot, revision: RevisionId) -> None:
            index = 0 if slot is Slot.PREVIEW else 1
            led = (
                {"host": "shop-all", "subset": revision} if reached_by is SUBSETS else {"host": f"shop-all-{revision}"}
            )
            steps = [("/metadata/labels", {"edit": uuid4().hex}), (f"/spec/http/{index}/route/0/destination", led)]
            body = [{"op": "add", "path": path, "value": value} for path, value in steps]
            await api.patch(VIRTUAL_SERVICE, front.namespace, "shop", body)

        async def answers(slot: Slot) -> RevisionId | None:
            state = await another.observe()
            return await front.answers(slot, state.active if slot is Slot.ACTIVE else state.preview)

        @asynccontextmanager
        async def cut() -> AsyncGenerator[None]:
            with changed_access(api, server="https://127.0.0.1:1"):
                yield

        async with Informers(api) as others:
            trial, another = IstioRouter(api, caches, layer), IstioRouter(api, others, layer)
            yield router.RouterStage(trial, another, elsewhere, answers, cut)

    async with shop.answering(api, front.namespace, A, B, C):
        # Other layers of the rollout may need addresses; this one is given them too.
        targets = Target(A, ("10.244.0.1:80",)), Target(B), Target(C)
        yield router.RouterCase(make, targets, shop.WITHIN_S, unknown_version="1")


@pytest.mark.parametrize("rule", cases(OTHER_RULES))
async def test_subsets_keep_the_rule(rule: str, front: Shop, caches: Informers) -> None:
    async with a_case(front, caches, SUBSETS) as case:
        await router.check(rule, case)


@pytest.mark.nightly
@pytest.mark.parametrize("rule", [one for one in OTHER_RULES if "addressable" in one or "traffic" in one])
async def test_a_service_for_each_revision_keeps_the_rules_about_reaching_it(
    rule: str, front: Shop, caches: Informers
) -> None:
    async with a_case(front, caches, SERVICES) as case:
        await router.check(rule, case)

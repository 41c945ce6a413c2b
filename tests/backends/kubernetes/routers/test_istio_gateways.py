"""A new revision is refused if, and only if, the real gateway would not get its subset."""

import pytest
from aiohttp import ClientSession

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, ISTIO_GATEWAY, POD
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RolloutPolicy, RouterSpec
from bluegreen.errors import PermanentBackendError
from tests.backends.kubernetes import releases, shop
from tests.backends.kubernetes.releases import NEW, OLD, assert_only_rollback_works, promote
from tests.backends.kubernetes.test_rbac import allowed
from tests.backends.kubernetes.virtual_services import SERVICES, SUBSETS, Shop, to
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
PRIVATE = {"exportTo": ["."]}
INGRESS = {"istio": "ingressgateway"}


async def restrict(front, spec):
    await front.api.patch(DESTINATION_RULE, front.namespace, "shop", {"spec": spec})


async def create_gateway(front, selector):
    """Create the Gateway `own` in the application's namespace."""
    servers = [{"port": {"name": "http", "number": 80, "protocol": "HTTP"}, "hosts": [front.host]}]
    body = {"metadata": {"name": "own"}, "spec": {"selector": selector, "servers": servers}}
    await front.api.create(ISTIO_GATEWAY, front.namespace, body)


async def is_refused(router):
    try:
        await router.prepare([Target(OLD), Target(NEW)])
    except PermanentBackendError as error:
        return "DestinationRule shop" in str(error) and "rootService" in str(error)
    return False


@pytest.mark.sampled("exportTo")
@pytest.mark.parametrize(
    ("spec", "gateway"),
    [
        (PRIVATE, "istio-system/ingress"),
        ({"workloadSelector": {"matchLabels": INGRESS}}, "istio-system/ingress"),
        (PRIVATE, "own"),
    ],
    ids=["exportTo", "workloadSelector", "pods-elsewhere"],
)
async def test_a_subset_that_envoy_would_not_get_is_refused(cluster, api, namespace, mesh, caches, spec, gateway):
    async def is_unavailable():
        async with http.get(front.url) as reply:
            return reply.status == 503

    front = Shop(cluster, api, namespace, mesh)
    await create_gateway(front, INGRESS)
    await front.open(gateways=[gateway])
    await restrict(front, spec)
    router = IstioRouter(api, caches, front.layer(SUBSETS))
    async with shop.answering(api, namespace, OLD, NEW), ClientSession() as http:
        before = await front.read()
        assert await is_refused(router)
        assert (await front.read(), await front.answers(Slot.ACTIVE, OLD)) == (before, OLD)

        await restrict(front, {"exportTo": ["istio-system"], "workloadSelector": None})
        await promote(router)
        assert await front.answers(Slot.ACTIVE, NEW) == NEW

        await restrict(front, {"exportTo": None, **spec})
        await until(is_unavailable)

        await promote(IstioRouter(api, caches, front.layer(SERVICES)))
        await shop.with_addresses(api, namespace, f"shop-all-{NEW}")
        assert await front.answers(Slot.ACTIVE, NEW) == NEW


@pytest.fixture
async def front(cluster, api, namespace):
    await releases.create_replica_sets(api, namespace)
    return Shop(cluster, api, namespace)


async def test_a_rule_that_is_restricted_during_a_release_allows_only_the_rollback(front, caches):
    await front.open(gateways=["edge/public"])
    router = IstioRouter(front.api, caches, front.layer(SUBSETS))
    await promote(router)
    await restrict(front, PRIVATE)
    await assert_only_rollback_works(router, "edge/public")
    assert "edge/public" in (await router.observe())._warning


@pytest.mark.parametrize(
    ("gateways", "matched", "exported", "refused"),
    [
        (["edge/public"], [], ["."], True),
        (["public.edge.svc.cluster.local"], [], [".", "other"], True),
        (["edge/public"], [], ["edge"], False),
        (["edge/public"], [], ["*"], False),
        (["public", "./inner", "mesh"], [], ["."], False),
        (["edge/public", "mesh"], ["mesh"], ["."], False),
        (["edge/public", "mesh"], ["public.edge"], ["."], True),
    ],
)
async def test_unknown_pods_are_assumed_to_be_beside_their_gateway(front, caches, gateways, matched, exported, refused):
    await front.open({"match": [{"port": 80, "gateways": matched}], "route": to("shop-all")}, gateways=gateways)
    await restrict(front, {"exportTo": exported})
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, virtualService={"name": "shop"}))
    assert await is_refused(router) == refused


async def test_a_delegate_has_the_gateways_of_its_parent(front, caches):
    await front.open({"delegate": {"name": "pages"}}, gateways=["edge/public"])
    front.apply({"metadata": {"name": "pages"}, "spec": {"http": [{"route": to("shop-all")}]}})
    await restrict(front, PRIVATE)
    assert await is_refused(IstioRouter(front.api, caches, front.layer(SUBSETS, virtualService={"name": "pages"})))


@pytest.mark.parametrize(
    ("tier", "is_local", "refused"), [("edge", True, False), ("web", True, True), ("edge", False, True)]
)
async def test_a_role_can_check_a_gateway_in_its_namespace(front, caches, tmp_path, tier, is_local, refused):
    selector = {"gateway": front.namespace}
    metadata = {"name": "gateway", "labels": {**selector, "tier": "edge"}}
    spec = {"containers": [{"name": "envoy", "image": "envoy"}]}
    await front.api.create(POD, front.namespace, {"metadata": metadata, "spec": spec})
    await create_gateway(front, selector if is_local else INGRESS)
    await front.open(gateways=["own"])
    await restrict(front, {"workloadSelector": {"matchLabels": {"tier": tier}}})
    layer = front.layer(SUBSETS)
    rollout = shop.rollout(front.namespace, policy=RolloutPolicy((RouterSpec("istio", "mesh", layer.options),)))
    async with connect(kubeconfig=str(allowed(front.cluster, front.namespace, [rollout], tmp_path))) as api:
        assert await is_refused(IstioRouter(api, caches, layer)) == refused


async def test_gateway_pods_that_do_not_get_the_routes_need_no_subsets(front, mesh, caches):
    await create_gateway(front, INGRESS)
    await front.open(gateways=["own"], **PRIVATE)
    await restrict(front, PRIVATE)
    await promote(IstioRouter(front.api, caches, front.layer(SUBSETS)))

"""One promotion over three layers, under load: a Service by kube-proxy, a gateway in the cluster (Envoy by istiod, or
Traefik by an HTTPRoute), and one outside (HAProxy, or nginx)."""

import asyncio
from collections import Counter
from collections.abc import AsyncGenerator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

import pytest
from attrs import evolve, frozen

from bluegreen import Degraded, Engine, Healthy, Paused, RevisionId, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import BlueGreen, ProbeSpec, RolloutPolicy, RouterSpec
from bluegreen.ports import Backend
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.gateways.haproxy.gateway import BACKENDS, gateway
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import ROOT, RoutedShop
from tests.backends.kubernetes.load import Traffic, load
from tests.backends.kubernetes.virtual_services import Shop
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.cluster.traefik import Traefik
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
NEWER = shop.template("finish", image="shop:v2")
LATEST_S = 100.0
"""So long a busy machine may take for a release, or a layer to follow. When all is well nobody waits for it."""


@frozen
class Front:
    """A rollout on all three layers, and where each answers."""

    rollout: Rollout
    urls: Mapping[str, str]
    backend: Backend
    looking: Backend
    """Not the engine's own, which would believe that it has seen what somebody else looks at."""

    async def shows(self, revision: RevisionId) -> bool:
        """Live traffic is led to the revision on all layers, and they have converged."""
        states = [await router.observe() for router in self.looking.routers]
        return {state.active if state.converged else None for state in states} == {revision}


@asynccontextmanager
async def front(api: Api, caches: Informers, namespace: str, *layers: tuple[RouterSpec, str]) -> AsyncGenerator[Front]:
    """A shop that is not released yet, behind a Service and these layers, each with the URL at which it answers."""
    service = await shop.expose(api, namespace, "shop")
    await shop.expose(api, namespace, "shop-preview")
    whole = ((RouterSpec("service", "service"), service), *layers)
    rollout = Rollout(
        "shop",
        BlueGreen("shop", "shop-preview", scale_down_delay_seconds=300, abort_scale_down_delay_seconds=300),
        shop.template("finish"),
        namespace=namespace,
        replicas=2,
        policy=RolloutPolicy(tuple(evolve(one, probe=ProbeSpec(url)) for one, url in whole), drain_min_seconds=1),
    )
    opened = Connection(api, caches)
    async with kubernetes.backend_for(rollout, opened) as backend, kubernetes.backend_for(rollout, opened) as looking:
        yield Front(rollout, {one.name: url for one, url in whole}, backend, looking)


@asynccontextmanager
async def fronts(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, mesh: Mesh, folder: Path
) -> AsyncGenerator[Front]:
    """The same, behind Envoy and a HAProxy outside."""
    envoy = Shop(cluster, api, namespace, mesh, has_record=True)
    await envoy.open()
    istio = {"virtualService": {"name": "shop", "previewRoutes": ["preview"]}, "destinationRule": {"name": "shop"}}
    async with gateway(folder) as edge:
        haproxy = {"socket": edge.socket, "map": edge.map, "backends": list(BACKENDS)}
        layers = (
            (RouterSpec("istio", "mesh", istio), envoy.url),
            (RouterSpec("haproxy", "edge", haproxy), f"http://127.0.0.1:{edge.ports[Slot.ACTIVE]}/"),
        )
        async with front(api, caches, namespace, *layers) as place:
            yield place


async def released(engine: Engine, rollout: Rollout) -> RevisionId:
    """The revision, once it is live on all layers."""
    revision = await engine.apply(rollout)
    await engine.wait_for(Healthy, timeout_s=LATEST_S)
    return revision


async def under_load(stack: AsyncExitStack, place: Front) -> dict[str, Traffic]:
    """Steady requests on each layer, until the stack is closed."""
    loads = {name: load(url, per_s=200 / len(place.urls)) for name, url in place.urls.items()}
    return {name: await stack.enter_async_context(one) for name, one in loads.items()}


async def everywhere(place: Front, traffic: Mapping[str, Traffic], revision: RevisionId) -> None:
    """All layers have converged on the revision, and from then on no new connection is answered by another."""
    await until(lambda: place.shows(revision), within_s=LATEST_S)
    since = asyncio.get_running_loop().time()
    answered = {name: await own.new.after(since) for name, own in traffic.items()}
    assert answered == {name: {revision} for name in place.urls}


@pytest.mark.nightly
@pytest.mark.timeout(400)
async def test_three_layers_are_promoted_aborted_and_rolled_back_as_one_and_no_request_is_lost(
    cluster: Cluster, api: Api, caches: Informers, namespace: str, mesh: Mesh, tmp_path: Path
) -> None:
    async with AsyncExitStack() as stack:
        place = await stack.enter_async_context(fronts(cluster, api, caches, namespace, mesh, tmp_path))
        engine = await stack.enter_async_context(Engine(place.rollout, place.backend))
        first = await released(engine, place.rollout)
        traffic = await under_load(stack, place)
        second = await released(engine, evolve(place.rollout, template=NEWER))
        await everywhere(place, traffic, second)

        await engine.abort(second, by="ann", why="a drill")
        await everywhere(place, traffic, first)
        assert isinstance(await engine.wait_for(Degraded, timeout_s=100), Degraded)

        await engine.retry(second, by="ann")
        await engine.wait_for(Healthy, timeout_s=LATEST_S)
        await released(engine, place.rollout)
        await everywhere(place, traffic, first)
    assert {name: one.failed for name, one in traffic.items()} == {name: [] for name in place.urls}
    answers: Counter[str] = sum((Counter(one.body for one in own.new.answers) for own in traffic.values()), Counter())
    assert answers[first] > 100
    assert answers[second] > 100


@pytest.mark.nightly
@pytest.mark.timeout(400)
async def test_what_an_nginx_outside_refuses_is_undone_at_the_gateway_and_the_service(
    api: Api, caches: Informers, namespace: str, traefik: Traefik, tmp_path: Path
) -> None:
    routed = RoutedShop(api, namespace, traefik, has_record=True)
    await routed.open()
    route = {"httpRoute": {"name": "shop", "rules": ["primary"], "previewRules": ["preview"]}, **ROOT}
    async with AsyncExitStack() as stack:
        nginx = await stack.enter_async_context(NginxProxy(tmp_path).running())
        layers = (
            (RouterSpec("gatewayApi", "gateway", route), routed.url),
            (RouterSpec("nginx", "edge", nginx.options()), f"http://127.0.0.1:{nginx.ports[Slot.ACTIVE]}/"),
        )
        place = await stack.enter_async_context(front(api, caches, namespace, *layers))
        engine = await stack.enter_async_context(Engine(place.rollout, place.backend))
        first = await released(engine, place.rollout)
        traffic = await under_load(stack, place)

        by_hand = evolve(place.rollout.strategy, auto_promotion_enabled=False)
        await engine.apply(evolve(place.rollout, template=NEWER, strategy=by_hand))
        second = (await engine.wait_for(Paused, timeout_s=LATEST_S)).revision
        whole = (configuration := tmp_path / "nginx.conf").read_text()
        configuration.write_text("what a person has just broken")
        await engine.promote(second, by="ann")
        undone = await engine.wait_for(Degraded, timeout_s=LATEST_S)
        assert "nginx's configuration is invalid" in undone.message
        configuration.write_text(whole)
        await everywhere(place, traffic, first)

        await engine.retry(second, by="ann")
        await engine.wait_for(Paused, timeout_s=LATEST_S)
        await engine.promote(second, by="ann")
        await engine.wait_for(Healthy, timeout_s=LATEST_S)
        await everywhere(place, traffic, second)
    assert {name: one.failed for name, one in traffic.items()} == {name: [] for name in place.urls}

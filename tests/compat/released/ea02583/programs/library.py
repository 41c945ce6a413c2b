"""Programs that use the library: releases, plugins, gateway routers, and names that may be replaced later."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer as Server
from attrs import evolve
from yarl import URL

from bluegreen import Engine, Healthy, Paused, Rollout, RouterState, Snapshot, codec, decide, hooks, load, release
from bluegreen.actions import Ensure
from bluegreen.analysis import About, advance, known_of
from bluegreen.backends import kubernetes, memory
from bluegreen.backends.alb import Alb
from bluegreen.backends.envoy import Envoy
from bluegreen.backends.google_cloud import GoogleCloud
from bluegreen.backends.haproxy import HAProxy
from bluegreen.backends.kong import Kong
from bluegreen.backends.kubernetes.api import RequestInterceptor, connect
from bluegreen.backends.kubernetes.kinds import SERVICE
from bluegreen.backends.nginx import Nginx
from bluegreen.backends.router_context import RouterContext
from bluegreen.backends.traefik import Traefik
from bluegreen.backends.webhook import Webhook
from bluegreen.controller import install
from bluegreen.controller.controller import Controller
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Looked
from bluegreen.errors import SpecError
from bluegreen.metrics.http import Access, Http, HttpRequest, status_error
from bluegreen.ports import BackendError, Key, Outcome
from bluegreen.record import Progressing
from bluegreen.runs import AnalysisPhase, AnalysisRun, Came
from bluegreen.snapshot import NOTHING, LayerSeen, Observed, Trouble, WorkloadsState
from bluegreen.spec import Arg, BlueGreen, PodTemplateHash, RevisionId
from bluegreen.testing import virtual_time
from bluegreen.testing.simulator import Build, SimulatedWorld, simulate
from bluegreen.testing.trace import Trace

SHOP = load("minimal.yaml")
NOW = datetime(2030, 1, 1, tzinfo=UTC)
SECRET = {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "token"}}}
BODY = '{"metadata": {"name": "shop", "namespace": "default", "resourceVersion": "1"}}'
POOLS = ["shop-1", "shop-2", "shop-3"]
LISTENER = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:listener/app/edge/50dc6c495c0c9188/f2f7dc8efc522ab2"
GATEWAYS = {
    Alb: {"listener": LISTENER, "hosts": ["shop.example"], "priorities": 1000, "targetGroups": POOLS},
    Envoy: {"file": "/etc/envoy/bluegreen/shop.json", "admin": "http://127.0.0.1:9901"},
    GoogleCloud: {"urlMap": "projects/acme/global/urlMaps/edge", "pathMatcher": "shop", "backendServices": POOLS},
    HAProxy: {"socket": "/run/haproxy/admin.sock", "map": "/etc/haproxy/shop.map", "backends": POOLS},
    Kong: {"admin": "https://kong.example:8444", "service": "shop"},
    Nginx: {
        "file": "/etc/nginx/bluegreen/shop.conf",
        "pid": "/run/nginx.pid",
        "status": "http://127.0.0.1:8081/.status",
    },
    Traefik: {"file": "/etc/traefik/dynamic/shop.yaml", "api": "http://127.0.0.1:8080"},
    Webhook: {"url": "https://edge.example/shop", "secret": SECRET},
}


def test_release_reports_each_result():
    async def accept(revision):
        return True

    async def reject(revision):
        return False

    async def main():
        async with memory.connect(SHOP) as backend, Engine(SHOP, backend) as engine:
            await release(engine, SHOP, timeout_s=600)
            good = await release(engine, SHOP.with_image("shop:v2"), check=accept, timeout_s=600, by="ci")
            bad = await release(engine, SHOP.with_image("shop:v3"), check=reject, timeout_s=600, by="ci")
            await engine.wait_until_retired(timeout_s=600)
            unchecked = await release(engine, SHOP.with_image("shop:v4"), timeout_s=600)
            assert (good.result, bad.result, unchecked.result) == ("released", "refused", "waiting")
            assert bad.why
            assert (await backend.routers[0].observe()).active == good.revision

    virtual_time.run(main())


def test_a_gate_plugin_blocks_a_release_until_it_passes(tmp_path):
    manifest = Path("minimal.yaml").read_text().replace("autoPromotionEnabled: false", "autoPromotionEnabled: true")
    (tmp_path / "shop.yaml").write_text(manifest + "  gates: [{name: ticket, changeTicket: {annotation: ticket}}]\n")
    shop = load(tmp_path / "shop.yaml")
    metadata = {**shop.template["metadata"], "annotations": {"ticket": "SHOP-7"}}

    async def main():
        async with memory.connect(shop) as backend, Engine(shop, backend) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(shop.with_image("shop:v2"))
            assert (await engine.wait_for(Paused, timeout_s=600)).gate == "ticket"
            revision = await engine.apply(evolve(shop, template={**shop.template, "metadata": metadata}))
            assert (await engine.wait_for(Healthy, timeout_s=600)).revision == revision

    virtual_time.run(main())


@pytest.mark.parametrize("gateway", GATEWAYS)
async def test_a_gateway_router_is_created_from_its_options(gateway):
    """Creating a router checks its options and does no I/O."""
    assert gateway(RouterContext("edge", SHOP, GATEWAYS[gateway], secrets=FixedSecrets())).name == "edge"
    with pytest.raises(SpecError):
        gateway(RouterContext("edge", SHOP, {}))


class FixedSecrets:
    async def read(self, name, key):
        return "secret"


def test_decide_takes_a_snapshot_with_a_failed_action():
    shop = Rollout(name="shop", strategy=BlueGreen(active_service="shop"), replicas=3)
    snapshot = Snapshot(
        workloads=Observed(WorkloadsState(template=RevisionId("v1")), NOW),
        layers=(LayerSeen("service", Observed(RouterState(active=NOTHING, version="1"), NOW)),),
        running_since=NOW,
    )
    decision = decide(shop, None, snapshot, NOW)
    assert isinstance(decision.record.phase, Progressing)
    assert list(decision.actions) == [Ensure(revision="v1", replicas=3)]
    assert codec.load_record(codec.dump_record(decision.record)) == decision.record
    failure = Trouble(what="ensure v1", error="quota exceeded", since=NOW, unexpected=True)
    failed = decide(shop, decision.record, evolve(snapshot, troubles=(failure,)), NOW)
    assert failure.error in failed.record.phase.message


def test_an_observer_receives_each_snapshot_and_the_engine_reports_its_last_error():
    async def main():
        events = []
        world = memory.World(SHOP)
        async with Engine(SHOP, memory.over(world), observers=[events.append]) as engine:
            await engine.wait_for(Healthy)
            assert engine.trouble == ""
            world.blind("records", "the disk is full")
            await asyncio.sleep(120)
            assert "the disk is full" in engine.trouble
        snapshots = [event.snapshot for event in events if isinstance(event, Looked)]
        assert snapshots
        assert all(isinstance(snapshot, Snapshot) for snapshot in snapshots)

    virtual_time.run(main())


def test_the_clock_reports_its_uptime():
    seconds = [100.0]
    clock = Clock(monotonic=lambda: seconds[0], wall=lambda: NOW)
    seconds[0] += 5
    assert (clock.lived_s(), clock.now()) == (5, NOW + timedelta(seconds=5))


class OwnClock:
    """Has the members of `Clock` without inheriting from it."""

    started_at = NOW
    calls = 0

    def now(self):
        return NOW + timedelta(seconds=asyncio.get_running_loop().time())

    def lived_s(self):
        self.calls += 1
        return asyncio.get_running_loop().time()


class ClockSubclass(Clock):
    """Overrides a method of `Clock`."""

    calls = 0

    def lived_s(self):
        self.calls += 1
        return super().lived_s()


@pytest.mark.parametrize("clock_class", [OwnClock, ClockSubclass])
def test_the_engine_uses_a_custom_clock(clock_class):
    async def main():
        clock = clock_class()
        async with memory.connect(SHOP) as backend, Engine(SHOP, backend, clock=clock) as engine:
            await engine.wait_for(Healthy, timeout_s=600)
            assert clock.calls > 0
            assert engine.clock.lived_s() >= 0

    virtual_time.run(main())


def test_an_analysis_is_advanced_without_an_engine():
    analysis = load("shop.yaml").strategy.post_promotion_analysis
    context = About(revision=RevisionId("v2"), stable=RevisionId("v1"))
    arguments = (Arg("new", PodTemplateHash.LATEST), Arg("old", PodTemplateHash.STABLE))
    assert known_of(args=arguments, about=context) == {"args.new": "v2", "args.old": "v1"}
    first = advance(analysis, AnalysisRun("errors", RevisionId("v2"), 1, NOW), [], about=context, now=NOW)
    outcome = Outcome(first.tasks[0].key, NOW, NOW, value=[0.0])
    run = advance(analysis, first.run, [outcome], about=context, now=NOW).run
    assert run.metric("errors").measurements[0].came is Came.VALUE
    assert not run.phase.over
    assert AnalysisPhase.SUCCESSFUL.over


async def test_webhooks_are_combined_with_another_kind_of_hook():
    class Migrations:
        async def start(self, key, hook):
            self.outcome = Outcome(key, NOW, NOW, value=hook["to"])

        async def poll(self, key):
            return self.outcome

        async def cancel(self, key):
            pass

    key = Key(RevisionId("v2"), 1, "migrate")
    async with hooks.beside(kind="migration", others=Migrations()) as combined:
        await combined.start(key, {"kind": "migration", "to": 7})
        assert (await combined.poll(key)).value == 7


def test_a_trace_reports_downtime_and_the_end_of_faults():
    shop = load("shop.yaml")
    assert simulate(shop, SimulatedWorld.of(shop, Build("v2")), for_s=60).dark == timedelta(0)

    async def main():
        trace = Trace(memory.World(SHOP))
        assert trace.calm_at_s is None
        trace.calm()
        assert trace.calm_at_s is not None

    virtual_time.run(main())


@pytest.fixture
async def server():
    """A server that responds to every GET request with the same JSON object."""

    async def respond(request):
        return web.Response(text=BODY, content_type="application/json")

    app = web.Application()
    app.router.add_get("/{path:.*}", respond)
    async with Server(app) as running:
        yield running


async def test_the_http_client_of_a_metric_provider(server):
    http = Http()
    try:
        reply = await http.ask(HttpRequest(URL(server.make_url("/stock"))), Access())
    finally:
        await http.close()
    assert (reply.ok, reply.json(), reply.said) == (True, json.loads(BODY), BODY)
    assert reply.words(said="sold out") == "sold out"
    assert isinstance(status_error(status=503, place=reply.place, said=reply.said, headers={}), BackendError)


async def test_a_cluster_connection_takes_an_interceptor_and_a_controller_takes_callbacks(server, tmp_path):
    class Statuses(RequestInterceptor):
        def answered(self, request, status):
            statuses.append(status)

    statuses = []
    kubeconfig = tmp_path / "kubeconfig"
    kubeconfig.write_text(
        "current-context: test\n"
        "contexts: [{name: test, context: {cluster: test, user: test}}]\n"
        f"clusters: [{{name: test, cluster: {{server: 'http://127.0.0.1:{server.port}'}}}}]\n"
        "users: [{name: test, user: {}}]\n"
    )
    async with connect(kubeconfig=str(kubeconfig), minded=Statuses()) as api:
        await api.get(SERVICE, "default", "shop")
    async with kubernetes.connection(kubeconfig=str(kubeconfig), minded=Statuses()) as connection:
        await connection.api.get(SERVICE, "default", "shop")
        controller = Controller(connection, heard=lambda *_: None, turned=lambda *_: None)
        assert list(controller.minded()) == []
        assert hasattr(controller.following(), "__aenter__")
    assert statuses == [200, 200]


def test_the_objects_that_install_the_controller():
    assert "rollouts.argoproj.io" in {crd["metadata"]["name"] for crd in install.argos()}
    assert "rollouts.bluegreen.dev" in {crd["metadata"]["name"] for crd in install.ours()}
    assert {role["kind"] for role in install.people()} == {"ClusterRole"}
    assert {role["kind"] for role in install.people(namespace="shop")} == {"Role"}

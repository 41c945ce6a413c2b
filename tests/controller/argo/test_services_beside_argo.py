"""Beside Argo's real controller and under load, a preview answers no live request, whichever way the rollout runs."""

import asyncio
from collections import Counter
from functools import partial

import pytest
from attrs import evolve

from bluegreen import Engine
from bluegreen.backends import kubernetes, memory
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, OWN_ROLLOUT, ROLLOUT, SERVICE, VIRTUAL_SERVICE
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.core.record import Healthy, Paused
from bluegreen.core.spec import BlueGreen
from tests.backends.kubernetes import server, shop
from tests.backends.kubernetes.embedding import QUICK
from tests.backends.kubernetes.load import load
from tests.backends.kubernetes.virtual_services import to
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller.argo.program import argo
from tests.support.waiting import until

pytestmark = [pytest.mark.alone, pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]

REQUESTS = 300
"""The minimum number of requests on new connections while the preview runs."""
ISTIO = {"virtualService": {"name": "shop"}, "rootService": "inner"}
MODES = {
    "own kind": (OWN_ROLLOUT, {"service": {}}, "shop"),
    "named by a router": (ROLLOUT, {"service": {"active": "inner"}}, "inner"),
    "created by a router": (ROLLOUT, {"istio": ISTIO}, "inner-{stable}"),
    "misspelled": (ROLLOUT, {"service": {}}, "shop"),
}
"""The kind of Rollout, its router, and the Service with the live traffic."""


@pytest.fixture
def argos(cluster, namespace, tmp_path):
    """Argo's controller, which handles one Service at a time. It is not started yet."""
    with skipping(), Processes(cluster.network, tmp_path) as processes:
        options = ("--namespaced", f"--namespace={namespace}", "--leader-elect=false", "--service-threads=1")
        yield argo(cluster, processes, namespace, *options)


async def until_argo_has_checked(api, namespace):
    """Wait until Argo's controller has stripped a new Service, which it does after it has checked the older ones.

    bluegreen's controller leaves that Service alone, because its rollout has a record.
    """
    await shop.record(api, namespace, "decoy")
    metadata = {"name": "decoy", "annotations": {ARGO_MARK: "decoy"}}
    spec = {"selector": {"app": "decoy", HASH_LABEL: "abc"}, "ports": [{"port": 80}]}
    await api.create(SERVICE, namespace, {"metadata": metadata, "spec": spec})
    read = partial(api.get, SERVICE, namespace, "decoy")
    await until(read, holds=lambda service: HASH_LABEL not in service["spec"]["selector"])


async def assert_only_stable_answers(api, namespace, argos, name, stable):
    """Start Argo's controller under load on the Service `name`, and count the answers of each revision."""
    ports = [{"port": 80, "targetPort": server.PORT}]
    service = await api.patch(SERVICE, namespace, name, {"spec": {"ports": ports}})
    async with load(f"http://{service['spec']['clusterIP']}/", per_s=200) as traffic:
        await asyncio.to_thread(argos.start)
        await until_argo_has_checked(api, namespace)
        wanted = len(traffic.new.answers) + REQUESTS
        await until(lambda: len(traffic.new.answers) >= wanted)
    answers = Counter(answer.body for answer in (*traffic.new.answers, *traffic.kept.answers) if answer.ok)
    print(f"the preview answered {answers.total() - answers[stable]} of {answers.total()} live requests")  # noqa: T201
    assert (set(answers), traffic.failed) == ({stable}, [])
    assert await api.get(SERVICE, namespace, name) == service


@pytest.mark.sampled("own kind")
@pytest.mark.parametrize("mode", MODES)
async def test_with_the_controller_the_preview_answers_no_live_request(world, api, namespace, argos, mode):
    kind, router, live = MODES[mode]
    await shop.expose(api, namespace, "inner")
    await world.make(VIRTUAL_SERVICE, "shop", spec={"hosts": ["shop"], "http": [{"route": to("inner")}]})
    strategy = {"autoPromotionEnabled": False}
    rollout = await world.declare(shop.template(), kind=kind, strategy=strategy, policy={"routers": [router]})
    stable = (await rollout.becomes("Healthy"))["status"]["stableRS"]
    await rollout.declare(template=shop.template(image="shop:v2"))
    await rollout.becomes("Paused")
    if mode == "misspelled":
        await rollout.strategy(activeService="shop-activ")
        await rollout.becomes("Degraded")
    await assert_only_stable_answers(api, namespace, argos, live.format(stable=stable), stable)


@pytest.mark.sampled("ConfigMap")
@pytest.mark.parametrize("store", ["ConfigMap", "elsewhere"])
async def test_without_the_controller_the_preview_answers_no_live_request(cluster, api, namespace, argos, store):
    await shop.expose(api, namespace, "shop")
    strategy = BlueGreen("shop", auto_promotion_enabled=False)
    rollout = shop.rollout(namespace, template=shop.template(), strategy=strategy, policy=QUICK)
    records = memory.backend_for(memory.World(rollout)).records if store == "elsewhere" else None
    async with (
        kubernetes.connection(kubeconfig=str(cluster.kubeconfig)) as opened,
        kubernetes.backend_for(rollout, opened, records=records) as backend,
        Engine(rollout, backend) as engine,
    ):
        stable = await engine.apply(rollout)
        await engine.wait_for(Healthy)
        await engine.apply(evolve(rollout, template=shop.template(image="shop:v2")))
        await engine.wait_for(Paused)
        await assert_only_stable_answers(api, namespace, argos, "shop", stable)

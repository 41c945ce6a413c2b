"""What runs already is taken over under load: no pod restarted, no request failed, no gate skipped."""

import sys
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientError, ClientSession, ClientTimeout

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, REPLICA_SET, ROLLOUT, SERVICE
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, ScaleDown, WorkloadRef
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Backend
from tests.backends.kubernetes import server, shop
from tests.backends.kubernetes.load import load
from tests.backends.kubernetes.replicasets import pods, replica_sets, rollout_of
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


def serving(namespace: str, version: str, **more: Any) -> Rollout:
    """A rollout whose pods are processes that answer with their version."""
    container = {
        "name": "shop",
        "image": f"shop:{version}",
        "command": [sys.executable, "-S", str(Path(server.__file__)), version, "finish"],
        "readinessProbe": {"tcpSocket": {"port": server.PORT}, "periodSeconds": 1},
        "ports": [{"containerPort": server.PORT}],
    }
    pod = {"containers": [container], "terminationGracePeriodSeconds": 5}
    run = {"test.bluegreen.dev/run": "true"}
    return rollout_of(namespace, version, annotations=run, pod=pod, replicas=2, **more)


async def deploy(api: Api, rollout: Rollout) -> None:
    """A Deployment of this template, as soon as it is available."""
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "shop"}}, "template": rollout.template}
    await api.create(DEPLOYMENT, rollout.namespace, {"metadata": {"name": "shop"}, "spec": spec})

    async def available() -> bool:
        body = await api.get(DEPLOYMENT, rollout.namespace, "shop")
        return bool(body.get("status", {}).get("availableReplicas") == 2)

    await until(available, "the Deployment is available")


async def answers(url: str) -> bool:
    """Whether a request comes through."""
    try:
        async with ClientSession(timeout=ClientTimeout(total=0.5)) as session, session.get(url) as reply:
            return reply.ok
    except ClientError, TimeoutError:
        return False


async def test_a_deployment_left_behind_is_taken_over_under_load(api: Api, caches: Informers, namespace: str) -> None:
    first, second = serving(namespace, "v1"), serving(namespace, "v2")
    await deploy(api, first)
    url = await shop.expose(api, namespace, "shop")
    await shop.expose(api, namespace, "shop-preview")
    before = {one["metadata"]["uid"] for one in await pods(api, namespace)}
    workloads = ReplicaSets(api, caches, first)
    await until(lambda: answers(url), "kube-proxy knows the Service")
    async with load(url, per_s=100) as traffic:
        with pytest.raises(PermanentBackendError, match="kubectl delete deployment shop --cascade=orphan"):
            await workloads.observe(first)
        await api.delete(DEPLOYMENT, namespace, "shop", propagation="Orphan")
        routers = (ServiceRouter(api, caches, RouterContext("service", first)),)
        backend = Backend(workloads, routers, ConfigMapRecords(api, caches, "shop", namespace))
        async with Engine(first, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=100)
            selector = (await api.get(SERVICE, namespace, "shop"))["spec"]["selector"]
            assert HASH_LABEL in selector
            assert {one["metadata"]["uid"] for one in await pods(api, namespace)} == before
            await engine.apply(second)
            await engine.wait_for(Healthy, timeout_s=100)
            await traffic.new.answered("v2", times=1)
    assert traffic.failed == []
    assert {one.body for one in traffic.new.answers} == {"v1", "v2"}


async def test_a_replica_set_that_argo_made_keeps_its_name_and_number(
    api: Api, caches: Informers, namespace: str
) -> None:
    rollout = rollout_of(namespace)
    labels = {"app": "shop", HASH_LABEL: "7c9f8d5b6"}
    spec = {
        "replicas": 1,
        "selector": {"matchLabels": labels},
        "template": {**rollout.template, "metadata": {**rollout.template["metadata"], "labels": labels}},
    }
    notes = {"rollout.argoproj.io/revision": "4"}
    argos = await api.create(ROLLOUT, namespace, {"metadata": {"name": "shop"}, "spec": {"strategy": {}}})
    owner = owner_reference({"apiVersion": ROLLOUT.version, "kind": "Rollout", "metadata": argos["metadata"]})
    metadata = {"name": "shop-7c9f8d5b6", "labels": labels, "annotations": notes, "ownerReferences": [owner]}
    await api.create(REPLICA_SET, namespace, {"metadata": metadata, "spec": spec})
    workloads = ReplicaSets(api, caches, rollout)
    state = await workloads.observe(rollout)
    assert state.template == "7c9f8d5b6"
    assert [(one.id, one.replicas) for one in state.revisions] == [("7c9f8d5b6", 1)]
    await workloads.ensure(rollout, state.template, 2)
    found = await replica_sets(api, namespace)
    assert list(found) == ["shop-7c9f8d5b6"]
    assert found["shop-7c9f8d5b6"]["metadata"]["annotations"].items() >= notes.items()


@pytest.mark.parametrize(("scale_down", "left"), [(ScaleDown.NEVER, 2), (ScaleDown.ON_SUCCESS, 0)])
async def test_a_deployment_that_has_the_template_is_replaced_once_the_gates_said_yes(
    scale_down: ScaleDown, left: int, api: Api, caches: Informers, namespace: str
) -> None:
    await deploy(api, rollout_of(namespace))
    for name in ("shop", "shop-preview"):
        await shop.expose(api, namespace, name)
    rollout = Rollout(
        name="shop",
        namespace=namespace,
        strategy=BlueGreen("shop", "shop-preview", auto_promotion_enabled=False, scale_down_delay_seconds=0),
        workload_ref=WorkloadRef("shop", scale_down=scale_down),
        replicas=2,
        policy=RolloutPolicy(settle_seconds=0, drain_min_seconds=0),
    )
    before = {one["metadata"]["uid"] for one in await pods(api, namespace)}
    router = ServiceRouter(api, caches, RouterContext("service", rollout))
    records = ConfigMapRecords(api, caches, "shop", namespace)

    async def replicas() -> int:
        return int((await api.get(DEPLOYMENT, namespace, "shop"))["spec"]["replicas"])

    async with Engine(rollout, Backend(ReplicaSets(api, caches, rollout), (router,), records)) as engine:
        first = await engine.wait_for(Paused, timeout_s=100)
        image = [{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "shop:v2"}]
        await api.patch(DEPLOYMENT, namespace, "shop", image)
        paused = await until(lambda: engine.wait_for(Paused), holds=lambda phase: phase.revision != first.revision)
        old = (await router.observe()).active
        assert old not in (first.revision, paused.revision, EVERYTHING)
        assert before <= {one["metadata"]["uid"] for one in await pods(api, namespace)}, "no gate has said yes"
        await engine.promote(paused.revision, by="ann")
        await engine.wait_for(Healthy, timeout_s=100)
        assert (await router.observe()).active == paused.revision

        async def retired() -> bool:
            found = (await ReplicaSets(api, caches, rollout, drives=False).observe(rollout)).revisions
            return old not in {one.id for one in found}

        await until(retired, "the Deployment has no more to do with the rollout")
    assert await replicas() == left

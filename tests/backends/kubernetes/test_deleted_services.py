"""A deleted Service comes back if bluegreen created it. Otherwise the status says that it does not exist."""

import asyncio
import json
import subprocess
from contextlib import aclosing, asynccontextmanager

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, Paused, deploy_async
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, NAMESPACE, SERVICE
from bluegreen.core.gates import Yes
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.embedding import QUICK, declared, names_of
from tests.backends.kubernetes.test_cli import bluegreen
from tests.cli.support import BLUEGREEN, environment
from tests.support.jobs import judged_after

pytestmark = [pytest.mark.real, pytest.mark.cluster]
BOTH = ("shop", "shop-preview")


def version(namespace, number, **options):
    return declared(namespace, f"shop:v{number}", preview_service="shop-preview", **options)


@pytest.fixture
def opened(api, caches):
    """Return a context manager that yields a new engine, which is not running yet, on a new backend."""

    @asynccontextmanager
    async def open_engine(rollout, **options):
        async with kubernetes.backend_for(rollout, kubernetes.Connection(api, caches), **options) as backend:
            yield Engine(rollout, backend)

    return open_engine


async def release(engine, rollout, phase=Healthy):
    revision = await engine.apply(rollout)
    await engine.wait_for(phase, timeout_s=60)
    return revision


async def recreated(api, namespace, name, then=None):
    """Delete a Service, call `then`, and return the next Service of that name as it was at its creation."""
    since = (await api.list(SERVICE, namespace))[1]
    old = await api.get(SERVICE, namespace, name)
    await api.delete(SERVICE, namespace, name)
    if then:
        await then()
    async with asyncio.timeout(60), aclosing(api.watch(SERVICE, namespace, since)) as changes:
        async for _, service in changes:
            if service["metadata"].get("name") == name and service["metadata"]["uid"] != old["metadata"]["uid"]:
                return service
    raise AssertionError(f"Service {name} did not come back")


async def first_selected(api, namespace, then=None):
    return [(await recreated(api, namespace, name, then))["spec"]["selector"].get(HASH_LABEL) for name in BOTH]


async def test_services_come_back_as_they_were_during_a_release_and_after_a_restart(opened, api, namespace):
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    second = version(namespace, 2, auto_promotion_enabled=False)
    async with opened(version(namespace, 1), owner=owner) as engine, engine:
        stable = await release(engine, engine.rollout)
        assert await first_selected(api, namespace) == [stable, stable]
        restricted = {"type": "LoadBalancer", "loadBalancerSourceRanges": ["192.0.2.0/24"]}
        edit = {"metadata": {"labels": {"team": "a"}, "annotations": {"internal": "true"}}, "spec": restricted}
        before = await api.patch(SERVICE, namespace, "shop", edit, manager="ann")
        preview = await release(engine, second, Paused)
        assert await first_selected(api, namespace) == [stable, preview]
    async with opened(second) as engine:
        after = await recreated(api, namespace, "shop", engine.step)
        assert (after["spec"], after["metadata"]["labels"]) == (before["spec"], {"team": "a"})
        assert after["metadata"]["annotations"]["internal"] == "true"
        assert after["metadata"]["ownerReferences"][0]["uid"] == owner["metadata"]["uid"]
        assert await first_selected(api, namespace, lambda: engine.apply(second)) == [stable, preview]
        after = await api.get(SERVICE, namespace, "shop")
        assert after["metadata"]["ownerReferences"][0]["uid"] == owner["metadata"]["uid"]


async def test_a_promoted_revision_keeps_its_traffic_until_it_is_aborted(opened, api, namespace):
    policy = evolve(QUICK, close_preview=True)
    second = evolve(version(namespace, 2, policy=policy), gates=judged_after(1000, Yes("fine")).gates)
    async with opened(version(namespace, 1, policy=policy)) as engine:
        async with engine:
            stable = await release(engine, engine.rollout)
            promoted = await engine.apply(second)
            await engine.wait(lambda record: record.may_show == (promoted,) or None, "switched", 60)
            assert (await recreated(api, namespace, "shop"))["spec"]["selector"][HASH_LABEL] == promoted
        await engine.abort(promoted, by="ann")
        assert await first_selected(api, namespace, engine.step) == [stable, ""]


async def test_a_service_whose_address_is_taken_gets_another(opened, api, namespace):
    async with opened(declared(namespace)) as engine:
        async with engine:
            await release(engine, engine.rollout)
        address = (await api.get(SERVICE, namespace, "shop"))["spec"]["clusterIP"]

        async def take_address():
            spec = {"clusterIP": address, "ports": [{"port": 80}]}
            await api.create(SERVICE, namespace, {"metadata": {"name": "other"}, "spec": spec})
            await engine.step()

        assert (await recreated(api, namespace, "shop", take_address))["spec"]["clusterIP"] != address


@pytest.mark.sampled("owner")
@pytest.mark.parametrize("deleted", ["owner", "namespace", "rollout"])
async def test_neither_a_read_nor_a_rollout_that_is_being_deleted_creates_one(opened, api, caches, namespace, deleted):
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app", "finalizers": ["example.com/wait"]}})
    rollout = declared(namespace)
    async with opened(rollout, owner=owner) as engine, engine:
        await release(engine, rollout)
    await api.delete(SERVICE, namespace, "shop")
    async with opened(rollout) as engine, opened(rollout, drive=False) as reader:
        assert (await engine.status()).phase == (await reader.status()).phase == "Degraded"
        if deleted == "owner":
            await api.delete(CONFIG_MAP, namespace, "app")
        elif deleted == "namespace":
            await api.delete(NAMESPACE, "", namespace)
        else:
            await kubernetes.delete(kubernetes.Connection(api, caches), "shop", namespace)
        await engine.step()
        assert await names_of(api, SERVICE, namespace) == []
    await api.patch(CONFIG_MAP, namespace, "app", {"metadata": {"finalizers": None}})


async def test_the_service_of_another_client_is_reported_and_not_created(opened, cluster, api, namespace):
    for name in BOTH:
        body = {"metadata": {"name": name}, "spec": {"selector": shop.LABELS, "ports": [{"port": 80}]}}
        cluster.ask("POST", f"/api/v1/namespaces/{namespace}/services", json.dumps(body))
    async with opened(version(namespace, 1)) as engine:
        async with engine:
            await release(engine, engine.rollout)
        for name, phase, is_down in (("shop-preview", "Healthy", False), ("shop", "Degraded", True)):
            await api.delete(SERVICE, namespace, name)
            await engine.step()
            status = await engine.status()
            assert (status.phase, status.data()["down"]) == (phase, is_down)
            assert status.message.count(f"Service {namespace}/{name} does not exist") == 1
            with pytest.raises(NotFound):
                await api.get(SERVICE, namespace, name)
    shown = json.loads(bluegreen(cluster.kubeconfig, namespace, "get", "shop", "-o", "json"))
    assert (shown["phase"], shown["message"]) == ("Degraded", status.message)


@pytest.mark.nightly
async def test_a_job_and_serve_recreate_services(cluster, api, namespace, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    first = await deploy_async(version(namespace, 1), backend="kubernetes")

    async def check(revision, url):
        return await first_selected(api, namespace) == [first.revision, revision]

    second = await deploy_async(version(namespace, 2), backend="kubernetes", check=check)
    assert second.reason == "released"
    command = [*BLUEGREEN, "serve", "--backend", "kubernetes", "--namespace", namespace]
    env = {**environment(), "KUBECONFIG": str(cluster.kubeconfig)}
    serve = await asyncio.create_subprocess_exec(*command, env=env, stdout=subprocess.DEVNULL)
    try:
        assert await first_selected(api, namespace) == [second.revision, second.revision]
    finally:
        serve.terminate()
        await serve.wait()

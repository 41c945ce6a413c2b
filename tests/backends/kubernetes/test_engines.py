"""`Engines` on a cluster, and the operator from the manual."""

import asyncio
import os
import subprocess
import sys
from contextlib import asynccontextmanager, contextmanager

import pytest
import yaml
from attrs import evolve

from bluegreen import Engines, Healthy
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import DriverLease, lease
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, LEASE, POD, REPLICA_SET, SERVICE
from bluegreen.backends.kubernetes.rbac_manifest import RIGHTS, rules_of
from bluegreen.core.spec import RouterSpec
from bluegreen.engine.engine import driver_of
from bluegreen.errors import BackendError, SpecError
from examples.custom_controller import SHOP
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.embedding import QUICK, allow, declared, names_of
from tests.backends.kubernetes.test_examples import image_behind, served
from tests.manual.markdown import ROOT
from tests.manual.programs import shop_operator
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
CLI = [sys.executable, "-m", "bluegreen"]


@pytest.fixture(autouse=True)
def quick_renewals(monkeypatch):
    monkeypatch.setattr(lease, "RENEW_S", 0.3)


@asynccontextmanager
async def engines_of(kubeconfig):
    async with kubernetes.connection(kubeconfig=str(kubeconfig)) as opened, Engines(opened) as engines:
        yield engines


async def lease_lasts(api, namespace, seconds):
    """Wait until the Lease has this duration, and return its holder."""
    found = await until(
        lambda: api.get(LEASE, namespace, "bluegreen-shop"),
        holds=lambda found: found["spec"]["leaseDurationSeconds"] == seconds,
        ignoring=(NotFound,),
    )
    return found["spec"].get("holderIdentity")


async def serves(api, namespace, image):
    await until(image_behind(api, namespace, "shop"), holds=image.__eq__, ignoring=(NotFound,))


async def run(cluster, namespace, *words):
    command = [*words, "--backend=kubernetes", f"--namespace={namespace}"]
    environment = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig_of("outsider"))}
    return await asyncio.to_thread(subprocess.run, command, env=environment, capture_output=True, text=True, timeout=90)


async def test_an_idle_rollout_only_renews_its_lease_and_reacts_to_changes(cluster, api, namespace, monkeypatch):
    monkeypatch.setattr(lease, "IDLE_RENEW_S", 0.3)
    async with engines_of(await allow(cluster, namespace, rules_of(RIGHTS[""], RIGHTS["alone"]))) as engines:
        engine = await engines.apply(declared(namespace))
        await lease_lasts(api, namespace, 120)
        before = cluster.asked("engine", namespace)
        await engines.apply(declared(namespace))
        renewal = ("patch", "leases")
        asked = await until(lambda: cluster.asked("engine", namespace) - before, holds=lambda new: new[renewal] > 3)
        assert {request for request in asked if request[0] != "watch"} == {renewal}

        monkeypatch.setattr(lease, "IDLE_RENEW_S", 600)
        steps = driver_of(engine).done
        await api.delete(POD, namespace, (await names_of(api, POD, namespace))[0])
        await until(lambda: driver_of(engine).done > steps)
        await api.patch(SERVICE, namespace, "shop", {"spec": {"selector": {HASH_LABEL: "other"}}})
        await serves(api, namespace, "shop:v1")

        await lease_lasts(api, namespace, 120)
        await engines.apply(declared(namespace, "shop:v2", auto_promotion_enabled=False))
        await lease_lasts(api, namespace, 15)
        await engines.forget("shop", namespace)
        assert await DriverLease(api, "shop", namespace).holder() is None
        await serves(api, namespace, "shop:v1")


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["shop", "shop-metrics"])
async def test_an_idle_rollout_gets_its_deleted_service_back(cluster, api, namespace, name):
    rollout = declared(namespace)
    unswitched = evolve(rollout.services[0], name="shop-metrics")
    async with engines_of(cluster.kubeconfig) as engines:
        engine = await engines.apply(evolve(rollout, services=(*rollout.services, unswitched)))
        await lease_lasts(api, namespace, 120)
        await api.delete(SERVICE, namespace, name)
        await until(lambda: api.get(SERVICE, namespace, name), ignoring=(NotFound,))
        await serves(api, namespace, "shop:v1")
        assert driver_of(engine).done < 100, "the watch fires without a change"


async def test_the_idle_lease_of_a_dead_operator_is_shortened_by_a_command_and_taken_by_an_engine(
    cluster, api, namespace
):
    rollout = declared(namespace)
    dead = {"metadata": {"name": "bluegreen-shop"}, "spec": lease.lease_spec("dead", 120)}
    await api.create(LEASE, namespace, dead)
    async with kubernetes.connect(rollout, kubeconfig=str(cluster.kubeconfig)) as backend, backend.lease():
        assert await lease_lasts(api, namespace, 15) == lease.identity()
    await api.patch(LEASE, namespace, "bluegreen-shop", dead)
    async with (
        kubernetes.connection(kubeconfig=str(cluster.kubeconfig)) as opened,
        kubernetes.backend_for(rollout, opened, drive=False) as backend,
    ):
        await backend.records.save(None, rollout, if_version=(await backend.records.load()).version)
    assert await lease_lasts(api, namespace, 15) == "dead"


@pytest.mark.nightly
async def test_the_cli_sends_its_command_to_an_idle_operator_and_rolls_back_without_a_dead_one(cluster, api, namespace):
    async with engines_of(cluster.kubeconfig) as engines:
        await engines.apply(declared(namespace))
        await lease_lasts(api, namespace, 120)
        done = await run(cluster, namespace, *CLI, "set", "image", "shop", "shop=shop:v2", "-v")
        assert (done.returncode, lease.identity() in done.stdout) == (0, True), done
        assert {resource for _, resource in cluster.writes("outsider", namespace)} <= {"configmaps", "leases"}
        await serves(api, namespace, "shop:v2")
    await api.patch(LEASE, namespace, "bluegreen-shop", {"spec": lease.lease_spec("dead", 120)})
    assert (await run(cluster, namespace, *CLI, "undo", "shop")).returncode == 0
    await serves(api, namespace, "shop:v1")


async def test_an_owner_keeps_its_rollout_until_it_is_deleted_and_nothing_is_recreated(cluster, api, namespace):
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "owner"}})
    rival = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "rival"}})
    async with engines_of(cluster.kubeconfig_of("outsider")) as engines:
        engine = await engines.apply(declared(namespace), owner=owner)
        await engine.wait_for(Healthy, timeout_s=60)
        with pytest.raises(BackendError):
            await engines.apply(declared(namespace, "shop:v9"), owner=rival)
        await engines.forget("shop", namespace, owner=rival)
        assert engines.get("shop", namespace) is engine

        before = cluster.writes("outsider", namespace)
        await api.delete(CONFIG_MAP, namespace, "owner")
        await all_deleted(api, namespace, SERVICE)
        await until(lambda: engine.last_error)
        assert "create" not in {verb for verb, _ in cluster.writes("outsider", namespace) - before}

        successor = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "owner"}})
        await engines.apply(declared(namespace, "shop:v2"), owner=successor)
        await serves(api, namespace, "shop:v2")


@pytest.mark.nightly
async def test_a_spec_with_another_router_is_released_through_it(cluster, api, namespace, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    await shop.expose(api, namespace, "admin")
    routers = (RouterSpec(), RouterSpec(name="admin", options={"active": "admin"}))
    async with Engines("kubernetes") as engines:
        for rollout in (declared(namespace), declared(namespace, "shop:v2", policy=evolve(QUICK, routers=routers))):
            await (await engines.apply(rollout)).wait_for(Healthy, timeout_s=60)
    assert await image_behind(api, namespace, "admin")() == "shop:v2"


async def all_deleted(api, namespace, *others):
    for kind in (CONFIG_MAP, LEASE, REPLICA_SET, *others):
        await until(lambda kind=kind: names_of(api, kind, namespace), holds=lambda names: not names)


@pytest.mark.nightly
async def test_the_operator_of_the_manual_survives_an_invalid_object_a_deletion_and_a_restart(cluster, api, namespace):
    @contextmanager
    def operator():
        environment = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig)}
        with subprocess.Popen([sys.executable, "-c", shop_operator(), namespace], env=environment) as process:
            try:
                yield process
                assert process.poll() is None
            finally:
                process.kill()

    cluster.define([yaml.safe_load((ROOT / "examples" / "custom_controller.yaml").read_text())])
    await until(lambda: served(api, namespace))
    await shop.expose(api, namespace, "shop")
    await api.create(SHOP, namespace, {"metadata": {"name": "invalid"}, "spec": {"image": ""}})
    await api.create(SHOP, namespace, {"metadata": {"name": "shop"}, "spec": {"image": "shop:v1"}})
    with operator():
        await lease_lasts(api, namespace, 120)
    await api.patch(SHOP, namespace, "shop", {"spec": None})
    await api.patch(SERVICE, namespace, "shop", {"spec": {"selector": {HASH_LABEL: "other"}}})
    with operator() as process:
        await serves(api, namespace, "shop:v1")
        await until(DriverLease(api, "shop", namespace).holder, holds=lambda holder: f" {process.pid})" in str(holder))
    await api.delete(SHOP, namespace, "shop")
    await api.create(SHOP, namespace, {"metadata": {"name": "shop"}, "spec": {"image": "shop:v2"}})
    with operator():
        await serves(api, namespace, "shop:v2")
        await api.delete(SHOP, namespace, "shop")
        await all_deleted(api, namespace)


async def test_a_wrong_type_is_refused_and_a_service_that_is_left_alone_is_named(cluster, api, namespace, caplog):
    rollout = declared(namespace)
    service = rollout.services[0]
    async with engines_of(cluster.kubeconfig) as engines:
        await engines.apply(rollout)
        with pytest.raises(SpecError, match="auto_promotion_enabled"):
            await engines.apply(evolve(rollout, strategy=evolve(rollout.strategy, auto_promotion_enabled="false")))
        await serves(api, namespace, "shop:v1")
        caplog.clear()
        services = (evolve(service, ports=(evolve(service.ports[0], port=81),)), evolve(service, name="renamed"))
        strategy = evolve(rollout.strategy, active_service="renamed")
        await engines.apply(evolve(rollout, services=services, strategy=strategy))
    assert sum("Service shop" in record.message for record in caplog.records if record.levelname == "WARNING") == 2

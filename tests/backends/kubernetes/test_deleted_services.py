"""A deleted Service comes back if bluegreen created it. Otherwise the status says that it does not exist."""

import asyncio
import json
import subprocess
from contextlib import AsyncExitStack, aclosing, asynccontextmanager

import pytest
import yaml
from attrs import evolve

from bluegreen import Engine, Healthy, Paused, deploy_async
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import deleted_services
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, NAMESPACE, SERVICE
from bluegreen.backends.kubernetes.owners import owner_reference
from bluegreen.backends.kubernetes.services import create_service
from bluegreen.client.stores.cluster import ClusterRolloutStore
from bluegreen.core.gates import Yes
from bluegreen.core.spec import RouterSpec
from bluegreen.errors import BackendError
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.embedding import QUICK, declared, names_of
from tests.backends.kubernetes.test_cli import bluegreen
from tests.backends.kubernetes.test_engines import engines_of, lease_lasts
from tests.backends.kubernetes.test_owners import uncollected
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
        edit["metadata"]["ownerReferences"] = [owner_reference(owner)]
        before = await api.patch(SERVICE, namespace, "shop", edit, manager="ann")
        preview = await release(engine, second, Paused)
        assert await first_selected(api, namespace) == [stable, preview]
    async with opened(second) as engine:
        after = await recreated(api, namespace, "shop", engine.step)
        assert (after["spec"], after["metadata"]["labels"]) == (before["spec"], {"team": "a"})
        assert after["metadata"]["annotations"]["internal"] == "true"
        assert after["metadata"]["ownerReferences"] == [{**owner_reference(owner), "blockOwnerDeletion": False}]
        assert await first_selected(api, namespace, lambda: engine.apply(second)) == [stable, preview]
        after = await api.get(SERVICE, namespace, "shop")
        assert (after["spec"], after["metadata"]["labels"]) == (before["spec"], {"team": "a"})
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


RANGES = {"loadBalancerSourceRanges": ["192.0.2.0/24"]}


def manifest(name="shop", **spec):
    spec = {"selector": dict(shop.LABELS), "ports": [{"port": 80, "targetPort": 8080}], **spec}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


@pytest.fixture
def run_creates(api, caches):
    """Return a function that creates a manifest's Service as `run` does, and returns its spec."""

    class Store(ClusterRolloutStore):
        async def connection(self):
            return kubernetes.Connection(api, caches)

    async def create(rollout, document):
        name = document["metadata"]["name"]
        services = tuple(evolve(service) for service in rollout.services if service.name == name)
        for service in services:
            object.__setattr__(service, "manifest", document)
        await Store(AsyncExitStack()).create_missing([document], evolve(rollout, services=services), print)
        return (await api.get(SERVICE, rollout.namespace, name))["spec"]

    return create


@pytest.fixture
def patch_and_delete(opened, api):
    """Return a function that patches Service shop, releases, deletes it while no engine runs, and returns its spec."""

    async def delete(rollout, spec, **options):
        async with opened(rollout, **options) as engine:
            await engine.apply(rollout)
            await api.patch(SERVICE, rollout.namespace, "shop", {"spec": spec}, manager="ann")
            async with engine:
                await engine.wait_for(Healthy, timeout_s=60)
        before = await api.get(SERVICE, rollout.namespace, "shop")
        await api.delete(SERVICE, rollout.namespace, "shop")
        return before["spec"]

    return delete


async def test_run_keeps_patches_and_follows_a_changed_manifest(patch_and_delete, run_creates, opened, api, namespace):
    rollout = declared(namespace)
    public = {"type": "LoadBalancer", "loadBalancerSourceRanges": ["0.0.0.0/0"]}
    first = manifest(**public, sessionAffinity="ClientIP")
    await run_creates(rollout, first)
    before = await patch_and_delete(rollout, RANGES)

    async def created_from(document):
        spec = await run_creates(rollout, document)
        await api.delete(SERVICE, namespace, "shop")
        return spec

    assert await created_from(first) == before
    after = await created_from(manifest(**public, ports=[{"port": 81}]))
    assert ([port["port"] for port in after["ports"]], after["sessionAffinity"]) == ([81], "None")
    assert after.items() >= RANGES.items()
    after = await created_from(manifest())
    assert (after["type"], after["selector"]) == ("ClusterIP", before["selector"])
    async with opened(rollout) as engine:
        await engine.apply(rollout)  # like a stored rollout, it has no manifest
    assert (await api.get(SERVICE, namespace, "shop"))["spec"] == before


@pytest.mark.nightly
async def test_a_declared_address_is_never_given_up(patch_and_delete, run_creates, api, namespace):
    rollout = declared(namespace)
    await patch_and_delete(rollout, {})
    other = (await api.create(SERVICE, namespace, manifest("other", type="NodePort")))["spec"]
    for taken in (manifest(clusterIP=other["clusterIP"]), manifest(type="NodePort", ports=other["ports"])):
        with pytest.raises(Refused, match="already allocated"):
            await run_creates(rollout, taken)
    assert (await run_creates(rollout, manifest(clusterIP="None")))["clusterIP"] == "None"


@pytest.mark.nightly
async def test_a_new_owner_gets_no_copy(patch_and_delete, opened, api, namespace, monkeypatch):
    old = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    await patch_and_delete(declared(namespace), {"type": "NodePort"}, owner=old)
    record = await api.get(CONFIG_MAP, namespace, "bluegreen-shop")
    await api.delete(CONFIG_MAP, namespace, "app")
    new = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    get = api.get

    async def before_garbage_collection(kind, namespace, name):
        return record if (kind, name) == (CONFIG_MAP, "bluegreen-shop") else await get(kind, namespace, name)

    monkeypatch.setattr(api, "get", before_garbage_collection)
    async with opened(declared(namespace), owner=new) as engine:
        await engine.backend.prepare(engine.rollout)
    after = await api.get(SERVICE, namespace, "shop")
    assert after["spec"]["type"] == "ClusterIP"
    assert [owner["uid"] for owner in after["metadata"]["ownerReferences"]] == [new["metadata"]["uid"]]


async def test_the_service_of_an_orphaned_rollout_gets_no_owner(patch_and_delete, opened, api, namespace):
    owner = await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "app"}})
    before = await patch_and_delete(declared(namespace), {}, owner=owner)
    await api.patch(CONFIG_MAP, namespace, "bluegreen-shop", {"metadata": {"ownerReferences": None}})
    async with opened(declared(namespace)) as engine:
        await engine.apply(engine.rollout)
    after = await api.get(SERVICE, namespace, "shop")
    assert (after["spec"], after["metadata"].get("ownerReferences")) == (before, None)


async def test_a_service_with_an_owner_of_its_own_comes_back_only_by_apply_and_without_it(opened, api, namespace):
    owner = uncollected()  # the engine cannot tell whether it exists
    async with opened(declared(namespace)) as engine:
        await engine.apply(engine.rollout)
        await api.patch(SERVICE, namespace, "shop", {"metadata": {"ownerReferences": [owner_reference(owner)]}})
        async with engine:
            await engine.wait_for(Healthy, timeout_s=60)
        await api.delete(SERVICE, namespace, "shop")
        await engine.step()
        assert await names_of(api, SERVICE, namespace) == []
        await engine.apply(engine.rollout)
    assert "ownerReferences" not in (await api.get(SERVICE, namespace, "shop"))["metadata"]


async def test_a_port_keeps_its_node_port_when_its_protocol_changes(patch_and_delete, run_creates, namespace):
    await run_creates(declared(namespace), manifest(type="NodePort"))
    (before,) = (await patch_and_delete(declared(namespace), {}))["ports"]
    after = await run_creates(declared(namespace), manifest(type="NodePort", ports=[{"port": 80, "protocol": "UDP"}]))
    assert [(port["protocol"], port["nodePort"]) for port in after["ports"]] == [("UDP", before["nodePort"])]


async def test_a_node_port_can_move_to_another_port(patch_and_delete, run_creates, namespace):
    await run_creates(declared(namespace), manifest(type="NodePort"))
    (before,) = (await patch_and_delete(declared(namespace), {}))["ports"]
    ports = [{"name": "old", "port": 80}, {"name": "new", "port": 81, "nodePort": before["nodePort"]}]
    after = await run_creates(declared(namespace), manifest(type="NodePort", ports=ports))
    assert [port["nodePort"] == before["nodePort"] for port in after["ports"]] == [False, True]


async def test_two_releases_may_create_one_service_with_a_fixed_node_port(api, namespace):
    first = await api.create(SERVICE, namespace, manifest(type="NodePort"))
    second = manifest(type="NodePort", ports=first["spec"]["ports"])
    assert await create_service(api, declared(namespace), second, {}, second["spec"]) is False
    assert await api.get(SERVICE, namespace, "shop") == first


def two_rollouts(folder, namespace):
    """Write a manifest in which each rollout switches two Services, and a fifth Service belongs to neither."""
    documents = [manifest("shop-all")]
    for name in ("shop-a", "shop-b"):
        labels = {"app": name}
        template = {**declared(namespace).template, "metadata": {"labels": labels}}
        strategy = {"blueGreen": {"activeService": name}}
        spec = {"selector": {"matchLabels": labels}, "template": template, "strategy": strategy}
        routers = [{"service": {}}, {"name": "admin", "service": {"active": f"{name}-admin"}}]
        policy = {"rolloutRef": {"name": name}, "routers": routers, "settleSeconds": 0}
        named = {"metadata": {"name": name}}
        documents += [
            {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", **named, "spec": spec},
            {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "RolloutPolicy", **named, "spec": policy},
            manifest(name, selector=labels),
            manifest(f"{name}-admin", selector=labels),
        ]
    (folder / "both.yaml").write_text(yaml.safe_dump_all(documents))
    return str(folder / "both.yaml")


@pytest.mark.nightly
async def test_a_release_leaves_the_services_of_other_rollouts_to_them(cluster, api, namespace, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    file = two_rollouts(tmp_path, namespace)
    assert (await deploy_async(file, name="shop-a", backend="kubernetes", namespace=namespace)).ok
    assert await names_of(api, SERVICE, namespace) == ["shop-a", "shop-a-admin", "shop-all"]

    before = await api.get(SERVICE, namespace, "shop-a")
    await api.delete(SERVICE, namespace, "shop-a")
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", file, "shop-b")
    assert await names_of(api, SERVICE, namespace) == ["shop-a-admin", "shop-all", "shop-b", "shop-b-admin"]
    bluegreen(cluster.kubeconfig, namespace, "run", "-f", file)
    assert (await api.get(SERVICE, namespace, "shop-a"))["spec"] == before["spec"]


CHANGES = {
    "traffic policy": ({"type": "LoadBalancer", "externalTrafficPolicy": "Local"}, {"type": "LoadBalancer"}),
    "external IPs": ({"externalIPs": ["192.0.2.1"]}, {}),
}


@pytest.mark.sampled("traffic policy")
@pytest.mark.parametrize("change", CHANGES)
async def test_an_assigned_value_that_no_longer_fits_is_dropped(patch_and_delete, run_creates, namespace, change):
    old, new = CHANGES[change]
    await run_creates(declared(namespace), manifest(**old))
    before = await patch_and_delete(declared(namespace), {})
    after = await run_creates(declared(namespace), manifest(**new))
    assert (after["clusterIP"], after["ports"]) == (before["clusterIP"], before["ports"])
    assert not after.keys() & {"healthCheckNodePort", "externalIPs"}


async def test_a_service_that_is_no_longer_dual_stack_keeps_its_first_address(run_creates, api, namespace):
    spec = await run_creates(declared(namespace), manifest())
    await api.delete(SERVICE, namespace, "shop")
    dual = {**spec, "clusterIPs": [spec["clusterIP"], "2001:db8::1"], "ipFamilies": ["IPv4", "IPv6"]}
    await create_service(api, declared(namespace), manifest(**dual), {}, {"ipFamilyPolicy": "SingleStack"})
    assert (await api.get(SERVICE, namespace, "shop"))["spec"] == spec


@pytest.mark.parametrize("is_freed", [False, True])
async def test_a_shared_node_port_changes_only_if_it_stays_taken(api, namespace, monkeypatch, is_freed):
    ports = [{"name": protocol.lower(), "port": 443, "protocol": protocol} for protocol in ("TCP", "UDP")]
    ports = (await api.create(SERVICE, namespace, manifest("other", type="NodePort", ports=ports)))["spec"]["ports"]
    create = Api.create

    async def free_after_a_refusal(self, *arguments):
        try:
            return await create(self, *arguments)
        except Refused:
            await api.delete(SERVICE, namespace, "other")
            raise

    if is_freed:
        monkeypatch.setattr(Api, "create", free_after_a_refusal)
    await create_service(api, declared(namespace), manifest(type="NodePort", ports=ports), {}, {})
    tcp, udp = (port["nodePort"] for port in (await api.get(SERVICE, namespace, "shop"))["spec"]["ports"])
    assert (tcp, tcp == ports[0]["nodePort"]) == (udp, is_freed)


@pytest.mark.sampled("clusterIP")
@pytest.mark.parametrize("taken", ["clusterIP", "http", "admin", "healthCheckNodePort"])
async def test_only_an_address_that_is_taken_changes(patch_and_delete, opened, api, namespace, taken):
    def addresses(spec):
        node_ports = {port["name"]: port["nodePort"] for port in spec["ports"]}
        return node_ports | {key: spec[key] for key in ("clusterIP", "healthCheckNodePort")}

    ports = [{"name": "http", "port": 80}, {"name": "admin", "port": 81}]
    patch = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": ports}
    before = addresses(await patch_and_delete(declared(namespace), patch))
    node_port = {"type": "NodePort", "ports": [{"port": 80, "nodePort": before[taken]}]}
    spec = {taken: before[taken]} if taken == "clusterIP" else node_port
    await api.create(SERVICE, namespace, manifest("other", **spec))
    async with opened(declared(namespace)) as engine:
        await engine.step()
    after = addresses((await api.get(SERVICE, namespace, "shop"))["spec"])
    assert [key for key in before if before[key] != after[key]] == [taken]


@pytest.mark.nightly
@pytest.mark.parametrize("flags", [(), ("--server-side", "--force-conflicts", "--field-manager=gitops")])
async def test_a_service_that_another_client_applied_is_not_recreated(opened, cluster, api, namespace, flags):
    async with opened(declared(namespace)) as engine, engine:
        await release(engine, engine.rollout)
    command = ["kubectl", f"--kubeconfig={cluster.kubeconfig}", "-n", namespace, "apply", *flags, "-f", "-"]
    await asyncio.to_thread(subprocess.run, command, input=json.dumps(manifest()), text=True, check=True, timeout=60)
    async with opened(declared(namespace)) as engine:
        await engine.step()
        await api.delete(SERVICE, namespace, "shop")
        await engine.step()
    assert await names_of(api, SERVICE, namespace) == []


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["shop", "shop-metrics"])
async def test_an_idle_engine_repeats_a_failed_recreation(cluster, api, namespace, monkeypatch, name):
    monkeypatch.setattr(deleted_services, "RETRY_S", 0.1)
    monkeypatch.setattr(kubernetes.lease, "RENEW_S", 0.3)
    rollout = declared(namespace)
    rollout = evolve(rollout, services=(*rollout.services, evolve(rollout.services[0], name="shop-metrics")))
    create, failures = Api.create, [BackendError("the webhook is down") for _ in range(4)]

    async def fail_at_first(self, kind, *arguments):
        if kind == SERVICE and failures:
            raise failures.pop()
        return await create(self, kind, *arguments)

    async with engines_of(cluster.kubeconfig) as engines:
        await engines.apply(rollout)
        await lease_lasts(api, namespace, 120)
        before = await api.get(SERVICE, namespace, name)
        monkeypatch.setattr(Api, "create", fail_at_first)
        assert (await recreated(api, namespace, name))["spec"] == before["spec"]


@pytest.mark.nightly
async def test_run_pins_the_service_of_a_second_router(opened, run_creates, api, namespace):
    routers = (*QUICK.routers, RouterSpec(name="admin", kind="service", options={"active": "shop-admin"}))
    options = {"policy": evolve(QUICK, routers=routers), "auto_promotion_enabled": False}
    first, second = (version(namespace, number, **options) for number in (1, 2))
    await run_creates(first, manifest("shop-admin"))
    async with opened(first) as engine, engine:
        stable = await release(engine, first)
        await release(engine, second, Paused)
    await api.delete(SERVICE, namespace, "shop-admin")
    assert (await run_creates(second, manifest("shop-admin")))["selector"] == {**shop.LABELS, HASH_LABEL: stable}
    assert (await run_creates(second, manifest("shop-all")))["selector"] == shop.LABELS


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


@pytest.mark.nightly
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

    cluster.ask("POST", f"/api/v1/namespaces/{namespace}/services", json.dumps(manifest()))  # it names no revision
    async with opened(version(namespace, 1)) as engine:
        assert (await engine.status()).phase == "Progressing"
        command = [*BLUEGREEN, "list", "--backend", "kubernetes", "--namespace", namespace]
        env = {**environment(), "KUBECONFIG": str(cluster.kubeconfig)}
        listed = await asyncio.to_thread(subprocess.run, command, env=env, capture_output=True, text=True, check=True)
        assert (await engine.status()).message in listed.stderr
        assert "bluegreen serve" in listed.stderr
        await engine.step()
        assert (await engine.status()).phase == "Healthy"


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

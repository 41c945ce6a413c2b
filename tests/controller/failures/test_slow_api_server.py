"""The controller, the library and the CLI with an API server that is slow, busy or behind a bad proxy."""

from __future__ import annotations

import asyncio
import logging
import os
import ssl
import sys
from base64 import b64encode
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager
from pathlib import Path
from uuid import uuid4

import pytest
import yaml
from aiohttp import ClientTimeout
from attrs import evolve

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client import api as client
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, LEASE, REPLICA_SET, Kind
from bluegreen.controller.manager import ManagerOptions, RequestCounter, run_manager
from bluegreen.core.spec import BlueGreen
from bluegreen.engine.follow import with_retries
from bluegreen.errors import Conflict
from tests.backends.kubernetes.fault_proxy import Trouble, faulty
from tests.backends.kubernetes.shop import expose
from tests.cluster.cluster import Cluster
from tests.cluster.fixtures import new_namespace
from tests.controller.shop import ACTIVE, Shop, template
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(600), pytest.mark.nightly]
WEBHOOKS = Kind("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "validatingwebhookconfigurations")
WRITTEN = ("rollouts", "rollouts/status", "replicasets", "services", "configmaps", "leases", "events")
LEADER = "bluegreen-controller"
QUIET_S = 3
"""Seconds for the controller's last writes. A slow write that overlaps with one has to start again."""


async def certificate(folder: Path) -> ssl.SSLContext:
    key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", "key.pem")
    names = ("-subj", "/CN=webhook", "-addext", "subjectAltName=IP:127.0.0.1")
    command = ("openssl", "req", "-x509", *key, *names, "-out", "cert.pem")
    assert await (await asyncio.create_subprocess_exec(*command, cwd=folder)).wait() == 0
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(folder / "cert.pem", folder / "key.pem")
    return context


@asynccontextmanager
async def dead_webhook(
    api: Api, namespace: str, *resources: str, folder: Path | None = None
) -> AsyncGenerator[list[asyncio.StreamWriter]]:
    """Make writes of these resources in the namespace slow. Yield the connections of the webhook calls so far.

    The API server gives up a TLS handshake after 10 s. With a `folder` for a certificate, writes take 30 s instead.
    """
    calls = list[asyncio.StreamWriter]()
    tls = await certificate(folder) if folder else None
    trust = {"caBundle": b64encode((folder / "cert.pem").read_bytes()).decode()} if folder else {}
    server = await asyncio.start_server(lambda _, writer: calls.append(writer), "127.0.0.1", 0, ssl=tls)
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "scope": "Namespaced"}
    webhook = {
        "name": "dead.test.bluegreen.dev",
        "clientConfig": {"url": f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}/", **trust},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        "rules": [{**rule, "resources": [*resources, "secrets"]}],
        "failurePolicy": "Ignore",
        "timeoutSeconds": 30 if folder else 10,
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    await api.create(WEBHOOKS, "", {"metadata": {"name": namespace}, "webhooks": [webhook]})
    try:
        while not calls:  # the API server takes a moment to load the configuration
            secret = {"metadata": {"generateName": "probe-"}}
            probe = asyncio.create_task(api.create(Kind("v1", "Secret", "secrets"), namespace, secret))
            await asyncio.sleep(0.3)
            probe.cancel()
        yield calls
    finally:
        await api.delete(WEBHOOKS, "", namespace)
        # Stop accepting, and let the last accepted connections reach `calls`. Otherwise their sockets would leak.
        asyncio.get_running_loop().remove_reader(server.sockets[0].fileno())
        await asyncio.sleep(0.2)
        server.close()
        for call in calls:
            call.transport.abort()


async def serves(shop: Shop, version: str) -> None:
    await until(shop.live, within_s=300, every_s=0.25, holds=lambda live: live == version)


@pytest.fixture
def namespaces(cluster: Cluster) -> Iterator[Callable[[], str]]:
    """A function that creates a namespace for this test."""
    with ExitStack() as stack:
        yield lambda: stack.enter_context(new_namespace(cluster, f"test-{uuid4().hex[:8]}"))


def kubeconfig_for(cluster: Cluster, namespace: str, folder: Path) -> str:
    config = yaml.safe_load(cluster.kubeconfig.read_text())
    config["contexts"][0]["context"]["namespace"] = namespace
    (folder / namespace).write_text(yaml.safe_dump(config))
    return str(folder / namespace)


async def controller_releases(world: World) -> None:
    shop = await world.deploy(strategy={"previewService": ""})
    await shop.declare(paused=True, template=template("v2"))
    await shop.becomes("Paused")
    await shop.stays(QUIET_S)
    async with dead_webhook(world.api, world.namespace, *WRITTEN):
        await with_retries(lambda: shop.declare(paused=False))
        await serves(shop, "v2")


async def controller_rolls_back(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 900})
    await shop.upgrade("v2")
    await shop.stays(QUIET_S)
    async with dead_webhook(world.api, world.namespace, *WRITTEN):
        await with_retries(shop.abort)
        await serves(shop, "v1")


async def with_library(api: Api, namespace: str, kubeconfig: str, *versions: str) -> tuple[Shop, Rollout]:
    """Release these versions without the controller."""
    await expose(api, namespace, ACTIVE)
    strategy = BlueGreen(active_service=ACTIVE, scale_down_delay_seconds=900)
    rollout = Rollout(name="shop", namespace=namespace, template=template("v1"), strategy=strategy)
    async with kubernetes.connect(rollout, kubeconfig=kubeconfig) as backend, Engine(rollout, backend) as engine:
        for version in versions:
            await engine.apply(evolve(rollout, template=template(version)))
            await engine.wait_for(Healthy, timeout_s=300)
    return Shop(api, namespace, ""), rollout


async def library_releases(api: Api, namespace: str, kubeconfig: str) -> None:
    shop, rollout = await with_library(api, namespace, kubeconfig, "v1")
    async with dead_webhook(api, namespace, *WRITTEN), kubernetes.connect(rollout, kubeconfig=kubeconfig) as backend:
        await Engine(rollout, backend).apply(evolve(rollout, template=template("v2")))
        async with Engine(rollout, backend):
            await serves(shop, "v2")
            assert await kubernetes.DriverLease(api, "shop", namespace).holder()


async def cli_rolls_back(api: Api, namespace: str, kubeconfig: str) -> None:
    shop, _ = await with_library(api, namespace, kubeconfig, "v1", "v2")
    async with dead_webhook(api, namespace, *WRITTEN):
        command = ("-m", "bluegreen", "abort", "shop", "--backend=kubernetes", f"--namespace={namespace}")
        process = await asyncio.create_subprocess_exec(
            sys.executable, *command, env=os.environ | {"KUBECONFIG": kubeconfig}
        )

        async def has_ended() -> bool:
            return process.returncode is not None or await shop.live() == "v1"

        await until(has_ended, within_s=300, every_s=0.25)
    assert (await process.wait(), await shop.live()) == (0, "v1")


async def test_releases_and_rollbacks_succeed_behind_a_dead_admission_webhook(
    cluster: Cluster,
    api: Api,
    access: Path,
    namespaces: Callable[[], str],
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
) -> None:
    """Each scenario takes most of a minute, so they run together. The controller's Lease is slow from the start."""
    caplog.set_level(logging.INFO, "bluegreen")
    home = namespaces()
    kubeconfig = kubeconfig_for(cluster, home, tmp_path)
    await api.create(LEASE, home, {"metadata": {"name": LEADER}})
    async with dead_webhook(api, home, "leases"):
        with beside(run_manager(ManagerOptions(kubeconfig, instance=home, metrics_port=0))):
            async with asyncio.TaskGroup() as group:
                group.create_task(controller_releases(World(api, namespaces(), home)))
                group.create_task(controller_rolls_back(World(api, namespaces(), home)))
                group.create_task(library_releases(api, namespaces(), kubeconfig))
                group.create_task(cli_rolls_back(api, namespaces(), kubeconfig))
            states = [line for line in caplog.messages if f"(Lease {home}/{LEADER})" in line]
            assert states[-1].endswith("is the leader")
            assert sum(line.endswith("is the leader") for line in states) == 1, "it never lost the leadership"
            await api.patch(WEBHOOKS, "", home, {"webhooks": None})  # so that the controller stops quickly


async def test_an_abort_does_not_wait_for_slow_writes_of_other_objects(
    api: Api, access: Path, namespace: str, tmp_path: Path
) -> None:
    """When the abort arrives, the only worker is scaling up and relabelling, and each of those writes takes 30 s."""
    options = ManagerOptions(str(access), instance=namespace, workers=1, metrics_port=0, leader_elect=False)
    with beside(run_manager(options)):
        shop = await World(api, namespace, namespace).deploy(replicas=3, strategy={"scaleDownDelaySeconds": 900})
        await shop.upgrade("v2")
        await shop.stays(QUIET_S)
        async with dead_webhook(api, namespace, "replicasets", folder=tmp_path) as calls:
            probes = len(calls)
            change = {"replicas": 4, "strategy": {"blueGreen": {"activeMetadata": {"labels": {"role": "live"}}}}}
            await api.patch(shop.kind, namespace, "shop", {"spec": change})
            await until(lambda: len(calls) > probes)
            await shop.abort()
            await shop.shows("v1")
            specs = [replica_set["spec"] for replica_set in (await api.list(REPLICA_SET, namespace))[0]]
            written = [(spec["replicas"], "role" in spec["template"]["metadata"]["labels"]) for spec in specs]
            assert written == [(3, False)] * 2, "no slow write has ended yet"


async def test_a_write_is_retried_after_the_delay_that_a_busy_server_asks_for(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    version = (await api.create(CONFIG_MAP, namespace, {"metadata": {"name": "map"}}))["metadata"]["resourceVersion"]
    statuses = list[int]()
    async with faulty(cluster.kubeconfig, tmp_path) as faults:

        def answered(_verb: str, _resource: str, status: int) -> None:
            statuses.append(status)
            faults.trouble = Trouble()

        async with connect(kubeconfig=str(faults.kubeconfig), interceptor=RequestCounter(answered)) as busy:
            change = {"metadata": {"resourceVersion": version}, "data": {"key": "first"}}
            faults.trouble = Trouble(busy_s=3)
            await busy.patch(CONFIG_MAP, namespace, "map", change)
            faults.trouble = Trouble(busy_s=0)
            with pytest.raises(Conflict):
                await busy.patch(CONFIG_MAP, namespace, "map", change | {"data": {"key": "stale"}})
    assert statuses == [429, 200, 429, 409]
    assert (await api.get(CONFIG_MAP, namespace, "map"))["data"] == {"key": "first"}


async def test_a_watch_that_is_cut_goes_silent_or_loses_its_login_resumes_without_a_list(
    cluster: Cluster,
    api: Api,
    namespace: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    assert client.HEARTBEAT_S < client.WATCH_TIMEOUT.sock_read <= 45
    monkeypatch.setattr(client, "HEARTBEAT_S", 1)
    monkeypatch.setattr(client, "WATCH_TIMEOUT", ClientTimeout(sock_read=2))
    caplog.set_level(logging.INFO, "bluegreen")
    verbs = list[str]()
    async with AsyncExitStack() as stack:
        faults = await stack.enter_async_context(faulty(cluster.kubeconfig, tmp_path))
        counter = RequestCounter(lambda verb, *_: verbs.append(verb))
        proxied = await stack.enter_async_context(connect(kubeconfig=str(faults.kubeconfig), interceptor=counter))
        maps = (await stack.enter_async_context(Informers(proxied))).of(CONFIG_MAP, namespace)

        async def arrives(name: str) -> None:
            await api.create(CONFIG_MAP, namespace, {"metadata": {"name": name}})
            await until(lambda: maps.get(namespace, name))

        await until(lambda: verbs.count("watch") >= 2)  # the server ends each request, and the watch continues
        faults.cut_watches()
        await arrives("after-the-cut")

        faults.trouble = Trouble(deaf=True)
        await until(lambda: "did not answer in time" in caplog.text)
        faults.trouble = Trouble()
        await arrives("after-the-silence")

        caplog.clear()
        faults.expire()
        await until(lambda: "the credentials were rejected" in caplog.text)
        faults.log_in()
        await arrives("after-the-login")
    assert verbs.count("list") == 1
    assert caplog.text.count("the credentials were rejected") == 1
    assert "can watch configmaps again" in caplog.text

"""Upgrades from a controller that reads only record schema 1: aborts while it has the Lease, and its revisions.

`tests/pods/test_upgrade.py` has the whole upgrade, on real pods.
"""

import asyncio
import os
from urllib.request import urlopen

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import JOB, LEASE, OWN_ROLLOUT, REPLICA_SET, ROLLOUT, SERVICE
from bluegreen.controller.status.command_requests import request_types
from tests.backends.kubernetes import server
from tests.backends.kubernetes.load import load
from tests.backends.kubernetes.shop import template
from tests.cluster.process import Processes
from tests.compat import scenario
from tests.compat.releases import REFUSAL, SCHEMA_1_RELEASE, command_of
from tests.controller import shop as scripted
from tests.controller.program import bluegreen, installed
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [
    pytest.mark.real,
    pytest.mark.cluster,
    pytest.mark.timeout(400),
    pytest.mark.usefixtures("access"),  # creates bluegreen's CRDs
]


@pytest.fixture
def processes(cluster, tmp_path):
    with Processes(cluster.network, tmp_path) as running:
        yield running


@pytest.fixture
def replicas(cluster, namespace, processes, tmp_path):
    """An old and a new replica of the controller for this namespace. Neither is running yet."""
    kubeconfig = installed(cluster, namespace, tmp_path, namespaced=True)
    old, new = (bluegreen(processes, kubeconfig, namespace, f"--namespace={namespace}") for _ in range(2))
    return evolve(old, name="old", command=[*command_of(SCHEMA_1_RELEASE), *old.command[1:]]), new


async def abort(shop, form, cluster):
    """Request an abort. The command returns only after the rollback."""
    if form == "status.abort":
        await shop.abort()
    else:
        words = ["abort", "shop", "--backend", "kubernetes", "--namespace", shop.namespace]
        await asyncio.to_thread(scenario.bluegreen, *words, env={**os.environ, "KUBECONFIG": str(cluster.kubeconfig)})


def failed_reconciles(replica):
    """Return how often a replica has failed to reconcile the Rollout. Its log has a repeated error only once."""
    with urlopen(replica.health.replace("/readyz", "/metrics"), timeout=30) as response:
        lines = response.read().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("rollout_reconcile_error{"))


async def versions(shop):
    """Return the resourceVersions of the Rollout, the Services and the ReplicaSets."""
    lists = [await shop.api.list(kind, shop.namespace) for kind in (shop.kind, SERVICE, REPLICA_SET)]
    return [item["metadata"]["resourceVersion"] for items, _ in lists for item in items]


@pytest.mark.sampled("status.abort-argoproj.io", "command-bluegreen.dev")
@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT], ids=["argoproj.io", "bluegreen.dev"])
@pytest.mark.parametrize("form", ["status.abort", "command"])
async def test_an_abort_waits_while_an_old_replica_leads(cluster, api, namespace, processes, replicas, form, kind):
    old, new = replicas
    world = World(api, namespace, namespace)
    await world.make(LEASE, "bluegreen-controller", spec={})  # a missing Lease is taken only after its duration
    new.start()
    old.start()
    shop = await world.declare(template("finish"), kind=kind, strategy={"scaleDownDelaySeconds": 600})
    ports = {"spec": {"ports": [{"port": 80, "targetPort": server.PORT}]}}
    service = await api.patch(SERVICE, namespace, "shop", ports)
    v1 = (await shop.becomes("Healthy"))["status"]["stableRS"]
    await shop.declare(template=template("finish", image="shop:v2"))
    v2 = (await shop.becomes("Healthy"))["status"]["stableRS"]

    async with load(f"http://{service['spec']['clusterIP']}/", per_s=40) as traffic:
        await asyncio.to_thread(new.stop)
        before = await versions(shop)
        await until(lambda: REFUSAL in old.said(), old.said)
        assert await versions(shop) == before

        aborting = asyncio.create_task(abort(shop, form, cluster))
        requested = await until(shop.get, "the request", holds=lambda rollout: rollout["status"].get("abort"))
        assert len(request_types(requested)) == int(form == "command")
        refusals = failed_reconciles(old)
        await until(lambda: failed_reconciles(old) > refusals, old.said)
        assert await traffic.new.after() == {v2}
        await asyncio.to_thread(old.stop)
        assert await shop.get() == requested
        assert (await versions(shop))[1:] == before[1:]

        processes.start(new.name, new.command)  # without waiting for it, which would block the load
        await aborting
        aborted = await shop.becomes("Degraded")
        await until(lambda: traffic.reaches(v1))
    assert request_types(aborted) == []
    assert [entry["what"] for entry in scenario.cluster_record(aborted)["history"]].count("Aborted") == 1
    assert await shop.traffic() == ["v1", "v2", "v1"]
    assert traffic.failed == []


@pytest.mark.nightly
async def test_an_old_controller_carries_out_the_abort_of_the_new_command(cluster, api, namespace, replicas):
    old, _ = replicas
    world = World(api, namespace, namespace)
    await world.make(LEASE, "bluegreen-controller", spec={})
    old.start()
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 600})
    await shop.upgrade("v2")

    await abort(shop, "command", cluster)
    aborted = await shop.becomes("Degraded")
    assert (scenario.cluster_record(aborted).get("schema", 1), request_types(aborted)) == (1, [])
    assert await shop.traffic() == ["v1", "v2", "v1"]


def with_empty(version, **fields):
    """Return a pod template with more fields in its spec."""
    plain = scripted.template(version)
    return {**plain, "spec": {**plain["spec"], **fields}}


async def attempt_after_reconcile(shop):
    """Return the attempt and its revision, once the running controller has acted on a harmless edit."""
    await shop.declare(revisionHistoryLimit=(await shop.get())["spec"].get("revisionHistoryLimit", 10) + 1)
    record = scenario.cluster_record(await shop.becomes("Healthy|Progressing|Paused|Degraded"))
    return record["attempt"], record["current"]


@pytest.mark.sampled("v1-migrating")
@pytest.mark.parametrize("moment", ["migrating", "released"])
@pytest.mark.parametrize("version", ["v1", "v2"])
async def test_an_upgrade_starts_no_release(cluster, api, namespace, replicas, tmp_path, version, moment):
    """With `v1`, the old controller makes a second revision that differs only in an empty value."""
    old, new = replicas
    log, may_end = tmp_path / "migrations", tmp_path / "may-end"
    script = f"echo start >> {log}; until [ -e {may_end} ]; do sleep 0.1; done; echo end >> {log}"
    pod = scripted.template("migrate", run="true")
    pod["metadata"]["labels"] = {}
    pod["spec"]["containers"][0]["command"] = ["sh", "-c", script]
    hooks = {"beforePreview": [{"name": "migrate", "job": {"spec": {"template": pod}}}]}
    world = World(api, namespace, namespace)
    await world.make(LEASE, "bluegreen-controller", spec={})
    old.start()
    may_end.touch()
    shop = await world.deploy(kind=OWN_ROLLOUT, policy={"hooks": hooks}, strategy={"scaleDownDelaySeconds": 600})
    first = (await shop.status())["stableRS"]
    may_end.unlink()
    await shop.declare(template=with_empty(version, priorityClassName=""))
    await until(lambda: log.read_text().split() == ["start", "end", "start"])
    if moment == "released":
        may_end.touch()
        await shop.becomes("Healthy")
    _, second = before = await attempt_after_reconcile(shop)
    assert second != first

    await asyncio.to_thread(old.stop)
    new.start()
    assert await attempt_after_reconcile(shop) == before
    may_end.touch()
    assert (await shop.becomes("Healthy"))["status"]["stableRS"] == second

    await shop.declare(template=with_empty(version, nodeSelector={}))  # no revision has exactly this template
    assert await attempt_after_reconcile(shop) == before
    assert (await shop.versions()).keys() == {first, second}
    assert len((await api.list(JOB, namespace))[0]) == 2
    assert log.read_text().split() == ["start", "end"] * 2

    # A command knows the template's revision even if no controller has seen the spec.
    await asyncio.to_thread(new.stop)
    await shop.declare(template=with_empty(version, hostname=""))
    aborting = asyncio.create_task(abort(shop, "command", cluster))
    await until(shop.status, "the request", holds=lambda status: status.get("abort") or aborting.done())
    new.start()
    await aborting
    phase = "Healthy" if version == "v1" else "Degraded"  # the template of v1 also fits the first revision
    assert (await shop.becomes(phase))["status"]["blueGreen"]["activeSelector"] == first

"""Another rollout and its terminating pods, as read from a simulated API server."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends.dependencies import DependencyReader
from bluegreen.backends.kubernetes import Connection, backend_for
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, HASH_LABEL, LEASE, POD, ROLLOUT, ROLLOUTS, SERVICE
from bluegreen.backends.kubernetes.dependencies import ClusterDependencies
from bluegreen.backends.kubernetes.lease import lease_spec
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.backends.kubernetes.workloads.terminating import TerminatingPods
from bluegreen.client.job.job import Job, JobOptions
from bluegreen.client.opening import client_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.given import GivenBackendRollout
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import BlueGreen, Dependency, Rollout, RolloutPolicy, ScaleDown, WorkloadRef
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.machinery import Machinery
from tests.controller.simulated.server import Refusal, Server
from tests.support.engines import virtual

DELETING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}


def declared(name, image="v1", **policy):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": image}]}}
    strategy = BlueGreen(name, scale_down_delay_seconds=1)
    return Rollout(name, strategy, template=template, policy=RolloutPolicy(**policy))


def add_pod(server, owner, *, kind="ReplicaSet", phase="Running", **metadata):
    owners = [{"kind": kind, "name": owner, "uid": "gone", "controller": True}] if kind else []
    metadata |= {"name": "old", "generateName": f"{owner}-", "labels": {HASH_LABEL: "abc"}, "ownerReferences": owners}
    server.create(POD, "default", {"metadata": metadata, "status": {"phase": phase}})


@pytest.mark.parametrize(
    ("owner", "pod", "scale_down", "counts"),
    [
        ("api-abc", DELETING, None, True),
        ("api-abc", {}, None, True),
        ("api-abc", {"kind": ""}, None, True),
        ("adopted-77f", DELETING, None, True),
        ("api-abc", {"phase": "Failed"}, None, False),
        ("api-abc", {"phase": "Succeeded"}, None, False),
        ("api-abc", {"kind": "Job"}, None, False),
        ("api-worker-abc", DELETING, None, False),
        ("legacy-77f", {}, ScaleDown.ON_SUCCESS, True),
        ("legacy-77f", {}, ScaleDown.NEVER, False),
        ("legacy-77f", DELETING, ScaleDown.NEVER, True),
    ],
)
def test_only_a_pod_of_the_rollout_that_may_still_run_counts_as_terminating(owner, pod, scale_down, counts):
    async def main():
        server = Server()
        add_pod(server, owner, **pod)
        rollout = evolve(declared("api"), workload_ref=scale_down and WorkloadRef("legacy", scale_down=scale_down))
        body = {"metadata": {"name": "adopted-77f", "uid": "1", "generation": 2}, "spec": {"replicas": 0}}
        revisions = [ReplicaSetRevision("def", 1, "{}", {**body, "status": {"observedGeneration": 2}})]
        return await TerminatingPods().read(SimulatedApi(server), rollout, revisions)

    assert virtual_time.run(main()) == ({"abc"} if counts else set())


@virtual
async def test_a_revision_counts_as_terminating_until_kubernetes_has_seen_its_scale_down():
    api = SimulatedApi(Server())
    pods = TerminatingPods()
    body = {"metadata": {"name": "api-abc", "uid": "1", "generation": 2}, "spec": {"replicas": 0}}
    for seen, terminating in (1, {"abc"}), (2, set()):
        revision = ReplicaSetRevision("abc", 1, "{}", {**body, "status": {"observedGeneration": seen}})
        assert await pods.read(api, declared("api"), [revision]) == terminating


@virtual
async def test_a_rollout_with_a_config_map_record_holds_the_gate_until_its_last_pod_is_gone():
    server = Server()
    Machinery(server)
    for name in ("api", "web"):
        server.create(SERVICE, "default", {"metadata": {"name": name}, "spec": {"selector": {"app": name}}})
    api = SimulatedApi(server)
    web = declared("web", after=(Dependency("api"),))
    async with Informers(api) as caches:
        opened = Connection(api, caches)
        async with backend_for(declared("api"), opened) as backend, Engine(declared("api"), backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
        add_pod(server, "api-abc", **DELETING)
        async with backend_for(web, opened) as backend, Engine(web, backend) as engine:
            assert "still has its old revision abc" in (await engine.wait_for(Paused, timeout_s=60)).message
            await asyncio.sleep(20)
            version = server.version
            await asyncio.sleep(40)
            changed = {one.body["metadata"]["name"] for one in server.changes if one.number > version}
            assert not changed & {"bluegreen-api", "bluegreen-web"}
            server.delete(POD, "default", "old")
            await asyncio.sleep(4)
            assert not isinstance((await backend.records.load()).record.phase, Paused)
            await engine.wait_for(Healthy, timeout_s=60)
        async with backend_for(declared("api"), opened, drive=False) as backend:
            await Engine(declared("api"), backend).apply(declared("api", "v2"))
        assert (await ClusterDependencies(api, caches).read("api", "default")).obstacle == "has a release in progress"


@pytest.mark.search
@pytest.mark.parametrize(
    ("scene", "code", "least_s"),
    [("terminating", Exit.OK, 100), ("stuck", Exit.PAUSED, 300), ("driven", Exit.OK, 400), ("left", Exit.PAUSED, 0)],
)
def test_a_job_waits_at_the_gate_only_while_the_dependency_makes_progress(scene, code, least_s):
    async def main():
        server = Server()
        Machinery(server)
        for name in ("api", "web"):
            server.create(SERVICE, "default", {"metadata": {"name": name}, "spec": {"selector": {"app": name}}})
        client = SimulatedApi(server)
        loop = asyncio.get_running_loop()
        web = declared("web", after=(Dependency("api"),))
        api = evolve(declared("api"), strategy=BlueGreen("api", scale_down_delay_seconds=420))
        async with Informers(client) as caches, AsyncExitStack() as running:
            opened = Connection(client, caches)
            engine = Engine(api, await running.enter_async_context(backend_for(api, opened)))
            await running.enter_async_context(engine)
            await engine.wait_for(Healthy, timeout_s=60)
            if scene in ("driven", "left"):
                await engine.apply(api.with_template(declared("api", "v2").template))
                await asyncio.sleep(20)
            else:
                add_pod(server, "api-abc", **DELETING)
                loop.call_later(100 if scene == "terminating" else 9000, server.delete, POD, "default", "old")
            if scene == "driven":
                server.create(LEASE, "default", {"metadata": {"name": "bluegreen-api"}, "spec": lease_spec("ci", 3600)})
            else:
                await running.aclose()
            began_s = loop.time()
            async with backend_for(web, opened) as backend:
                client = client_of(GivenBackendRollout(web, backend))
                await Engine(web, backend).apply(web)
                ending = await Job(client, web, JobOptions(), LoggedProgress()).run(StopSignal())
                return ending.code, loop.time() - began_s

    result, took_s = virtual_time.run(main())
    assert (result, least_s <= took_s < least_s + 60) == (code, True)


class Forbidding(Server):
    kinds = ()

    def answer(self, ask):
        if ask.kind in self.kinds:
            raise Refusal(403, f'User "deployer" cannot get resource "{ask.kind.plural}"')
        return super().answer(ask)


@virtual
async def test_the_obstacle_says_why_a_rollout_cannot_be_used():
    server = Forbidding()
    api = SimulatedApi(server)

    async def obstacle():
        reader = DependencyReader(ClusterDependencies(api, Informers(api)).read)
        return (await reader(declared("web", after=(Dependency("api"),))))[0].obstacle

    assert await obstacle() == "does not exist"
    server.kinds = ROLLOUTS
    assert (await obstacle()).startswith("cannot be read: it has no ConfigMap bluegreen-api, and ")
    server.kinds = ()
    server.create(CONFIG_MAP, "default", {"metadata": {"name": "bluegreen-api"}})
    assert "is damaged" in await obstacle()
    server.patch(CONFIG_MAP, "default", "bluegreen-api", {"data": {"record": '{"schema": "private"}', "rollout": ""}})
    assert "private" not in await obstacle()
    server.create(ROLLOUT, "default", {"metadata": {"name": "api"}, "spec": {}})
    assert "controller has not started" in await obstacle()
    progressing = {"type": "Progressing", "lastUpdateTime": "2026-01-01T00:00:00Z"}
    server.patch(ROLLOUT, "default", "api", {"status": {"conditions": [7, progressing]}}, "status")
    assert "Argo's controller" in await obstacle()
    server.patch(ROLLOUT, "default", "api", {"metadata": DELETING})
    assert await obstacle() == "is being deleted"

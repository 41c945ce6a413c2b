"""The stand-in for a kubelet, held against the real controllers that read what it writes."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import time
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientError, ClientSession, TCPConnector

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, JOB, POD, REPLICA_SET, SERVICE, Object
from tests.backends.kubernetes.jobs.support import SLEEPS
from tests.cluster.node.back_off import BackOff
from tests.cluster.node.client import Client, connect
from tests.cluster.node.node import Node
from tests.cluster.node.pod import Pod
from tests.cluster.process import mentioned
from tests.support.waiting import WITHIN_S, until

pytestmark = [pytest.mark.real, pytest.mark.cluster]

APP = {"name": "app", "image": "shop:v1", "ports": [{"name": "http", "containerPort": 8080}]}
SHOP = {"metadata": {"name": "shop"}, "spec": {"selector": {"app": "shop"}, "ports": [{"port": 80}]}}
SERVED = APP | {
    "command": ["python", "-m", "tests.cluster.node.app"],
    "env": [{"name": "REVISION", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['app']"}}}],
    "readinessProbe": {"httpGet": {"path": "/healthz", "port": "http"}, "periodSeconds": 1},
}


def script(**annotations: str | None) -> Mapping[str, str | None]:
    """Annotations for the node: `ready_after="2s"`."""
    return {f"test.bluegreen.dev/{key.replace('_', '-')}": value for key, value in annotations.items()}


def pod(container: Mapping[str, Any] = APP, spec: Mapping[str, Any] | None = None, **annotations: str | None) -> Any:
    """A pod, or the template of one."""
    meta = {"labels": {"app": "shop"}, "annotations": script(**annotations)}
    return {"metadata": meta, "spec": {"containers": [container], **(spec or {})}}


def conditions(pod: Object) -> Mapping[str, str]:
    """The status of each condition of a pod."""
    return {one["type"]: one["status"] for one in pod.get("status", {}).get("conditions", ())}


def why(pod: Object) -> str:
    """Why a pod's container waits."""
    statuses = pod.get("status", {}).get("containerStatuses") or [{}]
    return str(statuses[0].get("state", {}).get("waiting", {}).get("reason", ""))


class Seen:
    """What the API server says of the objects of a namespace."""

    def __init__(self, api: Api, namespace: str) -> None:
        self.api, self.namespace = api, namespace

    async def pod(self, name: str) -> Object:
        """A pod."""
        return await self.api.get(POD, self.namespace, name)

    async def ready(self, name: str) -> Object | None:
        """A pod, if it is ready."""
        found = await self.pod(name)
        return found if conditions(found).get("Ready") == "True" else None

    async def endpoints(self) -> dict[str, Mapping[str, bool]]:
        """The addresses behind all Services, and their conditions."""
        slices, _ = await self.api.list(ENDPOINT_SLICE, self.namespace)
        return {one["addresses"][0]: one["conditions"] for part in slices for one in part["endpoints"] or ()}


@pytest.fixture
def seen(api: Api, namespace: str) -> Seen:
    """The test's namespace."""
    return Seen(api, namespace)


async def create(seen: Seen, name: str, body: dict[str, Any]) -> None:
    """A pod of this name."""
    await seen.api.create(POD, seen.namespace, body | {"metadata": {**body["metadata"], "name": name}})


async def test_a_replica_set_is_available_and_its_service_has_every_address(seen: Seen) -> None:
    await seen.api.create(SERVICE, seen.namespace, SHOP)
    selector = {"matchLabels": {"app": "shop"}}
    replicas = {"metadata": {"name": "shop"}, "spec": {"replicas": 20, "selector": selector, "template": pod()}}
    await seen.api.create(REPLICA_SET, seen.namespace, replicas)

    async def available() -> bool:
        found = await seen.api.get(REPLICA_SET, seen.namespace, "shop")
        return bool(found["status"].get("availableReplicas") == 20)

    await until(available)
    await until(seen.endpoints, holds=lambda endpoints: sum(one["ready"] for one in endpoints.values()) == 20)


@pytest.mark.nightly
async def test_a_pod_starts_only_when_the_watch_shows_its_binding(own_cluster, tmp_path: Path) -> None:
    pods = "/api/v1/namespaces/default/pods"
    events = asyncio.Queue[tuple[str, Object]]()

    class SlowWatch(Client):
        async def follow(self, path: str) -> AsyncGenerator[tuple[str, Object]]:
            while True:
                yield await events.get()

    async def read(name: str) -> Object:
        return await client.call("GET", f"{pods}/{name}")

    async def deliver(what: str, name: str) -> None:
        found = await read(name)
        del found["metadata"]["annotations"]  # they only keep the cluster's own node away
        events.put_nowait((what, found))

    async with connect(own_cluster.kubeconfig) as client, asyncio.TaskGroup() as group:
        for name, spec in ("unbound", {}), ("bound", {"nodeName": "slow"}):
            body = pod(spec=spec, fate="unschedulable")
            await client.call("POST", pods, body | {"metadata": {**body["metadata"], "name": name}})
        node = group.create_task(Node(SlowWatch(client.http), "slow", tmp_path).run())
        await deliver("ADDED", "unbound")
        await until(lambda: read("unbound"), holds=lambda pod: pod["spec"].get("nodeName"))
        await deliver("ADDED", "bound")
        await until(lambda: read("bound"), holds=lambda pod: pod["status"]["phase"] == "Running")
        assert (await read("unbound"))["status"]["phase"] == "Pending"
        await deliver("MODIFIED", "unbound")
        await until(lambda: read("unbound"), holds=lambda pod: pod["status"]["phase"] == "Running")
        node.cancel()


async def test_a_pod_falls_ill_and_recovers_as_its_annotations_say(seen: Seen) -> None:
    await create(seen, "shop", pod())
    await until(lambda: seen.ready("shop"))

    async def crashes() -> Object | None:
        found = await seen.pod("shop")
        return found if why(found) == "CrashLoopBackOff" and conditions(found)["Ready"] == "False" else None

    await seen.api.patch(POD, seen.namespace, "shop", {"metadata": {"annotations": script(fate="crash-loop")}})
    await until(crashes)
    await seen.api.patch(POD, seen.namespace, "shop", {"metadata": {"annotations": script(fate=None)}})
    well = await until(lambda: seen.ready("shop"))
    assert well["status"]["containerStatuses"][0]["restartCount"] >= 1


@pytest.mark.parametrize("annotations", [{"crash_after": "1s"}, {"run": "true"}], ids=["status only", "real"])
async def test_a_crashing_pod_is_ready_between_crashes(seen: Seen, annotations: dict[str, str]) -> None:
    _, version = await seen.api.list(POD, seen.namespace)
    start_s = time.monotonic()
    container = APP | {"command": ["sh", "-c", "sleep 1; exit 1"]}
    await create(seen, "shop", pod(container, back_off="500ms", **annotations))
    history = []
    async with asyncio.timeout(WITHIN_S), aclosing(seen.api.watch(POD, seen.namespace, version)) as changes:
        while not history or history[-1][0] < 3:
            _, body = await anext(changes)
            for status in body.get("status", {}).get("containerStatuses", ()):
                ((state, details),) = status["state"].items()
                state = details.get("message", state).partition(" restarting failed container=app pod=shop_")[0]
                last_code = status["lastState"].get("terminated", {}).get("exitCode")
                history.append((status["restartCount"], state, conditions(body)["Ready"], last_code))
    assert history == [
        *[(0, "running", "True", None), (0, "terminated", "False", None)],
        *[(1, "running", "True", 1), (1, "terminated", "False", 1), (1, "back-off 0.5s", "False", 1)],
        *[(2, "running", "True", 1), (2, "terminated", "False", 1), (2, "back-off 1s", "False", 1)],
        (3, "running", "True", 1),
    ]
    assert time.monotonic() - start_s >= 3 * 1 + 0.5 + 1


@pytest.mark.parametrize("annotations", [{"fate": "crash-loop"}, {"run": "true"}], ids=["status only", "real"])
async def test_a_pod_deleted_in_back_off_keeps_its_last_exit_code(seen: Seen, annotations: dict[str, str]) -> None:
    body = pod(APP | {"command": ["false"]}, back_off="1h", **annotations)
    body["metadata"]["finalizers"] = ["test.bluegreen.dev/keep"]
    await create(seen, "shop", body)
    await until(lambda: seen.pod("shop"), holds=lambda found: why(found) == "CrashLoopBackOff")
    await seen.api.delete(POD, seen.namespace, "shop")
    ended = await until(lambda: seen.pod("shop"), holds=lambda found: found["status"]["phase"] == "Failed")
    await seen.api.patch(POD, seen.namespace, "shop", {"metadata": {"finalizers": None}})
    assert ended["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 1


def test_the_back_off_has_the_delays_of_a_kubelet() -> None:
    back_off = BackOff(Pod(None, pod(), "node", "host"))
    assert [back_off.next_s(ran_s=12) for _ in range(8)] == [0, 10, 20, 40, 80, 160, 300, 300]
    assert [back_off.next_s(ran_s) for ran_s in (400, 12, 12)] == [200, 10, 20]
    assert [back_off.next_s(ran_s) for ran_s in (601, 12)] == [0, 10]


async def test_a_pod_that_is_not_ready_says_why(seen: Seen) -> None:
    for fate in ("image-pull", "never-ready", "unschedulable"):
        await create(seen, fate, pod(fate=fate))
    await create(seen, "slow", pod(ready_after="2s"))
    await create(seen, "slower", pod(ready_after="1h"))  # a busy machine may let two seconds pass unseen
    await until(lambda: seen.pod("image-pull"), holds=lambda pod: why(pod) == "ImagePullBackOff")
    await until(lambda: seen.pod("unschedulable"), holds=lambda pod: conditions(pod).get("PodScheduled") == "False")
    slow = (await until(lambda: seen.ready("slow")))["status"]
    since = next(one["lastTransitionTime"] for one in slow["conditions"] if one["type"] == "Ready")
    assert datetime.fromisoformat(since) - datetime.fromisoformat(slow["startTime"]) >= timedelta(seconds=1)
    assert conditions(await seen.pod("slower"))["Ready"] == "False"
    assert (await seen.pod("never-ready"))["status"]["phase"] == "Running"
    assert conditions(await seen.pod("never-ready"))["Ready"] == "False"
    assert "nodeName" not in (await seen.pod("unschedulable"))["spec"]


@pytest.mark.recent
async def test_a_job_ends_as_its_pods_do(seen: Seen) -> None:
    command = {**APP, "command": ["sh", "-c", "echo '{\"migrated\": 7}'; exit 3"]}
    templates = {
        "good": pod(spec={"restartPolicy": "Never"}),
        "bad": pod(spec={"restartPolicy": "Never"}, result="failure", after="100ms"),
        "real": pod(command, {"restartPolicy": "Never"}, run="true"),
    }
    for name, template in templates.items():
        job = {"metadata": {"name": name}, "spec": {"backoffLimit": 0, "template": template}}
        await seen.api.create(JOB, seen.namespace, job)

    async def ended() -> dict[str, str] | None:
        jobs, _ = await seen.api.list(JOB, seen.namespace)
        found = {
            job["metadata"]["name"]: one["type"]
            for job in jobs
            for one in job["status"].get("conditions", ())
            if one["type"] in ("Complete", "Failed")
        }
        return found if len(found) == len(templates) else None

    assert await until(ended) == {"good": "Complete", "bad": "Failed", "real": "Failed"}
    pods, _ = await seen.api.list(POD, seen.namespace, labels="batch.kubernetes.io/job-name=real")
    assert await seen.api.get(POD, seen.namespace, pods[0]["metadata"]["name"], "log") == {"migrated": 7}


@pytest.fixture
async def http() -> AsyncGenerator[ClientSession]:
    """A client that opens a new connection for each request."""
    async with ClientSession(connector=TCPConnector(force_close=True)) as http:
        yield http


@pytest.mark.nightly
@pytest.mark.recent
async def test_a_real_pod_serves_until_its_grace_is_over(seen: Seen, http: ClientSession) -> None:
    await seen.api.create(SERVICE, seen.namespace, SHOP)
    lifecycle = {"preStop": {"sleep": {"seconds": 15}}}  # in which the endpoint controller and this test have to look
    await create(seen, "shop", pod(SERVED | {"lifecycle": lifecycle}, run="true"))
    address = (await until(lambda: seen.ready("shop")))["status"]["podIP"]
    url = f"http://{address}:8080/"
    async with http.get(url) as reply:
        assert reply.headers["X-Revision"] == "shop"
    await seen.api.delete(POD, seen.namespace, "shop")

    async def ends() -> bool:
        return (await seen.endpoints()).get(address) == {"ready": False, "serving": True, "terminating": True}

    await until(ends)
    async with http.get(url) as reply:
        assert reply.status == 200

    async def gone() -> bool:
        try:
            await seen.pod("shop")
        except NotFound:
            return True
        return False

    await until(gone)
    with pytest.raises(ClientError):
        await http.get(url)


async def test_a_process_whose_liveness_fails_is_replaced(seen: Seen, tmp_path: Path) -> None:
    alive = tmp_path / "alive"
    probe = {"exec": {"command": ["test", "-e", str(alive)]}, "periodSeconds": 1, "failureThreshold": 1}
    container = {
        "command": ["sh", "-c", f"touch {alive}; {SLEEPS}"],
        "readinessProbe": probe,
        "livenessProbe": probe | {"initialDelaySeconds": 1},
    }
    await create(seen, "shop", pod(APP | container, run="true"))
    await until(lambda: seen.ready("shop"))
    alive.unlink()

    async def replaced() -> bool:
        found = await seen.ready("shop")
        return found is not None and found["status"]["containerStatuses"][0]["restartCount"] == 1

    await until(replaced)


@pytest.mark.parametrize(("trap", "code"), [(":", 137), ("trap 'exit 7' TERM", 7)], ids=["no handler", "handler"])
async def test_the_command_is_pid_1(seen: Seen, trap: str, code: int) -> None:
    seconds = f"6{time.time_ns() % 10**9}"
    container = APP | {"command": ["sh", "-c", f"[ $$ = 1 ] || exit; {trap}; setsid sleep {seconds} & wait"]}
    body = pod(container, {"terminationGracePeriodSeconds": 3 if code == 137 else 600}, run="true")
    body["metadata"]["finalizers"] = ["test.bluegreen.dev/held"]  # keeps the final status readable
    await create(seen, "shop", body)
    await until(lambda: f"sleep {seconds} " in mentioned(seconds))
    start_s = time.monotonic()
    await seen.api.delete(POD, seen.namespace, "shop")
    ended = await until(lambda: seen.pod("shop"), holds=lambda pod: pod["status"]["phase"] == "Failed")
    assert code != 137 or time.monotonic() - start_s >= 3
    await seen.api.patch(POD, seen.namespace, "shop", {"metadata": {"finalizers": None}})
    assert ended["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == code
    await until(lambda: not mentioned(seconds))


NODE = """\
import asyncio, pathlib, sys
from tests.cluster.node.probes import Target
from tests.cluster.node.real import Process

async def main():
    target = Target({"command": ["sleep", sys.argv[1]]}, "127.0.0.1", {"PATH": "/usr/bin:/bin"})
    await Process.start(target, pathlib.Path("/dev/null"))
    await asyncio.sleep(60)

asyncio.run(main())
"""


async def test_a_process_dies_with_the_node() -> None:
    seconds = f"6{time.time_ns() % 10**9}"
    with subprocess.Popen([sys.executable, "-c", NODE, seconds]) as node:
        await until(lambda: f"sleep {seconds} " in mentioned(seconds))
        node.kill()
    await until(lambda: not mentioned(seconds))

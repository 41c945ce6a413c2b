"""Benchmark the controller process: promotion latency, and the resource use of many idle rollouts."""

from __future__ import annotations

import asyncio
import itertools
import json
import statistics
import time
from typing import Any, Final

from benchmarks.bulk import run_limited
from benchmarks.programs import Program, bluegreen, new_cluster
from benchmarks.rollout_objects import all_reach, deploy, promotions, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, REPLICA_SET, ROLLOUT, SERVICE, Object
from tests.cluster.control_plane import ControlPlane

CHURN_INTERVAL_S: Final = 0.2
"""The interval between background releases, in seconds. This is half the rate that a two-core machine can sustain."""
IDLE_COUNTS: Final = (500, 10000)
CHURN: Final = 100
WATCHED_S: Final = 30.0
IDLE_WINDOW_S = 5.0
IDLE_CPU_S = 0.25
"""The most CPU time, in seconds, that a process may use in `IDLE_WINDOW_S` and still count as idle."""


async def _wait_until_idle(program: Program) -> None:
    """Wait until the process is idle."""
    before = -1.0
    while program.cpu_s() - before > IDLE_CPU_S:
        before = program.cpu_s()
        await asyncio.sleep(IDLE_WINDOW_S)


async def _promotions(api: Api, namespace: str, when: str) -> None:
    timings = await promotions(api, namespace)
    times_s = statistics.median(timings.took_s), max(timings.took_s), statistics.median(timings.own_s)
    p50, slowest, client = (round(1000 * time_s, 1) for time_s in times_s)
    number = len(timings.took_s)
    print(f"promote to switched, {when}: p50 {p50} ms, slowest of {number} {slowest} ms; client's write: {client} ms")


async def _churn(api: Api) -> None:
    """Release the background rollouts in an endless loop."""
    names = [f"churn-{index}" for index in range(CHURN)]
    for number in itertools.count(2):
        for name in names:
            await release(api, "busy", name, f"v{number}")
            await asyncio.sleep(CHURN_INTERVAL_S)


async def _create_idle_rollout(api: Api, namespace: str, pattern: list[tuple[Any, Object]], name: str) -> None:
    """Create an idle rollout by copying the objects of the pattern, without running a release."""
    owner = ""
    for kind, source in pattern:
        text = json.dumps({key: value for key, value in source.items() if key not in ("apiVersion", "kind")})
        body = json.loads(text.replace("pattern", name).replace("OWNER", owner))
        if kind is ROLLOUT:
            body["status"]["observedGeneration"] = "1"  # The copy is at its first generation.
        created = await api.create(kind, namespace, body)
        owner = owner or created["metadata"]["uid"]
        if kind in (ROLLOUT, REPLICA_SET):
            await api.patch(kind, namespace, body["metadata"]["name"], {"status": body["status"]}, part="status")


async def _pattern(api: Api) -> list[tuple[Any, Object]]:
    """Return the objects of the idle rollout named `pattern`, starting with the Rollout."""
    objects = list[tuple[Any, Object]]()
    for kind in (ROLLOUT, REPLICA_SET, SERVICE, ENDPOINT_SLICE):
        for source in (await api.list(kind, "pattern"))[0]:
            kept = {
                key: source["metadata"][key] for key in ("name", "labels", "annotations") if key in source["metadata"]
            }
            for owner in source["metadata"].get("ownerReferences") or ():
                if kind is REPLICA_SET:
                    kept["ownerReferences"] = [{**owner, "uid": "OWNER"}]
            body = {**source, "metadata": kept}
            if kind is SERVICE:
                body["spec"] = {key: source["spec"][key] for key in ("selector", "ports")}
            if kind is not ENDPOINT_SLICE:  # Kubernetes creates these itself.
                objects.append((kind, body))
    return objects


async def _measure_idle(cluster: ControlPlane, connection: Connection) -> None:
    """Print the controller's startup time and resource use with many idle rollouts."""
    api = connection.api
    created = 0
    for namespace in ("pattern", "resting"):
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with bluegreen(cluster):
        await deploy(api, "pattern", "pattern")
        await all_reach(api, "pattern", "Healthy")  # A rollout cannot be released with zero replicas.
        await api.patch(ROLLOUT, "pattern", "pattern", {"spec": {"replicas": 0}})
        await all_reach(api, "pattern", "Healthy")
        await asyncio.sleep(5)
        pattern = await _pattern(api)
    for number in IDLE_COUNTS:
        while created < number:
            names = [f"rest-{index}" for index in range(created, min(created + 200, number))]
            await run_limited(_create_idle_rollout(api, "resting", pattern, name) for name in names)
            created += len(names)
        began = time.monotonic()
        async with bluegreen(cluster) as program:
            ready_s = time.monotonic() - began
            await _wait_until_idle(program)
            settled_s = time.monotonic() - began
            before = program.cpu_s()
            await asyncio.sleep(WATCHED_S)
            share = (program.cpu_s() - before) / WATCHED_S
            print(
                f"{number} idle rollouts: ready after {ready_s:.0f} s, all reconciled after {settled_s:.0f} s; "
                f"{program.memory_mb():.0f} MB, {share:.1%} of a core, {program.connections()} connections",
                flush=True,
            )


async def _measured(cluster: ControlPlane) -> None:
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider")), qps=5000) as connection:
        for namespace in ("idle", "busy"):
            cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
        async with bluegreen(cluster):
            await _promotions(connection.api, "idle", "on an idle controller")
            await run_limited(deploy(connection.api, "busy", f"churn-{index}") for index in range(CHURN))
            await all_reach(connection.api, "busy", "Healthy")
            churning = asyncio.create_task(_churn(connection.api))
            when = f"during {1 / CHURN_INTERVAL_S:.0f} other releases per second"
            await _promotions(connection.api, "busy", when)
            assert not churning.done(), "the background releases stopped early"
            churning.cancel()
        await _measure_idle(cluster, connection)


def main() -> None:
    """Start a dedicated control plane, which needs root, and print the results."""
    with new_cluster() as cluster:
        asyncio.run(_measured(cluster))

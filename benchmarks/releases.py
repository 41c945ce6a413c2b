"""Benchmark hundreds of concurrent releases with bluegreen, Argo Rollouts (if built) and built-in Deployments.

python -m benchmarks releases
python -m benchmarks.releases 1000 3000     one round without Argo Rollouts, for each number of releases

The contenders take turns, so that a change in the machine's speed affects all of them. Each run has a new cluster,
because leftover objects would slow down the next.
"""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from typing import Final

from benchmarks.bulk import run_limited
from benchmarks.deployment_objects import create_deployments, update_deployments
from benchmarks.programs import CONTROLLER_USER, Program, Start, bluegreen, compared_controllers, new_cluster
from benchmarks.rollout_objects import all_reach, deploy, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from tests.cluster.cluster import READS
from tests.cluster.control_plane import ControlPlane

CONCURRENT_RELEASES: Final = 300
PER_NAMESPACE: Final = 300
"""The most workloads in one namespace. Kubernetes matches each pod against every Service of its namespace, so in a
single namespace that quadratic cost would hide the controller's."""
ROUNDS: Final = 3
"""The number of rounds for the table, which shows medians because rounds differ by 10% or more."""
QUIET_S: Final = 10.0
"""Seconds without requests after which a controller counts as done. Old replicas always drain for a few seconds."""
CLUSTER_PROCESSES: Final = ("kube-apiserver", "etcd", "kube-controller-manager", "kube-proxy", "node")
BASELINE: Final = "Deployments"
type _Names = Mapping[str, Collection[str]]
"""The names of the workloads in each namespace."""
type _Figures = dict[str, float]
"""The results of one run, by their labels. CPU times and numbers of requests are per release."""


async def _quiet(cluster: ControlPlane, names: _Names) -> None:
    """Wait until the requests for these namespaces have stopped. That includes every controller's queued Events."""
    with (cluster.folder / "audit.log").open() as log:
        log.seek(0, os.SEEK_END)
        await asyncio.sleep(QUIET_S)
        while any(namespace in line for line in log.readlines() for namespace in names):
            await asyncio.sleep(QUIET_S)


def _cpu_ms(cluster: ControlPlane, number: int, *more: str) -> Counter[str]:
    """Return the CPU time that the cluster's processes and `more` have used so far, divided by `number`."""
    programs = {name: Program(cluster.processes.pid(name)) for name in (*more, *CLUSTER_PROCESSES)}
    return Counter({f"{name} ms": 1000 * program.cpu_s() / number for name, program in programs.items()})


def _requests(cluster: ControlPlane, began: datetime, number: int) -> _Figures:
    """Count the controller's requests since `began`, and find the times of its last switch and its last Event."""
    figures = dict.fromkeys(("switched s", "last Event s", "reads", "writes", "Events"), 0.0)
    for event in cluster.audited():
        after_s = (datetime.fromisoformat(event["stageTimestamp"]) - began).total_seconds()
        resource = event.get("objectRef", {}).get("resource")
        is_periodic = resource == "leases" or event["verb"] == "watch"
        if after_s < 0 or event["user"]["username"] != CONTROLLER_USER or is_periodic:
            continue
        if event["verb"] in READS:
            figures["reads"] += 1 / number
        elif resource == "events":
            figures["Events"] += 1 / number
            figures["last Event s"] = after_s
        else:
            figures["writes"] += 1 / number
            if resource == "services":
                figures["switched s"] = after_s
    return figures


async def _all_healthy(api: Api, names: _Names) -> None:
    for namespace in names:
        await all_reach(api, namespace, "Healthy")


async def _release(cluster: ControlPlane, api: Api, names: _Names, number: int, program: Program) -> _Figures:
    await run_limited(deploy(api, namespace, name) for namespace in names for name in names[namespace])
    await _all_healthy(api, names)
    await _quiet(cluster, names)
    cpu_before = _cpu_ms(cluster, number, "controller")
    began = datetime.now(UTC)
    began_s = time.monotonic()
    await run_limited(release(api, namespace, name, "v2") for namespace in names for name in names[namespace])
    await _all_healthy(api, names)
    took_s = time.monotonic() - began_s
    await _quiet(cluster, names)
    cpu = _cpu_ms(cluster, number, "controller") - cpu_before
    return {"seconds": took_s, **_requests(cluster, began, number), "MB": program.memory_mb(), **cpu}


async def _update(cluster: ControlPlane, api: Api, names: _Names, number: int) -> _Figures:
    await create_deployments(api, names)
    await _quiet(cluster, names)
    cpu_before = _cpu_ms(cluster, number)
    took_s = await update_deployments(api, names, "v2")
    await _quiet(cluster, names)
    return {"seconds": took_s, **(_cpu_ms(cluster, number) - cpu_before)}


async def _run(cluster: ControlPlane, start: Start | None, number: int) -> _Figures:
    """Release `number` Rollouts with the controller that `start` starts. Without one, update as many Deployments."""
    names = defaultdict[str, list[str]](list)
    for index in range(number):
        names[f"many-{index // PER_NAMESPACE}"].append(f"shop-{index}")
    for namespace in names:
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider"))) as connection:
        if start is None:
            return await _update(cluster, connection.api, names, number)
        async with start(cluster) as program:
            return await _release(cluster, connection.api, names, number, program)


def _print(name: str, figures: _Figures) -> None:
    print(f"{name}: " + ", ".join(f"{label} {value:.1f}" for label, value in figures.items()), flush=True)


def compare(controllers: Mapping[str, Start], number: int, rounds: int) -> None:
    """Print the figures of each run, and then their medians."""
    print(f"{number} concurrent releases of 2 pods; requests and CPU times (ms) are per release", flush=True)
    runs = defaultdict[str, list[_Figures]](list)
    for round_number in range(1, rounds + 1):
        for name, start in {BASELINE: None, **controllers}.items():
            with new_cluster() as cluster:
                runs[name].append(asyncio.run(_run(cluster, start, number)))
            _print(f"  round {round_number}, {name}", runs[name][-1])
    baseline_s = statistics.median(run["seconds"] for run in runs[BASELINE])
    for name, figures in runs.items():
        medians = {label: statistics.median(run.get(label, 0.0) for run in figures) for label in figures[0]}
        _print(f"{name}, {medians['seconds'] / baseline_s:.2f} x", medians)


def main() -> None:
    """Start the control planes, which needs root, and print the figures of each controller."""
    compare(compared_controllers(), CONCURRENT_RELEASES, ROUNDS)


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        compare({"bluegreen": bluegreen}, int(argument), 1)

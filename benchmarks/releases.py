"""Benchmark hundreds of concurrent releases with bluegreen, Argo Rollouts (if built) and built-in Deployments.

python -m benchmarks releases
python -m benchmarks.releases 100 300 1000 3000     only bluegreen's controller, with each number of releases

`-v` also prints progress and the number of requests of each kind.
"""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias
from uuid import uuid4

from attrs import frozen

from benchmarks.bulk import run_limited
from benchmarks.deployment_objects import create_deployments, update_deployments
from benchmarks.programs import CONTROLLER_USER, Program, argo, bluegreen
from benchmarks.rollout_objects import PROMOTIONS, all_reach, deploy, promotions, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.controller.install import bluegreen_crds
from tests.cluster.cache import Missing
from tests.cluster.cluster import READS
from tests.cluster.control_plane import ControlPlane, control_plane
from tests.cluster.network import Network, new_network
from tests.cluster.process import Processes
from tests.cluster.programs import find

CONCURRENT_RELEASES: Final = 300
PER_NAMESPACE: Final = 300
"""The most workloads in one namespace. Kubernetes matches each pod against every Service of its namespace, so in a
single namespace that quadratic cost would hide the controller's."""
ROUNDS: Final = 3
"""The number of rounds for the table, which shows medians because rounds differ by 10% or more."""
QUIET_S: Final = 10.0
"""Seconds without requests after which a controller counts as done. Old replicas always drain for a few seconds."""
CALLS: Final = {"update rollouts/status": "saving", "patch rollouts/status": "saving", "patch services/": "switch"}
CLUSTER_PROCESSES: Final = ("kube-apiserver", "etcd", "kube-controller-manager", "kube-proxy", "node")
_Start: TypeAlias = Callable[[ControlPlane], AbstractAsyncContextManager[Program]]
HEADER: Final = (
    f"{'':28}{'seconds':>9}{'Deployments':>13}{'ratio':>7}{'CPU time':>11}{'reads':>7}{'writes':>8}{'Events':>8}"
    f"{'memory':>9}{'promote':>10}"
)


@frozen
class Figures:
    """The results for one controller. `number` counts all rounds' releases. `requests` is by verb and resource."""

    number: int
    took_s: float
    deployments_s: float
    cpu_s: float
    memory_mb: float
    requests: Counter[tuple[str, str]]
    promote_ms: float
    promote_calls: Mapping[str, float]
    """The part of `promote_ms` that the API server spent on each call, in milliseconds."""
    cluster_cpu_s: Counter[str]
    """The CPU time of each of the cluster's own processes during the releases."""
    deployments_cpu_s: Counter[str]
    """The same during the updates of the Deployments."""

    def profile(self) -> str:
        """Format the CPU time that the cluster's processes used for one release, and for one Deployment's update."""
        scale = 1000 / self.number
        return ", ".join(
            f"{name} {scale * self.cluster_cpu_s[name]:.0f} ({scale * self.deployments_cpu_s[name]:.0f})"
            for name in CLUSTER_PROCESSES
        )

    def row(self, name: str) -> str:
        """Format a row of the table. CPU time and request counts are per release."""
        reads = sum(count for (verb, _), count in self.requests.items() if verb in READS)
        events = sum(count for (_, resource), count in self.requests.items() if resource == "events")
        writes = self.requests.total() - reads - events
        per_release = [f"{count / self.number:.1f}" for count in (reads, writes, events)]
        return (
            f"{name:28}{self.took_s:9.1f}{self.deployments_s:13.1f}{self.took_s / self.deployments_s:7.2f}"
            f"{1000 * self.cpu_s / self.number:8.0f} ms{per_release[0]:>7}{per_release[1]:>8}{per_release[2]:>8}"
            f"{self.memory_mb:6.0f} MB{self.promote_ms:7.1f} ms"
        )


async def _quiet(cluster: ControlPlane, *namespaces: str) -> Counter[tuple[str, str]]:
    """Wait until the controller stops sending requests for these namespaces, and count its requests."""
    user = f'"username":"{CONTROLLER_USER}"'
    with (cluster.folder / "audit.log").open() as log:
        log.seek(0, os.SEEK_END)
        await asyncio.sleep(QUIET_S)
        while any(user in line and name in line for line in log.readlines() for name in namespaces):
            await asyncio.sleep(QUIET_S)
    return cluster.asked(CONTROLLER_USER, *namespaces)


def _promote_calls(cluster: ControlPlane, namespace: str) -> dict[str, float]:
    """Return the median time in ms of each API call between a promote and its traffic switch, from the audit log.

    All reads count as one call.
    """
    took = defaultdict[str, list[float]](list)
    spans = None
    for event in cluster.audited():
        reference = event.get("objectRef", {})
        who = event["user"]["username"]
        if reference.get("namespace") != namespace or event["verb"] == "watch":
            continue
        call = f"{event['verb']} {reference['resource']}/{reference.get('subresource', '')}"
        if who == "outsider" and call == "patch rollouts/status":
            spans = defaultdict[str, float](float)
            name = "the client's write"
        elif spans is not None and who == CONTROLLER_USER:
            name = "uncached read" if event["verb"] in READS else CALLS.get(call, "other writes")
        else:
            continue
        began, ended = (datetime.fromisoformat(event[f"{stage}Timestamp"]) for stage in ("requestReceived", "stage"))
        spans[name] = max(spans[name], 1000 * (ended - began).total_seconds())
        if name == "switch":
            for name, span in spans.items():
                took[name].append(span)
            spans = None
    return {name: statistics.median(durations) for name, durations in took.items() if len(durations) > PROMOTIONS / 2}


def _cluster_cpu_s(cluster: ControlPlane) -> Counter[str]:
    """Return the CPU time that each of the cluster's processes has used. A cluster that was lent reports none."""
    if "BLUEGREEN_CLUSTER" in os.environ:
        return Counter()
    return Counter({name: Program(cluster.processes.pid(name)).cpu_s() for name in CLUSTER_PROCESSES})


def _names_by_namespace(prefix: str, number: int) -> dict[str, list[str]]:
    names = [f"shop-{index}" for index in range(number)]
    return {f"{prefix}-{first}": names[first : first + PER_NAMESPACE] for first in range(0, number, PER_NAMESPACE)}


async def _all_healthy(api: Api, namespaces: Iterable[str]) -> None:
    for namespace in namespaces:
        await all_reach(api, namespace, "Healthy")


def _progress(step: str) -> None:
    if "-v" in sys.argv:
        print(f"  {time.strftime('%X')} {step}", file=sys.stderr, flush=True)


async def _measure(cluster: ControlPlane, start: _Start, number: int, rounds: int) -> Figures:
    versions = [f"v{version}" for version in range(2, 2 + rounds)]
    run = uuid4().hex[:6]
    took_s = list[float]()
    requests = Counter[tuple[str, str]]()
    many, idle = f"many-{run}", f"idle-{run}"
    rollouts, deployments = _names_by_namespace(many, number), _names_by_namespace(f"builtin-{run}", number)
    for namespace in (*rollouts, *deployments, idle):
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider")), qps=5000) as connection:
        api = connection.api
        _progress("creating Deployments")
        await create_deployments(api, deployments)
        _progress("updating Deployments")
        cpu_before = _cluster_cpu_s(cluster)
        deployments_s = [await update_deployments(api, deployments, version) for version in versions]
        deployments_cpu_s = _cluster_cpu_s(cluster) - cpu_before
        async with start(cluster) as program:
            _progress("timing promotions")
            promoted = await promotions(api, idle)
            calls = _promote_calls(cluster, idle)
            _progress("creating Rollouts")
            await run_limited(deploy(api, space, name) for space in rollouts for name in rollouts[space])
            await _all_healthy(api, rollouts)
            before = await _quiet(cluster, *rollouts)
            cpu_s = program.cpu_s()
            cpu_before = _cluster_cpu_s(cluster)
            for version in versions:
                _progress(f"releasing {version}")
                began = time.monotonic()
                await run_limited(release(api, space, name, version) for space in rollouts for name in rollouts[space])
                await _all_healthy(api, rollouts)
                took_s.append(time.monotonic() - began)
                requests = await _quiet(cluster, *rollouts) - before
            cpu_s = program.cpu_s() - cpu_s
            cluster_cpu_s = _cluster_cpu_s(cluster) - cpu_before
            memory_mb = program.memory_mb()
    return Figures(
        number=number * rounds,
        took_s=statistics.median(took_s),
        deployments_s=statistics.median(deployments_s),
        cpu_s=cpu_s,
        memory_mb=memory_mb,
        requests=requests,
        promote_ms=1000 * statistics.median(promoted.took_s),
        promote_calls=calls,
        cluster_cpu_s=cluster_cpu_s,
        deployments_cpu_s=deployments_cpu_s,
    )


@contextmanager
def _cluster() -> Iterator[ControlPlane]:
    """Yield a new cluster, or the one in `BLUEGREEN_CLUSTER`, as printed by `python -m tests.cluster up`."""
    with ExitStack() as stack:
        if running := os.environ.get("BLUEGREEN_CLUSTER"):
            folder = Path(running)
            network = Network(Path(running) / "network")
            cluster = ControlPlane(folder, network, stack.enter_context(Processes(network, folder)))
        else:
            network = stack.enter_context(new_network())
            cluster = stack.enter_context(control_plane(network, argo=True))
        stack.enter_context(network.entered())
        cluster.define(bluegreen_crds())
        yield cluster


def _print_row(name: str, start: _Start, number: int, rounds: int = ROUNDS) -> None:
    with _cluster() as cluster:  # Use a new cluster for each row: leftover objects would slow down the next.
        figures = asyncio.run(_measure(cluster, start, number, rounds))
    print(figures.row(name))
    calls = ", ".join(f"{call} {ms:.1f}" for call, ms in figures.promote_calls.items())
    print(f"  API server time during promote: {calls} ms", flush=True)
    print(f"  the cluster's CPU time per release (per Deployment): {figures.profile()} ms", flush=True)
    if "-v" in sys.argv:
        per_release = sorted(
            ((count / figures.number, *request) for request, count in figures.requests.items()), reverse=True
        )
        print("  " + ", ".join(f"{count:.1f} {verb} {kind}" for count, verb, kind in per_release), flush=True)


def main() -> None:
    """Start the control planes, which needs root, and print a row for each controller."""
    print(f"{CONCURRENT_RELEASES} concurrent releases of 2 pods, {ROUNDS} rounds; CPU time and calls are per release")
    print(HEADER, flush=True)
    _print_row("bluegreen controller", bluegreen, CONCURRENT_RELEASES)
    with suppress(Missing):
        find("rollouts-controller")
        _print_row("Argo Rollouts", argo, CONCURRENT_RELEASES)
        _print_row(
            "Argo Rollouts --qps 5000",
            lambda cluster: argo(cluster, "--qps=5000", "--burst=10000"),
            CONCURRENT_RELEASES,
        )


def _growth() -> None:
    print(HEADER, flush=True)
    for number in [int(argument) for argument in sys.argv[1:] if argument.isdecimal()]:
        _print_row(f"{number} at once", bluegreen, number, 1)


if __name__ == "__main__":
    _growth()

"""Hundreds of releases at once: our controller, Argo's where it is built, and built-in Deployments beside each.

python -m benchmarks releases
python -m benchmarks.releases 100 300 1000 3000     our controller alone, with so many at once
"""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, ExitStack, contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Final, TypeAlias
from uuid import uuid4

from attrs import frozen

from benchmarks.cluster import deployments
from benchmarks.crowds import by_turns
from benchmarks.programs import WHO, Program, argo, bluegreen
from benchmarks.rollout_objects import PROMOTIONS, all_reach, deploy, promotions, release
from bluegreen.backends import kubernetes
from bluegreen.controller.install import bluegreen_crds
from tests.cluster.cluster import READS
from tests.cluster.control_plane import ControlPlane, control_plane
from tests.cluster.network import Network, new_network
from tests.cluster.process import Processes
from tests.cluster.programs import Missing, find

AT_ONCE: Final = 300
ROUNDS: Final = 3
"""Of the table, whose seconds are medians: one round differs from the next by a tenth and more."""
QUIET_S: Final = 10.0
"""Old replicas stay for some seconds, whatever the delay: requests may be on their way to them."""
CALLS: Final = {"update rollouts/status": "saving", "patch rollouts/status": "saving", "patch services/": "switch"}
_Start: TypeAlias = Callable[[ControlPlane], AbstractAsyncContextManager[Program]]
HEADER: Final = (
    f"{'':28}{'seconds':>9}{'Deployments':>13}{'ratio':>7}{'processor':>11}{'reads':>7}{'writes':>8}{'Events':>8}"
    f"{'memory':>9}{'promote':>10}"
)


@frozen
class Figures:
    """What one controller took. `number` is that of the releases of all rounds, `asked` is by verb and resource."""

    number: int
    took_s: float
    deployments_s: float
    cpu_s: float
    memory_mb: float
    asked: Counter[tuple[str, str]]
    promote_ms: float
    promote_calls: Mapping[str, float]
    """The milliseconds of that in which the API server was at each call."""

    def row(self, name: str) -> str:
        """A row of the table: processor time in ms and calls are for each release."""
        reads = sum(count for (verb, _), count in self.asked.items() if verb in READS)
        events = sum(count for (_, what), count in self.asked.items() if what == "events")
        writes = self.asked.total() - reads - events
        each = [f"{count / self.number:.1f}" for count in (reads, writes, events)]
        return (
            f"{name:28}{self.took_s:9.1f}{self.deployments_s:13.1f}{self.took_s / self.deployments_s:7.2f}"
            f"{1000 * self.cpu_s / self.number:8.0f} ms{each[0]:>7}{each[1]:>8}{each[2]:>8}"
            f"{self.memory_mb:6.0f} MB{self.promote_ms:7.1f} ms"
        )


async def _quiet(cluster: ControlPlane, namespace: str) -> Counter[tuple[str, str]]:
    """What the controller has asked for in a namespace, once it asks no more."""
    with (cluster.folder / "audit.log").open() as log:
        log.seek(0, os.SEEK_END)
        await asyncio.sleep(QUIET_S)
        while any(f'"username":"{WHO}"' in line and namespace in line for line in log.readlines()):
            await asyncio.sleep(QUIET_S)
    return cluster.asked(WHO, namespace)


def _promote_calls(cluster: ControlPlane, namespace: str) -> dict[str, float]:
    """By the audit log: the median time of the calls from each promote up to its switch. Reads count as one."""
    took = defaultdict[str, list[float]](list)
    spans = None
    for event in cluster.audited():
        about = event.get("objectRef", {})
        who = event["user"]["username"]
        if about.get("namespace") != namespace or event["verb"] == "watch":
            continue
        call = f"{event['verb']} {about['resource']}/{about.get('subresource', '')}"
        if who == "outsider" and call == "patch rollouts/status":
            spans = defaultdict[str, float](float)
            name = "the client's write"
        elif spans is not None and who == WHO:
            name = "live look" if event["verb"] in READS else CALLS.get(call, "other writes")
        else:
            continue
        began, ended = (datetime.fromisoformat(event[f"{one}Timestamp"]) for one in ("requestReceived", "stage"))
        spans[name] = max(spans[name], 1000 * (ended - began).total_seconds())
        if name == "switch":
            for name, span in spans.items():
                took[name].append(span)
            spans = None
    return {name: statistics.median(some) for name, some in took.items() if len(some) > PROMOTIONS / 2}


async def _measure(cluster: ControlPlane, start: _Start, number: int, rounds: int) -> Figures:
    names = [f"shop-{one}" for one in range(number)]
    run = uuid4().hex[:6]
    took_s = list[float]()
    asked = Counter[tuple[str, str]]()
    many, builtin, idle = namespaces = f"many-{run}", f"builtin-{run}", f"idle-{run}"
    for namespace in namespaces:
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider")), qps=5000) as opened:
        api = opened.api
        deployments_s = await deployments(opened, builtin, names, rounds)
        async with start(cluster) as program:
            promoted = await promotions(api, idle)
            calls = _promote_calls(cluster, idle)
            await by_turns(deploy(api, many, name) for name in names)
            await all_reach(api, many, "Healthy")
            before = await _quiet(cluster, many)
            cpu_s = program.cpu_s()
            for version in range(2, 2 + rounds):
                began = time.monotonic()
                await by_turns(release(api, many, name, f"v{version}") for name in names)
                await all_reach(api, many, "Healthy")
                took_s.append(time.monotonic() - began)
                asked = await _quiet(cluster, many) - before
            cpu_s = program.cpu_s() - cpu_s
            memory_mb = program.memory_mb()
    promote_ms = 1000 * statistics.median(promoted.took_s)
    return Figures(
        number * rounds, statistics.median(took_s), deployments_s, cpu_s, memory_mb, asked, promote_ms, calls
    )


@contextmanager
def _cluster() -> Iterator[ControlPlane]:
    """A new cluster, or the one that `BLUEGREEN_CLUSTER` names, as `python -m tests.cluster up` says."""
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
    with _cluster() as cluster:  # each has a new one: what the one before has left would cost the next
        found = asyncio.run(_measure(cluster, start, number, rounds))
    print(found.row(name))
    calls = ", ".join(f"{call} {ms:.1f}" for call, ms in found.promote_calls.items())
    print(f"  of promote, in the API server: {calls} ms", flush=True)
    if "-v" in sys.argv:
        each = sorted(((count / found.number, *what) for what, count in found.asked.items()), reverse=True)
        print("  " + ", ".join(f"{count:.1f} {verb} {kind}" for count, verb, kind in each), flush=True)


def main() -> None:
    """Starts control planes, as root, and prints a row for each controller."""
    print(f"{AT_ONCE} blue-green releases of 2 pods at once, {ROUNDS} times; processor time and calls: for each")
    print(HEADER, flush=True)
    _print_row("bluegreen controller", bluegreen, AT_ONCE)
    with suppress(Missing):
        find("rollouts-controller")
        _print_row("Argo Rollouts", argo, AT_ONCE)
        _print_row("Argo Rollouts --qps 5000", lambda one: argo(one, "--qps=5000", "--burst=10000"), AT_ONCE)


def _growth() -> None:
    print(HEADER, flush=True)
    for number in [int(one) for one in sys.argv[1:] if one.isdecimal()]:
        _print_row(f"{number} at once", bluegreen, number, 1)


if __name__ == "__main__":
    _growth()

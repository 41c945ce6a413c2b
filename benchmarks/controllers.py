"""The controller as a program: how soon a promotion is there, and what many rollouts at rest cost."""

from __future__ import annotations

import asyncio
import itertools
import json
import statistics
import time
from typing import Any, Final

from benchmarks.crowds import by_turns
from benchmarks.programs import Program, bluegreen
from benchmarks.rollout_objects import all_reach, deploy, promotions, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, REPLICA_SET, ROLLOUT, SERVICE, Object
from bluegreen.controller.install import bluegreen_crds
from tests.cluster.control_plane import ControlPlane, control_plane
from tests.cluster.network import new_network

EACH_S: Final = 0.2
"""So often others are released while the busy controller is measured: half as often as a machine of two cores can."""
AT_REST: Final = (500, 10000)
CHURN: Final = 100
WATCHED_S: Final = 30.0
CALM_S = 5.0
BUSY_S = 0.25
"""Who has computed no more than this in so long has nothing to do."""


async def _calm(program: Program) -> None:
    """Returns when the program has nothing to do any more."""
    before = -1.0
    while program.cpu_s() - before > BUSY_S:
        before = program.cpu_s()
        await asyncio.sleep(CALM_S)


async def _promotions(api: Api, namespace: str, when: str) -> None:
    found = await promotions(api, namespace)
    times_s = statistics.median(found.took_s), max(found.took_s), statistics.median(found.own_s)
    p50, slowest, own = (round(1000 * one, 1) for one in times_s)
    number = len(found.took_s)
    print(f"promote to switched, {when}: p50 {p50} ms, slowest of {number} {slowest} ms; its own write: {own} ms")


async def _churn(api: Api) -> None:
    """Releases something all the time, for ever."""
    names = [f"churn-{one}" for one in range(CHURN)]
    for number in itertools.count(2):
        for name in names:
            await release(api, "busy", name, f"v{number}")
            await asyncio.sleep(EACH_S)


async def _rest(api: Api, namespace: str, pattern: list[tuple[Any, Object]], name: str) -> None:
    """A rollout at rest like the one of the pattern, without anybody having released it."""
    owner = ""
    for kind, one in pattern:
        text = json.dumps({key: value for key, value in one.items() if key not in ("apiVersion", "kind")})
        body = json.loads(text.replace("pattern", name).replace("OWNER", owner))
        if kind is ROLLOUT:
            body["status"]["observedGeneration"] = "1"  # nobody has changed this one
        made = await api.create(kind, namespace, body)
        owner = owner or made["metadata"]["uid"]
        if kind in (ROLLOUT, REPLICA_SET):
            await api.patch(kind, namespace, body["metadata"]["name"], {"status": body["status"]}, part="status")


async def _pattern(api: Api) -> list[tuple[Any, Object]]:
    """The objects of a rollout at rest that is called `pattern`; the Rollout comes first."""
    found = list[tuple[Any, Object]]()
    for kind in (ROLLOUT, REPLICA_SET, SERVICE, ENDPOINT_SLICE):
        for one in (await api.list(kind, "pattern"))[0]:
            kept = {key: one["metadata"][key] for key in ("name", "labels", "annotations") if key in one["metadata"]}
            for owner in one["metadata"].get("ownerReferences") or ():
                if kind is REPLICA_SET:
                    kept["ownerReferences"] = [{**owner, "uid": "OWNER"}]
            body = {**one, "metadata": kept}
            if kind is SERVICE:
                body["spec"] = {key: one["spec"][key] for key in ("selector", "ports")}
            if kind is not ENDPOINT_SLICE:  # these come by themselves
                found.append((kind, body))
    return found


async def _resting(cluster: ControlPlane, opened: Connection) -> None:
    """What the controller costs while nothing happens, and how soon it is there."""
    api = opened.api
    made = 0
    for namespace in ("pattern", "resting"):
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with bluegreen(cluster):
        await deploy(api, "pattern", "pattern")
        await all_reach(api, "pattern", "Healthy")  # nothing that has no replicas can be released
        await api.patch(ROLLOUT, "pattern", "pattern", {"spec": {"replicas": 0}})
        await all_reach(api, "pattern", "Healthy")
        await asyncio.sleep(5)
        pattern = await _pattern(api)
    for number in AT_REST:
        while made < number:
            names = [f"rest-{one}" for one in range(made, min(made + 200, number))]
            await by_turns(_rest(api, "resting", pattern, name) for name in names)
            made += len(names)
        began = time.monotonic()
        async with bluegreen(cluster) as program:
            ready_s = time.monotonic() - began
            await _calm(program)
            settled_s = time.monotonic() - began
            before = program.cpu_s()
            await asyncio.sleep(WATCHED_S)
            share = (program.cpu_s() - before) / WATCHED_S
            print(
                f"{number} rollouts at rest: ready after {ready_s:.0f} s, all looked at after {settled_s:.0f} s; "
                f"{program.memory_mb():.0f} MB, {share:.1%} of a core, {program.connections()} connections",
                flush=True,
            )


async def _measured(cluster: ControlPlane) -> None:
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of("outsider")), qps=5000) as opened:
        for namespace in ("idle", "busy"):
            cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
        async with bluegreen(cluster):
            await _promotions(opened.api, "idle", "on an idle controller")
            await by_turns(deploy(opened.api, "busy", f"churn-{one}") for one in range(CHURN))
            await all_reach(opened.api, "busy", "Healthy")
            churning = asyncio.create_task(_churn(opened.api))
            await _promotions(opened.api, "busy", f"while others are released {1 / EACH_S:.0f} times a second")
            assert not churning.done(), "nobody was released meanwhile"
            churning.cancel()
        await _resting(cluster, opened)


def main() -> None:
    """Starts a control plane of its own, as root, and prints the figures."""
    with new_network() as network, control_plane(network, argo=True) as cluster, network.entered():
        cluster.define(bluegreen_crds())
        asyncio.run(_measured(cluster))

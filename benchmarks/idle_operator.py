"""Measure the manual's operator and bluegreen's controller while 50 and 500 objects are idle.

Each object has one pod and one Service. Requests are counted in the API server's audit log.
"""

from __future__ import annotations

import asyncio
import json
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import AsyncGenerator
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import UTC, datetime
from typing import Final

import yaml

from benchmarks.bulk import run_limited
from benchmarks.programs import CONTROLLER_USER, Program, bluegreen, new_cluster
from benchmarks.rollout_objects import all_reach
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import LEASE, ROLLOUT, SERVICE
from bluegreen.backends.kubernetes.lease import IDLE_LASTS_S
from bluegreen.engine.idleness import IDLE_RESYNC_S
from examples.custom_controller import SHOP
from tests.cluster.control_plane import ControlPlane
from tests.manual.markdown import ROOT
from tests.manual.programs import shop_operator
from tests.support.waiting import until

OPERATOR_USERS: Final = {50: "mesh", 500: "traefik"}
"""For each number of objects, an API user that nothing else in this cluster uses."""
ROLLOUTS: Final = 500


async def _create(api: Api, namespace: str, name: str) -> None:
    """Create a Service, and a Rollout object or a Shop, depending on the namespace."""
    labels = {"app": name}
    named = {"metadata": {"name": name}}
    await api.create(SERVICE, namespace, {**named, "spec": {"selector": labels, "ports": [{"port": 80}]}})
    if namespace == "rollouts":
        pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
        spec = {
            "selector": {"matchLabels": labels},
            "template": pod,
            "strategy": {"blueGreen": {"activeService": name}},
        }
        await api.create(ROLLOUT, namespace, {**named, "spec": spec})
    else:
        await api.create(SHOP, namespace, {**named, "spec": {"image": "shop:v1", "replicas": 1}})


async def _populate(cluster: ControlPlane, api: Api, namespace: str, count: int) -> None:
    cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    await run_limited(_create(api, namespace, f"app-{number}") for number in range(count))


async def _idle_leases(api: Api, namespace: str) -> int:
    specs = [lease["spec"] for lease in (await api.list(LEASE, namespace))[0]]
    return sum("holderIdentity" in spec and spec["leaseDurationSeconds"] == IDLE_LASTS_S for spec in specs)


@asynccontextmanager
async def _operator(cluster: ControlPlane, api: Api, count: int) -> AsyncGenerator[Program]:
    """Run an operator for `count` new Shops. The block starts once they are idle, and Ctrl-C stops the operator."""
    namespace = f"shops-{count}"
    await _populate(cluster, api, namespace, count)
    environment = {"KUBECONFIG": str(cluster.kubeconfig_of(OPERATOR_USERS[count]))}
    command = [sys.executable, "-c", shop_operator(), namespace]
    with subprocess.Popen(command, env=environment, stderr=subprocess.DEVNULL) as process:
        try:
            began_s = time.monotonic()
            await until(lambda: _idle_leases(api, namespace), within_s=600, holds=count.__eq__, every_s=5)
            print(f"operator, {count} new objects: idle after {time.monotonic() - began_s:.0f} s", flush=True)
            yield Program(process.pid)
            began_s = time.monotonic()
            process.send_signal(signal.SIGINT)
            await asyncio.to_thread(process.wait, 60)
            exit_s = time.monotonic() - began_s
            print(
                f"operator, {count} objects: exit in {exit_s:.1f} s, {await _idle_leases(api, namespace)} Leases kept"
            )
        finally:
            process.kill()


async def _wait_for_last_event(cluster: ControlPlane) -> None:
    """Wait until the controller has written its queue of Events, which has a rate limit."""
    before = None
    while (writes := cluster.writes(CONTROLLER_USER, "rollouts")) != before:
        before = writes
        await asyncio.sleep(20)


async def _measure(cluster: ControlPlane, programs: dict[str, tuple[Program, str]], seconds: float) -> None:
    """Print the resource use of each program, which is given by its title, together with its API user."""
    began = datetime.now(UTC)
    before_s = {program: program.cpu_s() for program, _ in programs.values()}
    await asyncio.sleep(seconds)
    used_s = {program: program.cpu_s() - cpu_s for program, cpu_s in before_s.items()}
    requests = {
        event["auditID"]: event["user"]["username"]  # a watch is logged twice
        for event in cluster.audited()
        if 0 <= (datetime.fromisoformat(event["requestReceivedTimestamp"]) - began).total_seconds() < seconds
    }
    counts = Counter(requests.values())
    for title, (program, user) in programs.items():
        usage = f"{used_s[program] / seconds:.2%} of a core, {program.memory_mb():.0f} MB"
        print(f"{title}: {counts[user] / seconds:.2f} requests a second, {usage}", flush=True)


async def _measured(cluster: ControlPlane, seconds: float) -> None:
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig)) as connection, AsyncExitStack() as stack:
        api = connection.api
        programs = {}
        for count, user in OPERATOR_USERS.items():
            operator = await stack.enter_async_context(_operator(cluster, api, count))
            programs[f"operator, {count} idle objects"] = operator, user
        await _populate(cluster, api, "rollouts", ROLLOUTS)
        controller = await stack.enter_async_context(bluegreen(cluster, "--namespace=rollouts"))
        await all_reach(api, "rollouts", "Healthy")
        await _wait_for_last_event(cluster)
        programs[f"controller, {ROLLOUTS} idle objects"] = controller, CONTROLLER_USER
        await _measure(cluster, programs, seconds)


def main(seconds: float = IDLE_RESYNC_S) -> None:
    """Start a dedicated control plane, which needs root, and measure for one whole interval of the periodic reads."""
    signal.signal(signal.SIGINT, signal.default_int_handler)  # the children of a background job would ignore Ctrl-C
    with new_cluster() as cluster:
        cluster.define([yaml.safe_load((ROOT / "examples" / "custom_controller.yaml").read_text())])
        asyncio.run(_measured(cluster, seconds))

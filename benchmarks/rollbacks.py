"""Benchmark `bluegreen undo` with the controller. Each time runs from the start of the command.

- Beside Argo Rollouts, with default settings: until all pods of the bad build are told to stop.
- Beside a Deployment, on real pods: until the last failed response on a new connection. The bad build is ready, but
  fails every request.
"""

from __future__ import annotations

import asyncio
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, closing
from http.client import HTTPConnection
from typing import Final
from uuid import uuid4

from benchmarks.programs import Start, argo, bluegreen, compared_controllers, new_cluster
from benchmarks.rollout_objects import all_reach, deploy, release
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, ROLLOUT
from tests.cluster.control_plane import ControlPlane
from tests.cluster.fixtures import new_namespace
from tests.cluster.programs import find
from tests.cluster.real_node.node import RealNode, running_node, unsupported
from tests.pods.controller import Controller, install_argo_crds
from tests.pods.load import Load, request
from tests.pods.manifests import Manifest, manifest, strategy, workload
from tests.pods.shop import Shop

ROUNDS: Final = 5
STARTUPS_S: Final = (0, 10)
"""The times that a pod needs to become ready. Only the Deployment has to start pods for a rollback."""
GOOD_IN_A_ROW: Final = 60
"""The rollback is over after this many good responses. During a rolling update, good and bad ones alternate."""


async def _seconds_until_stop(api: Api, namespace: str, undo: list[str], env: dict[str, str]) -> float:
    """Release two revisions, run `undo`, and return the seconds until a watch shows that the second one's pods end."""
    await deploy(api, namespace, "shop", scaleDownDelaySeconds=None)
    await all_reach(api, namespace, "Healthy")
    await release(api, namespace, "shop", "v2")
    await all_reach(api, namespace, "Healthy")
    bad = f"{HASH_LABEL}={(await api.get(ROLLOUT, namespace, 'shop'))['status']['currentPodHash']}"
    pods, version = await api.list(POD, namespace, labels=bad)
    running = {pod["metadata"]["name"] for pod in pods}
    start_s = time.monotonic()
    command = await asyncio.create_subprocess_exec(*undo, "--namespace", namespace, env=env, stdout=subprocess.DEVNULL)
    async with asyncio.timeout(300), aclosing(api.watch(POD, namespace, version, labels=bad)) as changes:
        async for _, pod in changes:
            if "deletionTimestamp" in pod["metadata"]:
                running.discard(pod["metadata"]["name"])
            if not running:
                break
    took_s = time.monotonic() - start_s
    assert await command.wait() == 0, "the rollback command failed"
    assert not running, "the watch ended early"
    return took_s


async def _stop_times(cluster: ControlPlane, start: Start, undo: list[str]) -> list[float]:
    kubeconfig = str(cluster.kubeconfig_of("outsider"))
    env = {"KUBECONFIG": kubeconfig, "HOME": str(cluster.folder)}
    times = []
    async with kubernetes.connection(kubeconfig=kubeconfig) as connection, start(cluster):
        for number in range(ROUNDS):
            with new_namespace(cluster, f"round-{number}") as namespace:
                times.append(await _seconds_until_stop(connection.api, namespace, undo, env))
    return times


def compare_with_argo() -> None:
    """Start a control plane for each controller, and print how soon it stops the bad pods."""
    methods = {
        "bluegreen undo": (bluegreen, [sys.executable, "-m", "bluegreen", "undo", "shop", "--backend=kubernetes"])
    }
    if argo in compared_controllers().values():
        methods["kubectl argo rollouts undo"] = (argo, [str(find("kubectl-argo-rollouts")), "undo", "shop"])
    times = {}
    for name, (start, undo) in methods.items():
        with new_cluster() as cluster:
            times[name] = asyncio.run(_stop_times(cluster, start, undo))
    _print_times("until the bad pods are told to stop", times, "bluegreen undo")


def _print_times(what: str, times: dict[str, list[float]], baseline: str) -> None:
    for name, took in times.items():
        median_s = statistics.median(took)
        spread = f"{min(took):.1f} to {max(took):.1f}"
        ratio = f"{median_s / statistics.median(times[baseline]):.2f} x {baseline}"
        print(f"{what}, {name}: {median_s:.1f} s ({spread}), {ratio}", flush=True)


def _builds(startup_s: int) -> list[Manifest]:
    builds = [workload("v1"), workload("v2", fault="errors")]
    for build in builds:
        build["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"] = startup_s
    return builds


def _seconds_of_errors(node: RealNode, shop: Shop, undo: Callable[[], object]) -> float:
    address = shop.address("shop")
    with ThreadPoolExecutor() as pool:
        start_s = last_error_s = time.monotonic()
        command = pool.submit(undo)
        good = 0
        while good < GOOD_IN_A_ROW:
            if command.done():
                command.result()  # raises if the command has failed
            with node.network.entered(), closing(HTTPConnection(address, timeout=5)) as connection:
                failed = request(connection).error
            good = 0 if failed else good + 1
            if failed:
                last_error_s = time.monotonic()
    return last_error_s - start_s


def _with_bluegreen(node: RealNode, shop: Shop, startup_s: int) -> float:
    for spec in _builds(startup_s):
        shop.declare(spec, strategy=strategy(scaleDownDelaySeconds=300))
        shop.wait_for_phase("Healthy")
    shop.wait_for_answer("shop", "v2")
    return _seconds_of_errors(node, shop, lambda: shop.bluegreen("undo"))


def _with_a_deployment(node: RealNode, shop: Shop, startup_s: int) -> float:
    for spec in _builds(startup_s):
        shop.apply(manifest("apps/v1", "Deployment", "shop", spec))
        shop.kubectl("rollout", "status", "deployment/shop", "--timeout=100s")
    shop.wait_until_gone("version=v1")
    shop.wait_for_answer("shop", "v2")
    return _seconds_of_errors(node, shop, lambda: shop.kubectl("rollout", "undo", "deployment/shop"))


def _compare(node: RealNode, controller: Controller, startup_s: int) -> None:
    methods = {"bluegreen undo": _with_bluegreen, "kubectl rollout undo": _with_a_deployment}
    times: dict[str, list[float]] = {name: [] for name in methods}
    for _ in range(ROUNDS):
        for name, method in methods.items():
            with new_namespace(node, f"round-{uuid4().hex[:8]}") as namespace:
                times[name].append(method(node, Shop(node, namespace, controller, Load(node.network)), startup_s))
    _print_times(f"startup of {startup_s} s", times, "kubectl rollout undo")


def compare_with_a_deployment() -> None:
    """Start a node with a kubelet, let the methods take turns, and print the median and the range of each."""
    if reason := unsupported():
        print(f"Left out: {reason}.")
        return
    with running_node() as node:
        install_argo_crds(node)
        controller = Controller(node, "bluegreen")
        controller.install()
        controller.wait_until_ready()
        for startup_s in STARTUPS_S:
            _compare(node, controller, startup_s)


def main() -> None:
    """Run both comparisons, which need root."""
    compare_with_argo()
    compare_with_a_deployment()

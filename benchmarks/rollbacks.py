"""Benchmark a rollback on real pods: `bluegreen undo` with the controller, and `kubectl rollout undo` of a Deployment.

The new build is ready, but fails every request. The time runs from the start of the command until the last failed
response on a new connection.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from typing import Final
from uuid import uuid4

from tests.cluster.fixtures import new_namespace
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
    baseline_s = statistics.median(times["kubectl rollout undo"])
    for name, took in times.items():
        median_s = statistics.median(took)
        spread = f"{min(took):.1f} to {max(took):.1f}"
        ratio = f"{median_s / baseline_s:.2f} x Deployment"
        print(f"startup of {startup_s} s, {name}: {median_s:.1f} s ({spread}), {ratio}", flush=True)


def main() -> None:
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

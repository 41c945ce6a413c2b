"""Benchmark the time from each Argo Rollouts command or edit until the status that clients wait for.

    python -m tests.cluster lend python -m benchmarks commands

Set `ARGO=1` to measure Argo's own controller instead. Each time starts when the API server has received the request.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable, Mapping
from contextlib import aclosing
from functools import partial
from pathlib import Path
from secrets import token_hex
from tempfile import TemporaryDirectory
from time import monotonic
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, INSTANCE, ROLLOUT, SERVICE
from bluegreen.controller.install import bluegreen_crds
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import control_plane
from tests.cluster.network import Network, new_network
from tests.cluster.process import Processes
from tests.controller.argo.program import argo
from tests.controller.plugin import ARGO, Command
from tests.controller.program import bluegreen
from tests.controller.shop import template
from tests.controller.world import account

SETTLE_S: Final = 3.0
"""The time allowed for the side effects of a step to finish, in seconds."""
STEPS: Final = (
    ("set image shop shop=shop:v2", "Paused"),
    ("promote shop", "Healthy"),
    ("set image shop shop=shop:v3", "Paused"),
    ("promote shop --full", "Healthy"),
    ("set image shop shop=shop:v4", "Paused"),
    ("abort shop", "Degraded"),
    ("retry rollout shop", "Paused"),
    ("undo shop", "Healthy"),
    ("pause shop", "Paused"),
    ("promote shop", "Healthy"),
    ("restart shop", "Healthy"),
    ("scale", "Healthy"),
    ("workloadRef edit", "Healthy"),
)


def main() -> None:
    """Print the duration of each step."""
    if cluster_dir := os.environ.get("BLUEGREEN_CLUSTER"):
        _measure(Cluster(Path(cluster_dir), Network(Path(cluster_dir) / "network")))
    else:
        with new_network() as network, control_plane(network, argo=True) as cluster:
            _measure(cluster)


def _measure(cluster: Cluster) -> None:
    cluster.define(bluegreen_crds())
    name = f"commands-{token_hex(3)}"
    with (
        TemporaryDirectory() as folder,
        Processes(cluster.network, Path(folder)) as processes,
        cluster.network.entered(),
    ):
        (access := Path(folder) / "kubeconfig").write_text(account(cluster, name))
        cluster.ask("POST", "/api/v1/namespaces", f"{{metadata: {{name: {name}}}}}")
        if os.environ.get("ARGO"):
            controller = argo(cluster, processes, name, f"--instance-id={name}")
        else:
            controller = bluegreen(processes, access, name, "--no-leader-elect")
        controller.start()
        asyncio.run(_play(cluster, name))


async def _play(cluster: Cluster, namespace: str) -> None:
    async with connect(kubeconfig=str(cluster.kubeconfig)) as api:
        plugin = Command(cluster, namespace, ARGO)
        await _deploy(api, namespace)
        for step, phase in STEPS:
            name = "cart" if step == "workloadRef edit" else "shop"
            took_s = await _time(api, namespace, name, _action_for(api, namespace, plugin, step), phase)
            print(f"{step:30} {phase:10} {took_s:5.1f} s", flush=True)


def _action_for(api: Api, namespace: str, plugin: Command, step: str) -> Callable[[], Awaitable[object]]:
    if step == "scale":
        return lambda: api.patch(ROLLOUT, namespace, "shop", {"spec": {"replicas": 3}}, part="scale")
    if step == "workloadRef edit":
        return lambda: api.patch(DEPLOYMENT, namespace, "cart", {"spec": {"template": _template("cart", "v2")}})
    return lambda: asyncio.to_thread(plugin, *step.split())


def _template(name: str, version: str) -> dict[str, Any]:
    return {**template(version), "metadata": {"labels": {"app": name}}}


async def _deploy(api: Api, namespace: str) -> None:
    """Create two rollouts: `shop` with an inline template, and `cart` with a workloadRef to a Deployment."""
    selector = {"matchLabels": {"app": "cart"}}
    deployment = {"replicas": 0, "selector": selector, "template": _template("cart", "v1")}
    await api.create(DEPLOYMENT, namespace, {"metadata": {"name": "cart"}, "spec": deployment})
    inline = {"selector": {"matchLabels": {"app": "shop"}}, "template": _template("shop", "v1")}
    other = {"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "cart"}}
    for name, more in (("shop", inline), ("cart", other)):
        service = {"selector": {"app": name}, "ports": [{"port": 80}]}
        await api.create(SERVICE, namespace, {"metadata": {"name": name}, "spec": service})
        strategy = {"blueGreen": {"activeService": name, "autoPromotionEnabled": name == "cart"}}
        metadata = {"name": name, "labels": {INSTANCE: namespace}}
        spec = {"replicas": 2, "strategy": strategy, **more}
        create = partial(api.create, ROLLOUT, namespace, {"metadata": metadata, "spec": spec})
        await _time(api, namespace, name, create, "Healthy")


async def _time(api: Api, namespace: str, name: str, act: Callable[[], Awaitable[object]], phase: str) -> float:
    """Run an action, and return the seconds until it has brought the rollout into this phase."""
    await asyncio.sleep(SETTLE_S)
    rollouts, version = await api.list(ROLLOUT, namespace)
    before = next((_state(rollout) for rollout in rollouts if rollout["metadata"]["name"] == name), None)
    requested_s = list[float]()

    async def acted() -> None:
        await act()
        requested_s.append(monotonic())

    async with asyncio.timeout(300), aclosing(api.watch(ROLLOUT, namespace, version)) as changes:
        acting = asyncio.ensure_future(acted())
        async for _, rollout in changes:
            if rollout["metadata"].get("name") == name:
                requested_s.append(now_s := monotonic())
                if _has_reached(rollout, phase) and _state(rollout) != before:
                    await acting
                    return now_s - min(requested_s)
    raise AssertionError("the watch ended unexpectedly")


def _state(rollout: Mapping[str, Any]) -> tuple[Any, ...]:
    """Return the fields of a Rollout that change when a command has been carried out."""
    status = rollout.get("status") or {}
    return rollout["metadata"]["generation"], status.get("phase"), status.get("currentPodHash")


def _has_reached(rollout: Mapping[str, Any], phase: str) -> bool:
    """Return True if the plugin's `status` and Argo CD would see this phase, and no requested change is pending."""
    status = rollout.get("status") or {}
    spec = rollout["spec"]
    observed = str(status.get("observedGeneration")) == str(rollout["metadata"]["generation"])
    restarted = spec.get("restartAt") == status.get("restartedAt")
    counted = phase != "Healthy" or status.get("availableReplicas") == spec["replicas"]
    return observed and restarted and counted and status.get("phase") == phase

"""The seconds from each command and edit of Argo's users to the status that its clients wait for.

    python -m tests.cluster lend python -m benchmarks commands

`ARGO=1` measures Argo's own controller instead. A time counts from the moment when the API server has what was asked.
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

CALM_S: Final = 3.0
"""What follows a step by itself has ended by then."""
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
    """Prints a line for each step."""
    if place := os.environ.get("BLUEGREEN_CLUSTER"):
        _measure(Cluster(Path(place), Network(Path(place) / "network")))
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
            took_s = await _time(api, namespace, name, _asker(api, namespace, plugin, step), phase)
            print(f"{step:30} {phase:10} {took_s:5.1f} s", flush=True)


def _asker(api: Api, namespace: str, plugin: Command, step: str) -> Callable[[], Awaitable[object]]:
    if step == "scale":
        return lambda: api.patch(ROLLOUT, namespace, "shop", {"spec": {"replicas": 3}}, part="scale")
    if step == "workloadRef edit":
        return lambda: api.patch(DEPLOYMENT, namespace, "cart", {"spec": {"template": _template("cart", "v2")}})
    return lambda: asyncio.to_thread(plugin, *step.split())


def _template(name: str, version: str) -> dict[str, Any]:
    return {**template(version), "metadata": {"labels": {"app": name}}}


async def _deploy(api: Api, namespace: str) -> None:
    """The shop has its own template, the cart a Deployment's."""
    selector = {"matchLabels": {"app": "cart"}}
    deployment = {"replicas": 0, "selector": selector, "template": _template("cart", "v1")}
    await api.create(DEPLOYMENT, namespace, {"metadata": {"name": "cart"}, "spec": deployment})
    own = {"selector": {"matchLabels": {"app": "shop"}}, "template": _template("shop", "v1")}
    other = {"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "cart"}}
    for name, more in (("shop", own), ("cart", other)):
        service = {"selector": {"app": name}, "ports": [{"port": 80}]}
        await api.create(SERVICE, namespace, {"metadata": {"name": name}, "spec": service})
        strategy = {"blueGreen": {"activeService": name, "autoPromotionEnabled": name == "cart"}}
        metadata = {"name": name, "labels": {INSTANCE: namespace}}
        spec = {"replicas": 2, "strategy": strategy, **more}
        create = partial(api.create, ROLLOUT, namespace, {"metadata": metadata, "spec": spec})
        await _time(api, namespace, name, create, "Healthy")


async def _time(api: Api, namespace: str, name: str, act: Callable[[], Awaitable[object]], phase: str) -> float:
    """Acts, and returns the seconds until the rollout is in this phase by what was asked."""
    await asyncio.sleep(CALM_S)
    found, version = await api.list(ROLLOUT, namespace)
    before = next((_state(one) for one in found if one["metadata"]["name"] == name), None)
    asked_s = list[float]()

    async def acted() -> None:
        await act()
        asked_s.append(monotonic())

    async with asyncio.timeout(300), aclosing(api.watch(ROLLOUT, namespace, version)) as changes:
        acting = asyncio.ensure_future(acted())
        async for _, one in changes:
            if one["metadata"].get("name") == name:
                asked_s.append(now_s := monotonic())
                if _is_there(one, phase) and _state(one) != before:
                    await acting
                    return now_s - min(asked_s)
    raise AssertionError("a watch has no end")


def _state(one: Mapping[str, Any]) -> tuple[Any, ...]:
    """What differs once something was asked of a rollout, and done."""
    status = one.get("status") or {}
    return one["metadata"]["generation"], status.get("phase"), status.get("currentPodHash")


def _is_there(one: Mapping[str, Any], phase: str) -> bool:
    """What the plugin's `status` and Argo CD go by; and nothing that was asked for is left to do."""
    status = one.get("status") or {}
    spec = one["spec"]
    seen = str(status.get("observedGeneration")) == str(one["metadata"]["generation"])
    restarted = spec.get("restartAt") == status.get("restartedAt")
    counted = phase != "Healthy" or status.get("availableReplicas") == spec["replicas"]
    return seen and restarted and counted and status.get("phase") == phase

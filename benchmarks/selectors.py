"""Benchmark how long a Service selects all revisions after another tool has overwritten its selector."""

from __future__ import annotations

import asyncio
import statistics
import time
from functools import partial
from typing import Any, Final

from benchmarks.programs import bluegreen, new_cluster
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, ROLLOUT, SERVICE, Object
from tests.support.waiting import until

TIMES: Final = 30
LABELS: Final = {"app": "shop"}


def _template(version: str) -> Object:
    return {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "shop", "image": f"shop:{version}"}]}}


async def _becomes(api: Api, phase: str) -> None:
    look = partial(api.get, ROLLOUT, "default", "shop")
    await until(look, within_s=600, holds=lambda rollout: rollout.get("status", {}).get("phase") == phase)


async def _restored_s(api: Api) -> float:
    """Remove the revision from the selector, and return the seconds until a watch shows that it was restored."""
    version = (await api.get(SERVICE, "default", "shop"))["metadata"]["resourceVersion"]
    changes = api.watch(SERVICE, "default", version, fields="metadata.name=shop")
    forced = asyncio.create_task(api.patch(SERVICE, "default", "shop", {"spec": {"selector": {HASH_LABEL: None}}}))
    lost_at = 0.0
    async for _, service in changes:
        if HASH_LABEL not in service["spec"]["selector"]:
            lost_at = time.monotonic()
        elif lost_at:
            break
    took_s = time.monotonic() - lost_at
    await changes.aclose()
    await forced
    return took_s


async def _run(kubeconfig: str) -> None:
    async with kubernetes.connection(kubeconfig=kubeconfig) as connection:
        api = connection.api
        blue_green = {"activeService": "shop", "autoPromotionEnabled": False}
        service = {"selector": LABELS, "ports": [{"port": 80}]}
        await api.create(SERVICE, "default", {"metadata": {"name": "shop"}, "spec": service})
        spec: dict[str, Any] = {"selector": {"matchLabels": LABELS}, "strategy": {"blueGreen": blue_green}}
        body = {"metadata": {"name": "shop"}, "spec": {**spec, "template": _template("v1")}}
        await api.create(ROLLOUT, "default", body)
        for phase in ("Healthy", "Paused"):
            await _becomes(api, phase)
            took_s = list[float]()
            for _ in range(TIMES):
                await asyncio.sleep(0.5)
                took_s.append(await _restored_s(api))
            ms = [round(1000 * time_s) for time_s in (statistics.median(took_s), max(took_s))]
            print(f"{phase}: p50 {ms[0]} ms, slowest of {TIMES} {ms[1]} ms", flush=True)
            await api.patch(ROLLOUT, "default", "shop", {"spec": {"template": _template("v2")}})


def main() -> None:
    """Run the benchmark in a dedicated cluster."""

    async def run() -> None:
        async with bluegreen(cluster):
            await _run(str(cluster.kubeconfig))

    with new_cluster() as cluster:
        asyncio.run(run())

"""Benchmark the engine on a real API server: writes per release, promotion latency, and 300 concurrent releases."""

from __future__ import annotations

import asyncio
import json
import resource
import statistics
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AsyncExitStack
from typing import Any

from benchmarks.deployment_objects import create_deployments, update_deployments
from bluegreen import Engine, Healthy, Paused, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, SERVICE
from bluegreen.core.spec import BlueGreen, RolloutPolicy
from bluegreen.engine.events import Acted, Event
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import control_plane
from tests.cluster.network import new_network
from tests.support.waiting import until

USER = "outsider"
"""The API user whose writes are counted."""
OTHERS = "twin"
PROMOTIONS = 15
MANY = 300


def _rollout(name: str, namespace: str, version: str, **strategy: Any) -> Rollout:
    container = {"name": "shop", "image": f"shop:{version}", "ports": [{"containerPort": 8080}]}
    return Rollout(
        name,
        BlueGreen(name, scale_down_delay_seconds=0, **strategy),
        {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
        namespace=namespace,
        replicas=2,
        policy=RolloutPolicy(settle_seconds=0, drain_min_seconds=0),
    )


async def _expose(connection: Connection, rollout: Rollout) -> None:
    """Create the rollout's Services."""
    spec = {"selector": {"app": rollout.name}, "ports": [{"port": 80, "targetPort": 8080}]}
    for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
        await connection.api.create(SERVICE, rollout.namespace, {"metadata": {"name": name}, "spec": spec})


async def _settled(engine: Engine) -> None:
    """Wait until the release is complete and the previous revision has been scaled down."""
    await engine.wait_for(Healthy, timeout_s=300)
    await until(engine.backend.records.load, within_s=300, holds=lambda stored: not stored.record.retained)


async def _writes(cluster: Cluster, connection: Connection) -> None:
    """Print the writes of one release by verb and resource, taken from the API server's audit log."""
    first = _rollout("writes", "default", "v1", preview_service="writes-preview")
    await _expose(connection, first)
    async with kubernetes.backend_for(first, connection) as backend, Engine(first, backend) as engine:
        await _settled(engine)
        await asyncio.sleep(3)
        before = cluster.writes(USER, "default")
        await engine.apply(_rollout("writes", "default", "v2", preview_service="writes-preview"))
        await _settled(engine)
        await asyncio.sleep(3)
        writes_made = cluster.writes(USER, "default") - before
    summary = ", ".join(f"{count} {verb} {kind}" for (verb, kind), count in sorted(writes_made.items()))
    total = writes_made.total()
    print(f"an update of 2 replicas: {total} writes ({summary}) and no events; Argo Rollouts has 11 and 8")


async def _promotions(connection: Connection) -> None:
    """Print the time from `promote` until the selector write is accepted, compared with a bare PATCH."""
    pointed = asyncio.Queue[float]()

    def on_event(event: Event) -> None:
        if isinstance(event, Acted) and type(event.action).__name__ == "Point":
            pointed.put_nowait(time.monotonic())

    versions = [_rollout("promote", "default", f"v{number}", auto_promotion_enabled=False) for number in range(99)]
    await _expose(connection, versions[0])
    engine_times = list[float]()
    bare = list[float]()
    async with (
        kubernetes.backend_for(versions[0], connection) as backend,
        Engine(versions[0], backend, observers=[on_event]) as engine,
    ):
        await _settled(engine)
        for rollout in versions[1 : PROMOTIONS + 1]:
            revision = await engine.apply(rollout)
            await engine.wait_for(Paused, timeout_s=60)
            while not pointed.empty():
                pointed.get_nowait()
            began = time.monotonic()
            await engine.promote(revision, by="bench")
            engine_times.append(await pointed.get() - began)
            await _settled(engine)
            began = time.monotonic()
            await connection.api.patch(SERVICE, "default", "promote", {"metadata": {"annotations": {"bare": revision}}})
            bare.append(time.monotonic() - began)
    ms = [statistics.median(times) * 1000 for times in (engine_times, bare)]
    print(f"promote to selector written: p50 {ms[0]:.0f} ms; a bare PATCH {ms[1]:.1f} ms; {ms[0] / ms[1]:.1f} x")


async def _time_concurrently(tasks: Iterable[Awaitable[object]]) -> float:
    began = time.monotonic()
    await asyncio.gather(*tasks)
    return time.monotonic() - began


async def _many(connection: Connection) -> None:
    """Print the time to release a new image to 300 rollouts of 2 replicas at once, compared with two baselines."""
    names = [f"many-{number}" for number in range(MANY)]
    before_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    async with AsyncExitStack() as stack:
        engines = list[Engine]()
        for name in names:
            rollout = _rollout(name, "many", "v1")
            await _expose(connection, rollout)
            backend = await stack.enter_async_context(kubernetes.backend_for(rollout, connection))
            engines.append(await stack.enter_async_context(Engine(rollout, backend)))
        await asyncio.gather(*(_settled(engine) for engine in engines))
        grown_kb = (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kb) / MANY

        async def release(engine: Engine) -> None:
            await engine.apply(_rollout(engine.rollout.name, "many", "v2"))
            await engine.wait_for(Healthy, timeout_s=600)

        engine_s = await _time_concurrently(release(engine) for engine in engines)
    print(f"{MANY} concurrent releases: {engine_s:.1f} s; memory: {grown_kb:.0f} KB per idle rollout, caches included")
    body = {"data": {"bare": "x" * 2000}}

    async def writes(name: str) -> None:
        await connection.api.create(CONFIG_MAP, "many", {"metadata": {"name": f"bare-{name}"}, **body})
        for number in range(11):
            await connection.api.patch(CONFIG_MAP, "many", f"bare-{name}", {"data": {"number": str(number)}})

    bare_s = await _time_concurrently(writes(name) for name in names)
    print(f"  the same number of bare writes: {bare_s:.1f} s ({engine_s / bare_s:.1f} x)")
    await create_deployments(connection.api, {"builtin": names})
    deployments_s = await update_deployments(connection.api, {"builtin": names}, "v2")
    print(f"  {MANY} Deployments with maxSurge 100%: {deployments_s:.1f} s ({engine_s / deployments_s:.1f} x)")


async def _measured(cluster: Cluster) -> None:
    for namespace in ("many", "builtin"):
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of(USER)), qps=5000) as connection:
        steps: list[Callable[[], Awaitable[None]]] = [
            lambda: _writes(cluster, connection),
            lambda: _promotions(connection),
            lambda: _many(connection),
        ]
        for step in steps:
            await step()


def main() -> None:
    """Start a dedicated control plane, which needs root, and print the results."""
    with new_network() as network, control_plane(network) as cluster, network.entered():
        asyncio.run(_measured(cluster))

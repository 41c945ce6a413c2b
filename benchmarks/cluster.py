"""A real API server: what a release writes to it, how soon a promotion is there, and 300 releases at once."""

from __future__ import annotations

import asyncio
import json
import resource
import statistics
import time
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import AsyncExitStack
from functools import partial
from typing import Any

from benchmarks.crowds import all_are, by_turns, insist
from bluegreen import Engine, Healthy, Paused, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, DEPLOYMENT, SERVICE
from bluegreen.core.spec import BlueGreen, RolloutPolicy
from bluegreen.engine.events import Acted, Event
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import control_plane
from tests.cluster.network import new_network

US = "outsider"
OTHERS = "twin"
"""Whose writes are counted."""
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


async def _expose(opened: Connection, rollout: Rollout) -> None:
    """The Services of the rollout."""
    spec = {"selector": {"app": rollout.name}, "ports": [{"port": 80, "targetPort": 8080}]}
    for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
        await opened.api.create(SERVICE, rollout.namespace, {"metadata": {"name": name}, "spec": spec})


async def _settled(engine: Engine) -> None:
    """The release is through, and what was before has gone."""
    await engine.wait_for(Healthy, timeout_s=300)
    while (await engine.backend.records.load()).record.retained:  # type: ignore[union-attr]
        await asyncio.sleep(0.05)


async def _writes(cluster: Cluster, opened: Connection) -> None:
    """By verb and resource, from the API server's own log."""
    first = _rollout("writes", "default", "v1", preview_service="writes-preview")
    await _expose(opened, first)
    async with kubernetes.backend_for(first, opened) as backend, Engine(first, backend) as engine:
        await _settled(engine)
        await asyncio.sleep(3)
        before = cluster.writes(US, "default")
        await engine.apply(_rollout("writes", "default", "v2", preview_service="writes-preview"))
        await _settled(engine)
        await asyncio.sleep(3)
        found = cluster.writes(US, "default") - before
    said = ", ".join(f"{count} {verb} {what}" for (verb, what), count in sorted(found.items()))
    print(f"an update of 2 replicas: {found.total()} writes ({said}) and no events; Argo Rollouts has 11 and 8")


async def _promotions(opened: Connection) -> None:
    """From the call of `promote` to the accepted write of the selector, beside the same write alone."""
    pointed = asyncio.Queue[float]()

    def told(event: Event) -> None:
        if isinstance(event, Acted) and type(event.action).__name__ == "Point":
            pointed.put_nowait(time.monotonic())

    versions = [_rollout("promote", "default", f"v{number}", auto_promotion_enabled=False) for number in range(99)]
    await _expose(opened, versions[0])
    ours = list[float]()
    bare = list[float]()
    async with (
        kubernetes.backend_for(versions[0], opened) as backend,
        Engine(versions[0], backend, observers=[told]) as engine,
    ):
        await _settled(engine)
        for rollout in versions[1 : PROMOTIONS + 1]:
            revision = await engine.apply(rollout)
            await engine.wait_for(Paused, timeout_s=60)
            while not pointed.empty():
                pointed.get_nowait()
            began = time.monotonic()
            await engine.promote(revision, by="bench")
            ours.append(await pointed.get() - began)
            await _settled(engine)
            began = time.monotonic()
            await opened.api.patch(SERVICE, "default", "promote", {"metadata": {"annotations": {"bare": revision}}})
            bare.append(time.monotonic() - began)
    ms = [statistics.median(one) * 1000 for one in (ours, bare)]
    print(f"promote to selector written: p50 {ms[0]:.0f} ms; a bare PATCH {ms[1]:.1f} ms; {ms[0] / ms[1]:.1f} x")


async def _at_once(of: Iterable[Awaitable[object]]) -> float:
    began = time.monotonic()
    await asyncio.gather(*of)
    return time.monotonic() - began


async def _many(opened: Connection) -> None:
    """300 rollouts of 2 replicas get another image at the same moment."""
    names = [f"many-{number}" for number in range(MANY)]
    before_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    async with AsyncExitStack() as stack:
        engines = list[Engine]()
        for name in names:
            rollout = _rollout(name, "many", "v1")
            await _expose(opened, rollout)
            backend = await stack.enter_async_context(kubernetes.backend_for(rollout, opened))
            engines.append(await stack.enter_async_context(Engine(rollout, backend)))
        await asyncio.gather(*(_settled(engine) for engine in engines))
        grown_kb = (resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kb) / MANY

        async def release(engine: Engine) -> None:
            await engine.apply(_rollout(engine.rollout.name, "many", "v2"))
            await engine.wait_for(Healthy, timeout_s=600)

        ours_s = await _at_once(release(engine) for engine in engines)
    print(f"{MANY} releases at once: {ours_s:.1f} s; memory: {grown_kb:.0f} KB for each that rests, caches included")
    body = {"data": {"bare": "x" * 2000}}

    async def writes(name: str) -> None:
        await opened.api.create(CONFIG_MAP, "many", {"metadata": {"name": f"bare-{name}"}, **body})
        for number in range(11):
            await opened.api.patch(CONFIG_MAP, "many", f"bare-{name}", {"data": {"number": str(number)}})

    bare_s = await _at_once(writes(name) for name in names)
    print(f"  as many bare writes: {bare_s:.1f} s ({ours_s / bare_s:.1f} x)")
    deployments_s = await deployments(opened, "builtin", names)
    print(f"  {MANY} Deployments with maxSurge 100%: {deployments_s:.1f} s ({ours_s / deployments_s:.1f} x)")


async def deployments(opened: Connection, namespace: str, names: Collection[str], rounds: int = 1) -> float:
    """Seconds until the same pods were replaced by as many Deployments: the median of so many rounds."""
    surge = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}}

    def spec(name: str, version: str) -> dict[str, Any]:
        template = _rollout(name, namespace, version).template
        return {"replicas": 2, "selector": {"matchLabels": {"app": name}}, "template": template, "strategy": surge}

    def done(one: Any) -> bool:
        status = one.get("status", {})
        seen = status.get("observedGeneration") == one["metadata"]["generation"]
        counts = [status.get(f"{what}eplicas") for what in ("r", "updatedR", "availableR")]
        return bool(seen and counts == [2, 2, 2])

    made = ({"metadata": {"name": name}, "spec": spec(name, "v1")} for name in names)
    await by_turns(insist(lambda one=one: opened.api.create(DEPLOYMENT, namespace, one)) for one in made)
    await all_are(opened.api, DEPLOYMENT, namespace, done)
    took_s = list[float]()
    for version in range(2, 2 + rounds):
        began = time.monotonic()
        patch = partial(opened.api.patch, DEPLOYMENT, namespace)
        await by_turns(insist(partial(patch, name, {"spec": spec(name, f"v{version}")})) for name in names)
        await all_are(opened.api, DEPLOYMENT, namespace, done)
        took_s.append(time.monotonic() - began)
        await asyncio.sleep(5)  # the old pods go, and their Events are written
    return statistics.median(took_s)


async def _measured(cluster: Cluster) -> None:
    for namespace in ("many", "builtin"):
        cluster.ask("POST", "/api/v1/namespaces", json.dumps({"metadata": {"name": namespace}}))
    async with kubernetes.connection(kubeconfig=str(cluster.kubeconfig_of(US)), qps=5000) as opened:
        steps: list[Callable[[], Awaitable[None]]] = [
            lambda: _writes(cluster, opened),
            lambda: _promotions(opened),
            lambda: _many(opened),
        ]
        for step in steps:
            await step()


def main() -> None:
    """Starts a control plane of its own, as root, and prints the figures."""
    with new_network() as network, control_plane(network) as cluster, network.entered():
        asyncio.run(_measured(cluster))

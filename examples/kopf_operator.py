"""A kopf operator that releases each WebApp. Run it with `kopf run kopf_operator.py --standalone -n NAMESPACE`."""

import asyncio
from contextlib import AsyncExitStack
from typing import Any

import kopf

from bluegreen import BlueGreen, BluegreenError, Engines, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import Kind
from bluegreen.core.spec import Service, ServicePort


def rollout_of(app: kopf.Body) -> Rollout:
    name = app["metadata"]["name"]
    pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "app", "image": app.spec["image"]}]}}
    strategy = BlueGreen(active_service=name, auto_promotion_enabled=app.spec.get("autoPromote", True))
    services = (Service(name, (ServicePort(80, 8080),), {"app": name}),)
    return Rollout(name, strategy, pod, namespace=app["metadata"]["namespace"], replicas=2, services=services)


@kopf.on.startup()
async def connect(memo: Any, **_: Any) -> None:
    memo.closing = AsyncExitStack()
    memo.cluster = await memo.closing.enter_async_context(kubernetes.connection())
    memo.engines = await memo.closing.enter_async_context(Engines(memo.cluster))


@kopf.on.cleanup()
async def disconnect(memo: Any, **_: Any) -> None:
    await memo.closing.aclose()


async def release(app: kopf.Body, generation: int, memo: Any) -> None:
    async def report(phase: str, message: str) -> None:
        ready = {"type": "Ready", "status": str(phase == "Healthy"), "observedGeneration": generation}
        status = {"phase": phase, "message": message, "conditions": [ready], "observedGeneration": generation}
        kind = Kind("example.com/v1", "WebApp", "webapps")
        await memo.cluster.api.patch(kind, app.meta.namespace, app.meta.name, {"status": status}, part="status")

    try:
        async for view in (await memo.engines.apply(rollout_of, owner=app)).watch():
            await report(view.phase if view.declared in (view.current, None) else "Progressing", view.message)
    except BluegreenError as error:  # the last valid spec keeps running
        await asyncio.gather(report("Error", str(error)), asyncio.sleep(30), return_exceptions=True)


@kopf.daemon("example.com", "v1", "webapps", cancellation_backoff=5, cancellation_timeout=5)
async def reconcile(body: kopf.Body, memo: Any, stopped: kopf.DaemonStopped, **_: Any) -> None:
    while not stopped:
        generation = body.meta["generation"]  # kopf keeps `body` up to date
        task = asyncio.create_task(release(body, generation, memo))
        while not stopped and not task.done() and body.meta["generation"] == generation:
            await stopped.wait(1)
        task.cancel()
    await memo.engines.forget(body.meta.name, body.meta.namespace, owner=body)

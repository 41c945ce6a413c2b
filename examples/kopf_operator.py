"""A kopf operator that releases each WebApp. Run it with `kopf run kopf_operator.py --standalone -n NAMESPACE`."""

import asyncio
from contextlib import AsyncExitStack

import kopf
from kubernetes_asyncio import client, config

from bluegreen import Engine, Rollout
from bluegreen.backends import kubernetes
from bluegreen.core.spec import BlueGreen, Service, ServicePort
from bluegreen.errors import SpecError


def rollout_of(app: kopf.Body) -> Rollout:
    """Return the desired rollout of a WebApp, with the Service that carries its traffic."""
    name = app["metadata"]["name"]
    pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "app", "image": app.spec["image"]}]}}
    strategy = BlueGreen(active_service=name, auto_promotion_enabled=app.spec.get("autoPromote", True))
    services = (Service(name, (ServicePort(80, 8080),), {"app": name}),)
    return Rollout(name, strategy, pod, namespace=app["metadata"]["namespace"], replicas=2, services=services)


@kopf.on.startup()
async def connect(memo: kopf.Memo, **_: object) -> None:
    memo.closing = AsyncExitStack()  # one connection for all WebApps
    await config.load_config()
    memo.client = await memo.closing.enter_async_context(client.ApiClient())
    memo.cluster = await memo.closing.enter_async_context(kubernetes.connection(client=memo.client))


@kopf.on.cleanup()
async def disconnect(memo: kopf.Memo, **_: object) -> None:
    await memo.closing.aclose()


async def report(engine: Engine, api: client.CustomObjectsApi) -> None:
    """Copy each change of the rollout's status to its WebApp."""
    async for view in engine.watch():
        body = [{"op": "add", "path": "/status", "value": {"phase": view.phase, "message": view.message}}]
        await api.patch_namespaced_custom_object_status("example.com", "v1", view.namespace, "webapps", view.name, body)


@kopf.daemon("example.com", "v1", "webapps", backoff=5, cancellation_backoff=10, cancellation_timeout=5)
async def release(body: kopf.Body, memo: kopf.Memo, stopped: kopf.DaemonStopped, **_: object) -> None:
    """Run one engine for as long as the WebApp exists, and apply each new spec."""
    opening = kubernetes.backend_for(rollout_of(body), memo.cluster, owner=body)
    async with opening as backend, Engine(rollout_of(body), backend) as engine, asyncio.TaskGroup() as tasks:
        reporting = tasks.create_task(report(engine, client.CustomObjectsApi(memo.client)))
        applied = None
        while not stopped:
            if body["metadata"]["generation"] != applied:  # kopf keeps `body` up to date
                applied = body["metadata"]["generation"]
                try:
                    await engine.apply(rollout_of(body), by="webapp-operator")
                except SpecError as error:  # the engine must keep running, or a bad release would not be rolled back
                    kopf.warn(body, reason="InvalidSpec", message=str(error))
            await stopped.wait(1)
        reporting.cancel()

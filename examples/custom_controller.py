"""A controller that does blue-green releases for a custom resource, `Shop`. It uses one loop around `Engine.step`.

`python -m examples.custom_controller NAMESPACE` reconciles every Shop in a namespace until it is stopped. The only CRD
that it needs is in `examples/custom_controller.yaml`, because it keeps its records in ConfigMaps.
"""

from __future__ import annotations

import asyncio
import sys
from contextlib import AsyncExitStack, suppress

from bluegreen import Engine
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.core.spec import BlueGreen, Rollout
from bluegreen.errors import BackendError, RecordConflict

SHOP = Kind("example.com/v1", "Shop", "shops")


def rollout_of(shop: Object) -> Rollout:
    """Return the rollout for a Shop, which declares an image and a replica count."""
    name = shop["metadata"]["name"]
    spec = shop["spec"]
    container = {"name": "shop", "image": spec["image"], **spec.get("container", {})}
    template = {
        "metadata": {"labels": {"app": name}, "annotations": spec.get("annotations", {})},
        "spec": {"containers": [container]},
    }
    strategy = BlueGreen(active_service=name, scale_down_delay_seconds=5)
    return Rollout(name, strategy, template, namespace=shop["metadata"]["namespace"], replicas=spec.get("replicas", 2))


async def step(engine: Engine, shop: Object) -> float:
    """Apply the Shop's spec, run one engine step, and return the number of seconds until the next step is due."""
    with suppress(RecordConflict):  # Another process saved the record first, so retry soon.
        await engine.apply(rollout_of(shop))
        return (await engine.step()).due_s(engine.clock.now())
    return 0.1


async def control(namespace: str) -> None:
    """Reconcile the Shops in a namespace whenever a step is due or any Shop changes."""
    async with AsyncExitStack() as closing:
        cluster = await closing.enter_async_context(kubernetes.connection())
        engines: dict[str, Engine] = {}
        while True:
            shops, version = await cluster.api.list(SHOP, namespace)
            due_s = 15.0
            for shop in shops:
                name = shop["metadata"]["name"]
                if name not in engines:
                    backend = await closing.enter_async_context(kubernetes.backend_for(rollout_of(shop), cluster))
                    await closing.enter_async_context(backend.lease())  # Tells the CLI to only send its commands.
                    engines[name] = Engine(rollout_of(shop), backend)
                    await closing.enter_async_context(engines[name].tasks)  # Runs measurements and hooks for gates.
                try:
                    due_s = min(due_s, await step(engines[name], shop))
                except BackendError as error:
                    print(f"{name}: {error}", file=sys.stderr)
                    due_s = 1.0
            with suppress(TimeoutError):
                async with asyncio.timeout(due_s):
                    await cluster.caches.of(SHOP, namespace).newer(version)


if __name__ == "__main__":
    asyncio.run(control(sys.argv[1]))

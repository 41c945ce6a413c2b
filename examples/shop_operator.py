"""The shortest operator. Apply `custom_controller.yaml`, and run `python shop_operator.py NAMESPACE`."""

import asyncio
import sys
from typing import Any

from bluegreen import BlueGreen, Engines, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import Kind

SHOP = Kind("example.com/v1", "Shop", "shops")


def rollout_of(shop: Any) -> Rollout:
    name = shop["metadata"]["name"]
    container = {"name": "shop", "image": shop["spec"]["image"]}
    pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    namespace, replicas = shop["metadata"]["namespace"], shop["spec"].get("replicas", 2)
    return Rollout(name, BlueGreen(active_service=name), pod, namespace=namespace, replicas=replicas)


async def main(namespace: str) -> None:
    async with kubernetes.connection() as cluster, Engines(cluster) as engines:
        known: set[str] = set()
        while True:
            shops, version = await cluster.api.list(SHOP, namespace)
            names = {shop["metadata"]["name"] for shop in shops}
            await asyncio.gather(*(engines.forget(name, namespace) for name in known - names))
            await asyncio.gather(*(engines.apply(rollout_of, owner=shop) for shop in shops), return_exceptions=True)
            known = names
            await cluster.caches.newer(SHOP, namespace, version)  # Waits until a Shop changes.


asyncio.run(main(sys.argv[1]))

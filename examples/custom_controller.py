"""A controller that does blue-green releases for a custom resource, `Shop`. It needs no operator framework.

`python -m examples.custom_controller NAMESPACE` reconciles every Shop in a namespace until it is stopped. The only CRD
that it needs is in `examples/custom_controller.yaml`, because it keeps its records in ConfigMaps.
"""

import asyncio
import sys
from typing import Any

from bluegreen import BlueGreen, BluegreenError, Engines, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import Kind

SHOP = Kind("example.com/v1", "Shop", "shops")


def rollout_of(shop: Any) -> Rollout:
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


async def control(namespace: str) -> None:
    """Apply the Shops in a namespace whenever one of them changes. `Engines` logs the errors of each Shop."""
    async with kubernetes.connection() as cluster, Engines(cluster) as engines:
        known: set[str] = set()
        while True:
            try:
                shops, version = await cluster.api.list(SHOP, namespace)
                names = {shop["metadata"]["name"] for shop in shops}
                await asyncio.gather(*(engines.forget(name, namespace) for name in known - names))
                await asyncio.gather(*(engines.apply(rollout_of, owner=shop) for shop in shops), return_exceptions=True)
                known = names
                await cluster.caches.newer(SHOP, namespace, version)
            except BluegreenError as error:  # The engines keep running.
                print(f"cannot read the Shops: {error}", file=sys.stderr)
                await asyncio.sleep(5)


if __name__ == "__main__":
    asyncio.run(control(sys.argv[1]))

"""Uses the gate and the router from Python, with no entry point and no manifest."""

import asyncio

from attrs import evolve
from shop_edge import GATEWAY, Edge
from shop_gates import ChangeTicket

from bluegreen import BlueGreen, Engine, Healthy, Paused, Rollout
from bluegreen.backends import memory


def shop(image: str, **annotations: str) -> Rollout:
    template = {"metadata": {"annotations": annotations}, "spec": {"containers": [{"name": "shop", "image": image}]}}
    gate = ChangeTicket(name="ticket", annotation="ticket")
    return Rollout("shop", BlueGreen(active_service="shop"), template, gates=(gate,))


async def main() -> None:
    first = shop("shop:v1")
    async with memory.connect(first) as backend:
        routers = (*backend.routers, Edge("edge", "shop.example.com"))
        async with Engine(first, evolve(backend, routers=routers)) as engine:
            await engine.wait_for(Healthy, timeout_s=60)  # A first deployment skips the gate.

            await engine.apply(shop("shop:v2"))
            paused = await engine.wait_for(Paused, timeout_s=60)
            print(paused.message)

            revision = await engine.apply(shop("shop:v2", ticket="SHOP-7"))
            await engine.wait_for(Healthy, timeout_s=60)
            print("the gateway switched:", GATEWAY.routes["shop.example.com"]["revision"] == revision)


if __name__ == "__main__":
    asyncio.run(main())

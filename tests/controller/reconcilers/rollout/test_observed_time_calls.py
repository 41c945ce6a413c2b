"""The time that a running deadline has been observed costs the controller no requests."""

import asyncio

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from tests.controller.reconcilers.rollout.test_release_calls import Listening, declared
from tests.controller.simulated.life import Process
from tests.support.engines import virtual


@virtual
async def test_a_new_controller_sends_no_requests_while_replicas_are_slow_to_start() -> None:
    server = Listening()
    team = declared(server)
    process = Process.start(server)
    await asyncio.sleep(5)
    body = team.rollout("shop")
    template = {**body["spec"]["template"], "spec": {"containers": [{"name": "shop", "image": "v2-ready-after-500"}]}}
    await process.api.patch(ROLLOUT, "shop", "shop", {"spec": {"template": template}})
    await asyncio.sleep(20)
    server.asked.clear()
    await asyncio.sleep(400)
    assert team.rollout("shop")["status"]["phase"] == "Progressing"
    await process.kill()
    assert server.asked == []

"""Aborts are reconciled first and healthy rollouts last. Only the status of a Rollout decides this."""

from __future__ import annotations

import asyncio
import json
from contextlib import suppress
from random import Random

import pytest

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.controller import controller as controller_module
from bluegreen.controller.controller import Controller
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.engine.clock import Clock
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.life import Team
from tests.controller.simulated.server import Server


@pytest.mark.parametrize("spaces", [False, True], ids=["compact", "with spaces"])
@pytest.mark.parametrize(
    ("status", "urgent"),
    [
        ({"abort": True}, True),
        ({"abort": False}, False),
        ({"abort": "true"}, False),
        ({"other": {"abort": True}}, False),
    ],
    ids=str,
)
def test_only_an_abort_goes_first(status: dict, urgent: bool, spaces: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    if spaces:
        monkeypatch.setattr(json_text, "dumps", json.dumps)

    async def first_in_queue() -> str:
        server = Server()
        Team(server, Random(1), 2)
        api = SimulatedApi(server)
        async with Informers(api) as caches:
            controller = Controller(Connection(api, caches))
            async with controller.watching():
                await asyncio.sleep(1)
                for name, change in (("shop-0", {"message": "changed"}), ("shop-1", status)):
                    server.patch(ROLLOUT, name, name, {"status": change}, part="status")
                    await asyncio.sleep(1)
                return (await controller.queue.take()).name

    assert virtual_time.run(first_in_queue()) == ("shop-1" if urgent else "shop-0")


@pytest.mark.parametrize("healthy", [False, True], ids=["label", "status"])
def test_a_new_leader_delays_only_healthy_rollouts(healthy: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(controller_module, "STAGGER_S", 100.0)

    async def was_reconciled() -> bool:
        server = Server()
        team = Team(server, Random(1), 1)
        team.change("shop-0", {"metadata": {"labels": {"phase": "Healthy"}}})
        if healthy:
            server.patch(ROLLOUT, "shop-0", "shop-0", {"status": {"phase": "Healthy"}}, part="status")
        api = SimulatedApi(server)
        async with Informers(api) as caches:
            controller = Controller(Connection(api, caches), clock=Clock(wall=server.now))
            async with controller.watching():
                await asyncio.sleep(1)
                controller.queue.drop(ObjectKey(ROLLOUT, "shop-0", "shop-0"))  # the first list has enqueued it
                with suppress(TimeoutError):
                    await asyncio.wait_for(controller.lead(), 20)
        return "currentPodHash" in team.rollout("shop-0").get("status", {})

    assert virtual_time.run(was_reconciled()) is not healthy

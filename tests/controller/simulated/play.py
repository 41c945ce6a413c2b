"""Plays scenes with one rollout and its controller, in virtual time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.workloads.revisions import ORDINAL
from bluegreen.testing import virtual_time
from tests.controller.simulated.life import Process, Team
from tests.controller.simulated.server import Server

NAME = "shop-0"


class Play:
    """One rollout, which has its first revision, and the controller that minds it."""

    def __init__(self) -> None:
        self.server = Server()
        self.team = Team(self.server, Random(1), 1)
        self.process = Process.start(self.server)

    async def restart(self) -> None:
        """The controller is killed, and begins anew."""
        await self.process.kill()
        self.process = Process.start(self.server)

    def strategy(self, **changes: Any) -> None:
        """Changes spec.strategy.blueGreen."""
        self.team.change(NAME, {"spec": {"strategy": {"blueGreen": changes}}})

    def replicas(self) -> list[int]:
        """What is asked for of each revision, by age."""
        found = self.server.select(REPLICA_SET, NAME)
        by_age = sorted(found, key=lambda one: int(one["metadata"]["annotations"][ORDINAL]))
        return [one["spec"]["replicas"] for one in by_age]

    def status(self, field: str) -> Any:
        """A field of the object's status."""
        return self.team.rollout(NAME)["status"].get(field)


def play(scene: Callable[[Play], Awaitable[None]]) -> Play:
    """Plays a scene; nobody is ever without a revision that answers."""

    async def main() -> Play:
        play = Play()
        play.team.change(NAME, {"spec": {"replicas": 2}})
        play.strategy(autoPromotionEnabled=False, scaleDownDelaySeconds=5, previewReplicaCount=None)
        await asyncio.sleep(20)
        assert play.status("phase") == "Healthy"
        await scene(play)
        await play.process.kill()
        assert play.team.dark == []
        return play

    return virtual_time.run(main())

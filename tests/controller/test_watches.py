"""Every change requeues its rollouts at once, also during a reconcile, and however slowly the API server answers."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from random import Random
from typing import Any

import pytest

from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.cache.reflector import RELIST_S
from bluegreen.backends.kubernetes.client.api import WATCH_S
from bluegreen.backends.kubernetes.client.kinds import ENDPOINT_SLICE, SERVICE, Kind, Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.approvals.decisions import RolloutApprovals
from bluegreen.controller.controller import Controller
from bluegreen.controller.reconcilers.rollout.reconciler import Reconciler
from bluegreen.controller.status.record_condition import record_in
from bluegreen.testing import virtual_time
from tests.controller.simulated.api import SimulatedApi
from tests.controller.simulated.life import Team
from tests.controller.simulated.server import Server
from tests.support.waiting import until

SLOW_S = 0.8
"""A call, and the news of a change, take so long at most."""
SOON_S = 12.0
"""Less than until a rollout would be looked at anyway."""


class SlowApi(SimulatedApi):
    """Answers and news take their time, now more and now less."""

    def __init__(self, server: Server, chance: Random) -> None:
        super().__init__(server)
        self._chance = chance

    async def watch(
        self, kind: Kind, namespace: str, version: str, *, labels: str = "", fields: str = ""
    ) -> AsyncGenerator[tuple[str, Object]]:
        """Late."""
        async for what, body in super().watch(kind, namespace, version, labels=labels):
            await asyncio.sleep(self._chance.uniform(0, SLOW_S))
            yield what, body

    async def _call(self, ask: ApiRequest, read: Any) -> Any:
        await asyncio.sleep(self._chance.uniform(0, SLOW_S))
        return await super()._call(ask, read)


class DeafApi(SimulatedApi):
    """No change of a Service, or of who is behind it, is heard of any more once it is `deaf`."""

    deaf = False

    async def watch(
        self, kind: Kind, namespace: str, version: str, *, labels: str = "", fields: str = ""
    ) -> AsyncGenerator[tuple[str, Object]]:
        """Ends as a real one does, after some minutes."""
        async for change in super().watch(kind, namespace, version, labels=labels):
            if self.deaf and kind in (SERVICE, ENDPOINT_SLICE):
                await asyncio.sleep(WATCH_S)
                return
            yield change


@asynccontextmanager
async def leading(api: SimulatedApi) -> AsyncGenerator[None]:
    """A controller that leads, while the block lasts."""
    async with Informers(api) as caches:
        controller = Controller(Connection(api, caches), on_event=lambda *_: None)
        async with controller.watching():
            working = asyncio.create_task(controller.lead())
            yield
            working.cancel()
            await asyncio.wait([working])


async def scale(team: Team, replicas: int, chance: Random) -> None:
    """Wants so many, and fails when the status does not soon say that they are there."""
    team.change("shop-0", {"spec": {"replicas": replicas}})
    await until(
        lambda: team.rollout("shop-0")["status"]["availableReplicas"] == replicas, within_s=SOON_S, every_s=0.05
    )
    await asyncio.sleep(chance.uniform(0, 40))


@pytest.mark.search
@pytest.mark.parametrize("seed", range(3))
def test_new_replicas_are_told_of_as_soon_as_they_are_there(seed: int) -> None:
    async def main() -> None:
        server, chance = Server(), Random(seed)
        team = Team(server, Random(0), 1)
        team.change("shop-0", {"spec": {"strategy": {"blueGreen": {"autoPromotionEnabled": True}}}})
        for number in range(9):
            async with leading(SlowApi(server, chance)):
                if number % 3 == 0:
                    team.mend("shop-0")
                    await asyncio.sleep(chance.uniform(20, 60))
                for replicas in 3, 1, 4, 2:
                    await scale(team, replicas, chance)

    virtual_time.run(main())


def test_a_rollout_that_comes_again_while_the_last_one_of_its_name_is_given_up_is_minded(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    end = Reconciler.close

    async def slowly(reconciler: Reconciler) -> None:
        await asyncio.sleep(5)
        await end(reconciler)

    async def main() -> None:
        server = Server()
        team = Team(server, Random(0), 1)
        async with leading(SlowApi(server, Random(0))):
            team.mend("shop-0")
            await asyncio.sleep(60)
            monkeypatch.setattr(Reconciler, "close", slowly)
            spec = team.delete("shop-0")
            await asyncio.sleep(3)
            team.create("shop-0", spec)
            await asyncio.sleep(60)
            assert team.rollout("shop-0")["status"]["availableReplicas"] == spec["replicas"]

    virtual_time.run(main())


@pytest.mark.search
def test_approvals_are_checked_against_the_attempt_that_the_same_reconcile_has_started(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Otherwise an approval that arrives during that reconcile is reported as ignored, although it counts."""
    attempts = set[tuple[int, int]]()

    async def main() -> None:
        async def sync(_approvals: RolloutApprovals, _rollout: object, record: Any) -> None:
            if stored := record_in(team.rollout("shop-0")):
                attempts.add((record.attempt if record else 0, stored.attempt))

        monkeypatch.setattr(RolloutApprovals, "sync", sync)
        server = Server()
        team = Team(server, Random(0), 1)
        async with leading(SimulatedApi(server)):
            await asyncio.sleep(60)
            team.mend("shop-0")
            await asyncio.sleep(60)

    virtual_time.run(main())
    assert attempts == {(1, 1), (2, 2)}


def test_what_no_watch_has_told_of_is_found_and_put_right_in_the_end() -> None:
    async def main() -> None:
        server = Server()
        team = Team(server, Random(0), 1)
        team.mend("shop-0")
        api = DeafApi(server)
        async with leading(api):
            await asyncio.sleep(3600)
            live = team.shows("shop-0")
            assert live == team.rollout("shop-0")["status"]["currentPodHash"]
            api.deaf = True
            team.lose_hash("shop-0")
            await asyncio.sleep(RELIST_S + WATCH_S + 60)
            assert team.shows("shop-0") == live

    virtual_time.run(main())

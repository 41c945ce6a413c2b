"""Leader election in virtual time: whatever happens, one leads at most; and when it is over, one does."""

import asyncio
import logging
import random
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from attrs import frozen
from hypothesis import event, given
from hypothesis import strategies as st

from bluegreen.controller.runtime.leader_election import ARGO, LASTS_S, LeaderElector
from bluegreen.testing.virtual_time import run
from tests.controller.leases import NAMESPACE, Line, Server
from tests.support.engines import virtual
from tests.support.waiting import until

NAME = "bluegreen-controller"
CHAOS_S, REST_S = 25.0, 70.0
SHORT_S = 5.0
"""The Lease duration of the first release, which keeps the random search short."""


class Process:
    """A controller with a clock of its own, which began somewhere and runs a little faster or slower than others."""

    def __init__(self, server: Server, chance: random.Random, lasts_s: float = LASTS_S) -> None:
        self.line = Line(server, chance)
        began_s, pace = chance.uniform(-1e6, 1e6), chance.uniform(0.98, 1.02)
        now = asyncio.get_running_loop().time
        self.elector = LeaderElector(
            self.line.api, NAMESPACE, identity="me", lasts_s=lasts_s, clock=lambda: began_s + now() * pace
        )
        self._ends = asyncio.Event()
        self._killed = False
        self._life = asyncio.create_task(self._live())

    async def _live(self) -> None:
        async with self.elector:
            await self._ends.wait()

    @property
    def leads(self) -> bool:
        """A dead one does not."""
        return not self._killed and self.elector.leads()

    def kill(self) -> None:
        """It gives nothing back."""
        self._killed = self.line.cut = True
        self._ends.set()

    async def stop(self) -> None:
        """As SIGTERM does it."""
        self._ends.set()
        await self._life


@asynccontextmanager
async def controllers(
    server: Server, count: int, seed: int = 0, lasts_s: float = LASTS_S
) -> AsyncGenerator[list[Process]]:
    """So many that start at once. At every moment one leads at most."""
    chance = random.Random(seed)
    all_of_them = [Process(server, chance, lasts_s) for _ in range(count)]

    async def watched() -> None:
        while True:
            assert sum(one.leads for one in all_of_them) <= 1
            await asyncio.sleep(0.05)

    watching = asyncio.create_task(watched())
    try:
        yield all_of_them
        assert not watching.done(), watching.exception()
    finally:
        watching.cancel()
        await asyncio.gather(*(one.stop() for one in all_of_them))


async def within(most_s: float, condition: Callable[[], bool]) -> float:
    """Waits for it; seconds that it took."""
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    await until(condition, within_s=most_s, every_s=0.01)
    return loop.time() - began_s


async def leader(processes: list[Process], most_s: float) -> Process:
    """The one that leads, within so long."""
    await within(most_s, lambda: any(one.leads for one in processes))
    return next(one for one in processes if one.leads)


def installed() -> Server:
    """A cluster in which nobody has led yet, and the Lease is there, as the installation makes it."""
    server = Server()
    server.edit(NAMESPACE, NAME, {"metadata": {}})
    return server


@frozen
class Trouble:
    """Something that happens to a process, or to the cluster, and lasts for a while."""

    at_s: float
    what: str
    whom: int
    lasts_s: float


async def befall(trouble: Trouble, server: Server, processes: list[Process]) -> None:
    """Lets it happen, and ends it."""
    await asyncio.sleep(trouble.at_s)
    one = processes[trouble.whom]
    match trouble.what:
        case "kill" | "stop":
            # The first is never ended, so that somebody is left.
            if trouble.whom:
                await one.stop() if trouble.what == "stop" else one.kill()
        case "start":
            processes.append(Process(server, random.Random(trouble.lasts_s), SHORT_S))
        case "delete":
            server.delete(NAMESPACE, NAME)
        case "edit" | "empty" | "shorten":
            changes: dict[str, Any] = {
                "edit": {"holderIdentity": "somebody"},
                "empty": {"holderIdentity": None},
                "shorten": {"leaseDurationSeconds": 1},
            }
            server.edit(NAMESPACE, NAME, {"metadata": {}, "spec": changes[trouble.what]})
        case "away":
            server.away = True
            await asyncio.sleep(trouble.lasts_s)
            server.away = False
        case _:
            if not one.line.cut:
                usual = 0.01 if trouble.what.endswith("_s") else False
                setattr(one.line, trouble.what, trouble.lasts_s if trouble.what.endswith("_s") else True)
                await asyncio.sleep(trouble.lasts_s)
                if not one._killed:
                    setattr(one.line, trouble.what, usual)


WHAT = ["kill", "stop", "start", "delete", "edit", "empty", "shorten", "away", "slow_s", "admission_s", "mute", "cut"]
TROUBLES = st.lists(
    st.builds(Trouble, st.floats(0, CHAOS_S), st.sampled_from(WHAT), st.integers(0, 2), st.floats(0.1, 9)),
    max_size=12,
)


@pytest.mark.search
@given(st.integers(0, 2**32), st.booleans(), TROUBLES)
def test_whatever_happens_one_leads_at_most_and_one_does_when_it_is_over(
    seed: int, fresh: bool, troubles: list[Trouble]
) -> None:
    async def main() -> None:
        server = Server() if fresh else installed()
        async with controllers(server, 3, seed, SHORT_S) as processes:
            await asyncio.gather(*(befall(one, server, processes) for one in troubles))
            await asyncio.sleep(REST_S)
            found = [one for one in processes if one.leads]
            assert len(found) == 1
            await asyncio.sleep(4 * SHORT_S)
            assert found[0].leads, "nothing happened, and yet it lost the Lease"

    for one in {one.what for one in troubles}:
        event(one)
    run(main())


@virtual
async def test_the_first_leads_at_once_where_the_lease_was_never_held() -> None:
    async with controllers(installed(), 3) as processes:
        await leader(processes, 0.2)


@virtual
async def test_a_new_installation_has_a_leader_after_five_seconds() -> None:
    async with controllers(Server(), 2) as processes:
        assert await within(6, lambda: any(process.leads for process in processes)) > 4.9


@pytest.mark.search
@virtual
async def test_there_is_a_leader_again_after_etcd_is_restored() -> None:
    server = installed()
    async with controllers(server, 2) as processes:
        await leader(processes, 1)
        backup = server.backup()
        await asyncio.sleep(3000)
        server.restore(backup)
        await asyncio.sleep(3 * LASTS_S)
        assert any(process.leads for process in processes)


@virtual
async def test_the_next_leads_within_a_second_of_an_orderly_end() -> None:
    async with controllers(installed(), 3) as processes:
        for _ in range(2):
            await (await leader(processes, 1)).stop()
        await leader(processes, 1)


@virtual
async def test_the_next_leads_within_the_lease_of_a_crash() -> None:
    async with controllers(installed(), 3) as processes:
        first = await leader(processes, 1)
        await asyncio.sleep(60)
        first.kill()
        await leader(processes, LASTS_S + 0.3)


@virtual
async def test_who_hears_nothing_from_the_server_stops_to_lead_before_another_begins() -> None:
    async with controllers(installed(), 2) as processes:
        first = await leader(processes, 1)
        first.line.cut = True
        async with asyncio.timeout(LASTS_S):
            await first.elector.lost()
        assert not any(one.leads for one in processes)
        second = await leader(processes, LASTS_S)
        first.line.cut = False
        await asyncio.sleep(60)
        assert second.leads


@virtual
async def test_a_leader_goes_on_when_its_lease_is_deleted_or_emptied_by_hand() -> None:
    server = installed()
    async with controllers(server, 2) as processes:
        first = await leader(processes, 1)
        for mischief in (
            lambda: server.delete(NAMESPACE, NAME),
            lambda: server.edit(NAMESPACE, NAME, {"metadata": {}, "spec": {"holderIdentity": None}}),
        ):
            mischief()
            for _ in range(600):
                assert first.leads
                await asyncio.sleep(0.02)


@virtual
async def test_a_server_that_was_away_has_a_leader_as_soon_as_it_is_back() -> None:
    server = installed()
    async with controllers(server, 2) as processes:
        await leader(processes, 1)
        server.away = True
        await asyncio.sleep(60)
        assert not any(one.leads for one in processes)
        server.away = False
        await leader(processes, 1.5)


async def keeps_leading(process: Process, seconds: int) -> None:
    for _ in range(seconds * 4):
        assert process.leads
        await asyncio.sleep(0.25)


@virtual
async def test_a_leader_keeps_leading_when_writes_suddenly_take_ten_seconds_and_then_thirty() -> None:
    async with controllers(installed(), 2) as processes:
        first = await leader(processes, 1)
        for write_s in (10, 17, 30, 0):
            for process in processes:
                process.line.admission_s = write_s
            await keeps_leading(first, 100)


@virtual
async def test_a_leader_is_elected_and_stays_while_every_write_takes_thirty_seconds() -> None:
    async with controllers(installed(), 2) as processes:
        for process in processes:
            process.line.admission_s = 30
        await keeps_leading(await leader(processes, 60), 200)


@virtual
async def test_processes_with_different_durations_never_lead_together() -> None:
    server = installed()
    async with controllers(server, 1) as processes:
        first = await leader(processes, 1)
        processes.append(Process(server, random.Random(1), SHORT_S))
        first.line.admission_s = 15
        await keeps_leading(first, 60)
        first.line.cut = True
        await within(61, lambda: processes[1].leads)


@virtual
async def test_a_leader_that_is_cut_off_does_not_rely_on_a_longer_duration_that_was_deleted() -> None:
    server = installed()
    async with controllers(server, 2, lasts_s=SHORT_S) as processes:
        first = await leader(processes, 1)
        for write_s in (2, 3.5, 6):
            first.line.admission_s = write_s
            await keeps_leading(first, 15)
        first.line.cut = True
        server.delete(NAMESPACE, NAME)
        await within(20, lambda: any(process.leads for process in processes if process is not first))
        await asyncio.sleep(1)


async def renew(server: Server, namespace: str = "argo-rollouts", lease: str = ARGO) -> None:
    """Argo Rollouts' controller at work, by a clock that is an hour slow."""
    for turn in range(10**6):
        spec = {"holderIdentity": "argo-0_x", "leaseDurationSeconds": 15, "renewTime": f"turn {turn}"}
        server.edit(namespace, lease, {"metadata": {}, "spec": spec})
        await asyncio.sleep(2)


@virtual
async def test_nobody_leads_while_argos_controller_does_and_soon_after_it_has_gone_one_does() -> None:
    server = installed()
    async with controllers(server, 2) as processes:
        await leader(processes, 1)
        argo = asyncio.create_task(renew(server))
        await within(0.1, lambda: not any(one.leads for one in processes))
        for _ in range(3000):
            assert not any(one.leads for one in processes)
            await asyncio.sleep(0.02)
        argo.cancel()
        assert await within(15.5, lambda: any(one.leads for one in processes)) > 12


@virtual
async def test_a_lease_that_a_dead_argo_left_behind_costs_one_wait_and_no_second_one() -> None:
    server = installed()
    argo = asyncio.create_task(renew(server))
    await asyncio.sleep(1)
    argo.cancel()
    async with controllers(server, 1) as processes:
        assert await within(15.5, lambda: processes[0].leads) > 14
    async with controllers(server, 1) as processes:
        await leader(processes, 0.2)


@virtual
async def test_an_argo_that_gave_its_lease_back_stops_nobody() -> None:
    server = installed()
    server.edit("argo-rollouts", ARGO, {"metadata": {}, "spec": {"holderIdentity": "", "renewTime": "now"}})
    async with controllers(server, 1) as processes:
        await leader(processes, 0.2)


def test_the_log_says_once_why_it_does_not_lead_and_what_to_do(caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        server = installed()
        argo = asyncio.create_task(renew(server, "rollouts"))
        async with controllers(server, 1):
            await asyncio.sleep(60)
        argo.cancel()

    with caplog.at_level(logging.INFO, "bluegreen"):
        run(main())
    (refused,) = (one.getMessage() for one in caplog.records if one.levelno >= logging.WARNING)
    assert "Lease rollouts/argo-rollouts-controller-lock, renewed by argo-0_x" in refused
    assert "kubectl -n rollouts scale deployment argo-rollouts --replicas 0" in refused


@virtual
async def test_an_argo_that_minds_other_rollouts_is_no_rival() -> None:
    server, clock = installed(), asyncio.get_running_loop().time
    others = asyncio.create_task(renew(server))
    async with LeaderElector(Line(server, random.Random(0)).api, NAMESPACE, instance="staging", clock=clock) as elector:
        await within(0.2, elector.leads)
        assert elector.argo_renews() is None
        same = asyncio.create_task(renew(server, lease=f"{ARGO}-staging"))
        await within(0.2, lambda: not elector.leads())
        assert elector.argo_renews() is True
        same.cancel()
        await within(15.5, elector.leads)
        assert elector.argo_renews() is False
    others.cancel()


def test_a_lease_that_would_not_last_is_refused() -> None:
    with pytest.raises(ValueError, match="must be between 1 and 60 s"):
        LeaderElector(Line(Server(), random.Random()).api, NAMESPACE, lasts_s=0.5)

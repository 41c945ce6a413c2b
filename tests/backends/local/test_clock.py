"""The machine's clock is set forward and back by an hour under a real driver, and nobody notices."""

import asyncio
import os
import signal
import sqlite3
import sys
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.codec import dump_rollout
from bluegreen.core.spec import Rollout
from bluegreen.ports import Backend
from tests.backends.local.support import MakeRollout, active_url, available
from tests.support.load import load
from tests.support.machine_clock import MachineClock
from tests.support.waiting import until

pytestmark = pytest.mark.real
HOUR = 3600.0
DRIVER = """
import asyncio, sys
from pathlib import Path
from bluegreen import Engine
from bluegreen.backends import local
from bluegreen.codec import load_rollout
async def main():
    rollout = load_rollout(Path(sys.argv[2]).read_text())
    async with local.connect(rollout, state_dir=sys.argv[1]) as backend, Engine(rollout, backend) as engine:
        await engine.apply(rollout)
        await asyncio.Event().wait()
asyncio.run(main())
"""


@pytest.fixture
def clock(tmp_path: Path) -> MachineClock:
    """The drivers' time of day."""
    made = MachineClock(tmp_path / "clock")
    made.set(0)
    return made


@asynccontextmanager
async def driven(state_dir: Path, rollout: Rollout, clock: MachineClock) -> AsyncGenerator[Backend]:
    """A driver in a process of its own, killed at the end; and what somebody sees who does not drive."""
    file = state_dir.parent / "rollout.json"
    file.write_text(dump_rollout(rollout))
    driver = await asyncio.create_subprocess_exec(
        sys.executable, "-c", DRIVER, str(state_dir), str(file), env={**os.environ, **clock.variables}
    )
    try:
        async with local.connect(rollout, state_dir=state_dir, drive=False) as backend:
            yield backend
    finally:
        driver.kill()
        await driver.wait()


async def released(rollout: Rollout) -> None:
    """Waits until the live Service answers."""
    async with load(active_url(rollout), per_s=20) as seen:
        await seen.answered("v1", times=1)


async def stays_available(backend: Backend, rollout: Rollout, replicas: int, looks: int = 20) -> None:
    """The revision has so many available replicas, at every look."""
    for _ in range(looks):
        (state,) = (await backend.workloads.observe(rollout)).revisions
        assert state.available == replicas
        await asyncio.sleep(0.1)


async def kill_one(state_dir: Path, clock: MachineClock, then: float) -> None:
    """Kills the first replica, sets the clock while it waits for its next start, and waits until it has started."""
    with closing(sqlite3.connect(local.place(state_dir, "shop").database)) as database:

        def pid() -> int:
            return int(database.execute("SELECT pid FROM replicas ORDER BY number").fetchone()[0])

        victim = pid()
        os.kill(victim, signal.SIGKILL)
        await until(lambda: pid() != victim)
        clock.set(then)
        await until(lambda: pid() not in (0, victim))


@pytest.mark.search
async def test_what_is_available_stays_so_when_the_clock_is_set_back(
    state_dir: Path, make_rollout: MakeRollout, clock: MachineClock
) -> None:
    rollout = make_rollout(replicas=2, min_ready_seconds=1)
    async with driven(state_dir, rollout, clock) as backend:
        await available(backend, rollout, 2)
        await released(rollout)
        async with load(active_url(rollout), per_s=100) as seen:
            await seen.answered("v1")
            clock.set(-HOUR)
            await stays_available(backend, rollout, 2)
            assert await seen.after() == {"v1"}
        assert seen.failed == []
        for then in (-HOUR, -2 * HOUR):  # after the second crash it waits
            await kill_one(state_dir, clock, then)
        await available(backend, rollout, 2)


@pytest.mark.sampled("-3600.0")
@pytest.mark.nightly
@pytest.mark.parametrize("jump", [-HOUR, HOUR])
async def test_back_offs_and_deadlines_keep_their_length_when_the_clock_jumps(
    state_dir: Path, make_rollout: MakeRollout, clock: MachineClock, jump: float
) -> None:
    """Each crash waits twice as long, and never an hour; the delay before the old revision goes does not, either."""
    first = make_rollout("v1", replicas=2, min_ready_seconds=1, strategy={"scale_down_delay_seconds": 3})
    second = make_rollout("v2", replicas=2, min_ready_seconds=1, strategy={"scale_down_delay_seconds": 3})
    async with driven(state_dir, first, clock) as backend:
        await available(backend, first, 2)
        await released(first)
        for then in (0, jump, jump, 0):
            await kill_one(state_dir, clock, then)
        await available(backend, first, 2)
    clock.set(jump)  # between two drivers
    async with driven(state_dir, first, clock) as backend:
        await stays_available(backend, first, 2)
        (old,) = (await backend.workloads.observe(first)).revisions
    async with driven(state_dir, second, clock) as backend, load(active_url(second), per_s=100) as seen:
        await seen.answered("v2")
        clock.set(0)

        async def gone() -> bool:
            states = (await backend.workloads.observe(second)).revisions
            return not any(one.replicas for one in states if one.id == old.id)

        await until(gone)
        await available(backend, second, 2)
    assert seen.failed == []

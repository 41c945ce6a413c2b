"""The steps of a restart when the clock, the replica count or the request changes. No process is started."""

import asyncio
import os
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.replicas.restarter import Restarter
from bluegreen.backends.local.state import restarts
from bluegreen.backends.local.state.store import StateStore, now_s
from bluegreen.core.spec import RevisionId
from bluegreen.io.processes import adopt
from tests.backends.local.support import MakeRollout

REVISION = RevisionId("a")


@pytest.fixture
def store(tmp_path: Path) -> Iterator[StateStore]:
    """A database with one revision, which has one ready replica."""
    place = local.place(tmp_path, "shop")
    place.create()
    with closing(StateStore(place)) as opened:
        opened.add(REVISION, {}, command=(), port=None, folder="/")
        opened.ensure(REVISION, 1)
        opened.mark_ready(REVISION)
        supervise(opened)
        yield opened


@pytest.fixture
def declare(store: StateStore, tmp_path: Path, make_rollout: MakeRollout) -> Callable:
    """Store a rollout, and return a function that takes the steps of a restart until it must wait."""

    async def declared(**fields: object) -> Callable[[], float]:
        with closing(local.LocalRecords(local.place(tmp_path, "shop"))) as records:
            await records.save(None, make_rollout(**fields), if_version=(await records.load()).version)

        def steps() -> float:
            restarter = Restarter(store, asyncio.Event())
            return next(wait_s for wait_s in iter(restarter.step, None) if wait_s)

        return steps

    return declared


def supervise(store: StateStore) -> None:
    """Remove the replicas that are leaving, and make new ones ready. This process stands in for theirs."""
    process = adopt(os.getpid())
    for row in store.replicas():
        if row.leaving:
            store.remove(row)
        elif not row.pid:
            store.update(row, pid=process.pid, started=process.started, started_at=now_s(), ready_since=now_s())


def staying(store: StateStore) -> list[int]:
    return [row.number for row in store.replicas() if not row.leaving]


def finish(store: StateStore, steps: Callable[[], float]) -> None:
    for _ in range(6):
        supervise(store)
        steps()
    assert not restarts.load(store).pending


async def test_a_future_restart_at_restarts_once_even_if_the_clock_jumps(store, declare, monkeypatch) -> None:
    due = datetime.now(UTC) + timedelta(days=1)
    steps = await declare(restart_at=due)
    assert (steps(), staying(store)) == (60, [1])
    for offset_s in (0, -3600, 0, 3600):
        monkeypatch.setattr(time, "time", lambda offset_s=offset_s: due.timestamp() + offset_s)
        finish(store, steps)
        assert staying(store) == [2]


async def test_the_old_replica_stays_until_the_new_one_has_been_ready_for_min_ready_seconds(store, declare) -> None:
    steps = await declare(min_ready_seconds=500)
    restarts.request(store)
    steps()
    supervise(store)
    assert 0 < steps() <= 500
    assert staying(store) == [1, 2]


async def test_a_scale_up_during_a_restart_ends_with_the_desired_number_of_new_replicas(store, declare) -> None:
    steps = await declare()
    restarts.request(store)
    steps()
    store.ensure(REVISION, 2)
    finish(store, steps)
    assert staying(store) == [2, 3]


async def test_a_scale_down_to_zero_ends_a_restart(store, declare) -> None:
    steps = await declare()
    restarts.request(store)
    steps()
    store.retire(REVISION, 0, store.revision(REVISION).version)
    finish(store, steps)
    assert staying(store) == []


@pytest.mark.parametrize("ready", [False, True])
async def test_a_second_request_leaves_no_extra_or_older_replica(store, declare, ready: bool) -> None:
    steps = await declare()
    restarts.request(store)
    steps()
    if ready:
        supervise(store)
    requested = now_s()
    restarts.request(store)
    finish(store, steps)
    assert [row.started_at >= requested for row in store.replicas()] == [True]


async def test_a_restart_fails_at_the_progress_deadline(store, declare, monkeypatch) -> None:
    await declare()
    restarts.request(store)
    restarter = Restarter(store, asyncio.Event())
    while not restarter.step():
        pass
    monkeypatch.setattr("bluegreen.backends.local.replicas.restarter.age_s", lambda _moment: 601)
    restarter.step()
    failure = "new replica 2 of revision a missed the progress deadline of 600 s: it is about to start"
    assert (restarts.load(store).failure, staying(store)) == (failure, [1])

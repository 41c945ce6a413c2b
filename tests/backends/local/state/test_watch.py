"""Waiting for writes to a rollout's database and logs."""

import asyncio
import shutil
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import cast

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas import replicas
from bluegreen.backends.local.state.log_times import LogKeeper
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.state.watch import DatabaseWatch
from bluegreen.io import file_watch


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Place:
    """A rollout with an empty database. The safety check does not end a wait."""
    monkeypatch.setattr(file_watch, "SAFETY_CHECK_S", 3600)
    created = local.place(tmp_path, "shop")
    created.create()
    local.LocalRecords(created).close()
    return created


@pytest.fixture
def watch(place: Place) -> Iterator[DatabaseWatch]:
    """A watch whose baseline is the empty database."""
    with closing(DatabaseWatch(place.database)) as opened:
        opened.mark()
        yield opened


async def waiting(watch: DatabaseWatch) -> asyncio.Task[None]:
    """Return a task that has started to wait for a change."""
    task = asyncio.create_task(watch.changed())
    await asyncio.sleep(0)
    assert not task.done()
    return task


async def test_a_write_ends_the_wait(place: Place, watch: DatabaseWatch, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watch, "_next_check_s", lambda: 3600)
    with closing(StateStore(place)) as store:
        task = await waiting(watch)
        store.use_port(61000)
        await asyncio.wait_for(task, 60)


async def test_a_commit_that_stays_in_the_write_ahead_log_ends_the_wait(place: Place, watch: DatabaseWatch) -> None:
    task = await waiting(watch)
    with closing(sqlite3.connect(place.database, isolation_level=None)) as connection:
        before = place.database.read_bytes()
        connection.execute("UPDATE stored SET version = 'new'")
        await asyncio.wait_for(task, 60)
        assert place.database.read_bytes() == before


async def test_a_commit_that_becomes_visible_after_its_last_write_is_noticed(
    watch: DatabaseWatch, monkeypatch: pytest.MonkeyPatch
) -> None:
    task = await waiting(watch)
    monkeypatch.setattr(watch, "_version", object)  # as SQLite's shared memory changes: without touching a file
    await asyncio.wait_for(task, 60)


async def test_replacing_the_database_ends_the_wait(place: Place, watch: DatabaseWatch) -> None:
    task = await waiting(watch)
    Path(shutil.copy(place.database, place.folder / "copy")).rename(place.database)
    await asyncio.wait_for(task, 60)


async def test_a_watch_keeps_working_when_another_one_on_its_connection_is_closed(
    place: Place, watch: DatabaseWatch
) -> None:
    other = DatabaseWatch(place.database)
    assert other._shared is watch._shared
    other.close()
    other.close()
    with closing(StateStore(place)) as store:
        store.use_port(61000)
    await asyncio.wait_for(watch.changed(), 60)


async def test_a_replica_that_never_stops_writing_does_not_speed_up_the_log_checks(
    place: Place, monkeypatch: pytest.MonkeyPatch
) -> None:
    polls: list[None] = []
    monkeypatch.setattr(LogKeeper, "poll", lambda _keeper: polls.append(None))
    began = time.monotonic()
    with closing(StateStore(place)) as store, (place.logs / "abc-1.log").open("wb", 0) as log:
        supervising = asyncio.create_task(replicas.Supervisor(place, store, cast(Proxy, None)).run())
        async with asyncio.timeout(60):
            while len(polls) < 4:
                log.write(b"line\n")
                await asyncio.sleep(0.001)
        supervising.cancel()
        with suppress(asyncio.CancelledError):
            await supervising
    assert len(polls) <= 2 + (time.monotonic() - began) / replicas.LOG_CHECK_S

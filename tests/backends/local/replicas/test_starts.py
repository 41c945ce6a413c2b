"""What a replica is started with, when it cannot start, and where."""

import asyncio
import os
import signal
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientSession
from attrs import evolve

from bluegreen import Rollout
from bluegreen.backends import local
from bluegreen.backends.local.declare.sources import SecretSources
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import SlotRoute
from bluegreen.backends.local.replicas import replica_ports
from bluegreen.backends.local.replicas.replica_ports import reserve_port
from bluegreen.backends.local.state import schema
from bluegreen.backends.local.state.declarations import SecretCopies
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.workloads import LocalWorkloads
from bluegreen.codec import dump_rollout
from bluegreen.core.snapshot import RevisionState, Slot
from bluegreen.core.spec import BlueGreen, revision_name
from bluegreen.io.processes import adopt
from bluegreen.ports import Backend
from tests.backends.local.support import APP, MakeRollout, active_url, available, end, point, rows, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]


async def begin(backend: Backend, rollout: Rollout) -> str:
    """Asks for a replica, and does not wait for it."""
    revision = (await backend.workloads.observe(rollout)).template
    await backend.workloads.ensure(rollout, revision, 1)
    return revision


async def given_up(backend: Backend, rollout: Rollout) -> RevisionState:
    """The revision, once it is said that it cannot start."""
    seen: list[RevisionState] = []

    async def said() -> bool:
        seen[:] = (await backend.workloads.observe(rollout)).revisions
        return bool(seen[-1].cannot_start)

    await until(said)
    return seen[-1]


async def test_what_never_was_ready_cannot_start_after_three_tries_and_is_tried_again(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    script = "echo connecting to '\033[31mdb\033[0m'; echo; echo 'no database'; exit 3"
    rollout = make_rollout(container={"command": ["sh", "-c", script]})
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await begin(backend, rollout)
        state = await given_up(backend, rollout)
        words = (
            "times in a row; its last output:\n"
            "    connecting to db\n"
            "    no database\n"
            f"Run `bluegreen logs {rollout.name}` for the full output"
        )
        assert state.cannot_start.startswith("replica 1 exited with code 3, ")
        assert state.cannot_start.endswith(words), "of its last try alone"
        tries = rows(state_dir)[0].crashes
        assert tries >= 3
        await until(lambda: rows(state_dir)[0].crashes > tries)
        await begin(backend, rollout)  # asked for anew, as by `retry`
        assert (await backend.workloads.observe(rollout)).revisions[0].cannot_start == ""
        await given_up(backend, rollout)


async def test_a_missing_program_and_a_missing_folder_are_named(state_dir: Path, make_rollout: MakeRollout) -> None:
    lost = make_rollout("v1", container={"command": ["no-such-program"]})
    nowhere = make_rollout("v2", container={"workingDir": "/no/such/folder"})
    async with local.connect(lost, state_dir=state_dir) as backend:
        for rollout, words in (
            (lost, "program no-such-program not found in the PATH of its environment"),
            (nowhere, "working directory /no/such/folder does not exist"),
        ):
            await begin(backend, rollout)
            state = await given_up(backend, rollout)
            assert "failed to start " in state.cannot_start
            assert f" times in a row: {words}" in state.cannot_start
            assert "output" not in state.cannot_start
            assert f" times in a row: {words}" in state.reasons[0]


@pytest.mark.nightly
async def test_what_once_was_ready_is_never_said_to_be_unable_to_start(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    script = f'test ! -e {tmp_path}/off && exec "$0" -S "$1"; exit 3'
    rollout = make_rollout(container={"command": ["sh", "-c", script, sys.executable, APP]})
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout)
        (tmp_path / "off").touch()
        os.kill(rows(state_dir)[0].pid, signal.SIGKILL)
        await until(lambda: rows(state_dir)[0].crashes >= 4)
        assert (await backend.workloads.observe(rollout)).revisions[0].cannot_start == ""
        (tmp_path / "off").unlink()
        await available(backend, rollout, 1)


def declared(rollout: Rollout, **values: Any) -> Rollout:
    """The same template, with something else under `spec.local`."""
    return evolve(rollout, policy=evolve(rollout.policy, local=evolve(rollout.policy.local, **values)))


async def test_a_command_can_be_corrected_only_until_the_revision_has_been_ready(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    mended = make_rollout()
    broken = declared(mended, command=("no-such-program",))
    async with local.connect(mended, state_dir=state_dir) as backend:
        await begin(backend, broken)
        await given_up(backend, broken)
        state = await start(backend, mended)  # no replica of it ever was ready
        await backend.workloads.ensure(broken, state.id, 2)
        state = await available(backend, mended, 2)
        await backend.workloads.retire(state.id, if_version=state.version)
        await until(lambda: not rows(state_dir))
        await start(backend, broken)


async def test_relative_folders_count_from_the_manifest_s(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession, tmp_path: Path
) -> None:
    (tmp_path / "für uns" / "app").mkdir(parents=True)
    rollout = declared(make_rollout(container={"workingDir": "app"}), folder=str(tmp_path / "für uns"))
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await point(backend, state.id)
        async with http.get(active_url(rollout, "/me")) as reply:
            assert (await reply.json(content_type=None))["folder"] == str(tmp_path / "für uns" / "app")


async def test_letters_that_the_locale_does_not_know_arrive(state_dir: Path, make_rollout: MakeRollout) -> None:
    folder = state_dir.parent / "für uns"
    folder.mkdir()
    probe = {"exec": {"command": ["sh", "-c", 'test "$GRUSS" = "Grüße"']}}
    container = {"args": ["ü"], "workingDir": "für uns", "readinessProbe": probe}
    rollout = make_rollout(env={"GRUSS": "Grüße"}, container=container)
    file = state_dir.parent / "rollout.json"
    file.write_text(dump_rollout(declared(rollout, folder="")))
    command = (sys.executable, "-m", "tests.backends.local.driver", str(state_dir), str(file), "--apply")
    env = {**os.environ, "PYTHONUTF8": "0", "LC_ALL": "C", "PYTHONPATH": str(Path(__file__).parents[4])}
    driver = await asyncio.create_subprocess_exec(*command, cwd=state_dir.parent, env=env)
    try:
        assert await asyncio.wait_for(driver.wait(), timeout=60) == 0
    finally:
        if driver.returncode is None:
            driver.kill()
            await driver.wait()
    [row] = rows(state_dir)
    seen = Path(f"/proc/{row.pid}")
    assert "GRUSS=Grüße" in (seen / "environ").read_bytes().decode().split("\0")
    assert (seen / "cmdline").read_bytes().decode().split("\0")[-2] == "ü"
    assert (seen / "cwd").readlink() == folder


async def test_no_service_leads_to_a_replica_that_died(state_dir: Path, make_rollout: MakeRollout) -> None:
    rollout = make_rollout(replicas=2)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout, 2)
        await point(backend, state.id)
    route = Proxy(local.place(state_dir, "shop").folder).route
    found = route(Slot.ACTIVE)[0]
    assert isinstance(found, SlotRoute)
    assert found.addresses == state.addresses
    for row in rows(state_dir):  # while nobody drives
        await end(row.process)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        found = route(Slot.ACTIVE)[0]
        assert isinstance(found, SlotRoute)
        assert not set(found.addresses) & set(state.addresses)
        again = await available(backend, rollout, 2)
        assert not set(again.addresses) & set(state.addresses)


async def test_after_a_boot_everything_is_started_again_at_once(state_dir: Path, make_rollout: MakeRollout) -> None:
    rollout = make_rollout(replicas=2)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout, 2)
    store = StateStore(local.place(state_dir, "shop"))
    runs, waits = store.replicas()
    for row in (runs, waits):
        os.kill(row.pid, signal.SIGKILL)
    store.update(runs, started="another boot:7", crashes=9)
    store.update(waits, pid=0, marker="", started="another boot:", crashes=9, next_start=1e9)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await available(backend, rollout, 2)
    assert [row.crashes for row in store.replicas()] == [0, 9]
    store.close()


def test_a_port_is_one_that_nobody_else_is_given(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    places = [local.place(tmp_path, name) for name in ("shop", "bank")]
    for where in places:
        where.create()
    shop, bank = stores = [StateStore(where) for where in places]
    port, reserved = reserve_port(places[0], shop)
    monkeypatch.setattr(replica_ports, "_ports_above_ephemeral_range", lambda: range(port, port + 1))
    other, also = reserve_port(places[1], bank)
    assert other != port, "another driver has given it away"
    reserved.close()
    also.close()
    (places[0].folder / "proxy").mkdir()
    (places[0].folder / "proxy" / "active").write_text(f"token abc 127.0.0.1:{port}")
    other, also = reserve_port(places[1], bank)
    assert other != port, "a Service still leads there"
    also.close()
    (places[0].folder / "proxy" / "active").unlink()
    other, also = reserve_port(places[0], shop)
    assert other != port, "a replica of this rollout had it a moment ago"
    also.close()
    other, also = reserve_port(places[1], bank)
    assert other == port
    also.close()
    for store in stores:
        store.close()


def test_ports_lie_beyond_those_that_the_kernel_gives_to_anybody() -> None:
    last = int(replica_ports.RANGE_FILE.read_text().split()[1])
    assert all(port > last for port in replica_ports._ports_above_ephemeral_range())


def test_two_processes_may_bring_an_old_database_up_to_date_at_once(tmp_path: Path) -> None:
    where = local.place(tmp_path, "shop")
    where.create()
    for _ in range(20):
        where.database.unlink(missing_ok=True)
        with sqlite3.connect(where.database) as old:
            old.execute("PRAGMA journal_mode = WAL")
            old.executescript(schema._SCHEMA)
            old.execute("INSERT INTO revisions VALUES (1, 'abc', '{}', '[]', NULL, '/', 1, 'v')")
            old.execute("INSERT INTO replicas (revision, number, ready_since) VALUES ('abc', 1, 1790000000)")
        old.close()
        with ThreadPoolExecutor(4) as several:
            for store in several.map(lambda _: StateStore(where), range(4)):
                assert store.revisions()[0].was_ready
                assert store.replicas()[0].output == ""
                store.close()


def test_moments_of_an_earlier_version_are_long_ago(tmp_path: Path) -> None:
    where = local.place(tmp_path, "shop")
    where.create()
    workloads = LocalWorkloads(
        where, StateStore(where), SecretSources(SecretCopies(where), Rollout("shop", BlueGreen("shop")))
    )
    template = {"spec": {}}
    workloads.store.add(revision_name(template), template, command=(), port=None, folder="/")
    workloads.store.ensure(revision_name(template), 1)
    here = adopt(os.getpid())
    assert here is not None
    row = workloads.store.replicas()[0]
    workloads.store.update(row, pid=here.pid, started=here.started, ready_since=1.79e9, port=1)

    async def seen() -> int:
        rollout = Rollout(
            name="shop", strategy=BlueGreen(active_service="shop"), template=template, min_ready_seconds=500
        )
        return (await workloads.observe(rollout)).revisions[0].available

    assert asyncio.run(seen()) == 1
    workloads.close()
    workloads.store.close()

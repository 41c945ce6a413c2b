"""Processes that are not a replica's are never signalled, and do not disturb bluegreen."""

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.runtime.process import MARKER, kill
from bluegreen.backends.local.runtime.replica_processes import ReplicaProcesses
from bluegreen.backends.local.state.members import marker_suffix, members_of
from bluegreen.backends.local.state.store import StateStore
from bluegreen.io.processes import Process, adopt, alive, boot, spawn
from tests.backends.local.support import end
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]

Start = Callable[..., Process]


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Start a program in a new session, which is killed after the test."""
    started: list[Process] = []

    def run(*argv: str, **env: str) -> Process:
        started.append(spawn(argv, {"PATH": os.environ["PATH"], **env}, folder=tmp_path, log=os.devnull))
        return started[-1]

    yield run
    for leader in started:
        kill(leader)


async def process_in(file: Path) -> Process:
    """Wait until a process has written its pid to the file, and return it."""
    await until(lambda: file.exists() and file.read_text().endswith("\n"))
    process = adopt(int(file.read_text()))
    assert process is not None
    return process


@pytest.mark.parametrize("has_terminal", [True, False])
async def test_a_shell_that_runs_a_command_with_a_replica_s_environment_is_left_running(
    tmp_path: Path, start: Start, has_terminal: bool
) -> None:
    where = local.place(tmp_path / "state", "shop")
    where.create()
    marker = f"a-1.f{marker_suffix(where.folder)}"
    main = start("sleep", "300", **{MARKER: marker})
    master, slave = os.openpty()
    try:
        login = f"exec < {os.ttyname(slave)};" if has_terminal else ""  # a session leader gets the terminal it opens
        script = f"{login} {MARKER}=$0 sh -c 'echo $$ > pid; exec sleep 300'; exec sleep 300"
        shell = start("sh", "-c", script, marker)
        command = await process_in(tmp_path / "pid")
        await ReplicaProcesses(main, marker, where.logs / "a-1.log").stop(60)
        await local.delete(where.state_dir, "shop")
        assert (alive(main), alive(shell), alive(command)) == (False, True, has_terminal)
    finally:
        os.close(master)
        os.close(slave)


@pytest.mark.parametrize("hook", ["has ended", "ran before a reboot"])
async def test_deleting_spares_a_daemon_whose_session_has_the_pid_of_an_old_hook(
    tmp_path: Path, start: Start, hook: str
) -> None:
    leader = start("sh", "-c", "sleep 300 & echo $! > pid; wait")
    daemon = await process_in(tmp_path / "pid")
    await end(leader)
    os.waitpid(leader.pid, 0)
    where = local.place(tmp_path / "state", "shop")
    run = where.folder / local.HOOKS / "run"
    run.mkdir(parents=True)
    started = f"{boot() if hook == 'has ended' else 'another-boot'}:1"
    (run / "begun").write_text(json.dumps({"pid": leader.pid, "started": started}))
    if hook == "has ended":
        (run / "ended").write_text('{"exitCode": 0}')
    await local.delete(where.state_dir, "shop")
    assert alive(daemon)


def test_a_process_whose_name_is_not_valid_utf8_does_not_prevent_a_write(tmp_path: Path) -> None:
    program = os.fsencode(tmp_path) + "/nightly-backup\u00e9".encode()  # the kernel keeps 15 bytes
    os.symlink(os.fsencode(shutil.which("sh") or ""), program)
    where = local.place(tmp_path / "state", "shop")
    where.create()
    argv = [program, b"-c", b"echo; read line"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        other.stdout.readline()
        with closing(StateStore(where)) as store:
            assert store.use_port(61000)


async def test_a_marker_that_is_not_valid_utf8_does_not_prevent_a_scan(tmp_path: Path, start: Start) -> None:
    start("sh", "-c", "echo $$ > pid; sleep 300; exit", **{MARKER: "a-1.f@/caf\udcc3"})
    await process_in(tmp_path / "pid")
    assert members_of(tmp_path) == []


async def test_a_daemon_s_worker_is_stopped_but_another_rollout_that_a_replica_started_is_not(
    tmp_path: Path, start: Start
) -> None:
    def child(name: str) -> str:
        return f"/bin/sh -c 'echo $$ > {name}; exec /bin/sleep 300'"

    (tmp_path / "daemon").write_text(f"(env -i {child('worker')} & wait) &")
    script = f"setsid sh daemon; {MARKER}=b setsid {child('replica')} & env -i setsid {child('proxy')} & wait"
    main = start("sh", "-c", script, **{MARKER: "a"})
    children = [await process_in(tmp_path / name) for name in ("worker", "replica", "proxy")]
    try:
        await ReplicaProcesses(main, "a", tmp_path / "a-1.log").kill()
        assert [alive(one) for one in children] == [False, True, True]
    finally:
        for one in filter(alive, children):
            await end(one)

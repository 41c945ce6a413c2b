"""Inspecting and stopping real processes."""

import asyncio
import errno
import os
import resource
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from bluegreen.io import processes
from bluegreen.io.processes import Process, ProcessSet, UnixSession, adopt, alive, session_members, still_running
from tests.support.waiting import until

pytestmark = pytest.mark.real

PATH = {"PATH": "/usr/bin:/bin"}
LOOP = "while :; do sleep 0.05; done"


@pytest.fixture
async def shell(tmp_path):
    """Start a script in a new session, and wait until it has created the file `up`."""
    leaders = []

    async def start(script, **env):
        leaders.append(processes.spawn(["sh", "-c", script], PATH | env, folder=tmp_path, log=tmp_path / "log"))
        await until((tmp_path / "up").exists)
        (tmp_path / "up").unlink()
        return leaders[-1]

    yield start
    for leader in leaders:
        await UnixSession(leader).stop(0)


async def process_in(file):
    await until(lambda: file.exists() and file.read_text().endswith("\n"))
    return adopt(int(file.read_text()))


def test_a_process_whose_name_is_not_text_can_be_read():
    """The kernel cuts a name after 15 bytes, even in the middle of a character."""
    script = r"printf 'caf\303' > /proc/$$/comm; echo renamed; read line"
    with subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        assert child.stdout.readline() == b"renamed\n"
        assert adopt(child.pid).pid == child.pid


async def test_the_table_describes_a_process_whose_name_looks_like_more_fields(shell, tmp_path):
    leader = await shell("printf 'a) Z 1 2 (' > /proc/$$/comm; sleep 300 & echo $! > child; : > up; wait")
    child = await process_in(tmp_path / "child")
    rows = {row.process: (row.parent, row.session, row.is_running_leader) for row in session_members(leader)}
    assert rows == {leader: (os.getpid(), leader.pid, True), child: (leader.pid, leader.pid, False)}
    assert processes.start_ticks(leader) == processes.stat(leader.pid).ticks
    assert processes.start_ticks(Process(leader.pid, "another-boot:1")) is None
    assert processes.outputs_of(leader.pid) == {1: str(tmp_path / "log"), 2: str(tmp_path / "log")}


@pytest.mark.parametrize("has_children_file", [True, False])
async def test_children_are_found_on_any_kernel(shell, tmp_path, monkeypatch, has_children_file):
    def missing(_path):
        raise FileNotFoundError

    leader = await shell("sleep 300 & echo $! > child; : > up; wait")
    child = await process_in(tmp_path / "child")
    if not has_children_file:
        monkeypatch.setattr(Path, "read_text", missing)
    assert processes.children_of(leader.pid) == [child.pid]


async def test_the_environment_and_the_command_line_are_read_exactly(shell):
    env = {"EMPTY": "", "BYTES": "caf\udcc3", "LAST": "a=b "}
    leader = await shell(script := f": > up; {LOOP} ", **env)
    assert processes.environment_of(leader.pid) == PATH | env
    assert processes.command_line(leader.pid) == f"sh\0-c\0{script}\0"


async def test_a_zombie_is_not_running_and_is_reaped_only_under_its_own_start_time(shell):
    leader = await shell(": > up; exit 3")
    await processes.exited(leader)
    assert leader in processes.zombies()
    assert (session_members(leader), still_running([leader]), processes.environment_of(leader.pid)) == ([], [], {})
    assert not processes.send(leader, signal.SIGKILL)
    await UnixSession(Process(leader.pid, f"{processes.boot()}:1")).stop(0)
    assert processes.exit_code(leader) == 3


@pytest.mark.parametrize("group_only", [True, False])
async def test_a_process_that_reuses_a_pid_is_never_signalled(shell, group_only):
    bystander = await shell(f": > up; {LOOP}")
    earlier = Process(bystander.pid, f"{processes.boot()}:1")
    assert not processes.send(earlier, signal.SIGKILL)
    await UnixSession(earlier, group_only=group_only).stop(0)
    await ProcessSet(lambda: still_running([earlier])).stop(0)
    assert alive(bystander)


@pytest.mark.parametrize("pid", [0, 10**30], ids=["never started", "damaged"])
async def test_stopping_a_process_that_never_existed_reaps_no_other_child(pid):
    with subprocess.Popen(["sh", "-c", "exit 3"]) as child:
        await processes.exited(processes.just_started(child.pid))
        await UnixSession(Process(pid, "")).stop(60)
        assert child.wait() == 3


@pytest.mark.parametrize("group_only", [True, False])
async def test_another_group_of_the_session_gets_sigterm_unless_only_the_leader_s_should(shell, tmp_path, group_only):
    (tmp_path / "other.py").write_text(
        "import os, signal, time\n"
        "os.setpgid(0, 0)\n"
        "signal.signal(signal.SIGTERM, lambda *_: os.mkdir('terminated') or os._exit(0))\n"
        "os.close(os.open('up', os.O_CREAT))\n"
        "time.sleep(300)\n"
    )
    leader = await shell(f"{sys.executable} -IS other.py & wait")
    await UnixSession(leader, group_only=group_only).stop(0.5 if group_only else 60)
    assert session_members(leader) == []
    assert processes.stat(leader.pid) is None, "the leader is reaped"
    assert (tmp_path / "terminated").exists() != group_only


async def test_a_process_that_cleans_up_after_sigterm_is_waited_for_and_not_signalled(shell, tmp_path):
    leader = await shell(f"trap '(sleep 0.3 && : > cleaned) & exit' TERM; : > up; {LOOP}")
    await UnixSession(leader).stop(60)
    assert (tmp_path / "cleaned").exists()


async def test_a_process_that_cannot_be_read_does_not_count_as_stopped(shell):
    leader = await shell(f": > up; {LOOP}")
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
    try:
        with pytest.raises(OSError, match=os.strerror(errno.EMFILE)):
            still_running([leader])
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)


async def test_a_set_kills_a_member_that_ignores_sigterm_and_spares_the_rest_of_its_session(shell, tmp_path):
    leader = await shell(f"(trap '' TERM; : > up; exec sleep 300) & echo $! > child; {LOOP}")
    child = await process_in(tmp_path / "child")
    await ProcessSet(lambda: still_running([child])).stop(0.1)
    assert (alive(child), alive(leader)) == (False, True)


async def test_the_wait_for_a_process_that_survives_sigkill_can_be_limited(shell, monkeypatch):
    leader = await shell(f": > up; {LOOP}")
    with monkeypatch.context() as patch:
        patch.setattr(os, "kill", lambda _pid, _number: None)
        assert await ProcessSet(lambda: still_running([leader]), kill_wait_s=0).kill() == 1
    assert alive(leader)


@pytest.mark.parametrize("ending", ["exits", "exits, and the rest is killed", "is cancelled"])
async def test_the_process_group_of_a_command(tmp_path, ending):
    script = "sleep 300 & echo $! > pid; until [ -e go ]; do sleep 0.05; done; exit 3"
    child = await processes.start_child(["sh", "-c", script], PATH, str(tmp_path))
    waiting = asyncio.create_task(processes.wait_for_child(child, kill_rest="killed" in ending))
    background = await process_in(tmp_path / "pid")
    try:
        if ending == "is cancelled":
            await asyncio.sleep(0)
            waiting.cancel()
        else:
            (tmp_path / "go").touch()
        await asyncio.wait([waiting])
        assert child.returncode == (-signal.SIGKILL if ending == "is cancelled" else 3)
        await until(lambda: alive(background) == (ending == "exits"))
    finally:
        processes.send(background, signal.SIGKILL)


async def test_a_cancelled_command_that_may_not_be_killed_is_not_waited_for(tmp_path, monkeypatch):
    def forbidden(_group, _number):
        raise OSError(errno.EPERM, "")

    monkeypatch.setattr(os, "killpg", forbidden)
    child = await processes.start_child(["sleep", "300"], PATH, str(tmp_path))
    try:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(processes.wait_for_child(child), 0.01)
        assert child.returncode is None
    finally:
        child.kill()
        await child.wait()

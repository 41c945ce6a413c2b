"""Processes in sessions of their own: started, known again, stopped whole."""

import asyncio
import ctypes
import errno
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest

from bluegreen.backends.local.runtime import process
from bluegreen.io import processes
from bluegreen.io.processes import Process, adopt, alive, exit_code, spawn
from tests.support.waiting import until

PATH = {"PATH": "/usr/bin:/bin"}
Start = Callable[[str], Process]


async def ended(started):
    """The exit code, once the process has ended."""
    await until(lambda: not alive(started))
    return exit_code(started)


@pytest.fixture
async def shell(tmp_path: Path) -> AsyncIterator[Start]:
    """Starts a shell script in the test's folder; whatever is left of it is killed afterwards."""
    started: list[Process] = []

    def start(script: str) -> Process:
        started.append(spawn(["sh", "-c", script], PATH, folder=tmp_path, log=tmp_path / "log"))
        return started[-1]

    yield start
    for one in started:
        process.kill(one)
        await process.stop(one, 0)


async def written(path: Path) -> str:
    """A file's content, once there is any."""
    await until(lambda: path.exists() and path.read_text().endswith("\n"))
    return path.read_text()


async def test_a_process_is_the_leader_of_its_session_in_its_folder_with_its_output_in_a_log(
    shell: Start, tmp_path: Path
) -> None:
    started = shell("echo out; echo err >&2; pwd > where; env > env; sleep 60")
    assert await written(tmp_path / "where") == f"{tmp_path}\n"
    assert (tmp_path / "log").read_text() == "out\nerr\n"
    assert os.getsid(started.pid) == started.pid
    variables = await written(tmp_path / "env")
    assert set(os.environ) - {"PATH", "PWD"} - {line.split("=")[0] for line in variables.split()}
    assert adopt(started.pid) == started
    assert alive(started)
    assert not alive(Process(started.pid, "another start"))


async def test_how_a_process_ended_is_told_once(shell: Start) -> None:
    failed, killed = shell("exit 7"), shell("sleep 60")
    assert await ended(failed) == 7
    assert exit_code(failed) is None
    os.kill(killed.pid, signal.SIGKILL)
    assert await ended(killed) == -9
    assert adopt(killed.pid) is None


@pytest.mark.parametrize(
    ("program", "folder", "words"),
    [
        ("no-such-program", ".", "program no-such-program not found in the PATH of its environment"),
        ("./no-such-program", ".", "program ./no-such-program not found in {here}"),
        ("sh", "no-such-folder", "working directory {here}/no-such-folder does not exist"),
        ("./plain", ".", "./plain is not executable"),
        ("./nothing", ".", "./nothing is not a valid executable: a script must start with a #! line"),
        ("./lost", ".", "the interpreter in the #! line of ./lost does not exist"),
    ],
)
def test_what_is_missing_is_said_in_words(tmp_path: Path, program: str, folder: str, words: str) -> None:
    for name, text in (("plain", "#!/bin/sh\n"), ("nothing", "echo\n"), ("lost", "#!/no/such/python\n")):
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o600 if name == "plain" else 0o700)
    with pytest.raises(OSError) as failed:  # noqa: PT011  its words are what counts
        spawn([program], PATH, folder=os.path.normpath(tmp_path / folder), log=tmp_path / "log")
    assert failed.value.strerror == words.format(here=tmp_path)


def test_an_output_that_cannot_be_written_is_named(tmp_path: Path) -> None:
    with pytest.raises(OSError) as failed:  # noqa: PT011  its words are what counts
        spawn(["true"], PATH, folder=tmp_path, log=tmp_path / "gone" / "log")
    expected = f"cannot write the program's output to {tmp_path}/gone/log: No such file or directory"
    assert failed.value.strerror == expected


async def test_a_program_has_the_very_words_and_variables_that_it_was_given(tmp_path: Path) -> None:
    """No shell in between would leave them as they are."""
    env = {**PATH, "spring.profiles.active": "prod", "a-b": "$HOME `x`", "grüße": "ü \N{ROCKET}"}
    folder = tmp_path / "für uns"
    folder.mkdir()
    script = (
        "import json, os, sys\n"
        "variables = {name.decode(): value.decode() for name, value in os.environb.items()}\n"
        "words = [os.fsencode(word).decode() for word in sys.argv[1:]]\n"
        "print(json.dumps([variables, words, os.getcwdb().decode()]))"
    )
    words = ["", "two words", "$PATH", "ü", "--"]
    spawn([sys.executable, "-ISc", script, *words], env, folder=folder, log=tmp_path / "log")
    seen = json.loads(await written(tmp_path / "log"))
    seen[0].pop("LC_CTYPE", None)  # Python's own doing
    assert seen == [env, words, str(folder)]


def test_it_is_as_if_nobody_had_ignored_or_blocked_a_signal_or_left_a_file_open(tmp_path: Path) -> None:
    """As under `nohup`, `flock` and some supervisors; in a thread, with more files open than `select` takes."""
    script = """
import os, signal, sys, threading, time
from bluegreen.io import processes
for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM, signal.SIGUSR1, signal.SIGPIPE):
    signal.signal(number, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
many = [os.open("/dev/null", os.O_RDONLY) for _ in range(1100)]
os.set_inheritable(many[50], True)
def start():
    env, place = {"PATH": "/usr/bin:/bin"}, sys.argv[1]
    processes.spawn(["grep", "Sig[BI]", "/proc/self/status"], env, folder=place, log=place + "/state")
    program = "ls /proc/$$/fd > files; echo > done; exec sleep 60"
    started = processes.spawn(["sh", "-c", program], env, folder=place, log="/dev/null")
    while not (os.path.exists(place + "/done") and os.path.getsize(place + "/state")):
        time.sleep(0.01)
    os.kill(started.pid, signal.SIGHUP)
    while processes.alive(started):
        time.sleep(0.01)
    print(processes.exit_code(started))
thread = threading.Thread(target=start)
thread.start()
thread.join()
"""
    command = ["sh", "-c", 'ulimit -n 4096; exec "$@"', "sh", sys.executable, "-c", script, str(tmp_path)]
    run = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
    assert run.stdout == f"{-signal.SIGHUP}\n"
    signals = [int(line.split()[1], 16) for line in (tmp_path / "state").read_text().splitlines()]
    assert [one & 0x7FFFFFFF for one in signals] == [0, 0]  # beyond those the C library has its own
    assert set((tmp_path / "files").read_text().split()) <= {"0", "1", "2", "10"}  # sh keeps what it needs at 10


async def test_a_child_that_outlives_the_leader_is_killed_when_the_grace_period_is_over(
    shell: Start, tmp_path: Path
) -> None:
    started = shell("(trap '' TERM; echo up > up; exec sleep 90) & echo $! > child; wait")
    child = int(await written(tmp_path / "child"))
    await written(tmp_path / "up")
    began = time.monotonic()
    await process.stop(started, 0.5)
    assert 0.5 <= time.monotonic() - began < 60
    assert adopt(child) is None


async def test_a_polite_process_is_not_waited_for_longer_than_it_needs(shell: Start, tmp_path: Path) -> None:
    started = shell("trap 'exit 0' TERM; echo up > up; while true; do sleep 0.05; done")
    await written(tmp_path / "up")
    began = time.monotonic()
    await process.stop(started, 30)
    assert time.monotonic() - began < 20
    await process.stop(started, 30)
    assert time.monotonic() - began < 20


async def test_the_orphans_of_a_dead_leader_are_found_and_a_stranger_s_session_is_not(
    shell: Start, tmp_path: Path
) -> None:
    started = shell("sleep 60 & echo $! > child; wait")
    child = int(await written(tmp_path / "child"))
    assert {member.pid for member in processes.session_members(started)} == {started.pid, child}
    assert list(processes.session_members(Process(started.pid, "another start"))) == []
    process.kill(Process(started.pid, "another start"))
    assert alive(started)
    os.kill(started.pid, signal.SIGKILL)
    await ended(started)
    assert [member.pid for member in processes.session_members(started)] == [child]
    process.kill(started)
    await until(lambda: not adopt(child))


async def test_a_process_has_ended_only_with_its_last_thread() -> None:
    """A proxy has its ports until then."""
    code = "import ctypes, threading, time; threading.Thread(target=time.sleep, args=[100]).start(); "
    with subprocess.Popen([sys.executable, "-c", code + "ctypes.CDLL(None).pthread_exit(0)"]) as child:
        try:
            await until(lambda: "State:\tZ" in Path(f"/proc/{child.pid}/status").read_text())
            assert adopt(child.pid) is not None
        finally:
            child.kill()


@pytest.mark.parametrize("initializer", ["posix_spawn_file_actions_init", "posix_spawnattr_init", "sigemptyset"])
def test_the_c_library_stays_within_the_storage_for_its_structures(initializer: str) -> None:
    size = ctypes.sizeof(processes._OpaqueStruct)
    storage = ctypes.create_string_buffer(b"\xaa" * 8 * size)
    assert getattr(ctypes.CDLL(None), initializer)(storage) == 0
    assert 0 < len(storage.raw[:-1].rstrip(b"\xaa")) <= size


def test_a_running_process_is_not_taken_for_exited_when_no_descriptor_is_free(monkeypatch: pytest.MonkeyPatch) -> None:
    def exhausted(_path: Path) -> bytes:
        raise OSError(errno.EMFILE, "")

    running = processes.just_started(os.getpid())
    others = [Process(running.pid, "another-boot:1"), Process(2**22 + 1, running.started)]
    with monkeypatch.context() as patch:
        patch.setattr(Path, "read_bytes", exhausted)
        found = [alive(one) for one in (running, *others)]
    assert found == [True, False, False]


async def test_an_exit_is_noticed_by_a_python_without_pidfd(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    child = await asyncio.create_subprocess_exec("sleep", "60")
    waiting = asyncio.create_task(processes.exited(processes.just_started(child.pid)))
    await asyncio.sleep(0)
    was_done = waiting.done()
    child.kill()
    await asyncio.gather(waiting, child.wait())
    assert not was_done

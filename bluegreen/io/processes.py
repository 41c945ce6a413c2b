"""Processes in sessions of their own, which outlive who started them: known again by pid and start time."""

from __future__ import annotations

import ctypes
import errno
import os
import signal
from collections.abc import Mapping, Sequence
from contextlib import chdir, nullcontext, suppress
from functools import cache
from pathlib import Path
from typing import Final

from attrs import frozen

PASSED_ON: Final = ("PATH", "HOME", "LANG")
"""The variables that every program is given of this process's own environment."""
_APPEND: Final = os.O_WRONLY | os.O_CREAT | os.O_APPEND
# as <spawn.h> of Linux has them
_SETSIGDEF = 0x04
_SETSIGMASK = 0x08
_SETSID = 0x80


@frozen
class Process:
    """A process that was started once. `started` is its boot's identifier and its start in clock ticks since then."""

    pid: int
    started: str


@frozen
class ProcessStat:
    """What the kernel says of a process. `state` is a letter (Z: it has ended), `session` the pid of its leader."""

    state: str
    session: int
    started: str


def base_environment() -> dict[str, str]:
    """What every program is given of this process's own environment."""
    return {name: os.environ[name] for name in PASSED_ON if name in os.environ}


def as_bytes(text: str | os.PathLike[str]) -> bytes:
    """A word for the kernel: UTF-8, whatever the locale is. What came as other bytes comes out as them."""
    return os.fspath(text).encode("utf-8", "surrogateescape")


def environment_bytes(env: Mapping[str, str]) -> dict[bytes, bytes]:
    """An environment for the kernel."""
    return {as_bytes(name): as_bytes(value) for name, value in env.items()}


def spawn(argv: Sequence[str], env: Mapping[str, str], *, folder: str | Path, log: str | Path) -> Process:
    """Starts a program in its own session and folder, with this environment and no other, output appended to `log`.

    Every signal has its default effect there, whatever this process ignores, handles or blocks. May be called in any
    thread. Raises `OSError`, whose `strerror` says in words what is missing, and `ValueError` for a NUL in a word.
    """
    if any("\0" in word for word in (*argv, *env, *env.values())):
        raise ValueError("a word for a program holds a NUL")
    place = as_bytes(folder)
    if not os.path.isdir(place):
        raise FileNotFoundError(errno.ENOENT, f"there is no folder {_shown(place)}")
    path = _program(as_bytes(argv[0]), as_bytes(env.get("PATH", os.defpath)), place)
    try:
        os.close(os.open(as_bytes(log), _APPEND, 0o600))
    except OSError as error:
        words = f"its output cannot be written to {_shown(as_bytes(log))}: {error.strerror}"
        raise OSError(error.errno, words) from None
    try:
        pid = _posix_spawn(path, [as_bytes(word) for word in argv], environment_bytes(env), place, as_bytes(log))
    except OSError as error:
        reasons = {
            errno.ENOENT: f"what runs {_shown(path)} is not there: its first line names it",
            errno.ENOEXEC: f"{_shown(path)} is no program: a script begins with #! and what runs it",
        }
        raise OSError(error.errno, reasons.get(error.errno or 0, error.strerror)) from None
    return just_started(pid)


def _program(name: bytes, search: bytes, folder: bytes) -> bytes:
    """The path of a program, as it is found from the folder. Raises `OSError` when there is none."""
    found = [name] if b"/" in name else [os.path.join(one, name) for one in search.split(b":")]
    there = [path for path in found if os.path.isfile(os.path.join(folder, path))]
    for path in there:
        if os.access(os.path.join(folder, path), os.X_OK):
            return path
    if there:
        raise PermissionError(errno.EACCES, f"{_shown(there[0])} may not be run")
    where = f"in {_shown(folder)}" if b"/" in name else "in its PATH"
    raise FileNotFoundError(errno.ENOENT, f"there is no program {_shown(name)} {where}")


def _shown(path: bytes) -> str:
    return path.decode(errors="replace")


def _posix_spawn(path: bytes, argv: list[bytes], env: Mapping[bytes, bytes], folder: bytes, log: bytes) -> int:
    """As `os.posix_spawn`, which cannot change the folder. No code of ours runs in the new process."""
    libc = ctypes.CDLL(None)
    # Larger than these structures are in any C library.
    actions, attributes, signals = ((ctypes.c_long * 128)() for _ in range(3))
    pid = ctypes.c_int()

    def call(name: str, *args: object) -> None:
        if code := getattr(libc, name)(*args):
            raise OSError(code, os.strerror(code))

    call("posix_spawn_file_actions_init", actions)
    call("posix_spawnattr_init", attributes)
    try:
        call("posix_spawn_file_actions_addopen", actions, 0, os.devnull.encode(), os.O_RDONLY, 0)
        call("posix_spawn_file_actions_addopen", actions, 1, log, _APPEND, 0o600)
        call("posix_spawn_file_actions_adddup2", actions, 1, 2)
        for number in _inheritable():  # else a lock that somebody has put around this process outlives it
            call("posix_spawn_file_actions_addclose", actions, number)
        changes_folder = hasattr(libc, "posix_spawn_file_actions_addchdir_np")
        if changes_folder:
            call("posix_spawn_file_actions_addchdir_np", actions, folder)
        libc.sigemptyset(signals)
        call("posix_spawnattr_setsigmask", attributes, signals)
        for number in signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}:
            libc.sigaddset(signals, int(number))
        call("posix_spawnattr_setsigdefault", attributes, signals)
        call("posix_spawnattr_setflags", attributes, _SETSIGDEF | _SETSIGMASK | _SETSID)
        words = (ctypes.c_char_p * (len(argv) + 1))(*argv, None)
        variables = (ctypes.c_char_p * (len(env) + 1))(*(b"=".join(pair) for pair in env.items()), None)
        with nullcontext() if changes_folder else chdir(folder):  # the latter before glibc 2.29
            call("posix_spawn", ctypes.byref(pid), path, actions, attributes, words, variables)
    finally:
        libc.posix_spawn_file_actions_destroy(actions)
        libc.posix_spawnattr_destroy(attributes)
    return pid.value


def _inheritable() -> list[int]:
    """The files beyond the first three that a new program would find open."""
    found: list[int] = []
    for name in os.listdir("/proc/self/fd"):
        with suppress(OSError):  # the folder's own is closed by now
            if int(name) > 2 and os.get_inheritable(int(name)):
                found.append(int(name))
    return found


def stat(pid: int) -> ProcessStat | None:
    """The process that has this pid now; None when there is none."""
    try:
        text = Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return None
    fields = text[text.rindex(")") + 2 :].split()
    # The kernel shows the state of the first thread. While there are others, the process runs, and has its sockets.
    state = "S" if fields[0] == "Z" and int(fields[17]) > 1 else fields[0]
    return ProcessStat(state, int(fields[3]), f"{boot()}:{fields[19]}")


def just_started(pid: int) -> Process:
    """The process that was started with this pid a moment ago."""
    found = stat(pid)
    return Process(pid, found.started if found else "gone at once")


def adopt(pid: int) -> Process | None:
    """The process that has this pid now; None when there is none, or it has ended."""
    found = stat(pid)
    return Process(pid, found.started) if found and found.state != "Z" else None


def alive(process: Process) -> bool:
    """The very process still runs: another one with its pid does not count, nor does one that has ended."""
    return adopt(process.pid) == process


def session(process: Process) -> list[int]:
    """The pids that still belong to the process's session, itself included, or its orphans when it has ended."""
    leader = stat(process.pid)
    if not process.pid or (leader and leader.started != process.started):
        return []  # the pid was given to somebody else, so no process of ours can be left
    found = ((pid, stat(pid)) for pid in pids())
    return [pid for pid, one in found if one and one.session == process.pid and one.state != "Z"]


def pids() -> list[int]:
    """The pids of all processes."""
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


@cache
def boot() -> str:
    """What names the time since this machine was switched on: another after each start of it."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()

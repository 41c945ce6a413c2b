"""Starts processes in their own sessions, so they outlive their parent, and identifies them by pid and start time."""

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
"""The environment variables that every started program inherits from this process."""
_APPEND: Final = os.O_WRONLY | os.O_CREAT | os.O_APPEND
# Flag values from Linux's <spawn.h>.
_SETSIGDEF = 0x04
_SETSIGMASK = 0x08
_SETSID = 0x80
_OpaqueStruct = ctypes.c_long * 128
"""Storage for a C structure that only the C library accesses. The largest, `posix_spawnattr_t`, is 336 bytes."""


@frozen
class Process:
    """Identifies a process even if its pid is reused. `started` is the boot ID and the start time in clock ticks."""

    pid: int
    started: str


@frozen
class ProcessStat:
    """A process's status from /proc. `state` is a letter (Z for a zombie). `session` is the session leader's pid."""

    state: str
    session: int
    started: str
    has_terminal: bool = False


def base_environment() -> dict[str, str]:
    """Return the environment variables that every started program inherits from this process."""
    return {name: os.environ[name] for name in PASSED_ON if name in os.environ}


def as_bytes(text: str | os.PathLike[str]) -> bytes:
    """Encode an argument or path as UTF-8, regardless of the locale. Surrogate escapes become their original bytes."""
    return os.fspath(text).encode("utf-8", "surrogateescape")


def environment_bytes(env: Mapping[str, str]) -> dict[bytes, bytes]:
    """Encode the names and values of environment variables with `as_bytes`."""
    return {as_bytes(name): as_bytes(value) for name, value in env.items()}


def spawn(argv: Sequence[str], env: Mapping[str, str], *, folder: str | Path, log: str | Path) -> Process:
    """Start a program in a new session, in `folder`, with exactly this environment. Its output is appended to `log`.

    The program starts with default signal handling and no blocked signals, whatever this process has set. This function
    may be called from any thread. Raises `OSError` with a readable `strerror` if the program cannot be started, and
    `ValueError` if an argument or variable contains a NUL character.
    """
    if any("\0" in argument for argument in (*argv, *env, *env.values())):
        raise ValueError("an argument or environment variable contains a NUL character")
    cwd = as_bytes(folder)
    if not os.path.isdir(cwd):
        raise FileNotFoundError(errno.ENOENT, f"working directory {_for_display(cwd)} does not exist")
    path = _resolve_program(as_bytes(argv[0]), as_bytes(env.get("PATH", os.defpath)), cwd)
    try:
        os.close(os.open(as_bytes(log), _APPEND, 0o600))
    except OSError as error:
        message = f"cannot write the program's output to {_for_display(as_bytes(log))}: {error.strerror}"
        raise OSError(error.errno, message) from None
    try:
        pid = _posix_spawn(path, [as_bytes(argument) for argument in argv], environment_bytes(env), cwd, as_bytes(log))
    except OSError as error:
        reasons = {
            errno.ENOENT: f"the interpreter in the #! line of {_for_display(path)} does not exist",
            errno.ENOEXEC: f"{_for_display(path)} is not a valid executable: a script must start with a #! line",
        }
        raise OSError(error.errno, reasons.get(error.errno or 0, error.strerror)) from None
    return just_started(pid)


def _resolve_program(name: bytes, search: bytes, folder: bytes) -> bytes:
    """Resolve a program name on the `search` path, relative to `folder`. Raises `OSError` if none is executable."""
    candidates = [name] if b"/" in name else [os.path.join(directory, name) for directory in search.split(b":")]
    existing = [path for path in candidates if os.path.isfile(os.path.join(folder, path))]
    for path in existing:
        if os.access(os.path.join(folder, path), os.X_OK):
            return path
    if existing:
        raise PermissionError(errno.EACCES, f"{_for_display(existing[0])} is not executable")
    location = f"in {_for_display(folder)}" if b"/" in name else "in the PATH of its environment"
    raise FileNotFoundError(errno.ENOENT, f"program {_for_display(name)} not found {location}")


def _for_display(path: bytes) -> str:
    return path.decode(errors="replace")


def _posix_spawn(path: bytes, argv: list[bytes], env: Mapping[bytes, bytes], folder: bytes, log: bytes) -> int:
    """Like `os.posix_spawn`, but also set the working directory. No Python code runs in the new process.

    This calls the C library directly, because the standard library has no safe equivalent:

    - `subprocess.Popen` passes ignored and blocked signals on to the program, which may then ignore SIGTERM. Only
      `preexec_fn` can reset them, and it can deadlock in a process that has threads.
    - `os.posix_spawn` cannot set the working directory, and `os.chdir` affects every thread.
    - A wrapper program would hide the error of a failed exec. A shell would also change the environment.
    """
    libc = ctypes.CDLL(None)
    actions, attributes, signals = (_OpaqueStruct() for _ in range(3))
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
        for number in _inheritable():  # otherwise the program would keep a lock held around this process, as by flock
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
        c_argv = (ctypes.c_char_p * (len(argv) + 1))(*argv, None)
        c_env = (ctypes.c_char_p * (len(env) + 1))(*(b"=".join(pair) for pair in env.items()), None)
        with nullcontext() if changes_folder else chdir(folder):  # glibc before 2.29 has no chdir action
            call("posix_spawn", ctypes.byref(pid), path, actions, attributes, c_argv, c_env)
    finally:
        libc.posix_spawn_file_actions_destroy(actions)
        libc.posix_spawnattr_destroy(attributes)
    return pid.value


def _inheritable() -> list[int]:
    """Return the file descriptors above 2 that a new program would inherit."""
    descriptors: list[int] = []
    for name in os.listdir("/proc/self/fd"):
        with suppress(OSError):  # the descriptor that listdir used is already closed
            if int(name) > 2 and os.get_inheritable(int(name)):
                descriptors.append(int(name))
    return descriptors


def stat(pid: int) -> ProcessStat | None:
    """Return the status of the process that currently has this pid, or None if there is none."""
    try:
        return _read_stat(pid)
    except OSError:
        return None


def _read_stat(pid: int) -> ProcessStat:
    text = Path(f"/proc/{pid}/stat").read_bytes().decode(errors="replace")  # the name may be cut mid-character
    fields = text[text.rindex(")") + 2 :].split()
    # /proc shows the state of the main thread. While other threads remain, the process runs and holds its sockets.
    state = "S" if fields[0] == "Z" and int(fields[17]) > 1 else fields[0]
    return ProcessStat(state, int(fields[3]), f"{boot()}:{fields[19]}", has_terminal=fields[4] != "0")


def just_started(pid: int) -> Process:
    """Return a `Process` (pid and start time) for a child that was just spawned, even if it has already exited."""
    status = stat(pid)
    return Process(pid, status.started if status else "gone at once")


def adopt(pid: int) -> Process | None:
    """Return a `Process` (pid and start time) for this pid, or None if no running process has the pid."""
    status = stat(pid)
    return Process(pid, status.started) if status and status.state != "Z" else None


def alive(process: Process) -> bool:
    """Return True if this process is still running. A zombie, or another process with the same pid, does not count."""
    try:
        status = _read_stat(process.pid)
    except OSError as error:
        # Without a free descriptor, only the pid can be checked. A wrong False would get a healthy replica killed.
        lacks_resources = error.errno in (errno.EMFILE, errno.ENFILE, errno.ENOMEM)
        return lacks_resources and process.started.startswith(boot()) and os.path.exists(f"/proc/{process.pid}")
    return status.state != "Z" and status.started == process.started


def session(process: Process) -> list[int]:
    """Return the pids of all running processes in the Unix session whose leader is `process`.

    This also works after the leader itself has exited.
    """
    leader = stat(process.pid)
    if not (process.pid and process.started.startswith(boot())) or (leader and leader.started != process.started):
        return []  # after a reboot or a reuse of the pid, no process of the original session can remain
    statuses = ((pid, stat(pid)) for pid in pids())
    return [pid for pid, status in statuses if status and status.session == process.pid and status.state != "Z"]


def zombies() -> list[Process]:
    """Return the session leaders that have exited but are not reaped, if this process has any child to reap."""
    try:
        if os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None:
            return []
    except ChildProcessError:
        return []
    statuses = ((pid, stat(pid)) for pid in pids())
    return [Process(pid, one.started) for pid, one in statuses if one and one.state == "Z" and one.session == pid]


def pids() -> list[int]:
    """Return the pids of all processes on this machine."""
    return [int(name) for name in os.listdir("/proc") if name.isdigit()]


@cache
def boot() -> str:
    """Return the kernel's boot ID, which changes on every reboot."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()

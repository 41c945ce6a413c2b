"""Starts, finds and stops the process of one replica.

The process runs in its own Unix session, so it outlives its parent. It is identified by its pid and start time. The
function `launch` builds its arguments and environment. Only PATH, HOME and LANG are inherited from the engine.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import field, frozen

from bluegreen.core.spec import RevisionId
from bluegreen.io.processes import Process, adopt, alive, base_environment, boot, pids, session, spawn, stat

if TYPE_CHECKING:
    from bluegreen.backends.local.runtime.pod import LocalPod

__all__ = ["MARKER", "Launch", "Process", "adopt", "alive", "base_environment", "boot", "exit_code", "expand"]
__all__ += ["expand_all", "find", "kill", "launch", "session", "spawn", "stop"]

POLL_S = 0.1
MARKER = "BLUEGREEN_REPLICA"
"""The environment variable that identifies a replica's process if the supervisor died before saving its pid."""
_REFERENCE = re.compile(r"\$(?:(\$)|\(([^()]+)\))")


@frozen
class Launch:
    """The command line, the complete environment and the working directory for starting a program.

    `wrapper` is the start of `argv` that changes the user, if any. The replica's probes need it too.
    """

    argv: tuple[str, ...]
    env: Mapping[str, str] = field(repr=False)
    folder: str
    wrapper: tuple[str, ...] = ()


def expand(text: str, known: Mapping[str, str]) -> str:
    """Expand `$(NAME)` references as Kubernetes does. Unknown names are left unchanged, and `$$` is a literal `$`."""

    def substitute(match: re.Match[str]) -> str:
        if match[1]:
            return "$"
        return known.get(match[2], match[0])

    return _REFERENCE.sub(substitute, text)


def launch(pod: LocalPod, revision: RevisionId, *, port: int, marker: str, folder: str) -> Launch:
    """Build the command line and environment of a replica that listens on `port`.

    A relative `workingDir` is resolved against `folder`. With `$(NAME)`, an `env` entry may refer to earlier entries,
    and to PORT, BLUEGREEN_REVISION and BLUEGREEN_IMAGE. A PORT declared in the template is replaced with `port`.

    `marker` is a unique string that is put in the environment, so that the process can be found if its pid is lost.
    """
    builtin = {"PORT": str(port), "BLUEGREEN_REVISION": revision, "BLUEGREEN_IMAGE": pod.image}
    declared: dict[str, str] = {}
    for name, value in pod.env:
        declared[name] = expand(value, {**declared, **builtin})
    known = {**declared, **builtin}
    env = {**base_environment(), **known, MARKER: marker}
    argv = tuple(expand(argument, known) for argument in pod.command)
    return Launch(argv, env, str(Path(folder, pod.working_dir)))


def expand_all(texts: Sequence[str], env: Mapping[str, str]) -> tuple[str, ...]:
    """Expand `$(NAME)` references in the command of a probe or lifecycle hook, as in the container's command."""
    return tuple(expand(argument, env) for argument in texts)


async def exited(process: Process) -> None:
    """Wait until the process has exited. It need not be a child of this process."""
    loop = asyncio.get_running_loop()
    # The process may be gone. Linux before 5.3 has no pidfd, and neither do some builds of Python, such as conda's.
    with suppress(OSError, AttributeError), ExitStack() as cleanup:
        descriptor = os.pidfd_open(process.pid)
        cleanup.callback(os.close, descriptor)
        if alive(process):  # otherwise the pid may belong to another process
            readable = asyncio.Event()
            loop.add_reader(descriptor, readable.set)
            cleanup.callback(loop.remove_reader, descriptor)
            await readable.wait()
    while alive(process):  # noqa: ASYNC110  there is no event without a pidfd
        await asyncio.sleep(POLL_S)


def exit_code(process: Process) -> int | None:
    """Reap a child process and return its exit code, or the negated signal number if it was killed.

    Call this once, after the process has exited. Returns None if the code is unknown, as for another process's child.
    """
    current = stat(process.pid)
    if current is None or current.started != process.started:
        return None
    try:
        pid, status = os.waitpid(process.pid, os.WNOHANG)
    except ChildProcessError:
        return None
    return os.waitstatus_to_exitcode(status) if pid else None


def find(marker: str) -> Process | None:
    """Find a replica's running process by the unique `marker` string in its environment. Return None if not found."""
    entry = f"{MARKER}={marker}".encode()
    for pid in pids():
        try:
            environment = Path(f"/proc/{pid}/environ").read_bytes()
        except OSError:
            continue
        # Child processes inherit the marker. The session leader is the process that was started with it.
        status = stat(pid) if entry in environment.split(b"\0") else None
        if status and status.session == pid and status.state != "Z":
            return Process(pid, status.started)
    return None


def kill(process: Process) -> None:
    """Send SIGKILL to every process in the same Unix session as `process`, including `process` itself.

    This call blocks while it reads the process table.
    """
    for pid in session(process):
        _signal(pid, signal.SIGKILL)


async def stop(process: Process, grace_s: float) -> None:
    """Send SIGTERM to the process group. After `grace_s` seconds, send SIGKILL to what remains of the session."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + grace_s
    if alive(process):
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
    while await _session_alive(process):
        if loop.time() < deadline:
            await asyncio.sleep(POLL_S)
        else:
            await asyncio.to_thread(kill, process)
            await asyncio.sleep(POLL_S / 10)
    exit_code(process)


async def _session_alive(process: Process) -> bool:
    return alive(process) or bool(await asyncio.to_thread(session, process))


def _signal(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)

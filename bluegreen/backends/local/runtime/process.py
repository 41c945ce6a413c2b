"""One replica's process, in a session of its own: it outlives who started it, and is known again by pid and start time.

`launch` says what a replica is started with: its arguments, and an environment that has nothing of the engine's own.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from attrs import frozen

from bluegreen.core.spec import RevisionId
from bluegreen.io.processes import Process, adopt, alive, base_environment, boot, pids, session, spawn, stat

if TYPE_CHECKING:
    from bluegreen.backends.local.runtime.pod import LocalPod

__all__ = ["MARKER", "Launch", "Process", "adopt", "alive", "base_environment", "boot", "exit_code", "expand"]
__all__ += ["expand_all", "find", "kill", "launch", "session", "spawn", "stop"]

POLL_S = 0.1
MARKER = "BLUEGREEN_REPLICA"
"""The variable by which a process is found again whose pid nobody had the time to write down."""
_REFERENCE = re.compile(r"\$(?:(\$)|\(([^()]+)\))")


@frozen
class Launch:
    """A program, its whole environment, and the folder it starts in."""

    argv: tuple[str, ...]
    env: Mapping[str, str]
    folder: str


def expand(text: str, known: Mapping[str, str]) -> str:
    """Kubernetes' `$(NAME)`: the value when the name is known, else left as it is; `$$(NAME)` is a plain `$(NAME)`."""

    def one(match: re.Match[str]) -> str:
        if match[1]:
            return "$"
        return known.get(match[2], match[0])

    return _REFERENCE.sub(one, text)


def launch(pod: LocalPod, revision: RevisionId, *, port: int, marker: str, folder: str) -> Launch:
    """How to start a replica that listens on `port`. Relative folders count from `folder`.

    The container's variables may refer to those before them, and to the replica's own; a PORT that the template
    declares is overridden.
    """
    own = {"PORT": str(port), "BLUEGREEN_REVISION": revision, "BLUEGREEN_IMAGE": pod.image}
    declared: dict[str, str] = {}
    for name, value in pod.env:
        declared[name] = expand(value, {**declared, **own})
    known = {**declared, **own}
    env = {**base_environment(), **known, MARKER: marker}
    argv = tuple(expand(one, known) for one in pod.command)
    return Launch(argv, env, str(Path(folder, pod.working_dir)))


def expand_all(texts: Sequence[str], env: Mapping[str, str]) -> tuple[str, ...]:
    """A probe's or a hook's command, expanded as the container's own is."""
    return tuple(expand(one, env) for one in texts)


def exit_code(process: Process) -> int | None:
    """How an own child ended (negative: the signal); None when it cannot be told. Ask once, after it has ended."""
    found = stat(process.pid)
    if found is None or found.started != process.started:
        return None
    try:
        pid, status = os.waitpid(process.pid, os.WNOHANG)
    except ChildProcessError:
        return None
    return os.waitstatus_to_exitcode(status) if pid else None


def find(marker: str) -> Process | None:
    """The running process that was started with this marker in its environment, if there is one."""
    wanted = f"{MARKER}={marker}".encode()
    for pid in pids():
        try:
            environment = Path(f"/proc/{pid}/environ").read_bytes()
        except OSError:
            continue
        # A child inherits the marker: the leader of the session is the one that was started with it.
        if wanted in environment.split(b"\0") and (one := stat(pid)) and one.session == pid and one.state != "Z":
            return Process(pid, one.started)
    return None


def kill(process: Process) -> None:
    """Kills the whole session at once. Blocks for as long as it takes to read the process table."""
    for pid in session(process):
        _signal(pid, signal.SIGKILL)


async def stop(process: Process, grace_s: float) -> None:
    """SIGTERM to the process and its group; after the grace period SIGKILL to whatever is left of its session."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + grace_s
    if alive(process):
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
    while await _left(process):
        if loop.time() < deadline:
            await asyncio.sleep(POLL_S)
        else:
            await asyncio.to_thread(kill, process)
            await asyncio.sleep(POLL_S / 10)
    exit_code(process)


async def _left(process: Process) -> bool:
    return alive(process) or bool(await asyncio.to_thread(session, process))


def _signal(pid: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)

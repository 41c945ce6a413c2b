"""The process that keeps a command hook: started in a session of its own, known again by pid and start."""

from __future__ import annotations

import asyncio
import os
import signal
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from bluegreen.hooks.command import runner
from bluegreen.io.processes import Process, session
from bluegreen.io.processes import spawn as spawn_program

POLL_S = 0.05
_END_BYTES: Final = 16384
"""So much of the end of a program's output is looked at."""
_CUT: Final = "\u2026 "
"""What a text begins with that was cut."""


def spawn(environment: Mapping[str, str]) -> Process:
    """Starts a runner with this environment, which has its job in it. Raises `OSError` when it cannot be started."""
    argv = [sys.executable, "-I", "-S", runner.__file__]
    return spawn_program(argv, environment, folder="/", log=os.devnull)


def reap(process: Process) -> None:
    """Takes a child that has ended off the process table; harmless for what is no child."""
    with suppress(ChildProcessError):
        os.waitpid(process.pid, os.WNOHANG)


async def stop(process: Process, grace_s: float) -> None:
    """SIGTERM to the whole session; after `grace_s` seconds SIGKILL to what is left. Returns when all are gone."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + grace_s
    _send(await asyncio.to_thread(session, process), signal.SIGTERM)
    while left := await asyncio.to_thread(session, process):
        if loop.time() >= deadline:
            _send(left, signal.SIGKILL)
        await asyncio.sleep(POLL_S)
    reap(process)


def _send(pids: list[int], number: signal.Signals) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def last_lines(path: Path, lines: int, characters: int) -> str:
    """The end of what a program wrote, fit for a terminal; empty when it wrote nothing.

    What cannot be shown is a mark (U+FFFD). What was cut begins with "… " and a whole word: whoever takes secrets out
    (`engine.secrets`) finds what is left of one there, and could not find half a word of it.
    """
    written = _end_of(path)
    text = written.decode(errors="replace").replace("\r\n", "\n").replace("\r", "\n")
    plain = "".join(letter if letter.isprintable() or letter in "\n\t" else "\ufffd" for letter in text)
    if len(written) >= _END_BYTES:
        plain = _whole_words(plain)
    last = "\n".join(plain.strip().splitlines()[-lines:])
    return last if len(last) <= characters else _whole_words(last[len(_CUT) - characters :])


def _end_of(path: Path) -> bytes:
    """The last bytes of the output, which may have begun a new file a moment ago."""
    found = b""
    for one in (path, path.with_name(f"{path.name}.1")):
        with suppress(FileNotFoundError), one.open("rb") as file:
            file.seek(max(file.seek(0, os.SEEK_END) - (_END_BYTES - len(found)), 0))
            found = file.read() + found
        if len(found) >= _END_BYTES:
            break
    return found


def _whole_words(cut: str) -> str:
    """A text without the word it begins with, which may be the end of one, and a mark there; empty without a break."""
    rest = "".join(cut.split(maxsplit=1)[1:]) if cut[:1].strip() else cut.lstrip()
    return f"{_CUT}{rest}" if rest else ""

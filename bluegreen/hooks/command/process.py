"""Starts the background process that runs a hook's command, and reads the tail of the hook's output."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from bluegreen.hooks.command import runner
from bluegreen.io.processes import Process
from bluegreen.io.processes import spawn as spawn_program
from bluegreen.ports.masking import as_displayed

_TAIL_BYTES: Final = 16384
"""The number of bytes that are read from the end of a program's output."""
_TRUNCATION_MARK: Final = "\u2026 "
"""The prefix that marks truncated output."""


def spawn(environment: Mapping[str, str]) -> Process:
    """Start `runner.py`, the detached process that runs one command hook. Raises `OSError` if it cannot be started.

    `environment` must describe the command to run, as JSON in BLUEGREEN_JOB.
    """
    argv = [sys.executable, "-I", "-S", runner.__file__]
    return spawn_program(argv, environment, folder="/", log=os.devnull)


def last_lines(path: Path, lines: int, characters: int) -> str:
    """Return the tail of a program's output, safe to print in a terminal, or "" if there is no output.

    Unprintable characters are replaced with U+FFFD. If the output has to be cut, it starts with "… " and is never cut
    in the middle of a word. The code that masks secrets later (`ports.masking`) recognizes only whole words of a
    secret, so half a word would leak.
    """
    written = _read_tail(path)
    plain = as_displayed(written.decode(errors="replace"))
    if len(written) >= _TAIL_BYTES:
        plain = _drop_partial_word(plain)
    last = "\n".join(plain.strip().splitlines()[-lines:])
    return last if len(last) <= characters else _drop_partial_word(last[len(_TRUNCATION_MARK) - characters :])


def _read_tail(path: Path) -> bytes:
    """Return the last bytes of a program's output, including the previous file if the output was just rotated."""
    tail = b""
    for log in (path, path.with_name(f"{path.name}.1")):
        with suppress(FileNotFoundError), log.open("rb") as file:
            file.seek(max(file.seek(0, os.SEEK_END) - (_TAIL_BYTES - len(tail)), 0))
            tail = file.read() + tail
        if len(tail) >= _TAIL_BYTES:
            break
    return tail


def _drop_partial_word(cut: str) -> str:
    """Replace the first word of `cut` with "… ". Return "" if `cut` has only one word.

    `cut` is the tail of a program's output, so its first word may be incomplete.
    """
    rest = "".join(cut.split(maxsplit=1)[1:]) if cut[:1].strip() else cut.lstrip()
    return f"{_TRUNCATION_MARK}{rest}" if rest else ""

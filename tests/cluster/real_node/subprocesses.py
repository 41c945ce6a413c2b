"""Runs commands so that none of their processes outlives an error or a signal."""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
from collections.abc import Generator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.cluster.programs import on_path


@contextmanager
def started(command: Sequence[str | Path], **options: Any) -> Generator[subprocess.Popen[str]]:
    """Start a command in its own process group, and kill that group when the block ends. `options` are Popen's."""
    # The command also ends if this process is killed, as pytest is when the stage is stopped.
    bound = [on_path("setpriv", "util-linux"), "--pdeathsig", "KILL", "--", *command]
    with subprocess.Popen(bound, text=True, start_new_session=True, **options) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def run(*command: str | Path, stdin: str = "", **options: Any) -> str:
    """Run a command and return its output. Raises `RuntimeError`, with the end of the output, if it fails."""
    pipe = subprocess.PIPE
    with started(command, stdin=pipe, stdout=pipe, stderr=pipe, **options) as process:
        output, errors = process.communicate(stdin)
    if process.returncode != 0:
        line = shlex.join(map(str, command))
        raise RuntimeError(f"{line} exited with code {process.returncode}:\n{(output + errors)[-2000:].strip()}")
    return output

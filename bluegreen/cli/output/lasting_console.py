"""A console that outlasts its reader. A failed write must not end a job before its rollback."""

from __future__ import annotations

import errno
import os
import signal
from pathlib import Path

from rich.console import Console


class LastingConsole(Console):
    """Discards its output once its terminal has hung up, or its pipe is closed."""

    def __exit__(self, *error: object) -> None:
        try:
            super().__exit__(None, None, None)  # rich writes here
        except OSError as failure:
            if failure.errno != errno.EIO:
                raise
            discard_output(self.file.fileno())  # SIGHUP stops the command, unless that is ignored

    def on_broken_pipe(self) -> None:
        """Stop as on Ctrl-C. rich would exit at once with code 1."""
        discard_output(self.file.fileno())
        signal.raise_signal(signal.SIGINT)


def discard_output(descriptor: int) -> None:
    """Let all later writes to this file descriptor succeed, although its reader has gone."""
    with Path(os.devnull).open("wb") as nowhere:
        os.dup2(nowhere.fileno(), descriptor)

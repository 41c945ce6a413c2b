"""Prints text that may quote users or their programs, and so must not be able to control the terminal.

Nor may it control a GitHub Actions runner, which takes a line as a command if it starts with `::`, or contains `##[`.
The runner's `stop-commands` is not enough: it reads the two streams in no fixed order, and either may be redirected.
"""

from __future__ import annotations

import os
import re

import click

from bluegreen.views.text import terminal_safe


def without_runner_commands(text: str) -> str:
    """Insert a space into the marker of each workflow command, if this process runs in GitHub Actions."""
    if os.environ.get("GITHUB_ACTIONS") != "true":
        return text
    return re.sub(r"(?m)^([^\S\n]*):(?=:[^\W\d])", r"\1: ", text).replace("##[", "## [")


def printable(text: str) -> str:
    """Return the text without terminal escape sequences, control characters and workflow commands."""
    return without_runner_commands(terminal_safe(text))


def echo(text: str, *, err: bool = False, nl: bool = True) -> None:
    """Print like `click.echo`, but make the text `printable` first."""
    click.echo(printable(text), err=err, nl=nl)


def echo_annotations(*lines: str) -> None:
    """Print lines from the module `annotations`. `echo` would turn their commands into text."""
    click.echo(terminal_safe("\n".join(lines)).replace("##[", "## ["))


def clean_log_messages() -> None:
    """Apply the same to the library's warnings, which Python prints because the command sets up no logging."""
    import logging  # Imported late, because --help does not need it.

    class TerminalSafeFormatter(logging.Formatter):
        def format(self, record: logging.LogRecord) -> str:
            prefix = "warning: " if record.levelno == logging.WARNING else ""
            return prefix + printable(super().format(record))

    if logging.lastResort is not None:
        logging.lastResort.setFormatter(TerminalSafeFormatter())

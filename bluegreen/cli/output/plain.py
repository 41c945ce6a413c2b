"""Prints text that may quote users or their programs, and so must not be able to control the terminal."""

from __future__ import annotations

import click

from bluegreen.views.text import terminal_safe


def echo(text: str, *, err: bool = False, nl: bool = True) -> None:
    """Print like `click.echo`, but without terminal escape sequences and control characters."""
    click.echo(terminal_safe(text), err=err, nl=nl)


def clean_log_messages() -> None:
    """Apply the same to the library's warnings, which Python prints because the command sets up no logging."""
    import logging  # Imported late, because --help does not need it.

    class TerminalSafeFormatter(logging.Formatter):
        def format(self, record: logging.LogRecord) -> str:
            return terminal_safe(super().format(record))

    if logging.lastResort is not None:
        logging.lastResort.setFormatter(TerminalSafeFormatter())

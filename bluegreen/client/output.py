"""The interface through which a release shows its progress, and the implementation that writes to the log."""

from __future__ import annotations

import logging
from typing import Protocol

from bluegreen.views.rollout import RolloutView

log = logging.getLogger("bluegreen")


class ProgressOutput(Protocol):
    """Shows the progress of one rollout. `last` is the latest status that was shown."""

    last: RolloutView | None

    def echo(self, line: str) -> None:
        """Show a message."""

    def detail(self, line: str) -> None:
        """Show a message that matters only if the release does not advance."""

    def note(self, line: str) -> None:
        """Show a message about the latest status."""

    def failure(self, line: str) -> None:
        """Show a failure that will be retried."""

    def show(self, view: RolloutView) -> None:
        """Show the rollout's latest status."""


def show_retry(output: ProgressOutput, error: Exception) -> None:
    """Show a transient error."""
    output.failure(f"error: {error}")


class LoggedProgress:
    """Writes messages to the `bluegreen` logger. Status changes are left out, because the engine logs them."""

    def __init__(self) -> None:
        self.last: RolloutView | None = None
        self._failure = ""

    def echo(self, line: str) -> None:
        log.log(logging.WARNING if line.startswith("warning: ") else logging.INFO, "%s", line.removeprefix("warning: "))

    detail = echo

    def note(self, line: str) -> None:
        log.info("%s: %s", self.last.name if self.last else "rollout", line)

    def failure(self, line: str) -> None:
        if line != self._failure:
            self._failure = line
            log.warning("%s", line)

    def show(self, view: RolloutView) -> None:
        self.last = view

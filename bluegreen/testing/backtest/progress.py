"""Reports the progress of a backtest."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

_PARTS: Final = 100
"""The units of work in one step."""


class ProgressReporter:
    """Calls `callback` with the work done, the total and a description, for a task with at most `steps` steps."""

    def __init__(self, callback: Callable[[int, int, str], None] | None, steps: int) -> None:
        self._callback = callback or (lambda _done, _total, _description: None)
        self._steps = steps
        self._step = -1
        self._description = ""

    def begin(self, description: str) -> None:
        """Start the next step."""
        self._step += 1
        self._description = description
        self.report(0.0)

    def report(self, share: float) -> None:
        """Report that this share of the current step is done."""
        self._callback(int((self._step + share) * _PARTS), self._steps * _PARTS, self._description)

    def finish(self) -> None:
        """Report that all work is done."""
        self._callback(self._steps * _PARTS, self._steps * _PARTS, "Done")

"""Patience with an API that has refused to answer since its quota is used up."""

from __future__ import annotations

import asyncio
from typing import Final

from bluegreen.errors import BackendError

FIRST_S: Final = 1.0
LAST_S: Final = 30.0


class Throttle:
    """Whether an API may be asked. After a refusal it is left alone for a while, twice as long after each more.

    Looks keep to it. A write is tried all the same: it is rare, and may be what takes traffic back.
    """

    def __init__(self, system: str) -> None:
        self._system = system
        self._wait_s = FIRST_S
        self._until_s = float("-inf")

    def check(self) -> None:
        """Raises `BackendError` while the API is to be left alone."""
        left_s = self._until_s - asyncio.get_running_loop().time()
        if left_s > 0:
            message = f"{self._system} has refused more requests for now, and is asked again in {left_s:.0f} s"
            raise BackendError(message, retry_after_s=left_s)

    def refused(self, asked_s: float | None = None) -> BackendError:
        """The error for a request that was refused for its rate. `asked_s`: so long the API wants to be left alone."""
        now_s = asyncio.get_running_loop().time()
        wait_s = asked_s if asked_s is not None else self._wait_s
        if now_s >= self._until_s:  # of several requests at once, all are refused
            self._wait_s = min(2 * self._wait_s, LAST_S)
        self._until_s = max(self._until_s, now_s + wait_s)
        return BackendError(f"{self._system} refuses requests for their rate", retry_after_s=wait_s)

    def answered(self) -> None:
        """A request was answered: the next refusal is a first one."""
        self._wait_s = FIRST_S

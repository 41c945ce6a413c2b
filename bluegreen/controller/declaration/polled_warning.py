"""Keeps a warning about objects that the controller has no permission to watch."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from attrs import define

from bluegreen.errors import BackendError

READ_S: Final = 2.0
"""Timeout for all reads of one check, in seconds. The reconcile waits for them."""
RECHECK_S: Final = 60.0
"""Seconds before a check that has not passed is repeated."""


@define
class PolledWarning:
    """The result of the latest check. `again_s` is the delay before the next one, or None if none is needed."""

    text: str = ""
    again_s: float | None = None
    _subject: object = None
    _due_s: float | None = None

    async def update(
        self, check: Callable[[], Awaitable[str]], subject: object, uptime_s: float, *, passed_s: float | None
    ) -> None:
        """Run `check` for each new `subject`, and repeat it. An outage leaves the text.

        `passed_s` is the delay after a check that has passed, or None if that need not be repeated.
        """
        if self._subject != subject or (self._due_s is not None and uptime_s >= self._due_s):
            self._subject = subject
            self._due_s = uptime_s + RECHECK_S
            with suppress(BackendError, TimeoutError):
                async with asyncio.timeout(READ_S):
                    self.text = await check()
                if not self.text:
                    self._due_s = None if passed_s is None else uptime_s + passed_s
        self.again_s = None if self._due_s is None else max(self._due_s - uptime_s, RECHECK_S)

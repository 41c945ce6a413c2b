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
"""Seconds before a check is repeated."""


@define
class PolledWarning:
    """The result of the latest check. `again_s` is the delay before the next one, or None if none is needed."""

    text: str = ""
    again_s: float | None = None
    _subject: object = None
    _due_s: float = 0.0

    async def update(
        self, check: Callable[[], Awaitable[str]], subject: object, uptime_s: float, *, always: bool = False
    ) -> None:
        """Run `check` for each new `subject`, and repeat it until it passes, or `always`. An outage leaves the text."""
        if self._subject == subject and (self.again_s is None or uptime_s < self._due_s):
            return
        self._subject = subject
        self._due_s = uptime_s + RECHECK_S
        self.again_s = RECHECK_S
        with suppress(BackendError, TimeoutError):
            async with asyncio.timeout(READ_S):
                self.text = await check()
            self.again_s = RECHECK_S if self.text or always else None

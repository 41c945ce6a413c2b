"""Backoff after an API rate-limit error."""

from __future__ import annotations

import asyncio
from typing import Final

from bluegreen.core.units import backoff_s
from bluegreen.errors import BackendError

FIRST_S: Final = 1.0
"""Backoff after the first rate-limit error, in seconds."""
LAST_S: Final = 30.0
"""Maximum backoff, in seconds, unless the API requests a longer one."""


class Throttle:
    """Tracks the backoff for one rate-limited API. The delay doubles with each consecutive rate-limit error.

    Reads are not sent during the backoff. A traffic switch is sent regardless, because it is rare and may be a
    rollback.
    """

    def __init__(self, system: str) -> None:
        self._system = system
        self._failures = 0
        self._until_s = float("-inf")

    def check(self) -> None:
        """Raise `BackendError` if the backoff has not ended yet."""
        left_s = self._until_s - asyncio.get_running_loop().time()
        if left_s > 0:
            message = f"{self._system} is rate limiting requests; retrying in {left_s:.0f} s"
            raise BackendError(message, retry_after_s=left_s)

    def rate_limited(self, retry_after_s: float | None = None) -> BackendError:
        """Start a backoff and return the error to raise. `retry_after_s` is the delay that the API requested."""
        now_s = asyncio.get_running_loop().time()
        wait_s = retry_after_s if retry_after_s is not None else backoff_s(self._failures + 1, FIRST_S, LAST_S)
        if now_s >= self._until_s:  # concurrent requests are all rejected, and must double the delay only once
            self._failures += 1
        self._until_s = max(self._until_s, now_s + wait_s)
        return BackendError(f"{self._system} rejected a request: rate limit exceeded", retry_after_s=wait_s)

    def reset(self) -> None:
        """Reset the backoff delay after a successful request."""
        self._failures = 0

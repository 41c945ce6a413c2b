"""Stops a command on SIGINT, SIGTERM or a timeout, after the write in progress has finished."""

from __future__ import annotations

import asyncio
import signal
from types import TracebackType
from typing import Any, Self, TypeVar

from bluegreen.cli.exit_codes import Exit

_SIGNALS = {signal.SIGINT: Exit.INTERRUPTED, signal.SIGTERM: Exit.TERMINATED}
T = TypeVar("T")


class StopSignal:
    """A context manager that catches SIGINT and SIGTERM, and notes when `timeout_s` seconds have passed.

    It does not cancel any task. The command checks `received` and stops at a safe point.
    """

    def __init__(self, timeout_s: float | None = None) -> None:
        self._timeout_s = timeout_s
        self._received: asyncio.Future[Exit] = asyncio.get_running_loop().create_future()
        self._timer: asyncio.TimerHandle | None = None

    def __enter__(self) -> Self:
        loop = asyncio.get_running_loop()
        for number, code in _SIGNALS.items():
            loop.add_signal_handler(number, self._receive, code)
        if self._timeout_s is not None:
            self._timer = loop.call_later(self._timeout_s, self._receive, Exit.TIMED_OUT)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for number in _SIGNALS:
            asyncio.get_running_loop().remove_signal_handler(number)
        if self._timer is not None:
            self._timer.cancel()

    @property
    def received(self) -> Exit | None:
        """The exit code for the signal or timeout, or None if neither has occurred."""
        return self._received.result() if self._received.done() else None

    async def or_(self, other: asyncio.Future[T], timeout_s: float | None = None) -> T | Exit | None:
        """Wait until the future `other` is done, the command is told to stop, or `timeout_s` seconds have passed.

        Returns the result of `other` if it is done. If a signal or the command's own timeout stopped the wait, returns
        the exit code for that. Otherwise returns None.
        """
        both: list[asyncio.Future[Any]] = [self._received, other]
        await asyncio.wait(both, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
        return other.result() if other.done() else self.received

    async def sleep(self, seconds: float) -> Exit | None:
        """Sleep for `seconds` and return None. On a signal or the command's timeout, return its exit code at once."""
        await asyncio.wait([self._received], timeout=seconds)
        return self.received

    def _receive(self, code: Exit) -> None:
        if not self._received.done():
            self._received.set_result(code)

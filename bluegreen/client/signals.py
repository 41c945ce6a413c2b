"""Stops a wait on SIGINT, SIGTERM, SIGHUP or a timeout, after the write in progress has finished."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from collections.abc import Collection
from types import TracebackType
from typing import Any, Final, Self

from bluegreen.core.exit_code import Exit
from bluegreen.errors import CommandError

_CODES: Final = {signal.SIGINT: Exit.INTERRUPTED, signal.SIGTERM: Exit.TERMINATED, signal.SIGHUP: Exit.TERMINATED}

_listeners: dict[signal.Signals, list[StopSignal]] = {}
"""The open `StopSignal`s for each signal. A process has one handler for a signal, so concurrent releases share it."""
_previous_handlers: dict[signal.Signals, Any] = {}
_own_handlers: dict[signal.Signals, Any] = {}
_remembered: list[Exit] = []
"""The signal that a successful library call has caught, if any. The program may continue without knowing of it."""


class StopSignal:
    """A context manager that catches `signals`, and notes when `timeout_s` seconds have passed.

    It does not cancel any task. The caller checks `received` and stops at a safe point. Signals are caught only in the
    main thread, and their previous handlers are restored at the end.
    """

    def __init__(self, timeout_s: float | None = None, signals: Collection[signal.Signals] = tuple(_CODES)) -> None:
        self.timeout_s = timeout_s
        if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:  # as under nohup
            signals = set(signals) - {signal.SIGHUP}
        self.signals = signals if threading.current_thread() is threading.main_thread() else ()
        self.caught: Exit | None = None
        """The exit code for the first signal, even if that came after the timeout."""
        self._received: asyncio.Future[Exit] = asyncio.get_running_loop().create_future()
        self._timer: asyncio.TimerHandle | None = None

    def __enter__(self) -> Self:
        loop = asyncio.get_running_loop()
        for number in self.signals:
            if number not in _listeners:
                _previous_handlers[number] = signal.getsignal(number)
                loop.add_signal_handler(number, _notify, number)
                _own_handlers[number] = signal.getsignal(number)
            _listeners.setdefault(number, []).append(self)
        if self.timeout_s is not None:
            self._timer = loop.call_later(self.timeout_s, self.receive, Exit.TIMED_OUT)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for number in self.signals:
            _listeners[number].remove(self)
            if not _listeners[number]:
                del _listeners[number]
                current = signal.getsignal(number)  # the application may have set a handler meanwhile
                handler = _previous_handlers[number] if current is _own_handlers[number] else current
                asyncio.get_running_loop().remove_signal_handler(number)
                if handler is not None:
                    signal.signal(number, handler)
        if self._timer is not None:
            self._timer.cancel()

    @property
    def received(self) -> Exit | None:
        """The exit code for the signal or timeout, or None if neither has occurred."""
        return self._received.result() if self._received.done() else None

    async def or_[T](self, other: asyncio.Future[T], timeout_s: float | None = None) -> T | Exit | None:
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

    def receive(self, code: Exit) -> None:
        """Stop the wait with this exit code, unless it is stopped already."""
        if not self._received.done():
            self._received.set_result(code)


def library_signals(*, sigterm: bool) -> tuple[signal.Signals, ...]:
    """Return the signals that a library call may catch without replacing a handler of the application.

    These are the signals that an enclosing call catches, and with `sigterm` also an unhandled SIGTERM or SIGHUP.
    Raises `CommandError` for `sigterm` outside the main thread.
    """
    if sigterm and threading.current_thread() is not threading.main_thread():
        raise CommandError(
            "abort_on_stop needs the main thread, because no other can catch SIGTERM; nothing was changed: release "
            "from the main thread, with deploy_all() for several rollouts or deploy_async() in its event loop, or "
            "pass abort_on_stop=False if another process supervises the rollout"
        )
    unhandled = (number for number in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(number) == signal.SIG_DFL)
    return tuple({*_listeners, *(unhandled if sigterm else ())})


def remember_signal(code: Exit) -> None:
    """Keep a signal for `take_remembered_signal`, so that a cancelled CI job does not start its next release."""
    _remembered[:] = [code]


def take_remembered_signal() -> Exit | None:
    """Return the exit code of the remembered signal, or None, and forget it."""
    try:
        return _remembered.pop()
    except IndexError:
        return None


def _notify(number: signal.Signals) -> None:
    for listener in _listeners.get(number, ()):
        listener.caught = listener.caught or _CODES[number]
        listener.receive(_CODES[number])


def _release_in_child() -> None:
    """Give a forked child its own signals. Otherwise, terminating the child would stop the parent's release."""
    if _listeners:
        signal.set_wakeup_fd(-1)
    for number in _listeners:
        signal.signal(number, signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL)
    _listeners.clear()
    _remembered.clear()


os.register_at_fork(after_in_child=_release_in_child)

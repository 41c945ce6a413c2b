"""An event loop that skips ahead instead of sleeping, so that a day-long rollout runs in milliseconds."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Callable, Coroutine
from datetime import UTC, datetime, timedelta
from typing import Any


class Deadlock(RuntimeError):
    """All tasks are waiting and no timer is pending. The message lists the waiting tasks."""


class _JumpingSelector(selectors.SelectSelector):
    """A selector that advances the clock to the next timer instead of sleeping."""

    def __init__(self) -> None:
        super().__init__()
        self.now = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0.0:
            return []  # callbacks are ready to run, and there is no external I/O to poll for
        ready = super().select(0)
        if ready:
            return ready
        if timeout is None:
            waiting = "; ".join(sorted(task.get_name() for task in asyncio.all_tasks(asyncio.get_event_loop())))
            raise Deadlock(f"no timer is pending, so these tasks would wait forever: {waiting}")
        self.now += max(timeout, 0.0)
        return ready


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """An event loop in which sleeping takes no real time. Use it only for code that does no real I/O."""

    def __init__(self) -> None:
        self._virtual_selector = _JumpingSelector()
        self._created_at = datetime.now(UTC)
        super().__init__(self._virtual_selector)

    def time(self) -> float:
        """Return the virtual seconds since the loop was created."""
        return self._virtual_selector.now

    def wall_time(self) -> datetime:
        """Return the real time at which the loop was created, plus the virtual time since. `Clock` starts from it."""
        return self._created_at + timedelta(seconds=self.time())

    def run_in_executor[*Ts, T](self, executor: Any, func: Callable[[*Ts], T], *args: *Ts) -> asyncio.Future[T]:
        """Call the function at once instead of in a thread. Virtual time would run ahead while a thread works."""
        future: asyncio.Future[T] = self.create_future()
        try:
            future.set_result(func(*args))
        except BaseException as error:  # as a thread's future would carry it
            future.set_exception(error)
        return future


def run[T](main: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine to completion in virtual time and return its result."""
    with asyncio.Runner(loop_factory=VirtualTimeLoop) as runner:
        return runner.run(main)

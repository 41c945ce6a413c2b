"""Delivers an engine's events to its observers. The engine never waits for a coroutine or fails because of one."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Coroutine, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final

from bluegreen.core.record import Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine.events import Event, Observer, Transition
from bluegreen.ports import Backend
from bluegreen.ports.abilities import SimulatedLoop, has_ability

if TYPE_CHECKING:
    from bluegreen.notifications.policy.notifier import PolicyNotifier

log = logging.getLogger("bluegreen")

BACKLOG_MAX: Final = 1000
"""The maximum number of events that wait for one `async def` observer."""
FLUSH_TIMEOUT_S: Final = 5.0
"""Seconds that `async def` observers get to handle their remaining events when the engine exits."""
CANCEL_TIMEOUT_S: Final = 1.0
"""Seconds that an observer gets to clean up after it is cancelled."""
_RAISED: Final = "an observer callback raised an exception while handling an engine event; continuing"


class EventDispatcher:
    """Calls each observer with each event. The coroutines that an observer returns are awaited in the background."""

    def __init__(self, observers: Iterable[Observer]) -> None:
        self._observers = tuple(observers)
        self._backlogs: dict[int, _Backlog] = {}
        """The backlog of each observer that has returned a coroutine, by the observer's position."""

    @property
    def busy(self) -> bool:
        """Whether an `async def` observer has events left to handle."""
        return any(backlog.task is not None for backlog in self._backlogs.values())

    def send(self, event: Event) -> None:
        """Pass an event to every observer. An exception from an observer is logged and otherwise ignored."""
        for position, observer in enumerate(self._observers):
            try:
                result = observer(event)
            except Exception:
                log.exception(_RAISED)
                continue
            if result is not None and isinstance(result, Coroutine):  # a task that the observer started is its own
                self._backlogs.setdefault(position, _Backlog()).add(event, result)

    async def flush(self) -> None:
        """Wait up to `FLUSH_TIMEOUT_S` for the `async def` observers, and then cancel those that have not finished."""
        try:
            await self._wait(FLUSH_TIMEOUT_S)
        finally:
            for backlog in self._backlogs.values():
                backlog.abandon()
        await self._wait(CANCEL_TIMEOUT_S)

    async def _wait(self, timeout_s: float) -> None:
        if tasks := [backlog.task for backlog in self._backlogs.values() if backlog.task is not None]:
            await asyncio.wait(tasks, timeout=timeout_s)


class LazyNotifier:
    """Loads the code for a policy's `notify` when a rollout first needs it. Simulations set `enabled` to False."""

    def __init__(self, backend: Backend) -> None:
        self.enabled = True
        self._backend = backend
        self._notifier: PolicyNotifier | None = None

    def on_saved(self, rollout: Rollout, before: Record | None, after: Record, seen: Snapshot, now: datetime) -> None:
        """Queue the notifications for a decision that the engine has saved. This never waits and never raises."""
        if not (rollout.policy.notify and self.enabled):
            return
        if has_ability(asyncio.get_running_loop(), SimulatedLoop):
            return  # virtual time is only used in tests, which must not notify real receivers
        try:
            # The engine's only import of `notifications`: a plain `Engine` must send them without any setup.
            from bluegreen.notifications.policy.notifier import PolicyNotifier

            self._notifier = self._notifier or PolicyNotifier(self._backend)
            self._notifier.on_saved(rollout, before, after, seen, now)
        except Exception:
            message = "cannot create the notifications of %s/%s"
            logging.getLogger("bluegreen.notifications").exception(message, rollout.namespace, rollout.name)

    async def close(self) -> None:
        """Wait a few seconds for the pending messages."""
        if self._notifier is not None:
            await self._notifier.close()


class _Backlog:
    """The calls of one `async def` observer that have not started. A task awaits them in order while there are any."""

    def __init__(self) -> None:
        self.task: asyncio.Task[None] | None = None
        self._calls: deque[tuple[Event, Coroutine[Any, Any, object]]] = deque()
        self._overflowed = False

    def add(self, event: Event, call: Coroutine[Any, Any, object]) -> None:
        """Queue the observer's call for `event`."""
        if len(self._calls) >= BACKLOG_MAX:
            self._drop_one(event)
        self._calls.append((event, call))
        if self.task is None:
            self.task = asyncio.create_task(self._deliver(), name=f"observer of {event.rollout_name}")
            self.task.add_done_callback(self._ended)

    def abandon(self) -> None:
        """Cancel the running call, and discard the others."""
        if self.task is not None:
            log.warning("an observer was cancelled when its engine exited; %d more events were lost", len(self._calls))
            self._discard()
            self.task.cancel()

    def _drop_one(self, newest: Event) -> None:
        """Discard the oldest call. Phase changes are rare and matter most, so they are discarded last."""
        if not self._overflowed:
            self._overflowed = True
            log.warning("an observer of %s is %d events behind; dropping old events", newest.rollout_name, BACKLOG_MAX)
        position = next((index for index, (event, _) in enumerate(self._calls) if not isinstance(event, Transition)), 0)
        self._calls[position][1].close()
        del self._calls[position]

    async def _deliver(self) -> None:
        task = self.task
        assert task is not None
        while self._calls and not task.cancelling():
            _, call = self._calls.popleft()
            try:
                await call
            except Exception, asyncio.CancelledError:
                if task.cancelling():
                    raise
                log.exception(_RAISED)
        if not self._calls:
            self.task = None
            self._overflowed = False

    def _ended(self, task: asyncio.Task[None]) -> None:
        """Clean up after a task that was cancelled, possibly before it started, as when the event loop closes."""
        if not task.cancelled():
            task.exception()  # an observer may raise while it is being cancelled, and no caller is left to handle that
        if task is self.task:
            self.task = None
            self._discard()

    def _discard(self) -> None:
        while self._calls:
            self._calls.popleft()[1].close()

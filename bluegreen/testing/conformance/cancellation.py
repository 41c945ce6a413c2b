"""Cancels a call at each of its awaits in turn, and finds what is left over: tasks and open descriptors."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from functools import partial
from typing import Any, Final, Generic, TypeAlias, TypeVar

from attrs import frozen

from bluegreen.errors import Conflict, RecordConflict
from bluegreen.testing.conformance.calls import Calls, ConformanceError

T = TypeVar("T")
Begin: TypeAlias = Callable[[], Awaitable[Coroutine[Any, Any, object]]]
"""Looks at what there is, and makes the call that is to be cancelled."""

AWAITS_MAX: Final = 40
"""A call is cancelled at each of its first awaits, up to this one."""
CANCELLED_MIN: Final = 5
"""And so often in all: what leaks a little each time has to show."""
GRACE_S: Final = 2.0
"""What was cancelled or closed may take so many seconds to be gone."""
MOMENTS_S: Final = (0.001, 0.003, 0.01, 0.03, 0.1, 0.3)
"""And it is cancelled so many seconds after its beginning, for what it does in tasks of its own."""
SLACK: Final = 4
# A pool may hold another connection than before, and the server may live in this process too.


class CancelledAt(Generic[T]):
    """Awaits a coroutine, and cancels the task that does so when it waits for the `number`-th time (counted from 1).

    `reached` tells afterwards whether it waited so often at all.
    """

    def __init__(self, work: Coroutine[Any, Any, T], number: int) -> None:
        self._work = work
        self._number = number
        self.reached = False

    def __await__(self) -> Generator[Any, None, T]:
        go_on = partial[Any](self._work.send, None)
        waits = 0
        while True:
            try:
                waited_for = go_on()
            except StopIteration as end:
                answer: T = end.value
                return answer
            waits += 1
            if waits == self._number and (task := asyncio.current_task()) is not None:
                self.reached = task.cancel()
            try:
                yield waited_for
            except BaseException as error:
                go_on = partial[Any](self._work.throw, error)
            else:
                go_on = partial[Any](self._work.send, None)


async def cancelled_everywhere(calls: Calls, begin: Begin, what: str) -> AsyncGenerator[str]:
    """Cancels a call at each of its awaits, and a few moments after its beginning; yields after each, saying where.

    Raises `ConformanceError` when it does not end as what was cancelled ends, or when tasks go on running in the end.
    The call is made once to its end beforehand: what it leaves running then is not counted.
    """
    await calls.done(await begin(), what)
    await asyncio.sleep(0.05)
    before = Baseline.now()
    count = 0
    while True:
        number = 1
        while number <= AWAITS_MAX and await cancelled_at(await begin(), number, calls.limit_s, what):
            yield f"{what}, cancelled at await {number}"
            number = number + 1
            count = count + 1
        if number == 1 or count >= CANCELLED_MIN:
            break
    for seconds in MOMENTS_S:
        await cancelled_after(await begin(), seconds, calls.limit_s, what)
        yield f"{what}, cancelled after {seconds:g} s"
    await before.must_hold_again(f"after {what} was cancelled", SLACK, descriptors=False)


async def repeated(write: Callable[[], Awaitable[T]]) -> T:
    """Looks and writes after a cancelled write. That one may have been sent, and land between the two: so one
    `Conflict` is right, and it looks again."""
    try:
        return await write()
    except ConformanceError as error:
        if not isinstance(error.__cause__, Conflict | RecordConflict):
            raise
    return await write()


async def cancelled_at(work: Coroutine[Any, Any, object], number: int, limit_s: float, what: str = "it") -> bool:
    """Cancels a call at its n-th await; whether it waited so often. Raises `ConformanceError` when it goes on."""
    cancelled = CancelledAt(work, number)

    async def waited() -> None:
        await cancelled

    await _ends(asyncio.create_task(waited()), f"{what}, cancelled at await {number},", limit_s)
    return cancelled.reached


async def cancelled_after(work: Coroutine[Any, Any, object], seconds: float, limit_s: float, what: str = "it") -> None:
    """Cancels a call so long after its beginning. Raises `ConformanceError` when it goes on."""
    task = asyncio.create_task(work)
    await asyncio.wait([task], timeout=seconds)
    task.cancel()  # which is nothing to a task that has ended
    await _ends(task, f"{what}, cancelled after {seconds:g} s,", limit_s)


async def _ends(task: asyncio.Task[Any], what: str, limit_s: float) -> None:
    done, _ = await asyncio.wait([task], timeout=limit_s)
    if not done:
        task.cancel()
        raise ConformanceError(f"{what} went on for {limit_s:g} s")
    with suppress(asyncio.CancelledError):
        if (error := task.exception()) is not None:
            raise ConformanceError(f"{what} ended with {error!r} instead") from error
        if task.cancelling():
            raise ConformanceError(f"{what} went on as if nothing had been")


@frozen
class Baseline:
    """How many other tasks ran, and how many descriptors (sockets, pipes, files) this process had open."""

    tasks: int
    descriptors: int

    @staticmethod
    def now() -> Baseline:
        """As it is now."""
        return Baseline(len(_other_tasks()), _open_descriptors())

    async def must_hold_again(self, when: str, slack: int = 0, *, descriptors: bool = True) -> None:
        """Raises `ConformanceError` when there are still more after a grace period, beyond the slack."""
        if not await _becomes_true(lambda: len(_other_tasks()) <= self.tasks + slack):
            names = sorted(getattr(one.get_coro(), "__qualname__", one.get_name()) for one in _other_tasks())
            raise ConformanceError(f"{when}, tasks go on running: {', '.join(names)}")
        if descriptors and not await _becomes_true(lambda: _open_descriptors() <= self.descriptors + slack):
            more = _open_descriptors() - self.descriptors
            raise ConformanceError(f"{when}, {more} more connections, pipes or files stay open than before")


def _open_descriptors() -> int:
    return len(os.listdir("/dev/fd"))


def _other_tasks() -> set[asyncio.Task[object]]:
    return asyncio.all_tasks() - {task for task in (asyncio.current_task(),) if task is not None}


async def _becomes_true(condition: Callable[[], bool]) -> bool:
    """Whether it holds within the grace period: closing a connection takes a few turns of the loop."""
    with suppress(TimeoutError):
        async with asyncio.timeout(GRACE_S):
            while not condition():  # noqa: ASYNC110 (nobody tells when a descriptor is closed)
                await asyncio.sleep(0.01)
    return condition()

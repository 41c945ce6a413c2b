"""Test that an adapter call is safe to cancel: cancel it at each await, and detect leaked tasks and open files."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator
from contextlib import suppress
from functools import partial
from typing import Any, Final

from attrs import frozen

from bluegreen.errors import Conflict, RecordConflict
from bluegreen.testing.conformance.calls import Calls, ConformanceError

type Begin = Callable[[], Awaitable[Coroutine[Any, Any, object]]]
"""A function that does any necessary setup and returns the coroutine that will be cancelled."""

AWAITS_MAX: Final = 40
"""The maximum number of await points in one call at which cancellation is tested. Later ones are not tried."""
CANCELLED_MIN: Final = 5
"""The minimum number of times that a call is cancelled, so that a small leak per call adds up and is detected."""
GRACE_S: Final = 2.0
"""The time allowed for cancelled tasks and closed descriptors to disappear, in seconds."""
CANCEL_DELAYS_S: Final = (0.001, 0.003, 0.01, 0.03, 0.1, 0.3)
"""A call is also cancelled after each of these delays, in seconds, to interrupt work that it does in other tasks."""
SLACK: Final = 4
"""The number of extra tasks or descriptors that do not count as a leak.

A pool may hold different connections than before, and the server may run in the same process.
"""


class CancelledAt[T]:
    """An awaitable that runs a coroutine and cancels the current task at its `number`-th await, counting from 1.

    Afterwards, `reached` is True if the coroutine got as far as that await.
    """

    def __init__(self, work: Coroutine[Any, Any, T], number: int) -> None:
        self._work = work
        self._number = number
        self.reached = False

    def __await__(self) -> Generator[Any, None, T]:
        resume = partial[Any](self._work.send, None)
        waits = 0
        while True:
            try:
                waited_for = resume()
            except StopIteration as end:
                answer: T = end.value
                return answer
            waits += 1
            if waits == self._number and (task := asyncio.current_task()) is not None:
                self.reached = task.cancel()
            try:
                yield waited_for
            except BaseException as error:
                resume = partial[Any](self._work.throw, error)
            else:
                resume = partial[Any](self._work.send, None)


async def cancelled_everywhere(calls: Calls, begin: Begin, what: str) -> AsyncGenerator[str]:
    """Run an adapter call many times, and cancel it at a different point each time.

    It is cancelled at its first await, then at its second, and so on, and then after several fixed delays. After each
    cancellation, this yields a description of it, so that the caller can check the adapter's state.

    `begin` does any setup and returns a new coroutine for the call. `what` names the call in messages, and `calls`
    supplies the timeout.

    Raises `ConformanceError` if a cancelled call does not end with `CancelledError`, or if it leaks tasks. The call
    first runs once to completion, and tasks left by that run do not count as leaked.
    """
    await calls.done(await begin(), what)
    await asyncio.sleep(0.05)
    before = Baseline.now()
    count = 0
    while True:
        number = 1
        while number <= AWAITS_MAX and await cancelled_at(await begin(), number, calls.limit_s, what):
            yield f"{what} was cancelled at await {number}"
            number = number + 1
            count = count + 1
        if number == 1 or count >= CANCELLED_MIN:
            break
    for seconds in CANCEL_DELAYS_S:
        await cancelled_after(await begin(), seconds, calls.limit_s, what)
        yield f"{what} was cancelled after {seconds:g} s"
    await before.must_hold_again(f"after {what} was cancelled", SLACK, descriptors=False)


async def repeated[T](write: Callable[[], Awaitable[T]]) -> T:
    """Call `write` again after an earlier call of it was cancelled. If that raises `Conflict`, try once more.

    `write` reads an object's concurrency token (like resourceVersion) and then updates the object with that token. The
    server may apply the cancelled request late, between this read and this update. So one conflict is not a bug.
    """
    try:
        return await write()
    except ConformanceError as error:
        if not isinstance(error.__cause__, Conflict | RecordConflict):
            raise
    return await write()


async def cancelled_at(work: Coroutine[Any, Any, object], number: int, limit_s: float, what: str = "the call") -> bool:
    """Run the coroutine `work` and cancel it at its `number`-th await. Return False if it finished before that.

    Raises `ConformanceError` if it ignores the cancellation or is still running after `limit_s` seconds. `what` names
    the call in the error message.
    """
    cancelled = CancelledAt(work, number)

    async def waited() -> None:
        await cancelled

    await _must_stop(asyncio.create_task(waited()), f"{what}, cancelled at await {number},", limit_s)
    return cancelled.reached


async def cancelled_after(
    work: Coroutine[Any, Any, object], seconds: float, limit_s: float, what: str = "the call"
) -> None:
    """Run the coroutine `work` and cancel it `seconds` after it starts.

    Raises `ConformanceError` if it ignores the cancellation or is still running after `limit_s` seconds. `what` names
    the call in the error message.
    """
    task = asyncio.create_task(work)
    await asyncio.wait([task], timeout=seconds)
    task.cancel()  # This has no effect on a finished task.
    await _must_stop(task, f"{what}, cancelled after {seconds:g} s,", limit_s)


async def _must_stop(task: asyncio.Task[Any], cancelled_call: str, limit_s: float) -> None:
    done, _ = await asyncio.wait([task], timeout=limit_s)
    if not done:
        task.cancel()
        raise ConformanceError(f"{cancelled_call} was still running after {limit_s:g} s")
    with suppress(asyncio.CancelledError):
        if (error := task.exception()) is not None:
            raise ConformanceError(f"{cancelled_call} raised {error!r} instead of CancelledError") from error
        if task.cancelling():
            raise ConformanceError(f"{cancelled_call} ignored the cancellation")


@frozen
class Baseline:
    """A count of this process's asyncio tasks and open file descriptors, taken before a test to detect leaks later.

    The current task is not counted.
    """

    tasks: int
    descriptors: int

    @staticmethod
    def now() -> Baseline:
        """Count the asyncio tasks (except the current one) and the file descriptors that are open right now."""
        return Baseline(len(_other_tasks()), _open_descriptors())

    async def must_hold_again(self, when: str, slack: int = 0, *, descriptors: bool = True) -> None:
        """Raise `ConformanceError` if asyncio tasks or file descriptors have leaked since these counts were taken.

        Each count has a short grace period to drop back, and may stay up to `slack` higher than before. With
        `descriptors=False`, only tasks are checked. `when` describes the situation in the error message.
        """
        if not await _becomes_true(lambda: len(_other_tasks()) <= self.tasks + slack):
            names = sorted(getattr(task.get_coro(), "__qualname__", task.get_name()) for task in _other_tasks())
            raise ConformanceError(f"{when}, tasks are still running: {', '.join(names)}")
        if descriptors and not await _becomes_true(lambda: _open_descriptors() <= self.descriptors + slack):
            more = _open_descriptors() - self.descriptors
            raise ConformanceError(f"{when}, the number of open connections, pipes and files has grown by {more}")


def _open_descriptors() -> int:
    return len(os.listdir("/dev/fd"))


def _other_tasks() -> set[asyncio.Task[object]]:
    return asyncio.all_tasks() - {task for task in (asyncio.current_task(),) if task is not None}


async def _becomes_true(condition: Callable[[], bool]) -> bool:
    """Poll `condition` for up to `GRACE_S` seconds, and return True if it becomes true.

    Leak checks need this wait, because closing a connection takes a few iterations of the event loop.
    """
    with suppress(TimeoutError):
        async with asyncio.timeout(GRACE_S):
            while not condition():  # noqa: ASYNC110 (there is no event for a closed descriptor)
                await asyncio.sleep(0.01)
    return condition()

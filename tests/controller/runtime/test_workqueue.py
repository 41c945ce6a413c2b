"""The workqueue: each key once, due in time, with back-off and fairness."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from bluegreen.controller.runtime.workqueue import LAST_BACKOFF_S, RATE_LIMIT, STUCK_S, WorkQueue
from bluegreen.testing import virtual_time


def play(scene: Callable[[WorkQueue[str]], Awaitable[None]]) -> None:
    """Plays a scene in virtual time."""

    async def main() -> None:
        await scene(WorkQueue())

    virtual_time.run(main())


def now() -> float:
    """Seconds of virtual time."""
    return asyncio.get_running_loop().time()


def test_whoever_asks_often_gets_one_turn() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        for _ in range(10_000):
            queue.add("loud")
        queue.add("quiet")
        assert [await queue.take(), await queue.take()] == ["loud", "quiet"]
        assert len(queue) == 0

    play(scene)


def test_of_several_times_the_soonest_counts() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("shop", 60)
        queue.add("shop", 5)
        queue.add("shop", 30)
        await queue.take()
        assert now() == pytest.approx(5)
        queue.done("shop")
        assert len(queue) == 0

    play(scene)


def test_a_key_that_is_asked_for_meanwhile_comes_again_and_is_never_in_two_hands() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("shop")
        await queue.take()
        queue.add("shop")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(10):
                await queue.take()
        queue.done("shop")
        assert await queue.take() == "shop"

    play(scene)


def test_one_that_rings_without_end_leaves_the_others_their_turns() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        turns = 0
        queue.add("other", 9.5)
        queue.add("mad")
        while await queue.take() == "mad":
            turns += 1
            queue.done("mad", 0.0)
        assert turns <= (1 + 9.5) * RATE_LIMIT

    play(scene)


def test_one_that_has_used_its_turns_up_waits_for_the_next_and_not_for_a_second() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        for _ in range(RATE_LIMIT + 1):
            queue.add("busy")
            queue.done(await queue.take())
        assert now() == pytest.approx(1 / RATE_LIMIT, abs=0.002)

    play(scene)


def test_what_fails_is_tried_again_later_each_time_until_it_works() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("shop")
        waits = list[float]()
        for _ in range(14):
            before = now()
            await queue.take()
            waits.append(now() - before)
            queue.done("shop", failed=True)
        assert waits == sorted(waits)
        assert waits[1] < 0.2
        assert waits[-1] == pytest.approx(LAST_BACKOFF_S)
        await queue.take()
        queue.done("shop")
        queue.add("shop")
        await queue.take()
        queue.done("shop", failed=True)
        before = now()
        await queue.take()
        assert now() - before < 0.2

    play(scene)


def test_what_is_dropped_does_not_come() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("gone", 1)
        queue.add("shop", 2)
        queue.drop("gone")
        assert await queue.take() == "shop"

    play(scene)


def test_timers_that_ring_a_little_early_do_not_keep_workers_awake_for_ever() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        await asyncio.sleep(107_983.4)  # where clocks and timers round differently
        queue.add("shop", 5e-10)
        workers = list[asyncio.Task[str]]()
        for _ in range(8):
            workers.append(asyncio.create_task(queue.take()))
            await asyncio.sleep(0)  # none does the same as another at any moment
        done, left = await asyncio.wait(workers, return_when=asyncio.FIRST_COMPLETED)
        assert [one.result() for one in done] == ["shop"]
        for one in left:
            one.cancel()

    play(scene)


def test_what_is_urgent_goes_before_all_that_waits_longer() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        for name in ("first", "second", "aborted"):
            queue.add(name)
        assert await queue.take() == "first"
        queue.add("first", urgent=True)  # it is out: it comes again, and first, when it is back
        queue.add("aborted", urgent=True)
        assert await queue.take() == "aborted"
        queue.done("first")
        assert [await queue.take(), await queue.take()] == ["first", "second"]

    play(scene)


def test_a_server_that_wants_to_be_left_alone_is_for_so_long() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("shop")
        await queue.take()
        queue.done("shop", 7.0, failed=True)
        await queue.take()
        assert now() == pytest.approx(7, abs=0.1)

    play(scene)


def test_it_is_behind_while_something_that_is_due_waits() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        queue.add("early", 0.5)
        queue.add("early")
        queue.add("later", 10)
        assert not queue.is_behind()
        await asyncio.sleep(1)
        assert queue.is_behind()
        assert await queue.take() == "early"
        assert not queue.is_behind()
        assert await queue.take() == "later"

    play(scene)


def test_a_key_that_is_stuck_frees_its_worker_and_an_urgent_key_does_not_wait_for_that() -> None:
    async def main() -> None:
        queue = WorkQueue[str]()
        now_s = asyncio.get_running_loop().time
        for key in "abcd":
            queue.add(key)
        assert [await queue.take(2), await queue.take(2)] == ["a", "b"]
        asyncio.get_running_loop().call_later(1, lambda: queue.add("abort", urgent=True))
        assert (await queue.take(2), now_s()) == ("abort", 1)
        queue.done("abort")
        asyncio.get_running_loop().call_later(1, queue.done, "a")
        assert (await queue.take(2), now_s()) == ("c", 2)
        assert (await queue.take(2), now_s()) == ("d", 3)

    virtual_time.run(main())


def test_slow_work_is_interrupted_for_an_abort_but_the_abort_is_not() -> None:
    async def main() -> None:
        queue = WorkQueue[str]()
        loop = asyncio.get_running_loop()
        queue.add("shop")
        for ends_at_s in (1.5, 31.5):
            key = await queue.take()
            loop.call_later(1, queue.interrupt, key)
            async with queue.interruptible(key):
                await asyncio.sleep(30)
            queue.done(key)
            assert loop.time() == ends_at_s
        assert len(queue) == 0

    virtual_time.run(main())


@pytest.mark.parametrize(("busy_s", "taken_s"), [(0, 2), (6, 6), (60, 10.5)])
def test_a_deferred_key_yields_to_other_keys_for_ten_seconds(busy_s, taken_s) -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        began = now()
        while True:
            queue.defer("deferred")  # repeating this must not postpone it
            if now() - began < busy_s:
                queue.add("other")
            if await queue.take(1) == "deferred":
                break
            await asyncio.sleep(1.5)
            queue.done("other")
        assert now() - began == pytest.approx(taken_s, abs=0.01)
        assert queue.done("deferred").waited_s == pytest.approx(max(taken_s - 10, 0), abs=0.01)

    play(scene)


def test_a_deferred_key_is_taken_once_by_a_free_worker_unless_it_is_dropped() -> None:
    async def scene(queue: WorkQueue[str]) -> None:
        began = now()
        for key in ("running", "dropped"):
            queue.defer(key)
        queue.drop("dropped")
        queue.add("running")
        assert (await queue.take(1), now()) == ("running", began)
        queue.defer("running")
        queue.defer("waiting")
        assert await queue.take(1) == "waiting"
        assert now() - began == pytest.approx(STUCK_S, abs=0.01)
        queue.done("waiting")
        queue.done("running")
        assert await queue.take(1) == "running"
        queue.done("running")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(queue.take(), 60)

    play(scene)

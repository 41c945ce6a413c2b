"""Conformance tests that a `Hooks` adapter runs a hook only once for each idempotency key.

This must hold even if calls are repeated or cancelled, or the process crashes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any

from bluegreen.core.snapshot import Outcome
from bluegreen.testing.conformance.calls import must
from bluegreen.testing.conformance.cancellation import cancelled_everywhere
from bluegreen.testing.conformance.hooks.harness import HooksHarness, key, result_of
from bluegreen.testing.conformance.untested import note_untested

CONCURRENCY = 5
"""The number of concurrent calls that start the same hook with the same idempotency key."""


async def start_is_idempotent(harness: HooksHarness) -> None:
    """Check that a hook runs only once if it is started several times with the same idempotency key.

    The test repeats the `start` call concurrently, and again after the hook has finished.
    """
    hook = harness.stage.quick("again")
    await asyncio.gather(*(harness.start(key("again"), hook) for _ in range(CONCURRENCY)))
    first = result_of(await harness.success(key("again")))
    for _ in range(2):
        await harness.start(key("again"), hook)
        again = result_of(await harness.outcome(key("again")))
        must(again == first, f"starting a finished hook again changed its result from {first} to {again}")
    await harness.must_have_run_once(
        "again", f"after {CONCURRENCY} concurrent starts and two more starts after the hook had finished"
    )


async def each_key_is_a_step(harness: HooksHarness) -> None:
    """Check that a hook runs separately for each distinct idempotency key.

    Keys are distinct if they differ in any field: revision, attempt, gate name, metric name or sequence number.
    """
    keys = [
        key("one"),
        key("two"),
        key("one", number=1),
        key("one", attempt=2),
        key("one", revision="ccc"),
        key("one", metric="m"),
        key("one.1"),
    ]
    for number, step_key in enumerate(keys):
        await harness.start(step_key, harness.stage.quick(f"each-{number}"))
    for number, step_key in enumerate(keys):
        await harness.success(step_key)
        await harness.must_have_run_once(f"each-{number}", f"after starting a hook with the unused key {step_key!r}")


async def concurrent_starts_run_once(harness: HooksHarness) -> None:
    """Check that a hook runs only once if two adapters start it concurrently with the same idempotency key.

    Both adapters must see its result.
    """
    if (another := harness.stage.another) is None:
        note_untested("HooksStage.another")
        return
    for number in range(3):
        step_key = key("both", number)
        mark = f"both-{number}"
        hook = harness.stage.quick(mark)
        await asyncio.gather(harness.start(step_key, hook), harness.start(step_key, hook, another))
        for by in (harness.adapter, another):
            await harness.success(step_key, by)
        await harness.must_have_run_once(mark, "after two adapters started a hook with the same key concurrently")


async def a_crash_loses_no_step(harness: HooksHarness) -> None:
    """Check that a hook does not run twice if it is started again with the same idempotency key after a crash.

    The new adapter must find the earlier run, whether that has finished or is still running.
    """
    if (reopened := harness.stage.reopened) is None:
        note_untested("HooksStage.reopened")
        return
    step_key = key("crash")
    running = key("endless")
    await harness.start(step_key, harness.stage.quick("crash"))
    before = await harness.success(step_key)
    await harness.start(running, harness.stage.endless("crash-endless"))
    await harness.until_running("crash-endless")
    new_adapter = await reopened()
    await harness.start(step_key, harness.stage.quick("crash"), new_adapter)
    after = await harness.success(step_key, new_adapter)
    must(
        after.value == before.value,
        f"after a crash, a finished hook's result changed from {before.value!r:.200} to {after.value!r:.200}",
    )
    await harness.must_have_run_once("crash", "after a finished hook was started again following a crash")
    await harness.start(running, harness.stage.endless("crash-endless"), new_adapter)
    outcome = await harness.poll(running, new_adapter)
    must(outcome is None, f"expected a running hook to survive a crash, but poll returned {outcome!r:.300}")
    await harness.cancel(running, new_adapter)
    await _must_be_cancelled(harness, await harness.outcome(running, new_adapter), "crash-endless")


async def cancel_stops_the_step(harness: HooksHarness) -> None:
    """Check that a cancelled hook stops with a non-retryable error, and that cancelling it again changes nothing."""
    await harness.start(key("stop"), harness.stage.endless("stop"))
    await harness.until_running("stop")
    await harness.cancel(key("stop"))
    outcome = await harness.outcome(key("stop"))
    await _must_be_cancelled(harness, outcome, "stop")
    await harness.cancel(key("stop"))
    first = result_of(outcome)
    again = result_of(await harness.outcome(key("stop")))
    must(again == first, f"cancelling a hook a second time changed its result from {first} to {again}")


async def _must_be_cancelled(harness: HooksHarness, outcome: Outcome, mark: str) -> None:
    must(bool(outcome.error), f"a cancelled hook must end with an error, got {outcome!r:.300}")
    must(not outcome.retry, "a cancelled hook must not be retried, but its result has retry=True")
    if (runs := harness.stage.runs) is not None:

        async def stopped() -> bool:
            return not runs(mark)

        await harness.calls.until(stopped, "the cancelled hook to stop running")


async def cancelling_is_harmless(harness: HooksHarness) -> None:
    """Check that cancelling a finished hook does not change its result.

    Also check that cancelling a hook that was never started is not an error.
    """
    await harness.cancel(key("never"))
    await harness.start(key("ended"), harness.stage.quick("ended"))
    before = result_of(await harness.success(key("ended")))
    await harness.cancel(key("ended"))
    after = result_of(await harness.outcome(key("ended")))
    must(after == before, f"cancelling a finished hook changed its result from {before} to {after}")


async def interrupted_calls_can_be_repeated(harness: HooksHarness) -> None:
    """Check that `start`, `poll` and `cancel` can each be called again after asyncio cancels them midway.

    Such an interruption must not stop the hook itself. Only the adapter's `cancel` method may do that.
    """
    number = 0

    async def starting() -> Coroutine[Any, Any, object]:
        nonlocal number
        number += 1
        return harness.adapter.start(key("start", number), harness.stage.quick(f"start-{number}"))

    async def polling() -> Coroutine[Any, Any, object]:
        return harness.adapter.poll(key("start", number))

    async def stopping() -> Coroutine[Any, Any, object]:
        nonlocal number
        number += 1
        await harness.start(key("cancel", number), harness.stage.endless(f"cancel-{number}"))
        await harness.until_running(f"cancel-{number}")
        return harness.adapter.cancel(key("cancel", number))

    async for when in cancelled_everywhere(harness.calls, starting, "start"):
        await harness.start(key("start", number), harness.stage.quick(f"start-{number}"))
        await harness.success(key("start", number))
        await harness.must_have_run_once(f"start-{number}", f"after {when} and then repeated")
    async for _ in cancelled_everywhere(harness.calls, polling, "poll"):
        await harness.success(key("start", number))
    async for _ in cancelled_everywhere(harness.calls, stopping, "cancel"):
        await harness.cancel(key("cancel", number))
        await _must_be_cancelled(harness, await harness.outcome(key("cancel", number)), f"cancel-{number}")

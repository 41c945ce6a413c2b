"""Conformance tests for what a `Hooks` adapter reports about successful, failed, invalid and running hooks."""

from __future__ import annotations

import copy

from bluegreen.core.snapshot import Outcome
from bluegreen.errors import PermanentBackendError
from bluegreen.testing.conformance.calls import must, must_be_descriptive, must_be_storable
from bluegreen.testing.conformance.hooks.harness import HooksHarness, key
from bluegreen.testing.conformance.untested import note_untested


async def success_has_a_value(harness: HooksHarness) -> None:
    """Check that a successful hook returns a JSON-serializable value and no error.

    Also check that the adapter's `start` does not modify the hook definition that is passed to it.
    """
    hook = harness.stage.quick("well")
    original = copy.deepcopy(dict(hook))
    await harness.start(key("well"), hook)
    outcome = await harness.success(key("well"))
    must(outcome.value is not None and not outcome.no_data, f"a successful hook must return a value, got {outcome!r}")
    must_be_storable(outcome.value, "the value of a hook")
    await harness.must_have_run_once("well", "after a successful hook")
    must(hook == original, f"start() must not modify its hook argument, but changed it from {original!r} to {hook!r}")


async def failure_has_a_message(harness: HooksHarness) -> None:
    """Check that a hook which ran and failed has a descriptive error message and is not marked for retry."""
    if not harness.stage.failing:
        note_untested("HooksStage.failing")
    for number, (description, hook) in enumerate(harness.stage.failing.items()):
        await harness.start(key("fails", number), hook)
        outcome = await harness.outcome(key("fails", number))
        must(bool(outcome.error), f"{description}: the hook failed, but its result has no error: {outcome!r:.300}")
        must_be_descriptive(ValueError(outcome.error), description)
        must(
            not outcome.retry,
            f"{description}: the hook ran and failed, so it must not be retried, but its result has retry=True",
        )


async def transient_failures_are_retryable(harness: HooksHarness) -> None:
    """Check that the adapter reports a retryable failure if a hook cannot run because of a transient problem.

    Either `start` raises a transient error, or `poll` returns a result with an error and `retry=True`.
    """
    if not harness.stage.passing:
        note_untested("HooksStage.passing")
    for number, (description, hook) in enumerate(harness.stage.passing.items()):
        failed = await harness.calls.or_failed(harness.adapter.start(key("later", number), hook), description)
        if failed is not None:
            must(not failed.permanent, f"{description}: expected a transient error, got the permanent {failed!r}")
            continue
        outcome = await harness.outcome(key("later", number))
        must(bool(outcome.error), f"{description}: the hook did not run, but its result has no error: {outcome!r:.300}")
        must(outcome.retry, f"{description}: the failure is transient, but the hook's result has retry=False")


async def invalid_hooks_are_rejected(harness: HooksHarness) -> None:
    """Check that `start` rejects an invalid hook with a permanent error, because retrying cannot fix it."""
    if not harness.stage.wrong:
        note_untested("HooksStage.wrong")
    for number, (description, hook) in enumerate(harness.stage.wrong.items()):
        what = f"start of an invalid hook ({description})"
        await harness.calls.refused(harness.adapter.start(key("wrong", number), hook), what, PermanentBackendError)


async def outcomes_are_stable(harness: HooksHarness) -> None:
    """Check that `poll` returns None while a hook runs, and always the same result once it has finished."""
    await harness.start(key("endless"), harness.stage.endless("endless"))
    await harness.until_running("endless")
    for _ in range(3):
        polled = await harness.poll(key("endless"))
        must(polled is None, f"poll() must return None while the hook is running, got {polled!r:.300}")
    await harness.cancel(key("endless"))
    for name in ("quick", "endless"):
        if name == "quick":
            await harness.start(key("quick"), harness.stage.quick("quick"))
        first = await harness.outcome(key(name))
        for _ in range(3):
            again = await harness.poll(key(name))
            must(again == first, f"the result of a finished hook changed from {first!r:.300} to {again!r:.300}")


async def unknown_is_an_error(harness: HooksHarness) -> None:
    """Check that polling a hook that was never started raises an error or returns a failed result.

    `poll` must not return None. None means "still running", so the engine would wait forever.
    """
    polled = await harness.calls.or_failed(
        harness.adapter.poll(key("unknown")), "poll of a hook that was never started"
    )
    must(
        polled is not None, "poll() must report an error for a hook that was never started, but returned None (running)"
    )
    if isinstance(polled, Outcome):
        must(bool(polled.error), f"polling a hook that was never started: expected an error, got {polled!r:.300}")

"""The test environment, configuration and call helpers of the `Hooks` conformance suite."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager

from attrs import field, frozen

from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.ports import Hooks
from bluegreen.testing.conformance.calls import Calls, must


@frozen
class HooksStage:
    """The test environment for one conformance test of a `Hooks` adapter: the adapter and some sample hooks.

    Each hook is a mapping in the format of `RunHook`. `mark` is a unique string that the test chooses, so that it
    can tell its hooks apart. Omit any optional field that your system does not support.

    - `quick(mark)` returns a hook that succeeds quickly, and `times(mark)` returns how often that hook has run.
    - `endless(mark)` returns a hook that never ends by itself, and `runs(mark)` returns whether it is running.
    - `failing` maps short descriptions to hooks that run and fail.
    - `passing` maps descriptions to hooks that cannot run because of a transient error, such as an unreachable server.
    - `wrong` maps descriptions to invalid hooks, which must not be started at all.
    - `another` is a second adapter for the same system, such as a second engine would have.
    - `reopened` drops all in-process state, as a crash would, and returns a new adapter.
    """

    hooks: Hooks
    quick: Callable[[str], Mapping[str, JSON]]
    times: Callable[[str], int]
    endless: Callable[[str], Mapping[str, JSON]]
    failing: Mapping[str, Mapping[str, JSON]]
    wrong: Mapping[str, Mapping[str, JSON]]
    passing: Mapping[str, Mapping[str, JSON]] = field(factory=dict[str, Mapping[str, JSON]])
    another: Hooks | None = None
    runs: Callable[[str], bool] | None = None
    reopened: Callable[[], Awaitable[Hooks]] | None = None


@frozen
class HooksCase:
    """The configuration of the `Hooks` conformance suite.

    `make` returns an async context manager that sets up a fresh test environment (`HooksStage`). `limit_s` is the
    timeout for each adapter call and each awaited condition, in seconds.
    """

    make: Callable[[], AbstractAsyncContextManager[HooksStage]]
    limit_s: float = 20


class HooksHarness:
    """A wrapper around the `Hooks` adapter under test. Its calls raise `ConformanceError` unless they succeed."""

    def __init__(self, stage: HooksStage, case: HooksCase) -> None:
        self.stage = stage
        self.adapter = stage.hooks
        self.calls = Calls(case.limit_s)

    async def start(self, step_key: Key, hook: Mapping[str, JSON], by: Hooks | None = None) -> None:
        """Start a hook, and raise `ConformanceError` if the call fails.

        `step_key` is the idempotency key of this hook run. `by` is the adapter to call, by default the one under test.
        """
        await self.calls.done((by or self.adapter).start(step_key, hook), f"start of {_describe(step_key)}")

    async def poll(self, step_key: Key, by: Hooks | None = None) -> Outcome | None:
        """Return the result of the hook run identified by `step_key`, or None if it is still running.

        `by` is the adapter to call, by default the one under test.
        """
        outcome = await self.calls.done((by or self.adapter).poll(step_key), f"poll of {_describe(step_key)}")
        if outcome is not None:
            _check_outcome(outcome, step_key)
        return outcome

    async def cancel(self, step_key: Key, by: Hooks | None = None) -> None:
        """Cancel the hook run identified by `step_key`, and raise `ConformanceError` if the call fails.

        The call must succeed whether the hook is running, has finished or was never started. `by` is the adapter to
        call, by default the one under test.
        """
        await self.calls.done((by or self.adapter).cancel(step_key), f"cancellation of {_describe(step_key)}")

    async def outcome(self, step_key: Key, by: Hooks | None = None) -> Outcome:
        """Wait for the hook run identified by `step_key` to finish, and return its result.

        `by` is the adapter to poll, by default the one under test.
        """
        outcomes: list[Outcome] = []

        async def finished() -> bool:
            if (outcome := await self.poll(step_key, by)) is not None:
                outcomes.append(outcome)
            return bool(outcomes)

        await self.calls.until(finished, f"{_describe(step_key)} to finish")
        return outcomes[0]

    async def success(self, step_key: Key, by: Hooks | None = None) -> Outcome:
        """Wait for the hook run identified by `step_key` to finish, check that it succeeded, and return its result.

        `by` is the adapter to poll, by default the one under test.
        """
        outcome = await self.outcome(step_key, by)
        must(not outcome.error, f"{_describe(step_key)}: expected success, got error {outcome.error!r}")
        return outcome

    async def must_have_run_once(self, mark: str, when: str) -> None:
        """Raise `ConformanceError` unless a sample hook has run exactly once.

        `mark` is the unique string that the test created the hook with. `when` describes the situation in the error
        message.
        """
        times = self.stage.times(mark)
        must(times == 1, f"{when}: expected the hook to run once, but it ran {times} times")

    async def until_running(self, mark: str) -> None:
        """Wait until a never-ending sample hook is running. `mark` is the unique string that it was created with.

        Return at once if the test environment has no way to detect whether a hook is running.
        """
        if (runs := self.stage.runs) is None:
            return

        async def running() -> bool:
            return runs(mark)

        await self.calls.until(running, "the never-ending test hook to start running")


def key(run: str, number: int = 0, attempt: int = 1, revision: str = "bbb", metric: str = "") -> Key:
    """Build the idempotency key that identifies one hook run, with defaults for tests.

    `run` is the name of the gate that runs the hook, and `number` is the sequence number of the run.
    """
    return Key(RevisionId(revision), attempt, run, metric, number)


def result_of(outcome: Outcome) -> tuple[JSON, str, bool]:
    """Return (value, error message, whether it may be retried) for a finished hook run, to compare two results."""
    return outcome.value, outcome.error, outcome.retry


def _describe(step_key: Key) -> str:
    return f"hook {step_key.run} (run {step_key.number})"


def _check_outcome(outcome: Outcome, step_key: Key) -> None:
    """Raise `ConformanceError` if the result of a hook run (`outcome`) is malformed.

    The result must carry the key that was polled (`step_key`). Its start and finish times must have a time zone and be
    in order. It must not have both a value and an error.
    """
    must(outcome.key == step_key, f"poll of {step_key!r} returned the result of a different hook run, {outcome.key!r}")
    zones = (outcome.started_at.tzinfo, outcome.finished_at.tzinfo)
    must(None not in zones, f"the result of hook {step_key.run} has a timestamp without a time zone")
    must(
        outcome.started_at <= outcome.finished_at,
        f"hook {step_key.run} reports an end time before its start time: {outcome!r}",
    )
    if outcome.error:
        must(outcome.value is None, f"a hook result with an error must have no value, got {outcome!r:.300}")

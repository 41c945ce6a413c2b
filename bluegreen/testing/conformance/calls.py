"""Helpers that call an adapter with a timeout and check its result, its errors and its change notifications."""

from __future__ import annotations

import asyncio
import logging
import traceback
from collections.abc import Awaitable, Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any, Final, Protocol

from attrs import frozen

from bluegreen.core.json_values import encoded
from bluegreen.core.snapshot import check_types
from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.abilities import is_watched
from bluegreen.ports.masking import redacted
from bluegreen.testing.conformance.untested import note_untested, running

type Step = Callable[[], Awaitable[object]]

POLL_INTERVAL_S: Final = 0.02
"""The interval between checks while waiting for a condition, in seconds."""
TASK_START_S: Final = 0.05
"""The time that a new task is given to start waiting, in seconds."""
WORDS_MIN: Final = 3
"""The minimum number of words in an adapter's error message. A shorter one would not help with troubleshooting."""


class ConformanceError(AssertionError):
    """An adapter violated a conformance rule. The message says what was called, what was expected and what happened."""


def must_have_types(state: object, expected: type) -> None:
    """Raise `ConformanceError` if a field of `state` does not match its type annotation in the class `expected`.

    `state` is the object that an adapter's `observe` returned.
    """
    try:
        check_types(state, expected)
    except TypeError as error:
        raise ConformanceError(f"observe: {error}") from None


class Case(Protocol):
    """The protocol for a conformance suite's configuration object, such as `RouterCase` or `HooksCase`.

    `make()` returns an async context manager that sets up a fresh test environment with the adapter under test. The
    `metrics` suite does not use this protocol.
    """

    @property
    def make(self) -> Callable[[], AbstractAsyncContextManager[Any]]: ...


def suite[T, C: "Case"](
    rules: Mapping[str, Callable[[T], Awaitable[None]]], harness: Callable[[Any, C], T]
) -> tuple[Callable[[str, C], Coroutine[Any, Any, None]], Callable[[C], Coroutine[Any, Any, None]]]:
    """Build the `check` and `check_all` functions that run the tests of a conformance suite.

    `rules` maps test names to test functions. Each test gets a fresh test environment. `harness` is called with that
    environment and the suite's configuration, and returns the helper object that is passed to the test function.
    """

    async def check(rule: str, case: C) -> None:
        """Run the conformance test named `rule` in a fresh environment. Raise `ConformanceError` if it fails."""
        async with case.make() as stage:
            with running(rule):
                await rules[rule](harness(stage, case))

    async def check_all(case: C) -> None:
        """Run every conformance test of the suite. Raise `ConformanceError` for the first test that fails."""
        for rule in rules:
            await check(rule, case)

    return check, check_all


@frozen
class Calls:
    """Awaits adapter calls with a timeout of `limit_s` seconds, and checks that they succeed or fail as expected.

    The `what` argument of each method describes the call in error messages.
    """

    limit_s: float

    async def done[T](self, call: Awaitable[T], what: str) -> T:
        """Return the result of a call. Raise `ConformanceError` if it fails or times out."""
        try:
            return await self.in_time(call, f"timed out: {what} did not return")
        except ConformanceError:
            raise
        except Exception as error:
            raise ConformanceError(f"{what}: expected success, got {error!r}") from error

    async def refused(self, call: Awaitable[object], what: str, kind: type[Exception] = Conflict) -> None:
        """Check that a call raises an exception of type `kind` with a descriptive message."""
        error = await self._error_from(call, what, kind)
        if not isinstance(error, kind):
            raise ConformanceError(f"{what}: expected {kind.__name__}, got {error!r}") from error
        must_be_descriptive(error, what)

    async def unreachable(self, call: Awaitable[object], what: str) -> None:
        """Check that a call to an unreachable system raises a transient `BackendError` with a descriptive message.

        A `Conflict` is wrong, because it implies that the system answered. A `PermanentBackendError` is wrong, because
        the system may become reachable again.
        """
        context = f"{what} while the system is unreachable"
        error = await self._error_from(call, context, BackendError)
        if not isinstance(error, BackendError) or isinstance(error, Conflict):
            raise ConformanceError(f"{context}: expected BackendError (not Conflict), got {error!r}") from error
        if isinstance(error, PermanentBackendError):
            raise ConformanceError(f"{context}: expected a transient error, got the permanent {error!r}") from error
        must_be_descriptive(error, what)

    async def or_failed[T](self, call: Awaitable[T], what: str) -> T | BackendError:
        """Return the result of a call. If it raises a `BackendError`, return that error instead of raising it.

        Raises `ConformanceError` on a timeout, on any other exception, or if the error's message is too short to be
        useful. `what` names the call in error messages.
        """
        try:
            return await self.in_time(call, f"timed out: {what} did not return")
        except ConformanceError:
            raise
        except BackendError as error:
            must_be_descriptive(error, what)
            return error
        except Exception as error:
            raise ConformanceError(f"{what}: expected success or BackendError, got {error!r}") from error

    async def one_wins(
        self, first: Awaitable[object], second: Awaitable[object], what: str, kind: type[Exception] = Conflict
    ) -> int:
        """Run two calls concurrently, and check that one succeeds and the other raises `kind`.

        Return 0 if the first call succeeded, and 1 if the second did.
        """
        results = await self.in_time(
            asyncio.gather(first, second, return_exceptions=True), f"timed out: {what} did not return"
        )
        for result in results:
            if isinstance(result, BaseException) and not isinstance(result, kind):
                raise ConformanceError(
                    f"{what}: expected {kind.__name__} from one of two concurrent calls, got {result!r}"
                ) from result
        succeeded = [index for index, result in enumerate(results) if not isinstance(result, BaseException)]
        winners = "both" if succeeded else "neither"
        must(len(succeeded) == 1, f"{what}: expected exactly one of the two calls to succeed, but {winners} succeeded")
        return succeeded[0]

    async def until(self, condition: Callable[[], Awaitable[bool]], what: str) -> None:
        """Poll until `condition` returns True, and raise `ConformanceError` on timeout.

        `what` describes the awaited event for the error message, such as "the hook to finish".
        """

        async def waiting() -> None:
            while not await condition():  # noqa: ASYNC110  (an adapter need not signal changes)
                await asyncio.sleep(POLL_INTERVAL_S)

        await self.in_time(waiting(), f"expected {what}, but that did not happen")

    async def in_time[T](self, call: Awaitable[T], message: str) -> T:
        """Await a call and return its result. On timeout, raise a `ConformanceError` that starts with `message`."""
        limit = asyncio.timeout(self.limit_s)
        try:
            async with limit:
                return await call
        except TimeoutError as error:
            if not limit.expired():
                raise
            raise ConformanceError(f"{message} within {self.limit_s:g} s") from error

    async def _error_from(self, call: Awaitable[object], what: str, expected: type[Exception]) -> Exception:
        try:
            answer = await self.in_time(call, f"timed out: {what} did not return")
        except ConformanceError:
            raise
        except Exception as error:
            return error
        raise ConformanceError(f"{what}: expected {expected.__name__}, but the call returned {answer!r:.200}")


def must_be_descriptive(error: BaseException, what: str) -> None:
    """Raise `ConformanceError` if the error's message has fewer than `WORDS_MIN` words."""
    if len(str(error).split()) < WORDS_MIN:
        raise ConformanceError(f"{what}: the error message {str(error)!r} is too short to explain anything") from error


def must(condition: bool, message: str) -> None:
    """Raise `ConformanceError` with this message unless the condition is true."""
    if not condition:
        raise ConformanceError(message)


def must_be_storable(value: JSON, what: str, *, any_size: bool = False) -> None:
    """Raise `ConformanceError` unless the value can be stored as JSON in a rollout's record."""
    try:
        encoded(value, any_size=any_size)
    except ValueError as error:
        raise ConformanceError(f"{what} cannot be stored as JSON: {error}") from error


async def no_change_is_missed(
    calls: Calls, adapter: object, observe: Step, changes: Sequence[tuple[str, Step]]
) -> None:
    """Check that the adapter's `changed()`, which waits until the external system changes, never misses a change.

    `changes` lists (description, function that makes a change). `observe` reads the adapter's current state. Each
    change is made three times: while `changed()` is waiting, between a read and the call of `changed()`, and after an
    earlier call of `changed()` was cancelled.

    Raises `ConformanceError` if `changed()` does not return in time. An adapter without that method passes.
    """
    if not is_watched(adapter):
        note_untested("an adapter with changed()")
        return
    for what, change in changes:
        await observe()
        waiting = asyncio.create_task(adapter.changed())
        try:
            await asyncio.wait([waiting], timeout=TASK_START_S)
            await change()
            await calls.done(waiting, f"changed() (already waiting when {what})")
        finally:
            await _cancel_and_wait(waiting, calls)
        await observe()
        await change()
        await calls.done(adapter.changed(), f"changed() (called after {what})")
        await observe()
        cancelled = asyncio.create_task(adapter.changed())
        await asyncio.wait([cancelled], timeout=TASK_START_S)
        await _cancel_and_wait(cancelled, calls)
        await change()
        await calls.done(adapter.changed(), f"changed() (called after an earlier call was cancelled and {what})")


async def _cancel_and_wait(task: asyncio.Task[None], calls: Calls) -> None:
    task.cancel()
    done, _ = await asyncio.wait([task], timeout=calls.limit_s)
    if not done:
        raise ConformanceError(f"changed() was still running {calls.limit_s:g} s after it was cancelled")


async def must_fail_cleanly(measuring: Awaitable[object], what: str, secret: str) -> BackendError:
    """Await a metric query that is expected to fail, and return its error.

    Raises `ConformanceError` unless the error is a `BackendError` with a descriptive message. `what` names the query in
    error messages.

    Also raises it if the credential `secret` leaks into the error, its causes or the log, even in base64. Pass an empty
    `secret` to skip this check.
    """
    with _captured_logs() as lines:
        try:
            answer = await measuring
        except ConformanceError:
            raise
        except BackendError as error:
            _check_error(error, what, secret)
            failed = error
        except Exception as error:
            raise ConformanceError(f"{what}: expected BackendError, got {error!r}") from error
        else:
            raise ConformanceError(f"{what}: expected BackendError, but the call returned {answer!r:.200}")
    if _contains_secret(secret, *lines):
        raise ConformanceError(f"{what}: the provider leaked the query's secret into the log")
    return failed


def _check_error(error: BackendError, what: str, secret: str) -> None:
    must_be_descriptive(error, what)
    if _contains_secret(secret, str(error), repr(error), *traceback.format_exception(error)):
        # Do not chain the original error, which may contain the secret.
        raise ConformanceError(f"{what}: the query's secret appears in the error or in one of its causes") from None


def _contains_secret(secret: str, *texts: str) -> bool:
    """Return True if any of the strings contains the secret, whether plain, base64-encoded or URL-encoded."""
    return bool(secret) and any(redacted(text, {"secret": secret}) != text for text in texts)


@contextmanager
def _captured_logs() -> Generator[list[str]]:
    """Collect the lines that are logged inside the block, including their tracebacks."""
    lines: list[str] = []
    formatter = logging.Formatter()

    class Capturing(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            lines.append(formatter.format(record))

    handler = Capturing()
    root = logging.getLogger()
    root.addHandler(handler)
    try:
        yield lines
    finally:
        root.removeHandler(handler)

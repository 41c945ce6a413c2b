"""Helpers that call an adapter with a timeout and check its result, its errors and its change notifications."""

from __future__ import annotations

import asyncio
import logging
import traceback
from collections.abc import Awaitable, Callable, Generator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any, Final, Protocol, TypeAlias, TypeVar

from attrs import frozen

from bluegreen.core.json_values import encoded
from bluegreen.core.snapshot import check_types
from bluegreen.core.spec import JSON
from bluegreen.engine.secrets import redacted
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports import Watched

T = TypeVar("T")
C = TypeVar("C", bound="Case")
Step: TypeAlias = Callable[[], Awaitable[object]]

POLL_INTERVAL_S: Final = 0.02
"""The interval between checks while waiting for a condition, in seconds."""
TASK_START_S: Final = 0.05
"""The time that a new task is given to start waiting, in seconds."""
WORDS_MIN: Final = 3
"""The minimum number of words in an error message. A shorter message does not help an operator."""


class ConformanceError(AssertionError):
    """An adapter violated a conformance rule. The message says what was called, what was expected and what happened."""


def must_have_types(state: object, expected: type) -> None:
    """Raise `ConformanceError` unless every field of an observed state has the type that the port declares."""
    try:
        check_types(state, expected)
    except TypeError as error:
        raise ConformanceError(f"observe: {error}") from None


class Case(Protocol):
    """The interface of every suite's case except `metrics`. `make` opens a fresh stage with the adapter under test."""

    @property
    def make(self) -> Callable[[], AbstractAsyncContextManager[Any]]: ...


def suite(
    rules: Mapping[str, Callable[[T], Awaitable[None]]], harness: Callable[[Any, C], T]
) -> tuple[Callable[[str, C], Awaitable[None]], Callable[[C], Awaitable[None]]]:
    """Build a suite's `check` and `check_all` functions, which run each rule with a harness around a fresh stage."""

    async def check(rule: str, case: C) -> None:
        """Test one rule, named by a key of `RULES`. Raise `ConformanceError` if the adapter violates it."""
        async with case.make() as stage:
            await rules[rule](harness(stage, case))

    async def check_all(case: C) -> None:
        """Test every rule. Raise `ConformanceError` for the first rule that the adapter violates."""
        for rule in rules:
            await check(rule, case)

    return check, check_all


@frozen
class Calls:
    """Awaits adapter calls with a timeout of `limit_s` seconds, and checks how they end.

    The `what` argument of each method describes the call in error messages.
    """

    limit_s: float

    async def done(self, call: Awaitable[T], what: str) -> T:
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

    async def or_failed(self, call: Awaitable[T], what: str) -> T | BackendError:
        """Return the result of a call, or the `BackendError` that it raises, which must have a descriptive message."""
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
                raise ConformanceError(f"{what}: expected {kind.__name__} for one of them, got {result!r}") from result
        succeeded = [index for index, result in enumerate(results) if not isinstance(result, BaseException)]
        winners = "both" if succeeded else "neither"
        must(len(succeeded) == 1, f"{what}: expected exactly one to succeed, but {winners} succeeded")
        return succeeded[0]

    async def until(self, condition: Callable[[], Awaitable[bool]], what: str) -> None:
        """Poll until `condition` returns True. Raise `ConformanceError` on timeout."""

        async def waiting() -> None:
            while not await condition():  # noqa: ASYNC110  (an adapter need not signal changes)
                await asyncio.sleep(POLL_INTERVAL_S)

        await self.in_time(waiting(), f"expected {what}, but that did not happen")

    async def in_time(self, call: Awaitable[T], message: str) -> T:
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


def must_be_storable(value: JSON, what: str) -> None:
    """Raise `ConformanceError` unless the value can be stored as JSON in a rollout's record."""
    try:
        encoded(value)
    except ValueError as error:
        raise ConformanceError(f"{what} cannot be stored as JSON: {error}") from error


async def no_change_is_missed(
    calls: Calls, adapter: object, observe: Step, changes: Sequence[tuple[str, Step]]
) -> None:
    """Raise `ConformanceError` if the adapter's `changed()` misses one of these changes.

    Each change is made three times: during a call of `changed()`, between an observation and the call, and after a
    cancelled call. An adapter without `changed()` passes.
    """
    if not isinstance(adapter, Watched):
        return
    for what, change in changes:
        await observe()
        waiting = asyncio.create_task(adapter.changed())
        try:
            await asyncio.wait([waiting], timeout=TASK_START_S)
            await change()
            await calls.done(waiting, f"changed() (waiting while {what})")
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
    """Await a measurement that must fail, and return its error.

    Raises `ConformanceError` unless the error is a `BackendError` with a descriptive message. Also raises it if
    `secret` appears, even in base64, in the error, in its causes, or in the log. An empty secret is not checked.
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
        raise ConformanceError(f"{what}: the secret was written to the log")
    return failed


def _check_error(error: BackendError, what: str, secret: str) -> None:
    must_be_descriptive(error, what)
    if _contains_secret(secret, str(error), repr(error), *traceback.format_exception(error)):
        # Do not chain the original error, which may contain the secret.
        raise ConformanceError(f"{what}: the secret appears in the error or in one of its causes") from None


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

"""Calls of an adapter as the rules make them: each ends in time and as it has to, in words, and no change is missed."""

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

AGAIN_S: Final = 0.02
"""So often it is looked whether something has come true."""
BEGUN_S: Final = 0.05
"""What was started has begun to wait after so many seconds."""
WORDS_MIN: Final = 3
"""An error with fewer words than that tells a person nothing."""


class ConformanceError(AssertionError):
    """An adapter breaks a rule. The message names the rule, what was asked, and what came of it."""


def must_have_types(state: object, due: type) -> None:
    """Raises `ConformanceError` unless a look gave what its port promises, field by field."""
    try:
        check_types(state, due)
    except TypeError as error:
        raise ConformanceError(f"observe: {error}") from None


class Case(Protocol):
    """What the cases of all suites but `metrics` have: `make` opens a fresh stage, with the adapter on trial."""

    @property
    def make(self) -> Callable[[], AbstractAsyncContextManager[Any]]: ...


def suite(
    rules: Mapping[str, Callable[[T], Awaitable[None]]], harness: Callable[[Any, C], T]
) -> tuple[Callable[[str, C], Awaitable[None]], Callable[[C], Awaitable[None]]]:
    """The functions `check` and `check_all` of a suite, whose rules are given a harness around each fresh stage."""

    async def check(rule: str, case: C) -> None:
        """Raises `ConformanceError` when the adapter breaks this rule, whose name is a key of `RULES`."""
        async with case.make() as stage:
            await rules[rule](harness(stage, case))

    async def check_all(case: C) -> None:
        """Raises `ConformanceError` at the first rule that the adapter breaks."""
        for rule in rules:
            await check(rule, case)

    return check, check_all


@frozen
class Calls:
    """Makes calls, each of which may take `limit_s` seconds. `what` says in words what is asked, for an error."""

    limit_s: float

    async def done(self, call: Awaitable[T], what: str) -> T:
        """What a call returns that has to end well."""
        try:
            return await self.in_time(call, f"no answer in time: {what},")
        except ConformanceError:
            raise
        except Exception as error:
            raise ConformanceError(f"{what} has to end well, and {error!r} came") from error

    async def refused(self, call: Awaitable[object], what: str, kind: type[Exception] = Conflict) -> None:
        """A call that has to be refused: by this kind of error, in words."""
        error = await self._failed(call, f"{what} has to be refused")
        if not isinstance(error, kind):
            raise ConformanceError(f"{what} has to be refused by {kind.__name__}, and {error!r} came") from error
        must_be_in_words(error, what)

    async def unreachable(self, call: Awaitable[object], what: str) -> None:
        """A call of a system that cannot be reached: a `BackendError` in words, and no `Conflict`, which was seen.

        Nor a `PermanentBackendError`: it may be reached later.
        """
        said = f"{what}, of a system that cannot be reached,"
        error = await self._failed(call, said)
        if not isinstance(error, BackendError) or isinstance(error, Conflict):
            raise ConformanceError(f"{said} raises BackendError, and {error!r} came") from error
        if isinstance(error, PermanentBackendError):
            raise ConformanceError(
                f"{said} may be reached later, and {error!r} says that only a person can help"
            ) from error
        must_be_in_words(error, what)

    async def or_failed(self, call: Awaitable[T], what: str) -> T | BackendError:
        """What a call returns, or the `BackendError`, in words, that it raises; it may do either."""
        try:
            return await self.in_time(call, f"no answer in time: {what},")
        except ConformanceError:
            raise
        except BackendError as error:
            must_be_in_words(error, what)
            return error
        except Exception as error:
            raise ConformanceError(f"{what} ends well or raises BackendError, and {error!r} came") from error

    async def one_wins(
        self, first: Awaitable[object], second: Awaitable[object], what: str, kind: type[Exception] = Conflict
    ) -> int:
        """Makes two calls at once, of which one has to end well and the other to be refused; 0 if the first did."""
        ends = await self.in_time(asyncio.gather(first, second, return_exceptions=True), f"no answer in time: {what},")
        for end in ends:
            if isinstance(end, BaseException) and not isinstance(end, kind):
                raise ConformanceError(f"{what}: the one refused gets {kind.__name__}, and {end!r} came") from end
        won = [number for number, end in enumerate(ends) if not isinstance(end, BaseException)]
        winners = "both" if won else "neither"
        must(len(won) == 1, f"{what}: one has to win and one to be refused, and {winners} won")
        return won[0]

    async def until(self, look: Callable[[], Awaitable[bool]], what: str) -> None:
        """Looks again and again until it is so, which has to be in time."""

        async def waiting() -> None:
            while not await look():  # noqa: ASYNC110  (an adapter need not ring a bell)
                await asyncio.sleep(AGAIN_S)

        await self.in_time(waiting(), f"it did not come true that {what},")

    async def in_time(self, call: Awaitable[T], otherwise: str) -> T:
        """What a call returns or raises, unless that takes too long: `otherwise` says so."""
        limit = asyncio.timeout(self.limit_s)
        try:
            async with limit:
                return await call
        except TimeoutError as error:
            if not limit.expired():
                raise
            raise ConformanceError(f"{otherwise} within {self.limit_s:g} s") from error

    async def _failed(self, call: Awaitable[object], what: str) -> Exception:
        try:
            answer = await self.in_time(call, f"no answer in time: {what},")
        except ConformanceError:
            raise
        except Exception as error:
            return error
        raise ConformanceError(f"{what} and it was not: {answer!r:.200} came")


def must_be_in_words(error: BaseException, what: str) -> None:
    """Raises `ConformanceError` when the error does not say in words what happened."""
    if len(str(error).split()) < WORDS_MIN:
        raise ConformanceError(f"{what}: the error {str(error)!r} does not say in words what happened") from error


def must(holds: bool, otherwise: str) -> None:
    """Raises `ConformanceError` with these words unless it holds."""
    if not holds:
        raise ConformanceError(otherwise)


def must_be_storable(value: JSON, what: str) -> None:
    """Raises `ConformanceError` unless the value is JSON as a record keeps it."""
    try:
        encoded(value)
    except ValueError as error:
        raise ConformanceError(f"{what} cannot be kept: {error}") from error


async def no_change_is_missed(calls: Calls, adapter: object, look: Step, changes: Sequence[tuple[str, Step]]) -> None:
    """Raises `ConformanceError` when `changed()` misses one of these changes; nothing if there is no `changed`.

    Each is made while somebody waits, between the look and the wait, and after a wait that was cancelled.
    """
    if not isinstance(adapter, Watched):
        return
    for what, change in changes:
        await look()
        waiting = asyncio.create_task(adapter.changed())
        try:
            await asyncio.wait([waiting], timeout=BEGUN_S)
            await change()
            await calls.done(waiting, f"changed(), while {what},")
        finally:
            await _stopped(waiting, calls)
        await look()
        await change()
        await calls.done(adapter.changed(), f"changed(), begun after {what},")
        await look()
        given_up = asyncio.create_task(adapter.changed())
        await asyncio.wait([given_up], timeout=BEGUN_S)
        await _stopped(given_up, calls)
        await change()
        await calls.done(adapter.changed(), f"changed(), after one that was cancelled before {what},")


async def _stopped(task: asyncio.Task[None], calls: Calls) -> None:
    task.cancel()
    done, _ = await asyncio.wait([task], timeout=calls.limit_s)
    if not done:
        raise ConformanceError(f"changed() went on for {calls.limit_s:g} s after it was cancelled")


async def fails_in_words(measuring: Awaitable[object], what: str, secret: str) -> BackendError:
    """The error of a measurement that has to fail.

    Raises `ConformanceError` unless it is a `BackendError` in words, and the secret is neither in it, nor in what
    caused it, nor in what was logged meanwhile, in base64 either. An empty secret is none.
    """
    with _logged() as lines:
        try:
            answer = await measuring
        except ConformanceError:
            raise
        except BackendError as error:
            _judge(error, what, secret)
            failed = error
        except Exception as error:
            raise ConformanceError(f"{what}: {error!r} came, which is no BackendError") from error
        else:
            raise ConformanceError(f"{what}: an error was due, and {answer!r:.200} came")
    if _shows(secret, *lines):
        raise ConformanceError(f"{what}: the secret is in the log")
    return failed


def _judge(error: BackendError, what: str, secret: str) -> None:
    must_be_in_words(error, what)
    if _shows(secret, str(error), repr(error), *traceback.format_exception(error)):
        # Without its cause, which may hold it as well.
        raise ConformanceError(f"{what}: the secret is in the error, or in what caused it") from None


def _shows(secret: str, *texts: str) -> bool:
    """Whether the secret is in one of these texts, as it is or as it is commonly written: in base64, in a URL."""
    return bool(secret) and any(redacted(one, {"secret": secret}) != one for one in texts)


@contextmanager
def _logged() -> Generator[list[str]]:
    """The lines that are logged inside, with their exceptions."""
    lines: list[str] = []
    formatter = logging.Formatter()

    class Keeping(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            lines.append(formatter.format(record))

    keeping = Keeping()
    root = logging.getLogger()
    root.addHandler(keeping)
    try:
        yield lines
    finally:
        root.removeHandler(keeping)

"""Calls the caller's test of the preview, and records its result."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import re
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor, Future
from datetime import datetime
from typing import Any

from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.check_gate import CheckGate
from bluegreen.core.python_values import is_boolean, type_name
from bluegreen.core.record import Degraded, Paused, Progressing, Record, has_ended
from bluegreen.core.spec import RevisionId
from bluegreen.ports.functions import signature_of

_NO_LOOP = re.compile("no (running|current) event loop")
type Check = Callable[[RevisionId], bool | Awaitable[bool]]


def require_arguments(check: Callable[..., object], *names: str) -> None:
    """Raise `TypeError` unless `check` can be called with one positional argument for each of `names`."""
    expected = f"check must be a function that takes ({', '.join(names)}) and returns a bool"
    if not callable(check):
        raise TypeError(f"{expected}, got {type(check).__name__}")
    try:
        signature = signature_of(check)
    except ValueError:  # some built-in functions have no signature
        return
    try:
        signature.bind(*names)
    except TypeError as error:
        raise TypeError(f"{expected}: {error}") from None


async def run_check(check: Check, revision: RevisionId) -> tuple[str, Exception | None]:
    """Run the check. Return why it did not pass, or "" if it passed, and the error to show to the caller, if any.

    The reason omits an exception's message, because the reason is stored and the message may contain a secret.
    """
    try:
        result: object = await call_in_thread(check, revision)
    except BaseException as error:  # including `sys.exit()` and `pytest.fail()`
        task = asyncio.current_task()
        if isinstance(error, KeyboardInterrupt | GeneratorExit) or (task is not None and task.cancelling()):
            raise
        why = f"the preview check raised {type(error).__name__}"
        if isinstance(error, Exception):
            return why, error
        wrapped = RuntimeError(f"{why} instead of returning True or False")
        wrapped.__cause__ = error
        return why, wrapped
    if not is_boolean(result):
        why = f"the preview check returned {type_name(result)} instead of True or False"
        return why, TypeError(f"{why}; to use an exit code, return `code == 0`")
    return "" if result else "the preview check failed", None


async def call_in_thread(check: Callable[..., bool | Awaitable[bool]], *arguments: str) -> bool:
    """Call the function and return its result. Only a function that is not async runs in a thread."""
    result: bool | Awaitable[bool]
    if inspect.iscoroutinefunction(check):
        result = check(*arguments)
    else:
        try:
            result = await _in_thread(lambda: check(*arguments))
        except RuntimeError as error:
            if not _NO_LOOP.search(str(error)):
                raise
            result = check(*arguments)  # it creates a task or a future, which it can do only in the event loop
    return await result if isinstance(result, Awaitable) else result


def _in_thread(call: Callable[[], bool | Awaitable[bool]]) -> Awaitable[bool | Awaitable[bool]]:
    context = contextvars.copy_context()

    def run() -> bool | Awaitable[bool]:
        try:
            return context.run(call)
        except StopIteration as error:  # a future cannot carry it
            raise RuntimeError("the check raised StopIteration") from error

    return asyncio.get_running_loop().run_in_executor(_DaemonThreads(), run)


class _DaemonThreads(Executor):
    """Runs each call in a daemon thread. With the default executor, a check that hangs would keep the process alive."""

    def submit[T](self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future = Future[T]()

        def run() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(fn(*args, **kwargs))
                except BaseException as error:
                    future.set_exception(error)

        threading.Thread(target=run, name="bluegreen check", daemon=True).start()
        return future


def is_open(record: Record, revision: RevisionId, attempt: int) -> bool:
    """Return True if this attempt is the current one, and has neither completed nor failed."""
    return (record.current, record.attempt) == (revision, attempt) and not has_ended(record)


def passed(record: Record, revision: RevisionId, by: str, now: datetime, *, promote: bool) -> Record:
    """Return the record with the check gate approved. With `promote`, the manual pause is ended too."""
    if not isinstance(record.phase, Progressing | Paused | Degraded):
        return record
    record = commands.approve(record, revision, f"the check of {by}", now, gate=CheckGate(revision).name)
    return commands.promote(record, revision, by, now) if promote else record


def failed(record: Record, revision: RevisionId, by: str, now: datetime, why: str) -> Record:
    """Return the record with the check gate failed and the attempt aborted, unless an operator has waived its gates."""
    if record.waived():
        return record
    name = CheckGate(revision).name
    gates = tuple(evolve(gate, answer="no", why=why) if gate.gate == name else gate for gate in record.gates)
    return commands.abort(commands.attempt_failed(evolve(record, gates=gates)), revision, by, now, why=why)

"""Calls the caller's test of the preview, and records its result."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import re
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from datetime import datetime
from typing import Any

from attrs import evolve

from bluegreen.client.client import JobClient, Reading, RolloutGone
from bluegreen.client.job.evidence import JobEvidence
from bluegreen.core import commands
from bluegreen.core.check_gate import CheckGate
from bluegreen.core.gates import PROMOTION
from bluegreen.core.python_values import is_boolean, type_name
from bluegreen.core.record import Degraded, Healthy, Paused, Progressing, Promoting, Record, has_ended, is_given_up
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.follow import with_retries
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


class CheckRunner:
    """Runs a job's check when its release waits for it, and saves the result. `error` is what the check raised."""

    def __init__(
        self, check: Check | None, client: JobClient, evidence: JobEvidence, by: str, *, keeps_pause: bool
    ) -> None:
        self.error: Exception | None = None
        self.tasks: dict[int, asyncio.Task[None]] = {}
        """The run of the check in each attempt."""
        self._check = check
        self._client = client
        self._evidence = evidence
        self._by = by
        self._keeps_pause = keeps_pause
        self._promoted = False

    def raise_error(self) -> None:
        """Raise the error with which saving a result has failed, if any."""
        for task in self.tasks.values():
            if task.done() and not task.cancelled() and (error := task.exception()):
                raise error

    def is_awaited(self, reading: Reading) -> bool:
        """Start the check if the release has reached it. Return True if the job must wait for the check's effect."""
        revision = self._evidence.revision
        seen = reading.state.observation if reading.state else None
        record = seen.stored.record if seen else None
        if self._check is None or seen is None or record is None:
            return False
        if revision is None or record.current != revision:
            return False
        phase = record.phase
        task = self.tasks.get(record.attempt)
        if record.waived() or is_given_up(record):
            if task is not None and record.waived():
                task.cancel()
            return False
        gate = phase.gate if isinstance(phase, Paused) else ""
        if task is not None:
            return not task.done() or gate == CheckGate(revision).name or (gate == PROMOTION and self._promoted)
        is_manual = not seen.rollout.strategy.auto_promotion_enabled
        held = gate == CheckGate(revision).name or (gate == PROMOTION and is_manual)
        # If the promotion had begun before this job could hold it, the revision is tested late.
        if held or (isinstance(phase, Promoting | Healthy) and not self._evidence.is_verified):
            self.tasks[record.attempt] = asyncio.create_task(self._run(self._check, revision, record.attempt))
            return True
        return False

    async def _run(self, check: Check, revision: RevisionId, attempt: int) -> None:
        why, self.error = await run_check(check, revision)
        self._evidence.note_check(why)

        def result(record: Record, rollout: Rollout, now: datetime) -> Record:
            if (record.current, record.attempt) != (revision, attempt) or has_ended(record):
                return record
            if why:
                return _failed(record, revision, self._by, now, why)
            self._promoted = not (rollout.strategy.auto_promotion_enabled or self._keeps_pause)
            return _passed(record, revision, self._by, now, promote=self._promoted)

        with suppress(RolloutGone):
            await with_retries(lambda: self._client.change_record(result))


def _passed(record: Record, revision: RevisionId, by: str, now: datetime, *, promote: bool) -> Record:
    """Return the record with the check gate approved. With `promote`, the manual pause is ended too."""
    if not isinstance(record.phase, Progressing | Paused | Degraded):
        return record
    record = commands.approve(record, revision, f"the check of {by}", now, gate=CheckGate(revision).name)
    return commands.promote(record, revision, by, now) if promote else record


def _failed(record: Record, revision: RevisionId, by: str, now: datetime, why: str) -> Record:
    """Return the record with the check gate failed and the attempt aborted, unless an operator has waived its gates."""
    if record.waived():
        return record
    name = CheckGate(revision).name
    gates = tuple(evolve(gate, answer="no", why=why) if gate.gate == name else gate for gate in record.gates)
    return commands.abort(commands.attempt_failed(evolve(record, gates=gates)), revision, by, now, why=why)

"""Runs measurements and hooks as background tasks, each identified by its key."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Mapping
from contextlib import suppress
from functools import partial
from itertools import count
from types import TracebackType
from typing import Any, Self

from attrs import evolve

from bluegreen.core.actions import AwaitHook, CallGate, Cancel, Measure, RunHook, task_label
from bluegreen.core.json_values import encoded, truncated
from bluegreen.core.placeholders import filled, secret_refs, unfilled
from bluegreen.core.python_values import is_boolean, type_name
from bluegreen.core.snapshot import ActionFailure, Key, Outcome
from bluegreen.core.spec import JSON
from bluegreen.core.units import backoff_s
from bluegreen.engine.clock import Clock
from bluegreen.engine.known_secrets import KnownSecrets
from bluegreen.engine.providers import find_provider
from bluegreen.engine.secrets import secrets_of
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import BackendError, PermanentBackendError, error_text, is_permanent, is_unexpected
from bluegreen.io.version import installation_problem
from bluegreen.ports import Backend, Hooks, MetricProvider, NoData, Reading
from bluegreen.ports.abilities import secret_refs_of
from bluegreen.ports.functions import call_function
from bluegreen.ports.hook_secrets import collect_secrets
from bluegreen.ports.incarnation import INCARNATION
from bluegreen.ports.masking import in_result
from bluegreen.ports.measured_release import set_measured_release
from bluegreen.ports.metric_secrets import allow_secrets
from bluegreen.ports.task_obstacles import listen_for_obstacles, report_obstacle
from bluegreen.ports.withheld_text import WITHHOLDS_TEXT

POLL_S = 0.5
"""Seconds between polls of a running hook."""
SECRET_RETRY_S = 2.0
"""Seconds between tries to read the secrets of a resumed hook."""
MIN_RETRY_AFTER_S = 1.0
"""Minimum seconds before a retry, even if the server's Retry-After is shorter."""
CANCEL_TRY_S = 45.0
"""Seconds after which a cancellation that is not confirmed yet is requested again."""
CANCEL_RETRY_MAX_S = 15.0
"""Maximum seconds between tries of a cancellation that fails."""
CANCEL_EXIT_S = 7.0
"""Seconds that an exiting engine waits for cancellations. A command hook needs the engine for its SIGKILL after 5 s."""


class Tasks:
    """The running measurements and hooks, and the results of finished ones that are not saved in the record yet.

    Use it as an async context manager. On exit it cancels the tasks that are still running, and waits for them.
    """

    def __init__(self, backend: Backend, clock: Clock, finished: Callable[[Outcome], None]) -> None:
        self._backend = backend
        self._clock = clock
        self._finished = finished
        self._running: dict[Key, asyncio.Task[None]] = {}
        self._cancelling: dict[Key, asyncio.Task[None]] = {}
        self._outcomes: dict[Key, Outcome] = {}
        self._held: set[Key] = set()
        """The large results that wait for the other revision's measurement. A lone half would be saved in full."""
        self._obstacles: dict[Key, ActionFailure] = {}
        self.on_obstacle: Callable[[], None] = lambda: None
        """Called when the result of `obstacles` has changed."""
        self.incarnation = ""
        """The `Record.incarnation` of the latest decision."""
        self.known_secrets = KnownSecrets(backend.secrets)
        self._group: asyncio.TaskGroup | None = None
        self._secrets_read_by: dict[str, dict[str, str]] = {}
        """The secrets that each provider has read itself. A provider may cache them and leak them in later results."""
        self._unexpected = UnexpectedErrors()

    async def __aenter__(self) -> Self:
        self._group = asyncio.TaskGroup()
        await self._group.__aenter__()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        group = self._group
        self._group = None
        for task in (*self._running.values(), *self._cancelling.values()):
            task.cancel()
        if group is not None:
            await group.__aexit__(None, None, None)  # do not wrap the block's own error in an ExceptionGroup
        self._cancelling.clear()  # a task that was cancelled before its first step has not removed itself

    def spawn(self, work: Coroutine[Any, Any, None], *, name: str) -> asyncio.Task[None]:
        """Run a coroutine in the same task group as the measurements and hooks. The group waits for it on exit."""
        return self._task_group().create_task(work, name=name)

    def running(self) -> frozenset[Key]:
        """Return the keys that identify the running measurements and hooks."""
        return frozenset((*self._running, *self._cancelling, *self._held))

    def outcomes(self) -> tuple[Outcome, ...]:
        """Return the results of finished measurements and hooks that are not saved in the record yet, oldest first."""
        return tuple(outcome for outcome in self._outcomes.values() if outcome.key not in self._held)

    def obstacles(self) -> tuple[ActionFailure, ...]:
        """Return why running measurements and hooks are blocked, such as a Job whose pod cannot start."""
        obstacles = list(self._obstacles.values())
        if problem := installation_problem():
            what = "load code in the outdated supervisor"
            obstacles.append(ActionFailure(what, problem, self._clock.started_at, permanent=True))
        return tuple(obstacles)

    def _note_obstacle(self, key: Key, secrets: Mapping[str, str], reason: str) -> None:
        before = self._obstacles.pop(key, None)
        if reason:
            since = before.since if before else self._clock.now()
            masked = self.known_secrets.masked_text(secrets, reason)
            self._obstacles[key] = ActionFailure(f"run {task_label(key)}", masked, since)
        if self._obstacles.get(key) != before:
            self.on_obstacle()

    def acknowledge(self, outcomes: tuple[Outcome, ...]) -> None:
        """Discard these measurement and hook results, once they are saved in the record or are no longer needed."""
        for outcome in outcomes:
            if self._outcomes.get(outcome.key) is outcome:
                del self._outcomes[outcome.key]

    def start(self, task: Measure | RunHook) -> None:
        """Start a measurement or hook, unless one with the same key is running or has an unsaved result."""
        group = self._task_group()
        if task.key in self.running() or task.key in self._outcomes:
            return
        self._running[task.key] = group.create_task(self._work(task))

    @property
    def is_entered(self) -> bool:
        """Whether measurements and hooks can be started, which shows that this process reconciles the rollout."""
        return self._group is not None

    def require_entered(self) -> None:
        """Raise `RuntimeError` if tasks cannot be started because this context manager has not been entered."""
        self._task_group()

    def _task_group(self) -> asyncio.TaskGroup:
        if self._group is None:
            raise RuntimeError(
                "measurements and hooks can run only inside `async with engine:` or `async with engine.tasks:`"
            )
        return self._group

    async def cancel(self, cancel: Cancel) -> None:
        """Stop the measurement or hook with the key `cancel.key`, and report it as cancelled once it has stopped.

        That can take a pod's whole grace period, so it continues in the background. A hook is stopped even if another
        process started it.
        """
        key = cancel.key
        self._held.discard(key)
        if key in self._cancelling or key in self._outcomes:
            return
        if not self.is_entered:  # a single step has no background
            async with asyncio.timeout(CANCEL_EXIT_S):
                await self._confirm_cancellation(key)
            return
        if task := self._running.get(key):
            task.cancel()
        self._cancelling[key] = self.spawn(self._confirm_cancellation(key), name=f"cancel {task_label(key)}")

    async def finish_cancellations(self) -> None:
        """Wait up to `CANCEL_EXIT_S` for the cancellations in the background. The next engine repeats the rest."""
        if self._cancelling:
            await asyncio.wait(self._cancelling.values(), timeout=CANCEL_EXIT_S)

    async def _confirm_cancellation(self, key: Key) -> None:
        try:
            if task := self._running.pop(key, None):
                await asyncio.wait([task])
            await self._stop_hook(key, {})
        finally:
            self._cancelling.pop(key, None)
            self._obstacles.pop(key, None)
        if key not in self._outcomes:
            now = self._clock.now()
            self._finish(Outcome(key, now, now, error="cancelled", retry=False))

    async def _stop_hook(self, key: Key, secrets: Mapping[str, str]) -> None:
        """Return once the hook has stopped. Every error is retried, because the next hook must not run beside it."""
        if self._backend.hooks is None:
            return
        listen_for_obstacles(partial(self._note_obstacle, key, secrets))
        INCARNATION.set(self.incarnation)
        for tries in count(1):
            try:
                async with asyncio.timeout(CANCEL_TRY_S):
                    await self._backend.hooks.cancel(key)
                return
            except Exception as error:
                self._unexpected.log(
                    f"cancel {task_label(key)}", error, partial(self.known_secrets.masked_text, secrets)
                )
                report_obstacle(f"its cancellation is not confirmed: {error_text(error, CANCEL_TRY_S)}")
            await asyncio.sleep(backoff_s(tries, POLL_S, CANCEL_RETRY_MAX_S))

    def _finish(self, outcome: Outcome) -> None:
        self._outcomes[outcome.key] = outcome
        if other := _other_half(outcome.key):
            self._held.discard(other)
            parts = [outcome.value, outcome.labels]
            if other in self._running and truncated(parts) is not parts:
                self._held.add(outcome.key)
        self._finished(outcome)

    async def _work(self, task: Measure | RunHook) -> None:
        """Run a measurement or hook with its timeout, and report its result with secrets masked."""
        started_at = self._clock.now()
        secrets = dict[str, str]()
        listen_for_obstacles(partial(self._note_obstacle, task.key, secrets))
        outcome: Outcome
        try:
            await self.known_secrets.refresh(task)
            async with asyncio.timeout(task.timeout_s):
                secrets.update(await self._read_secrets(task))
                outcome = await (
                    self._measure(task, secrets) if isinstance(task, Measure) else self._run_hook(task, secrets)
                )
        except Exception as error:
            what = f"{task.key.run} {task.key.metric}".rstrip()
            if WITHHOLDS_TEXT.get() and is_unexpected(error):  # a library's exception may quote the response
                secrets["exception"] = str(error)
            self._unexpected.log(what, error, partial(self.known_secrets.masked_text, secrets))
            message = error_text(error, task.timeout_s)
            retry = not is_permanent(error)
            outcome = Outcome(task.key, started_at, self._clock.now(), error=message, retry=retry)
            if isinstance(error, TimeoutError) and isinstance(task, RunHook):
                await self._stop_hook(task.key, secrets)
                outcome = evolve(outcome, retry=False)  # it may have done part of its work
        finally:
            self._running.pop(task.key, None)
            self._obstacles.pop(task.key, None)
        self._finish(self.known_secrets.masked(task, outcome, secrets))

    async def _read_secrets(self, task: Measure | RunHook) -> dict[str, str]:
        """Read the task's secrets. A hook that an earlier engine may have started waits out a transient error.

        If it reported the error, it would be retried under a new key, and could run twice.
        """
        while True:
            try:
                secrets = await secrets_of(self._backend, task.secrets)
            except Exception as error:
                if is_permanent(error) or not (isinstance(task, RunHook) and task.hook.get("resumed")):
                    raise
                report_obstacle(error_text(error, task.timeout_s))
                await asyncio.sleep(SECRET_RETRY_S)
            else:
                report_obstacle("")
                return secrets

    async def _measure(self, task: Measure, secrets: dict[str, str]) -> Outcome:
        started_at = self._clock.now()
        if isinstance(task, CallGate):
            return Outcome(task.key, started_at, value=await _call_gate(task), finished_at=self._clock.now())
        query = filled(task.query, secrets, task.provider)
        provider = find_provider(self._backend.metrics, task.provider, query)
        if missing := unfilled(query):
            remedy = "this analysis argument takes its value from a field or a secret: check that the source exists"
            raise PermanentBackendError(f"the query was not sent: {{{{{missing}}}}} has no value", remedy=remedy)
        read = self._secrets_read_by.setdefault(task.provider, {})
        named = {*task.secrets.values(), *secret_refs(task.query), *secret_refs_of(provider, task.query)}
        allow_secrets(self._backend.secrets, named, read)
        set_measured_release(task.release)
        try:
            answer = await answer_of(provider, query, task.timeout_s)
        finally:
            secrets |= read
        reading = answer if isinstance(answer, Reading | NoData) else Reading(answer)
        value, labels = _storable(reading)
        if in_result(value, secrets):  # masking would change the value, and could make a false condition true
            message = "the result contains a secret used in the query, so it was discarded without being evaluated"
            raise PermanentBackendError(message, remedy="change the query so that it does not return the secret")
        empty = isinstance(reading, NoData)
        return Outcome(task.key, started_at, self._clock.now(), value, no_data=empty, labels=labels)

    async def _run_hook(self, task: RunHook, secrets: dict[str, str]) -> Outcome:
        hooks = self._backend.hooks
        if hooks is None:
            raise LookupError("this backend does not support hooks")
        collect_secrets(secrets)
        INCARNATION.set(self.incarnation)
        if isinstance(task, AwaitHook):
            return await _result_without_output(hooks, task.key)
        # An image is data: a placeholder in it must not put a secret into a command's arguments.
        hook = {name: value if name == "release" else filled(value, secrets) for name, value in task.hook.items()}
        await hooks.start(task.key, hook)
        try:
            while (ended := await hooks.poll(task.key)) is None:  # noqa: ASYNC110 (polls another process)
                await asyncio.sleep(POLL_S)
        except Exception as error:
            if is_permanent(error):  # the hook fails, and the next one must not run beside it
                await self._stop_hook(task.key, secrets)
            raise
        return evolve(ended, value=encoded(ended.value))


async def _result_without_output(hooks: Hooks, key: Key) -> Outcome:
    """Wait for a hook that is no longer declared. Its output is dropped, because its secrets cannot be masked."""
    while True:
        with suppress(BackendError):  # it may still be at work, so only its gate's deadline ends the wait
            if ended := await hooks.poll(key):
                error = ended.error and "the hook failed; see its own log, because it is no longer in the policy"
                return Outcome(key, ended.started_at, ended.finished_at, error=error, retry=False)
        await asyncio.sleep(POLL_S)


def _storable(reading: Reading | NoData) -> tuple[JSON, JSON]:
    """Return a provider's result and labels as strict JSON. Raises `PermanentBackendError` if that is impossible."""
    try:
        return encoded(reading.result), encoded(reading.labels, any_size=True) if isinstance(reading, Reading) else None
    except ValueError as error:
        remedy = "make the query return only the JSON values that the conditions need"
        raise PermanentBackendError(f"the result cannot be evaluated: {error}", remedy=remedy) from None


def _other_half(key: Key) -> Key | None:
    """Return the key of the other revision's measurement, for a metric that measures both revisions."""
    name, _, side = key.metric.rpartition("/")
    other = {"preview": "active", "active": "preview"}.get(side)
    return evolve(key, metric=f"{name}/{other}") if other else None


async def _call_gate(task: CallGate) -> bool:
    """Call a gate's function. Raises `PermanentBackendError` unless it returns a bool: exit code 1 must not pass."""
    result = await call_function(task.key.run, task.function, task.argument)
    if not is_boolean(result):
        message = f"the function {task.key.run} returned a value of type {type_name(result)}"
        raise PermanentBackendError(message, remedy="return True or False")
    return bool(result)


async def answer_of(provider: MetricProvider, query: Mapping[str, JSON], timeout_s: float) -> JSON | NoData | Reading:
    """Take one measurement. If the server specifies a retry delay, retry after it, as long as the timeout allows."""
    time = asyncio.get_running_loop().time
    until = time() + timeout_s
    while True:
        try:
            return await provider.measure(query)
        except BackendError as error:
            if error.permanent or error.retry_after_s is None:
                raise
            wait_s = max(error.retry_after_s, MIN_RETRY_AFTER_S)
            if time() + wait_s >= until:
                raise
        await asyncio.sleep(wait_s)

"""Runs the actions of a saved decision, and retries failed actions with exponential backoff."""

from __future__ import annotations

import asyncio
from datetime import datetime
from typing import assert_never

from attrs import frozen

from bluegreen.core.actions import (
    PREPARE_LABEL,
    Action,
    CallGate,
    Cancel,
    Ensure,
    Forget,
    Measure,
    Point,
    Prepare,
    Retire,
    RunHook,
    revision_label,
    router_label,
    task_label,
)
from bluegreen.core.snapshot import NOTHING, ActionFailure
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Acted, Acting, Dropped, Failed, Observer
from bluegreen.engine.providers import ProviderMissing, find_provider
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import BackendError, Conflict, error_text, is_permanent, is_unexpected
from bluegreen.ports import Backend, Router

ACTION_MAX_AGE_S = 5.0
"""Seconds after the save within which an action must start. Later actions are dropped."""
ACT_TIMEOUT_S = 10.0
"""Timeout for one action, in seconds. A running action delays the next decision, including an abort."""
PREPARE_TIMEOUT_S = 30.0
"""Timeout for a `Prepare` action, in seconds. It is longer because some routers are slow to prepare."""
TIMER_S = 0.001
"""Minimum wait, in seconds. A timer may fire slightly early, and would otherwise be set again in a busy loop."""
FIRST_RETRY_S = 0.5
LAST_RETRY_S = 15.0


@frozen
class _Backoff:
    failure: ActionFailure
    times: int
    retry_at_s: float


class Actor:
    """Runs the actions of decisions. Failed actions are retried with exponential backoff and listed by `troubles`."""

    def __init__(self, backend: Backend, clock: Clock, tasks: Tasks, emit: Observer) -> None:
        self._backend = backend
        self._clock = clock
        self._tasks = tasks
        self._emit = emit
        self._backoffs: dict[str, _Backoff] = {}
        self._unexpected = UnexpectedErrors()

    def troubles(self) -> tuple[ActionFailure, ...]:
        """Return the actions that failed on their last try."""
        return tuple(backoff.failure for backoff in self._backoffs.values())

    def again_in_s(self) -> float | None:
        """Return the seconds until the next failed action may be retried, or None if none has failed."""
        times = [backoff.retry_at_s for backoff in self._backoffs.values()]
        left_s = min(times) - self._clock.uptime_s() if times else 0.0
        if left_s > 0:  # timers are coarser than clocks: see `TIMER_S`
            left_s = max(left_s, TIMER_S)
        return max(left_s, 0.0) if times else None

    async def carry_out(self, rollout: Rollout, actions: tuple[Action, ...], saved_at_s: float) -> bool:
        """Run the actions of a decision, concurrently if they affect different objects.

        `saved_at_s` is when the decision was saved, in seconds of engine uptime. An action is skipped if the decision
        is too old by the time the action would start.

        Return True if the caller must take a new snapshot, because an action was skipped for that reason or hit a write
        conflict. Failed actions never raise. Call `troubles` to list them.
        """
        groups: dict[str, list[Action]] = {}
        for action in actions:
            groups.setdefault(_target_of(action), []).append(action)
        decided = {action_text(action) for action in actions}
        self._backoffs = {what: backoff for what, backoff in self._backoffs.items() if what in decided}
        if len(groups) == 1:
            return await self._run_in_order(rollout, actions, saved_at_s)
        async with asyncio.TaskGroup() as group:
            running = [group.create_task(self._run_in_order(rollout, tuple(g), saved_at_s)) for g in groups.values()]
        return any(task.result() for task in running)

    async def _run_in_order(self, rollout: Rollout, actions: tuple[Action, ...], saved_at_s: float) -> bool:
        lost = [await self._run_action(rollout, action, saved_at_s) for action in actions]
        return any(lost)

    async def _run_action(self, rollout: Rollout, action: Action, saved_at_s: float) -> bool:
        what = action_text(action)
        backoff = self._backoffs.get(what)
        age_s = self._clock.uptime_s() - saved_at_s
        if age_s > ACTION_MAX_AGE_S:
            self._emit(Dropped(action, age_s, "its decision is too old"))
            return True
        if backoff and self._clock.uptime_s() < backoff.retry_at_s:
            self._emit(Dropped(action, age_s, f"backing off after a failure: {backoff.failure.error}"))
            return False
        self._emit(Acting(action))
        try:
            async with asyncio.timeout(_timeout_s(action)):
                await self._perform(rollout, action)
        except Conflict as conflict:
            self._emit(Failed(what, conflict, 0.0, action))
            return True
        except Exception as error:
            self._back_off(what, action, error, backoff)
            return False
        self._backoffs.pop(what, None)
        self._emit(Acted(action))
        return False

    def _back_off(self, what: str, action: Action, error: Exception, before: _Backoff | None) -> None:
        self._unexpected.log(what, error)
        times = before.times + 1 if before else 1
        hint_s = error.retry_after_s if isinstance(error, BackendError) else None
        wait_s = hint_s if hint_s is not None else min(FIRST_RETRY_S * 2 ** min(times - 1, 10), LAST_RETRY_S)
        since: datetime = before.failure.since if before else self._clock.now()
        message = error_text(error, _timeout_s(action))
        unexpected = is_unexpected(error)
        failure = ActionFailure(what, message, since, permanent=is_permanent(error), unexpected=unexpected)
        self._backoffs[what] = _Backoff(failure, times, self._clock.uptime_s() + wait_s)
        self._emit(Failed(what, error, wait_s, action))

    async def _perform(self, rollout: Rollout, action: Action) -> None:
        workloads = self._backend.workloads
        match action:
            case Ensure(revision, replicas):
                await workloads.ensure(rollout, revision, replicas)
            case Retire(revision, if_version, replicas):
                await workloads.retire(revision, if_version=if_version, replicas=replicas)
            case Forget(revision, if_version):
                await workloads.forget(revision, if_version=if_version)
            case Prepare(layer, targets):
                await self._router(layer).prepare(targets)
            case Point(layer, slot, revision, if_version):
                await self._router(layer).point(slot, revision, if_version=if_version)
            case Measure() | RunHook():
                self._require_provider(action)
                self._tasks.start(action)
            case Cancel():
                await self._tasks.cancel(action)
            case _:
                assert_never(action)

    def _require_provider(self, task: Measure | RunHook) -> None:
        """Raise `BackendError` if this process lacks the provider of a measurement.

        The measurement is then left to a process that has the provider. A failed one would count against the revision.
        """
        if isinstance(task, RunHook | CallGate):
            return
        try:
            find_provider(self._backend.metrics, task.provider, task.query)
        except ProviderMissing as error:
            raise BackendError(f"this process cannot measure, so it waits for one that can: {error}") from None

    def _router(self, name: str) -> Router:
        return next(router for router in self._backend.routers if router.name == name)


def _timeout_s(action: Action) -> float:
    return PREPARE_TIMEOUT_S if isinstance(action, Prepare) else ACT_TIMEOUT_S


def _target_of(action: Action) -> str:
    match action:
        case Prepare() | Point():
            return f"layer {action.layer}"
        case Ensure() | Retire() | Forget():
            return f"revision {action.revision}"
        case Measure() | RunHook() | Cancel():
            return f"run {action.key.run}"
        case _:
            assert_never(action)


def action_text(action: Action) -> str:
    """Describe an action for logs and failure reports, such as `ensure 3 replicas of revision abc`.

    The text omits the concurrency token, so that retries of the same action have the same description.
    """
    match action:
        case Ensure(revision, replicas):
            return f"ensure {replicas} replicas of {revision_label(revision)}"
        case Retire(revision, _, replicas):
            return f"scale {revision_label(revision)} down to {replicas}"
        case Forget(revision):
            return f"forget {revision_label(revision)}"
        case Prepare(layer):
            return f"{PREPARE_LABEL} {layer}"
        case Point(layer, slot, revision):
            target = revision_label(revision) if revision != NOTHING else "nothing"
            return f"point {slot} of {router_label(layer)} at {target}"
        case Measure(key) | RunHook(key) | Cancel(key):
            return f"{type(action).__name__.lower()} {task_label(key)}"
        case _:
            assert_never(action)

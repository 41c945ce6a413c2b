"""Runs the actions of a saved decision, and retries failed actions with exponential backoff."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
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
from bluegreen.core.snapshot import NOTHING, ActionFailure, Slot
from bluegreen.core.spec import Rollout
from bluegreen.core.units import backoff_s
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Acted, Acting, Dropped, Failed, Observer
from bluegreen.engine.observation import call_timeout_s
from bluegreen.engine.providers import ProviderMissing, find_provider
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import BackendError, Conflict, error_text, is_permanent, is_unexpected
from bluegreen.ports import Backend, Router

ACTION_MAX_AGE_S = 5.0
"""Seconds after the reply to the save within which an action must start. Later actions are dropped."""
ACT_TIMEOUT_S = 45.0
"""Timeout for one action, in seconds."""
PREPARE_TIMEOUT_S = 60.0
"""Timeout for a `Prepare` action, in seconds. It is longer because some routers are slow to prepare."""
DETACH_AFTER_S = 2.0
"""Seconds after which a slow action continues in the background, so that it does not delay an abort."""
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
    """Runs the actions of decisions. Failed actions are retried with exponential backoff and listed by `troubles`.

    `wake` is called when an action ends in the background.
    """

    def __init__(self, backend: Backend, clock: Clock, tasks: Tasks, emit: Observer, wake: Callable[[], None]) -> None:
        self.detaches = False
        """Whether slow actions continue in the background. Set it only if further steps follow, and call `close`."""
        self._backend = backend
        self._clock = clock
        self._tasks = tasks
        self._emit = emit
        self._wake = wake
        self._backoffs: dict[str, _Backoff] = {}
        self._unexpected = UnexpectedErrors()
        self._running: dict[str, asyncio.Task[bool]] = {}
        """For each router, revision or run: the task that runs its actions."""
        self._latest: dict[str, Action] = {}
        """For each key of `_running`: the action that started last."""

    def troubles(self) -> tuple[ActionFailure, ...]:
        """Return the actions that failed on their last try."""
        return tuple(backoff.failure for backoff in self._backoffs.values())

    def again_in_s(self) -> float | None:
        """Return the seconds until a failed action may be retried or a slow one checked, or None if there is none."""
        if any(task.done() for task in self._running.values()):
            return 0.0
        times = [backoff.retry_at_s for backoff in self._backoffs.values()]
        if self._running:  # an action that is being retried is not due again
            now_s = self._clock.uptime_s()
            times = [now_s + DETACH_AFTER_S, *(at_s for at_s in times if at_s > now_s)]
        left_s = min(times) - self._clock.uptime_s() if times else 0.0
        if left_s > 0:  # timers are coarser than clocks: see `TIMER_S`
            left_s = max(left_s, TIMER_S)
        return max(left_s, 0.0) if times else None

    async def carry_out(self, rollout: Rollout, actions: tuple[Action, ...], saved_at_s: float) -> bool:
        """Run the actions of a decision, concurrently if they affect different objects.

        `saved_at_s` is when the save returned, in seconds of engine uptime. An action is skipped if the decision is too
        old by the time the action would start, or if an earlier action on its object is still running.

        Return True if the caller must take a new snapshot, because a decision was too old or an action hit a write
        conflict. Failed actions never raise. Call `troubles` to list them.
        """
        groups: dict[str, list[Action]] = {}
        for action in actions:
            groups.setdefault(_target_of(action), []).append(action)
        decided = {action_text(action) for action in actions}
        self._backoffs = {what: backoff for what, backoff in self._backoffs.items() if what in decided}
        if self.detaches:
            return await self._run_or_detach(rollout, groups, saved_at_s)
        if len(groups) == 1:
            return await self._run_in_order(rollout, actions, saved_at_s)
        async with asyncio.TaskGroup() as group:
            running = [group.create_task(self._run_in_order(rollout, tuple(g), saved_at_s)) for g in groups.values()]
        return any(task.result() for task in running)

    def collect(self) -> None:
        """Forget the actions that have ended in the background. Call it before observing, which shows their effect."""
        for target in [target for target, task in self._running.items() if task.done()]:
            self._pop(target)

    async def finish(self) -> None:
        """Wait for the actions in the background."""
        if self._running:
            await asyncio.wait(self._running.values())

    async def close(self) -> None:
        """Cancel the actions in the background, and wait until they have ended."""
        for task in self._running.values():
            task.cancel()
        await self.finish()
        self.collect()

    async def _run_or_detach(self, rollout: Rollout, groups: dict[str, list[Action]], saved_at_s: float) -> bool:
        started: dict[str, asyncio.Task[bool]] = {}
        for target, actions in groups.items():
            if (earlier := self._running.get(target)) and self._overrides(actions[0], self._latest.get(target)):
                earlier.cancel()
                await asyncio.wait([earlier])
                self._pop(target)
            if target not in self._running:
                work = self._run_in_order(rollout, tuple(actions), saved_at_s)
                started[target] = self._running[target] = asyncio.create_task(work, name=f"actions on {target}")
        if started:
            await asyncio.wait(started.values(), timeout=DETACH_AFTER_S)
        lost = [self._pop(target) for target, task in started.items() if task.done()]
        for task in started.values():
            if not task.done():
                task.add_done_callback(lambda _: self._wake())
        return any(lost)

    def _overrides(self, action: Action, running: Action | None) -> bool:
        """Return True if `action` replaces the slow action on its object, instead of waiting for it.

        A switch of live traffic replaces any other action, and a scale-up replaces a scale-down. A rollback needs both.
        """
        what = action_text(action)
        is_due = what not in self._backoffs or self._backoffs[what].retry_at_s <= self._clock.uptime_s()
        if not is_due or (running is not None and action_text(running) == what):
            return False
        if isinstance(action, Ensure):
            return isinstance(running, Retire | Forget)
        return isinstance(action, Point) and action.slot is Slot.ACTIVE

    def _pop(self, target: str) -> bool:
        """Remove a task that has ended, and return its result."""
        self._latest.pop(target, None)
        task = self._running.pop(target)
        return not task.cancelled() and task.result()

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
        if self.detaches:
            self._latest[_target_of(action)] = action
        try:
            async with asyncio.timeout(self._timeout_s(action)):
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
        self._tasks.known_secrets.mask_error(error)
        self._unexpected.log(what, error)
        times = before.times + 1 if before else 1
        hint_s = error.retry_after_s if isinstance(error, BackendError) else None
        wait_s = hint_s if hint_s is not None else backoff_s(times, FIRST_RETRY_S, LAST_RETRY_S)
        since: datetime = before.failure.since if before else self._clock.now()
        message = error_text(error, self._timeout_s(action))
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

    def _timeout_s(self, action: Action) -> float:
        adapter: object = self._backend.workloads
        if isinstance(action, Prepare | Point):
            adapter = next((router for router in self._backend.routers if router.name == action.layer), None)
        return call_timeout_s(adapter, PREPARE_TIMEOUT_S if isinstance(action, Prepare) else ACT_TIMEOUT_S)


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

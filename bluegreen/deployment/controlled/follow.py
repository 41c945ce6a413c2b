"""Follows a release that a controller runs, from the status of its Rollout object alone."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from bluegreen.controller.status.conditions import INVALID_SPEC
from bluegreen.controller.status.parser import conditions_in, status_in
from bluegreen.core import stored_text
from bluegreen.core.record import RECOVERING, Degraded, Healthy, Paused, Promoting, Reason, Record
from bluegreen.core.retirement import has_pending_hooks, is_hook_running, scheduled
from bluegreen.core.spec import HookPoint
from bluegreen.deployment import hand_over
from bluegreen.deployment.controlled.receipt import Receipt
from bluegreen.deployment.controlled.rollout_object import NotManaged, RolloutObject
from bluegreen.deployment.progress import ProgressOutput
from bluegreen.deployment.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.engine.job.end_condition import NOT_DONE, Ending, Goal, Until
from bluegreen.engine.job.exit_code import Exit
from bluegreen.engine.job.job import with_retries
from bluegreen.engine.job.signals import StopSignal
from bluegreen.errors import BluegreenError

NOTICE_S: Final = 5.0
"""Seconds after which a command reports that no controller has recorded its request."""


class Follower:
    """Waits for the controller of one Rollout object, and prints its progress. `last` is the latest version read."""

    def __init__(self, handle: RolloutHandle, last: RolloutObject, progress: ProgressOutput, stop: StopSignal) -> None:
        self.last = last
        self._handle = handle
        self._progress = progress
        self._stop = stop
        self._shown: list[str] = []

    async def until_recorded(self, receipt: Receipt) -> Ending | None:
        """Wait until the controller has recorded a command. Return how the command ends if that does not happen.

        Raises `IllegalCommand` if the controller ignored the command.
        """
        clock = asyncio.get_running_loop().time
        began_s = clock()
        has_warned = False
        while (confirmation := await with_retries(partial(receipt.confirmation, self.last))) is None:
            notice = receipt.delay_notice(self.last)
            if self._stop.received or clock() > began_s + hand_over.ANSWER_S:
                return Ending(self._stop.received or Exit.TIMED_OUT, notice)
            if not has_warned and clock() > began_s + NOTICE_S:
                has_warned = True
                self._progress.echo(f"Waiting. {notice}")
            if ending := await self._read_again():
                return ending
        if confirmation:
            self._progress.echo(confirmation)
        return None

    async def until_goal(self, goal: Goal, *, quiet: bool = False) -> Ending:
        """Wait until the release reaches `goal`, or the command is stopped. With `quiet`, print nothing."""
        clock = asyncio.get_running_loop().time
        seen_s = clock()
        while True:
            lines = [] if quiet else status_lines(self.last)
            for line in lines:
                if line not in self._shown:
                    self._progress.echo(line)
            self._shown = lines
            ending = ending_of(goal, self.last)
            if ending.code is not None and not (ending.code is Exit.OK and await self._awaits_hooks(goal)):
                return ending
            if self._stop.received:
                has_failed = isinstance(self.last.record.phase, Degraded) and self._stop.received is Exit.TIMED_OUT
                return Ending(Exit.DEGRADED if has_failed else self._stop.received, "The controller continues.")
            seen_s = clock() if self.last.status.seen or goal.rollback or is_hook_running(self.last.record) else seen_s
            if clock() > seen_s + hand_over.ANSWER_S:
                return Ending(Exit.TIMED_OUT, f"No controller has observed Rollout {self._handle.name}. Start it.")
            if deleted := await self._read_again():
                return deleted

    async def _awaits_hooks(self, goal: Goal) -> bool:
        """Return True if `goal` includes an `afterRetirement` hook that is running, or will run."""
        record = self.last.record
        if goal.until is not Until.RETIRED or goal.rollback or not scheduled(record):
            return False
        if any(old.delay_s is None for old in record.retained):  # that revision is never scaled down
            return False
        try:
            return has_pending_hooks(await self._handle.declared(), record)
        except BluegreenError:  # for example, the user may not read the policy
            return is_hook_running(record)

    async def _read_again(self) -> Ending | None:
        """Sleep, and update `last` unless the command is stopped. Return an ending if there is nothing to follow."""
        if await self._stop.sleep(hand_over.FOLLOW_S):
            return None
        reading = asyncio.create_task(with_retries(partial(RolloutObject.read, self._handle)))
        try:
            await self._stop.or_(reading)
            self.last = reading.result() if reading.done() else self.last
        except (NoSuchRollout, NotManaged) as error:
            return Ending(Exit.DEGRADED, str(error))
        finally:
            reading.cancel()
        return None


def status_lines(current: RolloutObject) -> list[str]:
    """Return the rollout's name, phase and message, completed from the record.

    The status message of a pause does not say what it waits for. That of an invalid spec replaces the message of an
    abort or a failure, which says where the traffic is.
    """
    status = current.status
    phase = current.record.phase
    name = current.body["metadata"]["name"]
    if isinstance(phase, Paused | Promoting) and phase.reason and status.phase != Degraded.__name__:
        return [hand_over.paused_line(name, phase)]
    lines = [": ".join(filter(None, (name, status.phase, status.message)))]
    if isinstance(phase, Degraded) and status.message.startswith(INVALID_SPEC):
        lines.append(f"{name}: Degraded ({phase.reason}): {phase.message or phase.why}")
    return lines


def ending_of(goal: Goal, current: RolloutObject) -> Ending:
    """Decide whether a command that waits for `goal` can exit, by the rules in `engine.job.end_condition`."""
    record = current.record
    status = current.status
    if goal.rollback:
        return _rollback_ending(goal, current)
    if status.message.startswith(INVALID_SPEC) and status.seen:
        return Ending(Exit.DEGRADED)
    if record.request or not status.seen:
        return NOT_DONE
    code = _code_of_phase(goal.until, current)
    if code is not None and goal.revision not in (None, record.current):
        return Ending(Exit.DEGRADED, f"Revision {goal.revision} was superseded by revision {record.current}.")
    if code is Exit.OK and goal.until is Until.RETIRED and _is_retiring(current):
        return NOT_DONE
    return Ending(code)


def _code_of_phase(until: Until, current: RolloutObject) -> Exit | None:
    record = current.record
    phase = record.phase
    if isinstance(phase, Degraded):
        rolls_back = record.stable is not None and phase.reason not in RECOVERING | {Reason.FROZEN}
        return None if (rolls_back and not _is_rolled_back(phase)) or _runs_abort_hooks(record) else Exit.DEGRADED
    if current.status.phase == Healthy.__name__:
        return Exit.OK
    if record.stable is not None and not _is_available(current):
        return None
    if isinstance(phase, Healthy):  # with `spec.paused`, or during a restart
        return Exit.OK if current.status.active == record.current else None
    if record.asked or not isinstance(phase, Paused | Promoting) or phase.reason is None:
        return None
    if until is Until.PAUSED or (until is Until.PROMOTED and isinstance(phase, Promoting)):
        return Exit.OK
    return Exit.PAUSED if phase.until is None else None


def _rollback_ending(goal: Goal, current: RolloutObject) -> Ending:
    record = current.record
    is_live = current.status.active == goal.revision
    if record.current != goal.revision:
        return NOT_DONE if is_live else Ending(Exit.OK)
    if record.request or not isinstance(record.phase, Degraded):
        return Ending(Exit.DEGRADED, f"Revision {goal.revision} is being released, and is not being rolled back.")
    if _runs_abort_hooks(record):
        return NOT_DONE
    if record.stable is None and is_live:
        return Ending(Exit.DEGRADED, f"There is no stable revision, so revision {goal.revision} keeps the traffic.")
    is_done = record.stable is None or (_is_rolled_back(record.phase) and _is_available(current))
    return Ending(Exit.OK) if is_done else NOT_DONE


def _is_rolled_back(phase: Degraded) -> bool:
    """Return True if every router is on the stable revision. The status fields describe only one router."""
    return stored_text.ALL_TRAFFIC_ON in phase.message.removeprefix(phase.why)


def _runs_abort_hooks(record: Record) -> bool:
    return any(key.run.startswith(f"{HookPoint.ON_ABORT}/") for key in record.asked)


def _is_available(current: RolloutObject) -> bool:
    return any((item["type"], item.get("status")) == ("Available", "True") for item in conditions_in(current.body))


def _is_retiring(current: RolloutObject) -> bool:
    """Return True if an old revision of a finished release still has replicas, and is due to be scaled down."""
    status = status_in(current.body)
    has_old_replicas = status.get("replicas", 0) > status.get("updatedReplicas", 0)
    return bool(has_old_replicas) and any(old.delay_s is not None for old in current.record.retained)

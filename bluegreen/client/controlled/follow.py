"""Follows a release that a controller runs, from the status of its Rollout object alone."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC
from bluegreen.client import hand_over
from bluegreen.client.controlled.receipt import Receipt
from bluegreen.client.controlled.rollout_object import NotManaged, RolloutObject
from bluegreen.client.job.job import with_retries
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import (
    NOT_DONE,
    UNFINISHED_ROLLBACK,
    Ending,
    Goal,
    Until,
    called_off_notice,
    exit_code_of,
    restored_ending,
    runs_abort_hooks,
    superseded_ending,
)
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.core.exit_code import Exit
from bluegreen.core.hook_runs import waits_for_hooks
from bluegreen.core.record import (
    Degraded,
    Healthy,
    Paused,
    PauseReason,
    Promoting,
    Record,
    Rollback,
    WaiverKind,
    active_routes,
    is_called_off,
    is_undo_target,
    waits_aborted,
    waiver_kind,
)
from bluegreen.core.retirement import has_pending_hooks, is_hook_running, scheduled
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import FAILED, Serving, Standing, standing_of, unconfirmed_probes
from bluegreen.engine.follow import Countdown, PolledSource, follow
from bluegreen.errors import BluegreenError
from bluegreen.views.text import PAUSED_NOTICE, with_request, without_advice

NOTICE_S: Final = 5.0
"""Seconds after which a command reports that no controller has recorded its request."""
_UNANSWERED: Final = "No controller has acted on the latest change, so this phase is out of date. Check that one runs."


async def until_recorded(
    handle: RolloutHandle, first: RolloutObject, receipt: Receipt, progress: ProgressOutput, stop: StopSignal
) -> tuple[Ending, RolloutObject]:
    """Wait until the controller has recorded a command. Return the ending of that wait, and the last version read.

    The code is 0 if the command was recorded. Raises `IllegalCommand` if the controller ignored the command.
    """
    answer = Countdown(hand_over.ANSWER_S)
    notice: Countdown | None = Countdown(NOTICE_S)

    async def judge(current: RolloutObject) -> Ending | None:
        nonlocal notice
        if (confirmation := await with_retries(partial(receipt.confirmation, current))) is not None:
            return Ending(Exit.OK, confirmation)
        if answer.is_over:
            return Ending(stop.received or Exit.TIMED_OUT, receipt.delay_notice(current))
        if notice and notice.is_over:
            notice = None
            progress.echo(f"Waiting. {receipt.delay_notice(current)}")
        return None

    ending, last = await _follow_object(handle, first, judge, stop)
    return ending or Ending(stop.received, receipt.delay_notice(last)), last


async def until_goal(
    handle: RolloutHandle, first: RolloutObject, goal: Goal, progress: ProgressOutput | None, stop: StopSignal
) -> tuple[Ending, RolloutObject]:
    """Wait until the release reaches `goal`, or the command is stopped. Return the ending and the last version read."""
    answer = Countdown(hand_over.ANSWER_S)
    shown: list[str] = []

    def is_answered(current: RolloutObject) -> bool:
        return current.is_up_to_date or goal.rollback or waits_for_hooks(current.record)

    async def judge(current: RolloutObject) -> Ending | None:
        lines = status_lines(current)
        for line in lines:
            if progress is not None and line not in shown:
                progress.echo(line)
        shown[:] = lines
        ending = ending_of(goal, current)
        if ending.code is Exit.OK and await _awaits_policy(handle, goal, current.record):
            ending = NOT_DONE
        if ending.code is not None:
            return ending
        if is_answered(current):
            answer.restart()
        if answer.is_over:
            return Ending(Exit.TIMED_OUT, f"No controller has observed Rollout {handle.name}. Start it.")
        return None

    ending, last = await _follow_object(handle, first, judge, stop)
    has_failed = isinstance(last.record.phase, Degraded) and (goal.rollback or last.is_template_recorded)
    outlook = "The controller continues." if is_answered(last) else _UNANSWERED
    if ending or stop.received is not Exit.TIMED_OUT:
        return ending or Ending(stop.received, outlook), last
    cause = UNFINISHED_ROLLBACK if goal.rollback else "timed out"
    return Ending(Exit.DEGRADED if has_failed else Exit.TIMED_OUT, f"The command {cause}. {outlook}"), last


async def until_hooks_end(
    handle: RolloutHandle, revision: RevisionId | None, progress: ProgressOutput, stop: StopSignal
) -> tuple[Exit | None, Record | None]:
    """Wait for the revision's `afterRetirement` hooks. Return the wait's exit code and the record, if it has any."""
    with suppress(NotManaged):  # Argo's controller runs no hooks
        if scheduled((first := await RolloutObject.read(handle)).record):
            ending, current = await until_goal(handle, first, Goal(Until.RETIRED, revision), progress, stop)
            if ending.reason:
                progress.echo(ending.reason)
            return ending.code, current.record
    return None, None


async def _follow_object(
    handle: RolloutHandle,
    first: RolloutObject,
    judge: Callable[[RolloutObject], Awaitable[Ending | None]],
    stop: StopSignal,
) -> tuple[Ending | None, RolloutObject]:
    source = PolledSource(partial(with_retries, partial(RolloutObject.read, handle, may_be_new=first.is_new)), first)
    try:
        ending = await follow(source, judge, stop)
    except (NoSuchRollout, NotManaged) as error:
        ending = Ending(Exit.DEGRADED, str(error))
    return ending, source.last or first


async def _awaits_policy(handle: RolloutHandle, goal: Goal, record: Record) -> bool:
    """Return True if `goal` includes an unfinished step that only the policy shows."""
    if goal.rollback:
        return await _awaits_probes(handle, record)
    return goal.until is Until.RETIRED and await _awaits_hooks(handle, record)


async def _awaits_probes(handle: RolloutHandle, record: Record) -> bool:
    """Return True if a declared probe has yet to confirm a rollback."""
    if record.findings.rollback is not Rollback.DONE:
        return False
    try:
        return bool(unconfirmed_probes(await handle.declared(), record))
    except BluegreenError:  # without the policy, any router may have a probe
        return any(route.off_since for route in active_routes(record))


async def _awaits_hooks(handle: RolloutHandle, record: Record) -> bool:
    """Return True if an `afterRetirement` hook is running, or will run."""
    if not scheduled(record):
        return False
    if any(old.delay_s is None for old in record.retained):  # that revision is never scaled down
        return False
    try:
        return has_pending_hooks(await handle.declared(), record)
    except BluegreenError:  # for example, the user may not read the policy
        return is_hook_running(record)


def status_lines(current: RolloutObject) -> list[str]:
    """Return the rollout's name, phase and message, completed from the record.

    The status message of a pause does not say what it waits for. That of an invalid spec replaces the message of an
    abort or a failure, which says where the traffic is.
    """
    status = current.status
    phase = current.record.phase
    name = current.body["metadata"]["name"]
    if isinstance(phase, Paused | Promoting) and phase.reason and status.phase != Degraded.__name__:
        # This condition adds the warnings that the controller has observed, which the record does not store.
        detail = next((item.get("message", "") for item in status.conditions if item["type"] == "Progressing"), "")
        message = detail if detail.startswith(phase.message) else phase.message
        lines = [hand_over.paused_line(name, evolve(phase, message=message))]
        if current.is_paused and phase.reason is not PauseReason.SPEC:
            lines.append(PAUSED_NOTICE)
    else:
        lines = [": ".join(filter(None, (name, status.phase, status.message)))]
    if isinstance(phase, Degraded) and status.reason == INVALID_SPEC:
        lines.append(f"{name}: Degraded ({phase.reason}): {phase.message or phase.why}")
    elif status.reason == INVALID_SPEC and waiver_kind(current.record) is WaiverKind.PROMOTE_FULL:
        release = f"the release of revision {phase.revision} is {type(phase).__name__}"
        lines.append(f"{name}: promote --full does not wait for a valid spec, and {release}")
    lines[-1] = with_request(lines[-1], current.record)
    return lines if current.is_template_recorded else [without_advice(line) for line in lines]


def ending_of(goal: Goal, current: RolloutObject) -> Ending:
    """Decide whether a command that waits for `goal` can exit, by the rules in `engine.job.end_condition`."""
    record = current.record
    status = current.status
    if goal.rollback:
        return _rollback_ending(goal, current)
    if status.reason == INVALID_SPEC and status.seen:
        return Ending(Exit.DEGRADED)
    is_undoing = is_undo_target(record, goal.revision) and goal.revision != record.current
    if record.request or is_undoing or not current.is_up_to_date:
        return NOT_DONE
    has_failed = standing_of(record) in FAILED
    if has_failed and runs_abort_hooks(record):
        return NOT_DONE
    is_down = record.stable is not None and status.phase != Healthy.__name__ and not status.is_available
    if is_down and not has_failed:  # the command must not report success while the live revision lacks replicas
        return NOT_DONE
    if restored := restored_ending(goal, record, hand_over.confirmed_live(status)):
        return restored
    code = exit_code_of(goal.until, record, _serving(current))
    if code is not None and goal.revision not in (None, record.current):
        return superseded_ending(goal, record, None if is_down else _serving(current).live)
    if code is Exit.OK and goal.until is Until.RETIRED and _is_retiring(current):
        return NOT_DONE
    return Ending(code)


def _serving(current: RolloutObject) -> Serving:
    """Return what the object shows about live traffic. Its status fields describe one router, and its record all."""
    record = current.record
    match record.phase:
        case Healthy():
            return Serving(current.status.active)
        case Degraded():
            return Serving(record.stable if record.findings.rollback is Rollback.DONE else None)
        case phase:
            has_moved = isinstance(phase, Promoting) and phase.reason is not None
            # The controller reports an unfinished release as Healthy only if it has no replicas to wait for.
            is_scaled_to_zero = current.status.phase == Healthy.__name__
            return Serving(record.current if has_moved else None, is_scaled_to_zero)


def _rollback_ending(goal: Goal, current: RolloutObject) -> Ending:
    record = current.record
    if waits_aborted(record, goal.revision):
        return Ending(Exit.OK, called_off_notice(record))
    is_live = current.status.active == goal.revision
    if record.current != goal.revision and not is_called_off(record):
        return NOT_DONE if is_live else _superseded_abort_ending(current)
    standing = standing_of(record, _serving(current))
    if standing not in FAILED:
        return Ending(Exit.DEGRADED, f"Revision {goal.revision} is being released, and is not being rolled back.")
    if runs_abort_hooks(record):
        return NOT_DONE
    if record.stable is None and is_live:
        return Ending(Exit.DEGRADED, f"There is no stable revision, so revision {goal.revision} keeps the traffic.")
    is_done = record.stable is None or (standing is Standing.ROLLED_BACK and current.status.is_available)
    return Ending(Exit.OK, called_off_notice(record)) if is_done else NOT_DONE


def _superseded_abort_ending(current: RolloutObject) -> Ending:
    """Return the ending of an abort whose revision has lost its traffic, when another attempt has started already."""
    record = current.record
    if record.is_return:
        return Ending(Exit.OK)
    newer = f"The abort did not stop the release of the declared revision {record.current}"
    if current.status.active == record.current:
        return Ending(Exit.DEGRADED, f"{newer}, which has the live traffic now. Use undo to roll back.")
    return Ending(Exit.OK, f"{newer}, which continues. Use undo to stop it.")


def _is_retiring(current: RolloutObject) -> bool:
    """Return True if an old revision of a finished release still has replicas, and is due to be scaled down."""
    return current.status.has_old_replicas and any(old.delay_s is not None for old in current.record.retained)

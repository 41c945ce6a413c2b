"""Prints the closing lines of a command: the rollout's state, what is still running, and the command to type next."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Iterator
from contextlib import suppress

from attrs import evolve

from bluegreen.cli.lookup import copy_notice
from bluegreen.cli.options import LOCAL, CommonOptions
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.retirement_notices import hook_notices
from bluegreen.client.state import RolloutState
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_end import GateEnd, operator_end
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, APPROVAL_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.hook_runs import due_abort_gates
from bluegreen.core.python_gates import MissingGate
from bluegreen.core.record import RECOVERING, Degraded, Paused, PauseReason, Reason, Record, WaiverKind
from bluegreen.core.verdict import Ending
from bluegreen.errors import BluegreenError, driver_words
from bluegreen.ports import Stored
from bluegreen.views.rollout import (
    RevisionView,
    RolloutView,
    is_deleted,
    lost_notice,
    outage,
    summary,
    unstarted_notice,
)
from bluegreen.views.text import PENDING_PROMOTION, format_duration, format_time, serve_command

READ_S = 3.0
"""The time limit, in seconds, for reading the record after the command has its result."""
_STOPPED_EARLY = (Exit.INTERRUPTED, Exit.TERMINATED, Exit.TIMED_OUT)


async def print_next_steps(
    common: CommonOptions, handle: RolloutHandle, screen: Screen, ending: Ending, *, has_dependents: bool = False
) -> None:
    """Print a summary of the rollout and the command that continues from its current state.

    `has_dependents` is True if the command was to release other rollouts after this one. No supervisor does that.
    """
    if ending.is_deleted:
        screen.echo(ending.reason)
        return
    view = screen.last
    driver = await handle.driver()
    serve = serve_command(handle.name, common.flags)
    advice = f"The supervisor ({driver_words(driver)}) is still running." if driver else f"To continue: {serve}"
    advice = "To continue: run this command again" if has_dependents else advice
    if view is None:
        screen.echo(f"{handle.name}: the command ended before it could read the status")
        if ending.code in _STOPPED_EARLY:
            _print_stopped(screen, ending, advice)
        return
    view = evolve(view, driver=driver)  # this command is no longer the supervisor
    _print_skipped(screen, view)
    screen.echo(summary(view, with_log=False))  # The progress output has already shown the log.
    match ending.code:
        case Exit.PAUSED | Exit.OK if view.waits_for_operator or view.gate == WINDOW_GATE:
            print_how_to_continue(common, screen, handle.name, view)
        case code if code in _STOPPED_EARLY:
            if gate := await _missing_abort_gate(handle, view):
                approve = f"bluegreen approve {shlex.quote(handle.name)} --gate {shlex.quote(gate)}{common.flags}"
                advice = f"To continue, stop any serve and run the program that has gate {gate}, or: {approve}"
            _print_stopped(screen, ending, advice)
            if view.gate == WINDOW_GATE:
                print_how_to_continue(common, screen, handle.name, view)
        case _:
            for notice in _scale_down_notices(view, serve, is_local=common.backend == LOCAL):
                screen.echo(notice)
            if ending.code is Exit.DEGRADED:
                _print_how_to_retry(common, screen, handle.name, view, ending)
    await _print_hook_notices(common, handle, screen, view, driver)


def print_status(
    common: CommonOptions, screen: Screen, handle: RolloutHandle, state: RolloutState | None, ending: Ending
) -> None:
    """Print the result of `status`, which has shown no progress."""
    if state is None or ending.is_deleted:
        screen.echo(ending.reason)
        return
    view = screen.last = state.view(decided=ending.code in (Exit.OK, Exit.DEGRADED, Exit.PAUSED))
    if screen.output is OutputFormat.TEXT:
        screen.summary(view)
    if ending.code is Exit.PAUSED or view.gate == WINDOW_GATE:
        print_how_to_continue(common, screen, handle.name, view)
    if record := state.observation.stored.record:
        for notice in hook_notices(common, handle.name, state.observation.rollout, record, state.driver):
            screen.echo(notice)
    if state.driver is None and (ending.code is Exit.TIMED_OUT or outage(view)):
        serve = serve_command(handle.name, common.flags)
        cause = lost_notice(view) or "No supervisor process is running, so the rollout cannot make progress"
        screen.echo(copy_notice(common, handle) or f"{cause}. Start one with {serve}")


async def _print_hook_notices(
    common: CommonOptions, handle: RolloutHandle, screen: Screen, view: RolloutView, driver: int | str | None
) -> None:
    if not view.message or view.current != view.stable:  # a hook that is due or has failed is named in the message
        return
    stored = await _stored(handle)
    if stored and stored.rollout and stored.record:
        for notice in hook_notices(common, handle.name, stored.rollout, stored.record, driver):
            screen.echo(notice)


async def _missing_abort_gate(handle: RolloutHandle, view: RolloutView) -> str:
    """Return the on-abort gate that delays the next attempt, and whose code `serve` would lack too, or ""."""
    stored = await _stored(handle) if view.phase == Degraded.__name__ else None
    if not (stored and stored.rollout and stored.record):
        return ""
    awaited = due_abort_gates(stored.record) if stored.record.queued or stored.record.request else []
    return next((gate for gate in awaited if MissingGate(gate) in stored.rollout.gates), "")


async def _stored(handle: RolloutHandle) -> Stored | None:
    with suppress(BluegreenError, TimeoutError):  # the result of the release is already known
        async with asyncio.timeout(READ_S):
            return await handle.stored()
    return None


def _print_skipped(screen: Screen, view: RolloutView) -> None:
    if view.waived not in ("", WaiverKind.FIRST_DEPLOYMENT) and screen.attempt not in (None, view.attempt):
        why = view.waived.partition("; ")[0]  # The rest repeats that the gates are skipped.
        exception = ", except the window," if view.gate == WINDOW_GATE else ""
        skipped = "Gates" if view.waived == WaiverKind.PROMOTE_FULL else "Gates and hooks"
        screen.echo(f"{skipped}{exception} are skipped for {view.describe(view.current or '')}: {why}")


def _print_stopped(screen: Screen, ending: Ending, advice: str) -> None:
    result = "Timed out" if ending.code is Exit.TIMED_OUT else "Stopped"
    result += f" ({ending.reason})" if ending.reason else ""
    screen.echo(f"{result}. Replicas keep running. {advice}")


def _scale_down_notices(view: RolloutView, serve: str, *, is_local: bool) -> Iterator[str]:
    """Name the old revisions that still need a supervisor. On one machine, it also stops the processes."""
    advice = f"To scale it down on time: {serve}"
    if view.driver:
        advice = f"The supervisor ({driver_words(view.driver)}) will scale this revision down."
    for revision in view.revisions:
        name = view.describe(revision.id)
        if (duration := _remaining_time(revision, view)) is not None:
            kind = "Aborted" if revision.id == view.current else "Old"
            yield f"{kind} {name} keeps running{duration}. {advice}"
        elif not revision.replicas and (revision.available or revision.reasons) and is_local and not view.driver:
            yield f"The replicas of {name} may still be running. To stop them: {serve}"


def _remaining_time(revision: RevisionView, view: RolloutView) -> str | None:
    """Return a phrase for how long an old revision keeps running, or None if it is not waiting to be scaled down."""
    if revision.delay_s is None or revision.live_on or not revision.replicas:
        return None
    if revision.retires_at is not None and revision.retires_at > view.at:
        return f" until {format_time(revision.retires_at, view.at)}"
    if any(layer.busy(revision.id) for layer in view.layers):
        return " because it has open connections"
    if revision.retires_at:
        return ""
    if not revision.delay_s:
        return " until traffic has settled"
    return f" for {format_duration(revision.delay_s)}{' after the outage' if outage(view) else ''}"


def _print_how_to_retry(common: CommonOptions, screen: Screen, name: str, view: RolloutView, ending: Ending) -> None:
    if ending.reason:
        screen.echo(f"The command could not complete: {view.numbered(ending.reason)}")
    elif view.phase == Degraded.__name__ and view.reason != Reason.FROZEN:
        if view.reason in RECOVERING and not view.driver:
            serve = serve_command(name, common.flags)
            screen.echo(f"The release continues automatically only under a supervisor: {serve}")
        screen.echo(failure_hints(common, name, view))


def failure_hints(common: CommonOptions, name: str, state: Record | RolloutView) -> str:
    """Return the lines with the commands that end the Degraded phase of a failed release."""
    name = shlex.quote(name)
    retry = f"To retry: bluegreen retry {name} --revision {state.current}{common.flags}"
    is_stable_deleted = isinstance(state, RolloutView) and is_deleted(state, state.stable)  # `undo` would refuse
    if state.is_return or state.stable in (None, state.current) or is_stable_deleted:
        return retry
    return f"To declare the stable revision again: bluegreen undo {name}{common.flags}\n{retry}"


def print_how_to_continue(common: CommonOptions, screen: Screen, name: str, view: RolloutView) -> None:
    """Print the command that continues a paused rollout. Also print how to measure again or abort, if applicable."""
    if unstarted_notice(view):  # the pause belongs to a release that is about to be replaced
        return
    pause = (str(view.current), view.phase, view.reason, view.gate)
    is_abort_safe = not view.is_return and not is_stable_down(view)
    for hint in continuation_hints(
        common, name, *pause, is_paused=view.paused, is_supervised=bool(view.driver), is_abort_safe=is_abort_safe
    ):
        screen.echo(hint)


def is_stable_down(view: RolloutView) -> bool:
    """Return True if the rollout is down, and no router has been switched to the current revision."""
    return bool(outage(view)) and all(layer.active != view.current for layer in view.layers)


def continuation_hints(
    common: CommonOptions,
    name: str,
    current: str,
    phase: str,
    reason: str,
    gate: str,
    *,
    is_paused: bool,
    is_supervised: bool,
    is_abort_safe: bool,
) -> Iterator[str]:
    """Yield the lines of `print_how_to_continue`, for a pause with this `reason` at this `gate`.

    `is_paused` is `spec.paused`. Before the switch, it blocks the release whichever gate is pending.

    `is_abort_safe` is False if an abort would leave the traffic on a revision that is being undone, or that is down.
    """
    serve = serve_command(name, common.flags)
    name = shlex.quote(name)
    revision = f" --revision {current}{common.flags}"
    approve = f"bluegreen approve {name} --gate {shlex.quote(gate.removeprefix(APPROVAL_GATE_PREFIX))}"
    end = operator_end(gate, reason)
    if end is GateEnd.RESUME or (is_paused and phase == Paused.__name__):
        yield f"To continue: bluegreen resume {name}{common.flags}"
        return
    if end is GateEnd.OVERRULE:
        yield "To keep the stable revision: apply its manifest again"
        yield f"To release this revision anyway: {approve}{revision}"
        return
    if reason == PauseReason.INCONCLUSIVE:
        yield f"To measure again: bluegreen promote {name}{revision}"
    if end is GateEnd.PROMOTE:
        yield f"To continue: bluegreen promote {name}{revision}"
    elif end is GateEnd.APPROVAL:
        yield f"To approve: {approve}{revision}"
        yield f"To reject: {approve} --reject --why REASON{revision}"
    elif gate.startswith(AFTER_GATE_PREFIX):
        other = gate.removeprefix(AFTER_GATE_PREFIX)
        yield f"To continue: release {other}, or retry or revert it if it is Degraded"
        yield f"To check its name and state: bluegreen list{common.flags}"
        yield from () if is_supervised else (f"To promote when it is ready: {serve}",)
        yield f"To stop waiting for {other}: {approve} --why REASON{revision}"
    elif end is GateEnd.REPAIR:
        yield "To continue: fix the cause, so that the controller can read the release's gates"
    elif gate == WINDOW_GATE:
        yield PENDING_PROMOTION
        yield f"To override the window: {approve} --why REASON{revision}"
    else:
        yield f"To continue: {approve}{revision}"
    if gate and is_abort_safe:
        yield f"To {'cancel the promotion' if gate == WINDOW_GATE else 'abort'}: bluegreen abort {name}{revision}"

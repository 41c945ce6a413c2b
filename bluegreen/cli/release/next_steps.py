"""Prints the closing lines of a command: the rollout's state, what is still running, and the command to type next."""

from __future__ import annotations

import shlex

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.screen import Screen
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Degraded, PauseReason, Reason
from bluegreen.core.stored_text import FIRST_DEPLOYMENT
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.engine.job.end_condition import Ending
from bluegreen.errors import driver_words
from bluegreen.views.rollout import RevisionView, RolloutView, summary
from bluegreen.views.text import format_duration, format_time

_STOPPED_EARLY = (Exit.INTERRUPTED, Exit.TERMINATED, Exit.TIMED_OUT)


async def print_next_steps(common: CommonOptions, handle: RolloutHandle, screen: Screen, ending: Ending) -> None:
    """Print a summary of the rollout and the command that continues from its current state."""
    view = screen.last
    driver = await handle.driver()
    serve = f"bluegreen serve {shlex.quote(handle.name)}{common.flags}"
    if view is None:
        screen.echo(f"{handle.name}: the command ended before it could read the status")
        if ending.code in _STOPPED_EARLY:
            _print_stopped(screen, ending, driver, serve)
        return
    if view.waived not in ("", FIRST_DEPLOYMENT) and screen.attempt not in (None, view.attempt):
        why = view.waived.partition("; ")[0]  # The rest repeats that the gates are skipped.
        screen.echo(f"Gates and hooks are skipped for {view.describe(view.current or '')}: {why}")
    screen.echo(summary(view, with_log=False))  # The progress output has already shown the log.
    match ending.code:
        case Exit.PAUSED | Exit.OK if view.waits_for_operator:
            print_how_to_continue(common, screen, handle.name, view)
        case code if code in _STOPPED_EARLY:
            _print_stopped(screen, ending, driver, serve)
        case _:
            advice = f"The supervisor ({driver_words(driver)}) will scale this revision down."
            if not driver:
                advice = f"To scale it down on time: {serve}"
            for revision in view.revisions:
                if (duration := _remaining_time(revision, view)) is not None:
                    kind = "Aborted" if revision.id == view.current else "Old"
                    screen.echo(f"{kind} {view.describe(revision.id)} keeps running{duration}. {advice}")
            if ending.code is Exit.DEGRADED:
                _print_how_to_retry(common, screen, handle.name, view, ending)


def _print_stopped(screen: Screen, ending: Ending, driver: int | str | None, serve: str) -> None:
    result = "Timed out" if ending.code is Exit.TIMED_OUT else "Stopped"
    result += f" ({ending.reason})" if ending.reason else ""
    advice = f"The supervisor ({driver_words(driver)}) is still running." if driver else f"To continue: {serve}"
    screen.echo(f"{result}. Replicas keep running. {advice}")


def _remaining_time(revision: RevisionView, view: RolloutView) -> str | None:
    """Return a phrase for how long an old revision keeps running, or None if it is not waiting to be scaled down."""
    if revision.delay_s is None or revision.live_on or not (revision.replicas or revision.available):
        return None
    if revision.retires_at is not None and revision.retires_at > view.at:
        return f" until {format_time(revision.retires_at, view.at)}"
    if any(layer.busy(revision.id) for layer in view.layers):
        return " because it has open connections"
    return "" if revision.retires_at else f" for {format_duration(revision.delay_s)}"


def _print_how_to_retry(common: CommonOptions, screen: Screen, name: str, view: RolloutView, ending: Ending) -> None:
    if ending.reason:
        screen.echo(f"The command could not complete: {view.numbered(ending.reason)}")
    elif view.phase == Degraded.__name__ and view.reason != Reason.FROZEN:
        screen.echo(f"To retry: bluegreen retry {shlex.quote(name)} --revision {view.current}{common.flags}")


def print_how_to_continue(common: CommonOptions, screen: Screen, name: str, view: RolloutView) -> None:
    """Print the command that continues a paused rollout. Also print how to measure again or abort, if applicable."""
    name = shlex.quote(name)
    revision = f" --revision {view.current}{common.flags}"
    if view.reason == PauseReason.SPEC:
        screen.echo(f"To continue: bluegreen resume {name}{common.flags}")
        return
    if view.reason == PauseReason.INCONCLUSIVE:
        screen.echo(f"To measure again: bluegreen promote {name}{revision}")
    if view.gate in ("", PROMOTION):
        screen.echo(f"To continue: bluegreen promote {name}{revision}")
    else:
        screen.echo(f"To continue: bluegreen approve {name} --gate {shlex.quote(view.gate)}{revision}")
    if view.gate:
        screen.echo(f"To abort: bluegreen abort {name}{revision}")

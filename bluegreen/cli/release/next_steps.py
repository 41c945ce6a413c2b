"""The last lines of a command: how the rollout stands, what still runs, and what to type to continue."""

from __future__ import annotations

import shlex

from bluegreen.cli.end_condition import Ending
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Degraded, PauseReason, Reason
from bluegreen.core.stored_text import FIRST_DEPLOYMENT
from bluegreen.errors import driver_words
from bluegreen.views.rollout import RevisionView, RolloutView, summary

_CUT_OFF = (Exit.INTERRUPTED, Exit.TERMINATED, Exit.TIMED_OUT)


async def say_next_steps(common: CommonOptions, handle: RolloutHandle, screen: Screen, ending: Ending) -> None:
    """Prints the rollout's state in one line, and the command that continues from there."""
    view = screen.last
    driver = await handle.driver()
    serve = f"bluegreen serve {shlex.quote(handle.name)}{common.flags}"
    if view is None:
        screen.say(f"{handle.name}: not observed yet")
        if ending.code in _CUT_OFF:
            _say_how_to_go_on(screen, ending, driver, serve)
        return
    if view.waived not in ("", FIRST_DEPLOYMENT) and screen.attempt not in (None, view.attempt):
        screen.say(f"no gates and no hooks for {view.describe(view.current or '')}: {view.waived}")
    screen.say(summary(view))
    match ending.code:
        case Exit.PAUSED | Exit.OK if view.waits_for_a_person:
            say_how_to_continue(common, screen, handle.name, view)
        case code if code in _CUT_OFF:
            _say_how_to_go_on(screen, ending, driver, serve)
        case _:
            for one in view.revisions:
                if (words := _still_runs(one, view)) is not None:
                    then = f"{driver_words(driver)} scales it down" if driver else f"to scale it down in time: {serve}"
                    screen.say(f"{view.describe(one.id)} still runs{words}; {then}")
            if ending.code is Exit.DEGRADED:
                _say_how_to_retry(common, screen, handle.name, view, ending)


def _say_how_to_go_on(screen: Screen, ending: Ending, driver: int | str | None, serve: str) -> None:
    why = "not done in time" if ending.code is Exit.TIMED_OUT else "stopped"
    why += f" ({ending.why})" if ending.why else ""
    next_ = f"{driver_words(driver)} still drives it" if driver else f"to go on: {serve}"
    screen.say(f"{why}; replicas keep running; {next_}")


def _still_runs(one: RevisionView, view: RolloutView) -> str | None:
    """Until when an old revision goes on; None for one that does not, or that nobody is to scale down."""
    if one.delay_s is None or one.live_on or not (one.replicas or one.available):
        return None
    if one.retires_at is not None and one.retires_at > view.at:
        return f" until {one.retires_at.astimezone():%H:%M:%S}"
    if any(layer.busy(one.id) for layer in view.layers):
        return ", since connections to it are open"
    return "" if one.retires_at else f" for {one.delay_s} s"


def _say_how_to_retry(common: CommonOptions, screen: Screen, name: str, view: RolloutView, ending: Ending) -> None:
    if ending.why:
        screen.say(f"not done: {ending.why}")
    elif view.phase == Degraded.__name__ and view.reason != Reason.FROZEN:
        screen.say(f"to try it again: bluegreen retry {shlex.quote(name)} --revision {view.current}{common.flags}")


def say_how_to_continue(common: CommonOptions, screen: Screen, name: str, view: RolloutView) -> None:
    """Prints the command that a paused rollout waits for, and those to measure again or to abort where they apply."""
    name = shlex.quote(name)
    revision = f" --revision {view.current}{common.flags}"
    if view.reason == PauseReason.SPEC:
        screen.say(f"to go on: bluegreen resume {name}{common.flags}")
        return
    if view.reason == PauseReason.INCONCLUSIVE:
        screen.say(f"to measure once more: bluegreen promote {name}{revision}")
    if view.gate in ("", PROMOTION):
        screen.say(f"to go on: bluegreen promote {name}{revision}")
    else:
        screen.say(f"to go on: bluegreen approve {name} --gate {shlex.quote(view.gate)}{revision}")
    if view.gate:
        screen.say(f"to give up: bluegreen abort {name}{revision}")

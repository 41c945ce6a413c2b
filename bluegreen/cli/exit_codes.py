"""Chooses the exit code of a command from its error, or from the results of several releases."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.engine.job.exit_code import Exit as Exit
from bluegreen.errors import BluegreenError, CommandError, RolloutDegraded, SpecError, WaitTimedOut

_WORST_FIRST = (
    Exit.INTERRUPTED,
    Exit.TERMINATED,
    Exit.INTERNAL,
    Exit.BACKEND,
    Exit.BAD_INPUT,
    Exit.DEGRADED,
    Exit.TIMED_OUT,
    Exit.PAUSED,
    Exit.OK,
)


def worst(codes: Iterable[Exit]) -> Exit:
    """Return the most severe exit code. Errors rank above failed releases, which rank above waiting releases."""
    return min(codes, key=_WORST_FIRST.index, default=Exit.OK)


EPILOG = "Exit codes: " + "; ".join(f"{code.value} {code.name.lower().replace('_', ' ')}" for code in Exit) + "."


def code_of(error: BluegreenError) -> Exit:
    """Return the exit code for an error, based on its class."""
    match error:
        case SpecError() | CommandError():
            return Exit.BAD_INPUT
        case RolloutDegraded():
            return Exit.DEGRADED
        case WaitTimedOut():
            return Exit.TIMED_OUT
        case _:
            return Exit.BACKEND

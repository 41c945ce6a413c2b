"""Chooses the exit code of a command from its error, or from the results of several releases."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.exit_code import Exit as Exit
from bluegreen.core.exit_code import code_of as code_of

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

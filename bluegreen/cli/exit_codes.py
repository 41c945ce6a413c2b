"""Chooses the exit code for the results of several releases, and lists the codes for the help."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.exit_code import Exit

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

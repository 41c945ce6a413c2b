"""The exit codes, which a CI job can branch on."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

from bluegreen.errors import BluegreenError, CommandError, RolloutDegraded, SpecError, WaitTimedOut


class Exit(IntEnum):
    """The exit codes of the `bluegreen` command. docs/reference/exit-codes.md explains each code."""

    OK = 0
    INTERNAL = 1  # A bug in bluegreen.
    BAD_INPUT = 2  # An invalid manifest or argument, or a command that the current state rejects. Nothing was changed.
    DEGRADED = 3
    PAUSED = 4  # The release is waiting for an operator.
    TIMED_OUT = 5
    BACKEND = 6  # The backend or its stored state is unusable, or another supervisor holds the rollout.
    INTERRUPTED = 130
    TERMINATED = 143


SIGNALLED: Final = (Exit.INTERRUPTED, Exit.TERMINATED)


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

"""The exit codes, which a CI job can branch on."""

from __future__ import annotations

from enum import IntEnum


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

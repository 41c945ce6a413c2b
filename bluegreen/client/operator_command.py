"""An operator's command, such as promote or abort, and what it does to a record."""

from __future__ import annotations

import getpass
import os
from datetime import datetime
from typing import Literal

from attrs import frozen

from bluegreen.core import commands
from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.validation import must_be_in_attempt, must_have_gate
from bluegreen.errors import IllegalCommand

type CommandName = Literal["promote", "promote-full", "abort", "retry", "approve", "reject"]


@frozen
class OperatorCommand:
    """A command for `revision`. If `attempt` is not None, the command applies only in that attempt."""

    name: CommandName
    revision: RevisionId
    attempt: int | None = None
    gate: str = ""
    reason: str = ""
    by: str = ""
    """The author, if that is not the user who runs this program."""

    def apply(self, rollout: Rollout, record: Record, now: datetime) -> Record:
        """Return the record after the command. Raises `StaleCommand` or `IllegalCommand`."""
        if self.name == "reject":  # only a controller has approval rules
            raise cannot_reject(self.gate)
        if self.name == "approve":
            must_have_gate(rollout, self.gate, record)
        must_be_in_attempt(record, self.revision, self.attempt)
        by = self.by or user()
        match self.name:
            case "promote":
                return commands.promote(record, self.revision, by, now)
            case "promote-full":
                return commands.promote_full(record, self.revision, by, now)
            case "abort":
                return commands.abort(record, self.revision, by, now, why=self.reason)
            case "retry":
                return commands.retry(record, self.revision, by, now)
            case "approve":
                return commands.approve(record, self.revision, by, now, gate=self.gate, why=self.reason)


def cannot_reject(gate: str) -> IllegalCommand:
    """Return the error for a rejection of a gate that has no approval rule."""
    return IllegalCommand(f"gate {gate!r} has no approval rule, so it cannot be rejected: use abort to end the release")


def user() -> str:
    """Return the name of the user who runs this program."""
    try:
        return getpass.getuser()
    except OSError, KeyError:
        return f"user {os.getuid()}"

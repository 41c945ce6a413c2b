"""`Command`: what an operator or a job asks of a release, as a value that a client saves or sends to a controller."""

from __future__ import annotations

from datetime import datetime
from difflib import get_close_matches
from typing import Literal

from attrs import frozen

from bluegreen.core import commands
from bluegreen.core.gate_names import UNFIT_GATE, WINDOW_GATE
from bluegreen.core.gate_order import gates_of, window_name
from bluegreen.core.gates import PROMOTION, Stage
from bluegreen.core.hook_runs import point_of
from bluegreen.core.python_gates import STAND_IN_NAMES
from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import IllegalCommand, StaleCommand

type CommandName = Literal["promote", "promote-full", "abort", "retry", "approve", "reject", "interrupt", "give-up"]
"""The last two are the aborts of a job, which stop no release but the job's own. `interrupt` also rejects nothing."""


@frozen
class Command:
    """A command for `revision`. If `attempt` is not None, the command applies only in that attempt.

    `gate` is for `approve` and `reject`. The history records `reason`, and `by` as the author.
    """

    name: CommandName
    revision: RevisionId
    attempt: int | None = None
    gate: str = ""
    reason: str = ""
    by: str = ""

    def apply(self, rollout: Rollout | None, record: Record, now: datetime) -> Record:
        """Return the record after the command. Raises `StaleCommand` or `IllegalCommand`.

        Without `rollout`, the name of an ordinary gate is not checked.
        """
        revision = self.revision
        if not (self.name == "interrupt" and revision == record.queued):
            must_be_in_attempt(record, revision, self.attempt)
        match self.name:
            case "promote":
                return commands.promote(record, revision, self.by, now)
            case "promote-full":
                return commands.promote_full(record, revision, self.by, now)
            case "abort":
                return commands.abort(record, revision, self.by, now, why=self.reason)
            case "interrupt":
                return commands.interrupt(record, revision, self.by, now, why=self.reason)
            case "give-up":
                return commands.give_up(record, revision, self.by, now, why=self.reason)
            case "retry":
                return commands.retry(record, revision, self.by, now)
            case "approve":
                _must_be_approvable(rollout, self.gate, record)
                return commands.approve(record, revision, self.by, now, gate=self.gate, why=self.reason)
            case _:  # a gate with an approval rule is rejected by a RolloutApproval instead
                problem = f"gate {self.gate!r} has no approval rule, so it cannot be rejected"
                raise IllegalCommand(f"{problem}: use abort to end the release")


def _must_be_approvable(rollout: Rollout | None, gate: str, record: Record) -> None:
    if gate in STAND_IN_NAMES.values():
        raise IllegalCommand(
            f"gate {gate} stands for all gates that cannot be read, so it cannot be approved: "
            "fix the cause that the status names, or use promote --full to skip them all"
        )
    if rollout is None:
        return
    if gate == window_name(rollout) and any(rule.gate == WINDOW_GATE for rule in rollout.policy.approvals):
        raise IllegalCommand("only a RolloutApproval overrides the window: use bluegreen approve --gate window")
    must_have_gate(rollout, gate, record)


def must_be_in_attempt(record: Record, revision: str, attempt: int | None) -> None:
    """Raise `StaleCommand` if `revision` is the current one, but `attempt` is given and is not its current attempt."""
    if revision == record.current and attempt not in (None, record.attempt):
        raise StaleCommand(
            f"the command is for attempt {attempt} of revision {revision}, but the current attempt is "
            f"{record.attempt}; check the status and try again"
        )


def must_have_gate(rollout: Rollout, gate: str, record: Record | None = None) -> None:
    """Raise `IllegalCommand` if the rollout has no gate with this name.

    Any rollout may get `window` or `unfit`. `record` adds the hooks that the policy no longer shows.
    """
    known = [candidate.name for stage in Stage for candidate in gates_of(rollout, stage)]
    running = [*record.preview_hooks, *(hook.gate for hook in record.gates if point_of(hook.gate))] if record else []
    if gate not in (*known, *running, PROMOTION, UNFIT_GATE, window_name(rollout)):
        near = get_close_matches(gate, known, 1)
        hint = f"did you mean {near[0]}?" if near else f"available gates: {', '.join(known) or 'none'}"
        raise IllegalCommand(f"the rollout has no gate {gate!r}; {hint}")

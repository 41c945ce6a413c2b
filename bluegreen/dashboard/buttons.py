"""Selects the commands that the dashboard offers for a release.

Promote, Measure again, and Retry of an attempt that was not given up act with one click. So the page ignores a click
for one second after an update has moved them, and the first click after they have taken another button's place. The
other buttons open a confirmation. Abort comes first, so that it stays in place while the others change. If another
release starts while a page is open, its buttons stay hidden until the user acknowledges that.

On the page of a rollout that the controller manages, a button that the user may not use is disabled. The refusal comes
after the click for Promote in the list, for a rollout that has no controller or cannot be observed, and for Override
window if the user is a promoter but the policy requires an approver, or the reverse.
"""

from __future__ import annotations

from typing import Final, Literal

from attrs import evolve, frozen

from bluegreen.core.gate_end import GateEnd, operator_end
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, UNFIT_GATE, WINDOW_GATE
from bluegreen.core.record import Paused, PauseReason, Promoting, Record
from bluegreen.core.retirement import failed_hook
from bluegreen.core.standing import COMPLETED, GIVEN_UP, Standing, standing_of
from bluegreen.views.rollout import RolloutView, is_deleted


@frozen
class Button:
    """One command for the current attempt.

    `name` identifies what the button means. It differs from `command` where the effect of a command depends on the
    phase. A button with a `question` needs a confirmation, which has a field for a reason.
    """

    name: str
    label: str
    command: Literal["promote", "approve", "reject", "abort", "retry"]
    css: str = ""
    gate: str = ""
    question: str = ""
    warning: str = ""
    needs_reason: bool = False
    refusal: str = ""
    """Why the user may not use the button, or an empty string."""

    @property
    def id(self) -> str:
        """The value that the button's form submits."""
        return f"{self.name}:{self.gate}" if self.gate else self.name


PROMOTE: Final = Button("promote", "Promote", "promote", "primary")
UNDO_PREFIX: Final = "undo:"
"""The start of the value that the confirmation of an undo submits as its button. The target's ID follows."""
_MEASURE: Final = Button("measure", "Measure again", "promote")
_RETRY: Final = Button("retry", "Retry", "retry", "primary")


def buttons_for(record: Record | None, view: RolloutView | None = None) -> tuple[Button, ...]:
    """Return the buttons that apply to the record's current attempt. `view` adds the revisions' numbers and images."""
    if record is None or record.current is None:
        return ()
    phase = record.phase
    standing = standing_of(record)
    if standing in COMPLETED:
        if record.previous and not record.is_return:
            question = f"Live traffic returns to {_described(record.previous, view)}."
            return (Button("rollback", "Roll back", "abort", "danger", "", question),)
        return (_RETRY,) if failed_hook(record) and not record.request else ()
    question = "The release ends. There is no stable revision to take the traffic."
    if record.stable is not None:
        question = f"The release ends, and live traffic stays on or returns to {_described(record.stable, view)}."
    # Aborting a return would leave the traffic on the revision that is being undone.
    abort = () if record.is_return else (Button("abort", "Abort", "abort", "danger", "", question),)
    if standing in GIVEN_UP:
        question = f"A new attempt starts, and can give the live traffic to {_described(record.current, view)}."
        warning = "This revision has failed, or was aborted or rolled back, so it may be faulty."
        return (evolve(_RETRY, css="danger", question=question, warning=warning),)
    if standing is Standing.STALLED:
        return (*abort, _RETRY)
    if isinstance(phase, Paused | Promoting) and not record.approved(phase.gate):
        return (*abort, *_gate_buttons(phase.gate, phase.reason))
    return abort


def _described(revision_id: str, view: RolloutView | None) -> str:
    for revision in view.revisions if view else ():
        if revision.id == revision_id:
            return ", ".join((f"revision {revision.ordinal} ({revision.id})", *revision.images))
    return f"revision {revision_id}{', which was deleted' if view and is_deleted(view, revision_id) else ''}"


def _risk_of_skipping(gate: str) -> str:
    if gate.startswith(AFTER_GATE_PREFIX):
        other = gate.removeprefix(AFTER_GATE_PREFIX)
        return f"The new revision may go live against a version of {other} that is too old."
    return "An afterRetirement hook may have removed something that this revision needs." if gate == UNFIT_GATE else ""


def _gate_buttons(gate: str, reason: PauseReason | None) -> tuple[Button, ...]:
    end = operator_end(gate, reason)
    if not gate or end in (GateEnd.RESUME, GateEnd.REPAIR):
        return ()
    if end is GateEnd.PROMOTE:
        return (PROMOTE,)
    if end is GateEnd.APPROVAL:
        approve = f"Your approval of {gate} is recorded under your name."
        reject = f"Your rejection of {gate} is recorded under your name, and aborts the release."
        return (
            Button("approve", "Approve", "approve", "primary", gate, approve),
            Button("reject", "Reject", "reject", "danger", gate, reject),
        )
    if gate == WINDOW_GATE:
        question = "The release may be promoted outside its windows, or during a freeze."
        return (Button("override", "Override window", "approve", "danger", gate, question, needs_reason=True),)
    if risk := _risk_of_skipping(gate):
        return (
            Button("skip", "Skip gate", "approve", "danger", gate, f"The gate {gate} passes.", risk, needs_reason=True),
        )
    if reason is PauseReason.INCONCLUSIVE:
        question = f"The gate {gate} passes although its result is inconclusive."
        return (Button("approve", "Approve", "approve", "primary", gate, question), _MEASURE)
    if reason is PauseReason.PERSON:
        return (Button("approve", "Approve", "approve", "primary", gate, f"The gate {gate} passes."),)
    question = f"The gate {gate} passes without waiting for its result."
    return (Button("skip", "Skip gate", "approve", "danger", gate, question),)

"""The gate that keeps a revision from starting if an `afterRetirement` hook may have removed something that it needs.

`undo` refuses such a revision. This gate covers every other way to declare it, such as a revert in Git.
"""

from __future__ import annotations

from datetime import datetime
from typing import ClassVar

from attrs import frozen

from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.gates import Answer, CannotSay, OnDeadline, Release, Stage, Yes
from bluegreen.core.record import PauseReason


@frozen
class UnfitGate:
    """A gate that passes for a revision from `undo --force`, or when an operator approves it.

    `reason` is why the revision may no longer work.
    """

    reason: str

    name: ClassVar[str] = UNFIT_GATE
    stage: ClassVar[Stage] = Stage.PRE_PREVIEW
    deadline_seconds: ClassVar[int | None] = None
    on_deadline: ClassVar[OnDeadline] = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the rollback was forced. Otherwise wait for an operator."""
        if release.rollout.forced_revision == release.revision:
            return Yes("the undo was forced")
        remedy = f"release a fix instead, or restore what the hook removed and use approve --gate {self.name}"
        return CannotSay(f"the revision is not started: {self.reason}; {remedy}", pause=PauseReason.PERSON)

"""The gate of an `afterRetirement` hook that was removed from the policy while it was running."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import ClassVar

from attrs import frozen

from bluegreen.core.gates import HOOK_SUCCEEDED, Answer, CannotSay, No, OnDeadline, Release, Stage


@frozen
class RemovedHookGate:
    """A gate that waits for the hook's result until the hook's deadline, so that the hook is not interrupted.

    Without the hook's definition, an engine cannot retry it, or find it again after a restart.
    """

    name: str
    deadline_seconds: int

    stage: ClassVar[Stage] = Stage.POST_RETIREMENT
    on_deadline: ClassVar[OnDeadline] = OnDeadline.ABORT

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass or fail as the hook did, or keep waiting."""
        outcomes = [outcome for outcome in release.outcomes if outcome.key.run == self.name]
        if not outcomes or any(key.run == self.name for key in release.asked):
            deadline = release.asked_at + timedelta(seconds=self.deadline_seconds)
            return CannotSay(
                f"the hook was removed from the policy while it was running; waiting until {deadline:%H:%M:%S} UTC for "
                f"its result. If it has finished, declare it again or use approve --gate {self.name}"
            )
        return No(outcomes[-1].error) if outcomes[-1].error else HOOK_SUCCEEDED

"""The gate of a hook that was removed from the policy while it was running."""

from __future__ import annotations

import math
from datetime import datetime, timedelta

from attrs import frozen

from bluegreen.core.actions import AwaitHook
from bluegreen.core.gates import HOOK_SUCCEEDED, Answer, CannotSay, No, OnDeadline, Release, Stage, Yes


@frozen
class RemovedHookGate:
    """A gate that waits for the hook's result until the hook's deadline, so that the hook is not interrupted.

    Without the hook's definition, an engine cannot retry it, or resume a webhook after a restart. If it is
    `harmless`, the gate passes even if the hook fails.
    """

    name: str
    deadline_seconds: int
    stage: Stage = Stage.POST_RETIREMENT
    harmless: bool = False

    @property
    def on_deadline(self) -> OnDeadline:
        """The action at the deadline, which counts as a failure of the hook."""
        return OnDeadline.CONTINUE if self.harmless else OnDeadline.ABORT

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass or fail as the hook did, or keep waiting."""
        outcomes = [outcome for outcome in release.outcomes if outcome.key.run == self.name]
        keys = [key for key in release.asked if (key.run, key.attempt) == (self.name, release.attempt)]
        if keys or not outcomes:
            deadline = release.asked_at + timedelta(seconds=self.deadline_seconds)
            return CannotSay(
                f"the hook was removed from the policy while it was running; waiting until {deadline:%H:%M:%S} UTC for "
                f"its result. If it has finished, declare it again or use approve --gate {self.name}",
                tuple(AwaitHook(key, {}, math.inf) for key in keys),
            )
        if not (error := outcomes[-1].error):
            return HOOK_SUCCEEDED
        return Yes(f"hook failed, but the release continues: {error}") if self.harmless else No(error)

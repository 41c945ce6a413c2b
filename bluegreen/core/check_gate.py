"""The gate that holds one revision until the job that applied it has tested the preview.

The hold is stored as a gate name in the rollout, so every process that reconciles the rollout honours it. The job
passes the gate by approving it.
"""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.core.gates import Answer, CannotSay, Release, Stage, Yes
from bluegreen.core.record import PauseReason
from bluegreen.core.spec import OnDeadline, RevisionId, Rollout

CHECK_PREFIX: Final = "previewCheck/"
"""The start of a check gate's name, which ends with the revision. It is stored, so it never changes."""


@frozen
class CheckGate:
    """A gate that blocks the promotion of `revision` until it is approved. Other revisions pass it."""

    revision: RevisionId
    stage: Stage = field(default=Stage.PRE_PROMOTION, init=False)
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    @property
    def name(self) -> str:
        """The gate's name, such as `previewCheck/3f2a91c0de`."""
        return CHECK_PREFIX + self.revision

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the gate was approved in this attempt, or if another revision is being released."""
        if release.revision != self.revision:
            return Yes("no check was requested for this revision")
        if release.approval:
            return Yes(f"approved by {release.approval.by}")
        return CannotSay(
            "waiting for the job that applied this revision to test the preview; if that job has ended, run it again, "
            "or approve this gate to skip the test",
            pause=PauseReason.PERSON,
        )


def check_gate_named(name: str) -> CheckGate | None:
    """Return the check gate with this stored name, or None if the name belongs to another kind of gate."""
    return CheckGate(RevisionId(name.removeprefix(CHECK_PREFIX))) if name.startswith(CHECK_PREFIX) else None


def has_hold(rollout: Rollout | None, revision: RevisionId) -> bool:
    """Return True if the rollout holds `revision` for a check."""
    return rollout is not None and CheckGate(revision) in rollout.gates


def with_hold(rollout: Rollout, revision: RevisionId) -> Rollout:
    """Return the rollout with a hold on `revision`, in place of any earlier hold."""
    return evolve(rollout, gates=(*without_hold(rollout).gates, CheckGate(revision)))


def without_hold(rollout: Rollout) -> Rollout:
    """Return the rollout without its hold, if it has one."""
    gates = tuple(gate for gate in rollout.gates if not isinstance(gate, CheckGate))
    return rollout if len(gates) == len(rollout.gates) else evolve(rollout, gates=gates)

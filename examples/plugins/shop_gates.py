"""A gate that holds a release until its pod template names a change ticket."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from attrs import frozen

from bluegreen.core.gates import Answer, CannotSay, OnDeadline, Release, Stage, Yes


@frozen
class ChangeTicket:
    """Passes if the pod template has an annotation that names a change ticket."""

    name: str
    annotation: str
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        annotations = release.rollout.template.get("metadata", {}).get("annotations", {})
        if self.annotation in annotations:
            return Yes(f"ticket {annotations[self.annotation]}")
        return CannotSay("the pod template names no ticket")


def make(name: str, options: Mapping[str, Any]) -> ChangeTicket:
    """Create the gate from its options in a manifest."""
    return ChangeTicket(name, options["annotation"])

"""A gate plugin. `shop_gates-1.0.dist-info` registers it as an entry point."""

from datetime import datetime

from attrs import frozen

from bluegreen.gates import Answer, CannotSay, OnDeadline, Release, Stage, Yes


@frozen
class ChangeTicket:
    """Passes if the pod template has an annotation that names a ticket."""

    name: str
    annotation: str
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        annotations = release.rollout.template["metadata"].get("annotations", {})
        if self.annotation in annotations:
            return Yes(annotations[self.annotation])
        return CannotSay("the template names no ticket")


def make(name, options):
    return ChangeTicket(name, options["annotation"])

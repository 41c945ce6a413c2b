"""The data that every report format renders."""

from __future__ import annotations

from datetime import datetime

from attrs import field, frozen

from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.views.rollout import RolloutView

NOT_STARTED = "not_started"
"""The reason of a release that did not start, because one of its dependencies was not released."""


@frozen
class ReportContent:
    """The outcome of one release, and the evidence for it.

    - `result` and `reason` are the values of `ReleaseReport`, such as `refused` and `gate_failed`. `why` explains them.
    - `status` is the last observation of the rollout, or None if it was never observed.
    - `record` is the last record of the attempt that is reported, or None if that attempt never started. If a later
      release has superseded the attempt, `status` already describes the later release.
    - `rollout` is the configuration of the attempt. It may contain secrets, so a report takes only the names of its
      gates and the conditions of its metrics.
    """

    name: str
    namespace: str
    revision: RevisionId | None
    ok: bool
    result: str
    reason: str
    why: str
    started_at: datetime
    finished_at: datetime
    status: RolloutView | None = None
    record: Record | None = field(default=None, repr=False)
    rollout: Rollout | None = field(default=None, repr=False)

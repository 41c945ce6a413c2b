"""Notes: the state that one part of the state machine keeps from one decision to the next."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import frozen

from bluegreen.core.spec import RevisionId

RECOVERY_S: Final = 60
"""Seconds for which the stable revision must have enough replicas available, without a break, to end a hold."""


@frozen
class Hold:
    """The previous revision's scale-down is held, because the stable revision has had too few replicas available.

    `recovered_at` is since when it has had enough again, or None if it has not.
    """

    recovered_at: datetime | None = None


@frozen
class Outage:
    """The stable revision had no available replica at `since`, and has not recovered for long enough to end the hold.

    - `is_dead`: it also had none 30 s or more later.
    - `is_shared`: it has crashed while the revision before it could not take over.
    - `fatal_exits`: the value of its `RevisionState.exits` that causes a rollback, once that is known.
    - `crashed_at`: when it reached that value.
    """

    since: datetime
    is_dead: bool = False
    is_shared: bool = False
    fatal_exits: int | None = None
    crashed_at: datetime | None = None


@frozen
class FreedCapacity:
    """An old revision was scaled down to make room for the rejected replicas of the stable `revision`.

    `retried` is True once the backend was prompted to retry them. `since` is the start of the current wait.
    """

    revision: RevisionId
    since: datetime | None = None
    retried: bool = False


@frozen
class DeadlineTime:
    """For how long engines have observed the deadline that began at `since`, and until when, counted from `since`.

    Both are microseconds. A timestamp would be clamped if it lay in the future, and two engines with different clocks
    would then count the same interval again and again.
    """

    since: datetime
    observed_us: int
    until_us: int


@frozen
class TimerStart:
    """The backend's own clock, in microseconds, when the scale-down timer that began at `since` was already running."""

    revision: RevisionId
    since: datetime
    clock_us: int


@frozen
class ContainerImage:
    """The image of one container of a revision."""

    revision: RevisionId
    container: str
    image: str


@frozen
class AttemptImages:
    """The images of the revisions that the hooks of an attempt are told about, in the order of their pod templates.

    `inherited` names the gates that were already pending when the images were first stored. A version of bluegreen
    that passed no images started them.
    """

    attempt: int
    containers: tuple[ContainerImage, ...] = ()
    inherited: tuple[str, ...] = ()


@frozen
class DueHook:
    """An `afterRetirement` hook as it was declared when the release completed. `digest` is a hash of what it runs."""

    gate: str
    digest: str
    deadline_seconds: int


@frozen
class DueHooks:
    """The `afterRetirement` hooks that belong to the completed release of `revision` in `attempt`."""

    revision: RevisionId
    attempt: int
    hooks: tuple[DueHook, ...]


@frozen
class TrafficMove:
    """The revision on which all routers last settled. Only a rollout that has had `always` hooks stores it.

    `number` counts such moves. `due` names the hooks that have no result for this one yet.
    """

    revision: RevisionId | None
    number: int = 0
    due: tuple[str, ...] = ()


@frozen
class UnfitMark:
    """A revision that may no longer work, because the `afterRetirement` hook of a later revision has started."""

    revision: RevisionId
    hook: str
    later_revision: RevisionId


@frozen
class DependencyNeed:
    """A revision's requirement on the dependency of the gate `gate`.

    `version` is the one that was declared when the revision was promoted, and `served` is the revision that the
    dependency had then. Either may be empty.
    """

    revision: RevisionId
    gate: str
    served: str = ""
    version: str = ""


@frozen
class OwnerGeneration:
    """The `metadata.uid` and `metadata.generation` of the operator's object from which a rollout was built."""

    uid: str
    generation: int

    def is_before(self, other: OwnerGeneration | None) -> bool:
        """Return True if `other` is a later generation of the same object."""
        return other is not None and other.uid == self.uid and other.generation > self.generation


@frozen
class Restriction:
    """An entry of the policy's `approvals`, `after` or `windows`.

    `value` is its `minApprovals`, its `version` or its times, and may be empty. `allows` marks an `allow` window.
    """

    gate: str
    value: str = ""
    allows: bool = False

"""The interface through which every command reaches a rollout, whoever writes its record.

`StoredClient` saves a command in the record, and supervises the rollout if no other process does. `ObjectClient` sends
a request to the controller of a Rollout object. `client_of` in `opening` chooses between them.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from datetime import datetime
from typing import Any, Protocol

from attrs import frozen

from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.core.exit_code import Exit
from bluegreen.core.operator_command import Command
from bluegreen.core.progress import Progress
from bluegreen.core.record import Record
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import JSON, RevisionId, Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.core.verdict import NOT_DONE, Ending, Goal, has_failed_for, verdict
from bluegreen.engine.observation import Observation
from bluegreen.errors import CommandError


@frozen
class Reading:
    """A rollout at one moment. `progress` is None until its supervisor has caught up with all that was sent.

    `state` is the observation behind it, if this process has made one.
    """

    record: Record | None
    progress: Progress | None = None
    state: RolloutState | None = None

    def ending(self, goal: Goal) -> Ending:
        """Return the verdict, if it counts yet."""
        return verdict(goal, self.record, self.progress) if self.record and self.progress else NOT_DONE

    def stop_code(self, goal: Goal, stopped: Exit) -> Exit:
        """Return the exit code of a wait that a signal or the timeout has ended. A timeout does not hide a failure."""
        has_failed = self.record and self.progress and has_failed_for(goal, self.record, self.progress)
        return Exit.DEGRADED if has_failed and stopped is Exit.TIMED_OUT else stopped


@frozen
class Applied:
    """The result of applying a rollout. `revision` is None until a controller has said which revision that is."""

    revision: RevisionId | None
    before: Record | None
    is_changed: bool = True


class RolloutGone(CommandError):
    """The rollout of a job is not stored."""


type Judge = Callable[[Reading], Awaitable[Ending]]
type Request = Callable[[], Awaitable[None]]
type RecordChange = Callable[[Record, Rollout, datetime], Record]
type Confirm = Callable[[Mapping[str, JSON], Record], None]


class Follower(Protocol):
    """The part of a client that waits."""

    published: Any = None
    """The latest `RolloutObject` that was read, if the client reads a controller's status instead of observing."""

    async def follow(
        self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal, request: Request | None
    ) -> Ending:
        """Call `request`, and then pass readings to `judge` until it ends the wait, or `stop` does.

        The wait also ends if the rollout is deleted, or if nothing is running that could reach the goal.
        """


class JobClient(Follower, Protocol):
    """The part of a client that a `Job` uses."""

    async def record(self) -> Record | None:
        """Return the record with all requests that wait. This needs neither a valid spec nor access to the policy."""

    async def read(self) -> Reading:
        """Read the rollout once. Raises `RolloutGone`."""

    async def foresee(self, rollout: Rollout) -> Applied:
        """Return what `apply` would, as far as that is known. A job that is stopped during the save needs it."""

    async def apply(self, rollout: Rollout, by: str, *, hold: bool, retry: bool) -> Applied:
        """Declare the rollout. `hold` keeps it for the caller's check, and `retry` lifts its rejection."""

    async def request(self, command: Command) -> None:
        """Save or send a job's own command. Raises `StaleCommand`, `IllegalCommand` or `RolloutGone`."""

    async def withdraw(self) -> bool:
        """Withdraw this client's pod template if no abort can reach it, and return True if that was done."""
        return False

    async def change_record(self, change: RecordChange) -> None:
        """Save the result of a check. Raises `RolloutGone`."""


class UndoSource(Protocol):
    """A declaration as an `undo` has read it, with the record and the revisions of that moment."""

    @property
    def rollout(self) -> Rollout: ...
    @property
    def record(self) -> Record: ...
    @property
    def workloads(self) -> WorkloadsState: ...

    async def try_out(self, undone: Rollout, target: RevisionId, flags: str) -> tuple[Observation, list[str]]:
        """Return what the engine would observe once `undone` is declared, and warnings. Raises a refusal."""

    async def declare(self, undone: Rollout, target: RevisionId, confirm: Confirm, by: str) -> None:
        """Store the undo and the pod template of `undone`, unless `confirm` refuses the version that it replaces."""


class Client(JobClient, Protocol):
    """Operates one rollout. The methods that change it return lines to show, and `follow` waits for their effect."""

    handle: RolloutHandle

    def connected(self) -> AbstractAsyncContextManager[object]:
        """Let the calls in the block share one connection to the backend."""
        return nullcontext()

    async def rollout(self, code: Rollout | None = None) -> Rollout:
        """Return the declared rollout with the gates of `code`, or only its names if that is enough to operate it."""

    async def declared_revision(self) -> tuple[Record | None, RevisionId | None]:
        """Return the record, and the revision of the pod template. That is None until a controller has seen it."""

    async def unstarted_problem(self, flags: str, *, aborts: bool) -> str:
        """Say why the declared revision's release has not started, and what to do. `flags` select the backend."""

    async def prepare(
        self,
        store: RolloutStore,
        rollout: Rollout,
        objects: Sequence[ManifestObject],
        calendars: tuple[Calendar, ...],
        *,
        has_check: bool,
    ) -> Rollout:
        """Take the job's files, and return the rollout to apply. This changes nothing, and raises any refusal."""

    async def send(self, command: Command, flags: str = "") -> Sequence[str]:
        """Save or send an operator's command. Raises `StaleCommand` or `IllegalCommand`."""

    async def set_image(self, image: str, container: str | None) -> tuple[RevisionId, Sequence[str]]:
        """Change one image in the pod template, and also return the new revision."""

    async def set_paused(self, paused: bool) -> Sequence[str]:
        """Set `spec.paused`."""

    async def undo_source(self, flags: str, *, needs_latest_record: bool) -> UndoSource:
        """Read the declaration. With `needs_latest_record`, refuse if the record may be out of date."""

    async def confirmation(self, output: ProgressOutput, stop: StopSignal) -> Ending:
        """Wait until the changes made so far are recorded, which gives code 0. Raises `IllegalCommand` if ignored."""

    async def observe(self) -> RolloutState:
        """Observe the rollout for a report, with all its measurements."""

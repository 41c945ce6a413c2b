"""Where rollouts are kept (this machine or a cluster), and a handle to each: to read it, to command it, to drive it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from datetime import datetime
from typing import TYPE_CHECKING, Any, Protocol, TypeAlias

from attrs import frozen

from bluegreen.cli.end_condition import Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.signals import StopSignal
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import CommandError
from bluegreen.ports import Backend, Stored

if TYPE_CHECKING:  # most commands read no manifest
    from bluegreen.manifests import Check, CheckAround

ManifestObject: TypeAlias = Mapping[str, Any]
"""One object of a manifest, as it is written."""


@frozen
class PrintedLine:
    """A line that a replica printed, and when."""

    revision: RevisionId
    replica: str
    at: datetime
    text: str


class NoSuchRollout(CommandError):
    """The request names a rollout that is not kept here, or none where there are several."""


class RolloutHandle(Protocol):
    """One rollout in a store, by its plain name and its namespace."""

    plain: str
    namespace: str

    @property
    def name(self) -> str:
        """The rollout's name, as commands take it: with its namespace unless that is `default`."""
        return self.plain if self.namespace == "default" else f"{self.namespace}/{self.plain}"

    async def declared(self) -> Rollout:
        """Its declaration. Raises `NoSuchRollout` when there is none."""
        if (rollout := (await self.stored()).rollout) is None:
            raise NoSuchRollout(f"nothing is declared of {self.name} yet: begin with bluegreen run -f FILE")
        return rollout

    async def driver(self) -> int | str | None:
        """Who drives it now: a process of this machine by its number, any other by its name."""

    async def stored(self) -> Stored:
        """Its record and its declaration. Raises `RecordError` when they cannot be read."""

    async def check_secrets(self, rollout: Rollout) -> None:
        """Raises `PermanentBackendError` when a secret that the rollout needs cannot be read, before a release finds
        out. Not checked while another process drives: that one has secrets of its own."""

    def connect(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        """The backend, to read and to save commands. Whoever drives is not disturbed."""

    def connect_as_driver(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        """The backend with metric providers and hooks, for the one driver. Raises `DriverBusy` if there is another."""

    async def exists(self) -> bool:
        """Whether the store still has it, and it is not being deleted."""

    async def is_doomed(self) -> bool:
        """Whether it is being deleted, or is gone: then whoever drives lets go."""
        return False

    async def delete(self) -> None:
        """Stops everything of it, live traffic included, and deletes it. Raises `DriverBusy` where somebody drives it
        and does not let go."""

    async def finish_deletion(self) -> None:
        """Returns once it is gone, if it is being deleted; so a new rollout of its name may begin."""
        return

    def logs(
        self, revisions: Collection[RevisionId] | None, lines: int | None, since: datetime | None, *, follow: bool
    ) -> AsyncIterator[PrintedLine]:
        """Its replicas' logs by time, of these revisions (None: of all): at most so many `lines` of each replica, none
        older than `since`, and with `follow` new ones too."""


class RolloutStore(Protocol):
    """Rollouts of one `backend`. `where` says in words which store it is, `hint` how to name another.

    `check` is the backend's check of a manifest, `check_around` that of the objects around a rollout.
    """

    backend: str
    where: str
    hint: str = ""
    check: Check
    check_around: CheckAround

    async def all(self) -> list[RolloutHandle]:
        """Every rollout in the store, by name."""

    async def controlled(self, name: str) -> RolloutHandle | None:
        """The rollout of this name that a controller drives, to look at; None if there is none."""
        return None

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        """The handle to this rollout, which need not be in the store yet."""

    async def create_missing(
        self, objects: Iterable[ManifestObject], rollout: Rollout, say: Callable[[str], None]
    ) -> None:
        """Creates what the manifest declares beside the rollout and the backend lacks, and says so."""
        return

    async def hand_over(
        self, objects: Iterable[ManifestObject], rollout: Rollout, screen: Screen, stop: StopSignal, until: Until
    ) -> Exit | None:
        """Leaves the rollout to its controller and follows that one; None when it has no controller."""
        return None

    async def with_namespace(self, rollout: Rollout) -> Rollout:
        """The rollout, in the namespace of the options where its manifest names none."""
        return rollout

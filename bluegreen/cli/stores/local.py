"""Rollouts in a state directory of this machine."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Collection
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from datetime import datetime
from pathlib import Path

from attrs import evolve

from bluegreen.backends import local
from bluegreen.cli.stores.base import PrintedLine, RolloutHandle, RolloutStore
from bluegreen.cli.stores.secrets import check_rollout_secrets, secrets_in
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import DriverBusy
from bluegreen.ports import Backend, Stored

LET_GO_S = 15.0
"""So long a driver may take to let go of a rollout that is to be deleted: the write in progress is finished."""
DELETE_S = 120.0
"""So long a new rollout waits for the deletion of the one that had its name."""


class LocalRollout(RolloutHandle):
    """One rollout of the local backend. `secrets` is the directory with the secrets that it needs."""

    def __init__(self, place: local.Place, secrets: Path | None = None) -> None:
        self.plain = place.name
        self.namespace = place.namespace
        self._place = place
        self._secrets = secrets

    async def driver(self) -> int | None:
        return local.DriverLock(self._place).holder()

    async def stored(self) -> Stored:
        records = local.LocalRecords(self._place)
        try:
            return await records.load()
        finally:
            records.close()

    async def check_secrets(self, rollout: Rollout) -> None:
        """Raises unless each can be read, or another process drives, which has secrets of its own."""
        if await self.driver() is None:
            await check_rollout_secrets(rollout, self._secrets)

    def connect(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        return local.connect(rollout, state_dir=self._place.state_dir, drive=False)

    @asynccontextmanager
    async def connect_as_driver(self, rollout: Rollout) -> AsyncGenerator[Backend]:
        """The backend with metric providers and hooks, while holding the lock."""
        from bluegreen import hooks, metrics  # their HTTP client takes longer to import than most commands take

        async with (
            local.connect(rollout, state_dir=self._place.state_dir, drive=True) as backend,
            metrics.connect(rollout, backend.workloads) as providers,
            hooks.connect(self._place.folder / local.HOOKS) as steps,
        ):
            yield evolve(backend, metrics=providers, hooks=steps, secrets=secrets_in(self._secrets))

    async def exists(self) -> bool:
        return self._place.database.exists() and not local.is_doomed(self._place)

    async def is_doomed(self) -> bool:
        return not await self.exists()

    async def delete(self) -> None:
        await local.delete(self._place.state_dir, self.plain, self.namespace, patience_s=LET_GO_S)

    async def finish_deletion(self) -> None:
        if local.is_doomed(self._place):
            await local.delete(self._place.state_dir, self.plain, self.namespace, patience_s=DELETE_S)

    async def logs(
        self, revisions: Collection[RevisionId] | None, lines: int | None, since: datetime | None, *, follow: bool
    ) -> AsyncIterator[PrintedLine]:
        async for one in local.read_lines(self._place, revisions, lines=lines, since=since, follow=follow):
            yield PrintedLine(one.log.revision, f"{one.log.revision}-{one.log.number}", one.at, one.text)


class LocalRolloutStore(RolloutStore):
    """The rollouts of a state directory; None is the default one."""

    backend = "local"
    hint = ", or name --state-dir"
    check = staticmethod(local.check)
    check_around = staticmethod(local.check_around)

    def __init__(self, state_dir: Path | None, secrets: Path | None) -> None:
        self._state_dir = state_dir
        self._secrets = secrets
        self.where = f"state directory {local.place(state_dir, 'any').state_dir}"

    async def all(self) -> list[RolloutHandle]:
        """Those that are there. A deletion that was cut off is finished first."""
        places = local.list_rollouts(self._state_dir)
        for place in filter(local.is_half_deleted, places):
            with suppress(DriverBusy):
                await LocalRollout(place).finish_deletion()
        return [
            LocalRollout(one, self._secrets) for one in places if one.database.exists() and not local.is_doomed(one)
        ]

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        return LocalRollout(local.place(self._state_dir, rollout.name, rollout.namespace), self._secrets)

"""Rollouts in a state directory on this machine."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from datetime import datetime
from pathlib import Path

from bluegreen.backends import local
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.deployment.stores.base import PrintedLine, RolloutHandle, RolloutStore
from bluegreen.deployment.stores.secrets import check_rollout_secrets, secrets_in
from bluegreen.errors import DriverBusy
from bluegreen.ports import Backend, Stored
from bluegreen.ports.functions import MetricSource

SUPERVISOR_STOP_S = 15.0
"""How long, in seconds, a deletion waits for the supervisor to finish its current write and stop."""
DELETE_S = 120.0
"""How long, in seconds, a new rollout waits for the deletion of an earlier rollout with the same name."""


class LocalRollout(RolloutHandle):
    """One rollout of the local backend. `secrets` is the directory that contains its secrets."""

    def __init__(
        self, place: local.Place, secrets: Path | None = None, metrics: Mapping[str, MetricSource] | None = None
    ) -> None:
        self._metrics = metrics
        self.plain = place.name
        self.namespace = place.namespace
        self._place = place
        self._secrets = secrets

    @property
    def place(self) -> local.Place:
        """The rollout's folder in the state directory."""
        return self._place

    async def driver(self) -> int | None:
        return local.DriverLock(self._place).holder()

    async def stored(self) -> Stored:
        records = local.LocalRecords(self._place)
        try:
            return await records.load()
        finally:
            records.close()

    async def check_secrets(self, rollout: Rollout) -> None:
        """Check that each of the rollout's secrets can be read.

        The check is skipped if another process supervises the rollout, because that process reads the secrets itself.
        """
        if await self.driver() is None:
            await check_rollout_secrets(rollout, self._secrets)

    def connect(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        secrets = secrets_in(self._secrets)  # a webhook router needs its token to be observed
        state_dir = self._place.state_dir
        return local.connect(rollout, state_dir=state_dir, drive=False, metrics=self._metrics, secrets=secrets)

    def connect_as_driver(self, rollout: Rollout) -> AbstractAsyncContextManager[Backend]:
        secrets = secrets_in(self._secrets)
        return local.connect(rollout, state_dir=self._place.state_dir, metrics=self._metrics, secrets=secrets)

    async def exists(self) -> bool:
        return self._place.database.exists() and not local.is_doomed(self._place)

    async def is_being_deleted(self) -> bool:
        return not await self.exists()

    async def delete(self) -> None:
        await local.delete(self._place.state_dir, self.plain, self.namespace, patience_s=SUPERVISOR_STOP_S)

    async def finish_deletion(self) -> None:
        if local.is_doomed(self._place):
            await local.delete(self._place.state_dir, self.plain, self.namespace, patience_s=DELETE_S)

    async def logs(
        self, revisions: Collection[RevisionId] | None, lines: int | None, since: datetime | None, *, follow: bool
    ) -> AsyncIterator[PrintedLine]:
        async for line in local.read_lines(self._place, revisions, lines=lines, since=since, follow=follow):
            yield PrintedLine(line.log.revision, f"replica {line.log.number}", line.at, line.text)

    def hook_log_location(self, key: Key) -> str:
        """Return the path of a command hook's log file, or "" if the hook wrote nothing or the file was removed."""
        name = re.sub(r"[^A-Za-z0-9]+", "-", key.run)[:60]  # As `CommandHooks` names the directory of a run.
        pattern = f"{key.attempt}-{name}-{key.number}-{'[0-9a-f]' * 20}/output.log"
        return " ".join(map(str, sorted((self._place.folder / local.HOOKS).glob(pattern))))


class LocalRolloutStore(RolloutStore):
    """The rollouts in one state directory. A `state_dir` of None selects the default directory."""

    backend = "local"
    hint = ", or pass --state-dir"
    check = staticmethod(local.check)
    check_around = staticmethod(local.check_around)

    def __init__(self, state_dir: Path | None, secrets: Path | None) -> None:
        self._state_dir = state_dir
        self._secrets = secrets
        self.where = f"state directory {local.place(state_dir, 'any').state_dir}"

    async def all(self) -> list[RolloutHandle]:
        """Return the existing rollouts, after finishing any deletion that was interrupted."""
        places = local.list_rollouts(self._state_dir)
        for place in filter(local.is_half_deleted, places):
            with suppress(DriverBusy):
                await LocalRollout(place).finish_deletion()
        return [
            LocalRollout(place, self._secrets)
            for place in places
            if place.database.exists() and not local.is_doomed(place)
        ]

    def handle_for(self, rollout: Rollout) -> RolloutHandle:
        return LocalRollout(local.place(self._state_dir, rollout.name, rollout.namespace), self._secrets, self.metrics)

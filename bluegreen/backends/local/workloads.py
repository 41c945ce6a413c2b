"""The `Workloads` port: revisions as processes of this machine."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING, Final, TypedDict

from attrs import evolve

from bluegreen.backends.local.state import logs
from bluegreen.backends.local.state.database import DatabaseWatch
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, StateStore, age_s
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec import revision_name as revision_of
from bluegreen.errors import Conflict, PermanentBackendError
from bluegreen.io.processes import as_bytes

if TYPE_CHECKING:
    from bluegreen.backends.local.preflight import LocalPlan

TRIES: Final = 3
"""A replica that crashed so often in a row, and whose revision never was ready, is said not to be able to start."""


class Declared(TypedDict):
    """How a revision is started, beyond its template."""

    command: tuple[str, ...]
    port: int | None
    folder: str


class LocalWorkloads:
    """Keeps the promises of `Workloads`: says what is wanted, and whoever drives sees to it."""

    def __init__(self, place: Place, store: StateStore) -> None:
        self._place = place
        self.store = store
        self._watch = DatabaseWatch(place.database)
        self._min_ready_s = 0

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        self._min_ready_s = rollout.min_ready_seconds
        self._watch.mark()
        replicas = self.store.replicas()
        revisions = self.store.revisions()
        states = tuple(self._state(row, [one for one in replicas if one.revision == row.id]) for row in revisions)
        return WorkloadsState(revision_of(rollout.template), states)

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        from bluegreen.backends.local.preflight import plan  # whoever only observes reads no pod

        row = self.store.revision(revision)
        if row is None:
            if revision != revision_of(rollout.template):
                raise Conflict(f"revision {revision} is gone, and the declared template makes another one")
            planned, found = plan(rollout)
            if planned is None:
                words = "; ".join(str(problem) for problem in found.problems)
                raise PermanentBackendError(f"revision {revision} cannot run here: {words}", remedy="apply another one")
            self.store.add(revision, rollout.template, **_launched_by(rollout, planned))
        elif not row.was_ready or all(one.leaving for one in self.store.replicas() if one.revision == revision):
            planned, _ = plan(evolve(rollout, template=row.template))
            if planned is not None:
                self.store.redeclare(revision, **_launched_by(rollout, planned))
        self.store.ensure(revision, replicas)

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        self.store.retire(revision, replicas, if_version)

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        self.store.forget(revision, if_version)
        logs.remove(self._place, revision)

    async def changed(self) -> None:
        """Returns after a write to the database, or when a ready replica begins to count as available."""
        ages = [age_s(one.ready_since) for one in self.store.replicas() if one.ready_since is not None]
        next_s = min((self._min_ready_s - age for age in ages if age < self._min_ready_s), default=None)
        with suppress(TimeoutError):
            await self._watch.changed(timeout_s=next_s)

    def close(self) -> None:
        """Closes its part of the database."""
        self._watch.close()

    def _state(self, row: RevisionRow, replicas: list[ReplicaRow]) -> RevisionState:
        ready = [one for one in replicas if one.ready_since is not None and one.runs and not one.leaving]
        available = [one for one in ready if age_s(one.ready_since or 0) >= self._min_ready_s]
        failed = [one for one in replicas if one.crashes >= TRIES and one.output and not row.was_ready]
        return RevisionState(
            id=row.id,
            ordinal=row.ordinal,
            replicas=row.wanted,
            available=len(available),
            version=row.version,
            ready=len(ready),
            addresses=tuple(sorted(one.address for one in available)),
            template=row.template,
            reasons=tuple(f"replica {one.number} {one.reason}" for one in replicas if one.reason),
            cannot_start=f"replica {failed[0].number} {failed[0].output}" if failed else "",
        )


def _launched_by(rollout: Rollout, planned: LocalPlan) -> Declared:
    """What a declaration says of how its revisions are started, beyond their templates."""
    local = rollout.policy.local
    folder = as_bytes(os.path.abspath(local.folder)).decode("utf-8", "surrogateescape")  # whatever the locale is
    return {"command": local.command, "port": planned.port, "folder": folder}

"""Implements the `Workloads` interface for the local backend, which runs revisions as processes on this machine."""

from __future__ import annotations

import os
import textwrap
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Final, TypedDict

from attrs import evolve

from bluegreen.backends.default_backend import local_option
from bluegreen.backends.dropped_values import plain_hash
from bluegreen.backends.local.state import logs
from bluegreen.backends.local.state.state_dir import Place, default_state_dir
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, StateStore, age_s, now_s
from bluegreen.backends.local.state.watch import DatabaseWatch
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec import revision_name as revision_of
from bluegreen.errors import Conflict, PermanentBackendError
from bluegreen.io.processes import as_bytes

if TYPE_CHECKING:
    from bluegreen.backends.local.declare.declarer import Declarer
    from bluegreen.backends.local.declare.sources import SecretSources
    from bluegreen.backends.local.preflight import LocalPlan
    from bluegreen.backends.local.state.declarations import RevisionSettings

MAX_START_ATTEMPTS: Final = 3
"""A revision that was never ready is reported as unable to start once a replica crashes this many times in a row."""


class LaunchSettings(TypedDict):
    """The command, container port and folder that a revision's replicas need in addition to the pod template."""

    command: tuple[str, ...]
    port: int | None
    folder: str


class LocalWorkloads:
    """Scales revisions on the local machine. Implements the `Workloads` interface.

    It only writes the desired replica counts to the database. The supervisor reads them, and starts or stops the
    processes.
    """

    def __init__(self, place: Place, store: StateStore, sources: SecretSources) -> None:
        self._sources = sources
        self._place = place
        self.store = store
        self._watch = DatabaseWatch(place.database)
        self._min_ready_s = 0

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        self._min_ready_s = rollout.min_ready_seconds
        self._watch.mark()
        return observe_store(self.store, rollout)

    @property
    def _cli_selector(self) -> tuple[str, ...]:
        """The arguments with which a command finds this rollout. Notifications show them."""
        place = self._place
        name = place.name if place.namespace == "default" else f"{place.namespace}/{place.name}"
        state_dir = () if place.state_dir == default_state_dir() else ("--state-dir", str(place.state_dir))
        return (name, *local_option().split(), *state_dir)

    @cached_property
    def declarer(self) -> Declarer:
        """Fixes the settings of a revision. The engine calls it before it stores a rollout."""
        from bluegreen.backends.local.declare.declarer import Declarer  # read-only commands do not need to parse pods

        return Declarer(self.store, self._sources)

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        from bluegreen.backends.local.preflight import plan

        row = self.store.revision(revision)
        if row is None:
            if revision != revision_of(rollout.template):
                raise Conflict(
                    f"cannot recreate revision {revision}: it was deleted, "
                    "and the rollout's pod template has since changed"
                )
            local_plan, findings = plan(rollout)
            if local_plan is None:
                problems = "; ".join(str(problem) for problem in findings.problems)
                message = f"revision {revision} cannot run on the local backend: {problems}"
                raise PermanentBackendError(message, remedy="fix the manifest and apply it again")
            settings = await self.declarer.settings_for_start(rollout, revision)
            self.store.add(revision, rollout.template, **_launch_settings(rollout, local_plan, settings))
        elif not row.was_ready or self._is_stopped_and_undeclared(revision):
            local_plan, _ = plan(evolve(rollout, template=row.template))
            if local_plan is not None:
                settings = None if row.was_ready else await self.declarer.settings_for_start(rollout, revision)
                self.store.redeclare(revision, **_launch_settings(rollout, local_plan, settings))
        self.store.ensure(revision, replicas)

    def _is_stopped_and_undeclared(self, revision: RevisionId) -> bool:
        """Return True for a stopped revision of an earlier version, which takes the rollout's command and folder."""
        is_stopped = all(replica.leaving for replica in self.store.replicas() if replica.revision == revision)
        return is_stopped and revision not in self.store.declarations()

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        self.store.retire(revision, replicas, if_version)

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        self.store.forget(revision, if_version)
        self.declarer.forget(revision)
        logs.remove(self._place, revision)

    async def changed(self) -> None:
        """Wait until the database is written to, or a replica becomes available by staying ready `minReadySeconds`."""
        ages = [age_s(replica.ready_since) for replica in self.store.replicas() if replica.ready_since is not None]
        next_s = min((self._min_ready_s - age for age in ages if age < self._min_ready_s), default=None)
        with suppress(TimeoutError):
            await self._watch.changed(timeout_s=next_s)

    def close(self) -> None:
        """Close the database connection that watches for changes."""
        self._watch.close()


def observe_store(store: StateStore, rollout: Rollout) -> WorkloadsState:
    """Return the state of the revisions in a rollout's database. A replica's row stays until its processes are gone."""
    replicas = store.replicas()
    revisions = store.revisions()
    states = tuple(
        _state(rollout, row, [replica for replica in replicas if replica.revision == row.id]) for row in revisions
    )
    wanted = {row.id for row in revisions if row.wanted}
    terminating = frozenset(row.revision for row in replicas if row.leaving or row.revision not in wanted)
    return WorkloadsState(revision_of(rollout.template), states, now_s(), terminating=terminating, _hash=plain_hash)


def _state(rollout: Rollout, row: RevisionRow, replicas: list[ReplicaRow]) -> RevisionState:
    ready = [
        replica for replica in replicas if replica.ready_since is not None and replica.runs and not replica.leaving
    ]
    available = [replica for replica in ready if age_s(replica.ready_since or 0) >= rollout.min_ready_seconds]
    failed = [
        replica
        for replica in replicas
        if replica.crashes >= MAX_START_ATTEMPTS and replica.output and not row.was_ready
    ]
    exited = [replica for replica in replicas if replica.has_exited and not replica.leaving]
    return RevisionState(
        id=row.id,
        ordinal=row.ordinal,
        replicas=row.wanted,
        available=len(available),
        version=row.version,
        ready=len(ready),
        addresses=tuple(sorted(replica.address for replica in available)),
        template=row.template,
        reasons=tuple(f"replica {replica.number} {why}" for replica in replicas if (why := _reason(replica, ready))),
        cannot_start=_crash_report(rollout.name, failed[0]) if failed else "",
        exited=len(exited),
        exits=sum(replica.exits for replica in exited),
    )


def _reason(replica: ReplicaRow, ready: list[ReplicaRow]) -> str:
    """Return why a replica is not ready, or "". An exit is visible before the supervisor has recorded its cause."""
    if replica.reason == "is starting" and replica.crashes and replica.output:  # the first restart is immediate
        cause = replica.output.partition("\n")[0].removesuffix("; its last output:")
        return f"{cause}, and is starting again"
    has_exited = replica.ready_since is not None and not replica.leaving and replica not in ready
    return replica.reason or ("has exited" if has_exited else "")


def _crash_report(name: str, replica: ReplicaRow) -> str:
    """Describe a replica's last crash: the cause, its last output (indented), and a pointer to `bluegreen logs`.

    The pointer comes last because the engine appends its own text to this report. Without the pointer in between, that
    text would look like part of the replica's output.
    """
    cause, _, output = replica.output.partition("\n")
    lines = [f"replica {replica.number} {cause}"]
    if output:
        lines += [textwrap.indent(output, "    "), f"Run `bluegreen logs {name}{local_option()}` for the full output"]
    return "\n".join(lines)


def _launch_settings(rollout: Rollout, local_plan: LocalPlan, settings: RevisionSettings | None) -> LaunchSettings:
    """Return the command, container port and folder that replicas need in addition to the pod template."""
    local = rollout.policy.local
    folder = as_bytes(os.path.abspath(local.folder)).decode("utf-8", "surrogateescape")  # independent of the locale
    return {"command": local.command, "port": local_plan.port, "folder": settings.folder if settings else folder}

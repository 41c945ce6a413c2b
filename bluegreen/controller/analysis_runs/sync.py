"""Keeps a Rollout's AnalysisRun objects in sync with its record. The record is the source of truth."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import AlreadyExists, NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    HASH_LABEL,
    REPLICA_SET,
    ROLLOUT_LABEL,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.workloads.revisions import read_revisions
from bluegreen.controller.analysis_runs.definitions import analysis_of, definition_annotation
from bluegreen.controller.analysis_runs.manifest import run_metadata, run_spec
from bluegreen.controller.analysis_runs.status import phase_in, run_status
from bluegreen.controller.argo.canary import is_canary
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status import run_name
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.writer import merge_patch
from bluegreen.core import commands
from bluegreen.core.analysis.run import RunContext, definition_of
from bluegreen.core.record import Record
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.errors import BackendError, CommandError

RETRY_S: Final = 10.0
"""Seconds before a failed write is retried."""
ORPHANED: Final = "ended without a verdict because the release no longer uses this AnalysisRun"
log = logging.getLogger("bluegreen")


@frozen
class DesiredRuns:
    """The inputs that determine which AnalysisRun objects one Rollout should have, and what they should contain."""

    declared: Object
    rollout: Rollout
    record: Record
    ordinals: Mapping[str, int]
    """The ordinal of each existing revision. Empty if the revisions could not be observed."""

    @property
    def current(self) -> dict[str, AnalysisRun]:
        """The analysis runs of the current attempt, keyed by the name of their AnalysisRun object."""
        return {run_name(self.rollout.name, gate.run): gate.run for gate in self.record.gates if gate.run}

    @property
    def all(self) -> dict[str, AnalysisRun]:
        """The analysis runs of the current and all earlier attempts, keyed by the name of their AnalysisRun object."""
        return {run_name(self.rollout.name, run): run for run in self.record.runs} | self.current


class AnalysisRunSync:
    """Syncs the AnalysisRun objects of one Rollout object, which it reads from `cache`.

    A failed write does not block the release. It is retried in a later reconcile.
    """

    def __init__(self, api: Api, cache: CachedClient, kind: Kind, clock: Clock) -> None:
        self._cache = cache
        self._kind = kind
        self._clock = clock
        self._objects = AnalysisRunClient(api, cache)
        self._statuses: dict[str, dict[str, Any]] = {}
        """The status of each run, even if it is not written yet. The record drops the measurements of finished runs."""
        self._retry_at_s = 0.0
        self._measuring: Object | None = None

    def find_measuring(self) -> Object | None:
        """Return the AnalysisRun object of the run in progress, or None if there is none."""
        return self._measuring

    async def apply_terminations(self, declared: Object, record: Record) -> Record:
        """Return the record, with each analysis run terminated if a user set `spec.terminate` on its AnalysisRun.

        `declared` is the Rollout object that owns the AnalysisRuns.
        """
        owner = declared["metadata"]
        for memory in record.gates:
            if memory.run is None or memory.run.phase.is_terminal:
                continue
            with suppress(BackendError, CommandError):
                name = run_name(owner["name"], memory.run)
                body = await self._cache.get(ANALYSIS_RUN, owner["namespace"], name)
                if body["spec"].get("terminate") and _is_owned_by(body, declared) and _represents(body, memory.run):
                    now = self._clock.now()
                    record = commands.terminate(record, memory.revision, "a client", now, gate=memory.gate)
        return record

    async def sync(self, declared: Object, rollout: Rollout, record: Record, snapshot: Snapshot) -> float | None:
        """Create, update and delete the Rollout's AnalysisRun objects so that they match the runs in the record.

        Returns the seconds until the next try if a write failed, and None otherwise.
        """
        if is_canary(declared):
            return None  # another controller creates its runs now
        revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        desired = DesiredRuns(declared, rollout, record, {str(revision.id): revision.ordinal for revision in revisions})
        uptime_s = self._clock.uptime_s()
        try:
            existing = await self._objects.owned_by(declared)
            self._statuses = {
                name: self._status(desired, name, run, existing.get(name)) for name, run in desired.all.items()
            }
            if uptime_s < self._retry_at_s:
                return self._retry_at_s - uptime_s
            await self._write(desired, existing)
            self._measuring = await self._measuring_object(desired)
            await self._clean_up(desired, [body for name, body in existing.items() if name not in desired.current])
        except NotInstalled:
            return None
        except Exception as error:  # users can write anything into these objects
            where = f"{rollout.namespace}/{rollout.name}"
            text = "%s: cannot write the rollout's AnalysisRuns (the release is not blocked): %s"
            log.warning(text, where, error, exc_info=not isinstance(error, BackendError))
            self._retry_at_s = uptime_s + RETRY_S
            return RETRY_S
        return None

    async def _measuring_object(self, desired: DesiredRuns) -> Object | None:
        names = [name for name, run in desired.current.items() if not run.phase.is_terminal]
        existing = await self._objects.owned_by(desired.declared) if names else {}
        return next((existing[name] for name in names if name in existing), None if names else self._measuring)

    def _status(self, desired: DesiredRuns, name: str, run: AnalysisRun, existing: Object | None) -> dict[str, Any]:
        previous: Mapping[str, Any] = (existing and _represents(existing, run) and existing.get("status")) or {}
        return run_status(run, self._statuses.get(name, previous), analysis_of(desired.rollout, run))

    async def _write(self, desired: DesiredRuns, existing: Mapping[str, Object]) -> None:
        """Update the AnalysisRun objects that exist. Create missing ones, but only for the current attempt's runs."""
        for name, run in desired.all.items():
            if name in existing and _represents(existing[name], run):
                await self._objects.update(existing[name], self._statuses[name])
            elif name in existing and name in desired.current:  # from an earlier record; deleting it requeues us
                await self._objects.delete(existing[name])
            elif name in desired.current:
                await self._create(desired, name, run)

    async def _create(self, desired: DesiredRuns, name: str, run: AnalysisRun) -> None:
        """Create the AnalysisRun object for `run`, unless the analysis in the spec has changed since the run began."""
        analysis = analysis_of(desired.rollout, run)
        number = await self._revision_number(desired, run.revision)
        if analysis is None or number is None or definition_of(analysis) != run.definition:
            return
        context = RunContext(run.revision, desired.record.stable, desired.rollout.template)
        metadata: dict[str, Any] = {"name": name, **run_metadata(self._kind, desired.declared, run, number)}
        metadata["annotations"] |= definition_annotation(desired.rollout, run)
        body = {"metadata": metadata, "spec": run_spec(analysis, context), "status": self._statuses[name]}
        await self._objects.create(desired.rollout.namespace, body)

    async def _revision_number(self, desired: DesiredRuns, revision: RevisionId) -> int | None:
        """Return the revision number that Argo's clients show, or None if it is not known yet."""
        if not desired.ordinals.get(revision):  # it does not exist, or the `workloadRef` workload runs it
            return desired.ordinals.get(revision)
        labels = f"{ROLLOUT_LABEL}={desired.rollout.name}"
        replica_sets, _ = await self._cache.list(REPLICA_SET, desired.rollout.namespace, labels=labels)
        return next((candidate.number for candidate in read_revisions(replica_sets) if candidate.id == revision), None)

    async def _clean_up(self, desired: DesiredRuns, others: list[Object]) -> None:
        """Clean up `others`, the Rollout's AnalysisRun objects that do not belong to the current attempt.

        An unfinished one that is not in the record is marked Inconclusive, because it will get no more measurements.
        Finished ones are deleted once they exceed the history limits or their revision no longer exists.
        """
        finished = [body for body in others if phase_in(body.get("status") or {}).is_terminal]
        for body in others:
            if body["metadata"]["name"] not in desired.all and body not in finished:
                now = format_time(self._clock.now())
                status = body.get("status") or {}
                ended = {"phase": str(AnalysisPhase.INCONCLUSIVE), "message": ORPHANED, "completedAt": now}
                await self._objects.update(body, {"startedAt": now, **status, **ended})
        for body in beyond_history(desired.rollout, finished, desired.ordinals) if desired.ordinals else ():
            await self._objects.delete(body)


class AnalysisRunClient:
    """Reads and writes the AnalysisRun objects of one Rollout object.

    Reads come from the cache, merged with this client's recent writes, which the cache may not have yet. Only
    differences are written. All methods can raise `BackendError`.
    """

    def __init__(self, api: Api, cache: CachedClient) -> None:
        self._api = api
        self._cache = cache
        self._written: dict[str, Object] = {}
        self._deleted: tuple[str, ...] = ()

    async def owned_by(self, declared: Object) -> dict[str, Object]:
        """Return the AnalysisRun objects that the Rollout object owns, by name."""
        owner = declared["metadata"]
        listed, version = await self._cache.list(
            ANALYSIS_RUN, owner["namespace"], labels=f"{ROLLOUT_LABEL}={owner['name']}"
        )
        owned = {body["metadata"]["name"]: body for body in listed if _is_owned_by(body, declared)}
        self._written = {
            name: body for name, body in self._written.items() if is_newer(body["metadata"]["resourceVersion"], version)
        }
        self._deleted = tuple({body["metadata"]["uid"] for body in owned.values()}.intersection(self._deleted))
        owned |= self._written
        return {name: body for name, body in owned.items() if body["metadata"]["uid"] not in self._deleted}

    async def create(self, namespace: str, body: Object) -> None:
        """Create the AnalysisRun object `body`, unless one with the same name exists."""
        name = body["metadata"]["name"]
        with suppress(NotFound):
            await self._cache.get(ANALYSIS_RUN, namespace, name)
            return
        with suppress(AlreadyExists):
            self._written[name] = await self._api.create(ANALYSIS_RUN, namespace, body)

    async def update(self, body: Object, status: Mapping[str, Any]) -> None:
        """Patch the status of the AnalysisRun object `body` to `status`, if the two differ."""
        if patch := merge_patch(body.get("status") or {}, status):
            namespace = body["metadata"]["namespace"]
            name = body["metadata"]["name"]
            with suppress(NotFound):
                self._written[name] = await self._api.patch(ANALYSIS_RUN, namespace, name, {"status": patch})

    async def delete(self, body: Object) -> None:
        """Delete the AnalysisRun object `body`."""
        metadata = body["metadata"]
        with suppress(NotFound):
            await self._api.delete(ANALYSIS_RUN, metadata["namespace"], metadata["name"])
        self._deleted += (metadata["uid"],)


def beyond_history(rollout: Rollout, runs: Iterable[Object], revisions: Collection[str]) -> Iterator[Object]:
    """Yield the AnalysisRun objects in `runs` that should be deleted.

    Those are the runs whose revision is not in `revisions`, and the oldest runs beyond the rollout's
    `successfulRunHistoryLimit` and `unsuccessfulRunHistoryLimit`.
    """
    remaining = {True: rollout.successful_run_history_limit, False: rollout.unsuccessful_run_history_limit}
    for body in sorted(runs, key=lambda body: str(body["metadata"]["creationTimestamp"]), reverse=True):
        successful = phase_in(body.get("status") or {}) is AnalysisPhase.SUCCESSFUL
        orphaned = (body["metadata"].get("labels") or {}).get(HASH_LABEL) not in revisions
        if orphaned or not remaining[successful]:
            yield body
        else:
            remaining[successful] -= 1


def _is_owned_by(body: Object, declared: Object) -> bool:
    """Return True if the Rollout object `declared` owns `body`. An earlier Rollout with its name does not count."""
    return any(owner["uid"] == declared["metadata"]["uid"] for owner in body["metadata"].get("ownerReferences") or ())


def _represents(body: Object, run: AnalysisRun) -> bool:
    """Return True if the AnalysisRun object `body` was created for `run`, not for an earlier run of the same name."""
    return (body.get("status") or {}).get("startedAt") in (None, format_time(run.started_at))

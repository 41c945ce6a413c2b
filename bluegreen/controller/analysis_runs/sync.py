"""Syncs a Rollout's AnalysisRun objects with its record: the record is the truth, and the objects follow it."""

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
from bluegreen.controller.analysis_runs.manifest import run_metadata, run_spec
from bluegreen.controller.analysis_runs.status import phase_in, run_status
from bluegreen.controller.argo.canary import is_canary
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status import run_name
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.writer import merge_patch
from bluegreen.core import commands
from bluegreen.core.analysis import RunContext, definition_of
from bluegreen.core.record import Record
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Analysis, RevisionId, Rollout
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.engine.clock import Clock
from bluegreen.errors import BackendError, CommandError

RETRY_S: Final = 10.0
"""What could not be written is tried again after so long."""
ORPHANED: Final = "ended without a verdict: its release went on without it"
log = logging.getLogger("bluegreen")


@frozen
class DesiredRuns:
    """What the objects are to show."""

    declared: Object
    rollout: Rollout
    record: Record
    ordinals: Mapping[str, int]
    """Those of the revisions that exist; empty when they could not be observed."""

    @property
    def current(self) -> dict[str, AnalysisRun]:
        """The runs of the current attempt, by their objects' names."""
        return {run_name(self.rollout.name, one.run): one.run for one in self.record.gates if one.run}

    @property
    def all(self) -> dict[str, AnalysisRun]:
        """These, and those of earlier attempts."""
        return {run_name(self.rollout.name, one): one for one in self.record.runs} | self.current

    def analysis(self, run: AnalysisRun) -> Analysis | None:
        """What the spec has this run measure."""
        strategy = self.rollout.strategy
        return strategy.pre_promotion_analysis if run.name == PRE_ANALYSIS else strategy.post_promotion_analysis


class AnalysisRunSync:
    """Syncs the AnalysisRun objects of one Rollout object. They are read from `cache`.

    What cannot be written does not hold up the release: it is tried again with a later reconcile.
    """

    def __init__(self, api: Api, cache: CachedClient, kind: Kind, clock: Clock) -> None:
        self._cache = cache
        self._kind = kind
        self._clock = clock
        self._objects = AnalysisRunClient(api, cache)
        self._statuses: dict[str, dict[str, Any]] = {}
        """The status of each run, written or not: once a run is over, the record does not have its measurements."""
        self._retry_at_s = 0.0
        self._measuring: Object | None = None

    def find_measuring(self) -> Object | None:
        """The object of the run that is measuring; None while there is none."""
        return self._measuring

    async def apply_terminations(self, declared: Object, record: Record) -> Record:
        """The record with those runs ended whose objects request it (`spec.terminate`)."""
        owner = declared["metadata"]
        for memory in record.gates:
            if memory.run is None or memory.run.phase.is_terminal:
                continue
            with suppress(BackendError, CommandError):
                name = run_name(owner["name"], memory.run)
                one = await self._cache.get(ANALYSIS_RUN, owner["namespace"], name)
                if one["spec"].get("terminate") and _is_owned_by(one, declared) and _shows(one, memory.run):
                    now = self._clock.now()
                    record = commands.terminate(record, memory.revision, "a client", now, gate=memory.gate)
        return record

    async def sync(self, declared: Object, rollout: Rollout, record: Record, snapshot: Snapshot) -> float | None:
        """Writes what differs from the record. Returns in how many seconds to try again what could not be written."""
        if is_canary(declared):
            return None  # another controller creates its runs now
        seen = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        desired = DesiredRuns(declared, rollout, record, {str(one.id): one.ordinal for one in seen})
        uptime_s = self._clock.uptime_s()
        try:
            found = await self._objects.owned_by(declared)
            self._statuses = {
                name: self._status(desired, name, run, found.get(name)) for name, run in desired.all.items()
            }
            if uptime_s < self._retry_at_s:
                return self._retry_at_s - uptime_s
            await self._write(desired, found)
            self._measuring = await self._measuring_object(desired)
            await self._clean_up(desired, [one for name, one in found.items() if name not in desired.current])
        except NotInstalled:
            return None
        except Exception as error:  # whatever people have written into these objects
            where = f"{rollout.namespace}/{rollout.name}"
            text = "%s: its AnalysisRuns cannot be written, which holds no release up: %s"
            log.warning(text, where, error, exc_info=not isinstance(error, BackendError))
            self._retry_at_s = uptime_s + RETRY_S
            return RETRY_S
        return None

    async def _measuring_object(self, desired: DesiredRuns) -> Object | None:
        names = [name for name, run in desired.current.items() if not run.phase.is_terminal]
        found = await self._objects.owned_by(desired.declared) if names else {}
        return next((found[name] for name in names if name in found), None if names else self._measuring)

    def _status(self, desired: DesiredRuns, name: str, run: AnalysisRun, found: Object | None) -> dict[str, Any]:
        known: Mapping[str, Any] = (found and _shows(found, run) and found.get("status")) or {}
        return run_status(run, self._statuses.get(name, known), desired.analysis(run))

    async def _write(self, desired: DesiredRuns, found: Mapping[str, Object]) -> None:
        """Creates the objects that are missing, and updates the others. Those of earlier attempts may be missing."""
        for name, run in desired.all.items():
            if name in found and _shows(found[name], run):
                await self._objects.update(found[name], self._statuses[name])
            elif name in found and name in desired.current:  # left by an earlier record; its deletion requeues
                await self._objects.delete(found[name])
            elif name in desired.current:
                await self._create(desired, name, run)

    async def _create(self, desired: DesiredRuns, name: str, run: AnalysisRun) -> None:
        """Creates the run's object, if it still measures what is declared."""
        analysis = desired.analysis(run)
        number = await self._revision_number(desired, run.revision)
        if analysis is None or number is None or definition_of(analysis) != run.definition:
            return
        about = RunContext(run.revision, desired.record.stable, desired.rollout.template)
        metadata = {"name": name, **run_metadata(self._kind, desired.declared, run, number)}
        body = {"metadata": metadata, "spec": run_spec(analysis, about), "status": self._statuses[name]}
        await self._objects.create(desired.rollout.namespace, body)

    async def _revision_number(self, desired: DesiredRuns, revision: RevisionId) -> int | None:
        """The number that Argo's clients show for a revision; None while that is not known."""
        if not desired.ordinals.get(revision):  # it does not exist, or is what the workload of `workloadRef` runs
            return desired.ordinals.get(revision)
        labels = f"{ROLLOUT_LABEL}={desired.rollout.name}"
        found, _ = await self._cache.list(REPLICA_SET, desired.rollout.namespace, labels=labels)
        return next((one.number for one in read_revisions(found) if one.id == revision), None)

    async def _clean_up(self, desired: DesiredRuns, others: list[Object]) -> None:
        """Ends runs that the record does not know, since nobody measures them any more, and deletes old ones."""
        over = [one for one in others if phase_in(one.get("status") or {}).is_terminal]
        for one in others:
            if one["metadata"]["name"] not in desired.all and one not in over:
                moment = format_time(self._clock.now())
                status = one.get("status") or {}
                ended = {"phase": str(AnalysisPhase.INCONCLUSIVE), "message": ORPHANED, "completedAt": moment}
                await self._objects.update(one, {"startedAt": moment, **status, **ended})
        for one in beyond_history(desired.rollout, over, desired.ordinals) if desired.ordinals else ():
            await self._objects.delete(one)


class AnalysisRunClient:
    """Reads the AnalysisRun objects of a Rollout object from the cache, together with its own last writes, which the
    cache takes a moment to show. Writes only what differs. Its methods raise `BackendError`."""

    def __init__(self, api: Api, cache: CachedClient) -> None:
        self._api = api
        self._cache = cache
        self._written: dict[str, Object] = {}
        self._deleted: tuple[str, ...] = ()

    async def owned_by(self, declared: Object) -> dict[str, Object]:
        """Those that the Rollout object owns, by name."""
        owner = declared["metadata"]
        found, version = await self._cache.list(
            ANALYSIS_RUN, owner["namespace"], labels=f"{ROLLOUT_LABEL}={owner['name']}"
        )
        there = {one["metadata"]["name"]: one for one in found if _is_owned_by(one, declared)}
        self._written = {
            name: one for name, one in self._written.items() if is_newer(one["metadata"]["resourceVersion"], version)
        }
        self._deleted = tuple({one["metadata"]["uid"] for one in there.values()}.intersection(self._deleted))
        there |= self._written
        return {name: one for name, one in there.items() if one["metadata"]["uid"] not in self._deleted}

    async def create(self, namespace: str, body: Object) -> None:
        """Creates an object, unless there is another one of its name."""
        name = body["metadata"]["name"]
        with suppress(NotFound):
            await self._cache.get(ANALYSIS_RUN, namespace, name)
            return
        with suppress(AlreadyExists):
            self._written[name] = await self._api.create(ANALYSIS_RUN, namespace, body)

    async def update(self, one: Object, status: Mapping[str, Any]) -> None:
        """Writes the status, if it differs."""
        if patch := merge_patch(one.get("status") or {}, status):
            namespace = one["metadata"]["namespace"]
            name = one["metadata"]["name"]
            with suppress(NotFound):
                self._written[name] = await self._api.patch(ANALYSIS_RUN, namespace, name, {"status": patch})

    async def delete(self, one: Object) -> None:
        """Deletes an object."""
        metadata = one["metadata"]
        with suppress(NotFound):
            await self._api.delete(ANALYSIS_RUN, metadata["namespace"], metadata["name"])
        self._deleted += (metadata["uid"],)


def beyond_history(rollout: Rollout, runs: Iterable[Object], revisions: Collection[str]) -> Iterator[Object]:
    """Of the runs of earlier releases, those beyond the rollout's history limits, and those of revisions that do not
    exist any more."""
    left = {True: rollout.successful_run_history_limit, False: rollout.unsuccessful_run_history_limit}
    for one in sorted(runs, key=lambda one: str(one["metadata"]["creationTimestamp"]), reverse=True):
        successful = phase_in(one.get("status") or {}) is AnalysisPhase.SUCCESSFUL
        gone = (one["metadata"].get("labels") or {}).get(HASH_LABEL) not in revisions
        if gone or not left[successful]:
            yield one
        else:
            left[successful] -= 1


def _is_owned_by(one: Object, declared: Object) -> bool:
    """Whether this very Rollout object owns it, and not an earlier one of the same name."""
    return any(owner["uid"] == declared["metadata"]["uid"] for owner in one["metadata"].get("ownerReferences") or ())


def _shows(one: Object, run: AnalysisRun) -> bool:
    """Whether the object is about this run, and not about an earlier one of the same name."""
    return (one.get("status") or {}).get("startedAt") in (None, format_time(run.started_at))

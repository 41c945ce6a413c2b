"""Reconciles a standalone AnalysisRun: takes its measurements, and stores the results in its status."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from functools import partial
from typing import Any, Final

from attrs import evolve

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.entry import CachedObject, is_newer
from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, ROLLOUT_LABEL, Object
from bluegreen.controller.analysis_runs.status import NO_REVISION, phase_in, run_from_status, run_status
from bluegreen.controller.declaration.spec_reader import format_problems
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.reconcilers.rollout.engine_lifecycle import BackgroundContext, restricted_providers
from bluegreen.controller.reconcilers.rollout.next_move import STALE_CACHE_S
from bluegreen.controller.status.parser import parse_time
from bluegreen.controller.status.writer import merge_patch
from bluegreen.core.analysis.run import RunContext, advance
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, BlueGreen, Rollout
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import SpecError
from bluegreen.manifests import read_run
from bluegreen.metrics import Context, Providers

_TTL: Final = {AnalysisPhase.SUCCESSFUL: "secondsAfterSuccess", AnalysisPhase.FAILED: "secondsAfterFailure"}


def needs_no_reconcile(cached: CachedObject) -> bool:
    """Return True if the controller can skip this AnalysisRun, because there is nothing to measure or delete.

    That is the case if the run has no `ttlStrategy`, and has either finished or is run by a Rollout's reconciler.
    """
    return (cached.label is not None or '"completedAt"' in cached.text) and '"ttlStrategy"' not in cached.text


class StandaloneRun:
    """Reconciles one AnalysisRun object. It has the same interface as `Reconciler`.

    A run that belongs to a Rollout is synced by that Rollout's reconciler. This class only deletes such a run when its
    `ttlStrategy` expires.
    """

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        self._key = key
        self._shared = shared
        self._tasks = BackgroundContext[Tasks]()
        self._run: AnalysisRun | None = None
        self._version = ""
        self._spec: Any = None
        self._analysis: Analysis | None = None
        self.marks: set[Mark] = set()
        """Always empty, because a run depends on no other object."""

    async def reconcile(self) -> float | None:
        """Reconcile the run. Return the seconds until the next reconcile, or None to wait for a change.

        Raises `BackendError` if an API request fails.
        """
        body = self._shared.informers.of(ANALYSIS_RUN).get(self._key.namespace, self._key.name)
        if body is None or "deletionTimestamp" in body["metadata"]:
            await self.close()
            return None
        if self._version and is_newer(self._version, body["metadata"]["resourceVersion"]):
            return STALE_CACHE_S
        if phase_in(body.get("status") or {}).is_terminal:
            await self.close()
            return await self._expire(body)
        if ROLLOUT_LABEL in (body["metadata"].get("labels") or {}):
            return None
        return await self._measure(body)

    async def close(self) -> None:
        """Cancel the running measurements."""
        self._run = None
        await self._tasks.close()

    async def _expire(self, body: Object) -> float | None:
        remaining_s = ttl_left_s(body, self._shared.clock.now())
        if remaining_s is None or remaining_s > 0:
            return remaining_s
        with suppress(NotFound):
            await self._shared.connection.api.delete(ANALYSIS_RUN, self._key.namespace, self._key.name)
        return None

    async def _measure(self, body: Object) -> float | None:
        """Save the run's new measurement results in its status, then start the measurements that are due.

        Return the seconds until the next reconcile, or None to wait for a change.
        """
        now = self._shared.clock.now()
        run = self._run or run_from_status(body, now)
        if body["spec"].get("terminate"):
            await self._write(body, run.ended(now, "terminated"))
            return None
        try:
            analysis = self._read_spec(body)
        except SpecError as error:
            message = f"the AnalysisRun has an invalid spec: {format_problems(error.problems)}"
            await self._write(body, evolve(run, phase=AnalysisPhase.ERROR, message=message, finished_at=now))
            return None
        tasks = self._tasks.value or await self._open_tasks()
        outcomes = tasks.outcomes()
        progress = advance(analysis, run, outcomes, RunContext(NO_REVISION), now)
        await self._write(body, progress.run, analysis)
        self._run = progress.run
        tasks.acknowledge(outcomes)
        for task in progress.tasks:
            tasks.start(task)
        return None if progress.when is None else max((progress.when - now).total_seconds(), 0.0)

    def _read_spec(self, body: Object) -> Analysis:
        """Return the analysis that the run declares. Raises `SpecError` with all problems of its spec."""
        if self._analysis is None or body["spec"] != self._spec:
            self._analysis = read_run(body)
            self._spec = body["spec"]
        return self._analysis

    async def _open_tasks(self) -> Tasks:
        context = _measuring_tasks(self._key, self._shared, lambda _: self._shared.queue.add(self._key))
        return await self._tasks.open(context, f"AnalysisRun {self._key}")

    async def _write(self, body: Object, run: AnalysisRun, analysis: Analysis | None = None) -> None:
        before = body.get("status") or {}
        if patch := merge_patch(before, run_status(run, before, analysis)):
            key = self._key
            api = self._shared.connection.api
            updated = await api.patch(ANALYSIS_RUN, key.namespace, key.name, {"status": patch})
            self._version = updated["metadata"]["resourceVersion"]


@asynccontextmanager
async def _measuring_tasks(
    key: ObjectKey, shared: Dependencies, on_finished: Callable[[Outcome], None]
) -> AsyncGenerator[Tasks]:
    """Yield the `Tasks` object that runs a standalone AnalysisRun's measurements in the background.

    The measurements use the installed metric providers, and can read Secrets in the run's namespace. `on_finished` is
    called with the result of each one.
    """
    where = key.namespace, key.name
    placeholder = Rollout(key.name, BlueGreen(key.name), namespace=key.namespace)  # only its namespace is used
    restricted = restricted_providers(
        shared.connection, placeholder, partial(shared.informers.of(ANALYSIS_RUN).get, *where)
    )
    providers = Providers(Context(rollout=key.name, namespace=key.namespace), restricted)
    try:
        async with (
            kubernetes.backend_for(placeholder, shared.connection, metrics=providers, drive=False) as backend,
            Tasks(backend, shared.clock, on_finished) as tasks,
        ):
            yield tasks
    finally:
        await providers.close()


def ttl_left_s(body: Object, now: datetime) -> float | None:
    """Return the seconds until a finished run's `ttlStrategy` expires, or None if the run is kept."""
    status = body.get("status") or {}
    ttl = (body.get("spec") or {}).get("ttlStrategy") or {}
    after_s = ttl.get(_TTL.get(phase_in(status), ""), ttl.get("secondsAfterCompletion"))
    if after_s is None or "completedAt" not in status:
        return None
    return float(after_s) - (now - parse_time(status["completedAt"], now)).total_seconds()

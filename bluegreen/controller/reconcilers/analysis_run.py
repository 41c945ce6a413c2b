"""Reconciles an AnalysisRun that no Rollout has made: takes its measurements, and stores the results in its status."""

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
from bluegreen.core.analysis import RunContext, advance
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, BlueGreen, Rollout
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import SpecError
from bluegreen.manifests import read_run
from bluegreen.metrics import Context, Providers

_TTL: Final = {AnalysisPhase.SUCCESSFUL: "secondsAfterSuccess", AnalysisPhase.FAILED: "secondsAfterFailure"}


def needs_no_reconcile(one: CachedObject) -> bool:
    """Whether there is nothing to do for an AnalysisRun: it is over, or belongs to a Rollout, and has no TTL."""
    return (one.label is not None or '"completedAt"' in one.text) and '"ttlStrategy"' not in one.text


class StandaloneRun:
    """Reconciles one AnalysisRun object, with the methods of a `Reconciler`.

    One that belongs to a Rollout is synced by that Rollout's reconciler. Here it is only deleted when its `ttlStrategy`
    says so.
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
        """Empty: it depends on nothing but the object itself."""

    async def reconcile(self) -> float | None:
        """Does what is due. Returns in how many seconds to requeue; None: only when the object changes.

        Raises `BackendError`.
        """
        one = self._shared.informers.of(ANALYSIS_RUN).get(self._key.namespace, self._key.name)
        if one is None or "deletionTimestamp" in one["metadata"]:
            await self.close()
            return None
        if self._version and is_newer(self._version, one["metadata"]["resourceVersion"]):
            return STALE_CACHE_S
        if phase_in(one.get("status") or {}).is_terminal:
            await self.close()
            return await self._expire(one)
        if ROLLOUT_LABEL in (one["metadata"].get("labels") or {}):
            return None
        return await self._measure(one)

    async def close(self) -> None:
        """Cancels what it measures."""
        self._run = None
        await self._tasks.close()

    async def _expire(self, one: Object) -> float | None:
        left_s = ttl_left_s(one, self._shared.clock.now())
        if left_s is None or left_s > 0:
            return left_s
        with suppress(NotFound):
            await self._shared.connection.api.delete(ANALYSIS_RUN, self._key.namespace, self._key.name)
        return None

    async def _measure(self, one: Object) -> float | None:
        """Takes the next step of the run. Results are saved before anything else is measured."""
        now = self._shared.clock.now()
        run = self._run or run_from_status(one, now)
        if one["spec"].get("terminate"):
            await self._write(one, run.ended(now, "terminated"))
            return None
        try:
            analysis = self._read_spec(one)
        except SpecError as error:
            message = f"nothing is measured: {format_problems(error.problems)}"
            await self._write(one, evolve(run, phase=AnalysisPhase.ERROR, message=message, finished_at=now))
            return None
        tasks = self._tasks.value or await self._open_tasks()
        outcomes = tasks.outcomes()
        progress = advance(analysis, run, outcomes, RunContext(NO_REVISION), now)
        await self._write(one, progress.run, analysis)
        self._run = progress.run
        tasks.acknowledge(outcomes)
        for task in progress.tasks:
            tasks.start(task)
        return None if progress.when is None else max((progress.when - now).total_seconds(), 0.0)

    def _read_spec(self, one: Object) -> Analysis:
        """What is to be measured. Raises `SpecError` with everything that is wrong with it."""
        if self._analysis is None or one["spec"] != self._spec:
            self._analysis = read_run(one)
            self._spec = one["spec"]
        return self._analysis

    async def _open_tasks(self) -> Tasks:
        context = _measuring_tasks(self._key, self._shared, lambda _: self._shared.enqueue(self._key))
        return await self._tasks.open(context, f"AnalysisRun {self._key}")

    async def _write(self, one: Object, run: AnalysisRun, analysis: Analysis | None = None) -> None:
        before = one.get("status") or {}
        if patch := merge_patch(before, run_status(run, before, analysis)):
            key = self._key
            api = self._shared.connection.api
            found = await api.patch(ANALYSIS_RUN, key.namespace, key.name, {"status": patch})
            self._version = found["metadata"]["resourceVersion"]


@asynccontextmanager
async def _measuring_tasks(
    key: ObjectKey, shared: Dependencies, on_finished: Callable[[Outcome], None]
) -> AsyncGenerator[Tasks]:
    """Takes measurements with the installed providers and the Secrets of the run's namespace."""
    where = key.namespace, key.name
    place = Rollout(key.name, BlueGreen(key.name), namespace=key.namespace)  # only names the namespace
    own = restricted_providers(shared.connection, place, partial(shared.informers.of(ANALYSIS_RUN).get, *where))
    providers = Providers(Context(rollout=key.name, namespace=key.namespace), own)
    try:
        async with (
            kubernetes.backend_for(place, shared.connection, metrics=providers, drive=False) as backend,
            Tasks(backend, shared.clock, on_finished) as tasks,
        ):
            yield tasks
    finally:
        await providers.close()


def ttl_left_s(one: Object, now: datetime) -> float | None:
    """In how many seconds a run that is over is to be deleted, by its `ttlStrategy`; None when it is kept."""
    status = one.get("status") or {}
    ttl = (one.get("spec") or {}).get("ttlStrategy") or {}
    after_s = ttl.get(_TTL.get(phase_in(status), ""), ttl.get("secondsAfterCompletion"))
    if after_s is None or "completedAt" not in status:
        return None
    return float(after_s) - (now - parse_time(status["completedAt"], now)).total_seconds()

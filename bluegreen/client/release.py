"""`release`, which runs one release from start to finish on an engine that the caller has opened."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Final

from attrs import evolve

from bluegreen.client.client import Judge, Request
from bluegreen.client.job.check import require_arguments
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, STOP_GRACE_S, Job, JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.output import LoggedProgress, ProgressOutput
from bluegreen.client.signals import StopSignal, library_signals, remember_signal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.reading import StoredReading
from bluegreen.client.stored.writer import RecordWriter
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.verdict import Ending, Goal
from bluegreen.engine.engine import Engine, driver_of
from bluegreen.engine.follow import EngineSource, follow, with_retries
from bluegreen.engine.status import supervisor_of

_RECHECK_S: Final = 1.0
"""Seconds after which the job looks at a running engine's last step again, for its own time limits."""


async def release(
    engine: Engine,
    rollout: Rollout,
    *,
    check: Callable[[RevisionId], bool | Awaitable[bool]] | None = None,
    timeout_s: float | None = None,
    by: str = "",
    abort_on_stop: bool = False,
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S,
) -> ReleaseReport:
    """Apply the rollout and wait until the release ends. The work may be done by `engine` or by another process.

    `check` is your own test of the preview. The revision is not promoted until it returns True, whatever the strategy
    says, and a pass also ends the manual pause. False aborts the release. So does an exception or a result that is not
    a bool, and the error is raised after the rollback. A plain function runs in a thread. Like every gate, the check is
    skipped in a first deployment, a fast-track rollback and after `promote --full`.

    With `abort_on_stop`, a timeout, a cancellation or SIGTERM aborts this call's attempt if it is not Healthy yet.
    SIGTERM is caught only if the application has no handler for it. Outside the main thread, the option raises
    `CommandError`. The wait for any rollback is limited to `rollback_timeout_s` seconds.

    The call returns when the rollout is Healthy. The old revision is scaled down later, and `afterRetirement` hooks run
    after that, so keep an engine running for them.

    Transient backend errors are retried until the timeout. Raises `SpecError` for an invalid rollout, and
    `PermanentBackendError` or `RecordError` if an operator must act.
    """
    if check is not None:
        require_arguments(check, "revision")
    options = JobOptions(by, check, abort_on_stop, rollback_timeout_s)
    job = Job(_EngineClient(engine), rollout, options, LoggedProgress(), engine.clock)
    with StopSignal(timeout_s, library_signals(sigterm=abort_on_stop)) as stop:
        await job.run(stop, job.apply, STOP_GRACE_S if abort_on_stop else 0.0)
    if job.check.error is not None:
        raise job.check.error
    if engine.last_error and not job.evidence.last_error:
        job.evidence.last_error = f"the last reconcile step failed: {engine.last_error}"
    report = job.report()
    if stop.caught and report.ok:
        remember_signal(stop.caught)
    return evolve(report, stopped=stop.caught is not None)


class _EngineClient(RecordWriter):
    """Saves through the caller's engine, and never starts or stops it."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine

    def _connect(self) -> AbstractAsyncContextManager[Engine]:
        return nullcontext(self._engine)

    def _wake(self) -> None:
        driver_of(self._engine).wake.set()

    async def follow(
        self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal, request: Request | None
    ) -> Ending:
        async def judge_state(state: RolloutState | None) -> Ending | None:
            return (await judge(StoredReading.of(state))).if_final() if state else None

        if request is not None:
            await with_retries(request)
        source = EngineSource(driver_of(self._engine), lambda: _observe(self._engine), _RECHECK_S)
        return await follow(source, judge_state, stop) or Ending(stop.received)


async def _observe(engine: Engine) -> RolloutState | None:
    """Return the last step of a running engine, or else read the backend."""
    driver = driver_of(engine)
    if not driver.is_running:
        observation = await driver.reader.observe()
        record = observation.stored.record
        # Finding the supervisor takes a request, and only `as_supervisor_sees` needs it here.
        supervisor = await supervisor_of(driver) if record and record.findings.recreating else None
        return RolloutState(observation, engine.clock.now(), supervisor)
    if driver.failure is not None:
        raise driver.failure
    if (step := driver.last) is None or engine.last_error:
        return None
    return RolloutState.after_step(
        step.look.rollout, step.look.snapshot, step.decision, engine.clock.now(), os.getpid()
    )

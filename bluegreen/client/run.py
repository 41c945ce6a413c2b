"""Releases one rollout of a manifest, for `deploy()` and `bluegreen run`."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager
from functools import partial

from attrs import evolve, frozen

from bluegreen.client.file_calendars import check_calendars
from bluegreen.client.job.job import RETRY_DELAY_S, JobOptions, ReleaseJob, RolloutGone
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import Ending, Until
from bluegreen.client.stored.supervise import SaveCommand, run_or_follow
from bluegreen.client.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.record import Healthy, Record, elapsed
from bluegreen.core.retirement import failed_hook, has_pending_hooks
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.policy_version import POLICY_VERSION, policy_mismatch
from bluegreen.core.spec.windows import Calendar
from bluegreen.engine.clock import Clock
from bluegreen.engine.engine import Engine
from bluegreen.errors import BackendError, Problem, SpecError
from bluegreen.notifications.policy.notifier import shared_notify_queue


@frozen
class FinishedRelease:
    """How a release ended. `job` is None if a controller ran the release."""

    ending: Ending
    report: ReleaseReport
    handle: RolloutHandle
    job: ReleaseJob | None = None


@shared_notify_queue()
async def release_manifest(
    store: RolloutStore,
    rollout: Rollout,
    objects: Sequence[ManifestObject],
    options: JobOptions,
    progress: ProgressOutput,
    stop: StopSignal,
    *,
    several: bool = False,
) -> FinishedRelease:
    """Create what the rollout needs, apply it, and reconcile it or follow the process that does.

    `objects` are all objects that the manifest declares. If `several` rollouts are released together, an unchanged one
    does not wait for scale-downs, unless another one depends on it, or a scale-down or a hook is due.
    """
    handle = store.handle_for(rollout)
    await handle.finish_deletion()
    await handle.use_manifest(rollout, objects)
    await handle.check_secrets(rollout)
    calendars = await check_calendars(store, handle, objects, rollout, progress.echo)
    controller = await store.controller_for(objects, rollout, options)
    if controller is None and (mismatch := policy_mismatch(rollout)):  # only a controller can get the policy later
        path = ("metadata", "annotations", POLICY_VERSION)
        raise SpecError([Problem(path, mismatch, "pass that policy together with the Rollout")])
    if stop.received not in SIGNALLED:
        await store.compare(objects, rollout, progress.echo)
        await store.create_missing(objects, rollout, progress.echo)
    if controller is not None:
        ending, report = await controller.run(progress, stop)
        return FinishedRelease(ending, report, handle)
    rollout = await store.with_replicas(objects, rollout)
    finished = await _release(handle, rollout, options, progress, stop, several, calendars)
    if rollout.restart_at is not None and store.backend == "local" and finished.ending.code is Exit.OK:
        from bluegreen.client.restart import await_restart_at  # the local backend needs Linux

        await await_restart_at(handle, progress, stop)
    return finished


async def _release(
    handle: RolloutHandle,
    rollout: Rollout,
    options: JobOptions,
    progress: ProgressOutput,
    stop: StopSignal,
    several: bool,
    calendars: tuple[Calendar, ...],
) -> FinishedRelease:
    job = job_for(handle, rollout, options)

    async def apply(engine: Engine) -> ReleaseJob:
        await job.apply(engine)
        if job.retried:
            progress.echo(f"Retrying revision {job.evidence.revision}, because {job.retried}")
        elif job.evidence.failed_attempt is not None:
            progress.echo(f"Revision {job.evidence.revision} is not tried again without retry. Its last result follows")
        if several and is_unchanged(job) and not (options.order.has_dependents or _has_work_due(job)):
            job.options = evolve(options, until=Until.HEALTHY)
        return job

    return await run_job(handle, job, apply, progress, stop, calendars)


def job_for(handle: RolloutHandle, rollout: Rollout, options: JobOptions) -> ReleaseJob:
    """Return a job that saves its commands through the handle."""
    return ReleaseJob(rollout, options, partial(_command_engine, handle, rollout), Clock())


async def run_job(
    handle: RolloutHandle,
    job: ReleaseJob,
    apply: SaveCommand | None,
    progress: ProgressOutput,
    stop: StopSignal,
    calendars: tuple[Calendar, ...] = (),
) -> FinishedRelease:
    """Call `apply` until the job's change is saved, and reconcile the rollout or follow it until the job ends."""
    rollout = job.evidence.rollout

    async def wait(stop: StopSignal) -> Ending:
        if job.needs_apply and stop.received in SIGNALLED:
            return Ending(stop.received)
        while True:
            try:
                return await run_or_follow(
                    handle, rollout, progress, stop, job, save=apply if job.needs_apply else None, calendars=calendars
                )
            except BackendError as error:
                if error.permanent or job.evidence.revision is None:  # Until the first save, giving up is harmless.
                    raise
                progress.failure(f"error: {error}")
                if await stop.sleep(error.retry_after_s or RETRY_DELAY_S):
                    return Ending(stop.received, str(error))

    ending = await job.run(wait, stop)
    return FinishedRelease(ending, job.report(), handle, job)


async def await_hooks(
    store: RolloutStore, finished: FinishedRelease, progress: ProgressOutput, stop: StopSignal
) -> tuple[Exit, Record | None]:
    """Return the exit code for the `afterRetirement` hooks of a successful release, and the record that shows them.

    A release by a controller has not waited for them yet.
    """
    record = finished.job.evidence.record if finished.job else None
    code = None
    name = f"{finished.handle.namespace}/{finished.handle.plain}"
    if finished.job is None and (handle := await store.controlled(name)):
        from bluegreen.client.controlled.follow import until_hooks_end  # slow to import

        code, record = await until_hooks_end(handle, finished.report.revision, progress, stop)
    return code or (Exit.DEGRADED if record and failed_hook(record) else Exit.OK), record


@asynccontextmanager
async def _command_engine(handle: RolloutHandle, rollout: Rollout) -> AsyncGenerator[Engine]:
    if not await handle.exists():  # connecting would create its state directory again
        raise RolloutGone(f"rollout {handle.name} does not exist")
    async with handle.connect(rollout) as backend:
        yield Engine(rollout, backend)


def is_unchanged(job: ReleaseJob) -> bool:
    """Return True if the job's rollout was already stored and Healthy."""
    record = job.before.record if job.before else None
    healthy = record is not None and isinstance(record.phase, Healthy) and record.current == job.evidence.revision
    return healthy and not job.changed


def _has_work_due(job: ReleaseJob) -> bool:
    """Return True if the delay of an old revision has expired, or an `afterRetirement` hook has yet to finish."""
    record = job.before.record if job.before else None
    if record is None:
        return False
    now = Clock().now()
    return has_pending_hooks(job.evidence.rollout, record) or any(
        old.delay_s is not None and elapsed(old.since or record.phase.since, now).total_seconds() >= old.delay_s
        for old in record.retained
    )

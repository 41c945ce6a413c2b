"""Releases one rollout of a manifest, for `deploy()` and `bluegreen run`."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from bluegreen.client.client import Client
from bluegreen.client.file_calendars import check_calendars
from bluegreen.client.job.job import Job, JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.opening import client_of
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import ManifestObject, RolloutStore
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.record import Healthy, elapsed
from bluegreen.core.retirement import failed_hook, has_pending_hooks
from bluegreen.core.spec import Rollout
from bluegreen.core.verdict import Ending, Until
from bluegreen.engine.clock import Clock
from bluegreen.errors import BluegreenError
from bluegreen.notifications.policy.notifier import shared_notify_queue

OBSERVE_S: Final = 5.0
"""How long, in seconds, the observation for a report may take."""


@frozen
class FinishedRelease:
    """How a release ended."""

    ending: Ending
    report: ReleaseReport
    client: Client
    job: Job

    @property
    def code_for_dependents(self) -> Exit:
        """The exit code, except that a failed `afterRetirement` hook stops no other rollout."""
        return Exit.OK if self.report.ok and self.ending.code is Exit.DEGRADED else Exit(self.report.exit_code)


async def prepare_release(
    store: RolloutStore,
    rollout: Rollout,
    objects: Sequence[ManifestObject],
    options: JobOptions,
    report: Callable[[str], None],
) -> tuple[Client, Rollout]:
    """Check the job's files against the store, and return the client with the rollout to apply. This changes nothing.

    `objects` are all objects that the manifest declares. `report` gets the warnings.
    """
    handle = await store.handle_to_release(rollout)
    await handle.use_manifest(rollout, objects)
    await handle.check_secrets(rollout)
    calendars = await check_calendars(store, handle, objects, rollout, report)
    client = client_of(handle)
    prepared = await client.prepare(store, rollout, objects, calendars, has_check=options.check is not None)
    await store.compare(objects, rollout, report)
    return client, prepared


@shared_notify_queue()
async def release_manifest(
    store: RolloutStore,
    rollout: Rollout,
    objects: Sequence[ManifestObject],
    options: JobOptions,
    output: ProgressOutput,
    stop: StopSignal,
    *,
    several: bool = False,
) -> FinishedRelease:
    """Create what the rollout needs, apply it, and follow the release.

    If `several` rollouts are released together, an unchanged one does not wait for scale-downs, unless another one
    depends on it, or a scale-down or a hook is due.
    """
    await store.handle_for(rollout).finish_deletion()
    client, rollout = await prepare_release(store, rollout, objects, options, output.echo)
    if stop.received not in SIGNALLED:
        await store.create_missing(objects, rollout, output.echo)
    job = Job(client, rollout, options, output)

    async def apply() -> None:
        await job.apply()
        needs_retirement = job.goal.has_dependents or _has_work_due(job)
        if several and is_unchanged(job) and not needs_retirement:
            job.goal = evolve(job.goal, until=Until.HEALTHY)

    finished = await finish(client, job, await job.run(stop, apply))
    if rollout.restart_at is not None and store.backend == "local" and finished.ending.code is Exit.OK:
        from bluegreen.client.restart import await_restart_at  # the local backend needs Linux

        await await_restart_at(client.handle, output, stop)
    return finished


async def finish(client: Client, job: Job, ending: Ending) -> FinishedRelease:
    """Return the result of a job that has ended. If it has only read a status, observe the rollout for its report."""
    reading = job.evidence.reading
    if reading is not None and reading.state is None and not ending.is_deleted:
        with suppress(BluegreenError, TimeoutError):  # the account may be unable to read more than the status
            async with asyncio.timeout(OBSERVE_S):
                job.evidence.note_state(await client.observe())
    return FinishedRelease(ending, job.report(), client, job)


def is_unchanged(job: Job) -> bool:
    """Return True if the job's rollout was already stored and Healthy."""
    if job.applied is None or job.applied.is_changed or (record := job.applied.before) is None:
        return False
    return isinstance(record.phase, Healthy) and job.applied.revision in (None, record.current)


def _has_work_due(job: Job) -> bool:
    """Return True if the delay of an old revision has expired, or an `afterRetirement` hook has not passed."""
    record = job.applied.before if job.applied else None
    if record is None:
        return False
    if has_pending_hooks(job.evidence.rollout, record) or failed_hook(record):
        return True
    now = Clock().now()
    return any(
        old.delay_s is not None and elapsed(old.since or record.phase.since, now).total_seconds() >= old.delay_s
        for old in record.retained
    )

"""`promote()` and `undo()`: a later CI job's command for a stored rollout, with a report of the release."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from functools import partial
from typing import Final, Literal

from attrs import evolve

from bluegreen.client.ci_call import (
    BackendOptions,
    PathName,
    UntilName,
    final_report,
    job_options,
    run_blocking,
    run_call,
)
from bluegreen.client.commands import record_of, save_command, send_command
from bluegreen.client.dependents import search_dependents
from bluegreen.client.job.evidence import unapplied_report
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, JobOptions, ReleaseJob
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.lookup import find_any, revision_id
from bluegreen.client.operator_command import OperatorCommand
from bluegreen.client.output import LoggedProgress
from bluegreen.client.run import FinishedRelease, job_for, run_job
from bluegreen.client.signals import StopSignal, take_remembered_signal
from bluegreen.client.stored.finish import Until
from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.client.undo import plan_undo, send_undo
from bluegreen.client.unstarted import must_have_started
from bluegreen.core.python_gates import with_code_of
from bluegreen.core.record import Healthy, PauseReason, Promoting, Record
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.engine import Engine
from bluegreen.engine.validation import validate
from bluegreen.errors import BluegreenError, CommandError
from bluegreen.ports import Backend, Stored
from bluegreen.ports.functions import MetricSource

log = logging.getLogger("bluegreen")

_NAME: Final = re.compile(r"([a-z0-9-]+/)?[^/]+")


def promote(
    name: str | Rollout,
    *,
    revision: int | str | None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    until: UntilName | None = None,
    timeout_s: float | None = None,
    abort_on_stop: bool = True,
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S,
    by: str = "",
    context: str | None = None,
    namespace: str | None = None,
    state_dir: PathName | None = None,
    secrets_dir: PathName | None = None,
    metrics: Mapping[str, MetricSource] | None = None,
) -> ReleaseReport:
    """End a release's manual pause, wait until it is Healthy, and return a report. No other gate is skipped.

    - `name`: the rollout's name, or `NAMESPACE/NAME`. If its gates are Python code, pass the `Rollout` instead.
    - `revision`: the ID or number of the revision that was approved, such as an earlier report's `revision`.

    The other arguments are those of `deploy`. A revision that is promoted already is only followed. Raises
    `StaleCommand` if it is not the current revision, and `IllegalCommand` if it failed before any promotion.
    """
    target = BackendOptions(backend, context, namespace, state_dir, secrets_dir, metrics)
    options = job_options(by, until, Until.HEALTHY, abort_on_stop, rollback_timeout_s)
    wanted = "" if revision is None else str(revision).strip()
    if not wanted:
        raise CommandError("the revision to promote is empty: check that the earlier job has released one")

    async def work(store: RolloutStore, stop: StopSignal) -> list[ReleaseReport]:
        store = await store.containing(_name_of(name))
        handle = await find_any(store, _name_of(name))
        rollout = await _stored_rollout(handle, name)
        order = OperatorCommand("promote", await revision_id(handle, wanted), by=by)
        record = await record_of(handle)
        if signal := take_remembered_signal() or stop.caught:
            return [unapplied_report(rollout, signal)]
        # The abort of a rollback would leave the traffic on the revision that is being undone.
        own_options = evolve(options, abort_on_stop=False) if record and record.is_return else options
        is_needed = record is None or not _is_promoted(record, order.revision)
        if handle.is_controlled:
            from bluegreen.client.controlled.command_job import follow_command  # slow to import

            send = partial(send_command, handle, order.name, order.revision, by=by) if is_needed else None
            ending, report = await follow_command(store, handle, rollout, order.revision, send, own_options, stop)
            finished = FinishedRelease(ending, report, handle)
        else:
            if record and is_needed:  # refuse before this process becomes the supervisor, which starts replicas
                order.apply(rollout, record, Clock().now())
            finished = await _promote_stored(handle, rollout, order, own_options, stop)
        return [await final_report(store, finished, options, stop)]

    return run_blocking(lambda: run_call(target, options, timeout_s, work), "promote")[0]


def undo(
    name: str | Rollout,
    *,
    to_revision: int | str | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    until: UntilName | None = None,
    timeout_s: float | None = None,
    by: str = "",
    context: str | None = None,
    namespace: str | None = None,
    state_dir: PathName | None = None,
    secrets_dir: PathName | None = None,
    metrics: Mapping[str, MetricSource] | None = None,
) -> ReleaseReport:
    """Roll back as `bluegreen undo` does, wait until the earlier revision is Healthy, and return a report.

    `to_revision` is the ID or number of a revision. The default is the last good one. The other arguments are those of
    `promote`. A signal or the timeout ends only the wait, and never aborts the rollback.

    Raises `IllegalCommand` if there is no revision to go back to, or if the last release was already a rollback.
    """
    target = BackendOptions(backend, context, namespace, state_dir, secrets_dir, metrics)
    options = job_options(by, until, Until.HEALTHY, False, ROLLBACK_TIMEOUT_S)

    async def work(store: RolloutStore, stop: StopSignal) -> list[ReleaseReport]:
        store = await store.containing(_name_of(name))
        handle = await find_any(store, _name_of(name))
        plan = await plan_undo(handle, None if to_revision is None else str(to_revision).strip())
        log.info("%s: %s", handle.name, plan.headline)
        for warning in plan.warnings:
            log.warning("%s: %s", handle.name, warning)
        send = partial(send_undo, handle, plan, by)
        rollout = await _stored_rollout(handle, name)
        if handle.is_controlled:
            from bluegreen.client.controlled.command_job import follow_command  # slow to import

            ending, report = await follow_command(store, handle, rollout, plan.target, send, options, stop)
            finished = FinishedRelease(ending, report, handle)
        else:
            await send()
            job = job_for(handle, rollout.with_template(plan.undone.template), options)
            job.follow_command(Stored("", plan.source.record, plan.source.rollout), plan.target)
            job.evidence.applied = True
            finished = await run_job(handle, job, None, LoggedProgress(), stop)
        await search_dependents(store, handle, plan.target, log.warning)
        return [await final_report(store, finished, options, stop)]

    return run_blocking(lambda: run_call(target, options, timeout_s, work), "undo")[0]


def _name_of(given: object) -> str:
    if isinstance(given, Rollout):
        return given.name if given.namespace == "default" else f"{given.namespace}/{given.name}"
    if not isinstance(given, str) or not _NAME.fullmatch(given) or given.endswith((".yaml", ".yml")):
        raise CommandError(f"{given!r} is not the name of a rollout: pass its metadata.name, not its manifest")
    return given


async def _stored_rollout(handle: RolloutHandle, given: str | Rollout) -> Rollout:
    """Return the stored rollout, with the code of the gates in `given`."""
    try:
        stored = await handle.declared()
    except BluegreenError:
        if not handle.is_controlled:
            raise
        # A request to the controller needs neither a valid spec nor access to the policy.
        return Rollout(handle.plain, BlueGreen("unknown", auto_promotion_enabled=False), {}, namespace=handle.namespace)
    return with_code_of(given, stored) if isinstance(given, Rollout) else stored


def _is_promoted(record: Record, revision: RevisionId) -> bool:
    """Return True if the revision is past its pause, as in a first deployment or when the job runs again."""
    phase = record.phase
    if isinstance(phase, Promoting) and phase.reason is PauseReason.INCONCLUSIVE:
        return False  # the command runs the analysis again
    return record.current == revision and isinstance(phase, Promoting | Healthy)


async def _promote_stored(
    handle: RolloutHandle, rollout: Rollout, order: OperatorCommand, options: JobOptions, stop: StopSignal
) -> FinishedRelease:
    await handle.check_secrets(rollout)
    job = job_for(handle, rollout, options)

    async def save(engine: Engine) -> ReleaseJob:
        await must_have_started(handle, engine, order, "")
        # Without one of its metric functions, the analysis after the switch could not verify the live revision.
        remaining = evolve(rollout, strategy=evolve(rollout.strategy, pre_promotion_analysis=None))
        validate(remaining, engine.backend, running=engine.tasks.is_entered)
        stored = await engine.backend.records.load()
        job.follow_command(stored, order.revision)
        if not (stored.record and _is_promoted(stored.record, order.revision)):
            await save_command(handle, engine, order)
        job.evidence.applied = True
        return job

    return await run_job(handle, job, save, LoggedProgress(), stop)

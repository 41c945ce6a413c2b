"""`promote()` and `undo()`: a later CI job's command for a stored rollout, with a report of the release."""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, Literal

from bluegreen.client.ci_call import (
    BackendOptions,
    PathName,
    UntilName,
    final_report,
    job_options,
    run_blocking,
    run_call,
)
from bluegreen.client.client import Client
from bluegreen.client.dependents import search_dependents
from bluegreen.client.job.evidence import unapplied_report
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, Job
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.lookup import find_any, revision_id
from bluegreen.client.opening import client_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.run import finish
from bluegreen.client.signals import StopSignal, take_remembered_signal
from bluegreen.client.stores.base import RolloutStore
from bluegreen.client.undo import plan_undo
from bluegreen.core.operator_command import Command
from bluegreen.core.python_gates import with_code_of
from bluegreen.core.record import Healthy, PauseReason, Promoting, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.verdict import Until
from bluegreen.engine.clock import Clock
from bluegreen.errors import BluegreenError, CommandError
from bluegreen.ports import Backend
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
        _, client = await _open(store, name)
        command = Command("promote", await revision_id(client.handle, wanted), by=by)
        rollout = await _rollout_of(client, name)
        record = await client.record()
        if signal := take_remembered_signal() or stop.caught:
            return [unapplied_report(rollout, signal)]
        if record and not _is_promoted(record, command.revision):
            command.apply(rollout, record, Clock().now())  # refuse before this process supervises, and starts replicas
        job = Job(client, rollout, options, LoggedProgress())

        async def send() -> None:
            before = await client.record()
            if not (before and _is_promoted(before, command.revision)):
                await client.send(command)
            job.note_request(before, command.revision)

        return [final_report(await finish(client, job, await job.run(stop, send)))]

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
        store, client = await _open(store, name)
        plan = await plan_undo(client, None if to_revision is None else str(to_revision).strip())
        log.info("%s: %s", client.handle.name, plan.headline)
        for warning in plan.warnings:
            log.warning("%s: %s", client.handle.name, warning)
        await plan.send(by)
        job = Job(client, await _rollout_of(client, name), options, LoggedProgress())
        job.note_request(plan.source.record, plan.target)
        finished = await finish(client, job, await job.run(stop))
        await search_dependents(store, client.handle, plan.target, log.warning)
        return [final_report(finished)]

    return run_blocking(lambda: run_call(target, options, timeout_s, work), "undo")[0]


def _name_of(given: object) -> str:
    if isinstance(given, Rollout):
        return given.name if given.namespace == "default" else f"{given.namespace}/{given.name}"
    if not isinstance(given, str) or not _NAME.fullmatch(given) or given.endswith((".yaml", ".yml")):
        raise CommandError(f"{given!r} is not the name of a rollout: pass its metadata.name, not its manifest")
    return given


async def _open(store: RolloutStore, given: object) -> tuple[RolloutStore, Client]:
    store = await store.containing(_name_of(given))
    return store, client_of(await find_any(store, _name_of(given)))


async def _rollout_of(client: Client, given: str | Rollout) -> Rollout:
    """Return the rollout for the report. The client gets the code of the gates in `given`."""
    rollout = await client.rollout(given if isinstance(given, Rollout) else None)
    with suppress(BluegreenError):  # a request to a controller needs neither a valid spec nor access to the policy
        return with_code_of(rollout, await client.handle.declared())
    return rollout


def _is_promoted(record: Record, revision: RevisionId) -> bool:
    """Return True if the revision is past its pause, as in a first deployment or when the job runs again."""
    phase = record.phase
    if isinstance(phase, Promoting) and phase.reason is PauseReason.INCONCLUSIVE:
        return False  # the command runs the analysis again
    return record.current == revision and isinstance(phase, Promoting | Healthy)

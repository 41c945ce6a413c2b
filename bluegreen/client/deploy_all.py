"""`deploy_all()`: several releases in one call, in the order of their dependencies."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from typing import Literal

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
from bluegreen.client.deploy import Manifest, PreviewCheck, load_rollouts, with_check
from bluegreen.client.job.evidence import JobEvidence, unapplied_report
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S
from bluegreen.client.job.outcome import JobOutcome
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.manifest import is_named, only_rollout, with_image
from bluegreen.client.order import PlannedRelease, plan_releases, release_in_order
from bluegreen.client.output import LoggedProgress
from bluegreen.client.run import release_manifest
from bluegreen.client.signals import StopSignal, take_remembered_signal
from bluegreen.client.stores.base import RolloutStore
from bluegreen.client.stores.selection import LOCAL
from bluegreen.client.version_label import warn_of_image_option
from bluegreen.core.exit_code import Exit, code_of
from bluegreen.core.spec import Rollout
from bluegreen.core.verdict import Until
from bluegreen.errors import BluegreenError, CommandError
from bluegreen.io.descriptors import DescriptorLimit
from bluegreen.ports import Backend
from bluegreen.ports.functions import MetricSource
from bluegreen.views.results import ReleaseResult

log = logging.getLogger("bluegreen")


def deploy_all(
    manifest: Manifest,
    *,
    images: Mapping[str, str] | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    check: Mapping[str, PreviewCheck] | None = None,
    until: UntilName | None = None,
    retry: bool = False,
    timeout_s: float | None = None,
    abort_on_stop: bool = True,
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S,
    by: str = "",
    context: str | None = None,
    namespace: str | None = None,
    state_dir: PathName | None = None,
    secrets_dir: PathName | None = None,
    metrics: Mapping[str, MetricSource] | None = None,
) -> dict[str, ReleaseReport]:
    """Release all rollouts of a manifest as `bluegreen run` does, and return their reports by rollout name.

    A rollout starts when those in its `after` list are released, and their old revisions are gone. The others run
    concurrently. Invalid input raises an error before anything is changed. A later error is logged, and gives its
    rollout a report with the reason `error`.

    - `manifest`: a file or directory, a list of them, or a list of `Rollout` objects.
    - `images`: the images to release, by rollout name. Write `CONTAINER=IMAGE` if the pod has several containers.
    - `check`: the tests of the previews, by rollout name.

    A name that occurs in several namespaces is written `NAMESPACE/NAME`. The other arguments are those of `deploy`.
    `timeout_s` limits the whole call, and `until` does not apply to a dependency.
    """
    target = BackendOptions(backend, context, namespace, state_dir, secrets_dir, metrics)
    options = job_options(by, until, Until.RETIRED, abort_on_stop, rollback_timeout_s, retry=retry)
    names = list[str]()

    async def release(store: RolloutStore, stop: StopSignal) -> list[ReleaseReport]:
        declared, loaded = load_rollouts(store, manifest, None, namespace)
        if isinstance(backend, Backend):
            only_rollout(declared, "a Backend object holds only one, so use 'local' or 'kubernetes'")
        names.extend(_names_of(declared))
        rollouts = list(declared)
        for position, image in _by_position(declared, images, "images").items():
            rollouts[position] = _with_image(declared[position], image)
        checks = _by_position(declared, check, "check")
        if signal := take_remembered_signal():
            return [unapplied_report(rollout, signal) for rollout in rollouts]
        for rollout, before in zip(rollouts, declared, strict=True):
            if rollout is not before:
                await warn_of_image_option(store, rollout, declared, LoggedProgress().echo)
        rollouts = [await store.with_namespace(rollout) for rollout in rollouts]
        checked = [with_check(options, checks.get(index), store, rollout) for index, rollout in enumerate(rollouts)]
        plan = await plan_releases(store, rollouts, loaded, checked)
        return await _release_plan(store, plan, stop)

    reports = run_blocking(lambda: run_call(target, options, timeout_s, release), "deploy_all")
    return dict(zip(names, reports, strict=True))


def _names_of(rollouts: Sequence[Rollout]) -> list[str]:
    counts = Counter(rollout.name for rollout in rollouts)
    return [
        rollout.name if counts[rollout.name] == 1 else f"{rollout.namespace}/{rollout.name}" for rollout in rollouts
    ]


def _by_position[T](rollouts: Sequence[Rollout], by_name: Mapping[str, T] | None, option: str) -> dict[int, T]:
    """Return an option's values by the position of their rollouts. Raises `CommandError` for an unknown name."""
    given: object = by_name
    if not isinstance(given, Mapping | None):
        example = f"{option}={{{rollouts[0].name!r}: ...}}"
        raise CommandError(f"{option} must be a dictionary by rollout name, got {type(given).__name__}: use {example}")
    values = dict[int, T]()
    for name, value in (by_name or {}).items():
        named = [index for index, rollout in enumerate(rollouts) if is_named(rollout, name)]
        if len(named) != 1:
            raise CommandError(f"{name!r} in {option} names no single rollout; use: {', '.join(_names_of(rollouts))}")
        values[named[0]] = value
    return values


def _with_image(rollout: Rollout, given: object) -> Rollout:
    if not isinstance(given, str) or not given.strip():
        raise CommandError(f"the image of {rollout.name} must be a string such as shop:v2, got {given!r}")
    container, _, image = given.rpartition("=")
    return with_image(rollout, image, container or None)


async def _release_plan(store: RolloutStore, plan: Sequence[PlannedRelease], stop: StopSignal) -> list[ReleaseReport]:
    reports = dict[PlannedRelease, ReleaseReport]()

    async def release(planned: PlannedRelease) -> Exit:
        rollout = planned.rollout
        try:
            finished = await release_manifest(
                store, rollout, planned.objects, planned.options, LoggedProgress(), stop, several=len(plan) > 1
            )
            reports[planned] = final_report(finished)
        except Exception as error:  # raising it would leave the other releases half done
            log.exception("%s: the release ended with an error", rollout.name)
            reports[planned] = _error_report(rollout, error)
            return Exit(reports[planned].exit_code)
        return finished.code_for_dependents

    if store.backend == LOCAL:
        DescriptorLimit(LoggedProgress().echo).make_room(len(plan))
    await release_in_order(plan, release, reports.__setitem__, stop)
    return [reports[planned] for planned in plan]


def _error_report(rollout: Rollout, error: Exception) -> ReleaseReport:
    outcome = JobOutcome(ReleaseResult.LATE, "error", f"internal error ({type(error).__name__})", Exit.INTERNAL)
    if isinstance(error, BluegreenError):  # the text of any other error may have a secret
        outcome = evolve(outcome, why=str(error), code=code_of(error))
    now = datetime.now(UTC)
    return JobEvidence(rollout, now).report_of(outcome, now)

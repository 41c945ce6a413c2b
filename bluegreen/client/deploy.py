"""`deploy()` and `deploy_async()`: a complete release in one call."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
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
from bluegreen.client.job.check import call_in_thread, require_arguments
from bluegreen.client.job.evidence import unapplied_report
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.manifest import (
    objects_for,
    only_rollout,
    read_manifest,
    select_rollouts,
    show_warnings,
    with_image,
)
from bluegreen.client.output import LoggedProgress
from bluegreen.client.run import release_manifest
from bluegreen.client.signals import StopSignal, take_remembered_signal
from bluegreen.client.stores.base import RolloutStore
from bluegreen.client.version_label import warn_of_image_option
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.verdict import Until
from bluegreen.engine.follow import with_retries
from bluegreen.errors import CommandError, Problem, SpecError
from bluegreen.manifests import Loaded
from bluegreen.ports import Backend
from bluegreen.ports.functions import MetricSource

type Manifest = PathName | Sequence[PathName] | Rollout | Sequence[Rollout]
type PreviewCheck = Callable[[RevisionId, str], bool | Awaitable[bool]]


def deploy(
    manifest: Manifest,
    *,
    image: str | None = None,
    container: str | None = None,
    name: str | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    check: PreviewCheck | None = None,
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
) -> ReleaseReport:
    """Release a rollout, wait until the old revisions are scaled down, and return a report.

    A failed release is reported, not raised. Invalid input raises `SpecError` or `CommandError` before anything is
    changed. A backend that cannot be used raises `BackendError` or `RecordError`.

    - `manifest`: a file or directory, a list of them, or a `Rollout`.
    - `image`: the image to release, instead of the one in the manifest.
    - `container`: the container that gets `image`, if the pod has several.
    - `name`: the rollout to release, if the manifest declares several.
    - `backend`: `local`, `kubernetes`, or a `Backend` that you have opened, such as one in memory.
    - `check`: your test of the preview. It receives the revision and the preview Service's base URL, and may be async.
      The revision is promoted only if it returns True. Any other result or an exception aborts the release. Like
      every gate, it is skipped in a first deployment, a fast-track rollback and after `promote --full`.
    - `until`: when to return, as for `bluegreen run --until`: `paused`, `promoted`, `healthy` or `retired`. With
      `paused`, a passed check leaves the manual pause to `promote`.
    - `retry`: whether a revision that has failed or was aborted gets a new attempt.
    - `timeout_s`: the time limit in seconds, not counting the rollback that it causes.
    - `abort_on_stop`: whether SIGTERM, Ctrl-C and the timeout abort this call's attempt, if it is not Healthy yet. It
      needs the main thread.
    - `rollback_timeout_s`: the limit of the wait for a rollback, in seconds.
    - `by`: the author for the history. The default is the user who runs the program.
    - `context`: the kubeconfig context. The default is the current one.
    - `namespace`: the Kubernetes namespace. The default is the manifest's, or else the context's.
    - `state_dir`: the state directory of the local backend.
    - `secrets_dir`: a directory of secrets, with a file `NAME/KEY` for each value, or an env file `NAME.env`.
    - `metrics`: metric providers or functions by name, in addition to the installed providers.
    """
    arguments = dict(locals())
    return run_blocking(lambda: deploy_async(**arguments), "deploy", "await deploy_async(...)")


async def deploy_async(
    manifest: Manifest,
    *,
    image: str | None = None,
    container: str | None = None,
    name: str | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    check: PreviewCheck | None = None,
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
) -> ReleaseReport:
    """Do what `deploy` does, in the running event loop.

    Cancelling the task counts as a stop. The `CancelledError` is raised again after the rollback, with the report's
    summary as a note. SIGTERM is caught only if the application has no handler for it.
    """
    target = BackendOptions(backend, context, namespace, state_dir, secrets_dir, metrics)
    options = job_options(by, until, Until.RETIRED, abort_on_stop, rollback_timeout_s, retry=retry)

    async def release(store: RolloutStore, stop: StopSignal) -> list[ReleaseReport]:
        rollouts, loaded = load_rollouts(store, manifest, name, namespace)
        rollout = with_image(only_rollout(rollouts, "select one with name=, or use deploy_all()"), image, container)
        if signal := take_remembered_signal():
            return [unapplied_report(rollout, signal)]
        if image is not None:
            await warn_of_image_option(store, rollout, loaded.rollouts, LoggedProgress().echo)
        rollout = await store.with_namespace(rollout)
        checked = with_check(options, check, store, rollout)
        objects = objects_for(store, rollout, loaded)
        finished = await release_manifest(store, rollout, objects, checked, LoggedProgress(), stop)
        return [final_report(finished)]

    return (await run_call(target, options, timeout_s, release))[0]


def load_rollouts(
    store: RolloutStore, manifest: Manifest, name: str | None, namespace: str | None
) -> tuple[Sequence[Rollout], Loaded]:
    """Return the checked rollouts that `name` selects, and all that the manifest declares."""
    parts = [manifest] if isinstance(manifest, str | os.PathLike | Rollout) else list(manifest)
    rollouts = tuple(part for part in parts if isinstance(part, Rollout))
    files = [os.fspath(part) for part in parts if not isinstance(part, Rollout)]
    if not parts:
        raise CommandError("no manifest is given: pass a file, a directory or a Rollout")
    if rollouts and files:
        raise CommandError("the manifest has both paths and Rollouts: pass only one kind")
    if rollouts:
        if problems := [problem for rollout in rollouts for problem in store.check(rollout)[0]]:
            raise SpecError(problems)
        return select_rollouts(["the given Rollout"], rollouts, name), Loaded(rollouts, ())
    loaded = read_manifest(store, files, namespace, name)
    show_warnings(loaded, LoggedProgress())
    return select_rollouts(files, loaded.rollouts, name), loaded


def with_check(options: JobOptions, check: PreviewCheck | None, store: RolloutStore, rollout: Rollout) -> JobOptions:
    """Return the options with the caller's check, if any. Raises `SpecError` if the rollout has no preview to test."""
    if check is None:
        return options
    require_arguments(check, "revision", "preview_url")
    if not rollout.strategy.preview_service:
        path = ("spec", "strategy", "blueGreen", "previewService")
        raise SpecError([Problem(path, "a check needs a preview to test", f"add a preview Service to {rollout.name}")])

    async def with_url(revision: RevisionId) -> bool:
        url = await with_retries(lambda: store.preview_url(rollout))
        return await call_in_thread(check, revision, url)

    return evolve(options, check=with_url)

"""`deploy()` and `deploy_async()`: a complete release in one call."""

from __future__ import annotations

import asyncio
import logging
import math
import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Literal, TypeAlias

from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.deployment.manifest import only_rollout, read_manifest, select_rollouts, show_warnings, with_image
from bluegreen.deployment.operator_command import user
from bluegreen.deployment.progress import LoggedProgress
from bluegreen.deployment.run import release_manifest
from bluegreen.deployment.stores.base import RolloutStore
from bluegreen.deployment.stores.given import GivenBackendStore
from bluegreen.deployment.stores.selection import KUBERNETES, LOCAL, open_store
from bluegreen.deployment.version_label import warn_of_image_option
from bluegreen.engine.job.check import Check, call_in_thread, require_arguments
from bluegreen.engine.job.end_condition import Until
from bluegreen.engine.job.job import ROLLBACK_TIMEOUT_S, JobOptions, with_retries
from bluegreen.engine.job.report import ReleaseReport
from bluegreen.engine.job.signals import StopSignal, library_signals
from bluegreen.errors import CommandError, Problem, SpecError
from bluegreen.manifests import Loaded
from bluegreen.ports import Backend
from bluegreen.ports.functions import MetricSource

log = logging.getLogger("bluegreen")

_Path: TypeAlias = str | os.PathLike[str]
_Manifest: TypeAlias = _Path | Sequence[_Path] | Rollout
_PreviewCheck: TypeAlias = Callable[[RevisionId, str], bool | Awaitable[bool]]


def deploy(
    manifest: _Manifest,
    *,
    image: str | None = None,
    container: str | None = None,
    name: str | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    check: _PreviewCheck | None = None,
    timeout_s: float | None = None,
    abort_on_stop: bool = True,
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S,
    by: str = "",
    context: str | None = None,
    namespace: str | None = None,
    state_dir: _Path | None = None,
    secrets_dir: _Path | None = None,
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
    - `timeout_s`: the time limit in seconds, not counting the rollback that it causes.
    - `abort_on_stop`: whether SIGTERM, Ctrl-C and the timeout abort this call's attempt, if it is not Healthy yet.
    - `rollback_timeout_s`: the limit of the wait for a rollback, in seconds.
    - `by`: the author for the history. The default is the user who runs the program.
    - `context`: the kubeconfig context. The default is the current one.
    - `namespace`: the Kubernetes namespace. The default is the manifest's, or else the context's.
    - `state_dir`: the state directory of the local backend.
    - `secrets_dir`: a directory of secrets, with a file `NAME/KEY` for each value, or an env file `NAME.env`.
    - `metrics`: metric providers or functions by name, in addition to the installed providers.
    """
    arguments = dict(locals())
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        raise CommandError("deploy() cannot be called from a running event loop: use `await deploy_async(...)`")

    async def main() -> ReleaseReport:
        with StopSignal():  # this call owns the event loop, so it catches both signals
            return await deploy_async(**arguments)

    return asyncio.run(main())


async def deploy_async(
    manifest: _Manifest,
    *,
    image: str | None = None,
    container: str | None = None,
    name: str | None = None,
    backend: Literal["local", "kubernetes"] | Backend = "local",
    check: _PreviewCheck | None = None,
    timeout_s: float | None = None,
    abort_on_stop: bool = True,
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S,
    by: str = "",
    context: str | None = None,
    namespace: str | None = None,
    state_dir: _Path | None = None,
    secrets_dir: _Path | None = None,
    metrics: Mapping[str, MetricSource] | None = None,
) -> ReleaseReport:
    """Do what `deploy` does, in the running event loop.

    Cancelling the task counts as a stop. The `CancelledError` is raised again after the rollback, with the report's
    summary as a note. SIGTERM is caught only if the application has no handler for it.
    """
    options = {"context": context, "namespace": namespace, "state_dir": state_dir, "secrets_dir": secrets_dir}
    _check_options(backend, {**options, "metrics": metrics}, timeout_s=timeout_s, rollback_timeout_s=rollback_timeout_s)
    if check is not None:
        require_arguments(check, "revision", "preview_url")
    async with AsyncExitStack() as closing:
        stop = closing.enter_context(StopSignal(timeout_s, library_signals(sigterm=abort_on_stop)))
        store = _store(backend, closing, context, namespace, state_dir, secrets_dir)
        store.metrics = metrics
        rollout, loaded = _load(store, manifest, name, namespace)
        rollout = with_image(rollout, image, container)
        if image is not None:
            await warn_of_image_option(store, rollout, loaded.rollouts, LoggedProgress().echo)
        rollout = await store.with_namespace(rollout)
        own_check = _with_preview_url(check, store, rollout) if check else None
        job = JobOptions(by or user(), own_check, abort_on_stop, rollback_timeout_s, Until.RETIRED, retry_changed=True)
        finished = await release_manifest(store, rollout, loaded.objects, job, LoggedProgress(), stop)
    if finished.job and finished.job.check_error:
        log.error("%s: the preview check raised an exception", rollout.name, exc_info=finished.job.check_error)
    return finished.report


def _check_options(backend: object, options: Mapping[str, object], **limits: object) -> None:
    """Raise `CommandError` for an unknown backend, an option that the backend would ignore, or an invalid limit."""
    if not isinstance(backend, Backend) and backend not in (LOCAL, KUBERNETES):
        raise CommandError(f"unknown backend {backend!r}: use 'local', 'kubernetes', or a Backend object")
    ignored = ("context", "namespace") if backend == LOCAL else ("state_dir",) if backend == KUBERNETES else options
    for option in ignored:
        if options[option] is not None:
            kind = f"the {backend} backend" if isinstance(backend, str) else "a Backend object"
            raise CommandError(f"{option} does not apply to {kind}: omit it, or pass another backend")
    for option, limit in limits.items():
        if limit is not None and (not isinstance(limit, int | float) or not 0 <= limit < math.inf):
            raise CommandError(f"{option} must be a number of seconds or None, got {limit!r}")


def _store(
    backend: str | Backend,
    closing: AsyncExitStack,
    context: str | None,
    namespace: str | None,
    state_dir: _Path | None,
    secrets_dir: _Path | None,
) -> RolloutStore:
    if isinstance(backend, Backend):
        return GivenBackendStore(backend)
    state, secrets = (Path(path).absolute() if path else None for path in (state_dir, secrets_dir))
    if secrets is not None and not secrets.is_dir():
        raise CommandError(f"secrets_dir {secrets} is not a directory")
    return open_store(backend, closing, state_dir=state, context=context, namespace=namespace, secrets=secrets)


def _load(store: RolloutStore, manifest: _Manifest, name: str | None, namespace: str | None) -> tuple[Rollout, Loaded]:
    if isinstance(manifest, Rollout):
        if problems := store.check(manifest)[0]:
            raise SpecError(problems)
        return select_rollouts(["the given Rollout"], [manifest], name)[0], Loaded((manifest,), ())
    files = [os.fspath(path) for path in ([manifest] if isinstance(manifest, str | os.PathLike) else manifest)]
    if not files:
        raise CommandError("no manifest is given: pass a file, a directory or a Rollout")
    loaded = read_manifest(store, files, namespace, name)
    show_warnings(loaded, LoggedProgress())
    return only_rollout(select_rollouts(files, loaded.rollouts, name), "select one with name="), loaded


def _with_preview_url(check: _PreviewCheck, store: RolloutStore, rollout: Rollout) -> Check:
    """Return a check that takes only the revision. Raises `SpecError` if the rollout has no preview to test."""
    if not rollout.strategy.preview_service:
        path = ("spec", "strategy", "blueGreen", "previewService")
        raise SpecError([Problem(path, "a check needs a preview to test", "add a preview Service")])

    async def with_url(revision: RevisionId) -> bool:
        url = await with_retries(lambda: store.preview_url(rollout))
        return await call_in_thread(check, revision, url)

    return with_url

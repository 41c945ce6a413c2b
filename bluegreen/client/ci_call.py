"""What `deploy()`, `deploy_all()`, `promote()` and `undo()` share: their options, signals and exit codes."""

from __future__ import annotations

import asyncio
import logging
import math
import os
from collections.abc import Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Final, Literal

from attrs import evolve, frozen

from bluegreen.client.author import user
from bluegreen.client.job.job import JobOptions
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.run import FinishedRelease
from bluegreen.client.signals import StopSignal, library_signals, remember_signal
from bluegreen.client.stores.base import RolloutStore
from bluegreen.client.stores.given import GivenBackendStore
from bluegreen.client.stores.selection import KUBERNETES, LOCAL, open_store
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import CommandError
from bluegreen.io.paths import is_dir
from bluegreen.ports import Backend
from bluegreen.ports.functions import MetricSource

log = logging.getLogger("bluegreen")

type PathName = str | os.PathLike[str]
type UntilName = Literal["paused", "promoted", "healthy", "retired"]

_IGNORED_OPTIONS: Final = {LOCAL: ("context", "namespace"), KUBERNETES: ("state_dir",)}


@frozen
class BackendOptions:
    """The arguments of `deploy` that select and configure the backend."""

    backend: str | Backend
    context: str | None
    namespace: str | None
    state_dir: PathName | None
    secrets_dir: PathName | None
    metrics: Mapping[str, MetricSource] | None

    def open(self, closing: AsyncExitStack) -> RolloutStore:
        """Return the store. Raises `CommandError` for an unknown backend, or an option that it would ignore."""
        backend = self.backend
        if isinstance(backend, Backend):
            self._refuse("a Backend object", "context", "namespace", "state_dir", "secrets_dir", "metrics")
            return GivenBackendStore(backend)
        if backend not in (LOCAL, KUBERNETES):
            raise CommandError(f"unknown backend {backend!r}: use 'local', 'kubernetes', or a Backend object")
        self._refuse(f"the {backend} backend", *_IGNORED_OPTIONS[backend])
        state, secrets = (Path(path).absolute() if path else None for path in (self.state_dir, self.secrets_dir))
        if secrets is not None and not is_dir(secrets):
            raise CommandError(f"secrets_dir {secrets} is not a directory")
        store = open_store(
            backend, closing, state_dir=state, context=self.context, namespace=self.namespace, secrets=secrets
        )
        store.metrics = self.metrics
        return store

    def _refuse(self, kind: str, *options: str) -> None:
        for option in options:
            if getattr(self, option) is not None:
                raise CommandError(f"{option} does not apply to {kind}: omit it, or pass another backend")


def job_options(
    by: str,
    until: str | None,
    default: Until,
    abort_on_stop: bool,
    rollback_timeout_s: float | None,
    *,
    retry: object = False,
) -> JobOptions:
    """Return the options of a call's jobs. `default` replaces an `until` of None. Raises `CommandError`."""
    if until not in (None, *Until):
        raise CommandError(f"unknown value {until!r} for until: use one of {', '.join(Until)}")
    if not isinstance(retry, bool):  # it may be meant as a count, or be the text "false" from a variable
        raise CommandError(f"retry must be True or False, got {retry!r}")
    _check_limit("rollback_timeout_s", rollback_timeout_s)
    return JobOptions(
        by=by or user(),
        abort_on_stop=abort_on_stop,
        rollback_timeout_s=rollback_timeout_s,
        goal=Goal(Until(until or default)),
        retry=retry,
        keeps_pause=until == Until.PAUSED,
    )


def _check_limit(option: str, limit: object) -> None:
    if limit is not None and (not isinstance(limit, int | float) or not 0 <= limit < math.inf):
        raise CommandError(f"{option} must be a number of seconds or None, got {limit!r}")


def run_blocking[T](call: Callable[[], Awaitable[T]], name: str, instead: str = "") -> T:
    """Run the function `name` in an event loop of its own. `instead` is the code for a caller that has a loop."""
    with suppress(RuntimeError):
        asyncio.get_running_loop()
        no_abort = "" if name == "undo" else ", abort_on_stop=False"  # a thread cannot catch a signal
        instead = instead or f"await asyncio.to_thread({name}, ...{no_abort})"
        raise CommandError(f"{name}() cannot be called from a running event loop: use `{instead}`")

    async def main() -> T:
        with StopSignal():  # this call owns the event loop, so it catches both signals
            return await call()

    return asyncio.run(main())


async def run_call(
    target: BackendOptions,
    options: JobOptions,
    timeout_s: float | None,
    work: Callable[[RolloutStore, StopSignal], Awaitable[list[ReleaseReport]]],
) -> list[ReleaseReport]:
    """Open the store, and return the reports of `work`. A signal that no report shows as a failure is remembered."""
    _check_limit("timeout_s", timeout_s)
    with StopSignal(timeout_s, library_signals(sigterm=options.abort_on_stop)) as stop:
        async with AsyncExitStack() as closing:
            reports = await work(target.open(closing), stop)
        await stop.sleep(0)  # the loop has yet to deliver a signal that came after the last wait
    if stop.caught is None:
        return reports
    if all(report.ok or report.exit_code == Exit.OK for report in reports):
        remember_signal(stop.caught)
    return [evolve(report, stopped=True) for report in reports]


def final_report(finished: FinishedRelease) -> ReleaseReport:
    """Return the release's report, and log any exception of its check."""
    if error := finished.job.check.error:
        log.error("%s: the preview check raised an exception", finished.client.handle.plain, exc_info=error)
    return finished.report

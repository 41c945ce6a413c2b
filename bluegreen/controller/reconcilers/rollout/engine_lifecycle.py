"""Opens the engine of one Rollout object with all that it needs, and keeps it open in the background.

Reconciles run in different tasks, while what the engine has opened (measurements, connections) belongs to a single one.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Generic, TypeVar

from bluegreen import hooks, metrics
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection, JobMetric, Jobs
from bluegreen.backends.kubernetes.client.kinds import ROLLOUTS, Object
from bluegreen.backends.kubernetes.jobs import FindRun
from bluegreen.controller.reconcilers.rollout.job_annotations import JobAnnotations
from bluegreen.core.spec import JSON, Rollout
from bluegreen.engine import Engine
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Observer
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import MetricProvider, Records

T = TypeVar("T")


class BackgroundContext(Generic[T]):
    """Holds an async context manager open in a task of its own, for use by any other task."""

    def __init__(self) -> None:
        self.value: T | None = None
        """What the context manager gave; None while it is not open."""
        self._closing: asyncio.Event | None = None
        """Only while it is open: one takes 800 bytes, and thousands are closed."""
        self._task: asyncio.Task[None] | None = None

    async def open(self, context: AbstractAsyncContextManager[T], name: str) -> T:
        """Enters the context manager in a task of this name. Returns what it gives, and raises what it raises."""
        opened: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        closing = self._closing = asyncio.Event()

        async def hold() -> None:
            try:
                async with context as value:
                    opened.set_result(value)
                    await closing.wait()
            except BaseException as error:
                if opened.done():
                    raise
                opened.set_exception(error)

        self._task = asyncio.create_task(hold(), name=name)
        self.value = await opened
        return self.value

    async def close(self) -> None:
        """Leaves the context manager, if it is open. Cancelling this call does not cancel that: the next call waits for
        it."""
        self.value = None
        if self._closing is not None:
            self._closing.set()
            self._closing = None
        if self._task is not None:
            await asyncio.wait([self._task])
            if not self._task.cancelled():
                self._task.exception()  # retrieved, since nobody else can handle it any more
            self._task = None


@asynccontextmanager
async def open_engine(
    rollout: Rollout,
    owner: Object,
    connection: Connection,
    records: Records,
    clock: Clock,
    observers: Iterable[Observer],
    find_run: FindRun,
) -> AsyncGenerator[Engine]:
    """An engine to take steps with. Its measurements and hooks run between the steps too."""
    kind = next(one for one in ROLLOUTS if one.version == owner["apiVersion"])
    journal = JobAnnotations(connection.api, kind, rollout.namespace, rollout.name)
    jobs = Jobs(connection.api, connection.caches, rollout, journal)
    own = restricted_providers(connection, rollout, find_run)
    strategy = rollout.strategy
    measures = strategy.pre_promotion_analysis or strategy.post_promotion_analysis
    services = await kubernetes.addresses(connection, rollout) if measures else {}
    async with (
        hooks.with_webhooks("job", jobs) as steps,
        kubernetes.backend_for(rollout, connection, drive=False) as looking,
        metrics.connect(rollout, looking.workloads, services=services, own=own) as providers,
        kubernetes.backend_for(
            rollout, connection, metrics=providers, hooks=steps, records=records, owner=owner
        ) as backend,
    ):
        engine = Engine(rollout, backend, observers=observers, clock=clock)
        async with engine.tasks:
            yield engine


def restricted_providers(connection: Connection, rollout: Rollout, find_run: FindRun) -> Mapping[str, MetricProvider]:
    """The metric providers, by name, that replace installed ones, since those would give whoever may write an
    AnalysisTemplate the rights of the controller."""
    return {"job": JobMetric(connection.api, connection.caches, rollout, find_run), "command": CommandsRefused()}


class CommandsRefused:
    """Replaces the provider `command`, whose programs would run with the rights of the controller."""

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        """Raises `PermanentBackendError`."""
        remedy = "write job: {spec: ...}, which runs in the rollout's namespace"
        raise PermanentBackendError("the controller runs no programs", remedy=remedy)

"""Supervises all replicas of a rollout. Only the process that holds the rollout's lock does this."""

from __future__ import annotations

import asyncio
import logging
from contextlib import closing

from bluegreen.backends.local.gateways import GatewayWatch
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.replicas.replica import ReplicaSupervisor
from bluegreen.backends.local.runtime.pod import read_pod
from bluegreen.backends.local.state.log_times import LogKeeper
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.state.watch import DatabaseWatch
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, BluegreenError
from bluegreen.io.file_watch import FileWatch
from bluegreen.ports import Secrets

log = logging.getLogger("bluegreen")

LOG_CHECK_S = 0.1
"""Minimum seconds between two checks of the logs, however often the replicas write."""
LOG_RETRY_S = 30.0


class Supervisor:
    """Supervises every replica in the rollout's database, with one task per replica."""

    def __init__(
        self,
        place: Place,
        store: StateStore,
        proxy: Proxy,
        gateways: GatewayWatch | None = None,
        secrets: Secrets | None = None,
    ) -> None:
        self._gateways = gateways
        self._place = place
        self._store = store
        self._proxy = proxy
        self._launcher = Launcher(place, store, secrets)
        self._changed: dict[tuple[RevisionId, int], asyncio.Event] = {}

    async def run(self) -> None:
        """Supervise the replicas until cancelled. They keep running afterwards, and the next supervisor adopts them."""
        tasks: dict[tuple[RevisionId, int], asyncio.Task[None]] = {}
        with closing(DatabaseWatch(self._place.database)) as watch:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._keep_logs(), name="logs")
                while True:
                    try:
                        watch.mark()
                        tasks = {key: task for key, task in tasks.items() if not task.done()}
                        self._changed = {key: event for key, event in self._changed.items() if key in tasks}
                        for changed in self._changed.values():
                            changed.set()
                        for row in self._store.replicas():
                            key = (row.revision, row.number)
                            if key not in tasks:
                                name = f"replica {key[0]}-{key[1]}"
                                tasks[key] = group.create_task(self._supervise(*key), name=name)
                        await watch.changed()
                    except BluegreenError as error:
                        log.error("cannot supervise the replicas: %s", error)
                        await asyncio.sleep(1.0)

    async def _keep_logs(self) -> None:
        keeper = LogKeeper(self._place)
        while True:
            try:
                with FileWatch([self._place.logs]) as logs:
                    keeper.poll()
                    await asyncio.sleep(LOG_CHECK_S)
                    await logs.changed
            except OSError as error:
                log.warning("cannot timestamp or rotate the replicas' logs: %s", error)
                await asyncio.sleep(LOG_RETRY_S)

    async def stop_all(self) -> None:
        """Stop every replica, each within its grace period, without waiting for the proxy to drain requests."""
        async with asyncio.TaskGroup() as group:
            for row in self._store.replicas():
                replica = self._replica(row.revision, row.number)
                if replica is not None:
                    group.create_task(replica.stop(row, drain=False))

    async def _supervise(self, revision: RevisionId, number: int) -> None:
        while True:
            try:
                replica = self._replica(revision, number)
                if replica is None or self._store.replica(revision, number) is None:
                    return
                await replica.run()
            except BluegreenError as error:
                log.error("cannot supervise replica %s-%s: %s", revision, number, error)
                await asyncio.sleep(1.0)
            except Exception:
                log.exception("unexpected error while supervising replica %s-%s; retrying", revision, number)
                await asyncio.sleep(1.0)

    def _replica(self, revision: RevisionId, number: int) -> ReplicaSupervisor | None:
        row = self._store.revision(revision)
        if row is None:
            return None
        pod, findings = read_pod(row.template, command=row.command, port=row.port)
        if pod is None:
            problems = "; ".join(map(str, findings.problems))
            raise BackendError(f"revision {revision} cannot run on the local backend: {problems}")
        changed = self._changed.setdefault((revision, number), asyncio.Event())
        return ReplicaSupervisor(self._launcher, changed, self._proxy, row, pod, number, self._gateways)

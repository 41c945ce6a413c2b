"""Runs the startup, readiness and liveness probes of one running replica."""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.runtime.http_probe import is_https_only
from bluegreen.backends.local.runtime.pod import Exec, HttpGet, LocalPod, Probe, TcpSocket
from bluegreen.backends.local.runtime.probe import HOST, ProbeResult, ReadinessCounter, perform
from bluegreen.backends.local.runtime.process import Launch
from bluegreen.backends.local.state.image_files import store_fingerprint
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, age_s, now_s
from bluegreen.core.units import plural
from bluegreen.errors import BluegreenError

log = logging.getLogger("bluegreen")

FAST_PERIOD_S: Final = 0.2
"""Seconds between failed probes of a replica that has never been ready. Kubernetes would wait a full probe period."""
RETRY_S: Final = 5.0
DEFAULT_PROBE: Final = Probe(TcpSocket(), period_s=10)
"""The probe for a replica that declares none. The replica is ready once its port accepts a connection."""
_PORT_HINT: Final = "; the program is still starting, or does not listen on the port in its PORT environment variable"
_TLS_HINT: Final = "; the built-in proxy does not use HTTPS: serve plain HTTP on PORT, or use your own proxy"


@frozen
class FailedProbe:
    """A startup or liveness probe that reached its failure threshold. `cause` completes "replica 1 ..."."""

    probe: Probe
    cause: str


class HealthChecks:
    """Probes one process of a replica, and keeps its readiness up to date in the database and the proxy."""

    def __init__(self, launcher: Launcher, proxy: Proxy, revision: RevisionRow, pod: LocalPod, row: ReplicaRow) -> None:
        self._launcher = launcher
        self._store = launcher.store
        self._proxy = proxy
        self._pod = pod
        self._row = row
        self._revision = revision
        self._environment: Launch | None = None

    async def run(self) -> FailedProbe:
        """Probe the replica, and return when it must be restarted."""
        # An adopted replica that is ready has passed its startup probe.
        startup = self._pod.startup if self._row.ready_since is None else None
        while True:
            try:
                if startup is not None and (failed := await self._check_startup(startup)):
                    return failed
                startup = None
                async with asyncio.TaskGroup() as group:
                    readiness = group.create_task(self._check_readiness(self._pod.readiness or DEFAULT_PROBE))
                    if self._pod.liveness is not None:
                        failed = await self._check_liveness(self._pod.liveness)
                        readiness.cancel()
                        return failed
            except* BluegreenError as errors:
                log.error("cannot probe replica %s-%s: %s", self._row.revision, self._row.number, errors.exceptions[0])
            await asyncio.sleep(RETRY_S)

    async def _check_startup(self, probe: Probe) -> FailedProbe | None:
        """Wait until the probe succeeds. The replica has `failureThreshold` periods for that."""
        await self._wait_until_age(probe.initial_delay_s)
        deadline = now_s() + probe.failures * probe.period_s
        failures = 0
        while failure := (result := await self._perform(probe)).failure:
            if not result.is_inconclusive:
                failures += 1
                if failures >= probe.failures and now_s() >= deadline:
                    return FailedProbe(probe, f"failed its startup probe ({failure}{_hint(result)})")
            self._update(reason=f"has not passed its startup probe: {failure}{self._crashes()}{_hint(result)}")
            await asyncio.sleep(FAST_PERIOD_S)
        self._update(reason="is starting")
        return None

    async def _check_liveness(self, probe: Probe) -> FailedProbe:
        # The kubelet first probes at some point of the first period. Use its end, which no working manifest can miss.
        await self._wait_until_age(max(probe.initial_delay_s, probe.period_s))
        failures = 0
        while True:
            began = now_s()
            result = await self._perform(probe)
            failure = result.failure
            if not result.is_inconclusive:
                failures = failures + 1 if failure else 0
            if failures >= probe.failures:
                return FailedProbe(probe, f"failed its liveness probe ({failure}{_hint(result)})")
            await asyncio.sleep(began + probe.period_s - now_s() if failure else _next_check_s(probe))

    async def _check_readiness(self, probe: Probe) -> None:
        row = self._store.replica(self._row.revision, self._row.number) or self._row
        count = ReadinessCounter(probe, ready=row.ready_since is not None)
        was_ready = count.ready
        if not was_ready:
            await self._wait_until_age(probe.initial_delay_s)
        while True:
            result = await self._perform(probe)
            if not (result.failure or was_ready):
                result = await self._check_reachable(probe)
            failure = result.failure
            before = count.ready
            if before and result.is_inconclusive:
                await asyncio.sleep(probe.period_s)
                continue
            if count.add(not failure):
                was_ready = True
                if not before:
                    if self._store.mark_ready(row.revision):
                        await store_fingerprint(self._launcher.place, self._store, row.revision)
                    self._update(ready_since=now_s(), reason="", has_exited=0)
            elif failure:
                self._update(ready_since=None, reason=f"is not ready: {failure}{self._crashes()}{_hint(result)}")
            if count.ready != before:
                await self._proxy.refresh()
            if failure and not was_ready:
                await asyncio.sleep(FAST_PERIOD_S)
            else:
                await asyncio.sleep(_next_check_s(probe) if count.ready and not failure else probe.period_s)

    async def _check_reachable(self, readiness: Probe) -> ProbeResult:
        """Check that the proxy could reach a new revision. Only a plain HTTP probe shows that."""
        was_ready = any(row.was_ready for row in self._store.revisions() if row.id == self._revision.id)
        if was_ready or not self._proxy.is_used:  # a rollback or a restart never waits for this
            return ProbeResult()
        for probe in filter(None, (readiness, self._pod.startup, self._pod.liveness)):
            if isinstance(probe.action, HttpGet) and probe.action.scheme.upper() == "HTTPS":
                result = await self._perform(evolve(probe, action=evolve(probe.action, scheme="HTTP")))
                return evolve(result, failure=result.failure + _TLS_HINT) if result.failure else result
        if isinstance(readiness.action, Exec) and (result := await self._perform(DEFAULT_PROBE)).failure:
            return result
        if not isinstance(readiness.action, HttpGet) and await is_https_only(f"{HOST}:{self._row.port}"):
            return ProbeResult(f"port {self._row.port} answers only HTTPS{_TLS_HINT}")
        return ProbeResult()

    async def _perform(self, probe: Probe) -> ProbeResult:
        if self._environment is None and isinstance(probe.action, Exec):
            self._environment = await self._launcher.launch(self._revision, self._pod, self._row)
        return await perform(probe.action, self._environment or Launch((), {}, ""), self._row.port, probe.timeout_s)

    async def _wait_until_age(self, seconds: float) -> None:
        await asyncio.sleep(max(seconds - age_s(self._row.started_at), 0.0))

    def _update(self, **values: float | str | None) -> None:
        self._store.update(self._row, **values)

    def _crashes(self) -> str:
        crashes = self._row.crashes
        return f" (it crashed {plural(crashes, 'time')})" if crashes else ""


def _next_check_s(probe: Probe) -> float:
    """Return the seconds until a healthy replica is probed again.

    Waking up costs more CPU time than a request, so network probes with the same period run at the same moments.
    Commands do not, because many at once could exceed their timeouts.
    """
    return probe.period_s if isinstance(probe.action, Exec) else probe.period_s - now_s() % probe.period_s


def _hint(result: ProbeResult) -> str:
    return _PORT_HINT if result.is_refused else ""

"""One replica as the database wants it: started, probed, stopped, and started again after a while when it crashed."""

from __future__ import annotations

import asyncio
import logging
import time
from contextlib import ExitStack, suppress

from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas.replica_ports import reserve_port
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.runtime.pod import LocalPod, Probe, TcpSocket
from bluegreen.backends.local.runtime.probe import ReadinessCounter, perform
from bluegreen.backends.local.runtime.process import Launch, Process, launch
from bluegreen.backends.local.state import logs
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, StateStore, age_s, now_s
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")

CHECK_S = 0.1
SOON_S = 0.2
"""A replica that was never ready is asked so often, where a cluster would wait a whole period."""
FIRST_BACKOFF_S = 1.0
LAST_BACKOFF_S = 300.0
FORGIVEN_AFTER_S = 600.0
"""A replica that ran for so long before it crashed starts with a clean slate."""

WITHOUT_A_PROBE = Probe(TcpSocket(), period_s=10)
"""A replica without a readiness probe is ready once its port takes a connection: before that it cannot serve."""


def backoff_s(crashes: int) -> float:
    """How long a replica that crashed so often in a row waits: 0, 1, 2, 4, ... seconds, 5 minutes at most."""
    return 0.0 if crashes <= 1 else min(FIRST_BACKOFF_S * 2.0 ** min(crashes - 2, 20), LAST_BACKOFF_S)


class ReplicaSupervisor:
    """Keeps one replica as the database wants it, for one life of its process."""

    def __init__(
        self, place: Place, store: StateStore, proxy: Proxy, revision: RevisionRow, pod: LocalPod, number: int
    ) -> None:
        self._store = store
        self._proxy = proxy
        self._revision = revision
        self._pod = pod
        self._number = number
        self._place = place
        self._log = logs.log_path(place, revision.id, number)
        self._log_from = 0

    def _row(self) -> ReplicaRow | None:
        return self._store.replica(self._revision.id, self._number)

    async def run(self) -> None:
        """One life: from the start, or from where an earlier driver left it, until the replica has ended or is gone."""
        with ExitStack() as port:
            while (row := self._row()) is not None:
                running = await self._find(row)
                if row.leaving:
                    await self.stop(row, drain=True)
                elif running is not None:
                    return await self._watch(row, running)
                elif row.process is not None:
                    return await self._crashed(row, _how_it_ended(process.exit_code(row.process)))
                elif row.of_this_boot and row.next_start > now_s():
                    return await self._sleep_until(row.next_start)
                else:
                    await self._start(row, port)

    async def stop(self, row: ReplicaRow, *, drain: bool) -> None:
        """Lets the replica finish its requests, then preStop, SIGTERM, the grace period, SIGKILL; forgets it."""
        running = await self._find(row)
        if running is not None:
            loop = asyncio.get_running_loop()
            if drain:
                await self._drained(row)
            deadline = loop.time() + self._pod.grace_s
            if self._pod.pre_stop is not None and process.alive(running):
                why = await perform(self._pod.pre_stop, self._launch(row), row.port, self._pod.grace_s)
                if why:
                    log.warning("preStop of replica %s-%s: %s", row.revision, row.number, why)
            await process.stop(running, max(deadline - loop.time(), 2.0 if self._pod.grace_s else 0.0))
        self._store.remove(row)

    # Private.

    def _launch(self, row: ReplicaRow) -> Launch:
        own = self._revision
        return launch(self._pod, own.id, port=row.port, marker=row.marker, folder=own.folder)

    async def _find(self, row: ReplicaRow) -> Process | None:
        """The replica's process, if it runs; also one whose pid nobody had the time to write down."""
        if row.process is not None:
            return row.process if process.alive(row.process) else None
        if not row.marker:
            return None
        found = await asyncio.to_thread(process.find, row.marker)
        if found is not None:
            self._store.update(row, pid=found.pid, started=found.started)
        else:
            self._store.update(row, marker="")
        return found

    async def _start(self, row: ReplicaRow, port: ExitStack) -> None:
        """`port` keeps the replica's port from other drivers until its program has it."""
        port.close()
        number, reserved = reserve_port(self._place, self._store)
        port.enter_context(reserved)
        self._log_from = self._log.stat().st_size if self._log.exists() else 0
        self._store.update(
            row,
            port=number,
            marker=f"{row.revision}-{row.number}.{time.time_ns():x}",
            started_at=now_s(),
            ready_since=None,
            reason="is starting",
        )
        marked = self._row()
        if marked is None or marked.leaving:
            return
        start = self._launch(marked)
        try:
            started = process.spawn(start.argv, start.env, folder=start.folder, log=self._log)
        except (OSError, ValueError) as error:
            why = error.strerror if isinstance(error, OSError) else str(error)
            await self._crashed(marked, f"cannot be started: {why}")
            return
        self._store.update(marked, pid=started.pid, started=started.started)

    async def _watch(self, row: ReplicaRow, running: Process) -> None:
        """Probes the replica until it ends or has to leave."""
        prober = asyncio.create_task(self._probe(row), name=f"probe {row.revision}-{row.number}")
        try:
            while process.alive(running):
                now = self._row()
                if now is None or now.leaving:
                    return
                await asyncio.sleep(CHECK_S)
        finally:
            prober.cancel()
            await asyncio.wait([prober])
            if not prober.cancelled() and prober.exception():
                log.error("probing replica %s-%s failed", row.revision, row.number, exc_info=prober.exception())
        await self._crashed(row, _how_it_ended(process.exit_code(running)))

    async def _crashed(self, row: ReplicaRow, how: str) -> None:
        """Nothing of the replica is left running; it is started again after a while."""
        await self._proxy.refresh()
        if row.process is not None:
            await asyncio.to_thread(process.kill, row.process)
            if not row.of_this_boot:  # it ended with the machine, and not by itself
                self._store.update(row, pid=0, started="", marker="", ready_since=None, crashes=0, reason="")
                return
        before = (self._row() or row).crashes  # it may have been asked for anew in the meantime
        crashes = 1 if age_s(row.started_at) > FORGIVEN_AFTER_S else before + 1
        reason = how + (f", {crashes} times in a row" if crashes > 1 else "")
        last = logs.last_line(self._log)
        output = logs.last_lines(self._log, self._log_from)
        said = f"{reason}; the last that it printed:\n{output}" if output else f"{reason}, without a word"
        if crashes > 1:
            reason = f"crash loop: {reason}"
        wait_s = backoff_s(crashes)
        if wait_s:
            reason += time.strftime(", next start at %H:%M:%S UTC", time.gmtime(time.time() + wait_s))
        reason += f"; last log line: {last}" if last else ""
        self._store.update(
            row,
            pid=0,
            started=f"{process.boot()}:",
            marker="",
            ready_since=None,
            crashes=crashes,
            next_start=now_s() + wait_s,
            reason=reason,
            output=said,
        )

    async def _sleep_until(self, moment: float) -> None:
        while now_s() < moment:
            now = self._row()
            if now is None or now.leaving or now.next_start != moment:
                return
            await asyncio.sleep(min(CHECK_S, max(moment - now_s(), 0.0)))

    async def _probe(self, row: ReplicaRow) -> None:
        probe = self._pod.readiness or WITHOUT_A_PROBE
        start = self._launch(row)
        count = ReadinessCounter(probe, ready=row.ready_since is not None)
        was_ready = count.ready
        if not was_ready:
            await asyncio.sleep(max(probe.initial_delay_s - age_s(row.started_at), 0.0))
        while True:
            why = await perform(probe.action, start, row.port, probe.timeout_s)
            before = count.ready
            if count.add(not why):
                was_ready = True
                if not before:
                    self._store.mark_ready(row.revision)
                    self._store.update(row, ready_since=now_s(), reason="")
                    await self._proxy.refresh()
            elif before or why:
                self._store.update(row, ready_since=None, reason=self._unready(row, why))
                await self._proxy.refresh()
            await asyncio.sleep(min(probe.period_s, SOON_S) if why and not was_ready else probe.period_s)

    def _unready(self, row: ReplicaRow, why: str) -> str:
        hint = "" if self._pod.readiness else "; a program has to listen on the port that its PORT variable says"
        crashed = f" (it crashed {row.crashes} times)" if row.crashes else ""
        return f"is not ready: {why}{crashed}{hint}"

    async def _drained(self, row: ReplicaRow) -> None:
        """Returns when no slot leads to the replica and it has no request in hand, or after the grace period."""
        await self._proxy.refresh()  # at once, also without a grace period
        with suppress(TimeoutError):
            async with asyncio.timeout(self._pod.grace_s):
                while not (await self._proxy.refresh() and await self._idle(row)):  # noqa: ASYNC110  it rings no bell
                    await asyncio.sleep(CHECK_S)

    async def _idle(self, row: ReplicaRow) -> bool:
        running = row.process
        if running is not None and not process.alive(running):
            return True
        try:
            return not (await self._proxy.in_flight()).get(row.address)
        except BackendError:
            return False


def _how_it_ended(code: int | None) -> str:
    if code is None:
        return "ended"
    return f"exited {code}" if code >= 0 else f"was killed by signal {-code}"

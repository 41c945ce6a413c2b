"""Supervises one replica: starts, probes and stops it, and restarts it with a backoff after a crash."""

from __future__ import annotations

import asyncio
import logging
import time
from contextlib import ExitStack, suppress

from bluegreen.backends.local.gateways import GatewayWatch
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.replicas.health import HealthChecks
from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.replicas.markers import new_marker
from bluegreen.backends.local.replicas.replica_ports import reserve_port
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.runtime.pod import LocalPod
from bluegreen.backends.local.runtime.probe import perform
from bluegreen.backends.local.runtime.process import Launch
from bluegreen.backends.local.runtime.replica_processes import ReplicaProcesses
from bluegreen.backends.local.state import logs
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, age_s, now_s
from bluegreen.codec import load_record
from bluegreen.core.units import backoff_s
from bluegreen.errors import BackendError
from bluegreen.io.paths import exists
from bluegreen.io.processes import Process, alive, boot, exit_code, exited, spawn

log = logging.getLogger("bluegreen")

CHECK_S = 0.1
FIRST_BACKOFF_S = 1.0
MAX_BACKOFF_S = 300.0
BACKOFF_RESET_AFTER_S = 600.0
"""A replica's crash count is reset if it ran for this many seconds before crashing."""


def restart_delay_s(crashes: int) -> float:
    """Return the restart delay after this many consecutive crashes: 0, 1, 2, 4, ... seconds, up to 5 minutes."""
    return backoff_s(crashes - 1, FIRST_BACKOFF_S, MAX_BACKOFF_S)


class ReplicaSupervisor:
    """Starts, probes and stops one replica, according to its row in the database.

    An instance handles one run of the replica's process. A restart after a crash uses a new instance.
    `changed` is set after each write to the database, and is cleared by this class.
    """

    def __init__(
        self,
        launcher: Launcher,
        changed: asyncio.Event,
        proxy: Proxy,
        revision: RevisionRow,
        pod: LocalPod,
        number: int,
        gateways: GatewayWatch | None = None,
    ) -> None:
        self._gateways = gateways
        self._launcher = launcher
        self._changed = changed
        self._store = launcher.store
        self._proxy = proxy
        self._revision = revision
        self._pod = pod
        self._number = number
        self._place = launcher.place
        self._log = logs.log_path(self._place, revision.id, number)
        self._log_from = 0

    def _row(self) -> ReplicaRow | None:
        return self._store.replica(self._revision.id, self._number)

    async def run(self) -> None:
        """Start the replica, and supervise it until it exits or is removed.

        If an earlier bluegreen process left the replica running, take it over instead of starting it.
        """
        with ExitStack() as port:
            while (row := self._row()) is not None:
                running = await self._find(row)
                row = self._row() or row  # `_find` may have stored the pid
                if row.leaving:
                    await self.stop(row, drain=not self._is_retired(row))
                elif running is not None:
                    return await self._watch(row, running)
                elif row.process is not None:
                    return await self._record_exit(row, row.process)
                elif row.of_this_boot and row.next_start > now_s():
                    return await self._sleep_until(row.next_start)
                else:
                    await self._start(row, port)

    async def stop(self, row: ReplicaRow, *, drain: bool) -> None:
        """Stop the replica and delete its database row.

        If `drain` is True, first wait for its in-flight requests. Then run preStop, and send SIGTERM and, if needed,
        SIGKILL.
        """
        running = await self._find(row)
        if running is not None and drain:
            await self._wait_until_drained(row)
        await self._terminate(row, running, self._pod.grace_s)
        self._store.remove(row)

    # Private.

    async def _launch(self, row: ReplicaRow, *, is_start: bool = False) -> Launch:
        return await self._launcher.launch(self._revision, self._pod, row, is_start=is_start)

    def _processes(self, row: ReplicaRow, main: Process | None = None) -> ReplicaProcesses:
        return ReplicaProcesses(main or row.process, row.marker, self._log)

    async def _terminate(self, row: ReplicaRow, running: Process | None, grace_s: float) -> None:
        """Run preStop, and stop the replica's processes. Some may remain even if the main process is not `running`."""
        deadline = now_s() + grace_s
        if self._pod.pre_stop is not None and running is not None and alive(running):
            try:
                failure = (await perform(self._pod.pre_stop, await self._launch(row), row.port, grace_s)).failure
            except BackendError as error:
                failure = str(error)
            if failure:
                log.warning("preStop hook of replica %s-%s failed: %s", row.revision, row.number, failure)
        if running is not None or row.process is not None:
            await self._processes(row, running).stop(max(deadline - now_s(), 2.0 if grace_s else 0.0))

    async def _find(self, row: ReplicaRow) -> Process | None:
        """Return the replica's running process, or None.

        If bluegreen crashed before it saved the pid, the process is found by a unique marker in its environment
        variables.
        """
        if row.process is not None:
            return row.process if alive(row.process) else None
        if not row.marker:
            return None
        running = await asyncio.to_thread(process.find, row.marker)
        if running is not None:
            self._store.update(row, pid=running.pid, started=running.started)
        else:
            await self._processes(row).kill()
            self._store.update(row, marker="")
        return running

    async def _start(self, row: ReplicaRow, port: ExitStack) -> None:
        """Reserve a free TCP port and start the replica's process on it.

        The reservation keeps other bluegreen processes from assigning the same port. It is added to the `ExitStack`
        named `port`, and is released when the caller closes that stack.
        """
        port.close()
        # A gateway that cannot be updated still reaches the old port. A program that cannot bind it gets another next.
        previous = row.port if self._gateways is not None and row.crashes <= 1 else 0
        number, reserved = reserve_port(self._place, self._store, previous)
        port.enter_context(reserved)
        self._store.update(
            row,
            port=number,
            marker=new_marker(self._place, row),
            started_at=now_s(),
            ready_since=None,
            reason="is starting",
        )
        marked = self._row()
        if marked is None or marked.leaving:
            return
        try:
            start = await self._launch(marked, is_start=True)
            self._log_from = self._log.stat().st_size if exists(self._log) else 0
            started = spawn(start.argv, start.env, folder=start.folder, log=self._log)
        except (OSError, ValueError, BackendError) as error:
            failure = error.strerror if isinstance(error, OSError) else str(error)
            await self._record_crash(marked, str(failure), has_run=False)
            return
        self._store.update(marked, pid=started.pid, started=started.started)

    async def _watch(self, row: ReplicaRow, running: Process) -> None:
        """Probe the replica until it exits, fails its startup or liveness probe, or is marked for removal."""
        pod = self._pod if self._launcher.is_declared(self._revision) else self._pod.with_legacy_probes()
        checks = HealthChecks(self._launcher, self._proxy, self._revision, pod, row)
        prober = asyncio.create_task(checks.run(), name=f"probe {row.revision}-{row.number}")
        exit_wait = asyncio.create_task(exited(running))
        for task in (prober, exit_wait):
            task.add_done_callback(lambda _: self._changed.set())
        try:
            while not (exit_wait.done() or prober.done()):
                self._changed.clear()
                current = self._row()
                if current is None or current.leaving:
                    return
                await self._changed.wait()
        finally:
            prober.cancel()
            exit_wait.cancel()
            await asyncio.wait([prober, exit_wait])
        if not alive(running):
            await self._record_exit(row, running)
            return
        failed = prober.result()
        self._store.update(row, ready_since=None, reason=f"{failed.cause}, and is being stopped")
        await self._proxy.refresh()
        await self._terminate(row, running, failed.probe.grace_s or self._pod.grace_s)
        await self._record_crash(row, failed.cause, by_itself=False)

    async def _record_exit(self, row: ReplicaRow, main: Process) -> None:
        """Kill the processes that remain after the main process has exited, and record the crash."""
        await self._proxy.refresh()
        remaining = await self._processes(row, main).kill()
        code = exit_code(main)
        if not row.of_this_boot:  # the machine was rebooted, so this does not count as a crash
            self._store.update(row, pid=0, started="", marker="", ready_since=None, crashes=0, reason="")
            return
        cause = _describe_exit(code)
        if remaining and (code == 0 or (code is None and row.ready_since is None)):
            cause += " (its background processes were killed: the program must stay in the foreground)"
        await self._record_crash(row, cause)

    async def _record_crash(self, row: ReplicaRow, cause: str, *, has_run: bool = True, by_itself: bool = True) -> None:
        """Record why the replica is not running, and schedule a restart.

        Without `has_run`, it could not be started. Without `by_itself`, it was stopped for a failed probe.
        """
        mask = await self._launcher.masking(self._revision.id, self._pod, self._log if has_run else None)
        before = self._row() or row  # a retry may have reset the count in the meantime
        crashes = 1 if age_s(row.started_at) > BACKOFF_RESET_AFTER_S else before.crashes + 1
        cause = mask(cause) or cause
        if not has_run:  # the log holds only the output of earlier starts
            times = f" {crashes} times in a row" if crashes > 1 else ""
            report = reason = f"failed to start{times}: {cause}"
            last = ""
        else:
            reason = cause + (f", {crashes} times in a row" if crashes > 1 else "")
            last = logs.last_line(self._log, mask)
            output = logs.last_lines(self._log, self._log_from, mask=mask)
            report = f"{reason}; its last output:\n{output}" if output else f"{reason}, with no output"
            if not output and logs.last_lines(self._log, self._log_from):
                report = f"{reason}; its output cannot be masked, and is only in {self._log}"
        if crashes > 1:
            reason = f"crash loop: {reason}"
        wait_s = restart_delay_s(crashes)
        if wait_s:
            reason += time.strftime(", next start at %H:%M:%S UTC", time.gmtime(time.time() + wait_s))
        reason += f"; last log line: {last}" if last else ""
        self._store.update(
            row,
            pid=0,
            started=f"{boot()}:",
            marker="",
            ready_since=None,
            crashes=crashes,
            next_start=now_s() + wait_s,
            reason=reason,
            output=report,
            exits=before.exits + by_itself,
            has_exited=int(by_itself),
        )

    async def _sleep_until(self, moment: float) -> None:
        while now_s() < moment:
            self._changed.clear()
            current = self._row()
            if current is None or current.leaving or current.next_start != moment:
                return
            with suppress(TimeoutError):
                async with asyncio.timeout(moment - now_s()):
                    await self._changed.wait()

    def _is_retired(self, row: ReplicaRow) -> bool:
        """Return True if the engine has scaled down a revision without live traffic.

        It has then waited for the clients as long as the policy asks. After a rollback, that is not at all.
        """
        revision = self._store.revision(row.revision)
        text = self._store.stored_texts()[0]
        if revision is None or revision.wanted or text is None:
            return False
        return row.revision not in load_record(text).may_show

    async def _wait_until_drained(self, row: ReplicaRow) -> None:
        """Wait until the replica is out of the routes of the proxy and of all gateways, and has no in-flight requests.

        The wait is limited to the pod's termination grace period.
        """
        await self._proxy.refresh()  # remove the replica from the routes even if the grace period is 0
        with suppress(TimeoutError):
            async with asyncio.timeout(self._pod.grace_s):
                if self._gateways is not None:
                    await self._gateways.wait_until_unused(row.revision, row.address)
                while not (await self._proxy.refresh() and await self._idle(row)):  # noqa: ASYNC110  no event to await
                    await asyncio.sleep(CHECK_S)

    async def _idle(self, row: ReplicaRow) -> bool:
        running = row.process
        if not self._proxy.is_used or (running is not None and not alive(running)):
            return True
        try:
            return not (await self._proxy.in_flight()).get(row.address)
        except BackendError:
            return False


def _describe_exit(code: int | None) -> str:
    if code is None:
        return "exited"
    return f"exited with code {code}" if code >= 0 else f"was killed by signal {-code}"

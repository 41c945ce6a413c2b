"""Finds and stops all processes of one replica, including those that left its Unix session."""

from __future__ import annotations

import asyncio
import logging
import os
import signal
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from bluegreen.backends.local.runtime.process import MARKER, POLL_S, exit_code, exited
from bluegreen.io.processes import Process, alive, boot, pids

log = logging.getLogger("bluegreen")

KILL_WAIT_S: Final = 10.0
"""Seconds to wait for processes to exit after SIGKILL. One that is blocked in the kernel can take longer."""
_RESCAN_S: Final = 0.02


@frozen
class _Entry:
    """A row of the process table. `ticks` is the start time in clock ticks since boot."""

    pid: int
    parent: int
    session: int
    has_terminal: bool
    ticks: int

    @property
    def process(self) -> Process:
        return Process(self.pid, f"{boot()}:{self.ticks}")


class ReplicaProcesses:
    """The processes of one start of a replica. `main` is its main process, which may have exited, if that is known.

    A process belongs to the replica if any of these is true:

    - It is in the session of `main`, or of another leader that has the replica's `marker` in its environment.
    - It has the marker and no terminal. The rest of its session may be a user's, who copied the replica's environment.
    - Its standard output or error appends to the replica's log, and it has no terminal and no other marker. This finds
      a daemon that has overwritten its environment with its process title.
    - Its parent belongs to the replica and is in the same session.

    A process or session that is older than `main` never belongs to the replica.
    """

    def __init__(self, main: Process | None, marker: str, log_path: Path) -> None:
        self._main = main
        self._marker = marker.encode()
        self._log_path = log_path
        boot_id, _, ticks = main.started.partition(":") if main else ("", "", "")
        self._since = int(ticks) if boot_id == boot() and ticks.isdigit() else None
        self._known: set[Process] = set()
        self._forbidden: set[Process] = set()

    async def stop(self, grace_s: float) -> None:
        """Send SIGTERM to the main process, and to each other process once its parent has exited.

        A server can thus shut down its own workers, also if a shell started it. Whatever remains after `grace_s`
        seconds gets SIGKILL.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(grace_s):
                if self._main is not None and self._signal(self._main, signal.SIGTERM):
                    await exited(self._main)
                signalled: set[Process] = set()
                while entries := await self._remaining():
                    members = {entry.pid for entry in entries}
                    for entry in entries:
                        if entry.parent not in members and entry.process not in signalled:
                            self._signal(entry.process, signal.SIGTERM)
                            signalled.add(entry.process)
                    await asyncio.sleep(POLL_S)
        await self.kill()
        if self._main is not None:
            exit_code(self._main)

    async def kill(self) -> int:
        """Send SIGKILL to all processes, wait until they have exited, and return their number."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + KILL_WAIT_S
        killed: set[Process] = set()
        while entries := await self._remaining():
            killed.update(entry.process for entry in entries if self._signal(entry.process, signal.SIGKILL))
            if loop.time() > deadline:
                log.warning("process %d of a replica has not exited after SIGKILL", entries[0].pid)
                break
            await asyncio.sleep(_RESCAN_S)
        return len(killed)

    async def _remaining(self) -> list[_Entry]:
        """Return the running processes. One scan can miss a process that forks or calls exec, so confirm "none"."""
        if entries := await asyncio.to_thread(self._scan):
            return entries
        await asyncio.sleep(_RESCAN_S)
        return await asyncio.to_thread(self._scan)

    def _scan(self) -> list[_Entry]:
        table = {pid: entry for pid in pids() if (entry := _read_entry(pid))}
        since = self._since or 0
        excluded = (0, os.getsid(0))  # session 0 is one from outside this pid namespace
        candidates = [
            entry
            for entry in table.values()
            if min(entry.ticks, table.get(entry.session, entry).ticks) >= since and entry.session not in excluded
        ]
        markers = {entry.pid: _marker_of(entry.pid) for entry in candidates}
        marked = {pid for pid, marker in markers.items() if marker and marker == self._marker}
        sessions = {pid for pid in marked if table[pid].session == pid}
        main = self._main
        # The kernel reuses the main process's pid only after its whole session has exited.
        if main and self._since is not None and (main.pid not in table or table[main.pid].process == main):
            sessions.add(main.pid)
        members: dict[int, _Entry] = {}
        for entry in sorted(candidates, key=lambda entry: entry.ticks):  # parents first
            if (
                entry.session in sessions
                or entry.process in self._known
                or (entry.pid in marked and not entry.has_terminal)
                or (entry.parent in members and members[entry.parent].session == entry.session)
                or (not markers[entry.pid] and self._writes_log(entry))
            ):
                members[entry.pid] = entry
        self._known.update(entry.process for entry in members.values())
        return [entry for entry in members.values() if alive(entry.process) and entry.process not in self._forbidden]

    def _writes_log(self, entry: _Entry) -> bool:
        if self._since is None or entry.has_terminal:
            return False
        for descriptor in (1, 2):
            with suppress(OSError):
                # Compare the link first. A stat of another program's file can block, for example on a network mount.
                link = f"/proc/{entry.pid}/fd/{descriptor}"
                if Path(os.readlink(link)).name == self._log_path.name and os.path.samefile(link, self._log_path):
                    info = Path(f"/proc/{entry.pid}/fdinfo/{descriptor}").read_text()
                    flags = int(info.partition("flags:")[2].split()[0], 8)
                    if flags & os.O_WRONLY and flags & os.O_APPEND:
                        return True
        return False

    def _signal(self, process: Process, number: signal.Signals) -> bool:
        """Send a signal to the process if it still runs. Return True if it was sent."""
        if not alive(process):
            return False
        try:
            os.kill(process.pid, number)
        except ProcessLookupError:
            return False
        except PermissionError:
            log.warning("cannot stop process %d of a replica, because it runs as another user", process.pid)
            self._forbidden.add(process)
            return False
        return True


def _read_entry(pid: int) -> _Entry | None:
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
        return _Entry(pid, int(fields[1]), int(fields[3]), fields[4] != b"0", int(fields[19]))
    except (OSError, IndexError):
        return None


def _marker_of(pid: int) -> bytes:
    """Return the replica marker in a process's environment, or b"" if it has none or cannot be read."""
    prefix = f"{MARKER}=".encode()
    try:
        variables = Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    except OSError:
        return b""
    return next((variable.removeprefix(prefix) for variable in variables if variable.startswith(prefix)), b"")

"""Finds and stops all processes of one replica, including those that left its Unix session."""

from __future__ import annotations

import asyncio
import logging
import os
import signal
from contextlib import suppress
from pathlib import Path
from typing import Final

from bluegreen.backends.local.runtime.process import MARKER
from bluegreen.io.processes import (
    POLL_S,
    Process,
    ProcessSet,
    ProcessStat,
    alive,
    environment_of,
    exited,
    outputs_of,
    send,
    start_ticks,
    table,
)

log = logging.getLogger("bluegreen")

KILL_WAIT_S: Final = 10.0
"""Seconds to wait for processes to exit after SIGKILL. One that is blocked in the kernel can take longer."""


class ReplicaProcesses(ProcessSet):
    """The processes of one start of a replica. `main` is its main process, which may have exited, if that is known.

    A process belongs to the replica if any of these is true:

    - It is in the session of `main`, or of another leader that has the replica's `marker` in its environment.
    - It has the marker and no terminal. The rest of its session may be a user's, who copied the replica's environment.
    - Its standard output or error appends to the replica's log, and it has no terminal and no other marker. This finds
      a daemon that has overwritten its environment with its process title.
    - Its parent belongs to the replica and is in the same session.

    A process or session that is older than `main` never belongs to the replica.

    `stop` sends SIGTERM to the main process, and to each other process once its parent has exited. A server can thus
    shut down its own workers, also if a shell started it.
    """

    def __init__(self, main: Process | None, marker: str, log_path: Path) -> None:
        super().__init__(self._scan, main, KILL_WAIT_S)
        self._marker = marker
        self._log_path = log_path
        self._since = start_ticks(main) if main else None
        self._known: set[Process] = set()
        self._forbidden: set[Process] = set()

    async def _terminate(self) -> None:
        if self._main is not None:
            self._send(self._main, signal.SIGTERM)

    async def _wait(self) -> None:
        if self._main is not None and self._main not in self._forbidden:
            await exited(self._main)
        signalled: set[Process] = set()
        while entries := await self._running():
            members = {entry.pid for entry in entries}
            for entry in entries:
                if entry.parent not in members and entry.process not in signalled:
                    self._send(entry.process, signal.SIGTERM)
                    signalled.add(entry.process)
            await asyncio.sleep(POLL_S)

    def _scan(self) -> list[ProcessStat]:
        by_pid = {entry.pid: entry for entry in table()}
        since = self._since or 0
        excluded = (0, os.getsid(0))  # session 0 is one from outside this pid namespace
        candidates = [
            entry
            for entry in by_pid.values()
            if min(entry.ticks, by_pid.get(entry.session, entry).ticks) >= since and entry.session not in excluded
        ]
        markers = {entry.pid: environment_of(entry.pid).get(MARKER) for entry in candidates}
        marked = {pid for pid, marker in markers.items() if marker and marker == self._marker}
        sessions = {pid for pid in marked if by_pid[pid].session == pid}
        if (main := self._main) and self._since is not None:
            # The kernel reuses the main process's pid only after its whole session has exited.
            is_reused = main.pid in by_pid and by_pid[main.pid].process != main
            if not is_reused:
                sessions.add(main.pid)
        members: dict[int, ProcessStat] = {}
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

    def _writes_log(self, entry: ProcessStat) -> bool:
        if self._since is None or entry.has_terminal:
            return False
        for descriptor, path in outputs_of(entry.pid).items():
            with suppress(OSError):
                # Compare the link first. A stat of another program's file can block, for example on a network mount.
                link = f"/proc/{entry.pid}/fd/{descriptor}"
                if Path(path).name == self._log_path.name and os.path.samefile(link, self._log_path):
                    info = Path(f"/proc/{entry.pid}/fdinfo/{descriptor}").read_text()
                    flags = int(info.partition("flags:")[2].split()[0], 8)
                    if flags & os.O_WRONLY and flags & os.O_APPEND:
                        return True
        return False

    def _send(self, process: Process, number: signal.Signals) -> bool:
        try:
            return send(process, number)
        except PermissionError:
            log.warning("cannot stop process %d of a replica, because it runs as another user", process.pid)
            self._forbidden.add(process)
            return False

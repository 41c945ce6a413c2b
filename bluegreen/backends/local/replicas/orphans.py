"""Handles replicas that are running but are not in the database, as after a restore or the loss of the database.

They may have the live traffic, so they are stopped only once nothing routes to them.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import AsyncGenerator, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import SlotRoute
from bluegreen.backends.local.proxy.sockets import listening_ports
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.state.members import Member, members_of
from bluegreen.backends.local.state.store import ReplicaRow, StateStore, now_s
from bluegreen.core.snapshot import Foreign, Slot
from bluegreen.core.spec import RevisionId, RolloutPolicy
from bluegreen.errors import BluegreenError
from bluegreen.io.processes import Process, ProcessSet, alive, start_ticks, still_running
from bluegreen.ports import Router

log = logging.getLogger("bluegreen")

CHECK_S: Final = 0.25
GRACE_S: Final = 30.0
"""Seconds for an orphan's requests to finish, and then for it to exit. Its own grace period is unknown."""


@frozen
class Orphan:
    """The processes of one start of a replica, oldest first, and the ports on which they listen."""

    members: tuple[Member, ...]
    ports: frozenset[int]

    @property
    def name(self) -> str:
        """`REVISION-NUMBER`."""
        return self.members[0].replica

    @property
    def revision(self) -> str:
        """The ID of the replica's revision."""
        return self.name.rpartition("-")[0]

    @property
    def number(self) -> int:
        """The replica's number within its revision."""
        return int(self.name.rpartition("-")[2])

    @property
    def addresses(self) -> set[str]:
        """The addresses by which a route may name the replica."""
        return {f"127.0.0.1:{port}" for port in self.ports}


def find_orphans(folder: Path, rows: Sequence[ReplicaRow]) -> list[Orphan]:
    """Return the running replicas of a rollout's folder that none of the rows describes."""
    members = sorted((member for member in members_of(folder) if member.replica), key=lambda one: _ticks(one.process))
    known = {member.session for member in members if any(_describes(row, member) for row in rows)}
    markers = {member.session: member.marker for member in reversed(members) if member.marker}
    starts: dict[str, list[Member]] = {}
    for member in members:
        if member.session not in known:
            starts.setdefault(markers.get(member.session, str(member.session)), []).append(member)
    return [Orphan(tuple(start), _ports(start)) for start in starts.values()]


def _describes(row: ReplicaRow, member: Member) -> bool:
    if member.marker and member.marker == row.marker:
        return True
    if row.process is None or not row.runs:
        return False
    is_descendant = member.replica == f"{row.revision}-{row.number}" and _ticks(member.process) >= _ticks(row.process)
    return member.session == row.pid or (is_descendant and not member.marker)


def _ticks(running: Process) -> int:
    return start_ticks(running) or 0


def _ports(members: Sequence[Member]) -> frozenset[int]:
    """Return the ports on which the processes listen. A replica that is still starting has none."""
    return frozenset(port for member in members for port in listening_ports(member.process.pid))


async def stop_members(members: Iterable[Member], grace_s: float) -> None:
    """Send SIGTERM to the oldest process of each session, and SIGKILL to whatever remains after `grace_s` seconds."""
    sessions: dict[int, list[Process]] = {}
    for member in sorted(members, key=lambda one: _ticks(one.process)):
        sessions.setdefault(member.session, []).append(member.process)
    await asyncio.gather(*(_stop_session(session, processes, grace_s) for session, processes in sessions.items()))


async def _stop_session(session: int, processes: Sequence[Process], grace_s: float) -> None:
    if processes[0].pid == session:
        await process.stop(processes[0], grace_s)
    else:  # the leader has exited or is not part of the replica, so the rest of the session may be a user's
        await ProcessSet(lambda: still_running(processes), kill_wait_s=grace_s).stop(grace_s)


class Orphans:
    """Brings a supervisor's database in line with the processes that are running.

    `gateways` must not be the engine's instances, because a router reports changes since its last observation.
    """

    def __init__(
        self, folder: Path, store: StateStore, proxy: Proxy, gateways: Sequence[Router], policy: RolloutPolicy
    ) -> None:
        self._folder = folder
        self._store = store
        self._proxy = proxy
        self._gateways = gateways
        self._policy = policy
        self._orphans: list[Orphan] = []
        self._routed: set[str] = set()
        self._is_closing = False

    async def adopt(self) -> None:
        """Correct the rows that are older than their replicas. Call this before any route is written."""
        rows = self._store.replicas()
        self._orphans = await asyncio.to_thread(find_orphans, self._folder, rows)
        if not self._orphans and all(row.ready_since is not None or not row.marker for row in rows):
            return
        self._routed = self._proxy_addresses() | await self._gateway_addresses()
        for row in rows:
            self._correct(row)
        self._store.on_new_replica = self._adopt_into
        for orphan in self._orphans:
            log.warning(
                "replica %s (process %s) is not in the database in %s, which was lost or restored; "
                "it keeps serving, and is stopped once it has no traffic",
                *(orphan.name, orphan.members[0].process.pid, self._folder),
            )

    def _correct(self, row: ReplicaRow) -> None:
        running = row.process if row.runs else process.find(row.marker) if row.marker and not row.pid else None
        if row.leaving:
            if running is None and any(orphan.name == f"{row.revision}-{row.number}" for orphan in self._orphans):
                self._store.remove(row)  # stopping it would also stop what writes to its log now
        elif running is None:
            self._adopt_into(row.revision, row.number)
        elif row.ready_since is None and row.address in self._routed:
            self._store_as_ready(row, running)

    def _adopt_into(self, revision: RevisionId, number: int) -> None:
        """Give a row without a process to an orphan of its revision that has traffic, instead of starting a replica."""
        row = self._store.replica(revision, number)
        for orphan in sorted(self._orphans, key=lambda orphan: orphan.number != number):
            leader = orphan.members[0]
            ports = [port for port in orphan.ports if f"127.0.0.1:{port}" in self._routed]
            is_usable = orphan.revision == revision and leader.session == leader.process.pid and alive(leader.process)
            if row is None or not ports or not is_usable:
                continue
            if orphan.number != number and self._store.replica(revision, orphan.number) is not None:
                continue  # the number names the replica's log
            self._store_as_ready(row, leader.process)
            self._store.update(row, marker=leader.marker, port=ports[0], number=orphan.number)
            self._orphans.remove(orphan)
            return

    def _store_as_ready(self, row: ReplicaRow, running: Process) -> None:
        """Store a process that a route names. Only a ready replica is routed to, and its probe will correct this."""
        started_at = min(_ticks(running) / os.sysconf("SC_CLK_TCK"), now_s())
        self._store.mark_ready(row.revision)
        self._store.update(
            row, pid=running.pid, started=running.started, started_at=started_at, ready_since=started_at, reason=""
        )

    @asynccontextmanager
    async def stopping(self) -> AsyncGenerator[None]:
        """Stop each orphan once it has no traffic. At the end, wait for those that have none."""
        tasks = [asyncio.create_task(self._stop_when_unused(orphan)) for orphan in self._orphans]
        try:
            yield
            self._is_closing = True
            if tasks and not self._store.is_replaced():
                await asyncio.wait(tasks)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _stop_when_unused(self, orphan: Orphan) -> None:
        unused_since: float | None = None
        while orphan in self._orphans and any(alive(member.process) for member in orphan.members):
            was_closing = self._is_closing
            try:
                if await self._is_routed(orphan):
                    unused_since = None
                else:
                    unused_since = unused_since or now_s()
                    if await self._is_drained(orphan, now_s() - unused_since) and not self._store.is_replaced():
                        self._orphans.remove(orphan)  # raises if it was adopted in the meantime
                        await stop_members(orphan.members, GRACE_S)
                        return
            except Exception as error:  # without a view of the traffic, the orphan must keep running
                log.debug("cannot tell whether replica %s has traffic: %s", orphan.name, error)
                unused_since = None
            if was_closing and unused_since is None:
                return
            await asyncio.sleep(CHECK_S)

    async def _is_routed(self, orphan: Orphan) -> bool:
        if any(isinstance(self._proxy.route(slot)[0], Foreign) for slot in Slot):
            return True
        for gateway in self._gateways:
            state = await gateway.observe()
            if not state.converged or isinstance(state.active, Foreign):
                return True
            if orphan.revision in (state.active, state.preview):
                listed = [target.addresses for target in state.prepared or () if target.revision == orphan.revision]
                if not listed or orphan.addresses & set(listed[0]):
                    return True
        return bool(orphan.addresses & self._proxy_addresses())

    async def _is_drained(self, orphan: Orphan, unused_s: float) -> bool:
        if self._gateways and unused_s < self._policy.settle_seconds + self._policy.drain_min_seconds:
            return False
        if unused_s > GRACE_S:
            return True
        in_flight = await self._proxy.in_flight() if self._proxy.is_used else {}
        states = [await gateway.observe() for gateway in self._gateways]
        return not any(in_flight.get(address) for address in orphan.addresses) and all(one.drained for one in states)

    def _proxy_addresses(self) -> set[str]:
        routes = (self._proxy.route(slot)[0] for slot in Slot)
        return {address for route in routes if isinstance(route, SlotRoute) for address in route.addresses}

    async def _gateway_addresses(self) -> set[str]:
        addresses: set[str] = set()
        for gateway in self._gateways:
            with suppress(BluegreenError):  # the engine reports it
                state = await gateway.observe()
                routed = (target for target in state.prepared or () if target.revision in (state.active, state.preview))
                addresses.update(address for target in routed for address in target.addresses)
        return addresses

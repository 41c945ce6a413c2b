"""Observes a rollout: loads the record first, then reads the workloads and all routers concurrently."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from datetime import datetime
from functools import partial
from typing import Any, cast

from attrs import evolve, frozen

from bluegreen.core.python_gates import with_code_of
from bluegreen.core.record import Promoting, Record, has_ended
from bluegreen.core.snapshot import (
    ActionFailure,
    LayerSeen,
    Observed,
    RouterState,
    Snapshot,
    Unobserved,
    WorkloadsState,
    check_types,
)
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import error_text, is_permanent, is_unexpected
from bluegreen.ports import Backend, Router, Stored
from bluegreen.ports.abilities import ProbingRouter, SlowAdapter, has_ability

type _Reader = Callable[[Rollout], Awaitable[tuple[object, ...]]]
type _Reads = dict[str, asyncio.Task[object]]
"""Running reads, by the name of the `Snapshot` field that each is for."""

LOOK_TIMEOUT_S = 5.0
"""Timeout for reading the workloads or one router, in seconds. A part that times out is `Unobserved`."""


def call_timeout_s(adapter: object, default_s: float) -> float:
    """Return the timeout for one call of an adapter, in seconds. An adapter can only extend `default_s`."""
    return max(default_s, adapter.call_timeout_s) if has_ability(adapter, SlowAdapter) else default_s


def may_be_restricted(record: Record | None, template: RevisionId | None, layers: Iterable[LayerSeen]) -> bool:
    """Return True if a calendar or an approval could hold the next decision. `template` is None if it is unknown.

    That is not the case for an idle rollout, a rollback, an undo, or a promotion that has moved a router.
    """
    if record is None or record.request:
        return True
    if (revision := template or record.current) and revision in (record.stable, *record.proven):
        return False
    if revision != record.current:
        return True
    if isinstance(record.phase, Promoting) and record.stable:
        return not any(isinstance(layer.seen, Observed) and layer.seen.value.active == revision for layer in layers)
    return not has_ended(record)


@frozen
class Observation:
    """The inputs of one decision: the stored record, the rollout in effect, and the snapshot."""

    stored: Stored
    rollout: Rollout
    snapshot: Snapshot


class WorldReader:
    """Reads the workloads and routers of one rollout. If any cannot be read, tracks when its failures began."""

    def __init__(self, rollout: Rollout, backend: Backend, clock: Clock, tasks: Tasks) -> None:
        self.rollout = rollout
        """The rollout in effect while none is stored. It also supplies the code of the stored rollout's gates."""
        self._applying: Rollout | None = None
        self._backend = backend
        self._clock = clock
        self._tasks = tasks
        tasks.known_secrets.rollout_name = rollout.name
        self._unobserved: dict[str, Unobserved] = {}
        self._unexpected = UnexpectedErrors()

    def with_gates(self, stored: Stored) -> Stored:
        """Return `stored`, with this engine's code for the gates that are stored by name."""
        applying = self._applying
        if applying is not None and _with_code_of(applying, stored).rollout == applying:
            self.rollout = applying
            self._applying = None
        return _with_code_of(self.rollout, stored)

    def expect(self, rollout: Rollout, stored: Stored) -> Stored:
        """Note that `rollout` is about to replace `stored`, and return `stored` with its gates, for comparison.

        A running loop may load the new rollout before the save returns, and must not evaluate the old gates for it.
        """
        self._applying = rollout if rollout.gates else None
        return _with_code_of(rollout, stored)

    async def observe(self, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """Load the record, and then read the workloads and routers.

        This order ensures that the snapshot is never older than the record. So a traffic switch or scale-down that is
        still in flight is never mistaken for a finished one.

        Errors from loading the record propagate. If the workloads or a router cannot be read, the snapshot marks them
        as `Unobserved`. `troubles` lists recently failed actions, and is copied into the snapshot.
        """
        return await self.observe_with(await self._backend.records.load(), troubles)

    async def observe_with(self, stored: Stored, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """Read the workloads and routers, and return them together with `stored`, the record that the caller loaded."""
        stored = self.with_gates(stored)
        rollout = stored.rollout or self.rollout
        outcomes = self._tasks.outcomes()
        running = self._tasks.running()
        troubles += self._tasks.obstacles()
        routers = self._backend.routers
        read_part = self._read_part
        adapter = self._backend.workloads
        async with asyncio.TaskGroup() as group:
            parts = [
                group.create_task(read_part(f"router {router.name}", router, _observer(router, rollout), RouterState))
                for router in routers
            ]
            start_reads = partial(self._start_restriction_reads, group, rollout)
            record = stored.record
            is_promoting = record is not None and isinstance(record.phase, Promoting)  # the routers decide
            dependencies = self._start_reads(
                group, rollout, dependencies=self._backend._dependencies if rollout.policy.after else None
            )
            reads = start_reads() if not is_promoting and may_be_restricted(record, None, ()) else None
            began_s = self._clock.uptime_s()
            workloads = await read_part("the workloads", adapter, lambda: adapter.observe(rollout), WorkloadsState)
            limit_s = LOOK_TIMEOUT_S + 3 * (self._clock.uptime_s() - began_s)  # a slow backend gets more time
            layers = tuple([LayerSeen(router.name, await part) for router, part in zip(routers, parts, strict=True)])
            template = workloads.value.template if isinstance(workloads, Observed) else None
            restrictions: dict[str, Any] = {}
            if may_be_restricted(record, template, layers):
                reads = reads or start_reads()
                restrictions = await self._results_within(reads, limit_s)
            restrictions |= await self._results_within(dependencies, limit_s)
            for read in (*(reads or {}).values(), *dependencies.values()):
                read.cancel()
        snapshot = Snapshot(
            workloads,
            layers,
            self._clock.started_at,
            outcomes=outcomes,
            running=running,
            troubles=troubles,
            **restrictions,
        )
        return Observation(stored, rollout, snapshot)

    def _start_restriction_reads(self, group: asyncio.TaskGroup, rollout: Rollout) -> _Reads:
        """Start reading the calendars and the approvals, if the backend has them."""
        approvals = self._backend._approvals if rollout.policy.approvals else None
        return self._start_reads(group, rollout, calendars=self._backend._calendars, approvals=approvals)

    def _start_reads(self, group: asyncio.TaskGroup, rollout: Rollout, **readers: _Reader | None) -> _Reads:
        """Start each reader that is not None. Its keyword is the name of its `Snapshot` field."""

        async def items(name: str, read: _Reader) -> object:
            part = await self._read_part(f"the {name}", read, lambda: read(rollout), tuple)
            return part.value if isinstance(part, Observed) else part

        return {name: group.create_task(items(name, read)) for name, read in readers.items() if read is not None}

    async def _results_within(self, reads: _Reads, limit_s: float) -> dict[str, object]:
        """Return the results of reads that only a promotion needs. Scaling must not wait for their whole timeout."""
        late = Unobserved(self._clock.now(), "no response in time")
        if pending := [read for read in reads.values() if not read.done()]:
            await asyncio.wait(pending, timeout=limit_s)
        return {name: read.result() if read.done() else late for name, read in reads.items()}

    async def _read_part[T](
        self, what: str, adapter: object, read: Callable[[], Awaitable[T]], expected_type: type[T]
    ) -> Observed[T] | Unobserved:
        started_at: datetime = self._clock.now()
        timeout_s = call_timeout_s(adapter, LOOK_TIMEOUT_S)
        try:
            async with asyncio.timeout(timeout_s):
                value = await read()
            check_types(value, expected_type)
            if isinstance(value, RouterState):
                value = cast(T, self._tasks.known_secrets.masked_note(value))
        except Exception as error:
            self._tasks.known_secrets.mask_error(error)
            self._unexpected.log(f"observing {what}", error)
            since = self._unobserved[what].since if what in self._unobserved else started_at
            message = error_text(error, timeout_s)
            unexpected = is_unexpected(error)
            self._unobserved[what] = Unobserved(since, message, permanent=is_permanent(error), unexpected=unexpected)
            return self._unobserved[what]
        self._unobserved.pop(what, None)
        return Observed(value, started_at)


def _observer(router: Router, rollout: Rollout) -> Callable[[], Awaitable[RouterState]]:
    """Return the method that observes a router. Without replicas, no probe could ever confirm its route."""
    if not rollout.replicas and has_ability(router, ProbingRouter):
        return router._observe_without_probes
    return router.observe


def _with_code_of(own: Rollout, stored: Stored) -> Stored:
    if stored.rollout is None or not stored.rollout.gates:
        return stored
    return evolve(stored, rollout=with_code_of(own, stored.rollout))

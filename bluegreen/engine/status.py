"""Reads a rollout's status for `Engine.status`, `Engine.watch` and `Engine.stands`."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncGenerator
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.core.record import Degraded, Phase
from bluegreen.core.snapshot import LayerSeen, Snapshot, Unobserved
from bluegreen.core.standing import INVALID_SPEC
from bluegreen.engine.driver import POLL_BUSY_S, POLL_SETTLED_S, Driver, LastSeen
from bluegreen.engine.observation import LOOK_TIMEOUT_S, WorldReader
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import RecordError, error_text, is_permanent
from bluegreen.ports.abilities import SupervisedRecords, has_ability
from bluegreen.views.rollout import RolloutView, view_of
from bluegreen.views.text import format_duration

CURRENT_FOR_S: Final = 1.0
"""Seconds for which a read counts as the present state, if no loop is running to keep it up to date."""


class StatusReader:
    """Observes one engine's rollout without deciding anything."""

    def __init__(self, driver: Driver) -> None:
        self._driver = driver
        # The loop's reader times how long a router has been unreadable, so it must see only the loop's reads.
        self._reader = WorldReader(driver.reader.rollout, driver.backend, driver.clock, driver.tasks)
        self._unexpected = UnexpectedErrors()
        self._supervisor: int | str | None = None

    async def read(self) -> RolloutView:
        """Load the record, observe the workloads and routers, and return the view. Errors from loading propagate."""
        driver = self._driver
        self._reader.rollout = driver.reader.rollout
        done = driver.done
        troubles = driver.troubles() if driver.is_running else ()
        stored = await driver.backend.records.load()
        if driver.is_running:  # the loop may not have begun its first step
            driver.initial.check(stored, running=True)
        if error := driver.initial.error(driver.reader.rollout, stored):
            return evolve(self._unobserved(str(error)), phase=Degraded.__name__, reason=INVALID_SPEC)
        observation = await self._reader.observe_with(stored, troubles)
        if driver.idleness.is_quiet and driver.begun != done:
            driver.wake.set()  # the adapters may take this read for that step's, and not report a change in between
        record = observation.stored.record
        if not self._driver.is_running:
            driver.saw(record, observation)
        self._supervisor = await supervisor_of(driver)
        return view_of(observation.rollout, record, observation.snapshot, driver.clock.now(), self._supervisor)

    async def watch(self) -> AsyncGenerator[RolloutView]:
        """Yield the view now, and then whenever it differs from the previous one in more than its time."""
        previous: RolloutView | None = None
        while not self._driver.is_discarded:
            done = self._driver.done
            failed = False
            try:
                view = await (self.read() if previous is None else self._read_again())
            except Exception as error:
                if isinstance(error, RecordError) or is_permanent(error):
                    raise
                self._unexpected.log("reading the status", error)
                view = self._unobserved(f"cannot load the record: {error_text(error, LOOK_TIMEOUT_S)}")
                failed = True
            if previous is None or evolve(view, at=previous.at) != previous:
                previous = view
                yield view
            if self._driver.is_running and not failed:
                await self._wait_for_step(done)
            else:
                # `Watched.changed` serves one waiter, which may be another engine on the same backend.
                await asyncio.sleep(POLL_BUSY_S)

    async def _read_again(self) -> RolloutView:
        """Return the next view for `watch`. The last step of an idle engine has already read all of it."""
        driver = self._driver
        if not driver.idleness.is_idle or (step := driver.last) is None:
            return await self.read()
        supervisor = await supervisor_of(driver)
        return view_of(step.look.rollout, step.decision.record, step.look.snapshot, driver.clock.now(), supervisor)

    async def _wait_for_step(self, done: int) -> None:
        """Wait for a step after number `done`. Unless the engine is idle, stop waiting in time to report a failure."""
        driver = self._driver
        await driver.stepped_after(done, POLL_SETTLED_S)
        while driver.idleness.is_idle and driver.is_running and driver.begun == done:
            await driver.stepped_after(done, POLL_SETTLED_S)

    def _unobserved(self, message: str) -> RolloutView:
        """Return the view of a rollout that could not be observed, for the reason in `message`."""
        driver = self._driver
        now = driver.clock.now()
        unread = Unobserved(now, message)
        layers = tuple(LayerSeen(router.name, unread) for router in driver.backend.routers)
        snapshot = Snapshot(unread, layers, driver.clock.started_at)
        return evolve(view_of(driver.reader.rollout, None, snapshot, now, _own_id(driver)), message=message)

    def sentence(self, phase: Phase | None) -> str:
        """Describe `phase`, or else what the engine last read or saved. This does no I/O."""
        seen = self._driver.last_seen
        last_error = self._driver.last_error
        error = f"; the last reconcile step failed: {last_error}" if last_error else ""
        if phase is not None:
            return f"the rollout is {type(phase).__name__}{_after_colon(phase.message)}{error}"
        if seen is None:
            return f"this engine has not read the rollout's status yet{error or ': call `await engine.status()`'}"
        age_s = self._driver.clock.uptime_s() - seen.at_s
        is_current = age_s <= CURRENT_FOR_S or (self._driver.is_running and not last_error)
        when = f"when this engine last read it, {format_duration(int(age_s))} ago"
        if seen.record is None and not is_current:
            return f"the rollout had no record {when}{error}"
        if seen.record is None:
            advice = ", and no engine seems to be running: start one with `async with engine:`"
            return f"the rollout has no record yet{error if self._driver.is_running else advice}"
        name, message = self.phase_of(seen)
        return f"the rollout {f'is {name}' if is_current else f'was {name} {when}'}{_after_colon(message)}{error}"

    def phase_of(self, seen: LastSeen) -> tuple[str, str]:
        """Return the name and message of the phase, as `read` would have shown them at that time."""
        if seen.observation is not None:
            now = self._driver.clock.now()
            view = view_of(seen.observation.rollout, seen.record, seen.observation.snapshot, now, self._supervisor)
            return view.phase, view.message
        return (type(seen.record.phase).__name__, seen.record.phase.message) if seen.record else ("Unknown", "")


async def supervisor_of(driver: Driver) -> int | str | None:
    """Return the process that reconciles the rollout. The built-in record stores know about other processes."""
    found: int | str | None = None
    if has_ability(records := driver.backend.records, SupervisedRecords):
        with suppress(Exception):  # for example, the account may not read Leases
            async with asyncio.timeout(LOOK_TIMEOUT_S):
                found = await records.find_supervisor()
    return found or _own_id(driver)


def _own_id(driver: Driver) -> int | None:
    return os.getpid() if driver.is_running else None


def _after_colon(message: str) -> str:
    return f": {message}" if message else ""

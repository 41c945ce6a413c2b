"""`Engine`: drives one rollout to its declared state, and takes commands for it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from datetime import datetime
from difflib import get_close_matches
from types import TracebackType
from typing import Any, Self, TypeVar, overload

from bluegreen import deprecated_names
from bluegreen.core import commands
from bluegreen.core.decide.gates import gates_of
from bluegreen.core.gates import PROMOTION, Stage
from bluegreen.core.record import Degraded, Healthy, Paused, Phase, Record
from bluegreen.core.snapshot import Observed, RevisionState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.draft import Draft
from bluegreen.engine.driver import Driver, Step
from bluegreen.engine.events import Observer
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import IllegalCommand, Problem, RecordConflict, RolloutDegraded, SpecError, WaitTimedOut
from bluegreen.ports import Backend, Stored

P = TypeVar("P", bound=Phase)
Q = TypeVar("Q", bound=Phase)
T = TypeVar("T")

FINISH_S = 5.0
"""How long a driver that is told to stop may take to finish the step in hand."""
PEEK_S = 0.2
"""How often a rollout that somebody else drives is looked up."""


@deprecated_names.members(trouble="last_error")
class Engine:
    """Drives one rollout through a backend.

    `async with Engine(rollout, backend) as engine:` looks, decides, saves and acts in the background until the block
    ends. Whoever has a queue of their own calls `step()` instead (inside `async with engine.tasks:` when gates measure
    or run hooks). Without either, commands still work: they are saved for whoever drives.

    `rollout` counts only while nothing is applied yet; after that the stored one does, and `apply` changes it.
    `observers` are told of every look, decision, save, action and error.
    """

    def __init__(
        self, rollout: Rollout, backend: Backend, *, observers: Iterable[Observer] = (), clock: Clock | None = None
    ) -> None:
        given: object = backend
        if not isinstance(given, Backend):
            remedy = "a backend comes from `async with memory.connect(rollout) as backend:`, or is made by Backend(...)"
            raise TypeError(f"an engine needs a Backend, and this is a {type(given).__name__}: {remedy}")
        self.rollout = rollout
        self.backend = backend
        self.clock = clock or Clock()
        self._driver = Driver(rollout, backend, observers, self.clock)
        self._driving: asyncio.Task[None] | None = None
        self._revisions: tuple[RevisionState, ...] = ()
        self._phase: Phase | None = None
        """The phase that whoever waits has seen last."""
        self._failed_at: datetime | None = None
        """Since when the declared revision had been Degraded when it was declared last; None when it was not."""

    @property
    def tasks(self) -> Tasks:
        """The measurements and hooks that are under way; an async context manager for those who step by themselves."""
        return self._driver.tasks

    @property
    def _driven(self) -> bool:
        """It drives, here and now."""
        return self._driving is not None and not self._driver.ended

    # Driving.

    async def __aenter__(self) -> Self:
        if self._driving is not None:
            raise RuntimeError("this engine drives already: enter it once, or make another for another rollout")
        await self.tasks.__aenter__()
        self._driver.begin()
        self._driving = self.tasks.spawn(self._driver.run(), name=f"driver of {self.rollout.name}")
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        driving = self._driving
        self._driving = None
        try:
            self.stop()
            if driving is not None:
                await asyncio.wait([driving], timeout=FINISH_S)
        finally:
            if driving is not None:
                driving.cancel()
            await self.tasks.__aexit__(kind, error, trace)

    def stop(self) -> None:
        """Ends driving after the step in hand."""
        self._driver.stop()

    async def step(self, draft: Draft | None = None) -> Step:
        """One look, decide, save, act. A `draft` takes the place of the first two.

        Raises `RecordConflict` when somebody else saved first (nothing was done), and what loading the record raises.
        """
        return await self._driver.step(draft)

    # Asking for something.

    async def apply(self, rollout: Rollout, *, by: str = "") -> RevisionId:
        """Declares what is wanted from now on, and returns the revision that its template makes.

        Returns once a decision that includes it is saved (or, with no driver here, once it is stored for the driver).
        What somebody paused by hand stays paused. With `by`, the history says who declared it. Raises `SpecError` when
        it is a rollout of another name.
        """
        return await self._declare(lambda stored: commands.keep_pause(rollout, stored), by)

    async def change(self, change: Callable[[Rollout], Rollout], *, by: str = "") -> RevisionId:
        """Applies a changed declaration: `engine.change(commands.pause)`. Returns as `apply` does."""
        return await self._declare(lambda stored: commands.keep_pause(change(stored or self.rollout), None), by)

    async def _declare(self, change: Callable[[Rollout | None], Rollout], by: str) -> RevisionId:
        stored = await self.backend.records.load()
        while True:
            rollout = change(stored.rollout)
            if rollout.name != self.rollout.name:
                message = f"this engine drives {self.rollout.name!r}, not {rollout.name!r}"
                raise SpecError([Problem(("metadata", "name"), message, "use an engine of its own for it")])
            revision = (await self.backend.workloads.observe(rollout)).template
            record = stored.record
            now = self.clock.now()
            if by and rollout != stored.rollout:
                record = commands.note_declaration(record, stored.rollout, rollout, revision, by, now)
            if await self._saved(stored, record, rollout):
                phase = stored.record.phase if stored.record else None
                failed = isinstance(phase, Degraded) and phase.revision == revision
                self._failed_at = phase.since if failed and phase else None
                break
            stored = await self.backend.records.load()
        self._driver.looker.rollout = self.rollout = rollout
        if self._driven:
            await self._driver.included(lambda step: step.template is not None)
        return revision

    async def promote(self, revision: RevisionId, *, by: str) -> None:
        """Opens the pause before promotion (`commands.promote`)."""
        await self._command(lambda record, now: commands.promote(record, revision, by, now))

    async def promote_full(self, revision: RevisionId, *, by: str) -> None:
        """Skips every gate of this attempt (`commands.promote_full`)."""
        await self._command(lambda record, now: commands.promote_full(record, revision, by, now))

    async def approve(self, revision: RevisionId, *, gate: str, by: str) -> None:
        """Says yes to one gate (`commands.approve`). Raises `IllegalCommand` for one that the rollout does not have."""
        stored = await self.backend.records.load()
        known = [one.name for stage in Stage for one in gates_of(stored.rollout or self.rollout, stage)]
        if gate not in (*known, PROMOTION):
            near = get_close_matches(gate, known, 1)
            hint = f"did you mean {near[0]}?" if near else f"there are: {', '.join(known) or 'none'}"
            raise IllegalCommand(f"the rollout has no gate {gate!r}; {hint}")
        await self._command(lambda record, now: commands.approve(record, revision, by, now, gate=gate))

    async def abort(self, revision: RevisionId, *, by: str, why: str = "") -> None:
        """Takes traffic back (`commands.abort`)."""
        await self._command(lambda record, now: commands.abort(record, revision, by, now, why=why))

    async def retry(self, revision: RevisionId, *, by: str) -> None:
        """Asks for a new attempt (`commands.retry`)."""
        await self._command(lambda record, now: commands.retry(record, revision, by, now))

    async def _command(self, command: Callable[[Record, datetime], Record]) -> None:
        """Saves what a command makes of the record; returns once a decision that includes it is saved."""

        def change(stored: Stored) -> tuple[Record | None, Rollout | None]:
            if stored.record is None:
                raise IllegalCommand(f"nothing is recorded of {self.rollout.name!r} yet: apply it first")
            return command(stored.record, self.clock.now()), stored.rollout

        await self._swap(change)
        if self._driven:
            await self._driver.included(lambda _step: True)

    async def _swap(self, change: Callable[[Stored], tuple[Record | None, Rollout | None]]) -> None:
        while True:
            stored = await self.backend.records.load()
            if await self._saved(stored, *change(stored)):
                return

    async def _saved(self, stored: Stored, record: Record | None, rollout: Rollout | None) -> bool:
        """Saves both over what was stored, if they differ from it; False when somebody else was first."""
        if record is stored.record and rollout == stored.rollout:
            return True
        try:
            version = await self.backend.records.save(record, rollout, if_version=stored.version)
        except RecordConflict:
            return False
        if record is not None:
            self._driver.saved(stored.record, record, version)
        return True

    # Waiting.

    @overload
    async def wait_for(self, phase: type[P], *, timeout_s: float | None = None) -> P: ...
    @overload
    async def wait_for(self, phase: type[P], timeout_s: float | None, /) -> P: ...
    @overload
    async def wait_for(self, phase: type[P], *others: type[Q], timeout_s: float | None = None) -> P | Q: ...

    async def wait_for(self, phase: Any, *others: Any, timeout_s: float | None = None) -> Any:
        """Waits until the declared revision is in this phase, or in one of several, and returns the phase.

        Paused for a person means that the preview was seen to show the revision. Raises `RolloutDegraded` when it
        becomes Degraded instead, and `WaitTimedOut` after `timeout_s` seconds.
        """
        wanted = tuple(one for one in (phase, *others) if isinstance(one, type))
        if others and not isinstance(others[-1], type):  # wait_for(Healthy, 60)
            timeout_s = others[-1]

        def reached(record: Record) -> Phase | None:
            return record.phase if isinstance(record.phase, wanted) else None

        return await self.wait(reached, " or ".join(one.__name__ for one in wanted), timeout_s)

    async def wait_until_retired(self, timeout_s: float | None = None) -> Phase:
        """Waits until the release is over to its last step, whether it went well or was refused: nothing runs any more
        that is kept for a while only. Returns the phase.

        It takes as long as the policy keeps an old revision (`scaleDownDelaySeconds`), and a new process lives through
        that delay first, or through 30 s of it. Raises `WaitTimedOut`.
        """

        def reached(record: Record) -> Phase | None:
            over = isinstance(record.phase, Healthy | Degraded) and not record.outstanding
            left = any(one.delay_s is not None for one in record.retained)
            ending = any(not one.replicas and (one.available or one.reasons) for one in self._revisions)
            return record.phase if over and not left and not ending else None

        return await self.wait(reached, "over with every old revision scaled down", timeout_s, fails=False)

    async def wait(
        self, reached: Callable[[Record], T | None], wanted: str, timeout_s: float | None = None, *, fails: bool = True
    ) -> T:
        """Waits until `reached` finds something in the record of the declared revision, and returns that. `wanted` says
        in words what it is. Raises as `wait_for` does, but no `RolloutDegraded` unless it `fails` then."""
        last: Phase | None = None
        asked_after = self._driver.begun
        limit = asyncio.timeout(timeout_s)
        try:
            async with limit:
                while True:
                    record, template = await self._peek()
                    last = self._phase = record.phase if record else None
                    if record is not None and template is not None and record.request is None:
                        found = reached(record) if record.current == template else None
                        failed = last if fails and isinstance(last, Degraded) and last.revision == template else None
                        if (found is not None or failed) and self._may_be_outdated(record.phase, asked_after):
                            self._driver.wake.set()
                        elif found is not None:
                            return found
                        elif failed:
                            raise RolloutDegraded(failed, earlier=failed.since == self._failed_at)
                    await (self._driver.next() if self._driven else asyncio.sleep(PEEK_S))
        except TimeoutError:
            if not limit.expired():
                raise
            raise WaitTimedOut(f"not {wanted} within {timeout_s:g} s", self.stands(last)) from None

    def _may_be_outdated(self, phase: Phase, asked_after: int) -> bool:
        """The driver rests in such a phase, and learns late that somebody else has ended it. A step that began before
        the question does not answer it then. The other phases pass by themselves: one more step might miss them."""
        return self._driven and self._driver.done <= asked_after and isinstance(phase, Healthy | Degraded | Paused)

    def stands(self, phase: Phase | None = None) -> str:
        """How the rollout stands, in words: by the last look, unless a phase is given."""
        phase = phase or self._phase
        if phase is None and not self._driven:
            return "it is not recorded yet, and nobody seems to drive it: this engine does inside `async with engine:`"
        name = type(phase).__name__ if phase else "not recorded yet"
        message = phase.message if phase else ""
        trouble = f"; the last look failed: {self.last_error}" if self.last_error else ""
        return f"it is {name}" + (f": {message}" if message else "") + trouble

    @property
    def last_error(self) -> str:
        """Why the last look or decision of this engine failed; empty when it went well."""
        return self._driver.last_error

    async def _peek(self) -> tuple[Record | None, RevisionId | None]:
        """The record, and the declared revision: from the last step, or looked up when somebody else drives."""
        if self._driven:
            last = self._driver.last
            seen = last.look.snapshot.workloads if last else None
            self._revisions = seen.value.revisions if isinstance(seen, Observed) else self._revisions
            return (last.decision.record, last.template) if last else (None, None)
        stored = await self.backend.records.load()
        state = await self.backend.workloads.observe(stored.rollout or self.rollout)
        self._revisions = state.revisions
        return stored.record, state.template

"""`StoredClient`, for a rollout on one machine, on a cluster without the controller, or on a given backend."""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import AsyncGenerator, Generator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager, suppress

from attrs import evolve

from bluegreen.client.author import user
from bluegreen.client.client import Client, Judge, Request, RolloutGone
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.supervise import CommandSession
from bluegreen.client.stored.undo import StoredSource
from bluegreen.client.stored.writer import RecordWriter
from bluegreen.client.stores.base import ManifestObject, RolloutHandle, RolloutStore
from bluegreen.client.stores.observe import read_state
from bluegreen.client.unstarted import current_revision
from bluegreen.core import commands
from bluegreen.core.exit_code import Exit
from bluegreen.core.hook_runs import is_holding_gate
from bluegreen.core.operator_command import Command
from bluegreen.core.python_gates import with_code_of
from bluegreen.core.record import Record
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec.config_maps import config_maps_in
from bluegreen.core.spec.policy_version import POLICY_VERSION, policy_mismatch
from bluegreen.core.spec.windows import Calendar
from bluegreen.core.undo import require_corrected
from bluegreen.core.verdict import Ending, Goal
from bluegreen.engine.engine import Engine, declare_again
from bluegreen.engine.validation import validate
from bluegreen.errors import BackendError, IllegalCommand, Problem, SpecError
from bluegreen.views.text import serve_command


class StoredClient(RecordWriter, Client):
    """Saves each change in the record. `follow` supervises the rollout while no other process does."""

    def __init__(self, handle: RolloutHandle) -> None:
        self.handle = handle
        self._rollout: Rollout | None = None
        self._calendars: tuple[Calendar, ...] = ()
        self._session: CommandSession | None = None
        self._engines: dict[object, Engine] = {}
        """The engine that each task has open. A request of `follow` must save through the supervisor's."""

    @asynccontextmanager
    async def _connect(self) -> AsyncGenerator[Engine]:
        if engine := self._engines.get(asyncio.current_task()):
            yield engine
            return
        if not await self.handle.exists():  # connecting would create its state directory again
            raise RolloutGone(f"rollout {self.handle.name} does not exist")
        rollout = await self.rollout()
        async with self.handle.connect(rollout) as backend:
            with self._using(Engine(rollout, backend)) as engine:
                yield engine

    @contextmanager
    def _using(self, engine: Engine) -> Generator[Engine]:
        task = asyncio.current_task()
        self._engines[task] = engine
        try:
            yield engine
        finally:
            del self._engines[task]

    def connected(self) -> AbstractAsyncContextManager[object]:
        return self._connect()

    def _wake(self) -> None:
        if self._session is not None:
            self._session.wake()

    async def rollout(self, code: Rollout | None = None) -> Rollout:
        if self._rollout is None:
            stored = await self.handle.declared()
            self._rollout = with_code_of(code, stored) if code else stored
        return self._rollout

    async def record(self) -> Record | None:
        return (await self.handle.stored()).record if await self.handle.exists() else None

    async def observe(self) -> RolloutState:
        return await read_state(self.handle)

    async def declared_revision(self) -> tuple[Record | None, RevisionId]:
        record, workloads = await self._workloads()
        return record, workloads.template

    async def _workloads(self) -> tuple[Record | None, WorkloadsState]:
        async with self._connect() as engine:
            stored = await engine.backend.records.load()
            return stored.record, await engine.backend.workloads.observe(stored.rollout or engine.rollout)

    async def unstarted_problem(self, flags: str, *, aborts: bool) -> str:
        record, workloads = await self._workloads()
        name = self.handle.name
        parts = [
            f"the rollout's pod template is now revision {workloads.template}, but its release has not started",
            f"To start it: {serve_command(name, flags)}",
        ]
        if record and record.stable in {revision.id for revision in workloads.revisions} - {workloads.template}:
            undo = f"bluegreen undo {shlex.quote(name)}{flags} --to-revision {record.stable}"
            parts.append(f"To declare the stable revision instead: {undo}")
        return ". ".join(parts)

    async def prepare(
        self,
        store: RolloutStore,
        rollout: Rollout,
        objects: Sequence[ManifestObject],
        calendars: tuple[Calendar, ...],
        *,
        has_check: bool,
    ) -> Rollout:
        if mismatch := policy_mismatch(rollout):  # only a controller can get the policy later
            path = ("metadata", "annotations", POLICY_VERSION)
            raise SpecError([Problem(path, mismatch, "pass that policy together with the Rollout")])
        self._calendars = calendars
        self._rollout = rollout
        return rollout

    async def send(self, command: Command, flags: str = "") -> Sequence[str]:
        async with self._connect() as engine:
            rollout = engine.rollout
            record = (await engine.backend.records.load()).record
            if command.name != "abort":  # a missing secret must not block a rollback
                await self.handle.check_secrets(rollout)
            # This process may be about to supervise, and would start the declared release whatever the command is.
            if not (command.gate and is_holding_gate(command.gate, record)):
                with suppress(BackendError):  # an abort must not depend on reading the workloads
                    await current_revision(self, flags, aborts=command.name == "abort", named=command.revision)
            if engine.tasks.is_entered:  # without its metrics, no analysis could verify the revision once it is live
                remaining = evolve(rollout, strategy=evolve(rollout.strategy, pre_promotion_analysis=None))
                validate(remaining, engine.backend, running=True)
            if command.name == "retry":
                await declare_again(engine.backend)
            await self.request(evolve(command, by=command.by or user()))
        return ()

    async def set_image(self, image: str, container: str | None) -> tuple[RevisionId, Sequence[str]]:
        def with_image(rollout: Rollout) -> Rollout:
            return commands.set_image(rollout, image, container)

        async with self._connect() as engine:
            await self.handle.check_secrets(engine.rollout)
            await self.handle.require_same_code(with_image(engine.rollout), engine.rollout)
            if with_image(engine.rollout).template == engine.rollout.template:
                await self.handle.warn_of_changes(engine.rollout)
            elif config_maps_in(engine.rollout.template):
                require_corrected(await engine.backend.workloads.observe(engine.rollout))
            revision = await engine.change(with_image, by=user())
        self._rollout = None
        return revision, ()

    async def set_paused(self, paused: bool) -> Sequence[str]:
        # A supervisor saves its decision to promote by compare-and-swap, so no promotion can start after a pause.
        async with self._connect() as engine:
            if not paused:
                await self.handle.check_secrets(engine.rollout)
            await engine.change(commands.pause if paused else commands.resume, by=user())
        self._rollout = None
        return ()

    async def undo_source(self, flags: str, *, needs_latest_record: bool) -> StoredSource:
        stored = await self.handle.stored()
        if stored.rollout is None or stored.record is None:
            raise IllegalCommand(f"cannot undo: {self.handle.name} has not been released yet")
        async with self._connect() as engine:
            workloads = await engine.backend.workloads.observe(stored.rollout)
        self._rollout = None  # the undo changes it
        return StoredSource(self.handle, stored.rollout, stored.record, workloads)

    async def confirmation(self, output: ProgressOutput, stop: StopSignal) -> Ending:
        return Ending(Exit.OK)

    async def follow(
        self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal, request: Request | None
    ) -> Ending:
        async def save(engine: Engine) -> None:
            assert request is not None
            with self._using(engine):
                await request()

        rollout = await self.rollout()
        self._session = CommandSession(self.handle, output, stop, judge, save if request else None, self._calendars)
        return await self._session.run(rollout)

"""A test environment that runs engines on in-memory pods and routers, and lets tests intervene in the rollout."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.memory import World, backend_for
from bluegreen.backends.memory.objects import MemoryRevision, revision_of
from bluegreen.core import commands
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.record import Healthy
from bluegreen.core.snapshot import ApprovalDecision, DependencyState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine import Engine
from bluegreen.errors import BluegreenError, RolloutDegraded, WaitTimedOut
from bluegreen.ports import Backend, Hooks, MetricProvider
from bluegreen.testing.assumed_dependencies import ready_dependencies
from bluegreen.testing.simulator.engine_process import START, EngineProcess, simulated_clock
from bluegreen.testing.trace import Trace

SKEW_S: Final = 0.5
"""The maximum clock skew between two running engines, in seconds. Across a restart, the clock may jump further."""
FIRST_DEPLOYMENT_S: Final = 3600.0
"""The time limit, in seconds, for the initial template to become Healthy before any release starts."""

MISSED_S: Final = 300.0
"""Seconds that engines keep polling normally after the last fault, to find changes that their watches missed."""


class NotHealthy(BluegreenError, ValueError):
    """The rollout's initial pod template never becomes Healthy on its own, so a release cannot be simulated."""


class Harness:
    """A test environment that runs engines on in-memory pods and routers (`world`) and logs all events in `trace`.

    Create it inside a running virtual-time event loop. The engines take measurements with the providers in `metrics`,
    and run hooks with the adapter `hooks`.

    To make backend calls fail, append a `(call name, count)` pair to the attribute `refused`. For example,
    `("records save", 2)` fails the next two saves of the record, whichever engine makes them.
    """

    def __init__(
        self,
        rollout: Rollout,
        world: World,
        *,
        metrics: Mapping[str, MetricProvider] | None = None,
        hooks: Hooks | None = None,
        trace: Trace | None = None,
    ) -> None:
        self.rollout = rollout
        self.world = world
        self.trace = trace or Trace(world)
        self.processes: dict[str, EngineProcess] = {}
        self.refused: list[tuple[str, int]] = []
        self._partitions: Counter[tuple[str, str]] = Counter()
        self._dead: list[EngineProcess] = []
        self._metrics = metrics
        self._hooks = hooks
        self._decisions: list[ApprovalDecision] = []
        self.person = Engine(rollout, self.backend(), clock=simulated_clock(begins_at=self.trace.begins_at or START))

    def backend(self) -> Backend:
        """Return a backend that accesses the in-memory pods, routers and record directly, without fault injection."""
        backend = backend_for(self.world, metrics=self._metrics, hooks=self._hooks)
        return evolve(backend, _approvals=self._read_decisions, _dependencies=self._read_dependencies)

    async def _read_dependencies(self, rollout: Rollout) -> tuple[DependencyState, ...]:
        return ready_dependencies(rollout)

    async def _read_decisions(self, rollout: Rollout) -> tuple[ApprovalDecision, ...]:
        return tuple(self._decisions)

    # Engines.

    async def start(self, who: str = "A", *, clock_s: float = 0.0) -> EngineProcess:
        """Start an engine named `who`, killing any engine of that name first.

        `clock_s` offsets the engine's clock, in seconds, to simulate a clock jump across a restart. The offset is
        limited while another engine is running, so that their clocks differ by at most half a second.
        """
        await self.kill(who)
        others = [process.clock_s for process in self.processes.values() if process.alive]
        clock_s = others[0] + max(min(clock_s, SKEW_S), -SKEW_S) if others else clock_s
        process = EngineProcess(who, self.rollout, self.backend(), self.trace, clock_s)
        process.proxy.refused = self.refused
        self.trace.note(f"starts, its clock {clock_s:+g} s off", who)
        self.processes[who] = process
        self._apply_partitions()
        return process

    async def first_deployment(self) -> EngineProcess:
        """Start the first engine, named A, and wait until the rollout's initial pod template is Healthy.

        Raises `NotHealthy` if the rollout degrades or times out instead.
        """
        process = await self.start("A")
        try:
            await process.engine.wait_for(Healthy, FIRST_DEPLOYMENT_S)
        except (WaitTimedOut, RolloutDegraded) as error:
            raise NotHealthy(f"the initial template does not become Healthy without intervention: {error}") from error
        return process

    async def kill(self, who: str = "A") -> None:
        """Kill the named engine, if it is running."""
        process = self.processes.pop(who, None)
        if process is not None:
            self._dead.append(process)
            if process.alive:
                process.kill()
            await process.wait()

    async def stop(self) -> None:
        """Stop all engines gracefully."""
        for process in self.processes.values():
            process.proxy.released.set()
            process.engine.stop()
        for process in self.processes.values():
            await process.wait()
        self.processes.clear()

    # Operator commands and external changes.

    async def ask(self, what: str, command: Callable[[], Awaitable[object]]) -> None:
        """Run a user's command, such as an abort, and log it in the trace with the description `what`.

        If the command is rejected or cannot be saved, the error's type is logged and the error is not raised.
        """
        try:
            await command()
        except BluegreenError as error:
            what += f" (failed with {type(error).__name__})"
        self.trace.note(what, "a person")

    async def declare(self, note: str, change: Callable[[Rollout], Rollout]) -> None:
        """Edit the rollout as a user would: pass it to `change` and apply the result. Log `note` in the trace."""

        async def apply() -> None:
            await self.person.apply(change(self.world.stored.rollout or self.rollout))

        await self.ask(note, apply)

    async def command(self, name: str, revision: RevisionId | None = None, **options: Any) -> None:
        """Run a user's command, such as `promote` or `abort`, on a revision (default: the one being released).

        `name` is a method of `Engine`, or `pause` or `resume`.
        """
        if name in ("pause", "resume"):
            await self.declare(f"{name}s it", getattr(commands, name))
            return
        target = revision or (self.world.record.current if self.world.record else None) or RevisionId("none")
        if name == "approve" and self._add_approvals(options.get("gate", ""), target):
            return
        method: Callable[..., Awaitable[object]] = getattr(self.person, name)
        gate = f" for gate {options['gate']}" if "gate" in options else ""
        await self.ask(f"requests {name}{gate}", lambda: method(target, by="ann", **options))

    async def undo(self, to_revision: RevisionId | None = None) -> None:
        """Run `undo` as a user would. Without `to_revision`, the command chooses the revision, or refuses."""

        async def apply() -> None:
            declared = revision_of((self.world.stored.rollout or self.rollout).template)
            chosen = await self.person.undo(by="ann", to_revision=to_revision)
            if to_revision is None and chosen != declared:
                self.trace.undos[len(self.trace.moments)] = declared, chosen

        await self.ask("undoes it", apply)

    def _add_approvals(self, gate: str, revision: RevisionId) -> bool:
        """Let enough users approve a gate of the policy's `approvals`. Return False if `gate` is another gate."""
        gate = gate.removeprefix(APPROVAL_GATE_PREFIX)
        rules = (self.world.stored.rollout or self.rollout).policy.approvals
        users = [f"user {index + 1}" for rule in rules if rule.gate == gate for index in range(rule.min_approvals)]
        if not users or self.world.record is None:
            return False
        attempt = self.world.record.attempt
        self._decisions += [ApprovalDecision(gate, revision, attempt, user, approved=True) for user in users]
        self.trace.note(f"requests approve for gate {gate}", "a person")
        self.world.touch("records")
        return True

    def outsider(self, what: str, edit: Callable[[], object]) -> None:
        """Simulate a change by another process: call `edit`, and log the description `what` in the trace."""
        edit()
        self.trace.note(what, "an outsider")

    def nth(self, index: int) -> MemoryRevision | None:
        """Return one of the existing revisions, selected by `index` (0 is the oldest), or None if there are none.

        `index` is taken modulo the number of revisions, so a test can pass any random integer.
        """
        revisions = sorted(self.world.revisions.values(), key=lambda revision: revision.ordinal)
        return revisions[index % len(revisions)] if revisions else None

    def partition(self, part: str, who: str = "") -> None:
        """Simulate a network partition: make one backend component unreachable for the engine named `who`.

        `part` names the component, such as `workloads` or `metrics`. An empty `who` means all engines. Partitions are
        counted, so each call must be undone by its own `heal` call.
        """
        self._partitions[who, part] += 1
        self._apply_partitions()
        self.trace.note(f"cannot reach {part}" if who else f"can reach {part}", who or "nobody")

    def heal(self, part: str, who: str = "") -> None:
        """End one network partition between the component `part` and the engine `who` (empty: all engines)."""
        self._partitions[who, part] -= 1
        self._apply_partitions()
        if self._partitions[who, part] <= 0:
            self.trace.note(f"reaches {part} again", who or "everybody")

    def _apply_partitions(self) -> None:
        for process in self.processes.values():
            process.proxy.unreachable = {
                part for (who, part), times in self._partitions.items() if times > 0 and who in ("", process.who)
            }

    # Ending the faults.

    async def run_without_faults(self, seconds: float, *, then: Callable[[], Awaitable[None]] | None = None) -> Trace:
        """Clear all faults, run the engines undisturbed for `seconds`, await `then`, and return the trace.

        The engines are stopped at the end.
        """
        self.world.mend()
        await self.mend()
        self.trace.end_faults()
        await asyncio.sleep(min(seconds, MISSED_S))
        for process in self.processes.values():
            process.trust_watches()
        await asyncio.sleep(max(seconds - MISSED_S, 0.0))
        if then:
            await then()
        self.trace.note("the end", "the simulation")
        await self.stop()
        return self.trace

    async def mend(self) -> None:
        """Clear all injected engine faults, and start an engine if none is running.

        Stalled calls are allowed to continue, including those of engines that have since been killed.
        """
        self._partitions.clear()
        self.refused.clear()
        for process in (*self.processes.values(), *self._dead):
            process.mend()
        if not any(process.alive for process in self.processes.values()):
            await self.start("Z")

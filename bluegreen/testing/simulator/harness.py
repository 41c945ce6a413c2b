"""The test harness: engines that drive one rollout in a world in memory, and people and outsiders who interfere."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from bluegreen.backends.memory import World, backend_for
from bluegreen.backends.memory.objects import MemoryRevision
from bluegreen.core import commands
from bluegreen.core.record import Healthy
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine import Engine
from bluegreen.errors import BluegreenError, RolloutDegraded, WaitTimedOut
from bluegreen.ports import Backend, Hooks, MetricProvider
from bluegreen.testing.simulator.engine_process import START, EngineProcess, simulated_clock
from bluegreen.testing.trace import Trace

SKEW_S: Final = 0.5
"""The wall clocks of two engines that live at once differ by no more than this; between processes they may jump."""
FIRST_DEPLOYMENT_S: Final = 3600.0
"""The declared template has so long to become Healthy before anything is released."""

MISSED_S: Final = 300.0
"""After the last fault, engines have so long to find what no watch told them."""


class NotHealthy(BluegreenError, ValueError):
    """The declared template does not become Healthy by itself, so there is nothing to release on top of."""


class Harness:
    """Writes everything that happens into `trace`. Lives in a running loop of virtual time.

    `metrics` and `hooks` answer the engines; `refused` are calls that the world refuses to every engine, each so many
    times.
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
        self.person = Engine(rollout, self.backend(), clock=simulated_clock(begins_at=self.trace.begins_at or START))

    def backend(self) -> Backend:
        """The backend of this world, without faults."""
        return backend_for(self.world, metrics=self._metrics, hooks=self._hooks)

    # Engines.

    async def start(self, who: str = "A", *, clock_s: float = 0.0) -> EngineProcess:
        """Starts an engine of this name, whose clock is so much off; one that runs under the name is killed first.

        Clocks jump between processes; of two that live at once they differ by half a second at most.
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
        """Starts engine A, and returns when the declared template is live. Raises `NotHealthy`."""
        process = await self.start("A")
        try:
            await process.engine.wait_for(Healthy, FIRST_DEPLOYMENT_S)
        except (WaitTimedOut, RolloutDegraded) as error:
            raise NotHealthy(f"the declared template does not become Healthy by itself: {error}") from error
        return process

    async def kill(self, who: str = "A") -> None:
        """Kills the engine of this name, if it runs."""
        process = self.processes.pop(who, None)
        if process is not None:
            self._dead.append(process)
            if process.alive:
                process.kill()
            await process.wait()

    async def stop(self) -> None:
        """Stops all engines as their users would."""
        for process in self.processes.values():
            process.proxy.released.set()
            process.engine.stop()
        for process in self.processes.values():
            await process.wait()
        self.processes.clear()

    # People and outsiders.

    async def ask(self, what: str, command: Callable[[], Awaitable[object]]) -> None:
        """A person asks for something; what is illegal, stale or cannot be stored now changes nothing."""
        try:
            await command()
        except BluegreenError as error:
            what += f", in vain: {type(error).__name__}"
        self.trace.note(what, "a person")

    async def declare(self, what: str, change: Callable[[Rollout], Rollout]) -> None:
        """A person applies a change of what is declared now."""

        async def apply() -> None:
            await self.person.apply(change(self.world.stored.rollout or self.rollout))

        await self.ask(what, apply)

    async def command(self, name: str, revision: RevisionId | None = None, **more: Any) -> None:
        """A person's command about this revision (default: the one in progress): a method of the engine, or `pause`,
        `resume`."""
        if name in ("pause", "resume"):
            await self.declare(f"{name}s it", getattr(commands, name))
            return
        about = revision or (self.world.record.current if self.world.record else None) or RevisionId("none")
        method: Callable[..., Awaitable[object]] = getattr(self.person, name)
        gate = f" of {more['gate']}" if "gate" in more else ""
        await self.ask(f"asks for {name}{gate}", lambda: method(about, by="ann", **more))

    def outsider(self, what: str, edit: Callable[[], object]) -> None:
        """Somebody else changes the world."""
        edit()
        self.trace.note(what, "an outsider")

    def nth(self, index: int) -> MemoryRevision | None:
        """One of the revisions that exist, by a number that wraps around."""
        found = sorted(self.world.revisions.values(), key=lambda one: one.ordinal)
        return found[index % len(found)] if found else None

    def partition(self, part: str, who: str = "") -> None:
        """No engine, or only not this one, reaches a part of the world until `heal` was called as often."""
        self._partitions[who, part] += 1
        self._apply_partitions()
        self.trace.note(f"cannot reach {part}" if who else f"reaches {part} any more", who or "nobody")

    def heal(self, part: str, who: str = "") -> None:
        """Ends one `partition`."""
        self._partitions[who, part] -= 1
        self._apply_partitions()
        if self._partitions[who, part] <= 0:
            self.trace.note(f"reaches {part} again", who or "everybody")

    def _apply_partitions(self) -> None:
        for process in self.processes.values():
            process.proxy.unreachable = {
                part for (who, part), times in self._partitions.items() if times > 0 and who in ("", process.who)
            }

    # The end of the faults.

    async def run_without_faults(self, seconds: float) -> Trace:
        """Ends every fault, leaves the engines alone for so long, stops them, and returns the trace."""
        self.world.mend()
        await self.mend()
        self.trace.end_faults()
        await asyncio.sleep(min(seconds, MISSED_S))
        for process in self.processes.values():
            process.trust_watches()
        await asyncio.sleep(max(seconds - MISSED_S, 0.0))
        self.trace.note("the end", "the simulation")
        await self.stop()
        return self.trace

    async def mend(self) -> None:
        """Ends the faults of all engines, also those of dead ones whose calls are held up; one engine runs."""
        self._partitions.clear()
        self.refused.clear()
        for process in (*self.processes.values(), *self._dead):
            process.mend()
        if not any(process.alive for process in self.processes.values()):
            await self.start("Z")

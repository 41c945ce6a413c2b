"""Runs a script: the real engine in a world in memory, in virtual time, with a transcript of what changes."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import Final

from bluegreen.backends.memory import NEVER, World, revision_of
from bluegreen.backends.memory.objects import MemoryRevision
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BluegreenError
from bluegreen.ports import Stored
from bluegreen.testing import invariants
from bluegreen.testing.scripts.call_scheduler import CallScheduler, settle
from bluegreen.testing.scripts.initial_scene import Scene, unknown
from bluegreen.testing.scripts.transcript import Transcript
from bluegreen.testing.simulator.engine_process import EngineProcess
from bluegreen.testing.simulator.harness import Harness
from bluegreen.testing.simulator.simulated_providers import SimulatedProviders, with_simulated_queries
from bluegreen.testing.simulator.simulation import long_enough_s
from bluegreen.testing.simulator.world_spec import SimulatedWorld, with_build

READY_S: Final = 1.0
"""A new pod takes so long to be ready, unless a script says otherwise."""
_UPDATE_S: Final = 1.0
_UPDATE_IN_THE_END_S: Final = 15.0


class ScriptRuntime(Harness):
    """One run of one script; lives as long as its loop. `stepped`: no engine drives by itself."""

    def __init__(self, scene: Scene, *, stepped: bool = False) -> None:
        rollout = with_simulated_queries(scene.rollout)
        world = World(rollout, ready_after_s=READY_S)
        self.scene = scene
        self.stepped = stepped
        self.providers = SimulatedProviders(rollout, SimulatedWorld(rollout.template, measure_s=0.0), world)
        self.transcript = Transcript(world)
        super().__init__(rollout, world, metrics=self.providers.by_name, hooks=self.providers, trace=self.transcript)
        self.schedulers: dict[str, CallScheduler] = {}
        self.first_build = _image_tag(rollout.template)
        self._later: set[asyncio.Task[None]] = set()
        self.revision(self.first_build)

    async def begin(self) -> None:
        """Deploys the declared template, as far as the script wants it deployed, and sets the clock to 0:00."""
        if self.scene.begin != "nothing is deployed":
            await self.first_deployment()
        if self.scene.pods == "ready when told":
            self.world.ready_after_s = NEVER
        loop = asyncio.get_running_loop()
        await asyncio.sleep(math.ceil(loop.time() + 60) - loop.time())
        if self.stepped or self.scene.begin.endswith("nothing is recorded"):
            await self.stop()
        if self.scene.begin.endswith("nothing is recorded"):
            self.world.stored = Stored(self.world.token())
        self.transcript.begin(self.transcript.builds)
        self.transcript.begin_at(loop.time())
        if not self.stepped and not self.processes:
            await self.start("A")

    # Names.

    def template(self, build: str) -> dict[str, JSON]:
        """The pod template of a build."""
        return dict(self.rollout.template) if build == self.first_build else with_build(self.rollout.template, build)

    def revision(self, build: str) -> RevisionId:
        """The revision of a build; from now on the transcript has the build's name for it."""
        revision = revision_of(self.template(build))
        self.transcript.builds[revision] = build
        return revision

    def pods(self, build: str) -> MemoryRevision:
        """The pods of a build. Raises `ValueError` when there are none."""
        if found := self.world.revisions.get(self.revision(build)):
            return found
        known = [self.transcript.builds.get(one, one) for one in self.world.revisions]
        raise ValueError(unknown("pods of", build, known))

    def part(self, name: str) -> str:
        """A layer, `workloads` or `records`, as calls name it. Raises `ValueError` for one that is not there."""
        if name in self.world.layers:
            return f"layer {name}"
        if name in ("workloads", "records"):
            return name
        raise ValueError(unknown("part of the world", name, [*self.world.layers, "workloads", "records"]))

    # Engines.

    async def start(self, who: str = "A", *, clock_s: float = 0.0, stepped: bool = False) -> EngineProcess:
        """Starts an engine; the calls of a stepped one wait for permits."""
        process = await super().start(who, clock_s=clock_s)
        scheduler = CallScheduler(who, self.transcript, process.proxy, stepped=stepped)
        if before := self.schedulers.get(who):
            scheduler.pending += [one for one in before.pending if not one.awaited]
        self.schedulers[who] = scheduler
        self.transcript.decided.discard(who)
        if stepped:
            self.transcript.stepped.add(who)
        return process

    def process(self, who: str) -> EngineProcess:
        """The engine of this name. Raises `ValueError` when none runs."""
        process = self.processes.get(who)
        if process is None or not process.alive:
            raise ValueError(unknown("engine that runs", who, [k for k, p in self.processes.items() if p.alive]))
        return process

    async def wake(self, who: str) -> None:
        """Ends the rest of an engine that rests: it looks again."""
        self.process(who).engine._driver.wake.set()
        await settle()

    # Time and people.

    async def tick(self, seconds: float, update_s: float = _UPDATE_S) -> None:
        """Lets so much time pass, and prints every `update_s` seconds what has changed by time alone."""
        loop = asyncio.get_running_loop()
        end_s = loop.time() + seconds
        while (left_s := end_s - loop.time()) > 1e-9:
            await asyncio.sleep(min(left_s, update_s))
            self.transcript.update()
        await settle()

    def after(self, seconds: float, do: Callable[[], Awaitable[object]]) -> None:
        """Does something so much later."""

        async def later() -> None:
            await asyncio.sleep(seconds)
            await do()

        task = asyncio.create_task(later())
        self._later.add(task)
        task.add_done_callback(self._later.discard)

    async def ask(self, what: str, command: Callable[[], Awaitable[object]]) -> None:
        """A person asks for something; a refusal is printed, with its reason."""

        async def printed() -> None:
            try:
                await command()
            except BluegreenError as error:
                self.transcript.write(f"refused: {error}".replace("\n", "; "))
                raise

        await super().ask(what, printed)

    # The end.

    async def end_faults(self) -> None:
        """Ends the faults: stepped engines are killed, stalled ones go on, and pods get ready."""
        await self._cancel_later()
        for who, scheduler in self.schedulers.items():
            if who in self.transcript.stepped:
                await self.kill(who)
            else:
                await scheduler.release()
        if self.scene.pods == "ready when told":
            self.world.ready_after_s = READY_S
            for one in self.world.revisions.values():
                one.ready_after_s = READY_S
        self.world.mend()
        await self.mend()
        self.transcript.end_faults()
        await settle()

    async def check(self) -> None:
        """Ends the faults, gives the rollout the time to finish, and checks the eight invariants."""
        if self.transcript.calm_at_s is None:
            await self.end_faults()
        await self.tick(long_enough_s(self.rollout), _UPDATE_IN_THE_END_S)
        self.transcript.note("the end", "the simulation")
        for line in list(invariants.violations(self.transcript)) or ["the eight invariants hold"]:
            self.transcript.write(line)

    async def close(self) -> None:
        """Ends everything."""
        await self._cancel_later()
        for who in list(self.processes):
            await self.kill(who)

    async def _cancel_later(self) -> None:
        for task in self._later:
            task.cancel()
        await asyncio.gather(*self._later, return_exceptions=True)


def _image_tag(template: JSON) -> str:
    containers = template.get("spec", {}).get("containers", ())
    image = str(containers[0].get("image", "")) if containers else ""
    return image.rpartition("/")[2].partition(":")[2] or "v1"

"""Runs a test script's commands on real engines, with an in-memory backend and virtual time, and logs each change."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable
from typing import Final

from bluegreen.backends.memory import NEVER, World
from bluegreen.backends.memory.objects import MemoryRevision, revision_of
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
"""Seconds that a new pod takes to become ready, unless the script sets another time."""
INVARIANTS_HOLD: Final = "all invariants hold"
"""The output of `check` if there is no violation."""
_UPDATE_S: Final = 1.0
_FINAL_UPDATE_S: Final = 15.0


class ScriptRuntime(Harness):
    """The test environment for one run of a test script. It is bound to one event loop.

    Normally an engine starts automatically. If `stepped` is set, none does: the script starts its own engines, and
    permits their backend calls one at a time.
    """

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
        self._scheduled: set[asyncio.Task[None]] = set()
        self.revision(self.first_build)

    async def begin(self) -> None:
        """Set up the state from which the test script starts, such as v1 already deployed, and set the clock to 0:00.

        The script's `begin` setting selects that state.
        """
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
        """Return the pod template for an application version that the script names, such as `v2`."""
        return dict(self.rollout.template) if build == self.first_build else with_build(self.rollout.template, build)

    def revision(self, build: str) -> RevisionId:
        """Return the revision ID of the application version `build`, such as `v2`.

        As a side effect, the script's output shows the name `build` instead of that ID from now on.
        """
        revision = revision_of(self.template(build))
        self.transcript.builds[revision] = build
        return revision

    def pods(self, build: str) -> MemoryRevision:
        """Return the simulated revision, with its pods, that runs the application version `build`, such as `v2`.

        Raises `ValueError` if that version is not deployed.
        """
        if pods := self.world.revisions.get(self.revision(build)):
            return pods
        known = [self.transcript.builds.get(revision, revision) for revision in self.world.revisions]
        raise ValueError(unknown("deployed build", build, known))

    def part(self, name: str) -> str:
        """Translate a test script's name for a backend component into the internal name, which injected faults use.

        A router's name gets the prefix `layer`, so `edge` becomes `layer edge`. `workloads` and `records` stay as they
        are. Any other name raises `ValueError`.
        """
        if name in self.world.layers:
            return f"layer {name}"
        if name in ("workloads", "records"):
            return name
        raise ValueError(unknown("component", name, [*self.world.layers, "workloads", "records"]))

    # Engines.

    async def start(self, who: str = "A", *, clock_s: float = 0.0, stepped: bool = False) -> EngineProcess:
        """Start an engine named `who`, and return its simulated process.

        If `stepped` is True, each of the engine's backend calls blocks until the test script lets it proceed.
        """
        process = await super().start(who, clock_s=clock_s)
        scheduler = CallScheduler(who, self.transcript, process.proxy, stepped=stepped)
        if previous := self.schedulers.get(who):
            scheduler.pending += [call for call in previous.pending if not call.awaited]
        self.schedulers[who] = scheduler
        self.transcript.decided.discard(who)
        if stepped:
            self.transcript.stepped.add(who)
        return process

    def process(self, who: str) -> EngineProcess:
        """Return the named engine's process. Raises `ValueError` if it is not running."""
        process = self.processes.get(who)
        if process is None or not process.alive:
            running = [name for name, other in self.processes.items() if other.alive]
            raise ValueError(f"engine {who!r} is not running; running engines: {', '.join(running) or '(none)'}")
        return process

    async def wake(self, who: str) -> None:
        """Wake the idle engine named `who`, so that it runs its next reconcile step now."""
        self.process(who).driver.wake.set()
        await settle()

    # Time and operator commands.

    async def tick(self, seconds: float, update_s: float = _UPDATE_S) -> None:
        """Advance virtual time by `seconds`.

        Every `update_s` seconds, print any changes that happened without an engine event, such as pods becoming ready.
        """
        loop = asyncio.get_running_loop()
        end_s = loop.time() + seconds
        while (remaining_s := end_s - loop.time()) > 1e-9:
            await asyncio.sleep(min(remaining_s, update_s))
            self.transcript.update()
        await settle()

    def after(self, seconds: float, callback: Callable[[], Awaitable[object]]) -> None:
        """Schedule `callback` to run after `seconds`."""

        async def run_later() -> None:
            await asyncio.sleep(seconds)
            await callback()

        task = asyncio.create_task(run_later())
        self._scheduled.add(task)
        task.add_done_callback(self._scheduled.discard)

    async def ask(self, what: str, command: Callable[[], Awaitable[object]]) -> None:
        """Run a user's command, such as an abort. If it is rejected, print the reason in the script's output."""

        async def run_and_print() -> None:
            try:
                await command()
            except BluegreenError as error:
                self.transcript.write(f"refused: {error}".replace("\n", "; "))
                raise

        await super().ask(what, run_and_print)

    # Finishing.

    async def end_faults(self) -> None:
        """End all injected faults, so that the rollout can finish.

        Stalled engines resume, and pods can become ready again. Engines that the test script was stepping through one
        backend call at a time are killed.
        """
        await self._cancel_scheduled()
        for who, scheduler in self.schedulers.items():
            if who in self.transcript.stepped:
                await self.kill(who)
            else:
                await scheduler.release()
        if self.scene.pods == "ready when told":
            self.world.ready_after_s = READY_S
            for revision in self.world.revisions.values():
                revision.ready_after_s = READY_S
        self.world.mend()
        await self.mend()
        self.transcript.end_faults()
        await settle()

    async def check(self) -> None:
        """End all faults, give the rollout time to finish, and check that the run violated no invariant."""
        if self.transcript.calm_at_s is None:
            await self.end_faults()
        await self.tick(long_enough_s(self.rollout), _FINAL_UPDATE_S)
        self.transcript.note("the end", "the simulation")
        for line in list(invariants.violations(self.transcript)) or [INVARIANTS_HOLD]:
            self.transcript.write(line)

    async def close(self) -> None:
        """Cancel scheduled work and kill all engines."""
        await self._cancel_scheduled()
        for who in list(self.processes):
            await self.kill(who)

    async def _cancel_scheduled(self) -> None:
        for task in self._scheduled:
            task.cancel()
        await asyncio.gather(*self._scheduled, return_exceptions=True)


def _image_tag(template: JSON) -> str:
    containers = template.get("spec", {}).get("containers", ())
    image = str(containers[0].get("image", "")) if containers else ""
    return image.rpartition("/")[2].partition(":")[2] or "v1"

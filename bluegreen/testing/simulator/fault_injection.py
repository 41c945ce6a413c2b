"""Fault injection: what each fault, and each command of a person, does to the harness."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any, assert_never

from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown
from bluegreen.core.spec import RevisionId
from bluegreen.testing.simulator.engine_process import EngineProcess
from bluegreen.testing.simulator.faults import (
    Ask,
    Crash,
    DeleteElsewhere,
    Happening,
    Lose,
    Partition,
    PodsFail,
    PointElsewhere,
    Refuse,
    RepeatedOutcomes,
    ScaleElsewhere,
    Slow,
    StaleLooks,
    Stall,
    Twin,
)
from bluegreen.testing.simulator.harness import Harness
from bluegreen.testing.simulator.world_spec import Build, SimulatedWorld

_TARGETS: dict[str, Shown] = {"nothing": NOTHING, "everything": EVERYTHING, "foreign": Foreign("somebody else's")}


class FaultInjector:
    """Injects faults into a harness. `like` is the world that the builds' names are from."""

    def __init__(self, harness: Harness, like: SimulatedWorld) -> None:
        self._harness = harness
        self._like = like
        self._later: set[asyncio.Task[None]] = set()

    async def inject(self, one: Happening) -> None:
        """Injects one fault now; what ends by itself ends later. What has no meaning here and now does nothing."""
        match one:
            case Twin():
                await self._harness.start(one.who, clock_s=one.clock_s)
                self._after(one.for_s, self._harness.kill(one.who))
            case Partition():
                self._harness.partition(one.what, one.who)
                self._after(one.for_s, self._heal(one))
            case Refuse():
                self._harness.refused.append((one.call, one.times))
            case Ask():
                await self._command(one.what)
            case Slow() | PointElsewhere():
                self._inject_into_layer(one)
            case PodsFail() | ScaleElsewhere() | DeleteElsewhere():
                if revision := self._revision(one.build):
                    self._inject_into_pods(revision, one)
            case Crash() | Stall() | Lose() | StaleLooks() | RepeatedOutcomes():
                if process := self._harness.processes.get(one.who):
                    self._inject_into_engine(process, one)
            case _:
                assert_never(one)

    async def stop(self) -> None:
        """Cancels whatever would still end, or begin again, later."""
        for task in self._later:
            task.cancel()
        await asyncio.gather(*self._later, return_exceptions=True)

    def _after(self, seconds: float, work: Coroutine[Any, Any, None]) -> None:
        async def later() -> None:
            await asyncio.sleep(seconds)
            await work

        task = asyncio.get_running_loop().create_task(later())
        self._later.add(task)
        task.add_done_callback(lambda _: work.close())
        task.add_done_callback(self._later.discard)

    async def _heal(self, one: Partition) -> None:
        self._harness.heal(one.what, one.who)

    def _inject_into_engine(
        self, process: EngineProcess, one: Crash | Stall | Lose | StaleLooks | RepeatedOutcomes
    ) -> None:
        match one:
            case Crash():
                if one.before:
                    process.proxy.kills_before.append((one.before, one.times))
                elif one.after:
                    process.proxy.kills_after.append((one.after, one.times))
                elif one.on:
                    process.kills_after_events.append((one.on, one.times))
                else:
                    process.kill()
                self._after(0.0, self._restart(process, one))
            case Stall():
                process.proxy.stalls.append((one.before, one.for_s))
            case Lose():
                process.proxy.lost_replies.append((one.call, one.times))
            case StaleLooks():
                process.looker.stale_looks = one.looks
                process.looker.age = one.age
                self._harness.trace.note(f"sees what was so {one.age} looks ago, {one.looks} times", one.who)
            case RepeatedOutcomes():
                process.looker.repeats = one.looks
                self._harness.trace.note(f"hears again what it has heard, {one.looks} times", one.who)

    async def _restart(self, process: EngineProcess, one: Crash) -> None:
        """Starts another engine once this one is dead."""
        await process.wait()
        await asyncio.sleep(one.back_after_s)
        if self._harness.processes.get(one.who) is process:
            await self._harness.start(one.who, clock_s=process.clock_s + one.clock_s)

    def _revision(self, name: str) -> RevisionId | None:
        """The revision of the build of this name, when it exists."""
        build = self._like.build(name)
        revision = self._like.revision(build) if build else None
        return revision if revision in self._harness.world.revisions else None

    def _inject_into_pods(self, revision: RevisionId, one: PodsFail | ScaleElsewhere | DeleteElsewhere) -> None:
        world = self._harness.world
        outsider = self._harness.outsider
        match one:
            case PodsFail(_, build, count, for_s):
                if world.revisions[revision].ready_after_s < NEVER:  # a bad build does not get better by failing
                    what = f"fails {count} of {build} for {for_s:g} s"
                    outsider(what, lambda: world.fail(revision, count, for_s=for_s))
            case ScaleElsewhere(_, build, replicas):
                outsider(f"scales {build} to {replicas}", lambda: world.scale_elsewhere(revision, replicas))
            case DeleteElsewhere(_, build):
                outsider(f"deletes {build}", lambda: world.delete_elsewhere(revision))

    def _inject_into_layer(self, one: Slow | PointElsewhere) -> None:
        harness = self._harness
        world = self._harness.world
        names = list(world.layers)
        layer = one.layer if one.layer in names else {"first": names[0], "last": names[-1]}.get(one.layer)
        if layer is None:
            return
        if isinstance(one, Slow):
            world.layers[layer].converge_after_s = one.converge_after_s
            harness.trace.note(f"is slow from here on: {one.converge_after_s:g} s", f"layer {layer}")
        elif shown := _TARGETS.get(one.at) or self._revision(one.at):
            what = f"points {one.slot} of {layer} at {one.at}"
            harness.outsider(what, lambda: world.point_elsewhere(layer, shown, slot=one.slot))

    # People.

    async def release(self, build: Build) -> None:
        """A person applies the template of this build."""
        template = self._like.template_of(build)
        await self._harness.declare(f"applies {build.name}", lambda now: now.with_template(template))

    async def _command(self, what: str) -> None:
        verb, _, about = what.partition(" ")
        match verb:
            case "apply":
                if build := self._like.build(about):
                    await self.release(build)
            case "scale":
                await self._harness.declare(f"scales it to {about}", lambda now: evolve(now, replicas=int(about)))
            case "approve":
                await self._harness.command("approve", gate=about)
            case _:
                await self._harness.command(verb.replace("-", "_"))

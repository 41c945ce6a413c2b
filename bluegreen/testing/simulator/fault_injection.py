"""Applies scheduled faults and manual commands, such as `abort`, to a running simulation."""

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
    LoseRecord,
    Partition,
    PodsFail,
    PointElsewhere,
    Quota,
    Refuse,
    RepeatedOutcomes,
    ScaleElsewhere,
    Slow,
    SlowWrites,
    StaleLooks,
    Stall,
    Twin,
)
from bluegreen.testing.simulator.harness import Harness
from bluegreen.testing.simulator.world_spec import Build, SimulatedWorld

_TARGETS: dict[str, Shown] = {"nothing": NOTHING, "everything": EVERYTHING, "foreign": Foreign("somebody else's")}


class FaultInjector:
    """Applies faults to the engines, pods and routers of a running simulation.

    `harness` is the running test environment. `spec` describes the simulation, and is used to look up the application
    version that a fault names, such as `v2`.
    """

    def __init__(self, harness: Harness, spec: SimulatedWorld) -> None:
        self._harness = harness
        self._spec = spec
        self._scheduled: set[asyncio.Task[None]] = set()
        self._slow_writes: list[float] = []

    async def inject(self, fault: Happening) -> None:
        """Inject a fault now, and schedule its end if it is temporary.

        The fault is ignored if its target (a simulated bluegreen process, a router or a revision) does not exist now.
        """
        match fault:
            case Twin():
                await self._harness.start(fault.who, clock_s=fault.clock_s)
                self._schedule(fault.for_s, self._harness.kill(fault.who))
            case Partition():
                self._harness.partition(fault.what, fault.who)
                self._schedule(fault.for_s, self._heal(fault))
            case Ask():
                await self._command(fault.what)
            case Refuse() | Quota() | SlowWrites() | LoseRecord():
                self._inject_into_backend(fault)
            case Slow() | PointElsewhere():
                self._inject_into_layer(fault)
            case PodsFail() | ScaleElsewhere() | DeleteElsewhere():
                if revision := self._revision(fault.build):
                    self._inject_into_pods(revision, fault)
            case Crash() | Stall() | Lose() | StaleLooks() | RepeatedOutcomes():
                if process := self._harness.processes.get(fault.who):
                    self._inject_into_engine(process, fault)
            case _:
                assert_never(fault)

    async def stop(self) -> None:
        """Cancel all timers that would later end a temporary fault or restart a crashed engine."""
        for task in self._scheduled:
            task.cancel()
        await asyncio.gather(*self._scheduled, return_exceptions=True)

    def _schedule(self, seconds: float, work: Coroutine[Any, Any, None]) -> None:
        async def run_later() -> None:
            await asyncio.sleep(seconds)
            await work

        task = asyncio.get_running_loop().create_task(run_later())
        self._scheduled.add(task)
        task.add_done_callback(lambda _: work.close())
        task.add_done_callback(self._scheduled.discard)

    async def _heal(self, fault: Partition) -> None:
        self._harness.heal(fault.what, fault.who)

    def _inject_into_backend(self, fault: Refuse | Quota | SlowWrites | LoseRecord) -> None:
        match fault:
            case Refuse():
                self._harness.refused.append((fault.call, fault.times))
            case Quota():
                note = f"limits the capacity to {fault.replicas} replicas"
                self._harness.outsider(note, lambda: self._harness.world.set_capacity(fault.replicas))
            case SlowWrites():
                self._slow_writes.append(fault.write_s)
                self._update_write_time()
                self._schedule(fault.for_s, self._end_slow_writes(fault))
            case LoseRecord():
                self._lose_record(fault)

    async def _end_slow_writes(self, fault: SlowWrites) -> None:
        self._slow_writes.remove(fault.write_s)
        self._update_write_time()

    def _update_write_time(self) -> None:
        self._harness.world.write_s = write_s = max(self._slow_writes, default=0.0)
        self._harness.trace.note(f"takes {write_s:g} s for each write", "the backend")

    def _lose_record(self, fault: LoseRecord) -> None:
        harness = self._harness
        world = harness.world
        stable = world.record.stable if world.record else None
        routers_after_s = (fault.routers_after_s or 0.0) if fault.routes else fault.routers_after_s
        delays: dict[str, float | None] = dict.fromkeys(world.layers, routers_after_s)
        for revision in world.revisions.values():
            revision.marked_stable &= fault.marked
            delays[revision.id] = fault.stable_after_s if revision.id == stable else fault.others_after_s
        for name, delay_s in delays.items():
            if delay_s is not None:
                world.take_away(name)
                self._schedule(delay_s, self._put_back(name, _TARGETS.get(fault.routes)))
        harness.outsider("deletes the record", world.lose_record)
        if fault.rollout_after_s is not None:
            harness.partition("records")
            self._schedule(fault.rollout_after_s, self._heal(Partition(fault.at_s, "records")))

    async def _put_back(self, name: str, shown: Shown | None) -> None:
        self._harness.outsider(f"restores {name}", lambda: self._harness.world.put_back(name, shown))

    def _inject_into_engine(
        self, process: EngineProcess, fault: Crash | Stall | Lose | StaleLooks | RepeatedOutcomes
    ) -> None:
        match fault:
            case Crash():
                if fault.before:
                    process.proxy.kills_before.append((fault.before, fault.times))
                elif fault.after:
                    process.proxy.kills_after.append((fault.after, fault.times))
                elif fault.on:
                    process.kills_after_events.append((fault.on, fault.times))
                else:
                    process.kill()
                self._schedule(0.0, self._restart(process, fault))
            case Stall():
                process.proxy.stalls.append((fault.before, fault.for_s))
            case Lose():
                process.proxy.lost_replies.append((fault.call, fault.times))
            case StaleLooks():
                process.reader.stale_looks = fault.looks
                process.reader.age = fault.age
                note = f"gets stale data in its next {fault.looks} snapshots, from {fault.age} snapshots earlier"
                self._harness.trace.note(note, fault.who)
            case RepeatedOutcomes():
                process.reader.repeats = fault.looks
                note = f"gets old measurement and hook results again in its next {fault.looks} snapshots"
                self._harness.trace.note(note, fault.who)

    async def _restart(self, process: EngineProcess, fault: Crash) -> None:
        """Start a replacement engine after `process` has died."""
        await process.wait()
        await asyncio.sleep(fault.back_after_s)
        if self._harness.processes.get(fault.who) is process:
            await self._harness.start(fault.who, clock_s=process.clock_s + fault.clock_s)

    def _revision(self, name: str) -> RevisionId | None:
        """Return the revision ID of the application version `name`, or None if it is not currently deployed."""
        build = self._spec.build(name)
        revision = self._spec.revision(build) if build else None
        return revision if revision in self._harness.world.revisions else None

    def _inject_into_pods(self, revision: RevisionId, fault: PodsFail | ScaleElsewhere | DeleteElsewhere) -> None:
        world = self._harness.world
        outsider = self._harness.outsider
        match fault:
            case PodsFail(_, build, count, for_s):
                if world.revisions[revision].ready_after_s < NEVER:  # recovery must not make a never-ready build ready
                    note = f"makes {count} of the pods of {build} fail for {for_s:g} s"
                    outsider(note, lambda: world.fail(revision, count, for_s=for_s))
            case ScaleElsewhere(_, build, replicas):
                outsider(f"scales {build} to {replicas}", lambda: world.scale_elsewhere(revision, replicas))
            case DeleteElsewhere(_, build, restorable):
                outsider(f"deletes {build}", lambda: world.delete_elsewhere(revision, restorable=restorable))

    def _inject_into_layer(self, fault: Slow | PointElsewhere) -> None:
        harness = self._harness
        world = self._harness.world
        names = list(world.layers)
        layer = fault.layer if fault.layer in names else {"first": names[0], "last": names[-1]}.get(fault.layer)
        if layer is None:
            return
        if isinstance(fault, Slow):
            world.layers[layer].converge_after_s = fault.converge_after_s
            harness.trace.note(f"now takes {fault.converge_after_s:g} s to propagate changes", f"layer {layer}")
        elif target := _TARGETS.get(fault.at) or self._revision(fault.at):
            note = f"points the {fault.slot} route of router {layer} at {fault.at}"
            harness.outsider(note, lambda: world.point_elsewhere(layer, target, slot=fault.slot))

    # Operator commands.

    async def release(self, build: Build) -> None:
        """Start a release of the application version `build` by applying its pod template, as a user would."""
        template = self._spec.template_of(build)
        await self._harness.declare(f"applies {build.name}", lambda rollout: rollout.with_template(template))

    async def _command(self, command: str) -> None:
        verb, _, argument = command.partition(" ")
        match verb:
            case "apply":
                if build := self._spec.build(argument):
                    await self.release(build)
            case "scale":
                await self._harness.declare(
                    f"scales the rollout to {argument} replicas",
                    lambda rollout: evolve(rollout, replicas=int(argument)),
                )
            case "undo":
                await self._harness.undo()
            case "approve":
                await self._harness.command("approve", gate=argument)
            case _:
                await self._harness.command(verb.replace("-", "_"))

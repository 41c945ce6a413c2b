"""The commands of scripts: `COMMANDS` has every kind of line, and what it does."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import IllegalCommand
from bluegreen.ports import Stored
from bluegreen.testing.scripts import engine_control
from bluegreen.testing.scripts.call_scheduler import call_named
from bluegreen.testing.scripts.initial_scene import with_fields
from bluegreen.testing.scripts.runtime import ScriptRuntime
from bluegreen.testing.simulator.metric_series import Silence

# People.


def _command(name: str) -> Callable[..., Awaitable[None]]:
    """A person's command about a build (default: the one in progress)."""

    async def command(run: ScriptRuntime, build: str = "", **more: str) -> None:
        await run.command(name, run.revision(build) if build else None, **more)

    return command


async def _apply(run: ScriptRuntime, build: str) -> None:
    run.revision(build)  # from now on the transcript knows it by its name
    await run.declare(f"applies {build}", lambda now: now.with_template(run.template(build)))


async def _undo(run: ScriptRuntime, build: str = "") -> None:
    """A person applies what was declared before, or an earlier build that still exists."""

    async def undone() -> None:
        record = run.world.record
        now = run.world.stored.rollout or run.rollout
        if record is None:
            raise IllegalCommand("nothing is recorded yet")
        seen = await run.backend().workloads.observe(now)
        to = run.revision(build) if build else None
        await run.person.apply(commands.undo(now, record, seen, to_revision=to))

    await run.ask("undoes it", undone)


# Metrics, hooks and pods.


def _metric_says(run: ScriptRuntime, metric: str, rest: str) -> None:
    try:
        run.providers.metric_results[metric] = json.loads(rest)
    except ValueError:
        run.providers.metric_results[metric] = rest


def _metric_is_silent(silence: Silence) -> Callable[[ScriptRuntime, str], None]:
    return lambda run, metric: run.providers.metric_results.update({metric: silence})


def _hook(result: str) -> Callable[[ScriptRuntime, str], None]:
    return lambda run, hook: run.providers.hook_results.update({hook: result})


def _pods_fail(run: ScriptRuntime, build: str, count: int | None = None, duration: float = NEVER) -> None:
    """Some pods of a build, or all, stop being ready, for a while or until the faults end."""
    pods = run.pods(build)
    run.outsider(f"fails pods of {build}", lambda: run.world.fail(pods.id, count, for_s=duration))


def _start_up(run: ScriptRuntime, build: str, duration: float = NEVER) -> None:
    """Pods of this build take so long to be ready from now on."""
    revision = run.revision(build)
    run.world.set_ready_after(revision, duration)
    if there := run.world.revisions.get(revision):
        there.ready_after_s = duration


def _pods_ready(run: ScriptRuntime, build: str, count: int | None = None) -> None:
    """Some pods of a build, or all, are ready now."""
    pods = run.pods(build)
    now_s = run.world.time()
    waiting = [one for one in pods.replicas if not one.ready(now_s)]
    for one in waiting[:count]:
        one.ready_at = now_s
    run.world.touch("workloads")


# Layers, and what cannot be reached.


def _hide(run: ScriptRuntime, part: str) -> None:
    what = run.part(part)
    run.outsider(f"hides {part}", lambda: run.world.blind(what))


def _show(run: ScriptRuntime, part: str) -> None:
    what = run.part(part)
    run.outsider(f"shows {part}", lambda: run.world.see(what))


def _refuse(run: ScriptRuntime, call: str = "save", about: str = "", count: int = 1) -> None:
    """The next so many calls are refused."""
    name = call_named(f"{call} {about}".strip())
    if name.startswith("layer"):
        run.part(name.split()[1])
    run.world.refuse(name, count)


def _layer(**fields: Any) -> Callable[[ScriptRuntime, str], None]:
    """The layer behaves so from now on; the fields are those of `backends.memory`."""

    def change(run: ScriptRuntime, layer: str) -> None:
        for name, value in fields.items():
            setattr(run.world.layers[layer], name, value)

    return change


def _follows(run: ScriptRuntime, layer: str) -> None:
    """The layer's data plane has followed what was written, and follows at once from now on."""
    _layer(converge_after_s=0.0, converged_at=run.world.time())(run, layer)
    run.world.touch(layer)


def _needs_no_preparing(run: ScriptRuntime, layer: str) -> None:
    """The layer reaches every revision by its name, and is asked for nothing before it is pointed at one."""
    _layer(needs_preparing=False)(run, layer)
    run.world.touch(layer)


# Somebody else.


def _point(run: ScriptRuntime, layer: str, at: str = "a stranger", slot: Slot = Slot.ACTIVE) -> None:
    targets: dict[str, Shown] = {"nothing": NOTHING, "everything": EVERYTHING, "a stranger": Foreign("a stranger")}
    shown = targets[at] if at in targets else RevisionId(run.pods(at).id)
    what = f"the preview of {layer}" if slot is Slot.PREVIEW else layer
    run.outsider(f"points {what} at {at}", lambda: run.world.point_elsewhere(layer, shown, slot=slot))


def _scale_elsewhere(run: ScriptRuntime, build: str, count: int) -> None:
    pods = run.pods(build)
    run.outsider(f"scales {build} to {count}", lambda: run.world.scale_elsewhere(pods.id, count))


def _delete(run: ScriptRuntime, build: str) -> None:
    pods = run.pods(build)
    run.outsider(f"deletes {build}", lambda: run.world.delete_elsewhere(pods.id))


def _delete_record(run: ScriptRuntime) -> None:
    """What is declared stays."""
    world = run.world

    def delete() -> None:
        world.stored = Stored(world.token(), None, world.stored.rollout)
        world.touch("records")

    run.outsider("deletes the record", delete)


COMMANDS: Final[Mapping[str, Callable[..., Awaitable[object] | None]]] = {
    "tick {duration}": lambda run, duration: run.tick(duration),
    "check": ScriptRuntime.check,
    "calm": ScriptRuntime.end_faults,
    # People.
    "apply {build}": _apply,
    "promote": _command("promote"),
    "promote --full": _command("promote_full"),
    "promote {build}": _command("promote"),
    "abort": _command("abort"),
    "retry": _command("retry"),
    "undo": _undo,
    "undo to {build}": _undo,
    "pause": _command("pause"),
    "resume": _command("resume"),
    "approve {gate}": _command("approve"),
    "scale {count}": lambda run, count: run.declare(f"scales it to {count}", lambda now: evolve(now, replicas=count)),
    "set {rest}": lambda run, rest: run.declare(f"sets {rest}", lambda now: with_fields(now, rest)),
    # Metrics and hooks.
    "metric {metric} no data": _metric_is_silent(Silence.NO_DATA),
    "metric {metric} NaN": _metric_is_silent(Silence.NAN),
    "metric {metric} Inf": _metric_is_silent(Silence.INFINITE),
    "metric {metric} fails": _metric_is_silent(Silence.ERROR),
    "metric {metric}={rest}": _metric_says,
    "hook {hook} fails": _hook("fails"),
    "hook {hook} never ends": _hook("never ends"),
    "hook {hook} succeeds": _hook("succeeds"),
    # Pods.
    "pods of {build} fail": _pods_fail,
    "pods of {build} fail for {duration}": _pods_fail,
    "pods of {build} fail {count}": _pods_fail,
    "pods of {build} fail {count} for {duration}": _pods_fail,
    "pods of {build} never get ready": _start_up,
    "pods of {build} die after {duration}": lambda run, build, duration: run.world.set_dies_after(
        run.revision(build), duration
    ),
    "pods of {build} become ready": _pods_ready,
    "pods of {build} become ready {count}": _pods_ready,
    "{build} takes {duration} to start": _start_up,
    # Layers, and what cannot be reached.
    "hide {part}": _hide,
    "show {part}": _show,
    "refuse {call} {about}": _refuse,
    "refuse {call} {about} {count} times": _refuse,
    "refuse save": _refuse,
    "refuse save {count} times": _refuse,
    "{layer} takes {duration} to follow": lambda run, layer, duration: _layer(converge_after_s=duration)(run, layer),
    "{layer} never follows": _layer(converge_after_s=NEVER),
    "{layer} follows": _follows,
    "requests on {layer} take {duration}": lambda run, layer, duration: _layer(drains_after_s=duration)(run, layer),
    "{layer} has no probe": _layer(probed=False),
    "{layer} needs no preparing": _needs_no_preparing,
    # Somebody else.
    "somebody points {layer} at a stranger": _point,
    "somebody points {layer} at {at}": _point,
    "somebody points the preview of {layer} at {at}": partial(_point, slot=Slot.PREVIEW),
    "somebody scales {build} to {count}": _scale_elsewhere,
    "somebody deletes the record": _delete_record,
    "somebody deletes {build}": _delete,
    # Engines that drive by themselves.
    "crash": lambda run: run.kill("A"),
    "crash {when} {call}": engine_control.crash_at,
    "crash {when} {call} {about}": engine_control.crash_at,
    "restart": lambda run: run.start("A"),
    "clock jumps {duration}": engine_control.clock_jumps,
    "clock jumps back {duration}": lambda run, duration: engine_control.clock_jumps(run, -duration),
    "second engine": lambda run: run.start("B"),
    "lose the reply of {call} {about}": engine_control.lose,
    "as a cache shows it": engine_control.cached,
    "as a cache shows it for {count} looks": engine_control.cached,
    "{who} stalls before {call}": engine_control.stall,
    "{who} stalls before {call} for {duration}": engine_control.stall,
    "{who} stalls before {call} {about}": engine_control.stall,
    "{who} stalls before {call} {about} for {duration}": engine_control.stall,
    "{who} goes on": lambda run, who: run.schedulers[who].release(),
    "{who} cannot reach {part}": engine_control.cannot_reach,
    "{who} reaches {part} again": lambda run, who, part: run.heal(run.part(part), who),
    "{who} dies": engine_control.dies,
    "{who} stops": engine_control.stops,
    # Engines that are stepped.
    "engine {who}": lambda run, who: run.start(who, stepped=True),
    "{who} looks": engine_control.looks,
    "{who} looks at {rest}": engine_control.looks,
    "{who} saves": engine_control.saves,
    "{who} does everything": engine_control.does,
    "{who} does {rest}": engine_control.does,
}
"""By the form of the line. What stands in braces is an argument; the first form that fits counts."""

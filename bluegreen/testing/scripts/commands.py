"""The commands of rollout test scripts, such as `promote` or `pods of v2 fail`.

`COMMANDS` maps the pattern of each command to the function that carries it out.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Shown, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.testing.scripts import engine_control
from bluegreen.testing.scripts.call_scheduler import call_named
from bluegreen.testing.scripts.initial_scene import with_fields
from bluegreen.testing.scripts.runtime import ScriptRuntime
from bluegreen.testing.simulator.metric_series import Silence

# Operator commands.


def _command(name: str) -> Callable[..., Awaitable[None]]:
    """Return the function that carries out an operator's command, such as `promote` or `abort`, in a test script.

    The command applies to the application version that the script line names, such as `v2`. If the line names none, it
    applies to the version being released.
    """

    async def command(run: ScriptRuntime, build: str = "", **options: str) -> None:
        await run.command(name, run.revision(build) if build else None, **options)

    return command


async def _apply(run: ScriptRuntime, build: str) -> None:
    run.revision(build)  # registers the build's name with the transcript
    await run.declare(f"applies {build}", lambda rollout: rollout.with_template(run.template(build)))


# Metrics, hooks and pods.


def _set_metric_result(run: ScriptRuntime, metric: str, rest: str) -> None:
    try:
        run.providers.metric_results[metric] = json.loads(rest)
    except ValueError:
        run.providers.metric_results[metric] = rest


def _metric_without_value(silence: Silence) -> Callable[[ScriptRuntime, str], None]:
    return lambda run, metric: run.providers.metric_results.update({metric: silence})


def _hook(result: str) -> Callable[[ScriptRuntime, str], None]:
    return lambda run, hook: run.providers.hook_results.update({hook: result})


def _pods_fail(run: ScriptRuntime, build: str, count: int | None = None, duration: float = NEVER) -> None:
    """Make `count` pods (default: all) of the application version `build` unready.

    They recover after `duration` seconds, or when the script ends all faults.
    """
    pods = run.pods(build)
    run.outsider(f"fails pods of {build}", lambda: run.world.fail(pods.id, count, for_s=duration))


def _pods_die(run: ScriptRuntime, build: str, duration: float) -> None:
    """Make the pods of the application version `build` exit once they have been ready for `duration` seconds."""
    revision = run.revision(build)
    run.world.set_dies_after(revision, duration)
    for replica in run.world.revisions[revision].replicas if revision in run.world.revisions else ():
        replica.dies_at = max(replica.ready_at + duration, run.world.time())
    run.world.touch("workloads")


def _set_startup_time(run: ScriptRuntime, build: str, duration: float = NEVER) -> None:
    """Set how many seconds the pods of the application version `build` take to become ready (default: never)."""
    revision = run.revision(build)
    run.world.set_ready_after(revision, duration)
    if pods := run.world.revisions.get(revision):
        pods.ready_after_s = duration


def _pods_ready(run: ScriptRuntime, build: str, count: int | None = None) -> None:
    """Make `count` unready pods (default: all) of the application version `build` ready now."""
    pods = run.pods(build)
    now_s = run.world.time()
    waiting = [replica for replica in pods.replicas if not replica.ready(now_s)]
    for replica in waiting[:count]:
        replica.ready_at = now_s
    run.world.touch("workloads")


# Routers and unreachable components.


def _hide(run: ScriptRuntime, part: str) -> None:
    component = run.part(part)
    run.outsider(f"hides {part}", lambda: run.world.blind(component))


def _show(run: ScriptRuntime, part: str) -> None:
    component = run.part(part)
    run.outsider(f"shows {part}", lambda: run.world.see(component))


def _refuse(run: ScriptRuntime, call: str = "save", about: str = "", count: int = 1) -> None:
    """Make the next `count` backend calls of one kind fail.

    `call` is the operation, and `about` is what it acts on. For example, the script line `refuse point edge` fails a
    routing change (`call` is `point`) on the router named `edge` (`about`).
    """
    name = call_named(f"{call} {about}".strip())
    if name.startswith("layer"):
        run.part(name.split()[1])
    run.world.refuse(name, count)


def _configure_layer(**fields: Any) -> Callable[[ScriptRuntime, str], None]:
    """Return a handler for a test script command. The handler sets the attributes `fields` on a simulated router."""

    def change(run: ScriptRuntime, layer: str) -> None:
        for name, value in fields.items():
            setattr(run.world.layers[layer], name, value)

    return change


def _converge(run: ScriptRuntime, layer: str) -> None:
    """Make the simulated router `layer` finish propagating its last routing change, and apply future ones instantly."""
    _configure_layer(converge_after_s=0.0, converged_at=run.world.time())(run, layer)
    run.world.touch(layer)


def _needs_no_preparing(run: ScriptRuntime, layer: str) -> None:
    """Let the simulated router named `layer` route to any revision, even one whose addresses it has not been given."""
    _configure_layer(needs_preparing=False)(run, layer)
    run.world.touch(layer)


# External changes.


def _point(run: ScriptRuntime, layer: str, at: str = "a stranger", slot: Slot = Slot.ACTIVE) -> None:
    targets: dict[str, Shown] = {"nothing": NOTHING, "everything": EVERYTHING, "a stranger": Foreign("a stranger")}
    target = targets[at] if at in targets else RevisionId(run.pods(at).id)
    subject = f"the preview of {layer}" if slot is Slot.PREVIEW else layer
    run.outsider(f"points {subject} at {at}", lambda: run.world.point_elsewhere(layer, target, slot=slot))


def _scale_elsewhere(run: ScriptRuntime, build: str, count: int) -> None:
    pods = run.pods(build)
    run.outsider(f"scales {build} to {count}", lambda: run.world.scale_elsewhere(pods.id, count))


def _delete(run: ScriptRuntime, build: str, *, restorable: bool = False) -> None:
    pods = run.pods(build)
    run.outsider(f"deletes {build}", lambda: run.world.delete_elsewhere(pods.id, restorable=restorable))


def _lose_everything(run: ScriptRuntime) -> None:
    """Delete the record, and remove every router and revision until the script restores it."""
    for name in (*run.world.layers, *run.world.revisions):
        run.world.take_away(name)
    run.outsider("deletes everything", run.world.lose_record)


def _restore(run: ScriptRuntime, name: str, *, shown: Shown | None = None) -> None:
    """Restore the router or the application version `name`. Raises `ValueError` if it is not missing."""
    missing = name if name in run.world.layers else run.revision(name)
    if not run.world.is_away(missing):
        raise ValueError(f"cannot restore {name}, because `somebody deletes everything` has not removed it")
    run.outsider(f"restores {name}", lambda: run.world.put_back(missing, shown))


def _remove_marks(run: ScriptRuntime) -> None:
    run.world.marks_stable = False
    for revision in run.world.revisions.values():
        revision.marked_stable = False
    run.world.touch("workloads")


def _limit_capacity(run: ScriptRuntime, count: int | None = None) -> None:
    run.outsider("changes the quota", lambda: run.world.set_capacity(count))


COMMANDS: Final[Mapping[str, Callable[..., Awaitable[object] | None]]] = {
    "tick {duration}": lambda run, duration: run.tick(duration),
    "check": ScriptRuntime.check,
    "calm": ScriptRuntime.end_faults,
    # Operator commands.
    "apply {build}": _apply,
    "promote": _command("promote"),
    "promote --full": _command("promote_full"),
    "promote {build}": _command("promote"),
    "abort": _command("abort"),
    "retry": _command("retry"),
    "undo": ScriptRuntime.undo,
    "undo to {build}": lambda run, build: run.undo(run.revision(build)),
    "pause": _command("pause"),
    "resume": _command("resume"),
    "approve {gate}": _command("approve"),
    "scale {count}": lambda run, count: run.declare(
        f"scales it to {count}", lambda rollout: evolve(rollout, replicas=count)
    ),
    "set {rest}": lambda run, rest: run.declare(f"sets {rest}", lambda rollout: with_fields(rollout, rest)),
    # Metrics and hooks.
    "metric {metric} no data": _metric_without_value(Silence.NO_DATA),
    "metric {metric} NaN": _metric_without_value(Silence.NAN),
    "metric {metric} Inf": _metric_without_value(Silence.INFINITE),
    "metric {metric} fails": _metric_without_value(Silence.ERROR),
    "metric {metric}={rest}": _set_metric_result,
    "hook {hook} fails": _hook("fails"),
    "hook {hook} never ends": _hook("never ends"),
    "hook {hook} succeeds": _hook("succeeds"),
    # Pods.
    "pods of {build} fail": _pods_fail,
    "pods of {build} fail for {duration}": _pods_fail,
    "pods of {build} fail {count}": _pods_fail,
    "pods of {build} fail {count} for {duration}": _pods_fail,
    "pods of {build} never get ready": _set_startup_time,
    "pods of {build} die after {duration}": _pods_die,
    "pods of {build} become ready": _pods_ready,
    "pods of {build} become ready {count}": _pods_ready,
    "pods of {build} need traffic": lambda run, build: run.world.set_needs_traffic(run.revision(build)),
    "{build} takes {duration} to start": _set_startup_time,
    "quota {count}": _limit_capacity,
    "no quota": _limit_capacity,
    # Routers and unreachable components.
    "hide {part}": _hide,
    "show {part}": _show,
    "refuse {call} {about}": _refuse,
    "refuse {call} {about} {count} times": _refuse,
    "refuse save": _refuse,
    "refuse save {count} times": _refuse,
    "writes take {duration}": lambda run, duration: setattr(run.world, "write_s", duration),
    "{layer} takes {duration} to follow": lambda run, layer, duration: _configure_layer(converge_after_s=duration)(
        run, layer
    ),
    "{layer} never follows": _configure_layer(converge_after_s=NEVER),
    "{layer} follows": _converge,
    "requests on {layer} take {duration}": lambda run, layer, duration: _configure_layer(drains_after_s=duration)(
        run, layer
    ),
    "{layer} has no probe": _configure_layer(probed=False),
    "{layer} needs no preparing": _needs_no_preparing,
    # External changes.
    "somebody points {layer} at a stranger": _point,
    "somebody points {layer} at {at}": _point,
    "somebody points the preview of {layer} at {at}": partial(_point, slot=Slot.PREVIEW),
    "somebody scales {build} to {count}": _scale_elsewhere,
    "somebody deletes the record": lambda run: run.outsider("deletes the record", run.world.lose_record),
    "somebody deletes everything": _lose_everything,
    "somebody deletes {build}": _delete,
    "somebody deletes {build}, which can be recreated": partial(_delete, restorable=True),
    "somebody restores {name}": _restore,
    "somebody restores {layer} pointing at everything": lambda run, layer: _restore(run, layer, shown=EVERYTHING),
    "no revision is marked stable": _remove_marks,
    # Free-running engines.
    "crash": lambda run: run.kill("A"),
    "crash {when} {call}": engine_control.crash_at,
    "crash {when} {call} {about}": engine_control.crash_at,
    "restart": lambda run: run.start("A"),
    "clock jumps {duration}": engine_control.jump_clock,
    "clock jumps back {duration}": lambda run, duration: engine_control.jump_clock(run, -duration),
    "second engine": lambda run: run.start("B"),
    "lose the reply of {call} {about}": engine_control.lose_reply,
    "as a cache shows it": engine_control.read_from_cache,
    "as a cache shows it for {count} looks": engine_control.read_from_cache,
    "{who} stalls before {call}": engine_control.stall,
    "{who} stalls before {call} for {duration}": engine_control.stall,
    "{who} stalls before {call} {about}": engine_control.stall,
    "{who} stalls before {call} {about} for {duration}": engine_control.stall,
    "{who} goes on": lambda run, who: run.schedulers[who].release(),
    "{who} cannot reach {part}": engine_control.partition,
    "{who} reaches {part} again": lambda run, who, part: run.heal(run.part(part), who),
    "{who} dies": engine_control.kill,
    "{who} stops": engine_control.stop,
    # Stepped engines.
    "engine {who}": lambda run, who: run.start(who, stepped=True),
    "{who} looks": engine_control.observe,
    "{who} looks at {rest}": engine_control.observe,
    "{who} saves": engine_control.save,
    "{who} does everything": engine_control.act,
    "{who} does {rest}": engine_control.act,
}
"""The handler of each command pattern. Names in braces are arguments. The first matching pattern wins."""

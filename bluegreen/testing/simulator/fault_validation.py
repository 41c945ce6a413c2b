"""Validates the faults and names of a simulation before it runs, so that a typo cannot silently disable anything."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping
from difflib import get_close_matches
from typing import Any, Final

import attrs

from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.gate_order import gates_of, window_name
from bluegreen.core.gates import PROMOTION, Stage
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError
from bluegreen.testing.simulator.faults import Faults, Happening, LoseRecord, Quota, SlowWrites, Twin
from bluegreen.testing.simulator.world_spec import SimulatedWorld

EVENTS: Final = (
    "SnapshotTaken",
    "Decided",
    "Saved",
    "Acting",
    "Acted",
    "Dropped",
    "Failed",
    "Finished",
    "Transition",
    "Resting",
)
VERBS: Final = ("promote", "promote-full", "abort", "undo", "retry", "pause", "resume", "approve", "scale", "apply")
_TARGETS: Final = ("nothing", "everything", "foreign")
_LOST_ROUTES: Final = ("nothing", "everything")


class MisfitFaults(BluegreenError, ValueError):
    """A simulated fault is invalid, for example because it names a router that does not exist.

    The message lists each problem and suggests a close match.
    """


def validate_faults(faults: Faults, rollout: Rollout, world: SimulatedWorld) -> None:
    """Raise `MisfitFaults` if a fault could never occur, for example because it names a router that does not exist."""
    known = _known_names(rollout, world)
    # `fault_plans` draws the faults of engine B independently of the `Twin` that starts it.
    known["engine"] = sorted({"A", "B", *(fault.who for fault in faults.happenings if isinstance(fault, Twin))})
    problems = [
        f"{fault}: {problem}"
        for fault in faults.happenings
        for problem in (*_problems(fault, known), *_backend_problems(fault))
    ]
    if problems:
        raise MisfitFaults("\n".join(problems))


def validate_names(rollout: Rollout, world: SimulatedWorld) -> None:
    """Raise `ValueError` if the world or one of its builds names a router, metric or hook that the rollout lacks."""
    known = {
        "router": [router.name for router in rollout.policy.routers],
        "metric": [metric.name for metric in rollout.strategy.metrics],
        "hook": [hook.name for hook in rollout.policy.hooks],
    }
    given: list[tuple[str, str, Iterable[str]]] = [
        ("SimulatedWorld.layers", "router", world.layers),
        ("SimulatedWorld.samples", "metric", world.samples),
        ("SimulatedWorld.measures", "metric", world.measures),
    ]
    for build in (world.stable, *(release.build for release in world.releases)):
        failing: object = build.hooks_fail  # `("migrate")` without a comma is a string, and works too
        if isinstance(failing, Iterable) and failing:
            hooks = [failing] if isinstance(failing, str) else failing
            given.append((f"build {build.name}, hooks_fail", "hook", hooks))
    for place, kind, names in given:
        for name in names:
            if name not in known[kind]:
                raise ValueError(f"{place}: {_unknown(kind, name, known[kind])}")


def _known_names(rollout: Rollout, world: SimulatedWorld) -> dict[str, list[str]]:
    layers = [router.name for router in rollout.policy.routers]
    parts = ["workloads", "records", "metrics", "hooks", "layer", *(f"layer {name}" for name in layers)]
    calls = [f"layer {name} {verb}" for name in layers for verb in ("observe", "prepare", "point", "changed")]
    calls += [f"workloads {verb}" for verb in ("observe", "ensure", "retire", "forget", "changed")]
    calls += ["records load", "records save", "records changed", "hooks start", "hooks poll", "hooks cancel"]
    providers = {metric.provider for metric in rollout.strategy.metrics}
    calls += [f"metrics {name} measure" for name in sorted(providers or {"any"})]
    builds = [build.name for build in (world.stable, *(release.build for release in world.releases))]
    gates = {gate.name for stage in Stage for gate in gates_of(rollout, stage)}
    gates |= {rule.gate for rule in rollout.policy.approvals}
    return {
        "gate": sorted({*gates, PROMOTION, UNFIT_GATE, window_name(rollout)}),
        "layer": [*layers, "first", "last"],
        "part": parts,
        "call": calls,
        "build": [*builds, *(name for name in ("stable", "next", "later") if world.build(name) and name not in builds)],
    }


def _problems(fault: Happening, known: Mapping[str, list[str]]) -> Iterator[str]:
    """Yield an error message for each invalid field of a simulated fault.

    A field is invalid if it is an infinite or NaN time, or names something that does not exist, such as a router.
    `known` lists the valid names of each kind.
    """
    values: dict[str, Any] = {field.name: getattr(fault, field.name) for field in attrs.fields(type(fault))}
    for name in ("at_s", "for_s", "back_after_s", "clock_s", "converge_after_s"):
        if not math.isfinite(values.get(name, 0.0)) and (name != "for_s" or "what" in values or "before" in values):
            yield f"{name} must be a finite number of seconds"
    for name, kind in (("layer", "layer"), ("what", "part"), ("build", "build")):
        if name in values and not (name == "what" and "who" not in values) and values[name] not in known[kind]:
            yield _unknown(kind, values[name], known[kind])
    for name in ("before", "after", "call"):
        if values.get(name) and not any(values[name] in call for call in known["call"]):
            yield _unknown("call", values[name], known["call"])
    if values.get("who") and values["who"] not in known["engine"]:
        yield _unknown("engine", values["who"], known["engine"])
    if values.get("on") and values["on"] not in EVENTS:
        yield _unknown("event", values["on"], EVENTS)
    if "at" in values and values["at"] not in (*_TARGETS, *known["build"]):
        yield _unknown("build", values["at"], [*_TARGETS, *known["build"]])
    if "what" in values and "who" not in values:
        yield from _command_problems(values["what"], known["build"], known["gate"])


def _backend_problems(fault: Happening) -> Iterator[str]:
    if isinstance(fault, Quota | SlowWrites | LoseRecord):
        for name, value in attrs.asdict(fault).items():
            if name != "at_s" and isinstance(value, int | float) and not 0 <= value < math.inf:
                yield f"{name} must be a finite number, and not negative"
    if isinstance(fault, LoseRecord) and fault.routes not in ("", *_LOST_ROUTES):
        yield _unknown("destination", fault.routes, _LOST_ROUTES)


def _command_problems(command: str, builds: list[str], gates: list[str]) -> Iterator[str]:
    verb, _, argument = command.partition(" ")
    if verb not in VERBS:
        yield _unknown("command", verb, VERBS)
    elif verb == "scale" and not argument.isdecimal():
        yield f"the command scale needs a number of replicas, got {argument!r}"
    elif verb == "apply" and argument not in builds:
        yield _unknown("build", argument, builds)
    elif verb == "approve" and argument not in gates:
        yield _unknown("gate", argument, gates)
    elif verb not in ("scale", "approve") and argument not in ("", *builds):
        yield f"the command {verb} cannot use {argument!r}; write only the command, one of: {', '.join(VERBS)}"


def _unknown(kind: str, name: str, known: Any) -> str:
    matches = get_close_matches(name, known, 1, 0.5)
    hint = f"did you mean {matches[0]!r}?" if matches else f"choose from: {', '.join(known)}"
    if not known:
        hint = f"the rollout has no {kind}s"
    return f"unknown {'router' if kind == 'layer' else kind} {name!r}; {hint}"

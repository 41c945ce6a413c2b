"""Prints what was found: as Python that a test can keep, and as what happened, moment by moment."""

from __future__ import annotations

import math
from collections.abc import Mapping
from enum import Enum
from typing import Any

import attrs

from bluegreen.testing.soak.scenario import SoakFailure, SoakScenario
from bluegreen.testing.trace import Trace


def to_source(value: Any) -> str:
    """The Python expression that makes this value, without what is left at its default.

    >>> to_source(SimulatedWorld.of(SHOP, Build("next", metrics=step(30.0))).releases)
    "(ScheduledRelease(Build('next', metrics=Series((Piece(30.0, 1.0),)))),)"
    """
    match value:
        case Enum():
            return f"{type(value).__name__}.{value.name}"
        case Mapping():
            return "{" + ", ".join(f"{to_source(key)}: {to_source(one)}" for key, one in value.items()) + "}"
        case tuple():
            return "(" + ", ".join(map(to_source, value)) + ("," if len(value) == 1 else "") + ")"
        case list():
            return "[" + ", ".join(map(to_source, value)) + "]"
        case float() if not math.isfinite(value):
            return "NEVER" if value > 0 else f"float('{value}')"
    return f"{type(value).__name__}({', '.join(_arguments(value))})" if attrs.has(type(value)) else repr(value)


def _arguments(value: Any) -> list[str]:
    """The first by their places, for as long as none is left out; the others by their names."""
    found: list[str] = []
    named = False
    for one in attrs.fields(type(value)):
        if not one.init:
            continue
        now = getattr(value, one.name)
        default = one.default
        if isinstance(default, attrs.Factory):  # type: ignore[arg-type]  # a class as far as anybody can tell
            default = default.factory()
        if now == default:
            named = True
            continue
        named = named or one.kw_only
        found.append(f"{one.alias}={to_source(now)}" if named else to_source(now))
    return found


def scenario_source(scenario: SoakScenario) -> list[str]:
    """A scenario as lines of Python: the rollout, the world, and each fault."""
    return [
        f"rollout = {to_source(scenario.rollout)}",
        f"world = {to_source(scenario.world)}",
        "faults = Faults((",
        *(f"  {to_source(one)}," for one in scenario.faults.happenings),
        "))",
        f"scenario = SoakScenario(rollout, world, faults, unhurried={scenario.unhurried}, polls_s={scenario.polls_s})",
    ]


def failure_context(trace: Trace | None, found: SoakFailure) -> list[str]:
    """What led to the failure, moment by moment."""
    if trace is None or "moment " not in found.sentence:
        return []
    return trace.around(int(found.sentence.split("moment ")[1].split(":")[0])).splitlines()

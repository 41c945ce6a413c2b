"""Format a failed soak test (a long simulation with random faults) as Python source and as a timeline.

The source can be pasted into a regression test.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from enum import Enum
from typing import Any

import attrs

from bluegreen.testing.trace import Trace
from tests.testing.soak.scenario import SoakFailure, SoakScenario


def to_source(value: Any) -> str:
    """Return a Python expression that rebuilds this value, omitting fields that have their default.

    >>> to_source(SimulatedWorld.of(SHOP, Build("next", metrics=step(30.0))).releases)
    "(ScheduledRelease(Build('next', metrics=Series((Piece(30.0, 1.0),)))),)"
    """
    match value:
        case Enum():
            return f"{type(value).__name__}.{value.name}"
        case Mapping():
            return "{" + ", ".join(f"{to_source(key)}: {to_source(item)}" for key, item in value.items()) + "}"
        case tuple():
            return "(" + ", ".join(map(to_source, value)) + ("," if len(value) == 1 else "") + ")"
        case list():
            return "[" + ", ".join(map(to_source, value)) + "]"
        case float() if not math.isfinite(value):
            return "NEVER" if value > 0 else f"float('{value}')"
    return f"{type(value).__name__}({', '.join(_arguments(value))})" if attrs.has(type(value)) else repr(value)


def _arguments(value: Any) -> list[str]:
    """Return the Python source of each constructor argument that is needed to rebuild an attrs object.

    Arguments that have their default value are omitted. All arguments after an omitted one are written as keywords.
    """
    arguments: list[str] = []
    named = False
    for attribute in attrs.fields(type(value)):
        if not attribute.init:
            continue
        current = getattr(value, attribute.name)
        default = attribute.default
        if isinstance(default, attrs.Factory):  # type: ignore[arg-type]  # a class at run time
            default = default.factory()
        if current == default:
            named = True
            continue
        named = named or attribute.kw_only
        arguments.append(f"{attribute.alias}={to_source(current)}" if named else to_source(current))
    return arguments


def scenario_source(scenario: SoakScenario) -> list[str]:
    """Return lines of Python source that rebuild a soak scenario: its rollout, simulated environment and faults."""
    return [
        f"rollout = {to_source(scenario.rollout)}",
        f"world = {to_source(scenario.world)}",
        "faults = Faults((",
        *(f"  {to_source(happening)}," for happening in scenario.faults.happenings),
        "))",
        f"scenario = SoakScenario(rollout, world, faults, unhurried={scenario.unhurried}, polls_s={scenario.polls_s})",
    ]


def failure_context(trace: Trace | None, found: SoakFailure) -> list[str]:
    """Return the lines of a simulation's timeline around the point at which the failure `found` occurred.

    Return an empty list if there is no trace, or if the failure message does not give a position in the trace.
    `invariants.violations` writes the position as "moment N:".
    """
    if trace is None or "moment " not in found.sentence:
        return []
    return trace.around(int(found.sentence.split("moment ")[1].split(":")[0])).splitlines()

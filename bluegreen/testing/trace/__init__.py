"""Traces: logs of what engines observed, decided and did in a test, with the actual state after each event.

    trace = Trace(world)
    engine = Engine(rollout, backend, observers=[trace.observer("A")])

Each engine event, and each note about an external action, becomes a `Moment` that holds the actual state (`Truth`)
right after it. Any change between two moments that is not an engine's accepted action is an external change.
`Trace.turns` pairs each observation with its decision. `Trace.landed` pairs each accepted action with its decision.

Modules
    events      the data types of a trace
    recorder    the `Trace` class
    queries     queries for testing policies, such as time with live traffic, promotions and phases
    timeline    formats moments as text; `str(trace)` returns the timeline
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.testing.trace.events import Landed, Moment, TraceEvent, TrueLayer, TrueRevision, Truth, Turn
from bluegreen.testing.trace.queries import Promotion
from bluegreen.testing.trace.recorder import Trace
from bluegreen.testing.trace.timeline import format_action, format_moment

__all__ = [
    "Landed",
    "Moment",
    "Promotion",
    "Trace",
    "TraceEvent",
    "TrueLayer",
    "TrueRevision",
    "Truth",
    "Turn",
    "format_action",
    "format_moment",
]

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)

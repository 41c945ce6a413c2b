"""The simulator: runs the real engine in virtual time, on in-memory pods and routers that can be made to fail.

A `Build` is an application version with scripted behaviour. The "world" is the simulated environment.

    world = SimulatedWorld.of(rollout, Build("v2", live_metrics=step(120)))
    trace = simulate(rollout, world, Faults((Crash(30),)))

Builds, routers and operators (`SimulatedWorld`) and faults (`Faults`) are plain data, which Hypothesis can generate and
shrink (`bluegreen.testing.strategies`). No external system is called, and the same arguments produce the same trace.

`simulation` waits until a fault is due. `fault_injection` then applies it to the in-memory world, or to the
`fault_proxy` through which one engine makes all its backend calls. The trace records the effects.

Modules
    simulation             runs a whole release
    harness                runs engines against one world, and applies operator commands and external changes
    engine_process         an engine that can be killed
    simulated_providers    simulated metrics and hooks
    sample_results         finds passing and failing results for a metric
    scenarios              the named scenarios of `bluegreen simulate`
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from bluegreen import deprecated_names
from bluegreen.testing.simulator.fault_validation import MisfitFaults
from bluegreen.testing.simulator.faults import (
    NO_FAULTS,
    Ask,
    Crash,
    DeleteElsewhere,
    Faults,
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
from bluegreen.testing.simulator.harness import NotHealthy
from bluegreen.testing.simulator.metric_series import Piece, Series, Silence, flapping, ramp, spike, steady, step
from bluegreen.testing.simulator.sample_results import SampleResults, sample_results_of
from bluegreen.testing.simulator.simulation import simulate
from bluegreen.testing.simulator.world_spec import Build, LayerBehaviour, ScheduledRelease, SimulatedWorld

__all__ = [
    "NO_FAULTS",
    "Ask",
    "Build",
    "Crash",
    "DeleteElsewhere",
    "Faults",
    "Happening",
    "LayerBehaviour",
    "Lose",
    "MisfitFaults",
    "NotHealthy",
    "Partition",
    "Piece",
    "PodsFail",
    "PointElsewhere",
    "Refuse",
    "RepeatedOutcomes",
    "SampleResults",
    "ScaleElsewhere",
    "ScheduledRelease",
    "Series",
    "Silence",
    "SimulatedWorld",
    "Slow",
    "StaleLooks",
    "Stall",
    "Twin",
    "flapping",
    "ramp",
    "sample_results_of",
    "simulate",
    "spike",
    "steady",
    "step",
]

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)

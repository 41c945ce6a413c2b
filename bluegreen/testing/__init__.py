"""Tools that test policies, adapters and the engine itself. All but `conformance` simulate, and call nothing outside.

    world = SimulatedWorld.of(rollout, Build("v2", live_metrics=step(120)))
    trace = simulate(rollout, world)
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=2), trace

Which tool for which question
    What happens when this build is released?                     `simulator`, or `bluegreen simulate`
    Is my policy good enough?                                     `verification`, or `bluegreen verify`
    Does my own rule hold, whatever goes wrong?                   `strategies` draw worlds and faults for Hypothesis
    Does this exact course of events still end as it did?         `scripts`: prose that is played and compared
    Does my router, backend or metric provider keep its port?     `conformance`, with the real system
    Does the engine keep its promises in any interleaving?        `explorer`: bounded model checking of `decide`
    ... and in long random runs with everything at once?          `soak`, for as long as there is time

How one simulated release travels through
    simulator     builds a world in memory and starts real engines on it; `virtual_time` jumps to the next timer
    simulator     makes each fault happen at its moment, in the world or between an engine and its ports
    trace         records what engines observe, decide and save, with the truth of the world at each moment
    invariants    hold the trace against the eight rules of `bluegreen.core.decide`; `Violation` shows what led there

What always holds
    The same arguments give the same trace. Engines are the real ones; only the world and the clock are simulated.
    Whatever a search finds can be kept: `explorer` prints a trace script, `soak` Python, Hypothesis the arguments.

Read `simulator`, `trace` and `invariants` first; all others but `conformance` build on these. `parameter_space` has the
values that `soak` and `strategies` draw. `pytest_plugin` adds the fixture `virtual_time`, and the time line of a trace
to the report of a test that fails.
"""

from typing import TYPE_CHECKING

from bluegreen import deprecated_names

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)

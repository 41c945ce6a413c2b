"""The soak test: simulate releases of random rollouts with random injected faults, for as long as time allows.

    result = run(1234)
    assert result.found is None, result.found

The argument is a random seed, which always produces the same run. `result.found` is the failure found, if any.

The module `draw` generates a rollout, a simulated environment and faults from the seed. `scenario` simulates them in
virtual time and checks the log of events against the engine's invariants. `runner` does this for many seeds on
several processes. A failing scenario can be minimized (`shrink`) and printed as Python for a regression test
(`reproducer`). `make soak` does all of this from the command line.

`bluegreen.testing.strategies` generates scenarios from the same values (`parameter_space`) with Hypothesis, which is
better at minimizing failures. But Hypothesis needs about 50 ms to generate a scenario that takes 80 ms to simulate. The
soak test needs under 1 ms, and also injects faults in bursts.
"""

from __future__ import annotations

from tests.testing.soak.draw import draw_scenario
from tests.testing.soak.reproducer import failure_context, scenario_source, to_source
from tests.testing.soak.runner import SoakRun, run
from tests.testing.soak.scenario import SoakFailure, SoakScenario, play_and_check
from tests.testing.soak.shrink import shrink

__all__ = [
    "SoakFailure",
    "SoakRun",
    "SoakScenario",
    "draw_scenario",
    "failure_context",
    "play_and_check",
    "run",
    "scenario_source",
    "shrink",
    "to_source",
]

"""Short seeded searches, each for one invariant, through the soak scenarios that have a relevant kind of fault.

python -m tests.testing.soak.searches 9        print the first violation of invariant 9
"""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterator

from attrs import evolve

from bluegreen.core.spec import Rollout
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Ask, DeleteElsewhere, LoseRecord, Quota
from bluegreen.testing.trace import Trace
from tests.testing.soak import SoakScenario, draw_scenario

RUNS = 30
"""The number of scenarios in a search. About one in ten shows the planted bug that the search has to find."""


def _is_relevant(invariant: int, scenario: SoakScenario) -> bool:
    faults = scenario.faults.happenings
    kinds = {type(fault) for fault in faults}
    commands = [fault for fault in faults if isinstance(fault, Ask)]
    last = scenario.world.releases[-1]
    rollbacks = [ask for ask in commands if ask.what in ("undo", "abort")]
    available_s = last.at_s + last.build.ready_after_s + scenario.rollout.min_ready_seconds
    has_two_operators = len(rollbacks) > 2 and rollbacks[0].at_s > available_s
    return {
        9: LoseRecord in kinds,
        10: Quota in kinds and any(ask.what.startswith("scale") for ask in commands),
        11: DeleteElsewhere in kinds,
        15: has_two_operators and _completes_soon(scenario.rollout) and not last.build.bad,
        16: last.build.restarts and _completes_soon(scenario.rollout),
    }[invariant]


def _completes_soon(rollout: Rollout) -> bool:
    """Return True if a release has no gates, and the previous revision is kept for a while after it."""
    strategy = rollout.strategy
    has_gates = not strategy.auto_promotion_enabled or strategy.analyses or rollout.gates
    return not has_gates and strategy.scale_down_delay_seconds >= 30


def traces(invariant: int) -> Iterator[tuple[int, Trace]]:
    """Yield the seed and the trace of each scenario in the search for `invariant`."""
    drawn = ((seed, draw_scenario(seed)) for seed in itertools.count())
    relevant = ((seed, scenario) for seed, scenario in drawn if _is_relevant(invariant, scenario))
    for seed, scenario in itertools.islice(relevant, RUNS):
        yield seed, evolve(scenario, polls_s=300.0).play()


def first_violation(invariant: int) -> str:
    """Return the first violation of `invariant` with its seed, or "" if the search finds none."""
    violations = (
        f"{violation} (seed {seed})"
        for seed, trace in traces(invariant)
        for violation in invariants.violations(trace, invariant)
    )
    return next(violations, "")


if __name__ == "__main__":
    sys.stdout.write(first_violation(int(sys.argv[1])) + "\n")

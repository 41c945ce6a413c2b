"""Short seeded searches, each for one invariant, through the soak scenarios that have a relevant kind of fault.

python -m tests.testing.soak.searches 9        print the first violation of invariant 9
"""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterator

from attrs import evolve

from bluegreen.testing import invariants
from bluegreen.testing.simulator import Ask, DeleteElsewhere, LoseRecord, Quota
from bluegreen.testing.soak import SoakScenario, draw_scenario
from bluegreen.testing.trace import Trace

RUNS = 30
"""The number of scenarios in a search. About one in ten shows the planted bug that the search has to find."""


def _is_relevant(invariant: int, scenario: SoakScenario) -> bool:
    faults = scenario.faults.happenings
    kinds = {type(fault) for fault in faults}
    commands = [fault.what.partition(" ")[0] for fault in faults if isinstance(fault, Ask)]
    return {
        9: LoseRecord in kinds,
        10: Quota in kinds and "scale" in commands,
        11: DeleteElsewhere in kinds,
        15: commands.count("undo") >= 2 and "abort" in commands,
        16: any(release.build.restarts for release in scenario.world.releases),
    }[invariant]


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

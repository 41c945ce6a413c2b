"""With every sentence of the record scrambled after each decision, a release does and reports exactly the same."""

import pytest

from bluegreen.engine.events import Decided
from bluegreen.testing import soak
from tests.support.sentences import SCRAMBLED, deciding, scrambled


def decisions_of(seed, *, scramble):
    """Return the time and the content of each decision that does something, in a random release with random faults."""
    with deciding(scramble=scramble):
        trace = soak.draw_scenario(seed).play()
    return [(moment.at_s, moment.event.decision) for moment in trace.moments if isinstance(moment.event, Decided)]


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.search) for seed in range(3, 40))])
def test_a_simulated_release_takes_the_same_actions(seed):
    plain = decisions_of(seed, scramble=False)
    nonsense = decisions_of(seed, scramble=True)
    assert nonsense[-1][1].record.phase.message == SCRAMBLED
    assert [(at_s, one.actions) for at_s, one in nonsense if one.actions] == [
        (at_s, one.actions) for at_s, one in plain if one.actions
    ]
    assert nonsense[-1][1].record == scrambled(plain[-1][1].record)

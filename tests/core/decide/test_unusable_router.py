"""No revision starts while a router needs an operator, for example because its Service is missing."""

import pytest
from attrs import evolve

from bluegreen.core.snapshot import LayerSeen, Unobserved
from tests.support.worlds import healthy, rev


@pytest.mark.parametrize("permanent", [True, False])
def test_only_a_permanent_error_holds_the_start_and_the_release_continues_after_it(permanent):
    play = healthy()
    missing = LayerSeen("edge", Unobserved(play.now, "not found", permanent=permanent))
    play.alter = lambda snapshot: evolve(snapshot, layers=(missing,))
    play.apply("v2")
    play.go(1000)
    assert bool(play.wanted().get(rev("v2"))) is not permanent
    play.alter = lambda snapshot: snapshot
    play.go(60)
    assert play.memory.stable == rev("v2")

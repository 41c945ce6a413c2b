"""Searches with a router that cannot confirm a route without a ready endpoint, like a Service after a restart."""

import pytest
from attrs import evolve

from bluegreen.core.decide import replicas
from bluegreen.core.snapshot import Observed
from bluegreen.testing.explorer.decisions import DecisionCache
from bluegreen.testing.explorer.search import Search
from tests.testing.explorer.scopes import bad_days

pytestmark = [pytest.mark.search, pytest.mark.property]

SCOPES = bad_days(engines=1)
OUTAGES = ["a deleted revision", "a deleted revision that can be restored", "a preview after an abort"]
STATES = 20_000


def unconfirmed_if_empty(layer, serving):
    state = layer.seen.value if isinstance(layer.seen, Observed) else None
    if state is None or not state.converged or not isinstance(state.active, str) or state.active in serving:
        return layer
    return evolve(layer, seen=evolve(layer.seen, value=evolve(state, converged=False, _reaches_nothing=True)))


@pytest.fixture(autouse=True)
def routers_need_an_endpoint(monkeypatch):
    real_look = DecisionCache.look

    def look(cache, inputs):
        record, snapshot = real_look(cache, inputs)
        if not isinstance(snapshot.workloads, Observed):
            return record, snapshot
        serving = {state.id for state in snapshot.workloads.value.revisions if state.available}
        return record, evolve(snapshot, layers=tuple(unconfirmed_if_empty(one, serving) for one in snapshot.layers))

    monkeypatch.setattr(DecisionCache, "look", look)


@pytest.mark.sampled("a deleted revision")
@pytest.mark.parametrize("name", OUTAGES)
def test_a_scale_down_without_a_confirmed_route_breaks_no_invariant(name):
    violation = Search(SCOPES[name]).run(STATES).violation
    assert violation is None, violation.script()


def test_the_search_finds_a_scale_down_that_does_not_wait_for_the_evidence(monkeypatch):
    """Only a router that has seen no ready endpoint need not confirm its route."""
    monkeypatch.setattr(replicas, "_awaits_only_replicas", lambda plan: plan.workloads is not None)
    assert Search(SCOPES["a deleted revision"]).run(STATES).violation is not None

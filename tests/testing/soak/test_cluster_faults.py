"""Seeded searches find no violation of invariants 9 to 11, 15 and 16.

`tests/mutants/test_mutants.py` checks that each search finds a violation when the rule behind it is removed.
"""

from __future__ import annotations

import pytest

from bluegreen.controller.status import status_of
from bluegreen.core.snapshot import EVERYTHING
from bluegreen.testing import invariants
from bluegreen.testing.trace import Turn
from tests.testing.soak.searches import first_violation, traces

pytestmark = [pytest.mark.search, pytest.mark.timeout(300)]


def test_no_lost_record_skips_a_gate() -> None:
    assert first_violation(9) == ""


def test_no_old_revision_starves_the_live_one() -> None:
    assert first_violation(10) == ""


def test_no_undo_or_abort_reverses_a_completed_return() -> None:
    assert first_violation(15) == ""


def test_no_crash_loop_loses_the_previous_revision() -> None:
    assert first_violation(16) == ""


def test_no_deleted_revision_goes_unreported() -> None:
    """The controller's conditions are checked here, because `bluegreen.testing` may not import the controller."""
    outages = 0
    for seed, trace in traces(11):
        assert list(invariants.violations(trace, 11)) == [], seed
        for turn in filter(_observes_outage, trace.turns()):
            outages += 1
            look = turn.look
            status = status_of({"metadata": {}, "spec": {}}, look.rollout, turn.decision.record, look.snapshot, look.at)
            true = {condition["type"] for condition in status["conditions"] if condition["status"] == "True"}
            assert not {status["phase"], *true} & {"Healthy", "Available"}, (seed, trace.around(turn.number))
    assert outages


def _observes_outage(turn: Turn) -> bool:
    """Return True if the engine saw a router route to one revision or to none, and no ready replica behind it."""
    if turn.revisions is None or not turn.look.rollout.replicas:
        return False
    serving = {state.id for state in turn.revisions.values() if state.ready}
    return any(layer.active not in (*serving, EVERYTHING) for layer in turn.layers.values())

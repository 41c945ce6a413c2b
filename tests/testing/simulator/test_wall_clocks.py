"""Simulations that begin at a time of day."""

from datetime import UTC, datetime, timedelta

import pytest
from attrs import evolve, frozen

from bluegreen.core.gates import CannotSay, OnDeadline, Stage, Yes
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Build, SimulatedWorld, simulate
from tests.support.worlds import rollout


@frozen
class OfficeHours:
    """Open from 9 to 17 o'clock, and so it has to be when traffic moves."""

    name: str = "office-hours"
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD
    must_hold: bool = True

    def answer(self, _release, now):
        return Yes("it is open") if 9 <= now.hour < 17 else CannotSay("it is closed")


SHOP = evolve(rollout(auto_promotion_enabled=False), gates=(OfficeHours(),))


def world(hour, *, promotes_after_s):
    """A release on a Monday at this hour, which somebody promotes after a while."""
    begins_at = datetime(2030, 3, 4, hour, 30, tzinfo=UTC)
    return SimulatedWorld.of(SHOP, Build("v2"), begins_at=begins_at, promotes_after_s=promotes_after_s)


def test_a_release_at_noon_that_is_promoted_at_noon_goes_live():
    trace = simulate(SHOP, world(12, promotes_after_s=600))
    assert [one.at < timedelta(hours=1) for one in trace.promotions] == [True]
    assert "Mon 12:" in str(trace)


def test_a_yes_at_noon_is_none_for_a_promotion_in_the_night():
    trace = simulate(SHOP, world(12, promotes_after_s=10 * 3600), for_s=11 * 3600)
    assert trace.promotions == []
    assert "it is closed" in trace.phase.message
    assert trace.weakest == 2
    invariants.check(trace)


def test_a_build_is_asked_for_by_its_name_and_one_that_nobody_met_is_an_error():
    trace = simulate(SHOP, world(12, promotes_after_s=60))
    assert trace.live("v2") == trace.live(trace.promotions[0].revision) > timedelta(0)
    with pytest.raises(ValueError, match="unknown revision v3; the trace has: stable, v2"):
        trace.live("v3")

"""How the overview shows a rollout whose live traffic reaches no replica, on one machine and on a cluster."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.spec import OnFailure
from bluegreen.dashboard import cluster
from bluegreen.dashboard.overview import Overview
from bluegreen.dashboard.rows import OutageTimes, RolloutRow, outage_saved_at, row_of_record, row_of_view
from bluegreen.dashboard.source import RolloutListing
from tests.cli.dashboard.support import text_of
from tests.core.decide.test_restrictions import Release
from tests.dashboard.test_overview import row_of, view_in
from tests.reports.releases import measure
from tests.support.analyses import analysis, metric
from tests.support.worlds import V1, V2, Play, healthy, released


def watched_row_of(play: Play, *, without: str = "", is_complete=True, has_workload_ref=False) -> RolloutRow:
    """Return the row that a cluster's overview builds from the controller's record and the ReplicaSets."""
    record = play.memory
    needs_replicas = cluster._needs_replicas(record, play.rollout.replicas, has_workload_ref=has_workload_ref)
    item = cluster._WatchedRollout(
        row_of_record("default", "shop", record, {}), cluster._serving(record), outage_saved_at(record), needs_replicas
    )
    revisions = {
        state.id: cluster._WatchedRevision("shop", state.id, "", state.replicas, state.available)
        for state in view_in(play).revisions
        if state.id != without
    }
    return cluster._with_revisions(item, revisions, is_complete=is_complete)


def down(play: Play, revision: str = V1) -> Play:
    play.world.fail(revision)
    play.go()
    return play


every_backend = pytest.mark.parametrize("row_in", [row_of, watched_row_of])


@every_backend
def test_an_outage_comes_first_with_its_start_and_keeps_its_promote_button(row_in: Callable[..., RolloutRow]) -> None:
    waiting = Release(auto_promotion_enabled=False).release("v2")
    broken = Release(auto_promotion_enabled=False).release("v2")
    broken.go(500)
    start = down(broken).now
    broken.go(300)
    row = OutageTimes().dated(evolve(row_in(broken), name="z-broken"), broken.now)
    assert (row.group, row.status, row.since) == ("Down", "Down", start)
    page = Overview("/key/").page(RolloutListing("here", (row_of(waiting, "a-waiting"), row)), "")
    first, _, second = text_of(page).partition("a-waiting")
    assert f"z-broken default Down since at least {start:%Y-%m-%d %H:%M:%S} UTC" in first
    assert "Promote" in first
    assert "Ready to promote" in second


@every_backend
def test_the_revision_that_has_the_traffic_decides_whether_it_is_an_outage(row_in: Callable[..., RolloutRow]) -> None:
    play = Release(post_promotion_analysis=analysis(metric(count=1)), on_failure=OnFailure.FREEZE).release("v2")
    play.world.fail(V2)
    assert row_in(play).group == "Down", "during the analysis, before a supervisor has reacted"
    play.world.recover(V2)
    play.seconds += 60
    measure(play, success_rate=[[0.1]])
    assert row_in(play).group == "Degraded"
    assert row_in(down(play, V2)).group == "Down", "frozen"
    blocked = down(released())
    blocked.command(commands.abort)
    blocked.go(60)
    assert row_in(blocked).group == "Degraded", "the stable revision is dead, but the aborted one still serves"


def test_a_deleted_replicaset_is_an_outage_unless_the_rollout_is_scaled_to_zero() -> None:
    play = healthy()
    assert watched_row_of(play, without=V1).group == "Down"
    play.apply(replicas=0)
    play.go(5)
    assert watched_row_of(play, without=V1).group == "Healthy"


@pytest.mark.parametrize("doubt", [{"is_complete": False}, {"has_workload_ref": True}], ids=str)
def test_replicas_that_the_list_may_not_see_are_missing_once_the_controller_reports_an_outage(doubt) -> None:
    assert watched_row_of(healthy(), without=V1, **doubt).group == "Healthy"
    assert watched_row_of(down(healthy()), without=V1, **doubt).group == "Down"


def test_the_page_of_a_lost_revision_names_the_remedy_and_warns_before_an_abort() -> None:
    play = Release(auto_promotion_enabled=False).release("v2")
    play.world.delete_elsewhere(V1)
    row = row_of(play)
    assert (row.group, "promote --full" in row.message) == ("Down", True)
    assert "deleted" in next(button.question for button in row.buttons if button.name == "abort")


def test_without_a_supervisor_an_outage_starts_when_the_dashboard_first_sees_it() -> None:
    play = down(healthy())
    row = row_of_view(evolve(view_in(play), driver=None), play.record)
    assert row.since is None, "the record may describe an outage that has ended"
    times = OutageTimes()

    def since(row: RolloutRow, seconds: int) -> float:
        return (times.dated(row, play.now + timedelta(seconds=seconds)).since - play.now).total_seconds()

    assert [since(row, seconds) for seconds in (100, 150, 200)] == [100, 100, 100]
    assert since(row, 900) == 900, "it may have recovered while no page was open"
    since(row_of(healthy()), 901)
    assert since(row, 902) == 902


def test_a_later_save_does_not_move_the_start_of_an_outage() -> None:
    play = down(healthy())
    times = OutageTimes()
    start = times.dated(row_of(play), play.now).since
    play.go(30)
    play.apply("v2", auto_promotion_enabled=False)
    play.go(10)
    assert row_of(play).since > start
    assert times.dated(row_of(play), play.now).since == start

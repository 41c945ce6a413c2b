"""The group, the status and the buttons of a rollout, in states that the real state machine has reached."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.spec import OnFailure
from bluegreen.dashboard.overview import Overview
from bluegreen.dashboard.rows import RolloutRow, row_of_view, unreadable_row
from bluegreen.dashboard.source import RolloutListing
from bluegreen.reports.gates import gate_sections
from bluegreen.views.rollout import view_of
from tests.cli.dashboard.support import text_of
from tests.core.decide.test_restrictions import Release
from tests.reports.releases import content_of, measure, shop
from tests.support.analyses import analysis, metric
from tests.support.worlds import V2, Play, healthy


def row_of(play: Play, name: str = "shop") -> RolloutRow:
    return evolve(row_of_view(view_of(play.rollout, play.record, play.look(), play.now, 1), play.record), name=name)


def shown(play: Play) -> tuple[str, str, list[str]]:
    row = row_of(play)
    return row.group, row.status, [button.id for button in row.buttons]


def restricted(kind: str, **fields: object) -> Release:
    play = Release(**fields)
    play.restrict(kind)
    return play.release("v2")


def test_a_manual_pause_needs_action_until_its_promotion_is_saved() -> None:
    play = Release(auto_promotion_enabled=False).release("v2")
    assert shown(play) == ("Needs action", "Ready to promote", ["promote", "abort"])
    play.command(commands.promote, V2)
    assert shown(play) == ("In progress", "Promotion saved", ["abort"])
    play.go(10)
    assert shown(play) == ("Healthy", "Healthy", ["rollback"])
    play.go(600)
    assert shown(play) == ("Healthy", "Healthy", [])


def test_an_approval_needs_action_but_a_closed_window_does_not() -> None:
    buttons = ["approve:approval/business", "reject:approval/business", "abort"]
    assert shown(restricted("approval")) == ("Needs action", "Needs approval", buttons)
    assert shown(restricted("window")) == ("In progress", "Window closed", ["override:window", "abort"])


def test_the_window_of_a_calendar_is_listed_before_the_gates_that_follow_the_promotion() -> None:
    play = restricted("window", post_promotion_analysis=analysis(metric()))
    assert [gate.name for gate in gate_sections(content_of(play), play.record)] == ["window", "postPromotionAnalysis"]


def test_promote_full_is_not_shown_as_skipping_an_approval() -> None:
    play = restricted("approval", auto_promotion_enabled=False)
    play.command(commands.promote_full, V2)
    play.go(5)
    assert shown(play)[:2] == ("Needs action", "Needs approval")
    assert gate_sections(content_of(play), play.record)[-1].grade == "Pending"


def test_an_inconclusive_analysis_can_be_approved_or_repeated() -> None:
    play = Release(pre_promotion_analysis=analysis(metric(count=1, failure_condition="result[0] < 0.5"))).release("v2")
    assert shown(play) == ("In progress", "Checking", ["skip:prePromotionAnalysis", "abort"])
    measure(play, success_rate=[[0.7]])
    assert shown(play) == ("Needs action", "Inconclusive", ["approve:prePromotionAnalysis", "measure", "abort"])


def test_a_failed_release_can_be_retried_and_a_frozen_one_can_only_be_aborted() -> None:
    assert shown(shop(good=False)) == ("Degraded", "Degraded", ["retry"])
    play = Release(post_promotion_analysis=analysis(metric(count=1)), on_failure=OnFailure.FREEZE).release("v2")
    measure(play, success_rate=[[0.1]])
    assert shown(play) == ("Degraded", "Degraded", ["abort"])


def test_the_most_urgent_rollouts_come_first_and_the_filter_needs_no_script() -> None:
    rows = (
        row_of(healthy(), "a-healthy"),
        row_of(restricted("window"), "b-waiting"),
        unreadable_row("default", "c-broken", ValueError("hunter2")),
        row_of(shop(good=False), "d-failed"),
        row_of(restricted("approval"), "e-<!---->"),
    )
    listing = RolloutListing("here", rows)
    text = text_of(Overview("/key/").page(listing, ""))
    assert sorted(rows, key=lambda row: text.index(row.name)) == list(reversed(rows))
    assert "hunter2" not in text, "the text of an unexpected error may contain a secret"
    text = text_of(Overview("/key/").page(listing, "DEFAULT/ window"))
    assert [row.name for row in rows if row.name in text] == ["b-waiting"]

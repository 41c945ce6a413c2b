"""The group, the status and the buttons of a rollout, in states that the real state machine has reached."""

from __future__ import annotations

from datetime import timedelta

from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec import Dependency, OnFailure, OnNoData, Window, WindowKind
from bluegreen.core.spec.windows import Calendar
from bluegreen.dashboard.overview import Overview
from bluegreen.dashboard.rollout_page import RolloutPage
from bluegreen.dashboard.rows import RolloutRow, row_of_view, unreadable_row
from bluegreen.dashboard.source import RolloutListing
from bluegreen.reports.gates import gate_sections
from bluegreen.views.rollout import CONTROLLER, RolloutView, view_of
from tests.cli.dashboard.support import text_of
from tests.core.decide.test_restrictions import Release
from tests.core.decide.test_retirement_hooks import finish, started
from tests.reports.releases import content_of, measure, shop
from tests.support.analyses import after, analysis, metric
from tests.support.worlds import V1, V2, Play, healthy


def view_in(play: Play) -> RolloutView:
    return view_of(play.rollout, play.record, play.look(), play.now, 1)


def row_of(play: Play, name: str = "shop") -> RolloutRow:
    return evolve(row_of_view(view_in(play), play.record), name=name)


def card_of(play: Play, **changes: object) -> str:
    view = evolve(view_in(play), **changes)
    return RolloutPage(None, "default", "shop", "/key/", "")._summary(row_of(play), view).html


def summary_of(play: Play) -> str:
    return text_of(f"<main>{card_of(play)}</main>")


def frozen_for_two_hours() -> Release:
    play = Release()
    play.calendars = (Calendar("sale", (Window(WindowKind.DENY, start=play.now, end=play.now + timedelta(hours=2)),)),)
    return play.release("v2")


def shown(play: Play) -> tuple[str, str, list[str]]:
    row = row_of(play)
    return row.group, row.status, [button.id for button in row.buttons]


def restricted(kind: str, **fields: object) -> Release:
    play = Release(**fields)
    play.restrict(kind)
    return play.release("v2")


def test_a_manual_pause_needs_action_until_its_promotion_is_saved() -> None:
    play = Release(auto_promotion_enabled=False).release("v2")
    assert shown(play) == ("Needs action", "Ready to promote", ["abort", "promote"])
    play.command(commands.promote, V2)
    assert shown(play) == ("In progress", "Promotion saved", ["abort"])
    play.go(10)
    assert shown(play) == ("Healthy", "Healthy", ["rollback"])
    play.go(600)
    assert shown(play) == ("Healthy", "Healthy", [])


def test_an_approval_needs_action_and_so_does_a_freeze_without_an_end() -> None:
    buttons = ["abort", "approve:approval/business", "reject:approval/business"]
    assert shown(restricted("approval")) == ("Needs action", "Needs approval", buttons)
    assert shown(restricted("window")) == ("Needs action", "Window closed", ["abort", "override:window"])
    play = frozen_for_two_hours()
    assert shown(play) == ("In progress", "Window closed", ["abort", "override:window"])
    play.command(commands.approve, V2, gate="window")
    assert shown(play) == ("In progress", "Override saved", ["abort"])


def test_only_a_wait_with_a_known_end_shows_one() -> None:
    assert "This wait ends" in summary_of(frozen_for_two_hours())
    play = Release(auto_promotion_seconds=900).release("v2")
    assert "This wait ends" in summary_of(play)
    assert "This wait ends" not in card_of(play, at=play.now + timedelta(hours=1)), "no supervisor has ended it"
    play = Release(pre_promotion_analysis=analysis(metric(count=200, interval_seconds=600))).release("v2")
    measure(play, success_rate=[[1.0]])
    assert view_in(play).until is not None
    assert "This wait ends" not in summary_of(play)


def test_the_buttons_precede_the_text_that_changes_during_a_release() -> None:
    play = frozen_for_two_hours()
    text = summary_of(play)
    assert text.index("Confirm: abort") < text.index("Promotion is denied")
    assert f"live traffic stays on or returns to revision 1 ({V1}), v1." in text
    assert "Reason Confirm: override window" in text
    assert card_of(play).count(" required") == 1, "only the override needs a reason"
    assert f'data-release="{V2}/2"' in card_of(play).partition(">")[0]


def test_a_rollback_names_its_target_and_is_not_offered_after_a_return() -> None:
    play = Release().release("v2")
    assert f"Live traffic returns to revision 1 ({V1}), v1. Reason" in summary_of(play)
    assert "Roll back from " in summary_of(play)
    play.release("v1")
    assert (play.memory.stable, shown(play)) == (V1, ("Healthy", "Healthy", []))


def test_a_return_that_waits_has_no_abort_button() -> None:
    play = Release().release("v2")
    play.go(600)
    play.apply(auto_promotion_enabled=False)
    play.go(25 * 3600)  # an earlier revert would take the fast track
    assert shown(play.release("v1")) == ("Needs action", "Ready to promote", ["promote"])
    assert shown(play.release("v3")) == ("Needs action", "Ready to promote", ["abort", "promote"])


def test_the_stable_revision_is_shown_while_its_router_cannot_be_observed() -> None:
    play = Release(auto_promotion_enabled=False).release("v2")
    play.alter = lambda seen: evolve(seen, layers=(evolve(seen.layers[0], seen=Unobserved("edge", "forbidden")),))
    assert "Stable, traffic unknown · revision 1 v1" in summary_of(play)
    assert "New, traffic unknown · revision 2 v2" in summary_of(play)


def test_the_window_of_a_calendar_is_listed_before_the_gates_that_follow_the_promotion() -> None:
    play = restricted("window", post_promotion_analysis=analysis(metric()))
    assert [gate.name for gate in gate_sections(content_of(play), play.record)] == ["window", "postPromotionAnalysis"]


def test_promote_full_is_not_shown_as_skipping_an_approval() -> None:
    play = restricted("approval", auto_promotion_enabled=False)
    play.command(commands.promote_full, V2)
    play.go(5)
    assert shown(play)[:2] == ("Needs action", "Needs approval")
    assert gate_sections(content_of(play), play.record)[-1].grade == "Pending"


def test_a_failed_retirement_hook_needs_action_and_can_be_retried() -> None:
    play = started()
    finish(play, "lock timeout")
    assert shown(play) == ("Needs action", "Hook failed", ["retry"])


def test_a_wait_for_a_dependency_needs_action_without_a_supervisor_and_skipping_it_names_the_risk() -> None:
    play = healthy()
    play.apply("v2", after=(Dependency("api"),))
    play.go(30)
    assert shown(play) == ("In progress", "Awaits dependency", ["abort", "skip:after/api"])
    row = row_of_view(evolve(view_in(play), driver=None), play.record)
    assert (row.group, row.buttons[1].needs_reason) == ("Needs action", True)
    assert "version of api that is too old" in row.buttons[1].warning


def test_only_a_controller_takes_commands_while_a_declared_release_has_not_started() -> None:
    def enabled(driver: int | str = 1) -> dict[str, bool]:
        row = row_of_view(evolve(view_in(play), driver=driver), play.record)
        return {button.id: not button.refusal for button in row.buttons}

    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(30)
    assert enabled() == {"promote": True, "abort": True}
    play.apply("v3")
    assert enabled() == {"promote": False, "abort": False}
    assert enabled(CONTROLLER) == {"promote": True, "abort": True}


def test_an_inconclusive_analysis_can_be_approved_or_repeated() -> None:
    play = Release(pre_promotion_analysis=analysis(metric(count=1, failure_condition="result[0] < 0.5"))).release("v2")
    assert shown(play) == ("In progress", "Checking", ["abort", "skip:prePromotionAnalysis"])
    measure(play, success_rate=[[0.7]])
    assert shown(play) == ("Needs action", "Inconclusive", ["abort", "approve:prePromotionAnalysis", "measure"])


def test_a_failed_release_can_be_retried_and_a_frozen_one_can_only_be_aborted() -> None:
    assert shown(shop(good=False)) == ("Degraded", "Degraded", ["retry"])
    play = Release(post_promotion_analysis=analysis(metric(count=1)), on_failure=OnFailure.FREEZE).release("v2")
    measure(play, success_rate=[[0.1]])
    assert shown(play) == ("Degraded", "Degraded", ["abort"])


def test_the_most_urgent_rollouts_come_first_and_the_filter_needs_no_script() -> None:
    rows = (
        row_of(healthy(), "a-healthy"),
        row_of(frozen_for_two_hours(), "b-waiting"),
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


def test_only_the_retry_of_an_attempt_that_was_given_up_needs_a_confirmation() -> None:
    play = healthy()
    play.world.ready_after_s = NEVER
    play.apply("v2")
    play.go(700)
    assert [(button.id, bool(button.question)) for button in row_of(play).buttons] == [
        ("abort", True),
        ("retry", False),
    ]
    play.command(commands.abort)
    for given_up in (play, shop(good=False)):
        assert [(button.id, bool(button.question)) for button in row_of(given_up).buttons] == [("retry", True)]


def test_a_live_revision_without_data_shows_when_it_is_rolled_back() -> None:
    play = after(metric(count=1, on_no_data=OnNoData.INCONCLUSIVE))
    play.finish(next(iter(play.running)), [])
    play.go(1)
    assert shown(play)[:2] == ("Needs action", "Inconclusive")
    assert f"{play.record.phase.until:%H:%M:%S}" in summary_of(play)

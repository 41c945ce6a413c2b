"""What a report says about a rollback, and about gates that a waiver does not cover."""

from __future__ import annotations

import junitparser
import pytest

from bluegreen import reports
from bluegreen.core import commands
from bluegreen.core.spec import OnFailure
from bluegreen.reports.outline import outline_of
from bluegreen.views.live_period import live_period
from tests.core.decide.test_restrictions import BUSINESS, Release
from tests.reports.releases import MIGRATE, content_of
from tests.support.analyses import after, analysis, answer, before
from tests.support.worlds import V1, V2, Play, healthy


def facts(play: Play) -> dict[str, str]:
    return dict(outline_of(content_of(play)).facts)


def seconds_live(play: Play, action) -> int:
    """Run `action` now, and return the number of seconds until the router leaves V2."""
    action()
    seconds = 0
    play.go()
    while V2 in play.live().values():
        play.go(1)
        seconds += 1
    return seconds


def promoted(**fields) -> Play:
    """Return a rollout whose router has just switched to V2."""
    play = healthy(scale_down_delay_seconds=600)
    play.apply("v2", **fields)
    play.go()
    while V2 not in play.live().values():
        play.go(1)
    return play


@pytest.mark.parametrize("fields", [{}, {"post_promotion_analysis": analysis()}], ids=["completed", "in its analysis"])
def test_an_aborted_release_is_rolled_back_and_was_live_from_its_switch_to_its_rollback(fields) -> None:
    play = promoted(**fields)
    play.go(90)
    live_s = 90 + seconds_live(play, lambda: play.command(commands.abort))
    play.go(3600)
    content = content_of(play)
    assert (content.result, facts(play)["Result"]) == ("refused", "rolled back")
    assert live_period(content).seconds == pytest.approx(live_s, abs=1)
    for name in reports.FORMATS:
        text = reports.render(content, name)
        assert "refused" not in text
        assert "1m 3" in text
    (suite,) = junitparser.JUnitXml.fromstring(reports.render(content, "junit").encode())
    assert {"result", "live_for"} <= {item.name for item in suite.properties()}


def test_the_time_includes_the_wait_for_the_replicas_of_the_stable_revision() -> None:
    play = promoted()
    play.go(200)
    play.world.fail(V1, for_s=40)
    waited_s = seconds_live(play, lambda: play.command(commands.abort))
    play.go(100)
    assert waited_s >= 40
    assert live_period(content_of(play)).seconds == pytest.approx(200 + waited_s, abs=1)


@pytest.mark.parametrize("fields", [{}, {"post_promotion_analysis": analysis()}], ids=["completed", "in its analysis"])
def test_the_report_of_an_undo_says_how_long_the_undone_revision_was_live(fields) -> None:
    play = promoted(**fields)
    play.go(90)
    live_s = 90 + seconds_live(play, lambda: play.apply("v1"))
    play.go(100)
    period = live_period(content_of(play))
    assert (period.revision, period.seconds) == (V2, pytest.approx(live_s, abs=1))
    assert (content_of(play).revision, facts(play)["Result"]) == (V1, "released")


def test_the_time_of_an_undone_revision_is_known_after_its_scale_down() -> None:
    play = promoted()
    play.go(90)
    play.apply("v1")
    play.go(10_000)
    period = live_period(content_of(play))
    assert (play.memory.previous, period.revision, period.seconds) == (None, V2, pytest.approx(90, abs=6))


@pytest.mark.parametrize(("is_aborted", "live_s"), [(False, 90), (True, 60)])
def test_the_undo_of_a_frozen_release_says_how_long_it_was_live(is_aborted, live_s) -> None:
    play = after(on_failure=OnFailure.FREEZE)
    answer(play, 0)
    before_s = live_period(content_of(play)).seconds
    play.go(60)
    if is_aborted:
        play.command(commands.abort)
    play.go(30)
    play.apply("v1")
    play.go(10)
    period = live_period(content_of(play))
    assert (period.revision, period.seconds - before_s) == (V2, pytest.approx(live_s, abs=1))


def test_a_frozen_revision_is_still_live() -> None:
    play = after(on_failure=OnFailure.FREEZE)
    answer(play, 0)
    first = live_period(content_of(play))
    play.go(60)
    later = live_period(content_of(play))
    assert (later.is_over, later.seconds - first.seconds, facts(play)["Result"]) == (False, 60, "waiting")


def test_a_revision_that_was_never_promoted_is_not_rolled_back() -> None:
    play = before()
    answer(play, 0)
    assert (facts(play)["Result"], live_period(content_of(play))) == ("failed", None)


def test_an_ordinary_release_has_no_rollback() -> None:
    play = promoted()
    play.go(60)
    assert (facts(play)["Result"], live_period(content_of(play))) == ("released", None)


def test_a_first_deployment_that_waited_for_an_approval_has_no_waived_gate() -> None:
    play = Release(first=True, approvals=BUSINESS).release("v1")
    assert "Gates waived" not in facts(play)
    play.vote("ann")
    play.go(60)
    assert content_of(play).ok
    for name in reports.FORMATS:
        assert "waived" not in reports.render(content_of(play), name).lower()


def test_a_first_deployment_lists_only_the_gates_that_it_skipped() -> None:
    play = Play(hooks=(MIGRATE,), pre_promotion_analysis=analysis())
    play.step(act=False)
    assert [gate.name for gate in outline_of(content_of(play)).gates if gate.is_waived] == ["prePromotionAnalysis"]

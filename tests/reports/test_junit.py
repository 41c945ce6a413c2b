"""The JUnit report of real releases, as a JUnit parser reads it."""

from __future__ import annotations

from collections.abc import Callable

import junitparser
import pytest
from attrs import evolve

from bluegreen import reports
from bluegreen.client.job import check
from bluegreen.core import commands
from bluegreen.core.check_gate import CheckGate
from bluegreen.core.spec import Dependency, OnHookFailure
from bluegreen.views.report_content import ReportContent
from tests.reports.releases import HOSTILE, MIGRATE, NOISE, content_of, hostile, measure, shop
from tests.support.analyses import after, analysis, answer, before, metric
from tests.support.worlds import V2, V3, Play, healthy, released

RATE = "shop.prePromotionAnalysis.success-rate"


def cases(content: ReportContent) -> dict[str, junitparser.TestCase]:
    """Parse the report, check its totals, and return its test cases by full name."""
    (suite,) = junitparser.JUnitXml.fromstring(reports.render(content, "junit").encode())
    written = (suite.tests, suite.failures, suite.errors, suite.skipped)
    suite.update_statistics()
    assert written == (suite.tests, suite.failures, suite.errors, suite.skipped)
    assert content.ok == (suite.failures + suite.errors == 0), "the suite is green if and only if the release is ok"
    return {f"{case.classname}.{case.name}": case for case in suite}


def verdicts(content: ReportContent) -> dict[str, str]:
    return {name: type(case.result[0]).__name__ if case.result else "Passed" for name, case in cases(content).items()}


def test_a_good_release_has_a_passed_case_for_each_hook_and_metric() -> None:
    found = cases(content_of(shop(good=True)))
    assert [(name, case.time) for name, case in found.items() if case.is_passed][1:4] == [
        ("shop.beforePreview/migrate", 4),
        (RATE, 71),
        ("shop.prePromotionAnalysis.latency", 71),
    ]
    assert found["shop.postPromotionAnalysis.error-rate"].is_passed


def test_a_failed_metric_is_a_failure_with_its_measurements_and_later_gates_are_skipped() -> None:
    content = content_of(shop(good=False))
    assert verdicts(content) == {
        "shop.release": "Failure",
        "shop.beforePreview/migrate": "Passed",
        RATE: "Failure",
        "shop.prePromotionAnalysis.latency": "Passed",
        "shop.postPromotionAnalysis.error-rate": "Skipped",
    }
    (failure,) = cases(content)[RATE].result
    assert failure.message == "expected `result[0] >= 0.99`, got 0.962 (3 failures, limit 2)"
    assert "[0.981]  Failed" in failure.text


def aborted() -> Play:
    play = before()
    play.command(commands.abort)
    play.go(5)
    return play


def paused() -> Play:
    play = healthy()
    play.apply("v2", auto_promotion_enabled=False)
    play.go(5)
    return play


def only_declared() -> Play:
    play = before()
    answer(play, 1, 1, 1)
    assert content_of(play).ok
    play.apply("v3")
    return play


def rolling_back() -> Play:
    play = after()
    play.command(commands.abort)
    return play


def overloaded() -> Play:
    play = released()
    play.apply(replicas=5)
    return play


@pytest.mark.parametrize(
    ("scenario", "result", "reason"),
    [
        (aborted, "refused", "aborted"),
        (paused, "waiting", "paused"),
        (before, "late", "unfinished"),
        (after, "late", "unfinished"),
        (Play, "late", "unfinished"),
        (only_declared, "late", "unfinished"),
        (rolling_back, "late", "rollback_incomplete"),
        (overloaded, "late", "unavailable"),
    ],
)
def test_a_release_that_did_not_succeed_fails_although_no_gate_did(
    scenario: Callable[[], Play], result: str, reason: str
) -> None:
    content = content_of(scenario())
    assert (content.ok, content.result, content.reason) == (False, result, reason)
    found = verdicts(content)
    assert found.pop("shop.release") == "Failure"
    assert set(found.values()) <= {"Skipped"}


def test_the_report_says_if_a_failed_revision_still_has_traffic() -> None:
    (failure,) = cases(content_of(rolling_back()))["shop.release"].result
    assert f"Live traffic is on revision 2 ({V2}), v2. The new revision has live traffic although" in failure.text


def test_a_router_that_left_the_released_revision_is_not_a_success() -> None:
    play = released()
    status = content_of(play).status
    assert content_of(play).ok
    play.world.layers["edge"].active = status.previous
    assert not content_of(play).ok


def test_an_error_before_any_observation_is_an_error() -> None:
    content = evolve(content_of(before()), revision=None, status=None, record=None, result="error", why="no cluster")
    assert verdicts(content) == {"shop.release": "Error", RATE: "Skipped"}
    for name in reports.FORMATS:
        assert "Live traffic is unknown" in reports.render(evolve(content, rollout=None), name)


def test_the_gates_of_another_revision_are_not_reported_as_passed() -> None:
    content = evolve(content_of(shop(good=True)), revision=V3, ok=False, result="late", reason="superseded")
    assert "Passed" not in verdicts(content).values()


def test_waived_gates_are_skipped_with_the_reason() -> None:
    content = content_of(healthy(pre_promotion_analysis=analysis()))
    assert (content.ok, content.reason) == (True, "gates_waived")
    assert cases(content)[RATE].result[0].message == "waived: first deployment"


def test_a_full_promotion_does_not_report_a_dependency_as_waived() -> None:
    play = healthy(pre_promotion_analysis=analysis())
    play.apply("v2", after=(Dependency("api"),))
    play.step()
    play.command(commands.promote_full)
    play.command(commands.abort)
    reasons = {name: case.result[0].message for name, case in cases(content_of(play)).items() if case.result}
    assert [name for name, reason in reasons.items() if reason.startswith("waived")] == [RATE]
    assert any("api" in name for name in reasons)


def test_a_failure_that_did_not_block_the_release_is_skipped_and_not_passed() -> None:
    play = before(metric(), metric("trial", dry_run=True))
    measure(play, success_rate=[[1]] * 3, trial=[[0]])
    assert "Failed in a dry run" in cases(content_of(play))["shop.prePromotionAnalysis.trial"].result[0].message

    play = healthy()
    play.apply("v2", hooks=(evolve(MIGRATE, on_failure=OnHookFailure.CONTINUE),))
    play.go(1)
    play.finish(next(iter(play.running)), error="exit code 1")
    play.outcomes[0] = evolve(play.outcomes[0], retry=False)
    play.go(10)
    assert verdicts(content_of(play)) == {"shop.release": "Passed", "shop.beforePreview/migrate": "Skipped"}


def test_an_inconclusive_metric_fails_until_an_operator_approves_it() -> None:
    play = before(metric(failure_condition="result[0] < 0.5"))
    answer(play, 0.7)
    assert verdicts(content_of(play))[RATE] == "Failure"
    play.record = commands.approve(play.memory, V2, "ann", play.now, gate="prePromotionAnalysis")
    play.go(10)
    assert "Inconclusive, but approved by ann" in cases(content_of(play))[RATE].result[0].message


def test_a_metric_that_was_stopped_by_another_is_not_blamed() -> None:
    play = before(metric(consecutive_error_limit=0), metric("slow"))
    measure(play, success_rate=[OSError("connection refused")])
    found = verdicts(content_of(play))
    assert (found[RATE], found["shop.prePromotionAnalysis.slow"]) == ("Error", "Skipped")


@pytest.mark.parametrize(("why", "verdict"), [("the preview check failed", "Failure"), ("wrong build", "Skipped")])
def test_the_check_of_a_job_has_the_same_name_in_every_release(why: str, verdict: str) -> None:
    play = healthy()
    play.apply("v2", gates=(CheckGate(V2),))
    play.go(5)
    play.command(check._failed if verdict == "Failure" else commands.abort, why=why)
    play.go(5)
    assert verdicts(content_of(play)) == {"shop.release": "Failure", "shop.previewCheck": verdict}
    play.apply("v3")
    play.go(60)
    assert verdicts(content_of(play)) == {"shop.release": "Passed"}, "the hold was for another revision"


def test_markup_stays_text_and_characters_that_xml_forbids_are_replaced() -> None:
    (failure,) = cases(evolve(content_of(hostile()), why=NOISE + HOSTILE))["shop.release"].result
    assert "red " + "\ufffd" * 5 + HOSTILE in failure.text

"""Release windows in `verify` and in simulations."""

from datetime import UTC, datetime, timedelta

import pytest
from attrs import evolve

from bluegreen.core.record import Healthy, Paused
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, Window, WindowKind
from bluegreen.testing import invariants
from bluegreen.testing.simulator import SimulatedWorld, simulate
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.questions.windows import check_windows
from bluegreen.testing.verification.report import Evidence
from bluegreen.testing.verification.verify import verify

MONDAYS = Window(WindowKind.ALLOW, "0 9 * * mon", 3600)
SATURDAY = datetime(2030, 1, 5, 9, tzinfo=UTC)


def rollout_with(*windows: Window) -> Rollout:
    template = {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
    return Rollout("shop", BlueGreen("shop"), template, policy=RolloutPolicy(windows=windows))


def test_a_simulated_release_waits_over_the_weekend_and_then_completes() -> None:
    rollout = rollout_with(MONDAYS)
    trace = simulate(rollout, evolve(SimulatedWorld.of(rollout), begins_at=SATURDAY))
    assert any(isinstance(phase, Paused) and phase.gate == "window" for _, phase in trace.phases)
    assert isinstance(trace.phase, Healthy)
    assert timedelta(hours=47.9) < trace.promotions[-1].at < timedelta(hours=48.1)
    assert not list(invariants.violations(trace))
    assert "time (UTC)" in str(trace)


@pytest.mark.parametrize(("after_s", "phase"), [(86_400, Healthy), (86_401, Paused)])
def test_a_simulation_waits_a_day_for_its_operator(after_s, phase) -> None:
    rollout = evolve(rollout_with(), strategy=BlueGreen("shop", auto_promotion_enabled=False))
    assert isinstance(simulate(rollout, SimulatedWorld.of(rollout, promotes_after_s=after_s)).phase, phase)


def test_a_release_waits_for_its_window_after_a_late_promotion() -> None:
    rollout = evolve(rollout_with(MONDAYS), strategy=BlueGreen("shop", auto_promotion_enabled=False))
    trace = simulate(rollout, evolve(SimulatedWorld.of(rollout), begins_at=SATURDAY, promotes_after_s=7200))
    assert isinstance(trace.phase, Healthy), trace
    assert timedelta(hours=47.9) < trace.promotions[-1].at < timedelta(hours=48.1)


@pytest.mark.parametrize(
    ("windows", "fault"),
    [
        ((MONDAYS,), ""),
        ((MONDAYS, Window(WindowKind.DENY, "0 0 * * mon", 86400)), "window-never-opens"),
        ((Window(WindowKind.ALLOW, end=SATURDAY),), "window-never-opens"),
        ((Window(WindowKind.ALLOW, end=SATURDAY + timedelta(days=1)),), "window-closes-for-good"),
    ],
)
def test_verify_finds_a_window_that_never_opens(windows: tuple[Window, ...], fault: str) -> None:
    evidence = Evidence(rollout_with(*windows), Assumptions.of("begins=2030-01-05T09:00"), {})
    assert [answer.fault for answer in check_windows(evidence)] == [fault]


def test_verify_does_not_say_never_when_its_search_runs_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.testing.verification.questions.windows.SEARCH_STEPS", 10)
    december = rollout_with(Window(WindowKind.DENY, "* * * 12 *", 60))
    (answer,) = check_windows(Evidence(december, Assumptions.of("begins=2030-12-01T00:00"), {}))
    assert answer.fault == "window-opening-unknown"
    assert "stays closed at least until Sun 2030-12-01 00:10 UTC" in repr(answer)


@pytest.mark.nightly
def test_a_closed_window_causes_no_finding_but_its_own() -> None:
    without = {answer.fault for answer in verify(rollout_with()).answers}
    closed = {answer.fault for answer in verify(rollout_with(Window(WindowKind.DENY))).answers}
    assert closed == {*without, "window-never-opens"} - {"no-gate"}


@pytest.mark.parametrize(
    ("windows", "promoted_after"),
    [
        ((MONDAYS, Window(WindowKind.DENY, end=SATURDAY + timedelta(days=4))), timedelta(days=9)),
        ((MONDAYS, Window(WindowKind.DENY, "0 9 * * sun", 86400 + 1800)), timedelta(days=2, minutes=30)),
        ((MONDAYS, Window(WindowKind.DENY, start=SATURDAY + timedelta(hours=1))), None),
    ],
)
def test_the_engine_wakes_when_another_window_becomes_the_reason(
    windows: tuple[Window, ...], promoted_after: timedelta | None
) -> None:
    rollout = rollout_with(*windows)
    trace = simulate(rollout, evolve(SimulatedWorld.of(rollout), begins_at=SATURDAY))
    assert not list(invariants.violations(trace))
    if promoted_after is None:
        assert isinstance(trace.phase, Paused)
    else:
        assert abs(trace.promotions[-1].at - promoted_after) < timedelta(minutes=6)

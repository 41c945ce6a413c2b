"""What nobody has said is a guess, and no guess makes a fault: it is told, with the value that would be one."""

import pytest
from attrs import evolve

from bluegreen.core.spec import Rollout
from bluegreen.testing.verification import Answer, Assumptions, Verdict
from bluegreen.testing.verification.questions.progress import check_stuck
from bluegreen.testing.verification.questions.traffic import check_retention
from tests.testing.verification.support import rollout_of
from tests.testing.verification.test_answers import asked

SOUND = rollout_of("sound")


def test_what_is_said_is_no_guess_although_it_is_the_default() -> None:
    assumed = Assumptions.of("ready=30s", "away=5m")
    assert [name for name in ("ready", "away", "detect") if assumed.guessed(name)] == ["detect"]
    assert not Assumptions(ready_s=20).guessed("ready")
    assert Assumptions.of("ready=30s") == Assumptions()


def test_a_guess_gives_way_to_what_the_rollout_allows_and_what_was_said_does_not() -> None:
    limits = {"ready": 20.0, "converge": 120.0}
    assert Assumptions().within(limits) == Assumptions(ready_s=10.0)
    assert Assumptions().within(limits).guessed("ready")
    assert Assumptions().within(limits).within(limits) == Assumptions(ready_s=10.0)
    assert Assumptions.of("ready=30s").within(limits).ready_s == 30
    assert Assumptions.of("ready=25s").within(limits).ready_s == 25


def brief(**fields: object) -> Rollout:
    """The sound policy, with less time for something."""
    if "timeout_seconds" in fields:
        before = SOUND.strategy.pre_promotion_analysis
        assert before is not None
        metrics = tuple(evolve(one, timeout_seconds=fields["timeout_seconds"]) for one in before.metrics)
        return evolve(SOUND, strategy=evolve(SOUND.strategy, pre_promotion_analysis=evolve(before, metrics=metrics)))
    if "layer_deadline_seconds" in fields:
        return evolve(SOUND, policy=evolve(SOUND.policy, settle_seconds=0, layer_deadline_seconds=1))
    return evolve(SOUND, progress_deadline_seconds=fields["progress_deadline_seconds"])


def stuck(rollout: Rollout, *assume: str) -> list[Answer]:
    """What is wrong, and what may be."""
    found = check_stuck(asked(Assumptions.of(*assume), "good", "never-ready", rollout=rollout))
    return [one for one in found if one.verdict is not Verdict.OK]


@pytest.mark.parametrize(
    ("rollout", "guess", "fault"),
    [
        (brief(progress_deadline_seconds=20), "10s is assumed", "ready=20s"),
        (brief(layer_deadline_seconds=1), "0.5s is assumed", "converge=1s"),
        (brief(timeout_seconds=1), "0.5s is assumed", "measure=1s"),
    ],
    ids=["ready", "converge", "measure"],
)
@pytest.mark.search
@pytest.mark.property
def test_a_deadline_shorter_than_a_guess_is_told_with_what_would_be_a_fault(
    rollout: Rollout, guess: str, fault: str
) -> None:
    (told,) = stuck(rollout)
    assert (told.verdict, told.fault) == (Verdict.WARNING, "too-slow")
    assert guess in told.says
    assert f"{fault} would be reported as a fault" in told.remedy


@pytest.mark.search
@pytest.mark.property
def test_what_somebody_said_makes_the_fault() -> None:
    (fault,) = stuck(brief(progress_deadline_seconds=20), "ready=20s")
    assert (fault.verdict, fault.fault) == (Verdict.FAULT, "too-slow")


@pytest.mark.search
@pytest.mark.property
def test_how_long_anybody_waits_is_a_guess_too() -> None:
    long = brief(progress_deadline_seconds=7200)
    assert [(one.verdict, one.fault) for one in stuck(long)] == [(Verdict.WARNING, "no-progress-deadline")]
    assert [one.verdict for one in stuck(long, "patience=1h")] == [Verdict.FAULT]
    assert [one.verdict for one in stuck(brief(progress_deadline_seconds=2**31 - 1))] == [Verdict.FAULT]


@pytest.mark.search
@pytest.mark.property
@pytest.mark.parametrize(("delay", "assume"), [(20, ""), (20, "detect=30s"), (0, "")])
def test_an_early_scale_down_is_only_a_warning_because_undo_starts_the_revision_again(delay: int, assume: str) -> None:
    strategy = evolve(SOUND.strategy, post_promotion_analysis=None, scale_down_delay_seconds=delay)
    rollout = evolve(SOUND, strategy=strategy)
    told = next(iter(check_retention(asked(Assumptions.of(assume), "good", "bad-after-30s", rollout=rollout))))
    assert (told.fault, told.verdict) == ("retained-too-briefly", Verdict.WARNING)

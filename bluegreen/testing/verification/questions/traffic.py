"""Questions about live traffic: how long a bad build can keep it, how long the way back takes, how layers differ."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.testing.simulator import Ask
from bluegreen.testing.verification.phrases import FOR_EVER, span, with_verb
from bluegreen.testing.verification.report import Answer, AnswerBuilder, Evidence, ScenarioResult, tried_text, worst_of

BAD_BUILD = AnswerBuilder("How long can a bad build keep live traffic?")
ROLLBACK = AnswerBuilder("How long does the way back take?")
RETAINED = AnswerBuilder("Is what the way back needs retained?")
LAYERS = AnswerBuilder("How long can layers differ?")


def how_long_a_bad_build_stays(evidence: Evidence) -> Iterator[Answer]:
    """The worst time for a build that shows itself as assumed; and how late is too late to be noticed."""
    assumed = f"bad-after-{span(evidence.assumptions.detect_s)}"
    plain = evidence.get(assumed)
    if plain is None or plain.outcome.live_at_s is None:
        yield BAD_BUILD.fine("It does not get live traffic: not even a good one does.", evidence.results["good"])
        return
    family = [plain, *evidence.starting_with(f"{assumed}-")]
    worst = worst_of(family, lambda one: one.outcome.lives_s) or plain
    if plain.outcome.keeps_traffic:
        yield _never_noticed(evidence, plain)
    elif worst.outcome.keeps_traffic:
        shows = _when_it_shows(evidence)
        says = f"A build that is bad from {shows} on keeps it when something else goes wrong at the same time."
        yield BAD_BUILD.warning("kept-by-a-fault", says, "see the scenario", worst, tried_text(family))
    else:
        says = f"{span(worst.outcome.live_s)} at worst, when it shows {_when_it_shows(evidence)}"
        if worst is not plain:
            says += f" and more goes wrong just then; {span(plain.outcome.live_s)} when nothing does"
        yield BAD_BUILD.fine(f"{says}.", worst, tried_text(family))
        yield from _noticed_too_late(evidence)
    yield from _longer_than_tolerated(evidence, worst, family)
    yield from _dying_builds(evidence)


def _longer_than_tolerated(evidence: Evidence, worst: ScenarioResult, family: list[ScenarioResult]) -> Iterator[Answer]:
    """Only where somebody has said how long is too long."""
    tolerated_s = evidence.assumptions.tolerate_s
    if tolerated_s is None or worst.outcome.lives_s <= tolerated_s:
        return
    stays = span(worst.outcome.lives_s).capitalize()
    says = f"{stays} at worst, when it shows {_when_it_shows(evidence)}; {span(tolerated_s)} is tolerated."
    remedy = "let postPromotionAnalysis decide sooner: a shorter interval, a lower failureLimit; or tolerate more"
    yield BAD_BUILD.fault("live-too-long", says, remedy, worst, tried_text(family))


def _when_it_shows(evidence: Evidence) -> str:
    return f"{span(evidence.assumptions.detect_s)} after it went live"


def _never_noticed(evidence: Evidence, plain: ScenarioResult) -> Answer:
    """Nothing notices. Whether that leaves a person a way back is another question."""
    if evidence.rollout.strategy.post_promotion_analysis is None:
        says = "For ever, until a person acts: there is no gate after the promotion, so nothing would notice."
        return BAD_BUILD.warning("nothing-would-notice", says, "declare a postPromotionAnalysis", plain)
    found = noticed(evidence)
    within = f"; it notices what shows within {span(found[-1][0])}" if found else ""
    says = (
        f"For ever, until a person acts: a build that shows {_when_it_shows(evidence)} is not noticed by "
        f"postPromotionAnalysis{within}."
    )
    return BAD_BUILD.warning("nothing-would-notice", says, "let it measure for longer: raise count or interval", plain)


def noticed(evidence: Evidence) -> list[tuple[float, ScenarioResult]]:
    """The builds that turned bad when live and were taken back, by how long after; those without other faults."""
    return [(after_s, one) for after_s, one in turned_bad(evidence) if not one.outcome.keeps_traffic]


def turned_bad(evidence: Evidence) -> list[tuple[float, ScenarioResult]]:
    """The builds that turned bad so long after they went live, without other faults, the earliest first."""
    found = [
        (one.scenario.build.live_metrics.pieces[0].from_s, one)
        for one in evidence.starting_with("bad-after-")
        if not one.scenario.happenings and one.scenario.build.live_metrics is not None
    ]
    return sorted(found, key=lambda pair: pair[0])


def _noticed_too_late(evidence: Evidence) -> Iterator[Answer]:
    """From when on nothing would notice any more."""
    late = [(after_s, one) for after_s, one in turned_bad(evidence) if one.outcome.keeps_traffic]
    known = [after_s for after_s, _ in noticed(evidence)]
    if not late:
        return
    before = max((after_s for after_s in known if after_s < late[0][0]), default=0.0)
    first_s, shown = late[0]
    says = (
        f"One that shows itself later keeps it until a person acts: {span(before)} after it went live was noticed, "
        f"{span(first_s)} was not. Once the gates have answered, nothing measures any more."
    )
    tried = tried_text([one for _, one in turned_bad(evidence)])
    remedy = "let postPromotionAnalysis measure for longer, and keep an alert of your own for what comes after"
    yield BAD_BUILD.warning("later-is-not-noticed", says, remedy, shown, tried)


def _dying_builds(evidence: Evidence) -> Iterator[Answer]:
    """A build whose replicas all die is noticed without any metric, while the one before is retained."""
    deaths = evidence.starting_with("dies-")
    back = [one for one in deaths if not one.outcome.keeps_traffic]
    worst = worst_of(back, lambda one: one.outcome.dark_s)
    if worst is None:
        return
    stays = [one for one in deaths if one.outcome.keeps_traffic]
    dark = f"{span(worst.outcome.dark_s)} without an answer at worst" if worst.outcome.dark_s >= 1 else "at once"
    says = f"One whose replicas all die is taken back by itself: {dark}"
    if stays:
        says += ", while the one before is retained; after that there is nothing to go back to"
    yield BAD_BUILD.fine(f"{says}.", worst, tried_text(deaths))


def how_long_the_way_back_takes(evidence: Evidence) -> Iterator[Answer]:
    """From a person's word until no layer shows the new build: while the one before is retained, and afterwards."""
    aborts = [one for one in evidence.starting_with("abort-when-") if one.outcome.live_at_s is not None]
    worst = worst_of(aborts, rollback_s)
    if worst is not None and rollback_s(worst) == FOR_EVER:
        says = "An abort does not bring live traffic back."
        yield ROLLBACK.fault("no-way-back", says, "see the scenario", worst, tried_text(aborts))
    elif worst is not None:
        decided_s = rollback_s(worst)
        follows_s = evidence.assumptions.converge_s
        says = (
            f"{span(decided_s + follows_s)} at worst from a person's abort, while the build before is retained and "
            f"nothing else goes wrong: {span(decided_s)} to decide and write it, {span(follows_s)} for a layer to "
            f"follow."
        )
        yield _abort_with_faults(evidence, says, aborts, worst)
    yield from _after_retirement(evidence)


def _abort_with_faults(evidence: Evidence, says: str, aborts: list[ScenarioResult], plain: ScenarioResult) -> Answer:
    """The same with the worst of what else can go wrong just before the abort."""
    faulty = [one for one in evidence.starting_with("abort-despite-") if one.outcome.live_at_s is not None]
    worst = worst_of(faulty, rollback_s)
    if worst is None:
        return ROLLBACK.fine(says, plain, tried_text(aborts))
    tried = tried_text([*aborts, *faulty])
    if rollback_s(worst) == FOR_EVER:
        says += " When something else goes wrong just before, it does not bring live traffic back."
        return ROLLBACK.warning("kept-by-a-fault", says, "see the scenario", worst, tried)
    later = span(rollback_s(worst) + evidence.assumptions.converge_s)
    says += f" When something else goes wrong just before, {later} at worst."
    return ROLLBACK.fine(says, worst, tried)


def _after_retirement(evidence: Evidence) -> Iterator[Answer]:
    through = evidence.get("undo-through-the-gates")
    at_once = evidence.get("undo-at-once")
    if through is None or at_once is None:
        return
    if rollback_s(at_once) == FOR_EVER:
        says = (
            "Once the build before is retired, declaring it again does not bring it back, not even with promote --full."
        )
        yield ROLLBACK.fault("no-way-back", says, "see the scenario", at_once, tried_text([through, at_once]))
        return
    gates = (
        f"{span(rollback_s(through))} through the gates"
        if rollback_s(through) < FOR_EVER
        else "never through the gates"
    )
    says = (
        f"Once it is retired, as long as a deployment of its own: {span(rollback_s(at_once))} with undo and "
        f"promote --full, {gates}."
    )
    yield ROLLBACK.fine(says, at_once, tried_text([through, at_once]))


def rollback_s(one: ScenarioResult) -> float:
    """Seconds from the first thing that a person asked for until the new build had no live traffic any more."""
    asked_s = min(happening.at_s for happening in one.scenario.happenings if isinstance(happening, Ask))
    if one.outcome.keeps_traffic:
        return FOR_EVER
    return max((one.outcome.back_at_s or asked_s) - asked_s, 0.0)


def what_is_retained(evidence: Evidence) -> Iterator[Answer]:
    """Whether the build before is still there when somebody, or something, would want it back."""
    good = evidence.results["good"]
    if good.outcome.live_at_s is None:
        return
    retained_s = FOR_EVER if good.outcome.retired_at_s is None else good.outcome.retired_at_s - good.outcome.live_at_s
    yield _previous_build(evidence, retained_s)
    yield from _retention_settings(evidence)


def _previous_build(evidence: Evidence, retained_s: float) -> Answer:
    assumptions = evidence.assumptions
    strategy = evidence.rollout.strategy
    shows_s = assumptions.detect_s
    plain = evidence.get(f"bad-after-{span(shows_s)}")
    unnoticed = plain is not None and plain.outcome.keeps_traffic
    delay = f"scaleDownDelaySeconds is {strategy.scale_down_delay_seconds}"
    if strategy.scale_down_delay_revision_limit == 0:
        delay = "scaleDownDelayRevisionLimit is 0"
    remedy = "write scaleDownDelaySeconds: 600, for instance, and no scaleDownDelayRevisionLimit of 0"
    at_once = strategy.scale_down_delay_seconds == 0 or strategy.scale_down_delay_revision_limit == 0
    if unnoticed and retained_s <= shows_s and assumptions.guessed("detect") and not at_once:
        says = (
            f"For {span(retained_s)} after traffic has moved ({delay}), and no gate notices a bad build. Nobody said "
            f"when one shows: after {span(retained_s)} or more, the way back is a deployment of its own."
        )
        fix = f"{remedy}; or say --assume detect=TIME: detect={span(retained_s)} would be a fault"
        return RETAINED.warning("retained-too-briefly", says, fix, plain)
    if unnoticed and retained_s <= shows_s:
        says = (
            f"No: the build before is retired {span(retained_s)} after traffic has moved ({delay}), before a bad build "
            f"shows ({span(shows_s)}), and no gate notices one. The way back is then a deployment of its own."
        )
        return RETAINED.fault("no-way-back", says, f"{remedy}; declare a postPromotionAnalysis", plain)
    wanted_s = shows_s + assumptions.react_s
    if retained_s <= wanted_s and (unnoticed or strategy.post_promotion_analysis is None):
        says = (
            f"For {span(retained_s)} after traffic has moved ({delay}). A person who aborts "
            f"{span(assumptions.react_s)} after a bad build shows comes too late: that is {span(wanted_s)}."
        )
        return RETAINED.warning("retained-too-briefly", says, remedy, evidence.results["good"])
    if at_once:
        says = f"Only until the gates have answered, {span(retained_s)} after traffic has moved ({delay})."
        return RETAINED.warning("retained-too-briefly", says, remedy, evidence.results["good"])
    says = f"Yes: the build before runs for {span(retained_s)} after traffic has moved ({delay})."
    return RETAINED.fine(says, evidence.results["good"])


def _retention_settings(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    strategy = evidence.rollout.strategy
    if strategy.abort_scale_down_delay_seconds == 0:
        says = "An aborted build keeps its replicas for good: that is what abortScaleDownDelaySeconds 0 means."
        yield RETAINED.warning("kept-for-good", says, "write 1 or more, if that is not meant")
    if rollout.revision_history_limit == 0:
        says = "Of builds that are retired nothing is left to undo to: revisionHistoryLimit is 0."
        yield RETAINED.warning("no-history", says, "write revisionHistoryLimit: 10, for instance")


def how_long_layers_differ(evidence: Evidence) -> Iterator[Answer]:
    """Where there are several: at worst, and which of them are believed rather than seen to follow."""
    routers = evidence.rollout.policy.routers
    if len(routers) < 2:
        return
    tried = list(evidence.results.values())
    worst = worst_of(tried, lambda one: one.outcome.split_s)
    if worst is not None:
        says = (
            f"{span(evidence.good.split_s)} when nothing goes wrong, {span(worst.outcome.split_s)} at worst in what "
            f"was tried. A layer that has moved and is then out of reach differs for as long as that lasts."
        )
        yield LAYERS.fine(says, worst, tried_text(tried))
    if blind := [one.name for one in routers if one.probe is None]:
        settle = span(evidence.rollout.policy.settle_seconds)
        have = with_verb(blind, "has", "have")
        says = f"{have} no probe: that traffic follows is believed {settle} after a write, and is not seen."
        yield LAYERS.warning("no-probe", says, "give it a probe", rests_on="the declaration")

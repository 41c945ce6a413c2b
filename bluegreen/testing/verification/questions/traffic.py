"""Verification checks about live traffic.

They report how long a faulty revision stays live, how long a rollback takes, and how long routers can point to
different revisions.
"""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.retirement import declared_hooks
from bluegreen.core.spec import HookPoint
from bluegreen.core.spec.check import POST_ANALYSIS
from bluegreen.testing.simulator import Ask
from bluegreen.testing.verification.families import ONE_METRIC_BAD
from bluegreen.testing.verification.phrases import FOREVER, listed, span, with_verb
from bluegreen.testing.verification.report import (
    FROM_MANIFEST,
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    describe_evidence,
    worst_of,
)

BAD_BUILD = AnswerBuilder("How long can a bad build keep live traffic?")
ROLLBACK = AnswerBuilder("How long does the way back take?")
RETAINED = AnswerBuilder("Is what the way back needs retained?")
ROUTERS = AnswerBuilder("How long can layers differ?")

_SLOW_S = 300.0
"""Seconds for which a bad revision may be live without a warning, unless the user assumes `tolerate`."""
_SLOW_HOOK_S = 600.0
"""The same for the deadline of a hook. It equals the default deadline, which would otherwise always give a warning."""
_REPLAY = "run the replay command below to see the cause"
_KEEP_LONGER = "raise scaleDownDelaySeconds, for example to 600, and do not set scaleDownDelayRevisionLimit to 0"


def check_bad_build_duration(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on how long a faulty revision can serve live traffic before it is rolled back.

    They also say how long after the traffic switch a failure can start and still be detected.
    """
    assumed = f"bad-after-{span(evidence.assumptions.detect_s)}"
    baseline = evidence.get(assumed)
    if baseline is None or baseline.outcome.live_at_s is None:
        message = "A bad revision never gets live traffic, but only because this rollout never promotes any revision."
        yield BAD_BUILD.fine(message, evidence.results["good"])
        return
    family = [baseline, *evidence.starting_with(f"{assumed}-")]
    worst = worst_of(family, lambda result: result.outcome.lives_s) or baseline
    if baseline.outcome.keeps_traffic:
        yield _never_detected(evidence, baseline)
    elif worst.outcome.keeps_traffic:
        message = (
            f"A revision whose metrics turn bad {_detection_time(evidence)} is not rolled back if something else "
            f"fails at the same time."
        )
        yield BAD_BUILD.warning("kept-by-a-fault", message, _REPLAY, worst, describe_evidence(family))
    else:
        message = (
            f"A revision whose metrics turn bad {_detection_time(evidence)} is live for at most "
            f"{span(worst.outcome.live_s)}"
        )
        if worst is not baseline:
            message += f" if something else fails at the same time, and for {span(baseline.outcome.live_s)} otherwise"
        yield BAD_BUILD.fine(f"{message}.", worst, describe_evidence(family))
        yield from _late_failures(evidence)
    too_long = list(_longer_than_tolerated(evidence, worst, family))
    yield from too_long or _slow_detection(evidence)
    yield from _slow_hooks(evidence)
    yield from _dying_builds(evidence)


def _longer_than_tolerated(evidence: Evidence, worst: ScenarioResult, family: list[ScenarioResult]) -> Iterator[Answer]:
    """Yield a FAULT finding if a faulty revision stays live for longer than the user accepts.

    The user sets that limit with `--assume tolerate=TIME`. Without it, nothing is reported. `family` holds the
    simulations of a faulty revision, and `worst` is the one in which it stayed live longest.
    """
    tolerated_s = evidence.assumptions.tolerate_s
    if tolerated_s is None or worst.outcome.lives_s <= tolerated_s:
        return
    how_long = "indefinitely" if worst.outcome.keeps_traffic else f"for up to {span(worst.outcome.lives_s)}"
    message = (
        f"A revision whose metrics turn bad {_detection_time(evidence)} stays live {how_long}, but the limit set with "
        f"--assume tolerate is {span(tolerated_s)}."
    )
    after = [assumed.declared for assumed in evidence.deciding if assumed.declared.where == POST_ANALYSIS]
    lower = " or a lower failureLimit" if any(declared.uses_failure_limit for declared in after) else ""
    delay = "initialDelay or " if any(declared.metric.initial_delay_seconds for declared in after) else ""
    change = f"make postPromotionAnalysis fail sooner with a shorter {delay}interval{lower}"
    if worst.outcome.keeps_traffic:
        change = "make postPromotionAnalysis detect the problem" if after else "add a postPromotionAnalysis"
    remedy = f"{change}, or raise the limit with --assume tolerate=TIME"
    yield BAD_BUILD.fault("live-too-long", message, remedy, worst, describe_evidence(family))


def _slow_detection(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding if a bad revision is rolled back only after a long time, although nothing else has failed.

    The time is simulated, so it includes every cause: delays, intervals, limits, and the gates before the analysis.
    """
    assumed = evidence.assumptions
    detected = rolled_back(evidence)
    for result in evidence.starting_with(ONE_METRIC_BAD):
        if not result.outcome.keeps_traffic:
            detected.append((assumed.detect_s, result))
    if not detected:
        return
    after_s, slowest = max(detected, key=lambda pair: pair[1].outcome.live_s - pair[0])
    bad_s = slowest.outcome.live_s - after_s
    message = (
        f"A revision is live for {span(slowest.outcome.live_s)} before its rollback if it {slowest.scenario.story}."
    )
    remedy = (
        "make postPromotionAnalysis fail sooner (initialDelay, interval, failureLimit, the count of a comparison, "
        "or a wait before the analysis), or accept this time with --assume tolerate=TIME"
    )
    if bad_s > (_SLOW_S if assumed.tolerate_s is None else assumed.tolerate_s):
        finding = BAD_BUILD.warning if assumed.tolerate_s is None else BAD_BUILD.fault
        yield finding("live-too-long", message, remedy, slowest, describe_evidence([result for _, result in detected]))


def _slow_hooks(evidence: Evidence) -> Iterator[Answer]:
    """Warn of each `afterPromotion` hook whose deadline was raised. Simulated hooks are fast, and hide that wait."""
    accepted_s = max(_SLOW_HOOK_S, evidence.assumptions.tolerate_s or 0.0)
    for hook in evidence.rollout.policy.hooks:
        if hook.point is HookPoint.AFTER_PROMOTION and hook.deadline_seconds > accepted_s:
            message = (
                f"A bad revision can be live for {span(hook.deadline_seconds)} without a verdict, because hook "
                f"{hook.name} may run that long after the traffic switch, and later gates wait for it."
            )
            remedy = "lower the hook's deadlineSeconds, or accept this time with --assume tolerate=TIME"
            yield BAD_BUILD.warning("live-too-long", message, remedy, rests_on=FROM_MANIFEST)


def _detection_time(evidence: Evidence) -> str:
    return f"{span(evidence.assumptions.detect_s)} after going live"


def _never_detected(evidence: Evidence, baseline: ScenarioResult) -> Answer:
    """Return a warning that a faulty revision stays live because no gate detects it.

    `baseline` is the simulation that shows this. Whether a manual rollback is still possible is reported separately, by
    `check_retention`.
    """
    if evidence.rollout.strategy.post_promotion_analysis is None:
        message = "A bad revision stays live until an operator acts, because no gate runs after the promotion."
        return BAD_BUILD.warning("nothing-would-notice", message, "add a postPromotionAnalysis", baseline)
    detected = rolled_back(evidence)
    window = ""
    if detected:
        window = f" The analysis detects only problems that appear within {span(detected[-1][0])} of going live."
    message = (
        f"A revision whose metrics turn bad {_detection_time(evidence)} stays live until an operator acts, because "
        f"postPromotionAnalysis does not detect the problem.{window}"
    )
    remedy = "raise the `count` or `interval` of the analysis's metrics, so that the analysis runs for longer"
    if (at_once := evidence.get("bad-after-0s")) and at_once.outcome.keeps_traffic:
        remedy = "make sure that a metric of postPromotionAnalysis fails with its bad value and is not a dry run"
    return BAD_BUILD.warning("nothing-would-notice", message, remedy, baseline)


def rolled_back(evidence: Evidence) -> list[tuple[float, ScenarioResult]]:
    """Return the simulations in which the new revision's metrics turned bad while live and it was rolled back.

    Each entry is (seconds from the traffic switch until the metrics turned bad, result), sorted by that delay.
    """
    return [(after_s, result) for after_s, result in turned_bad(evidence) if not result.outcome.keeps_traffic]


def turned_bad(evidence: Evidence) -> list[tuple[float, ScenarioResult]]:
    """Return the simulations in which the only failure was that the new revision's metrics turned bad while live.

    Each entry is (seconds from the traffic switch until the metrics turned bad, result), sorted by that delay.
    """
    by_delay = [
        (result.scenario.build.live_metrics.pieces[0].from_s, result)
        for result in evidence.starting_with("bad-after-")
        if not result.scenario.happenings and result.scenario.build.live_metrics is not None
    ]
    return sorted(by_delay, key=lambda pair: pair[0])


def _late_failures(evidence: Evidence) -> Iterator[Answer]:
    """Yield a warning if a new revision whose metrics turn bad long after the traffic switch is never rolled back.

    The simulations try several delays between the switch and the bad metrics. The warning gives the shortest delay at
    which the problem was missed, and the next shorter delay, at which it was still detected.
    """
    late = [(after_s, result) for after_s, result in turned_bad(evidence) if result.outcome.keeps_traffic]
    known = [after_s for after_s, _ in rolled_back(evidence)]
    if not late:
        return
    before = max((after_s for after_s in known if after_s < late[0][0]), default=0.0)
    first_s, shown = late[0]
    message = (
        f"If a revision's metrics turn bad too late for the analysis to notice, the revision stays live until an "
        f"operator acts. A problem that appeared {span(before)} after going live was detected, but one at "
        f"{span(first_s)} was not. Nothing is measured once the gates have passed."
    )
    rests_on = describe_evidence([result for _, result in turned_bad(evidence)])
    remedy = "run postPromotionAnalysis for longer, and set up your own alerts for later problems"
    yield BAD_BUILD.warning("later-is-not-noticed", message, remedy, shown, rests_on)


def _dying_builds(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding on how fast the engine rolls back if all replicas of the new revision crash.

    Such a rollback does not depend on any metric.
    """
    deaths = evidence.starting_with("dies-")
    back = [result for result in deaths if not result.outcome.keeps_traffic]
    worst = worst_of(back, lambda result: result.outcome.dark_s)
    if worst is None:
        return
    stays = [result for result in deaths if result.outcome.keeps_traffic]
    downtime = f"with at most {span(worst.outcome.dark_s)} of downtime" if worst.outcome.dark_s >= 1 else "at once"
    message = f"A new revision that loses all its replicas is rolled back automatically, {downtime}"
    if stays:
        message += ". A previous revision that is scaled down starts again only for a crash soon after the release"
    yield BAD_BUILD.fine(f"{message}.", worst, describe_evidence(deaths))


def check_rollback_time(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on how long a manual rollback takes, from the command until the new revision has no traffic.

    They cover two cases: the previous revision is still running, or it has already been scaled down.
    """
    aborts = [result for result in evidence.starting_with("abort-when-") if result.outcome.live_at_s is not None]
    worst = worst_of(aborts, rollback_s)
    if worst is not None and rollback_s(worst) == FOREVER:
        message = "An abort does not return live traffic to the previous revision."
        yield ROLLBACK.fault("no-way-back", message, _REPLAY, worst, describe_evidence(aborts))
    elif worst is not None:
        decided_s = rollback_s(worst)
        propagation_s = evidence.assumptions.converge_s
        message = (
            f"An abort takes at most {span(decided_s + propagation_s)} while the previous revision is still running: "
            f"{span(decided_s)} to decide and update the routers, and {span(propagation_s)} for the change to "
            f"propagate."
        )
        yield _abort_with_faults(evidence, message, aborts, worst)
    yield from _after_scale_down(evidence)


def _abort_with_faults(
    evidence: Evidence, message: str, aborts: list[ScenarioResult], baseline: ScenarioResult
) -> Answer:
    """Return the finding on how long an abort takes, both normally and during an outage or engine crash.

    `message` is the start of the finding's text, and says how long an abort normally takes. This function appends a
    sentence on the slowest abort during an outage or crash. `aborts` holds the simulated aborts without such a
    failure, and `baseline` is the slowest of them.
    """
    faulty = [result for result in evidence.starting_with("abort-despite-") if result.outcome.live_at_s is not None]
    worst = worst_of(faulty, rollback_s)
    if worst is None:
        return ROLLBACK.fine(message, baseline, describe_evidence(aborts))
    rests_on = describe_evidence([*aborts, *faulty])
    if rollback_s(worst) == FOREVER:
        message += " If an outage or engine crash happens just before the abort, live traffic is not rolled back."
        return ROLLBACK.warning("kept-by-a-fault", message, _REPLAY, worst, rests_on)
    later = span(rollback_s(worst) + evidence.assumptions.converge_s)
    message += f" If an outage or engine crash happens just before the abort, the abort takes at most {later}."
    return ROLLBACK.fine(message, worst, rests_on)


def _after_scale_down(evidence: Evidence) -> Iterator[Answer]:
    undone = evidence.get("undo-at-once")
    if undone is None:
        return
    if hooks := list(declared_hooks(evidence.rollout)):
        message = (
            f"Once the previous revision is scaled down, undo is refused, because {listed(hooks)} may have removed "
            f"something that the revision needs."
        )
        remedy = "make scaleDownDelaySeconds long enough to notice a bad revision, and release a fix after that"
        yield ROLLBACK.warning("undo-refused", message, remedy, rests_on=FROM_MANIFEST)
    if rollback_s(undone) == FOREVER:
        message = "Once the previous revision is scaled down, a rollback does not return live traffic to it."
        yield ROLLBACK.fault("no-way-back", message, _REPLAY, undone, describe_evidence([undone]))
        return
    message = (
        f"Once the previous revision is scaled down, a rollback has to start its replicas again. It takes "
        f"{span(rollback_s(undone))}{' with undo --force and promote --full' if hooks else ''}."
    )
    yield ROLLBACK.fine(message, undone, describe_evidence([undone]))


def rollback_s(result: ScenarioResult) -> float:
    """Return how long a simulated manual rollback took, in seconds, or infinity if traffic never moved back.

    The time runs from the user's first command until the new revision has no live traffic.
    """
    command_s = min(happening.at_s for happening in result.scenario.happenings if isinstance(happening, Ask))
    if result.outcome.keeps_traffic:
        return FOREVER
    return max((result.outcome.back_at_s or command_s) - command_s, 0.0)


def check_retention(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether the previous revision keeps running long enough to allow a fast rollback."""
    good = evidence.results["good"]
    if good.outcome.live_at_s is None:
        return
    retained_s = FOREVER if good.outcome.retired_at_s is None else good.outcome.retired_at_s - good.outcome.live_at_s
    yield _previous_build(evidence, retained_s)
    yield from _retention_settings(evidence)


def _previous_build(evidence: Evidence, retained_s: float) -> Answer:
    assumptions = evidence.assumptions
    strategy = evidence.rollout.strategy
    detect_s = assumptions.detect_s
    baseline = evidence.get(f"bad-after-{span(detect_s)}")
    undetected = baseline is not None and baseline.outcome.keeps_traffic
    delay = f"scaleDownDelaySeconds is {strategy.scale_down_delay_seconds}"
    if strategy.scale_down_delay_revision_limit == 0:
        delay = "scaleDownDelayRevisionLimit is 0"
    remedy = _KEEP_LONGER
    kept = f"The previous revision is scaled down {span(retained_s)} after losing live traffic ({delay})."
    at_once = strategy.scale_down_delay_seconds == 0 or strategy.scale_down_delay_revision_limit == 0
    abort_s = detect_s + assumptions.react_s
    if retained_s <= abort_s and (undetected or strategy.post_promotion_analysis is None):
        message = (
            f"{kept} That is too early for a manual abort, which is assumed to come {span(abort_s)} after the traffic "
            f"switch: {span(detect_s)} until problems show in metrics, plus {span(assumptions.react_s)} for an "
            f"operator to react. An undo then has to wait for the previous revision's replicas to start."
        )
        return RETAINED.warning("retained-too-briefly", message, remedy, evidence.results["good"])
    if at_once:
        message = f"{kept} It keeps running only until the new revision has passed its gates."
        return RETAINED.warning("retained-too-briefly", message, remedy, evidence.results["good"])
    how_long = "indefinitely" if retained_s == FOREVER else f"for {span(retained_s)}"
    message = f"Yes. The previous revision keeps running {how_long} after losing live traffic ({delay})."
    return RETAINED.fine(message, evidence.results["good"])


def _retention_settings(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    strategy = evidence.rollout.strategy
    if strategy.abort_scale_down_delay_seconds == 0:
        message = (
            "A revision that is aborted or rolled back keeps its replicas and their open connections indefinitely, "
            "because abortScaleDownDelaySeconds is 0."
        )
        remedy = "remove abortScaleDownDelaySeconds, unless this is intended"
        yield RETAINED.warning("kept-for-good", message, remedy)
    if rollout.revision_history_limit == 0:
        message = "`undo` cannot return to a revision that has been scaled down, because revisionHistoryLimit is 0."
        yield RETAINED.warning("no-history", message, "raise revisionHistoryLimit, for example to 10")


def check_router_disagreement(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on how long a rollout's routers can point to different revisions, if it has more than one.

    Also warn about routers that have no probe to confirm that a route change has propagated.
    """
    routers = evidence.rollout.policy.routers
    if len(routers) < 2:
        return
    results = list(evidence.results.values())
    worst = worst_of(results, lambda result: result.outcome.split_s)
    if worst is not None:
        message = (
            f"The routers point to different revisions for {span(evidence.good.split_s)} in a normal release, and for "
            f"at most {span(worst.outcome.split_s)} in the simulated scenarios. If a router becomes unreachable "
            f"after switching, the difference lasts until that router is reachable again."
        )
        yield ROUTERS.fine(message, worst, describe_evidence(results))
    if unprobed := [router.name for router in routers if router.probe is None]:
        settle = span(evidence.rollout.policy.settle_seconds)
        routers_have = with_verb(unprobed, "has", "have")
        message = (
            f"{routers_have} no probe to confirm a traffic switch. The switch is assumed to have propagated after "
            f"{settle}."
        )
        yield ROUTERS.warning("no-probe", message, "add a probe to each router", rests_on=FROM_MANIFEST)

"""Verification checks for stuck releases, previews too small for their load test, and violated engine invariants."""

from __future__ import annotations

import math
from collections.abc import Iterator

from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.gates import ManualGate, OnDeadline, Stage
from bluegreen.core.record import Degraded, PauseReason
from bluegreen.core.spec import Hook, HookPoint, OnFailure
from bluegreen.core.units import plural
from bluegreen.metrics.load.plan import LoadPlan
from bluegreen.testing.assumed_dependencies import assumption_text
from bluegreen.testing.invariants import INVARIANTS
from bluegreen.testing.simulator.simulation import LONGEST_S, long_enough_s
from bluegreen.testing.verification.declaration import limits_of, load_of, too_slow
from bluegreen.testing.verification.phrases import listed, span, with_verb
from bluegreen.testing.verification.questions.thresholds import is_searched_completely, rejects_good
from bluegreen.testing.verification.report import (
    FROM_MANIFEST,
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    Verdict,
    describe_evidence,
)

STUCK = AnswerBuilder("Can it get stuck?")
PREVIEW = AnswerBuilder("Does the preview carry the load that it is checked with?", FROM_MANIFEST)
INVARIANTS_HOLD = AnswerBuilder("Do the invariants hold?")

_NO_DATA_SCENARIOS = ("no-data", "nan", "errors")


def check_stuck(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on everything that can block a release indefinitely or for too long.

    "Too long" means longer than the time set with `--assume patience=TIME`, which is one hour by default.
    """
    answers = [
        *_stuck_by_declaration(evidence),
        *_good_build(evidence),
        *_waits_for_operator(evidence),
        *_waits_for_approvers(evidence),
        *_waits_for_dependencies(evidence),
        *_held_by_hooks(evidence),
        *_without_progress(evidence),
        *_without_verdict(evidence),
        *_frozen_releases(evidence),
    ]
    yield from answers
    if not any(answer.verdict is not Verdict.OK for answer in answers):
        results = list(evidence.results.values())
        message = f"No. The release ended in each of the {plural(len(results), 'scenario')}."
        yield STUCK.fine(message, rests_on=describe_evidence(results))


def _stuck_by_declaration(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    if rollout.paused:
        message = (
            "spec.paused is set, so nothing is promoted until an operator resumes the rollout. The other findings "
            "assume that it has been resumed."
        )
        yield STUCK.fault("paused", message, "remove spec.paused")
    if too_slow(rollout, evidence.assumptions):
        ready = span(evidence.assumptions.ready_s + rollout.min_ready_seconds)
        deadline = span(rollout.progress_deadline_seconds)
        message = (
            f"No new revision can become available in time: a replica takes {ready}, "
            f"and the progress deadline is {deadline}."
        )
        yield STUCK.fault("too-slow", message, "raise spec.progressDeadlineSeconds", evidence.get("good"))
    yield from _shortened_guesses(evidence)


_GUESSED = {
    "ready": "The time until a replica is available",
    "converge": "The time until a router change has propagated",
    "measure": "The time for one measurement",
}


def _shortened_guesses(evidence: Evidence) -> Iterator[Answer]:
    """Yield a warning for each default duration that had to be shortened to fit the rollout's timeouts.

    For example, replicas are assumed to start in 30 s by default. If `progressDeadlineSeconds` is 20, the simulation
    uses a shorter time, because otherwise even a healthy release would time out.
    """
    assumed = evidence.assumptions
    for name, (limit_s, field_name) in limits_of(evidence.rollout).items():
        if name in assumed.fitted:
            limit = span(limit_s, exactly=True)
            message = (
                f"{_GUESSED[name]} was not given, so {assumed.written(name)} is assumed. If the real time is {limit} "
                f"or more, {field_name} expires and no revision can be promoted."
            )
            remedy = f"measure the real time and pass --assume {name}=TIME; {name}={limit} would be reported as a fault"
            yield STUCK.warning("too-slow", message, remedy)


def no_replicas_answer() -> Answer:
    """Return the finding that `spec.replicas` is 0. It is the report's only finding, as nothing can be simulated."""
    message = "spec.replicas is 0, so nothing runs and nothing can be released. No scenarios were simulated."
    return STUCK.fault("no-replicas", message, "set spec.replicas to 1 or more", rests_on=FROM_MANIFEST)


def _good_build(evidence: Evidence) -> Iterator[Answer]:
    good = evidence.results["good"]
    last = evidence.good.last
    # These causes have their own findings. A search that found no passing value may just have missed it.
    explained = too_slow(evidence.rollout, evidence.assumptions) or any(
        rejects_good(assumed) or (assumed.good is None and not is_searched_completely(assumed.metric))
        for assumed in evidence.deciding
    )
    if evidence.good.healthy_at_s is None and not explained:
        phase = f"{last.phase} ({last.reason})" if last.reason else last.phase
        problem = "is never promoted: the release ends"
        if long_enough_s(evidence.rollout) >= LONGEST_S and last.phase != Degraded.__name__:
            problem = f"is not released within the {span(LONGEST_S)} that a simulation covers, and is still"
        message = f"Even a healthy revision {problem} in phase {phase}. {_as_sentence(last.message)}"
        yield STUCK.fault("never-promoted", message, "replay the scenario to see what the release is waiting for", good)


def _waits_for_operator(evidence: Evidence) -> Iterator[Answer]:
    unattended = evidence.get("nobody-comes")
    assumptions = evidence.assumptions
    manual_gates = [gate for gate in evidence.rollout.gates if isinstance(gate, ManualGate)]
    for gate in manual_gates:
        held = gate.deadline_seconds is None or gate.on_deadline is OnDeadline.HOLD
        if held and gate.stage not in (Stage.ON_ABORT, Stage.POST_RETIREMENT):
            problem = "has no deadline" if gate.deadline_seconds is None else "keeps waiting after its deadline"
            message = f"Gate {gate.name} {problem}. It blocks the release indefinitely unless an operator approves it."
            remedy = "set deadline_seconds and on_deadline on the gate"
            yield STUCK.fault("gate-without-deadline", message, remedy, unattended)
    if unattended is None or evidence.rollout.strategy.auto_promotion_enabled:
        return
    remedy = "to promote automatically after a delay, set autoPromotionEnabled: true and autoPromotionSeconds"
    if assumptions.promote_s is None:
        message = (
            "A release waits indefinitely: autoPromotionEnabled is false, and this check assumes that no operator "
            "promotes it manually."
        )
        yield STUCK.fault("gate-without-deadline", message, remedy, unattended)
    else:
        message = (
            f"A release waits indefinitely until an operator promotes it (assumed to take "
            f"{span(assumptions.promote_s)}). The old and new revisions both keep running in the meantime."
        )
        yield STUCK.warning("waits-for-a-person", message, remedy, unattended)


def _waits_for_approvers(evidence: Evidence) -> Iterator[Answer]:
    for rule in evidence.rollout.policy.approvals:
        if rule.gate != WINDOW_GATE and (rule.deadline_seconds is None or rule.on_deadline is OnDeadline.HOLD):
            message = f"A release waits indefinitely until gate {rule.gate} is approved."
            remedy = "to end the wait, set deadlineSeconds and onDeadline: abort"
            yield STUCK.warning("waits-for-a-person", message, remedy, evidence.get("nobody-comes"))


def _waits_for_dependencies(evidence: Evidence) -> Iterator[Answer]:
    if assumption := assumption_text(evidence.rollout):
        message = f"A release waits without a deadline for its dependencies. In this check, {assumption}."
        yield STUCK.fine(message, rests_on=FROM_MANIFEST)


def _held_by_hooks(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on hooks that can block a release for too long.

    Every hook has a deadline. A hook is reported if it keeps blocking after that deadline (`onDeadline: hold`), or if
    the deadline is longer than the acceptable wait (`--assume patience=TIME`).
    """
    later = (HookPoint.ON_ABORT, HookPoint.AFTER_RETIREMENT)
    hooks = [hook for hook in evidence.rollout.policy.hooks if hook.point not in later]
    never = evidence.get("hooks-never-end")
    held = [hook for hook in hooks if hook.on_deadline is OnDeadline.HOLD]
    if never is not None and never.outcome.last.phase not in ("Paused", "Promoting"):
        never = None  # Another hook aborted the release first.
    if held:
        message = (
            f"{_hook_names(held)} can block the release indefinitely, because with onDeadline: hold the release "
            "keeps waiting after the hook's deadline."
        )
        remedy = "set onDeadline: abort, or onDeadline: continue if the hook is optional"
        yield STUCK.fault("gate-without-deadline", message, remedy, never)
    patience_s = evidence.assumptions.patience_s
    if late := [hook for hook in hooks if hook.deadline_seconds > patience_s and hook not in held]:
        message = f"{_hook_names(late)} can block the release for more than {span(patience_s)} before timing out."
        longest_s = max(hook.deadline_seconds for hook in late)
        yield _deadline_too_long(evidence, longest_s, "gate-without-deadline", message, "lower deadlineSeconds", never)


def _deadline_too_long(
    evidence: Evidence, deadline_s: float, name: str, message: str, remedy: str, shown: ScenarioResult | None
) -> Answer:
    """Return the finding for a deadline that is longer than the acceptable wait (`--assume patience=TIME`).

    The finding is a FAULT if the user set `patience`. It is also a FAULT if `deadline_s` is over 24 hours, because
    `patience` cannot be set higher than that. Otherwise it is a WARNING.

    `name` is the finding's id, and `shown` is a simulation that demonstrates the problem.
    """
    if evidence.assumptions.guessed("patience") and deadline_s <= LONGEST_S:
        patience = evidence.assumptions.written("patience")
        message += (
            f" This is only a warning, because the longest acceptable wait ({patience}) is a default. "
            f"Pass --assume patience={patience} to report it as a fault."
        )
        return STUCK.warning(name, message, remedy, shown)
    return STUCK.fault(name, message, remedy, shown)


def _hook_names(hooks: list[Hook]) -> str:
    return listed([f"{hook.point}/{hook.name}" for hook in hooks])


def _without_progress(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    never = evidence.get("never-ready")
    deadline_s = rollout.progress_deadline_seconds
    patience_s = evidence.assumptions.patience_s
    if never is None:
        return
    if deadline_s > patience_s:
        years = deadline_s // (365 * 86400)
        deadline = plural(years, "year") if years else span(deadline_s)
        message = (
            f"If a new revision never becomes ready, the rollout stays Progressing and reports no problem until the "
            f"progress deadline, which is {deadline}."
        )
        remedy = "set a shorter deadline, for example progressDeadlineSeconds: 600"
        yield _deadline_too_long(evidence, deadline_s, "no-progress-deadline", message, remedy, never)
    elif not rollout.progress_deadline_abort:
        message = (
            f"If a new revision never becomes ready, the release is marked Degraded after {span(deadline_s)}, but is "
            "not aborted. The release continues if the revision recovers, or ends when an operator aborts it. "
            "Live traffic is unaffected."
        )
        yield STUCK.warning(
            "held-not-aborted", message, "set progressDeadlineAbort: true to abort automatically", never
        )


def _without_verdict(evidence: Evidence) -> Iterator[Answer]:
    """Yield a warning if missing metric data leaves a release waiting for an operator.

    That wait has no deadline before the promotion, or with `onFailure: freeze`.
    """
    waits = [
        result
        for name in (*_NO_DATA_SCENARIOS, "no-data-when-live")
        if (result := evidence.get(name)) and result.outcome.last.reason == PauseReason.INCONCLUSIVE
    ]
    if not waits:
        return
    names = [result.outcome.last.gate for result in waits]
    live = [result for result in waits if result.outcome.keeps_traffic]
    gates_wait = with_verb(names, "is inconclusive and waits", "are inconclusive and wait")
    message = f"When there is no metric data, {gates_wait} indefinitely for an operator."
    if live:
        message += " If that happens after traffic has moved, the unverified revision stays live in the meantime."
    shown = (live or waits)[0]
    remedy = "set onNoData: fail in policy.metrics to abort automatically"
    yield STUCK.warning("no-verdict", message, remedy, shown, describe_evidence(waits))


def _frozen_releases(evidence: Evidence) -> Iterator[Answer]:
    if evidence.rollout.policy.on_failure is OnFailure.FREEZE:
        frozen = [result for result in evidence.results.values() if result.outcome.last.reason == "Frozen"]
        message = (
            "With onFailure: freeze, a failure after the promotion is not rolled back. "
            "A faulty revision stays live until an operator acts."
        )
        remedy = "set onFailure: rollback to roll back automatically"
        yield STUCK.warning("freezes", message, remedy, frozen[0] if frozen else None)


def _as_sentence(text: str) -> str:
    return text[:1].upper() + text[1:] + ("" if text.endswith(".") else ".") if text else ""


def check_preview_capacity(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether the preview has enough replicas for the load tests that run against it.

    The request rate per preview replica is compared with what one replica can handle (`--assume capacity=RPS`). If that
    is unknown, it is compared with the rate per replica at the rollout's full replica count.
    """
    rollout = evidence.rollout
    strategy = evidence.rollout.strategy
    declared = strategy.preview_replica_count
    preview = rollout.replicas if declared is None else declared
    for metric in strategy.metrics:
        load = load_of(metric)
        if load is not None and load.service != strategy.active_service and preview > 0:
            yield _load_per_replica(evidence, metric.name, load, preview)


def _load_per_replica(evidence: Evidence, name: str, load: LoadPlan, preview: int) -> Answer:
    replicas = evidence.rollout.replicas
    capacity = evidence.assumptions.capacity
    rate = load.rate / preview
    summary = (
        f"Metric {name} sends {load.rate:g} {'request' if load.rate == 1 else 'requests'} per second to "
        f"{plural(preview, 'preview replica')} ({rate:.3g} per replica)"
    )
    enough = f"previewReplicaCount: {math.ceil(load.rate / capacity)}" if capacity else ""
    if capacity is not None and rate > capacity:
        message = f"{summary}, but a replica can handle only {capacity:g}. Even a healthy revision fails the load test."
        remedy = f"set {enough}, or lower the rate to {capacity * preview:g} or less"
        return PREVIEW.fault("preview-too-small", message, remedy, evidence.get("preview-overloaded"))
    if capacity is not None:
        return PREVIEW.fine(f"{summary}, and a replica can handle {capacity:g}.")
    if preview >= replicas:
        return PREVIEW.fine(f"{summary}. The preview has at least as many replicas as will serve live traffic.")
    live_rate = load.rate / replicas
    equivalent_rate = load.rate * replicas / preview
    message = (
        f"{summary}. The {replicas} live replicas would get {live_rate:.3g} each at that rate, so the test is as "
        f"demanding as {equivalent_rate:g} live requests per second. If a replica cannot handle {rate:.3g} per "
        "second, even a healthy revision fails the test."
    )
    remedy = (
        f"set previewReplicaCount: {replicas}, or lower the rate to suit {plural(preview, 'replica')}; "
        f"pass --assume capacity=RPS to state what one replica can handle"
    )
    return PREVIEW.warning("preview-smaller", message, remedy, evidence.get("preview-overloaded"))


def check_invariants(evidence: Evidence) -> Iterator[Answer]:
    """Report any invariant that was violated at any step of any scenario. A violation is a bug in the engine."""
    results = list(evidence.results.values())
    broken = [result for result in results if result.outcome.violations]
    for result in broken:
        remedy = "this is a bug in the engine, not in your policy; please report it"
        yield INVARIANTS_HOLD.fault("invariant-broken", result.outcome.violations[0], remedy, result)
    if not broken:
        message = (
            f"Yes. All {len(INVARIANTS)} safety invariants held at every step of "
            f"{plural(len(results), 'scenario')}, including crashes and network partitions."
        )
        yield INVARIANTS_HOLD.fine(message, rests_on=describe_evidence(results))

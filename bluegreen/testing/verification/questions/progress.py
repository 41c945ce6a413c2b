"""Questions about progress and capacity: can it get stuck, can the preview carry its load, do the invariants hold?"""

from __future__ import annotations

import math
from collections.abc import Iterator

from bluegreen.core.gates import ManualGate, OnDeadline, Stage
from bluegreen.core.record import PauseReason
from bluegreen.core.spec import Hook, HookPoint, OnFailure
from bluegreen.metrics.load.plan import LoadPlan
from bluegreen.testing.invariants import INVARIANTS
from bluegreen.testing.verification.assumptions import LONGEST_S
from bluegreen.testing.verification.declaration import limits_of, load_of, too_slow
from bluegreen.testing.verification.phrases import counted, listed, span, with_verb
from bluegreen.testing.verification.report import Answer, AnswerBuilder, Evidence, ScenarioResult, Verdict, tried_text

STUCK = AnswerBuilder("Can it get stuck?")
PREVIEW = AnswerBuilder("Does the preview carry the load that it is checked with?", "the declaration")
INVARIANTS_HOLD = AnswerBuilder("Do the invariants hold?")

_SILENT = ("no-data", "nan", "errors")


def whether_it_can_get_stuck(evidence: Evidence) -> Iterator[Answer]:
    """Each thing that can hold a release for ever, or for longer than anybody would wait."""
    found = [
        *_stuck_by_declaration(evidence),
        *_good_build(evidence),
        *_waits_for_people(evidence),
        *_held_by_hooks(evidence),
        *_without_progress(evidence),
        *_without_verdict(evidence),
        *_frozen_releases(evidence),
    ]
    yield from found
    if not any(one.verdict is not Verdict.OK for one in found):
        tried = list(evidence.results.values())
        yield STUCK.fine(f"No: it came to an end in each of {len(tried)} scenarios.", rests_on=tried_text(tried))


def _stuck_by_declaration(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    if rollout.paused:
        says = (
            "spec.paused is set: nothing is promoted until somebody resumes it. What follows is of the rollout once it "
            "is resumed."
        )
        yield STUCK.fault("paused", says, "remove spec.paused")
    if too_slow(rollout, evidence.assumptions):
        ready = span(evidence.assumptions.ready_s + rollout.min_ready_seconds)
        deadline = span(rollout.progress_deadline_seconds)
        says = f"Nothing can be available in time: a replica takes {ready}, and the progress deadline is {deadline}."
        yield STUCK.fault("too-slow", says, "raise spec.progressDeadlineSeconds", evidence.get("good"))
    yield from _guesses(evidence)


_GUESSED = {
    "ready": "how long a replica takes until it is available",
    "converge": "how long a layer takes to follow a write",
    "measure": "how long a measurement takes",
}


def _guesses(evidence: Evidence) -> Iterator[Answer]:
    """What had to be assumed shorter than usual, for a good build to be promoted at all."""
    assumed = evidence.assumptions
    for name, (most_s, where) in limits_of(evidence.rollout).items():
        if name in assumed.fitted:
            most = span(most_s, exactly=True)
            says = (
                f"Nobody said {_GUESSED[name]}, and {assumed.written(name)} is assumed. With {most} or more, no build "
                f"could be promoted: {where} allows no more."
            )
            remedy = f"measure it, and say --assume {name}=TIME; {name}={most} would be a fault"
            yield STUCK.warning("too-slow", says, remedy)


def with_no_replicas() -> Answer:
    """The one answer about a rollout that wants none: there is nothing to simulate."""
    says = "No replicas are wanted (spec.replicas: 0): nothing runs, and so nothing is released, nor asked here."
    return STUCK.fault("no-replicas", says, "write spec.replicas: 1 or more", rests_on="the declaration")


def _good_build(evidence: Evidence) -> Iterator[Answer]:
    good = evidence.results["good"]
    last = evidence.good.last
    if evidence.good.healthy_at_s is None and not too_slow(evidence.rollout, evidence.assumptions):
        where = f"{last.phase} ({last.reason})" if last.reason else last.phase
        says = f"A good build is never promoted: it ends {where}. {_sentence(last.message)}"
        yield STUCK.fault("never-promoted", says, "see the scenario: what it waits for does not come", good)


def _waits_for_people(evidence: Evidence) -> Iterator[Answer]:
    nobody = evidence.get("nobody-comes")
    assumptions = evidence.assumptions
    own = [one for one in evidence.rollout.gates if isinstance(one, ManualGate)]
    for gate in own:
        held = gate.deadline_seconds is None or gate.on_deadline is OnDeadline.HOLD
        if held and gate.stage is not Stage.ON_ABORT:
            lacks = "has no deadline" if gate.deadline_seconds is None else "is held beyond its deadline"
            says = f"Gate {gate.name} {lacks}: when nobody approves it, it holds the release for ever."
            yield STUCK.fault("gate-without-deadline", says, "give it deadline_seconds and an on_deadline", nobody)
    if nobody is None or evidence.rollout.strategy.auto_promotion_enabled:
        return
    remedy = "autoPromotionSeconds promotes by itself after a time"
    if assumptions.promote_s is None:
        says = "It waits for ever for a person to promote it: autoPromotionEnabled is false, and nobody comes."
        yield STUCK.fault("gate-without-deadline", says, remedy, nobody)
    else:
        came = span(assumptions.promote_s)
        says = (
            f"It waits for a person to promote it, for ever when nobody comes (assumed: somebody does, after {came})."
        )
        yield STUCK.warning("waits-for-a-person", says + " Both builds run meanwhile.", remedy, nobody)


def _held_by_hooks(evidence: Evidence) -> Iterator[Answer]:
    """A hook has a deadline always; the question is what follows it."""
    hooks = [one for one in evidence.rollout.policy.hooks if one.point is not HookPoint.ON_ABORT]
    never = evidence.get("hooks-never-end")
    held = [one for one in hooks if one.on_deadline is OnDeadline.HOLD]
    if never is not None and never.outcome.last.phase not in ("Paused", "Promoting"):
        never = None  # another hook gave the release up first
    if held:
        says = (
            f"{_hook_names(held)} can hold the release for ever: onDeadline: hold makes it a gate without a deadline."
        )
        remedy = "write onDeadline: abort, or continue where the step may be left out"
        yield STUCK.fault("gate-without-deadline", says, remedy, never)
    patience_s = evidence.assumptions.patience_s
    if late := [one for one in hooks if one.deadline_seconds > patience_s and one not in held]:
        says = f"{_hook_names(late)} may take longer than {span(patience_s)} before anything follows."
        longest_s = max(one.deadline_seconds for one in late)
        yield _too_late(evidence, longest_s, "gate-without-deadline", says, "lower deadlineSeconds", never)


def _too_late(
    evidence: Evidence, deadline_s: float, name: str, says: str, remedy: str, shown: ScenarioResult | None
) -> Answer:
    """A deadline beyond anybody's patience is a fault; where that is guessed, only one beyond all that can be said."""
    if evidence.assumptions.guessed("patience") and deadline_s <= LONGEST_S:
        patience = evidence.assumptions.written("patience")
        says += (
            f" That nobody waits for more than {patience} is assumed: with --assume patience={patience} it is a fault."
        )
        return STUCK.warning(name, says, remedy, shown)
    return STUCK.fault(name, says, remedy, shown)


def _hook_names(hooks: list[Hook]) -> str:
    return listed([f"{one.point}/{one.name}" for one in hooks])


def _without_progress(evidence: Evidence) -> Iterator[Answer]:
    rollout = evidence.rollout
    never = evidence.get("never-ready")
    deadline_s = rollout.progress_deadline_seconds
    patience_s = evidence.assumptions.patience_s
    if never is None:
        return
    if deadline_s > patience_s:
        years = deadline_s // (365 * 86400)
        deadline = counted(years, "year") if years else span(deadline_s)
        says = (
            f"A build that never becomes ready is Progressing without end: the progress deadline is {deadline}, "
            f"which is as good as none. Nobody is told that anything is wrong."
        )
        remedy = "write progressDeadlineSeconds: 600, for instance"
        yield _too_late(evidence, deadline_s, "no-progress-deadline", says, remedy, never)
    elif not rollout.progress_deadline_abort:
        says = (
            f"A build that never becomes ready is Degraded after {span(deadline_s)}, and its attempt is kept: it goes "
            f"on when it can, and ends when somebody aborts it. Live traffic is untouched."
        )
        yield STUCK.warning("held-not-aborted", says, "progressDeadlineAbort: true gives it up by itself", never)


def _without_verdict(evidence: Evidence) -> Iterator[Answer]:
    """Analyses that come to no verdict wait for a person, with no deadline of their own."""
    waits = [
        one
        for name in (*_SILENT, "no-data-when-live")
        if (one := evidence.get(name)) and one.outcome.last.reason == PauseReason.INCONCLUSIVE
    ]
    if not waits:
        return
    names = [one.outcome.last.gate for one in waits]
    live = [one for one in waits if one.outcome.keeps_traffic]
    come = with_verb(names, "comes to no verdict, and waits", "come to no verdict, and wait")
    says = f"Where nothing can be measured, {come} for a person for ever."
    if live:
        says += " After the promotion the new build keeps live traffic meanwhile, unverified."
    shown = (live or waits)[0]
    remedy = "onNoData: fail decides by itself (policy.metrics)"
    yield STUCK.warning("no-verdict", says, remedy, shown, tried_text(waits))


def _frozen_releases(evidence: Evidence) -> Iterator[Answer]:
    if evidence.rollout.policy.on_failure is OnFailure.FREEZE:
        frozen = [one for one in evidence.results.values() if one.outcome.last.reason == "Frozen"]
        says = (
            "What fails after the promotion is frozen where it is: a bad build keeps live traffic until a person acts."
        )
        yield STUCK.warning("freezes", says, "onFailure: rollback takes it back", frozen[0] if frozen else None)


def _sentence(text: str) -> str:
    return text[:1].upper() + text[1:] + ("" if text.endswith(".") else ".") if text else ""


def whether_the_preview_carries_the_load(evidence: Evidence) -> Iterator[Answer]:
    """Requests per second for each replica of the preview, beside what one can answer and what live ones would get."""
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
    each = load.rate / preview
    says = f"{name} sends {load.rate:g} requests per second to {counted(preview, 'replica')}: {each:.3g} to each"
    enough = f"previewReplicaCount: {math.ceil(load.rate / capacity)}" if capacity else ""
    if capacity is not None and each > capacity:
        said = f"{says}, and one can answer {capacity:g}. A good build fails its check, and is never promoted."
        remedy = f"write {enough}, or a rate of {capacity * preview:g} at most"
        return PREVIEW.fault("preview-too-small", said, remedy, evidence.get("preview-overloaded"))
    if capacity is not None:
        return PREVIEW.fine(f"{says}, and one can answer {capacity:g}.")
    if preview >= replicas:
        return PREVIEW.fine(f"{says}, as many as will have live traffic.")
    live = load.rate / replicas
    whole = load.rate * replicas / preview
    said = (
        f"{says}, where the {replicas} that get live traffic would have {live:.3g} each. Where one cannot answer "
        f"{each:.3g}, a good build fails its check. The live load of which it is a test is {whole:g}."
    )
    remedy = f"previewReplicaCount: {replicas}, or a rate for {preview}; --assume capacity=RPS says what one can answer"
    return PREVIEW.warning("preview-smaller", said, remedy, evidence.get("preview-overloaded"))


def whether_invariants_hold(evidence: Evidence) -> Iterator[Answer]:
    """All of them, at every step of everything that was tried. One that does not is a fault of the engine."""
    tried = list(evidence.results.values())
    broken = [one for one in tried if one.outcome.violations]
    for one in broken:
        remedy = "this is a fault of the engine, not of the policy: please report it"
        yield INVARIANTS_HOLD.fault("invariant-broken", one.outcome.violations[0], remedy, one)
    if not broken:
        says = (
            f"Yes: all {len(INVARIANTS)}, at every step of {len(tried)} scenarios, crashes and partitions among them."
        )
        yield INVARIANTS_HOLD.fine(says, rests_on=tried_text(tried))

"""Questions about gates: can it promote with no data, or what its metrics call bad, and who can skip a gate?"""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.decide.gates import gates_of
from bluegreen.core.gates import HookGate, OnDeadline, Stage
from bluegreen.core.spec import OnNoData
from bluegreen.testing.simulator import sample_results_of
from bluegreen.testing.simulator.sample_results import TRIES_MAX
from bluegreen.testing.verification.declaration import DeclaredMetric, deciding_metrics, declared_metrics
from bluegreen.testing.verification.phrases import listed, span, with_verb
from bluegreen.testing.verification.report import (
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    Verdict,
    tried_text,
    worst_of,
)

NO_DATA = AnswerBuilder("Can it promote with no data?")
BAD_METRICS = AnswerBuilder("Can it promote a build that its metrics call bad?")
SKIPPED = AnswerBuilder("Which gates can be skipped, and by whom?", "the declaration")

FORGIVES_MUCH = 0.5
"""A metric that forgives failures of this share of its measurements is worth a warning."""
_SILENT = {
    "no-data": "with no data in any metric",
    "nan": "with NaN in every metric",
    "errors": "with no metric provider answering",
}


def with_no_data(evidence: Evidence) -> Iterator[Answer]:
    """Whether a release goes through that nothing was known of."""
    strategy = evidence.rollout.strategy
    if strategy.pre_promotion_analysis is None:
        says = "Nothing is measured before traffic moves: that its replicas are ready is all that is known of a build."
        yield NO_DATA.warning(
            "nothing-measured-before", says, "declare a prePromotionAnalysis", rests_on="the declaration"
        )
        if strategy.post_promotion_analysis is None:
            return
    silent = [one for name in _SILENT if (one := evidence.get(name))]
    through = [one for one in silent if _went_through(evidence, one)]
    for one in through:
        yield _promoted_without_data(evidence, one)
    late = evidence.get("no-data-when-live")
    if late and late.outcome.healthy_at_s is not None and not through:
        says = "A release is completed though nothing was measured once it was live."
        yield NO_DATA.fault("no-data", says, _blind_remedy(_blind_metrics(evidence)), late)
        through = [late]
    if through:
        return
    if blind := _blind_metrics(evidence):
        names = listed([one.metric.name for one in blind])
        says = f"{names} can succeed without a single value; the other metrics cannot, and so the release does not."
        yield NO_DATA.warning("blind-metric", says, _blind_remedy(blind), rests_on="the declaration")
    if held := [one for one in silent if one.outcome.live_at_s is not None]:
        yield _live_without_data(held)
        return
    tried = [*silent, *([late] if late else [])]
    yield NO_DATA.fine(f"No: it was not promoted {listed(list(_SILENT.values()))}.", rests_on=tried_text(tried))


def _went_through(evidence: Evidence, one: ScenarioResult) -> bool:
    """Traffic moved though there was an analysis before it; or, without one, the release was completed."""
    if evidence.rollout.strategy.pre_promotion_analysis is None:
        return one.outcome.healthy_at_s is not None
    return one.outcome.live_at_s is not None


def _live_without_data(held: list[ScenarioResult]) -> Answer:
    """Nothing is measured before, and the analysis after the promotion has no data: it holds the completion at most."""
    keeps = [one for one in held if one.outcome.keeps_traffic]
    if not keeps:
        worst = worst_of(held, lambda one: one.outcome.live_s) or held[0]
        says = f"Live traffic moves with no data, and is taken back after {span(worst.outcome.live_s)} at worst."
        return NO_DATA.warning("live-with-no-data", says, "declare a prePromotionAnalysis", worst, tried_text(held))
    says = (
        "Live traffic moves with no data, and stays with the new build until a person acts: only the completion of the "
        "release is held."
    )
    remedy = "declare a prePromotionAnalysis; onNoData: fail takes it back by itself (policy.metrics)"
    return NO_DATA.warning("live-with-no-data", says, remedy, keeps[0], tried_text(held))


def _promoted_without_data(evidence: Evidence, one: ScenarioResult) -> Answer:
    blind = _blind_metrics(evidence)
    how = _SILENT[one.scenario.name]
    says = f"It is promoted {how}"
    if blind:
        says += f": {listed([_why_blind(metric) for metric in blind])}"
    elif not deciding_metrics(evidence.rollout):
        says += ": every metric is a dry run, and decides nothing"
    return NO_DATA.fault("no-data", f"{says}.", _blind_remedy(blind), one)


def _blind_metrics(evidence: Evidence) -> list[DeclaredMetric]:
    """Metrics that decide, and need no real value; each name once."""
    found = {one.metric.name: one for one in deciding_metrics(evidence.rollout) if one.passes_without_data}
    return list(found.values())


def _why_blind(one: DeclaredMetric) -> str:
    metric = one.metric
    if metric.on_no_data is OnNoData.PASS:
        return f"{metric.name} has onNoData: pass"
    condition = metric.success_condition or f"not {metric.failure_condition}"
    return f"{metric.name} takes no data for a success ({condition}) and needs no real value (minSamples: 0)"


def _blind_remedy(blind: list[DeclaredMetric]) -> str:
    names = listed([one.metric.name for one in blind])
    return f"write minSamples: 1 for {names}, or onNoData: fail (policy.metrics)" if blind else "make a metric decide"


def what_metrics_call_bad(evidence: Evidence) -> Iterator[Answer]:
    """Limits that forgive everything, conditions that nothing fails or passes, and dry runs."""
    if not declared_metrics(evidence.rollout):
        return
    found = [*_limits(evidence), *_conditions(evidence), *_from_the_start(evidence)]
    yield from found
    if not any(one.verdict is Verdict.FAULT for one in found):
        bad = evidence.results["bad-from-the-start"]
        says = "No: a build that every metric calls bad from the start is not promoted"
        live = (
            f", though it is live for {bad.outcome.live_s:.0f} s" if bad.outcome.live_at_s is not None else " nor live"
        )
        yield BAD_METRICS.fine(f"{says}{live}.", bad)


def _limits(evidence: Evidence) -> Iterator[Answer]:
    loose = dict[str, DeclaredMetric]()
    much = dict[str, DeclaredMetric]()
    for one in deciding_metrics(evidence.rollout):
        metric = one.metric
        if one.one_success_is_enough:
            loose[metric.name] = one
        elif metric.failure_limit >= FORGIVES_MUCH * metric.wanted and metric.failure_limit > 0:
            much[metric.name] = one
    once = evidence.get("good-once")
    for name, one in loose.items():
        limit = one.metric.failure_limit
        count = one.metric.wanted
        says = (
            f"{name} succeeds with one success among {count} measurements, whatever else fails: failureLimit ({limit}) "
            f"is as much as count."
        )
        if once and once.outcome.live_at_s is not None:
            says += f" A build that is good when it is first measured, and bad from then on, {_outcome_text(once)}."
        yield BAD_METRICS.fault(
            "forgives-everything", says, f"write a failureLimit below {count}: 1, for instance", once
        )
    for name, one in much.items():
        says = f"{name} forgives {one.metric.failure_limit} failures among {one.metric.wanted} measurements."
        yield BAD_METRICS.warning("forgives-much", says, "lower failureLimit")


def _outcome_text(one: ScenarioResult) -> str:
    """What became of a build that had live traffic, in words that end a sentence."""
    if one.outcome.healthy_at_s is not None:
        return "is promoted"
    return f"gets live traffic{' and keeps it' if one.outcome.keeps_traffic else f' for {span(one.outcome.live_s)}'}"


def _conditions(evidence: Evidence) -> Iterator[Answer]:
    metrics = {one.metric.name: one.metric for one in deciding_metrics(evidence.rollout)}
    rests_on = f"trying {TRIES_MAX} results at most"
    cannot_fail = [name for name, metric in metrics.items() if sample_results_of(metric).bad is None]
    cannot_pass = [name for name, metric in metrics.items() if sample_results_of(metric).good is None]
    if cannot_fail:
        says = (
            f"No value was found that {with_verb(cannot_fail, 'calls', 'call')} bad: what is measured may never matter."
        )
        remedy = "look at its conditions"
        if len(cannot_fail) == len(metrics):
            yield BAD_METRICS.fault("cannot-fail", says, remedy, evidence.get("bad-from-the-start"), rests_on)
        else:
            yield BAD_METRICS.warning("cannot-fail", says, remedy, rests_on=rests_on)
    if cannot_pass:
        call = with_verb(cannot_pass, "calls", "call")
        says = f"No value was found that {call} good, so that what is said here may not hold."
        yield BAD_METRICS.warning("cannot-pass", says, "look at its conditions", rests_on=rests_on)


def _from_the_start(evidence: Evidence) -> Iterator[Answer]:
    """Of metrics that can fail at all."""
    bad = evidence.results["bad-from-the-start"]
    rollout = evidence.rollout
    able = [one for one in deciding_metrics(rollout) if sample_results_of(one.metric).bad is not None]
    dry = [one.metric.name for one in declared_metrics(rollout) if one.metric.dry_run]
    if bad.outcome.healthy_at_s is not None and (able or dry):
        says = "A build that every metric calls bad from the start is promoted"
        why = (
            f": {with_verb(dry, 'is a dry run, and decides', 'are dry runs, and decide')} nothing"
            if dry and not able
            else ""
        )
        yield BAD_METRICS.fault("promotes-what-is-bad", f"{says}{why}.", "let a metric decide", bad, tried_text([bad]))


def which_gates_can_be_skipped(evidence: Evidence) -> Iterator[Answer]:
    """By people, each time with their names in the record; by nobody at all; and by going back."""
    names = [gate.name for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    if not names:
        says = "There is no gate: a build whose replicas are available gets live traffic."
        yield SKIPPED.warning("no-gate", says, "autoPromotionEnabled: false, or an analysis, is one")
        return
    yield _skipped_by_people(evidence, names)
    yield from _skipped_by_time(evidence)
    yield from _skipped_by_declaration(evidence)
    yield _skipped_by_rollback(evidence)


_STAGES = (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION, Stage.POST_PROMOTION)


def _skipped_by_people(evidence: Evidence, names: list[str]) -> Answer:
    full = evidence.get("promoted-fully")
    says = (
        f"By whoever may command it: promote --full skips all of an attempt's ({listed(names)}), and approve --gate "
        f"NAME any one. Either is recorded, with who it was."
    )
    if full and full.outcome.keeps_traffic:
        says += " A build that is bad from the start then gets live traffic, and keeps it."
    return SKIPPED.fine(says, full, "the declaration and one simulation" if full else "")


def _skipped_by_time(evidence: Evidence) -> Iterator[Answer]:
    """A gate that is opened by its own deadline is skipped by nobody, whenever it is late."""
    gates = [gate for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    late = [one for one in gates if one.deadline_seconds is not None and one.on_deadline is OnDeadline.CONTINUE]
    late = [one for one in late if not (isinstance(one, HookGate) and one.harmless)]
    if late:
        named = with_verb([f"{one.name} (after {span(one.deadline_seconds or 0)})" for one in late], "is", "are")
        says = f"By the clock alone: {named} taken for a yes when late (onDeadline: continue)."
        never = evidence.get("hooks-never-end")
        yield SKIPPED.warning("skipped-by-time", says, "onDeadline: abort", never)


def _skipped_by_declaration(evidence: Evidence) -> Iterator[Answer]:
    gates = [gate for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    if ignored := [one.name for one in gates if isinstance(one, HookGate) and one.harmless]:
        says = f"{with_verb(ignored, 'lets', 'let')} the release go on when it fails (onFailure: continue)."
        yield SKIPPED.warning("failure-ignored", says, "onFailure: abort, if it checks the release")
    measured = declared_metrics(evidence.rollout)
    if dry := [one.metric.name for one in measured if one.metric.dry_run]:
        says = f"{with_verb(dry, 'is measured and decides', 'are measured and decide')} nothing (dryRun)."
        yield SKIPPED.warning("dry-run", says, "end the dryRun once the limits are right")
    lenient = (OnNoData.PASS, OnNoData.SKIP)
    if blind := [one.metric.name for one in measured if one.metric.on_no_data in lenient]:
        says = f"{with_verb(blind, 'is', 'are')} not asked where there is no data (onNoData: pass or skip)."
        yield SKIPPED.warning("skipped-without-data", says, "onNoData: inconclusive, or fail")


def _skipped_by_rollback(evidence: Evidence) -> Answer:
    window = evidence.rollout.rollback_window_revisions
    says = "By going back to a build that was stable, was never taken back, and still runs"
    if window is not None:
        says += f" or is among the last {window} (rollbackWindow)"
    return SKIPPED.fine(f"{says}; and by a first deployment, where there is nothing to go back to.")

"""Checks of a rollout's gates: promotion without metric data, promotion despite bad metrics, and skipped gates."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.decide.gates import gates_of
from bluegreen.core.gates import HookGate, OnDeadline, Stage
from bluegreen.core.spec import OnNoData
from bluegreen.testing.simulator import sample_results_of
from bluegreen.testing.simulator.sample_results import TRIES_MAX
from bluegreen.testing.verification.declaration import DeclaredMetric, deciding_metrics, declared_metrics
from bluegreen.testing.verification.phrases import counted, listed, span, with_verb
from bluegreen.testing.verification.report import (
    FROM_MANIFEST,
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    Verdict,
    describe_evidence,
    worst_of,
)

NO_DATA = AnswerBuilder("Can it promote with no data?")
BAD_METRICS = AnswerBuilder("Can it promote a build that its metrics call bad?")
SKIPPED = AnswerBuilder("Which gates can be skipped, and by whom?", FROM_MANIFEST)

LENIENT_FAILURE_SHARE = 0.5
"""A metric gets a warning if its `failureLimit` is at least this fraction of its number of measurements."""
_NO_DATA_SCENARIOS = {
    "no-data": "with no data in any metric",
    "nan": "with NaN in every metric",
    "errors": "with every metric provider failing",
}
_ADD_PRE_ANALYSIS = "add a prePromotionAnalysis"


def check_no_data(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether a new revision can be promoted although its metrics returned no data."""
    strategy = evidence.rollout.strategy
    if strategy.pre_promotion_analysis is None:
        message = "No metric is measured before a new revision gets live traffic, so a bad revision can go live."
        yield NO_DATA.warning("nothing-measured-before", message, _ADD_PRE_ANALYSIS, rests_on=FROM_MANIFEST)
        if strategy.post_promotion_analysis is None:
            return
    silent = [result for name in _NO_DATA_SCENARIOS if (result := evidence.get(name))]
    promoted = [result for result in silent if _was_promoted(evidence, result)]
    for result in promoted:
        yield _promoted_without_data(evidence, result)
    late = evidence.get("no-data-when-live")
    if late and late.outcome.healthy_at_s is not None and not promoted:
        message = "A release completes even if its metrics return no data after the new revision goes live."
        yield NO_DATA.fault("no-data", message, _blind_remedy(_blind_metrics(evidence)), late)
        promoted = [late]
    if promoted:
        return
    if blind := _blind_metrics(evidence):
        names = listed([declared.metric.name for declared in blind])
        message = f"Some metrics can pass without any data: {names}. Only the others stop a release that has no data."
        yield NO_DATA.warning("blind-metric", message, _blind_remedy(blind), rests_on=FROM_MANIFEST)
    if went_live := [result for result in silent if result.outcome.live_at_s is not None]:
        yield _live_without_data(went_live)
        return
    results = [*silent, *([late] if late else [])]
    message = f"No. The new revision was not promoted in simulations {listed(list(_NO_DATA_SCENARIOS.values()))}."
    yield NO_DATA.fine(message, rests_on=describe_evidence(results))


def _was_promoted(evidence: Evidence, result: ScenarioResult) -> bool:
    """Return True if the new revision got past the rollout's first analysis in this simulation.

    If there is a pre-promotion analysis, that means the revision received live traffic. Otherwise it means that the
    release completed.
    """
    if evidence.rollout.strategy.pre_promotion_analysis is None:
        return result.outcome.healthy_at_s is not None
    return result.outcome.live_at_s is not None


def _live_without_data(went_live: list[ScenarioResult]) -> Answer:
    """Return the warning that a new revision gets live traffic even if its metrics have no data.

    This happens if the rollout has no pre-promotion analysis. `went_live` holds the simulations without metric data in
    which the new revision got live traffic.
    """
    still_live = [result for result in went_live if result.outcome.keeps_traffic]
    rests_on = describe_evidence(went_live)
    if not still_live:
        worst = worst_of(went_live, lambda result: result.outcome.live_s) or went_live[0]
        message = f"A revision with no metric data goes live, and is rolled back within {span(worst.outcome.live_s)}."
        return NO_DATA.warning("live-with-no-data", message, _ADD_PRE_ANALYSIS, worst, rests_on)
    message = (
        "A revision with no metric data goes live and keeps the traffic until an operator acts. The analysis only "
        "stops the release from completing."
    )
    remedy = f"{_ADD_PRE_ANALYSIS}, or set onNoData: fail in policy.metrics to roll back automatically"
    return NO_DATA.warning("live-with-no-data", message, remedy, still_live[0], rests_on)


def _promoted_without_data(evidence: Evidence, result: ScenarioResult) -> Answer:
    blind = _blind_metrics(evidence)
    message = f"A new revision is promoted {_NO_DATA_SCENARIOS[result.scenario.name]}"
    if blind:
        message += f": {listed([_why_blind(metric) for metric in blind])}"
    elif not deciding_metrics(evidence.rollout):
        message += ": every metric is a dry run and cannot fail the release"
    return NO_DATA.fault("no-data", f"{message}.", _blind_remedy(blind), result)


def _blind_metrics(evidence: Evidence) -> list[DeclaredMetric]:
    """Return the metrics that can pass even if their query returns no data.

    Dry-run metrics are left out. Metrics that share a name are listed only once.
    """
    deciding = deciding_metrics(evidence.rollout)
    by_name = {declared.metric.name: declared for declared in deciding if declared.passes_without_data}
    return list(by_name.values())


def _why_blind(declared: DeclaredMetric) -> str:
    metric = declared.metric
    if metric.on_no_data is OnNoData.PASS:
        return f"metric {metric.name} has onNoData: pass"
    condition = metric.success_condition or f"not {metric.failure_condition}"
    return f"metric {metric.name} counts an empty result as a success ({condition}) and has minSamples: 0"


def _blind_remedy(blind: list[DeclaredMetric]) -> str:
    names = listed([declared.metric.name for declared in blind])
    return f"set minSamples: 1 or onNoData: fail for {names} in policy.metrics" if blind else _END_DRY_RUN


_END_DRY_RUN = "make sure that at least one metric can fail the release and is not a dry run"


def check_bad_metrics(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether a new revision can be promoted although its metrics are bad.

    Possible causes are a `failureLimit` that is too high, a condition that can never fail, and `dryRun`. Conditions
    that can never pass are reported as well.
    """
    if not declared_metrics(evidence.rollout):
        return
    answers = [*_check_limits(evidence), *_check_conditions(evidence), *_check_bad_from_the_start(evidence)]
    yield from answers
    if not any(answer.verdict is Verdict.FAULT for answer in answers):
        bad = evidence.results["bad-from-the-start"]
        message = "No. A revision that fails every metric from the start is not promoted"
        live = (
            f", although it is live for {bad.outcome.live_s:.0f} s"
            if bad.outcome.live_at_s is not None
            else " and never goes live"
        )
        yield BAD_METRICS.fine(f"{message}{live}.", bad)


def _check_limits(evidence: Evidence) -> Iterator[Answer]:
    unlimited = dict[str, DeclaredMetric]()
    lenient = dict[str, DeclaredMetric]()
    for declared in deciding_metrics(evidence.rollout):
        metric = declared.metric
        if declared.one_success_is_enough:
            unlimited[metric.name] = declared
        elif metric.failure_limit >= LENIENT_FAILURE_SHARE * metric.wanted and metric.failure_limit > 0:
            lenient[metric.name] = declared
    good_once = evidence.get("good-once")
    for name, declared in unlimited.items():
        limit = declared.metric.failure_limit
        count = declared.metric.wanted
        message = (
            f"Metric {name} passes with one success in {counted(count, 'measurement')}, because failureLimit "
            f"({limit}) is not below count."
        )
        if good_once and good_once.outcome.live_at_s is not None:
            message += f" A revision that passes only its first measurement {_outcome_text(good_once)}."
        remedy = f"set failureLimit below {count}, for example to 1"
        yield BAD_METRICS.fault("forgives-everything", message, remedy, good_once)
    for name, declared in lenient.items():
        failures = counted(declared.metric.failure_limit, "failure")
        message = f"Metric {name} tolerates {failures} in {counted(declared.metric.wanted, 'measurement')}."
        yield BAD_METRICS.warning("forgives-much", message, "lower failureLimit")


def _outcome_text(result: ScenarioResult) -> str:
    """Describe what happened to a new revision that went live, such as "is promoted" or "gets live traffic for 30s"."""
    if result.outcome.healthy_at_s is not None:
        return "is promoted"
    how_long = "and keeps it" if result.outcome.keeps_traffic else f"for {span(result.outcome.live_s)}"
    return f"gets live traffic {how_long}"


def _check_conditions(evidence: Evidence) -> Iterator[Answer]:
    metrics = {declared.metric.name: declared.metric for declared in deciding_metrics(evidence.rollout)}
    rests_on = f"up to {TRIES_MAX} sample query results"
    remedy = "check the successCondition and failureCondition of these metrics"
    cannot_fail = [name for name, metric in metrics.items() if sample_results_of(metric).bad is None]
    cannot_pass = [name for name, metric in metrics.items() if sample_results_of(metric).good is None]
    if cannot_fail:
        message = (
            f"Some metrics did not fail for any sample query result: {listed(cannot_fail)}. "
            "They may be unable to stop a bad revision."
        )
        if len(cannot_fail) == len(metrics):
            yield BAD_METRICS.fault("cannot-fail", message, remedy, evidence.get("bad-from-the-start"), rests_on)
        else:
            yield BAD_METRICS.warning("cannot-fail", message, remedy, rests_on=rests_on)
    if cannot_pass:
        message = (
            f"Some metrics did not pass for any sample query result: {listed(cannot_pass)}. "
            "A good revision cannot be simulated for them, so the other findings may be inaccurate."
        )
        yield BAD_METRICS.warning("cannot-pass", message, remedy, rests_on=rests_on)


def _check_bad_from_the_start(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding with the verdict FAULT if a simulation promoted a revision whose metrics were always bad.

    Yield nothing if the only cause is that the metrics' conditions can never fail, because `_check_conditions` already
    reports that.
    """
    bad = evidence.results["bad-from-the-start"]
    rollout = evidence.rollout
    deciding = deciding_metrics(rollout)
    can_fail = [declared for declared in deciding if sample_results_of(declared.metric).bad is not None]
    dry = [declared.metric.name for declared in declared_metrics(rollout) if declared.metric.dry_run]
    if bad.outcome.healthy_at_s is not None and (can_fail or dry):
        message = "A revision that fails every metric from the start is promoted"
        why = (
            f": {with_verb(dry, 'is a dry run', 'are dry runs')} and cannot fail the release"
            if dry and not can_fail
            else ""
        )
        yield BAD_METRICS.fault("promotes-what-is-bad", f"{message}{why}.", _END_DRY_RUN, bad, describe_evidence([bad]))


def check_skippable_gates(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on the ways in which a release can skip its gates.

    A user can skip them with a command, and a rollback can skip them. A gate can also be configured to pass when its
    deadline expires, or to ignore failures.
    """
    names = [gate.name for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    if not names:
        message = "The rollout has no gates. A new revision gets live traffic as soon as its replicas are available."
        yield SKIPPED.warning("no-gate", message, "add an analysis, or set autoPromotionEnabled: false")
        return
    yield _skipped_by_operators(evidence, names)
    yield from _skipped_by_time(evidence)
    yield from _skipped_by_declaration(evidence)
    yield _skipped_by_rollback(evidence)


_STAGES = (Stage.PRE_PREVIEW, Stage.PRE_PROMOTION, Stage.POST_PROMOTION)


def _skipped_by_operators(evidence: Evidence, names: list[str]) -> Answer:
    full = evidence.get("promoted-fully")
    message = (
        f"Any operator with access can skip all gates of an attempt ({listed(names)}) with promote --full, or a "
        f"single gate with approve --gate NAME. Both are recorded with the operator's name."
    )
    if full and full.outcome.keeps_traffic:
        message += " After promote --full, even a revision with bad metrics gets live traffic and keeps it."
    return SKIPPED.fine(message, full, f"{FROM_MANIFEST} and one simulation" if full else "")


def _skipped_by_time(evidence: Evidence) -> Iterator[Answer]:
    """Warn about gates that pass automatically when their deadline expires."""
    gates = [gate for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    late = [gate for gate in gates if gate.deadline_seconds is not None and gate.on_deadline is OnDeadline.CONTINUE]
    late = [gate for gate in late if not (isinstance(gate, HookGate) and gate.harmless)]
    if late:
        names = [f"{gate.name} (after {span(gate.deadline_seconds or 0)})" for gate in late]
        message = f"Some gates pass automatically at their deadline (onDeadline: continue): {listed(names)}."
        never = evidence.get("hooks-never-end")
        yield SKIPPED.warning("skipped-by-time", message, "set onDeadline: abort", never)


def _skipped_by_declaration(evidence: Evidence) -> Iterator[Answer]:
    gates = [gate for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    if ignored := [gate.name for gate in gates if isinstance(gate, HookGate) and gate.harmless]:
        message = f"The release continues even if these hooks fail (onFailure: continue): {listed(ignored)}."
        yield SKIPPED.warning("failure-ignored", message, "set onFailure: abort on hooks that check the release")
    measured = declared_metrics(evidence.rollout)
    if dry := [declared.metric.name for declared in measured if declared.metric.dry_run]:
        message = f"Some metrics are measured but cannot fail the release (dryRun): {listed([*dict.fromkeys(dry)])}."
        yield SKIPPED.warning("dry-run", message, "remove dryRun once the thresholds are right")
    lenient = (OnNoData.PASS, OnNoData.SKIP)
    if blind := [declared.metric.name for declared in measured if declared.metric.on_no_data in lenient]:
        message = (
            "Some metrics are not evaluated when they have no data (onNoData: pass or skip): "
            f"{listed([*dict.fromkeys(blind)])}."
        )
        yield SKIPPED.warning("skipped-without-data", message, "set onNoData: inconclusive or onNoData: fail")


def _skipped_by_rollback(evidence: Evidence) -> Answer:
    window = evidence.rollout.rollback_window_revisions
    message = (
        "A rollback skips the gates if it returns to a revision that was stable, was never rolled back, "
        "and is still running"
    )
    if window is not None:
        message += f" or is within the last {counted(window, 'revision')} (rollbackWindow)"
    return SKIPPED.fine(f"{message}. The first deployment also skips them, as there is nothing to roll back to.")

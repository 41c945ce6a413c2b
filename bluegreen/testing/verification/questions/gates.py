"""Checks of a rollout's gates: promotion without metric data, and skipped gates."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.gate_order import declared_restrictions, gates_of
from bluegreen.core.gates import HookGate, OnDeadline, Stage
from bluegreen.core.spec import OnNoData
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.units import plural
from bluegreen.testing.simulator import Silence
from bluegreen.testing.verification.declaration import DeclaredMetric
from bluegreen.testing.verification.families import SILENCES
from bluegreen.testing.verification.phrases import listed, span
from bluegreen.testing.verification.report import (
    FROM_MANIFEST,
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    describe_evidence,
    worst_of,
)

NO_DATA = AnswerBuilder("Can it promote with no data?")
SKIPPED = AnswerBuilder("Which gates can be skipped, and by whom?", FROM_MANIFEST)

_NO_DATA_SCENARIOS = {
    "no-data": "with no data in any metric",
    "nan": "with NaN in every metric",
    "errors": "with every metric provider failing",
}
_ADD_PRE_ANALYSIS = "add a prePromotionAnalysis"


def check_no_data(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether a new revision can be promoted although its metrics returned no data."""
    checked_before = any(assumed.declared.where == PRE_ANALYSIS for assumed in evidence.deciding)
    remedy = _ADD_PRE_ANALYSIS
    if evidence.rollout.strategy.pre_promotion_analysis is None:
        message = "No metric is measured before a new revision gets live traffic, so a bad revision can go live."
        yield NO_DATA.warning("nothing-measured-before", message, remedy, rests_on=FROM_MANIFEST)
    elif evidence.deciding and not checked_before:
        remedy = "remove dryRun from a metric of prePromotionAnalysis"
        message = "Every metric of prePromotionAnalysis is a dry run, so a bad revision can go live."
        yield NO_DATA.warning("nothing-measured-before", message, remedy, rests_on=FROM_MANIFEST)
    silent = {silence: result for name, _, silence in SILENCES if (result := evidence.get(name))}
    first = PRE_ANALYSIS if checked_before else POST_ANALYSIS
    if promoted := [result for silence, result in silent.items() if _passed(evidence, first, silence, result)]:
        yield _promoted_without_data(evidence, promoted)
        return
    late = evidence.get("no-data-when-live")
    if late and _passed(evidence, POST_ANALYSIS, Silence.NO_DATA, late):
        message = "A release completes even if its metrics return no data after the new revision goes live."
        yield NO_DATA.fault("no-data", message, _blind_remedy(_blind_metrics(evidence)), late)
        return
    if blind := _blind_metrics(evidence):
        names = listed([declared.metric.name for declared in blind])
        message = f"Some metrics can pass without any data: {names}. The release then depends only on the others."
        yield NO_DATA.warning("blind-metric", message, _blind_remedy(blind), rests_on=FROM_MANIFEST)
    went_live = [result for result in silent.values() if result.outcome.live_at_s is not None]
    stopped = [result for result in went_live if result.outcome.healthy_at_s is None]
    if stopped and not checked_before:
        yield _live_without_data(stopped, remedy)
    elif silent and stopped == went_live:
        tried = listed([_NO_DATA_SCENARIOS[result.scenario.name] for result in silent.values()])
        message = f"No. The release did not complete in simulations {tried}."
        yield NO_DATA.fine(message, rests_on=describe_evidence([*silent.values(), *([late] if late else [])]))


def _passed(evidence: Evidence, analysis: str, silence: Silence, result: ScenarioResult) -> bool:
    """Return True if the new revision passed an analysis in which no deciding metric had a usable value.

    Passing the pre-promotion analysis means getting live traffic. Passing the other one completes the release.
    """
    passed_at_s = result.outcome.live_at_s if analysis == PRE_ANALYSIS else result.outcome.healthy_at_s
    metrics = [assumed for assumed in evidence.deciding if assumed.declared.where == analysis]
    return passed_at_s is not None and all(assumed.can_have(silence) for assumed in metrics)


def _live_without_data(went_live: list[ScenarioResult], remedy: str) -> Answer:
    """Return the warning that a new revision gets live traffic even if its metrics have no data.

    This happens if the rollout has no pre-promotion analysis. `went_live` holds the simulations without metric data in
    which the new revision got live traffic.
    """
    still_live = [result for result in went_live if result.outcome.keeps_traffic]
    rests_on = describe_evidence(went_live)
    if not still_live:
        worst = worst_of(went_live, lambda result: result.outcome.live_s) or went_live[0]
        message = f"A revision with no metric data goes live, and is rolled back within {span(worst.outcome.live_s)}."
        return NO_DATA.warning("live-with-no-data", message, remedy, worst, rests_on)
    message = (
        "A revision with no metric data goes live and keeps the traffic until an operator acts. The analysis only "
        "stops the release from completing."
    )
    return NO_DATA.warning("live-with-no-data", message, remedy, still_live[0], rests_on)


def _promoted_without_data(evidence: Evidence, promoted: list[ScenarioResult]) -> Answer:
    blind = _blind_metrics(evidence)
    cases = ", or ".join(_NO_DATA_SCENARIOS[result.scenario.name] for result in promoted)
    message = f"A new revision is promoted {cases}: {listed([_why_blind(metric) for metric in blind])}."
    return NO_DATA.fault("no-data", message, _blind_remedy(blind), promoted[0])


def _blind_metrics(evidence: Evidence) -> list[DeclaredMetric]:
    """Return the metrics that can pass even if their query returns no data.

    Dry-run metrics and those that always have data are left out. Metrics that share a name are listed only once.
    """
    fallible = [assumed.declared for assumed in evidence.deciding if assumed.can_have(Silence.NO_DATA)]
    return list({declared.metric.name: declared for declared in fallible if declared.passes_without_data}.values())


def _why_blind(declared: DeclaredMetric) -> str:
    metric = declared.metric
    if metric.on_no_data is OnNoData.PASS:
        return f"metric {metric.name} has onNoData: pass"
    condition = metric.success_condition or f"not {metric.failure_condition}"
    return f"metric {metric.name} has minSamples: 0, so its condition ({condition}) can pass without a real value"


def _blind_remedy(blind: list[DeclaredMetric]) -> str:
    names = listed([declared.metric.name for declared in blind])
    return f"set minSamples: 1 or onNoData: fail for {names} in policy.metrics"


def check_skippable_gates(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on the ways in which a release can skip its gates.

    A user can skip them with a command, and a rollback can skip them. A gate can also be configured to pass when its
    deadline expires, or to ignore failures.
    """
    names = [gate.name for stage in _STAGES for gate in gates_of(evidence.rollout, stage)]
    restrictions = [gate.name for gate in declared_restrictions(evidence.rollout)]
    if restrictions:
        yield SKIPPED.fine(f"Neither promote --full nor a first deployment skips {listed(restrictions)}.")
    names = [name for name in names if name not in restrictions]
    if restrictions and not names:
        return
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
    measured = evidence.metrics
    if dry := [assumed.metric.name for assumed in measured if assumed.metric.dry_run]:
        message = f"Some metrics are measured but cannot fail the release (dryRun): {listed([*dict.fromkeys(dry)])}."
        yield SKIPPED.warning("dry-run", message, "remove dryRun once the thresholds are right")
    lenient = (OnNoData.PASS, OnNoData.SKIP)
    fallible = [assumed.metric for assumed in measured if assumed.can_have(Silence.NO_DATA)]
    if blind := [metric.name for metric in fallible if metric.on_no_data in lenient]:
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
        message += f" or is within the last {plural(window, 'revision')} (rollbackWindow)"
    return SKIPPED.fine(f"{message}. The first deployment also skips them, as there is nothing to roll back to.")

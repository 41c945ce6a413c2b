"""Checks of a rollout's thresholds and failure limits: whether good values pass, and whether bad values fail."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import Metric
from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.core.units import plural
from bluegreen.manifests.analysis.provider_fields import provider_fields, unknown_fields
from bluegreen.testing.simulator.sample_search import TRIES_MAX, SampleSearch
from bluegreen.testing.verification.assumed_metrics import AssumedMetric, written_value
from bluegreen.testing.verification.phrases import listed, span, with_verb
from bluegreen.testing.verification.report import (
    FROM_MANIFEST,
    Answer,
    AnswerBuilder,
    Evidence,
    ScenarioResult,
    Verdict,
    describe_evidence,
)

GOOD_VALUES = AnswerBuilder("Does a revision with the given good values pass?")
BAD_METRICS = AnswerBuilder("Can it promote a build that its metrics call bad?")

LENIENT_FAILURE_SHARE = 0.5
"""A metric gets a warning if its `failureLimit` is at least this fraction of its number of measurements."""
_SAMPLES = f"up to {TRIES_MAX} sample query results"
_CHECK_CONDITIONS = "check the successCondition and failureCondition of these metrics"


def check_good_values(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding for each metric that does not pass with the good value that the user gave."""
    given = [assumed for assumed in evidence.metrics if assumed.good_given]
    rejected = [assumed for assumed in given if rejects_good(assumed)]
    for assumed in _once(rejected):
        metric = assumed.metric
        verdict = assumed.verdict(assumed.good)
        fails = verdict.phase is not AnalysisPhase.INCONCLUSIVE
        consequence = "A good revision is rolled back" if fails else "A good revision waits for an operator"
        message = (
            f"{'Without dryRun: ' if metric.dry_run else ''}{consequence}, because its value "
            f"{written_value(assumed.values.good)} does not pass: {verdict.message}."
        )
        remedy = f"correct {_threshold(metric)}, or the good value"
        if metric.sequential_test and not fails:
            remedy = f"raise the count or the interval of {metric.name}, or send more requests"
        if metric.dry_run:
            yield GOOD_VALUES.warning("rejects-good-value", message, remedy)
        else:
            yield GOOD_VALUES.fault("rejects-good-value", message, remedy, evidence.results["good"])
    if given and not rejected:
        names = [assumed.metric.name for assumed in given]
        yield GOOD_VALUES.fine(f"Yes. {with_verb(names, 'passes', 'pass')}.", evidence.results["good"])


def rejects_good(assumed: AssumedMetric) -> bool:
    """Return True if the user gave a good value with which the metric does not pass."""
    return assumed.good_given and assumed.verdict(assumed.good).phase is not AnalysisPhase.SUCCESSFUL


def is_searched_completely(metric: Metric) -> bool:
    """Return True if the lack of a passing or failing sample result proves that the metric has none."""
    search = SampleSearch(metric.provider, metric.success_condition, metric.failure_condition, metric.both)
    return search.is_complete and metric.sequential_test is None


def _once(metrics: list[AssumedMetric]) -> list[AssumedMetric]:
    """Return the metrics without repetitions. Both analyses often use the same template."""
    return list({assumed.declared.key: assumed for assumed in metrics}.values())


def _threshold(metric: Metric) -> str:
    """Name the settings that decide whether a value passes the metric."""
    if ignores_revision(metric):
        return f"the query of metric {metric.name}"
    settings = [f"`{condition}`" for condition in (metric.success_condition, metric.failure_condition) if condition]
    settings += ["the rates in sequentialTest"] if metric.sequential_test else []
    settings += ["the tolerance and direction in comparison"] if metric.comparison else []
    return f"{listed(settings) or 'the conditions'} of metric {metric.name}"


def check_bad_metrics(evidence: Evidence) -> Iterator[Answer]:
    """Yield findings on whether a new revision can be promoted although its metrics are bad.

    Possible causes are a threshold that accepts the user's bad value, a `failureLimit` that is too high, a condition
    that can never fail, and `dryRun`. Conditions that can never pass are reported as well.
    """
    if not evidence.metrics:
        return
    checks = (_check_bad_values, _check_limits, _check_conditions, _check_unreal_results, _check_bad_from_the_start)
    answers = [answer for check in checks for answer in check(evidence)]
    yield from answers
    bad = evidence.results["bad-from-the-start"]
    if bad.outcome.healthy_at_s is None and not any(answer.verdict is Verdict.FAULT for answer in answers):
        message = "No. A revision that fails every metric from the start is not promoted"
        live = (
            f", although it is live for {bad.outcome.live_s:.0f} s"
            if bad.outcome.live_at_s is not None
            else " and never goes live"
        )
        yield BAD_METRICS.fine(f"{message}{live}.", bad)


def _check_bad_values(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding for each metric that does not fail with the bad value that the user gave.

    It is a fault if the value passes, unless a metric with the same name stops the revision in the other analysis.
    """
    given = [assumed for assumed in evidence.metrics if assumed.bad_given]
    for name in dict.fromkeys(assumed.metric.name for assumed in given):
        verdicts = [(assumed, assumed.verdict(assumed.bad)) for assumed in given if assumed.metric.name == name]
        missed = [(assumed, verdict) for assumed, verdict in verdicts if verdict.phase is not AnalysisPhase.FAILED]
        if not missed:
            continue
        assumed, verdict = missed[0]
        deciding = {verdict.phase for assumed, verdict in verdicts if not assumed.metric.dry_run}
        shown = evidence.get(f"only-{name}-is-bad")
        value = written_value(assumed.values.bad)
        remedy = f"correct {_threshold(assumed.metric)}, or the bad value"
        if deciding == {AnalysisPhase.SUCCESSFUL}:
            message = f"Metric {name} passes with the bad value {value}, so it does not stop such a revision."
            yield BAD_METRICS.fault("accepts-bad-value", message, remedy, shown)
        elif verdict.phase is AnalysisPhase.SUCCESSFUL:
            message = f"In {assumed.declared.where}, metric {name} passes with the bad value {value}."
            yield BAD_METRICS.warning("accepts-bad-value", message, remedy, shown)
        else:
            message = f"The bad value {value} is inconclusive, so it causes no automatic rollback: {verdict.message}."
            yield BAD_METRICS.warning("accepts-bad-value", message, remedy, shown)


def _check_limits(evidence: Evidence) -> Iterator[Answer]:
    good_once = evidence.get("good-once")
    for assumed in evidence.deciding:
        metric = assumed.metric
        measurements = plural(metric.wanted, "measurement")
        if assumed.declared.one_success_is_enough:
            message = (
                f"Metric {metric.name} passes with one success in {measurements}, because failureLimit "
                f"({metric.failure_limit}) is not below count."
            )
            if good_once and good_once.outcome.live_at_s is not None:
                message += f" A revision that passes only its first measurement {_outcome_text(good_once)}."
            remedy = f"set failureLimit below {metric.wanted}, for example to {min((metric.wanted - 1) // 2, 1)}"
            yield BAD_METRICS.fault("forgives-everything", message, remedy, good_once)
        elif assumed.declared.uses_failure_limit and metric.failure_limit >= LENIENT_FAILURE_SHARE * metric.wanted:
            message = f"Metric {metric.name} tolerates {plural(metric.failure_limit, 'failure')} in {measurements}."
            yield BAD_METRICS.warning("forgives-much", message, "lower failureLimit")


def _outcome_text(result: ScenarioResult) -> str:
    """Describe what happened to a new revision that went live, such as "is promoted" or "gets live traffic for 30s"."""
    if result.outcome.healthy_at_s is not None:
        return "is promoted"
    how_long = "and keeps it" if result.outcome.keeps_traffic else f"for {span(result.outcome.live_s)}"
    return f"gets live traffic {how_long}"


def _check_conditions(evidence: Evidence) -> Iterator[Answer]:
    deciding = evidence.deciding
    if cannot_fail := [assumed for assumed in deciding if assumed.bad is None and not assumed.fails_only_by_error]:
        message = (
            f"Some metrics did not fail for any sample query result: {_names(cannot_fail)}. "
            "They may be unable to stop a bad revision."
        )
        remedy = f"{_CHECK_CONDITIONS}, or give a failing value with --bad"
        if len(cannot_fail) == len(deciding) and all(is_searched_completely(assumed.metric) for assumed in deciding):
            yield BAD_METRICS.fault("cannot-fail", message, remedy, evidence.get("bad-from-the-start"), _SAMPLES)
        else:
            yield BAD_METRICS.warning("cannot-fail", message, remedy, rests_on=_SAMPLES)
    if web_checks := [assumed for assumed in deciding if assumed.fails_only_by_error]:
        message = (
            f"Some web checks accepted every sample response: {_names(web_checks)}. "
            "They stop a revision only if the request itself keeps failing."
        )
        yield BAD_METRICS.warning("cannot-fail", message, _CHECK_CONDITIONS, rests_on=_SAMPLES)
    if cannot_pass := [assumed for assumed in deciding if assumed.good is None]:
        message = (
            f"Some metrics did not pass for any sample query result: {_names(cannot_pass)}. "
            "A good revision cannot be simulated for them, so the other findings may be inaccurate."
        )
        remedy = f"{_CHECK_CONDITIONS}, or give a passing value with --good"
        yield BAD_METRICS.warning("cannot-pass", message, remedy, rests_on=_SAMPLES)


def _check_unreal_results(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding for each metric whose simulated results are not like those of its real query."""
    deciding = _once(evidence.deciding)
    for assumed in deciding:
        metric = assumed.metric
        good, bad = assumed.values.good, assumed.values.bad
        conditions = (metric.success_condition, metric.failure_condition)
        if unknown := [name for condition in conditions for name in unknown_fields(metric, condition)]:
            message = (
                f"Metric {metric.name} reads the field {unknown[0]}, which the {metric.provider} provider never "
                "returns. The other findings assume that you have corrected this."
            )
            remedy = f"use one of: {', '.join(provider_fields(metric))}"
            yield BAD_METRICS.fault("unknown-result-field", message, remedy, rests_on=FROM_MANIFEST)
        elif ignores_revision(metric):
            message = (
                f"The query of metric {metric.name} has no {{{{revision}}}}, so both revisions get the same data and "
                "the comparison is always Inconclusive. No release passes it without an operator."
            )
            remedy = "select the revision with {{revision}}"
            yield BAD_METRICS.fault("cannot-pass", message, remedy, rests_on=FROM_MANIFEST)
        elif not assumed.bad_given and isinstance(good, float) and isinstance(bad, float) and bad < 0 <= good:
            message = f"Metric {metric.name} fails only with a negative value, such as {written_value(bad)}."
            remedy = f"correct {_threshold(metric)}, or give a failing value with --bad"
            yield BAD_METRICS.warning("cannot-fail", message, remedy, rests_on=_SAMPLES)


def _names(metrics: list[AssumedMetric]) -> str:
    return listed([*dict.fromkeys(assumed.metric.name for assumed in metrics)])


def _check_bad_from_the_start(evidence: Evidence) -> Iterator[Answer]:
    """Yield a finding with the verdict FAULT if a simulation promoted a revision whose metrics were always bad.

    Yield nothing if the cause is a condition that can never fail or that accepts the user's bad value, because those
    have their own findings.
    """
    bad = evidence.results["bad-from-the-start"]
    deciding = evidence.deciding
    should_fail = [assumed for assumed in deciding if assumed.bad is not None and not assumed.bad_given]
    if bad.outcome.healthy_at_s is None or (deciding and not should_fail):
        return
    message = "A revision that fails every metric from the start is promoted"
    if not deciding:
        dry = [assumed.metric.name for assumed in evidence.metrics]
        message += f": {with_verb(dry, 'is a dry run', 'are dry runs')} and cannot fail the release"
    remedy = "make sure that at least one metric can fail the release and is not a dry run"
    yield BAD_METRICS.fault("promotes-what-is-bad", f"{message}.", remedy, bad, describe_evidence([bad]))

"""Advances an analysis run: adds new measurement results, computes the verdict, and schedules more measurements."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta

from attrs import asdict, evolve, field, frozen

from bluegreen.core.actions import Measure
from bluegreen.core.analysis.measurement import join_outcomes
from bluegreen.core.analysis.verdict import add_measurement, verdict
from bluegreen.core.placeholders import filled
from bluegreen.core.runs import AnalysisPhase, AnalysisRun, MetricResult
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import JSON, Analysis, Arg, Metric, PodTemplateHash, RevisionId, SecretKeyRef
from bluegreen.core.units import backoff_s

ERROR_BACKOFF_MAX_S = 60.0
"""Maximum backoff after consecutive measurement errors, in seconds."""
PREVIEW = "preview"
ACTIVE = "active"
_LATER_FIELDS = frozenset({"sequential_test"})
"""Fields that released versions lack. They are hashed only if set, so that an upgrade restarts no running analysis."""


@frozen
class RunContext:
    """The data that an analysis's arguments can refer to: the new and stable revisions, and the pod template."""

    revision: RevisionId
    stable: RevisionId | None = None
    template: Mapping[str, JSON] | None = field(default=None, repr=False)


@frozen
class Progress:
    """The result of `advance`: the updated analysis run, the measurements to take now, and when the next is due."""

    run: AnalysisRun
    tasks: tuple[Measure, ...] = ()
    when: datetime | None = None


def definition_of(analysis: Analysis) -> str:
    """Return a hash of the analysis's configuration, used to detect that it was edited after a run started."""
    fields = asdict(analysis, filter=lambda attribute, value: value is not None or attribute.name not in _LATER_FIELDS)
    text = json.dumps(fields, sort_keys=True, default=str)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def advance(
    analysis: Analysis, run: AnalysisRun, outcomes: Iterable[Outcome], about: RunContext, now: datetime
) -> Progress:
    """Add finished measurements (`outcomes`) to an analysis run, and return the updated run and what to measure next.

    Measurements of other runs are ignored, and a finished run is returned unchanged. This function is pure. The order
    of the metrics and of the measurements does not affect the result.
    """
    if run.phase.is_terminal:
        return Progress(run)
    by_key = {(outcome.key.metric, outcome.key.number): outcome for outcome in outcomes if outcome.key.run == run.id}
    known = resolve_args(analysis.args, about)
    results = tuple(_take_outcomes(metric, run, by_key, known) for metric in analysis.metrics)
    if about.stable is None:
        results = tuple(map(_without_baseline, analysis.metrics, results, strict=True))
    phase = verdict(results)
    if phase.is_terminal:
        results = tuple(result.stopped(phase) for result in results)
        message = "; ".join(result.message for result in results if result.phase is phase and not result.dry_run)
        message = message or "all metrics are dry runs, which do not affect the verdict"
        return Progress(evolve(run, phase=phase, message=message, finished_at=now, metrics=results))
    run = evolve(run, metrics=results)
    tasks = list[Measure]()
    due_times = list[datetime]()
    for metric, result in zip(analysis.metrics, results, strict=True):
        if result.phase.is_terminal:
            continue
        due = _due(metric, result, run)
        if due <= now:
            tasks += _tasks(metric, result, run, analysis.args, known, about)
        else:
            due_times.append(due)
    return Progress(run, tuple(tasks), min(due_times, default=None))


def _take_outcomes(
    metric: Metric, run: AnalysisRun, outcomes: Mapping[tuple[str, int], Outcome], known: Mapping[str, str]
) -> MetricResult:
    """Return the metric's results in this analysis run, after adding the awaited measurement if it has finished.

    `outcomes` holds the finished measurements, keyed by metric name and measurement number. `known` holds the values
    for the placeholders in the metric's query.
    """
    result = evolve(run.metric(metric.name), dry_run=metric.dry_run)
    if not result.query:
        result = evolve(result, query=filled(metric.query, known, metric.provider))
    if result.phase.is_terminal:
        return result
    if not metric.both:
        outcome = outcomes.get((metric.name, result.taken))
        return add_measurement(metric, result, outcome) if outcome else result
    halves = {half.key.metric: half for half in result.half}
    for side in (PREVIEW, ACTIVE):
        name = f"{metric.name}/{side}"
        if outcome := outcomes.get((name, result.taken)):
            halves.setdefault(name, outcome)
    if len(halves) == 2:
        both = join_outcomes(halves[f"{metric.name}/{PREVIEW}"], halves[f"{metric.name}/{ACTIVE}"])
        return add_measurement(metric, result, both)
    return evolve(result, half=tuple(halves.values()))


def _without_baseline(metric: Metric, result: MetricResult) -> MetricResult:
    """Keep a comparison from passing when there is no stable revision, so that both sides measured the new one."""
    if metric.comparison is None or result.phase is not AnalysisPhase.SUCCESSFUL:
        return result
    message = f"metric {metric.name}: there is no stable revision to compare with"
    return evolve(result, phase=AnalysisPhase.INCONCLUSIVE, message=message)


def _due(metric: Metric, result: MetricResult, run: AnalysisRun) -> datetime:
    """Return when the metric's next measurement is due.

    The first is due after the initial delay. Each later one is due one interval after the previous one finished. After
    an error, exponential backoff replaces the interval.
    """
    if result.last_finished_at is None:
        return run.started_at + timedelta(seconds=metric.initial_delay_seconds)
    if result.consecutive_error:
        return result.last_finished_at + timedelta(seconds=error_backoff_s(metric, result.consecutive_error))
    wait_s = metric.interval_seconds or metric.error_backoff_seconds  # no interval: retry until there is data
    return result.last_finished_at + timedelta(seconds=wait_s)


def error_backoff_s(metric: Metric, errors: int) -> float:
    """Return the seconds to wait after this many consecutive measurement errors."""
    first_s = metric.error_backoff_seconds
    return backoff_s(min(errors, 11), first_s, max(ERROR_BACKOFF_MAX_S, first_s))  # at most ten doublings


def _tasks(
    metric: Metric,
    result: MetricResult,
    run: AnalysisRun,
    args: tuple[Arg, ...],
    known: Mapping[str, str],
    about: RunContext,
) -> list[Measure]:
    """Return the `Measure` actions for the metric's next measurement.

    Most metrics need one action. A metric that measures both the preview and the active revision needs one for each
    revision whose result has not arrived yet.
    """
    secrets: dict[str, SecretKeyRef] = {arg.name: arg.secret for arg in args if arg.secret}

    def measure(name: str, known: Mapping[str, str]) -> Measure:
        key = Key(run.revision, run.attempt, run.id, name, result.taken)
        query = filled(metric.query, known, metric.provider)
        return Measure(key, metric.provider, query, metric.timeout_seconds, secrets, _metric=metric)

    if not metric.both:
        return [measure(metric.name, known)]
    finished = {outcome.key.metric for outcome in result.half}
    sides = {PREVIEW: about.revision, ACTIVE: about.stable or about.revision}
    names = {f"{metric.name}/{side}": revision for side, revision in sides.items()}
    return [measure(name, {**known, "revision": revision}) for name, revision in names.items() if name not in finished]


def resolve_args(args: tuple[Arg, ...], about: RunContext) -> dict[str, str]:
    """Return the current value of each analysis argument, keyed by its placeholder name (`args.NAME`).

    Secret arguments are omitted, because they are read only when the query is sent. An argument that refers to a
    missing pod template field is omitted too. Its placeholder then stays in the query, and the engine refuses to send
    it.
    """
    values: dict[str, str] = {}
    for arg in args:
        if arg.pod_template_hash is PodTemplateHash.LATEST:
            values[f"args.{arg.name}"] = about.revision
        elif arg.pod_template_hash is PodTemplateHash.STABLE:
            values[f"args.{arg.name}"] = about.stable or about.revision
        elif arg.field and (value := _field_value(about.template, arg.field)) is not None:
            values[f"args.{arg.name}"] = value
    return values


def _field_value(template: JSON, path: str) -> str | None:
    """Return the value at a path like `spec.template.metadata.labels['app']` or `...containers[0].image`, or None."""
    node = template
    for part in _split_path(path.removeprefix("spec.template").removeprefix(".")):
        if isinstance(node, Mapping):
            node = node.get(part)
        elif isinstance(node, list) and part.isdecimal() and int(part) < len(node):
            node = node[int(part)]
        else:
            node = None
    if isinstance(node, bool):
        return str(node).lower()
    return str(node) if isinstance(node, str | int | float) else None


def _split_path(path: str) -> list[str]:
    """Split a path into its dot-separated names and its bracketed keys, which may be quoted."""
    parts = list[str]()
    while path:
        if path[0] == "[":
            inside, _, path = path[1:].partition("]")
            parts.append(inside.strip("'\""))
        else:
            end = min((index for index in (path.find("."), path.find("[")) if index >= 0), default=len(path))
            parts.append(path[:end])
            path = path[end:]
        path = path.removeprefix(".")
    return parts

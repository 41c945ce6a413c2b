"""Read one metric of an analysis, with its arguments substituted."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from attrs import evolve, frozen

from bluegreen.core.conditions import ConditionError, compiled
from bluegreen.core.spec import Metric, PolicySource, SecretKeyRef
from bluegreen.core.spec.check import metric_problems
from bluegreen.core.units import UnitError, duration_s
from bluegreen.errors import nearest
from bluegreen.manifests.analysis.metric_rules import SETTINGS, MetricSetting, SettingsBySource, settings_for
from bluegreen.manifests.analysis.provider import ProviderQuery, provider
from bluegreen.manifests.analysis.substitution import CONDITIONS, SubstitutedText, Substitution
from bluegreen.manifests.schema.fields import Field, fields, mapping, report_unknown
from bluegreen.manifests.schema.readers import integer, text
from bluegreen.manifests.schema.table import INTEGER_OR_STRING, STRING, FieldRow, Table, reads
from bluegreen.manifests.syntax.problems import Path
from bluegreen.plugins import METRICS, installed

NAME_MAX = 128
"""Maximum length of a metric name, in characters."""
_MARGIN_S = 5.0
"""Seconds added to a provider's own maximum duration to get the measurement timeout."""
_ALIASES: Mapping[str, str] = {
    **dict.fromkeys(("successCriteria", "criteria", "condition", "passCondition", "expression"), "successCondition"),
    **dict.fromkeys(("failureCriteria", "failCondition", "errorCondition"), "failureCondition"),
    **dict.fromkeys(("maxFailures", "failureThreshold", "allowedFailures", "maxFailed"), "failureLimit"),
    **dict.fromkeys(("maxInconclusive", "inconclusiveThreshold"), "inconclusiveLimit"),
    **dict.fromkeys(("maxConsecutiveErrors", "maxErrors", "errorLimit"), "consecutiveErrorLimit"),
    **dict.fromkeys(("successThreshold", "consecutiveSuccesses"), "consecutiveSuccessLimit"),
    **dict.fromkeys(("iterations", "measurements", "samples", "times", "repeat"), "count"),
    **dict.fromkeys(("period", "periodSeconds", "frequency", "every", "intervalSeconds"), "interval"),
    **dict.fromkeys(("delay", "startDelay", "initialDelaySeconds"), "initialDelay"),
}
"""Maps field names from older Argo versions, Kubernetes probes and other tools to the correct metric field."""
_ELSEWHERE: Mapping[str, str] = {
    **dict.fromkeys(("query", "address", "url", "jsonPath", "headers"), "provider, under the provider's name"),
    **dict.fromkeys(("threshold", "thresholdRange", "min", "max"), "successCondition, such as result[0] >= 0.99"),
    **dict.fromkeys(SETTINGS.readers, "a RolloutPolicy, under metrics and this metric's name"),
    "dryRun": "the template's spec, as dryRun: [{metricName: NAME}]",
    "measurementRetention": "the template's spec, next to metrics",
    "args": "the template's spec, next to metrics",
}
_LOOP = re.compile(r"\b(?:all|any|none|one|filter|map|count|sum)\(")
"""Matches the start of an expr-lang function whose second argument uses `#`."""
_RELATED_FIELDS = ("count", "interval", "failureLimit", "inconclusiveLimit", "consecutiveSuccessLimit")
"""The metric fields whose values must be consistent with each other."""


@frozen(eq=False)
class ResolvedMetric:
    """An analysis metric after its arguments were substituted, with its location in the manifest.

    - `template`: the name of the template or Rollout field that contains the metric.
    - `settings`: the policy settings that apply to it.
    - `valid`: whether it has no errors.
    - `secrets`: the secrets that its provider needs in addition to those in the query.
    - `gives_list`: whether its result is known to be a list.

    `at` and `query` are the manifest fields of the metric and of its query, at which errors are reported.
    """

    at: Field
    query: Field
    template: str
    metric: Metric
    settings: Mapping[str, MetricSetting]
    valid: bool
    secrets: tuple[SecretKeyRef, ...] = ()
    gives_list: bool = False


@reads(STRING)
def _name(at: Field) -> str:
    name = text(at)
    if len(name) > NAME_MAX:
        at.fail(f"the name is too long ({len(name)} characters)", f"the maximum is {NAME_MAX}")
    return name


@reads(INTEGER_OR_STRING)
def _integer(at: Field) -> int:
    """Read an integer, which may be written as a string."""
    if isinstance(at.value, str) and re.fullmatch("-?[0-9]{1,9}", at.value):
        return int(at.value)
    return integer(at)


@reads(INTEGER_OR_STRING)
def _count(at: Field) -> int | None:
    return _integer(at) or None  # Argo treats 0 as unset


@reads(STRING)
def _duration_s(at: Field) -> float:
    if not isinstance(at.value, str):
        at.type_error(
            "a duration", f"write {at.value}s" if type(at.value) is int else "use a value such as 30s, 5m or 1h30m"
        )
    try:
        return duration_s(at.value)
    except UnitError as error:
        at.fail(str(error), error.remedy)


METRIC = Table(
    FieldRow(
        "name", _name, "The name of the metric. Must be unique in the analysis.", required=("a metric needs a name", "")
    ),
    FieldRow(
        "interval",
        _duration_s,
        "The time between measurements, such as 30s. Required if count is 2 or more.",
        attribute="interval_seconds",
        default="",
    ),
    FieldRow(
        "initialDelay",
        _duration_s,
        "The delay before the first measurement, such as 1m.",
        attribute="initial_delay_seconds",
        default="{}s",
    ),
    FieldRow("count", _count, "The number of measurements.", default="1"),
    FieldRow("failureLimit", _integer, "The number of failed measurements to tolerate, or -1 for any number."),
    FieldRow("inconclusiveLimit", _integer, "The number of inconclusive measurements to tolerate."),
    FieldRow("consecutiveErrorLimit", _integer, "The number of provider errors in a row to tolerate."),
    FieldRow(
        "consecutiveSuccessLimit",
        _integer,
        "The metric passes as soon as this many measurements in a row succeed.",
        default="",
    ),
    # `metric` also compiles the conditions.
    FieldRow("successCondition", text, "An expression that is true for a good measurement, such as result[0] >= 0.99."),
    FieldRow("failureCondition", text, "An expression that is true for a bad measurement, such as result[0] > 500."),
    FieldRow(
        "provider",
        provider,
        "The system to query, and the query. Set exactly one provider.",
        required=("a metric needs a provider", ""),
    ),
    model=Metric,
)


@reads(METRIC.schema)
def known_fields(at: Field) -> Field:
    """Report each unknown field name in the metric `at`, with a suggested correction. Return `at` unchanged.

    Unknown fields are errors, because ignoring a misspelled condition could make every measurement pass. Only the field
    names are checked here. The values are read later, after arguments are substituted. Raises `Unreadable` if the
    metric is not a mapping.
    """
    for key in mapping(at):
        child = at.child(key)
        if key in METRIC.readers or at.problems.full:
            continue
        if key in _ALIASES:
            child.error("unknown field", f"did you mean {_ALIASES[key]}?", key=True)
        elif key in _ELSEWHERE or nearest(key, METRIC.readers):
            report_unknown(child, METRIC.readers, _ELSEWHERE, siblings=at.value)
        elif key in installed(METRICS):
            child.error("unknown field", f"write provider: {{{key}: ...}}", key=True)
            at.document.reported.add((*at.path, "provider"))  # do not also report the provider as missing
        else:
            child.error("unknown field", f"valid metric fields: {', '.join(METRIC.readers)}", key=True)
    return at


def metric(at: Field, template: str, substitution: Substitution, settings: SettingsBySource) -> ResolvedMetric:
    """Substitute arguments into a metric, then read and validate it. Raises `Unreadable` if it cannot be read."""
    at = substitution.metric(at)
    conditions = dict.fromkeys(CONDITIONS, lambda condition: _condition(condition, substitution.texts))
    declared = fields(at, {**METRIC.readers, **conditions}, METRIC.required)
    provider_query: ProviderQuery = declared.pop("provider")
    overrides = settings_for(settings, template, declared["name"])
    if _skip_consistency_check(at, substitution, declared):
        declared = {key: value for key, value in declared.items() if key not in _RELATED_FIELDS}
    values = METRIC.attributes(declared)
    values |= SETTINGS.attributes({key: setting.value for key, setting in overrides.items()})
    result = Metric(provider=provider_query.name, query=provider_query.query, **values)
    if "minSamples" in overrides and overrides["minSamples"].source is not PolicySource.ROLLOUT and not result.both:
        # A default applies to metrics with any count, so cap it at this metric's count.
        result = evolve(result, min_samples=min(overrides["minSamples"].value, result.wanted))
    if "timeoutSeconds" not in overrides:
        result = evolve(result, timeout_seconds=max(result.timeout_seconds, provider_query.takes_s + _MARGIN_S))
    if provider_query.success_condition and not (
        result.success_condition or result.failure_condition or result.comparison or result.sequential_test
    ):
        result = evolve(
            result,
            success_condition=provider_query.success_condition,
            failure_condition=provider_query.failure_condition,
        )
        _check_default_conditions(provider_query)
    valid = (
        at.valid
        and all(setting.at.valid for setting in overrides.values())
        and _check_consistency(at, result, overrides)
    )
    return ResolvedMetric(
        at, provider_query.at, template, result, overrides, valid, provider_query.secrets, provider_query.gives_list
    )


def _skip_consistency_check(at: Field, substitution: Substitution, declared: Mapping[str, Any]) -> bool:
    """Return True to skip the check that a metric's `count` and limits, such as `failureLimit`, fit together.

    The check is skipped in two cases:

    - One of these fields uses an argument that has no value yet.
    - The template is being validated without a Rollout, and the metric has an `interval` but no `count`. Such a metric
      runs forever, as in a canary's background analysis. This function reports a warning for it.
    """
    if not substitution.open.isdisjoint(_RELATED_FIELDS):
        return True
    endless = substitution.arguments.open is not None and not declared.get("count") and bool(declared.get("interval"))
    if endless:
        message = "without a count the metric is measured forever, so a blue-green release cannot use it"
        at.child("count").warn(message, "set a count, for example count: 5", rule="endless")
    return endless


def _check_consistency(at: Field, metric: Metric, overrides: Mapping[str, MetricSetting]) -> bool:
    """Check that a metric's fields are valid and fit together. Return True if they do.

    `overrides` holds the fields that a RolloutPolicy sets for this metric. An error in one of those is reported in the
    policy, and any other error in the metric.
    """
    problems = metric_problems(metric)
    for problem in problems:
        key = str(problem.path[0])
        rest = problem.path[1:]
        child = overrides[key].at.descend(rest) if key in overrides else at.child(key)
        child.error(problem.message, problem.remedy)
    return not problems


def _condition(at: Field, texts: Mapping[Path, SubstitutedText]) -> str:
    """Read a success or failure condition and compile it, so that errors appear at load time and not in a release."""
    source = "" if at.value == "" else text(at).rstrip()
    if not source:
        return ""
    try:
        compiled(source)
    except ConditionError as error:
        index = _index(source, error.line, error.column)
        substituted = texts.get(at.path)
        one_line = " ".join(source.split())
        suffix = (
            f" (after substituting arguments: {one_line if len(one_line) <= 100 else one_line[:99] + '…'})"
            if substituted and not substituted.guessed
            else ""
        )
        is_cut = index >= len(source) and _LOOP.search(source)
        remedy = "put the condition in quotes, because in YAML a # after a space starts a comment" if is_cut else ""
        remedy = error.remedy or remedy
        at.error(f"{error.message}{suffix}", remedy, index=substituted.origin(index) if substituted else index)
    return source


def _index(source: str, line: int, column: int) -> int:
    """Convert a line and a column, both starting at 1, to an offset in `source`."""
    return sum(len(text_line) for text_line in source.splitlines(keepends=True)[: line - 1]) + max(column, 1) - 1


def _check_default_conditions(provider_query: ProviderQuery) -> None:
    try:
        for condition in filter(None, (provider_query.success_condition, provider_query.failure_condition)):
            compiled(condition)
    except ConditionError as error:
        provider_query.at.error(
            f"the provider's default condition is invalid: {error.message}", "set a successCondition", key=True
        )

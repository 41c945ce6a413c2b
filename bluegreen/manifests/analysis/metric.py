"""Reads one metric, after its arguments were substituted."""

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
from bluegreen.manifests.schema.fields import Field, Reader, fields, mapping, report_unknown, snake_case
from bluegreen.manifests.schema.readers import integer, text
from bluegreen.manifests.syntax.problems import Path
from bluegreen.plugins import METRICS, installed

NAME_MAX = 128
"""The longest name of a metric."""
_MARGIN_S = 5.0
"""Added to the timeout of a provider that says how long it takes at most."""
_CALLED: Mapping[str, str] = {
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
"""Our names for what older versions of Argo, Kubernetes' probes and other tools call otherwise."""
_ELSEWHERE: Mapping[str, str] = {
    **dict.fromkeys(("query", "address", "url", "jsonPath", "headers"), "the provider, under its name"),
    **dict.fromkeys(("threshold", "thresholdRange", "min", "max"), "successCondition: result[0] >= 0.99, for instance"),
    **dict.fromkeys(SETTINGS, "a RolloutPolicy, under metrics and this metric's name"),
    "dryRun": "the template itself, as dryRun: [{metricName: NAME}]",
    "measurementRetention": "the template itself, beside metrics",
    "args": "the template itself, beside metrics",
}
_NUMBERS = ("count", "interval", "failureLimit", "inconclusiveLimit", "consecutiveSuccessLimit")
"""The fields that have to fit together."""


@frozen(eq=False)
class ResolvedMetric:
    """A metric, with the places of itself and of its provider's `query`.

    `template` is the name of the template or field that it is in, `settings` are those that policies have for it.
    `fine`: it has no errors. `secrets` are those that its provider needs beside the ones in the query; `gives_list`: it
    surely gives a list.
    """

    at: Field
    query: Field
    template: str
    metric: Metric
    settings: Mapping[str, MetricSetting]
    fine: bool
    secrets: tuple[SecretKeyRef, ...] = ()
    gives_list: bool = False


def known_fields(at: Field) -> Field:
    """Reports the fields that no metric has, each with its name here: without it everything might pass. Gives the
    metric back; its values are read once arguments are substituted. Raises `Unreadable` if it is none."""
    for key in mapping(at):
        here = at.child(key)
        if key in METRIC or at.problems.full:
            continue
        if key in _CALLED:
            here.error("unknown field", f"it is called {_CALLED[key]} here", key=True)
        elif key in _ELSEWHERE or nearest(key, METRIC):
            report_unknown(here, METRIC, _ELSEWHERE, siblings=at.value)
        elif key in installed(METRICS):
            here.error("unknown field", f"write provider: {{{key}: ...}}", key=True)
            at.document.reported.add((*at.path, "provider"))  # that it is missing goes without saying
        else:
            here.error("unknown field", _ALL, key=True)
    return at


def metric(at: Field, template: str, substitution: Substitution, settings: SettingsBySource) -> ResolvedMetric:
    """The metric of a field, with its arguments substituted. Raises `Unreadable` if it is none."""
    at = substitution.metric(at)
    readers = {**METRIC, **dict.fromkeys(CONDITIONS, lambda one: _condition(one, substitution.texts))}
    required = {"name": ("a metric needs a name", ""), "provider": ("what is asked for its values?", "")}
    found = fields(at, readers, required)
    asked: ProviderQuery = found.pop("provider")
    said = settings_for(settings, template, found["name"])
    if _is_open(at, substitution, found):
        found = {key: value for key, value in found.items() if key not in _NUMBERS}
    values = {_NAMES[key]: value for key, value in found.items()}
    values |= {snake_case(key): one.value for key, one in said.items()}
    read = Metric(provider=asked.name, query=asked.query, **values)
    if "minSamples" in said and said["minSamples"].source is not PolicySource.ROLLOUT and not read.both:
        read = evolve(read, min_samples=min(said["minSamples"].value, read.wanted))  # it is for metrics of any count
    if "timeoutSeconds" not in said:
        read = evolve(read, timeout_seconds=max(read.timeout_seconds, asked.takes_s + _MARGIN_S))
    if asked.success_condition and not (read.success_condition or read.failure_condition or read.comparison):
        read = evolve(read, success_condition=asked.success_condition, failure_condition=asked.failure_condition)
        _check_default_conditions(asked)
    fine = at.valid and all(one.at.valid for one in said.values()) and _fits(at, read, said)
    return ResolvedMetric(at, asked.at, template, read, said, fine, asked.secrets, asked.gives_list)


def _is_open(at: Field, substitution: Substitution, found: Mapping[str, Any]) -> bool:
    """Whether the numbers fit together cannot be said: one of them is not known, or the template is for canaries."""
    if not substitution.open.isdisjoint(_NUMBERS):
        return True
    endless = substitution.arguments.open is not None and not found.get("count") and bool(found.get("interval"))
    if endless:
        message = "without a count it measures for ever: no blue-green release can use it"
        at.child("count").warn(message, "write count: 5, for instance", rule="endless")
    return endless


def _fits(at: Field, metric: Metric, said: Mapping[str, MetricSetting]) -> bool:
    """Whether its fields fit together. An error is reported where it can be corrected: here, or in the policy."""
    problems = metric_problems(metric)
    for problem in problems:
        key = str(problem.path[0])
        rest = problem.path[1:]
        here = said[key].at.descend(rest) if key in said else at.child(key)
        here.error(problem.message, problem.remedy)
    return not problems


def _condition(at: Field, texts: Mapping[Path, SubstitutedText]) -> str:
    """A condition, compiled now, so that it does not fail when a release depends on it."""
    source = "" if at.value == "" else text(at).rstrip()
    if not source:
        return ""
    try:
        compiled(source)
    except ConditionError as error:
        index = _index(source, error.line, error.column)
        filled = texts.get(at.path)
        words = " ".join(source.split())
        shown = (
            f" (with its arguments: {words if len(words) <= 100 else words[:99] + '…'})"
            if filled and not filled.guessed
            else ""
        )
        at.error(f"{error.message}{shown}", error.remedy, index=filled.origin(index) if filled else index)
    return source


def _index(source: str, line: int, column: int) -> int:
    """The character at a line and a column, both from 1."""
    return sum(len(one) for one in source.splitlines(keepends=True)[: line - 1]) + max(column, 1) - 1


def _check_default_conditions(asked: ProviderQuery) -> None:
    try:
        for condition in filter(None, (asked.success_condition, asked.failure_condition)):
            compiled(condition)
    except ConditionError as error:
        asked.at.error(f"its own condition cannot be used: {error.message}", "write a successCondition", key=True)


def _name(at: Field) -> str:
    name = text(at)
    if len(name) > NAME_MAX:
        at.fail(f"a name of {len(name)} characters", f"the most is {NAME_MAX}")
    return name


def _whole(at: Field) -> int:
    """A whole number, or a text that is one."""
    if isinstance(at.value, str) and re.fullmatch("-?[0-9]{1,9}", at.value):
        return int(at.value)
    return integer(at)


def _count(at: Field) -> int | None:
    return _whole(at) or None  # in Argo, 0 is as good as absent


def _duration_s(at: Field) -> float:
    if not isinstance(at.value, str):
        at.type_error("a time", f"write {at.value}s" if type(at.value) is int else "write it like 30s, 5m or 1h30m")
    try:
        return duration_s(at.value)
    except UnitError as error:
        at.fail(str(error), error.remedy)


METRIC: Mapping[str, Reader] = {
    "name": _name,
    "interval": _duration_s,
    "initialDelay": _duration_s,
    "count": _count,
    "failureLimit": _whole,
    "inconclusiveLimit": _whole,
    "consecutiveErrorLimit": _whole,
    "consecutiveSuccessLimit": _whole,
    **dict.fromkeys(CONDITIONS, text),  # compiled in `metric`
    "provider": provider,
}
_ALL = f"a metric has {', '.join(METRIC)}"
_NAMES: Mapping[str, str] = {
    **{key: snake_case(key) for key in METRIC},
    "interval": "interval_seconds",
    "initialDelay": "initial_delay_seconds",
}
"""The attributes of `Metric` by the names of their fields."""

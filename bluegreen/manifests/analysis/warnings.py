"""Warnings about analyses that are valid but probably do not do what the user intended."""

from __future__ import annotations

import re
from collections.abc import Iterator

from bluegreen.core.conditions import compiled
from bluegreen.core.spec import BlueGreen
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.manifests.analysis.job_conditions import warn_of_job_conditions
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.provider import FUNCTION
from bluegreen.manifests.analysis.provider_fields import provider_fields, unknown_fields
from bluegreen.manifests.analysis.resolution import ResolvedAnalysis
from bluegreen.manifests.analysis.statistics import warn_of_statistics
from bluegreen.manifests.analysis.substitution import placeholder_names
from bluegreen.manifests.analysis.templates import DeclaredAnalysis
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.syntax.problems import shortened

_STRING_LITERAL = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""")
_RESULT = re.compile(r"(?<![\w.])result\b")


def warn_of_analysis(
    declared: DeclaredAnalysis, resolved: ResolvedAnalysis, strategy: BlueGreen, namespace: str
) -> None:
    """Report the warnings for a Rollout's analysis. The analysis must have no errors."""
    before = declared.at.path[-1] == PRE_ANALYSIS
    wrong = strategy.active_service
    right = strategy.preview_service
    reason = "active Service, which does not route to the new revision yet"
    if not before:
        wrong, right = right, wrong
        reason = "preview Service, but after the promotion live traffic goes through the active Service"
    _warn_all_dry_run(declared, resolved)
    warn_of_metrics(resolved)
    for entry in resolved.metrics:
        if wrong and not entry.metric.both:
            remedy = f"use {right}" if right else "select the new revision with podTemplateHashValue: Latest"
            message = f"{declared.at.path[-1]} queries {wrong}, the {reason}"
            for target in _fields_naming_host(_host_pattern(wrong, namespace), entry, declared):
                target.warn(message, remedy, rule="other-service")


def warn_of_metrics(resolved: ResolvedAnalysis) -> None:
    """Report the metric warnings that do not depend on a rollout."""
    for entry in resolved.metrics:
        _warn_function_provider(entry)
        _warn_failure_limit(entry)
        _warn_conditions(entry)
        warn_of_statistics(entry)
        warn_of_job_conditions(entry)


def _warn_all_dry_run(declared: DeclaredAnalysis, resolved: ResolvedAnalysis) -> None:
    if resolved.analysis is not None and all(metric.dry_run for metric in resolved.analysis.metrics):
        target = declared.at.child("dryRun")
        location = target if target.value is not None else declared.at
        message = "every metric is in dry-run mode, so the analysis cannot fail"
        location.warn(message, "remove at least one metric from dryRun", key=True, rule="all-dry-run")


def _warn_function_provider(entry: ResolvedMetric) -> None:
    if entry.metric.provider == FUNCTION:
        message = "the function provider only works in a Python program that imports bluegreen"
        entry.query.warn(message, "use command: {argv: [PROGRAM]} instead", key=True, rule="needs-program")


def _warn_failure_limit(entry: ResolvedMetric) -> None:
    metric = entry.metric
    if metric.failure_limit >= metric.wanted > 1 and not metric.consecutive_success_limit:
        message = f"failureLimit is not less than count ({metric.wanted}), so a single success passes the metric"
        entry.at.child("failureLimit").warn(message, "lower failureLimit", rule="hardly-fails")


def _warn_conditions(entry: ResolvedMetric) -> None:
    metric = entry.metric
    for key, source in (("successCondition", metric.success_condition), ("failureCondition", metric.failure_condition)):
        if source and not _RESULT.search(_STRING_LITERAL.sub("", compiled(source).cel)):
            target = entry.at.child(key)
            # Do not warn about a provider's default condition, which the manifest's author did not write.
            if target.value is not None:
                message = "the condition does not depend on the measured result"
                target.warn(message, "use the variable `result` in the condition", rule="nothing-judged")
        if unknown := unknown_fields(metric, source):
            message = f'the result of the {metric.provider} provider has no field "{shortened(unknown[0])}"'
            remedy = f"use one of: {shortened(', '.join(provider_fields(metric)), 100)}"
            entry.at.child(key).warn(message, remedy, rule="unknown-result-field")
    if not (metric.success_condition or metric.failure_condition or metric.comparison or metric.sequential_test):
        message = "the metric has no conditions, so every measurement succeeds"
        entry.at.child("name").warn(message, "add a successCondition or a failureCondition", rule="nothing-judged")


def _fields_naming_host(host: re.Pattern[str], entry: ResolvedMetric, declared: DeclaredAnalysis) -> Iterator[Field]:
    """Yield the manifest fields at which to warn that a metric queries the wrong Service.

    `host` matches that Service's host name. If the name is written in the metric's query, the query field is yielded.
    If the name comes from an argument that the Rollout passes, that argument is yielded.
    """
    for at in _string_fields(entry.at.child("provider")):
        if not host.search(str(at.value)):
            continue
        original = _original(at.document.value, at.path)
        if isinstance(original, str) and host.search(original):
            yield at
        else:
            used = set(placeholder_names(original))
            sources = [
                arg.at.child("value")
                for arg in declared.args
                if arg.name in used and arg.value and arg.value in at.value
            ]
            yield from sources or (at,)


def _host_pattern(service: str, namespace: str) -> re.Pattern[str]:
    """Build a regular expression that finds a Service's host name in a metric query.

    It matches the name as the host of a URL, and the long form with `.svc` anywhere. The bare name is not matched
    elsewhere, because it could be a label value, a namespace or part of a path.
    """
    short = re.escape(service)
    namespaced = rf"{re.escape(service)}\.{re.escape(namespace)}"
    qualified = rf"{namespaced}\.svc(?:\.[a-z0-9-]+)*"
    return re.compile(rf"(?:://(?:[^\s/?#@]*@)?(?:{qualified}|{namespaced}|{short})|(?<![\w.-]){qualified})(?![\w.-])")


def _original(value: object, path: tuple[str | int, ...]) -> object:
    """Return the value at `path` in the original document, before arguments were substituted."""
    for part in path:
        if isinstance(value, dict):
            value = value.get(part)
        elif isinstance(value, list) and isinstance(part, int):
            value = value[part]
    return value


def _string_fields(at: Field) -> Iterator[Field]:
    if isinstance(at.value, str):
        yield at
    for child in at.children():
        yield from _string_fields(child)

"""Warnings about an analysis that is valid, but perhaps not what was meant."""

from __future__ import annotations

import re
from collections.abc import Iterator

from bluegreen.core.conditions import compiled
from bluegreen.core.spec import BlueGreen
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.provider import FUNCTION
from bluegreen.manifests.analysis.resolution import ResolvedAnalysis
from bluegreen.manifests.analysis.substitution import placeholder_names
from bluegreen.manifests.analysis.templates import DeclaredAnalysis
from bluegreen.manifests.schema.fields import Field

_TEXT = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""")
_RESULT = re.compile(r"(?<![\w.])result\b")


def warn_of_analysis(
    declared: DeclaredAnalysis, resolved: ResolvedAnalysis, strategy: BlueGreen, namespace: str
) -> None:
    """Reports the warnings about an analysis without errors."""
    before = declared.at.path[-1] == PRE_ANALYSIS
    wrong = strategy.active_service
    right = strategy.preview_service
    what = "active Service, and not yet the new revision's"
    if not before:
        wrong, right = right, wrong
        what = "preview Service, and what was promoted is behind the active one"
    _dry_runs(declared, resolved)
    warn_of_metrics(resolved)
    for found in resolved.metrics:
        if wrong and not found.metric.both:
            remedy = f"write {right}" if right else "measure the new revision: podTemplateHashValue: Latest names it"
            message = f"{declared.at.path[-1]} asks about {wrong}: that is the {what}"
            for here in _places_that_name(_host_names(wrong, namespace), found, declared):
                here.warn(message, remedy, rule="other-service")


def warn_of_metrics(resolved: ResolvedAnalysis) -> None:
    """Reports the warnings about metrics by themselves, whatever rollout they are for."""
    for found in resolved.metrics:
        _function(found)
        _limits(found)
        _conditions(found)


def _dry_runs(declared: DeclaredAnalysis, resolved: ResolvedAnalysis) -> None:
    if resolved.analysis is not None and all(metric.dry_run for metric in resolved.analysis.metrics):
        here = declared.at.child("dryRun")
        where = here if here.value is not None else declared.at
        message = "every metric is a dry run: nothing that is measured matters"
        where.warn(message, "leave one out of dryRun", key=True, rule="all-dry-run")


def _function(found: ResolvedMetric) -> None:
    if found.metric.provider == FUNCTION:
        message = "only a program that imports the library has one"
        found.query.warn(message, "write command: {argv: [PROGRAM]}", key=True, rule="needs-program")


def _limits(found: ResolvedMetric) -> None:
    metric = found.metric
    if metric.count and metric.failure_limit >= metric.wanted and not metric.consecutive_success_limit:
        message = f"failureLimit is as much as count ({metric.wanted}): one success is enough, whatever else fails"
        found.at.child("failureLimit").warn(message, "lower it", rule="hardly-fails")


def _conditions(found: ResolvedMetric) -> None:
    metric = found.metric
    for key, source in (("successCondition", metric.success_condition), ("failureCondition", metric.failure_condition)):
        if source and not _RESULT.search(_TEXT.sub("", compiled(source).cel)):
            here = found.at.child(key)
            # A condition of the provider's own is no matter of the manifest's author.
            if here.value is not None:
                message = "this does not depend on what is measured"
                here.warn(message, "write a condition on result", rule="nothing-judged")
    if not metric.success_condition and not metric.failure_condition and metric.comparison is None:
        message = "nothing is judged: whatever is measured is a success"
        found.at.child("name").warn(message, "write a successCondition or a failureCondition", rule="nothing-judged")


def _places_that_name(host: re.Pattern[str], found: ResolvedMetric, declared: DeclaredAnalysis) -> Iterator[Field]:
    """The places where a query asks a host: the argument that names it, or else the query's text."""
    for at in _texts(found.at.child("provider")):
        if not host.search(str(at.value)):
            continue
        original = _original(at.document.value, at.path)
        if isinstance(original, str) and host.search(original):
            yield at
        else:
            used = set(placeholder_names(original))
            bringing = [
                one.at.child("value")
                for one in declared.args
                if one.name in used and one.value and one.value in at.value
            ]
            yield from bringing or (at,)


def _host_names(service: str, namespace: str) -> re.Pattern[str]:
    """What finds a Service's host names in a text: in a URL, or with `svc`. Elsewhere the same word may be the value of
    a label, a namespace, or part of a path."""
    short = re.escape(service)
    inside = rf"{re.escape(service)}\.{re.escape(namespace)}"
    whole = rf"{inside}\.svc(?:\.[a-z0-9-]+)*"
    return re.compile(rf"(?:://(?:[^\s/?#@]*@)?(?:{whole}|{inside}|{short})|(?<![\w.-]){whole})(?![\w.-])")


def _original(value: object, path: tuple[str | int, ...]) -> object:
    """The value at a path, before substitution."""
    for part in path:
        if isinstance(value, dict):
            value = value.get(part)
        elif isinstance(value, list) and isinstance(part, int):
            value = value[part]
    return value


def _texts(at: Field) -> Iterator[Field]:
    if isinstance(at.value, str):
        yield at
    for one in at.children():
        yield from _texts(one)

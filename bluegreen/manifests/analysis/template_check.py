"""Validate an AnalysisTemplate independently of the rollouts that use it."""

from __future__ import annotations

from bluegreen.manifests.analysis.resolution import resolve_by_itself
from bluegreen.manifests.analysis.templates import DeclaredTemplate, TemplateCollector
from bluegreen.manifests.analysis.warnings import warn_of_metrics


def check_template(template: DeclaredTemplate, collector: TemplateCollector) -> None:
    """Report the errors and warnings that a template has for any values of its arguments.

    `collector` must be unused. In the templates that this one refers to, only the arguments are checked.
    """
    resolved = resolve_by_itself(template, collector)
    if resolved.analysis is not None:
        warn_of_metrics(resolved)

"""Validate an AnalysisTemplate independently of the rollouts that use it."""

from __future__ import annotations

from bluegreen.manifests.analysis.resolution import resolve_by_itself
from bluegreen.manifests.analysis.templates import DeclaredTemplate, TemplateCollector
from bluegreen.manifests.analysis.warnings import warn_of_metrics


def check_template(template: DeclaredTemplate, collector: TemplateCollector) -> None:
    """Report the errors and warnings that an AnalysisTemplate has whatever values its arguments get.

    If it refers to other templates, only their arguments are checked, not their metrics. `collector` looks up those
    templates and remembers them, so pass a new one for each call.
    """
    resolved = resolve_by_itself(template, collector)
    if resolved.analysis is not None:
        warn_of_metrics(resolved)

"""Validate an AnalysisTemplate independently of the rollouts that use it."""

from __future__ import annotations

from bluegreen.manifests.analysis.resolution import resolve_by_itself
from bluegreen.manifests.analysis.templates import DeclaredTemplate, TemplateCollector
from bluegreen.manifests.analysis.warnings import warn_of_metrics


def check_template(template: DeclaredTemplate, collector: TemplateCollector) -> None:
    """Validate an AnalysisTemplate on its own, and report the problems that do not depend on argument values.

    If the template includes other templates, their arguments are checked too, but their metrics are not. `collector`
    looks up the included templates and remembers them, so pass a new collector for each call.
    """
    resolved = resolve_by_itself(template, collector)
    if resolved.analysis is not None:
        warn_of_metrics(resolved)

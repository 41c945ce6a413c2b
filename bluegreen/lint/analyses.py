"""Lint rules for analyses and their metrics."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from bluegreen.core.spec import Analysis, Metric
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.units import total_s
from bluegreen.lint.ingress_paths import paths_to
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings

_METRIC_STORES: Final = ("prometheus", "datadog", "cloudWatch", "influxdb", "graphite")
"""The providers that query a metrics server, and so send no requests to the application themselves."""
_REQUESTS: Final = re.compile(r"request|http|grpc|latency|response", re.IGNORECASE)
_WINDOW: Final = re.compile(r"\[\s*(\d{1,9}[smhd])\s*\]")


def old_numbers(context: Surroundings) -> Iterator[Hit]:
    """Find Prometheus queries whose time range includes traffic that a different revision served.

    For example, a `[5m]` query that selects by Service name, run just after the Service was switched, mostly measures
    the previous revision.
    """
    strategy = context.rollout.strategy
    for key, analysis, service in (
        (PRE_ANALYSIS, strategy.pre_promotion_analysis, strategy.preview_service),
        (POST_ANALYSIS, strategy.post_promotion_analysis, strategy.active_service),
    ):
        for at, metric in _metrics(key, analysis):
            query = at.at("query").text
            if (
                service
                and metric.provider == "prometheus"
                and _mentions_service(service, query)
                and not _selects_revision(metric, analysis)
            ):
                windows = {total_s(window): window for window in _WINDOW.findall(query)}
                longest = max(windows, default=0)
                offsets = (
                    metric.initial_delay_seconds + index * metric.interval_seconds for index in range(metric.wanted)
                )
                if late := sum(offset < longest for offset in offsets):
                    values = {"metric": metric.name, "window": windows[longest], "late": late, "count": metric.wanted}
                    yield Hit(at, values)


def nobody_asks(context: Surroundings) -> Iterator[Hit]:
    """Find a pre-promotion analysis that counts requests although nothing sends requests to the preview."""
    rollout = context.rollout
    preview = context.rollout.strategy.preview_service
    metrics = [
        metric for _, metric in _metrics(PRE_ANALYSIS, rollout.strategy.pre_promotion_analysis) if not metric.dry_run
    ]
    known = context.complete and preview in [service.name for service in rollout.services]
    mirrored = any(router.options.get("mirror") for router in rollout.policy.routers)
    counted = metrics and all(
        metric.provider in _METRIC_STORES and _REQUESTS.search(str(metric.query)) for metric in metrics
    )
    if counted and known and not mirrored and not paths_to(context, preview):
        yield Hit(Part(None, ("spec", "strategy", "blueGreen", PRE_ANALYSIS)), {"metric": metrics[0].name})


def _metrics(key: str, analysis: Analysis | None) -> Iterator[tuple[Part, Metric]]:
    """Yield `(query, metric)` for each metric of an analysis. The query is wrapped in a `Part`, which has its path.

    `key` is the Rollout field that holds the analysis, such as `prePromotionAnalysis`.
    """
    for index, metric in enumerate(analysis.metrics if analysis else ()):
        yield Part(metric.query, ("spec", "strategy", "blueGreen", key, "metrics", index)), metric


def _mentions_service(service: str, query: str) -> bool:
    return re.search(rf"(?<![\w-]){re.escape(service)}(?![\w-])", query) is not None


def _selects_revision(metric: Metric, analysis: Analysis | None) -> bool:
    """Return True if the metric's query selects pods by revision, using `{{revision}}` or a pod template hash."""
    hashes = [arg.name for arg in analysis.args if arg.pod_template_hash] if analysis else []
    return metric.both or any(f"args.{name}" in str(metric.query) for name in hashes)

"""Rules about what is measured."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from bluegreen.core.spec import Analysis, Metric
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.lint.ingress_paths import paths_to
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings

_STORES: Final = ("prometheus", "datadog", "cloudWatch", "influxdb", "graphite")
"""Providers that ask a server for what others have counted."""
_REQUESTS: Final = re.compile(r"request|http|grpc|latency|response", re.IGNORECASE)
_WINDOW: Final = re.compile(r"\[\s*(\d{1,9})(s|m|h|d)\s*\]")
_SECONDS: Final = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def old_numbers(around: Surroundings) -> Iterator[Hit]:
    """A query of Prometheus by Service that looks back to when another revision was behind that Service."""
    strategy = around.rollout.strategy
    for key, analysis, service in (
        (PRE_ANALYSIS, strategy.pre_promotion_analysis, strategy.preview_service),
        (POST_ANALYSIS, strategy.post_promotion_analysis, strategy.active_service),
    ):
        for at, metric in _metrics(key, analysis):
            query = at.at("query").text
            if (
                service
                and metric.provider == "prometheus"
                and _names(service, query)
                and not _by_revision(metric, analysis)
            ):
                windows = {int(number) * _SECONDS[unit]: number + unit for number, unit in _WINDOW.findall(query)}
                longest = max(windows, default=0)
                moments = (
                    metric.initial_delay_seconds + each * metric.interval_seconds for each in range(metric.wanted)
                )
                if late := sum(moment < longest for moment in moments):
                    words = {"metric": metric.name, "window": windows[longest], "late": late, "count": metric.wanted}
                    yield Hit(at, words)


def nobody_asks(around: Surroundings) -> Iterator[Hit]:
    """A pre-promotion analysis that counts requests to a preview which gets none."""
    rollout = around.rollout
    preview = around.rollout.strategy.preview_service
    metrics = [one for _, one in _metrics(PRE_ANALYSIS, rollout.strategy.pre_promotion_analysis) if not one.dry_run]
    known = around.complete and preview in [one.name for one in rollout.services]
    mirrored = any(router.options.get("mirror") for router in rollout.policy.routers)
    counted = metrics and all(one.provider in _STORES and _REQUESTS.search(str(one.query)) for one in metrics)
    if counted and known and not mirrored and not paths_to(around, preview):
        yield Hit(Part(None, ("spec", "strategy", "blueGreen", PRE_ANALYSIS)), {"metric": metrics[0].name})


def _metrics(key: str, analysis: Analysis | None) -> Iterator[tuple[Part, Metric]]:
    """The metrics of an analysis, each with its query."""
    for index, one in enumerate(analysis.metrics if analysis else ()):
        yield Part(one.query, ("spec", "strategy", "blueGreen", key, "metrics", index)), one


def _names(service: str, query: str) -> bool:
    return re.search(rf"(?<![\w-]){re.escape(service)}(?![\w-])", query) is not None


def _by_revision(metric: Metric, analysis: Analysis | None) -> bool:
    """Whether the query names the revision that it is about."""
    hashes = [one.name for one in analysis.args if one.pod_template_hash] if analysis else []
    return metric.both or any(f"args.{name}" in str(metric.query) for name in hashes)

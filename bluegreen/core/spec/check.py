"""Validation of a declared rollout, an analysis or a hook: every problem at once.

Conditions are checked where they are compiled.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

from bluegreen.core.spec.analysis import Analysis, Metric
from bluegreen.core.spec.policy import Hook, HookPoint, OnDeadline
from bluegreen.errors import Problem

if TYPE_CHECKING:
    from bluegreen.core.spec.rollout import Rollout

PROMOTION = "promotion"
"""The name of the gate that `promote` opens."""
PRE_ANALYSIS = "prePromotionAnalysis"
POST_ANALYSIS = "postPromotionAnalysis"
"""The names of the gates that measure, and of the fields that declare them."""

COUNT_MAX = 10_000
"""A metric is not measured more often in one run."""
MOST = 2**63 // 10**9
"""No number of a declaration is larger: as seconds it is the 292 years that fit into Go's nanoseconds."""

_AT_LEAST: Sequence[tuple[tuple[str, ...], int, tuple[str, ...]]] = (
    (("replicas",), 0, ("spec", "replicas")),
    (("min_ready_seconds",), 0, ("spec", "minReadySeconds")),
    (("progress_deadline_seconds",), 1, ("spec", "progressDeadlineSeconds")),
    (("rollback_window_revisions",), 0, ("spec", "rollbackWindow", "revisions")),
    (("revision_history_limit",), 0, ("spec", "revisionHistoryLimit")),
    (("successful_run_history_limit",), 0, ("spec", "analysis", "successfulRunHistoryLimit")),
    (("unsuccessful_run_history_limit",), 0, ("spec", "analysis", "unsuccessfulRunHistoryLimit")),
    (("strategy", "preview_replica_count"), 1, ("spec", "strategy", "blueGreen", "previewReplicaCount")),
    (("strategy", "auto_promotion_seconds"), 0, ("spec", "strategy", "blueGreen", "autoPromotionSeconds")),
    (("strategy", "scale_down_delay_seconds"), 0, ("spec", "strategy", "blueGreen", "scaleDownDelaySeconds")),
    (
        ("strategy", "scale_down_delay_revision_limit"),
        0,
        ("spec", "strategy", "blueGreen", "scaleDownDelayRevisionLimit"),
    ),
    (
        ("strategy", "abort_scale_down_delay_seconds"),
        0,
        ("spec", "strategy", "blueGreen", "abortScaleDownDelaySeconds"),
    ),
    (("policy", "layer_deadline_seconds"), 1, ("spec", "policy", "layerDeadlineSeconds")),
    (("policy", "settle_seconds"), 0, ("spec", "policy", "settleSeconds")),
    (("policy", "drain_min_seconds"), 0, ("spec", "policy", "drain", "minSeconds")),
    (("policy", "drain_max_seconds"), 0, ("spec", "policy", "drain", "maxSeconds")),
)
"""(attribute, least value, the manifest's path); a None is absent, and always fine."""


def problems(rollout: Rollout) -> list[Problem]:
    """Everything that makes this rollout unusable; empty when it is fine. Never raises."""
    found: list[Problem] = []
    for attributes, least, path in _AT_LEAST:
        value: Any = rollout
        for attribute in attributes:
            value = getattr(value, attribute)
        if value is not None and (isinstance(value, bool) or not isinstance(value, int | float)):
            return [Problem(path, f"{value!r} is no number", "write it without quotes")]  # the rest compares them
        if value is not None and value < least:
            found.append(Problem(path, f"{value} is too small", f"the least is {least}"))
        elif value is not None and not value <= MOST:
            said = "too large" if value > MOST else "no number"
            found.append(Problem(path, f"{value} is {said}", f"the most is {MOST}"))
    found += _name_problems(rollout) + _relation_problems(rollout)
    found += hook_problems(rollout.policy.hooks, ("spec", "policy", "hooks"))
    for key, analysis in (
        (PRE_ANALYSIS, rollout.strategy.pre_promotion_analysis),
        (POST_ANALYSIS, rollout.strategy.post_promotion_analysis),
    ):
        if analysis is not None:
            found += analysis_problems(analysis, ("spec", "strategy", "blueGreen", key))
    return found


def _name_problems(rollout: Rollout) -> list[Problem]:
    strategy = rollout.strategy
    found = list[Problem]()
    at = ("spec", "strategy", "blueGreen")
    if not rollout.name:
        found.append(Problem(("metadata", "name"), "a rollout needs a name"))
    if not strategy.active_service:
        remedy = "name the Service that carries live traffic"
        found.append(Problem((*at, "activeService"), "activeService is required", remedy))
    elif strategy.active_service == strategy.preview_service:
        message = f"activeService and previewService are both {strategy.active_service!r}"
        found.append(Problem((*at, "previewService"), message, "give the preview a Service of its own, or none"))
    names = [router.name for router in rollout.policy.routers]
    if not names:
        found.append(Problem(("spec", "policy", "routers"), "no router is left", "omit the list for the default"))
    for index, name in enumerate(names):
        if name in names[:index]:
            path = ("spec", "policy", "routers", index, "name")
            found.append(Problem(path, f"two routers are named {name!r}", "name each of them differently"))
    return found + _gate_problems(rollout)


def _gate_problems(rollout: Rollout) -> list[Problem]:
    strategy = rollout.strategy
    own = [gate.name for gate in rollout.gates]
    declared = [f"{hook.point}/{hook.name}" for hook in rollout.policy.hooks]
    if not strategy.auto_promotion_enabled or strategy.auto_promotion_seconds:
        declared.append(PROMOTION)  # a gate of the same name would answer for the pause
    if strategy.pre_promotion_analysis:
        declared.append(PRE_ANALYSIS)
    if strategy.post_promotion_analysis:
        declared.append(POST_ANALYSIS)
    found = [
        Problem(("gates",), f"two gates are named {name!r}")
        for name in sorted({name for name in own if (own + declared).count(name) > 1})
    ]
    for name in own:
        if re.search(r"\.[0-9]+$", name):
            message = f"a gate cannot be named {name!r}: a dot and a number mark its second run"
            found.append(Problem(("gates",), message, "name it differently"))
    return found


def _relation_problems(rollout: Rollout) -> list[Problem]:
    found: list[Problem] = []
    missing = rollout.strategy.max_unavailable
    if isinstance(missing, bool) or not re.fullmatch("[0-9]{1,9}|[0-9]{1,2}%|100%", str(missing)):
        path = ("spec", "strategy", "blueGreen", "maxUnavailable")
        found.append(Problem(path, f"{missing!r} is neither a number nor a percentage", "write it like 1 or 25%"))
    if rollout.min_ready_seconds >= rollout.progress_deadline_seconds > 0:
        found.append(
            Problem(
                ("spec", "minReadySeconds"),
                f"minReadySeconds ({rollout.min_ready_seconds}) is not below progressDeadlineSeconds "
                f"({rollout.progress_deadline_seconds}), so no revision could ever be available in time",
                "lower it, or raise spec.progressDeadlineSeconds",
            )
        )
    limit = rollout.strategy.scale_down_delay_revision_limit
    if limit is not None and limit > rollout.revision_history_limit:
        found.append(
            Problem(
                ("spec", "strategy", "blueGreen", "scaleDownDelayRevisionLimit"),
                f"{limit} revisions cannot be kept running with a revisionHistoryLimit of "
                f"{rollout.revision_history_limit}",
                "lower it, or raise spec.revisionHistoryLimit",
            )
        )
    return found


def metric_problems(metric: Metric) -> list[Problem]:
    """All that is wrong with a metric by itself. Paths begin inside it, in the manifest's words. Never raises."""
    return [Problem(path, message, remedy) for path, message, remedy in (*_limits(metric), *_relations(metric))]


def _limits(metric: Metric) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    whole = (
        ("count", metric.count, 1),
        ("inconclusiveLimit", metric.inconclusive_limit, 0),
        ("consecutiveErrorLimit", metric.consecutive_error_limit, 0),
        ("consecutiveSuccessLimit", metric.consecutive_success_limit, 0),
        ("minSamples", metric.min_samples, 0),
        ("retention", metric.retention, 1),
    )
    for key, value, least in whole:
        if value is not None and value < least:
            yield (key,), f"{value} is too small", f"the least is {least}"
    times = (
        ("interval", metric.interval_seconds, False),
        ("initialDelay", metric.initial_delay_seconds, False),
        ("timeoutSeconds", metric.timeout_seconds, True),
        ("errorBackoffSeconds", metric.error_backoff_seconds, True),
        ("errorTotalSeconds", metric.error_total_seconds, False),
    )
    for key, seconds, positive in times:
        if not 0 <= seconds <= MOST or (positive and not seconds):
            yield (key,), f"{seconds:g} s is no time that can be waited", "write a number above 0"
    if metric.comparison is not None:
        if not 0 <= metric.comparison.tolerance < math.inf:
            yield ("comparison", "tolerance"), "a share of the active revision's median is needed", "0.25 is a quarter"
        if not 0.5 <= metric.comparison.confidence < 1:
            yield ("comparison", "confidence"), "a confidence from 0.5 to below 1 is needed", "0.98 is usual"


def _relations(metric: Metric) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    count = metric.wanted
    limit = metric.failure_limit
    streak = metric.consecutive_success_limit
    if count > COUNT_MAX:
        yield ("count",), f"{count} measurements are too many", f"the most is {COUNT_MAX}"
    if count > 1 and metric.interval_seconds <= 0:
        yield ("interval",), f"{count} measurements need a time between them", "write interval: 30s, for instance"
    if metric.count is None and metric.interval_seconds > 0:
        message = "an interval without a count would measure for ever, and the release wait for ever"
        yield ("count",), message, "write count: 5, for instance"
    elif count >= 1:
        yield from _beyond_count(metric, count)
    if limit < 0 and not streak:
        message = "without a limit of failures nothing could fail"
        yield ("failureLimit",), message, "write failureLimit: 0 or more, or a consecutiveSuccessLimit"
    if not metric.name:
        yield ("name",), "a metric needs a name", ""
    if not metric.provider:
        yield ("provider",), "a metric needs a provider", ""


def _beyond_count(metric: Metric, count: int) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    """What so many measurements cannot come to. Without a count there is one, and limits above it do no harm."""
    limit = metric.failure_limit
    streak = metric.consecutive_success_limit
    samples = metric.min_samples
    wanted = max(limit, 0) + streak if metric.count else streak
    if wanted > count:
        message = f"count ({count}) is below failureLimit + consecutiveSuccessLimit ({wanted})"
        yield ("count",), message, "raise it, or lower the limits"
    if metric.count and metric.inconclusive_limit > count:
        yield ("inconclusiveLimit",), f"it is above count ({count}), so it could never be exceeded", "lower it"
    if samples is not None and samples > count and not metric.both:
        yield ("minSamples",), f"count ({count}) measurements cannot give {samples} samples", "raise count"


def analysis_problems(analysis: Analysis, path: Sequence[str | int]) -> list[Problem]:
    """All that is wrong with an analysis that stands at `path`."""
    found: list[Problem] = []
    names = [metric.name for metric in analysis.metrics]
    colours = {f"{metric.name}/{one}" for metric in analysis.metrics if metric.both for one in ("preview", "active")}
    if not names:
        found.append(Problem((*path, "metrics"), "nothing is measured", "write at least one metric"))
    for index, metric in enumerate(analysis.metrics):
        here = (*path, "metrics", index)
        found += [Problem((*here, *one.path), one.message, one.remedy) for one in metric_problems(metric)]
        if metric.name in names[:index]:
            message = f"two metrics are named {metric.name!r}"
            found.append(Problem((*here, "name"), message, "name each of them differently"))
        if metric.name in colours:
            message = f"{metric.name!r} is what one colour of another metric is called"
            found.append(Problem((*here, "name"), message, "name it differently"))
    return found


def hook_problems(hooks: Sequence[Hook], path: Sequence[str | int]) -> list[Problem]:
    """All that is wrong with the hooks of a policy that stands at `path`."""
    found: list[Problem] = []
    for point in HookPoint:
        seen: list[str] = []
        for index, hook in enumerate(one for one in hooks if one.point is point):
            here = (*path, str(point), index)
            if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", hook.name):
                remedy = "use lower-case letters, digits and - only, with a letter or digit at both ends"
                found.append(Problem((*here, "name"), f"{hook.name!r} is no name for a hook", remedy))
            if hook.name in seen:
                message = f"two hooks at {point} are named {hook.name!r}"
                found.append(Problem((*here, "name"), message, "name each of them differently"))
            if hook.deadline_seconds > MOST:
                message = f"{hook.deadline_seconds} is too large"
                found.append(Problem((*here, "deadlineSeconds"), message, f"the most is {MOST}"))
            if hook.deadline_seconds < 1:
                found.append(Problem((*here, "deadlineSeconds"), f"{hook.deadline_seconds} is too small", "at least 1"))
            if point is HookPoint.ON_ABORT and hook.on_deadline is OnDeadline.HOLD:
                message = "nothing can be held any more when a release has failed, only the next one"
                found.append(Problem((*here, "onDeadline"), message, "write abort or continue"))
            seen.append(hook.name)
    return found

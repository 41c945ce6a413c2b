"""Validate a rollout, an analysis or a hook, and return all problems together.

Metric conditions are not validated here, but when they are compiled.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from functools import cache

from attrs import fields

from bluegreen.core.spec.analysis import Analysis, Metric
from bluegreen.core.spec.dependencies import dependency_problems
from bluegreen.core.spec.notify import notify_problems
from bluegreen.core.spec.policy import Hook, HookPoint, OnDeadline, RolloutPolicy
from bluegreen.core.spec.restriction_check import approval_problems, window_problems
from bluegreen.core.spec.rollout import BlueGreen, Rollout
from bluegreen.core.spec.sequential_check import sequential_test_problems
from bluegreen.errors import Problem

PROMOTION = "promotion"
"""The name of the manual promotion gate, which the `promote` command passes."""
PRE_ANALYSIS = "prePromotionAnalysis"
POST_ANALYSIS = "postPromotionAnalysis"
"""The names of the two analysis gates, which are also the names of their manifest fields."""

COUNT_MAX = 10_000
"""Maximum number of measurements of one metric in one analysis run."""
MOST = 2**63 // 10**9
"""Maximum for any number in a rollout. In seconds, it is the 292 years that fit in a Go duration."""


@cache
def _minimums(model: type, path: tuple[str, ...]) -> list[tuple[str, int, tuple[str, ...]]]:
    """Return the name, the minimum and the manifest path of each attribute that is declared with `at_least`."""
    minimums = []
    for attribute in fields(model):
        if "minimum" in attribute.metadata:
            camel_case = re.sub("_(.)", lambda letter: letter[1].upper(), attribute.name)
            place = attribute.metadata["place"] or (camel_case,)
            minimums.append((attribute.name, attribute.metadata["minimum"], (*path, *place)))
    return minimums


def problems(rollout: Rollout) -> list[Problem]:
    """Return all validation problems of a rollout, or an empty list if it is valid. Never raises."""
    errors: list[Problem] = []
    for part, minimums in (
        (rollout, _minimums(Rollout, ("spec",))),
        (rollout.strategy, _minimums(BlueGreen, ("spec", "strategy", "blueGreen"))),
        (rollout.policy, _minimums(RolloutPolicy, ("spec", "policy"))),
    ):
        for attribute, minimum, path in minimums:
            value = getattr(part, attribute)
            if value is None:  # unset
                continue
            if isinstance(value, bool) or not isinstance(value, int | float):
                # Stop here, because the remaining checks compare these values.
                return [Problem(path, f"{value!r} is not a number", "write the number without quotes")]
            if value < minimum:
                errors.append(Problem(path, f"{value} is too small", f"the minimum is {minimum}"))
            elif not value <= MOST:
                reason = "too large" if value > MOST else "not a number"
                errors.append(Problem(path, f"{value} is {reason}", f"the maximum is {MOST}"))
    errors += _name_problems(rollout) + _relation_problems(rollout)
    errors += hook_problems(rollout.policy.hooks, ("spec", "policy", "hooks"))
    errors += approval_problems(rollout.policy.approvals, ("spec", "policy", "approvals"))
    errors += window_problems(rollout.policy.windows, ("spec", "policy", "windows"))
    errors += dependency_problems(rollout.policy.after, rollout.name, rollout.namespace, ("spec", "policy", "after"))
    for key, analysis in (
        (PRE_ANALYSIS, rollout.strategy.pre_promotion_analysis),
        (POST_ANALYSIS, rollout.strategy.post_promotion_analysis),
    ):
        if analysis is not None:
            errors += analysis_problems(analysis, ("spec", "strategy", "blueGreen", key))
    return errors + notify_problems(rollout.policy.notify, ("spec", "policy", "notify"))


def _name_problems(rollout: Rollout) -> list[Problem]:
    strategy = rollout.strategy
    errors = list[Problem]()
    at = ("spec", "strategy", "blueGreen")
    if not rollout.name:
        errors.append(Problem(("metadata", "name"), "a rollout needs a name"))
    if not strategy.active_service:
        remedy = "name the Service that carries live traffic"
        errors.append(Problem((*at, "activeService"), "activeService is required", remedy))
    elif strategy.active_service == strategy.preview_service:
        message = f"activeService and previewService are both {strategy.active_service!r}"
        errors.append(
            Problem((*at, "previewService"), message, "use a separate preview Service, or remove previewService")
        )
    names = [router.name for router in rollout.policy.routers]
    if not names:
        errors.append(
            Problem(
                ("spec", "policy", "routers"),
                "at least one router is required",
                "omit the list to use the default router",
            )
        )
    for index, name in enumerate(names):
        if name in names[:index]:
            path = ("spec", "policy", "routers", index, "name")
            errors.append(Problem(path, f"two routers are named {name!r}", "give each router a unique name"))
    return errors + _gate_problems(rollout)


def _gate_problems(rollout: Rollout) -> list[Problem]:
    strategy = rollout.strategy
    custom = [gate.name for gate in rollout.gates]
    declared = [f"{hook.point}/{hook.name}" for hook in rollout.policy.hooks]
    declared += [f"approval/{rule.gate}" for rule in rollout.policy.approvals]
    declared += [f"after/{dependency.name}" for dependency in rollout.policy.after]
    if not strategy.auto_promotion_enabled or strategy.auto_promotion_seconds:
        declared.append(PROMOTION)  # a custom gate with this name could end the manual pause
    if strategy.pre_promotion_analysis:
        declared.append(PRE_ANALYSIS)
    if strategy.post_promotion_analysis:
        declared.append(POST_ANALYSIS)
    errors = [
        Problem(("gates",), f"two gates are named {name!r}")
        for name in sorted({name for name in custom if (custom + declared).count(name) > 1})
    ]
    for name in custom:
        if re.search(r"\.[0-9]+$", name):
            message = f"invalid gate name {name!r}: a trailing dot and number is reserved for repeated runs of a gate"
            errors.append(Problem(("gates",), message, "choose another name"))
    return errors


def _relation_problems(rollout: Rollout) -> list[Problem]:
    errors: list[Problem] = []
    max_unavailable = rollout.strategy.max_unavailable
    if isinstance(max_unavailable, bool) or not re.fullmatch("[0-9]{1,9}|[0-9]{1,2}%|100%", str(max_unavailable)):
        path = ("spec", "strategy", "blueGreen", "maxUnavailable")
        errors.append(
            Problem(path, f"{max_unavailable!r} is not an integer or a percentage", "use a value such as 1 or 25%")
        )
    if rollout.min_ready_seconds >= rollout.progress_deadline_seconds > 0:
        errors.append(
            Problem(
                ("spec", "minReadySeconds"),
                f"minReadySeconds ({rollout.min_ready_seconds}) must be less than progressDeadlineSeconds "
                f"({rollout.progress_deadline_seconds}), or no revision can become available in time",
                "lower spec.minReadySeconds, or raise spec.progressDeadlineSeconds",
            )
        )
    limit = rollout.strategy.scale_down_delay_revision_limit
    if limit is not None and limit > rollout.revision_history_limit:
        errors.append(
            Problem(
                ("spec", "strategy", "blueGreen", "scaleDownDelayRevisionLimit"),
                f"{limit} revisions cannot be kept running, because revisionHistoryLimit keeps only "
                f"{rollout.revision_history_limit}",
                "lower scaleDownDelayRevisionLimit, or raise spec.revisionHistoryLimit",
            )
        )
    return errors


def metric_problems(metric: Metric) -> list[Problem]:
    """Return all validation problems of one metric, with manifest paths relative to the metric. Never raises."""
    return [
        Problem(path, message, remedy)
        for path, message, remedy in (*_metric_range_problems(metric), *_metric_relation_problems(metric))
    ] + sequential_test_problems(metric)


def _metric_range_problems(metric: Metric) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    integers = (
        ("count", metric.count, 1),
        ("inconclusiveLimit", metric.inconclusive_limit, 0),
        ("consecutiveErrorLimit", metric.consecutive_error_limit, 0),
        ("consecutiveSuccessLimit", metric.consecutive_success_limit, 0),
        ("minSamples", metric.min_samples, 0),
        ("retention", metric.retention, 1),
    )
    for key, value, minimum in integers:
        if value is not None and value < minimum:
            yield (key,), f"{value} is too small", f"the minimum is {minimum}"
    times = (
        ("interval", metric.interval_seconds, False),
        ("initialDelay", metric.initial_delay_seconds, False),
        ("timeoutSeconds", metric.timeout_seconds, True),
        ("errorBackoffSeconds", metric.error_backoff_seconds, True),
        ("errorTotalSeconds", metric.error_total_seconds, False),
    )
    for key, seconds, positive in times:
        if not 0 <= seconds <= MOST or (positive and not seconds):
            yield (key,), f"the duration {seconds:g} s is out of range", "use a number greater than 0"
    if metric.comparison is not None:
        if not 0 <= metric.comparison.tolerance < math.inf:
            yield (
                ("comparison", "tolerance"),
                "must be a non-negative fraction of the active revision's median",
                "for example, 0.25 lets the preview be up to 25% worse than the active revision",
            )
        if not 0.5 <= metric.comparison.confidence < 1:
            yield ("comparison", "confidence"), "must be at least 0.5 and less than 1", "a typical value is 0.98"


def _metric_relation_problems(metric: Metric) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    count = metric.wanted
    limit = metric.failure_limit
    streak = metric.consecutive_success_limit
    if count > COUNT_MAX:
        yield ("count",), f"{count} measurements are too many", f"the maximum is {COUNT_MAX}"
    if count > 1 and metric.interval_seconds <= 0:
        yield ("interval",), f"an interval is required for {count} measurements", "for example, set interval: 30s"
    if metric.count is None and metric.interval_seconds > 0:
        message = "an interval without a count measures forever, so the release would never finish"
        yield ("count",), message, "set a count, for example count: 5"
    elif count >= 1:
        yield from _count_problems(metric, count)
    if limit < 0 and not streak:
        message = "the metric can never fail, because a negative failureLimit disables the limit"
        yield ("failureLimit",), message, "set failureLimit to 0 or more, or set consecutiveSuccessLimit"
    if not metric.name:
        yield ("name",), "a metric needs a name", ""
    if not metric.provider:
        yield ("provider",), "a metric needs a provider", ""


def _count_problems(metric: Metric, count: int) -> Iterator[tuple[tuple[str | int, ...], str, str]]:
    """Yield a validation problem for each limit of the metric that cannot be reached in `count` measurements.

    An example is a failureLimit of 5 with a count of 3. If the manifest sets no count, the metric is measured once, and
    its failure and inconclusive limits are not checked, because higher values do no harm there.
    """
    limit = metric.failure_limit
    streak = metric.consecutive_success_limit
    samples = metric.min_samples
    required = max(limit, 0) + streak if metric.count else streak
    if required > count:
        message = f"count ({count}) must be at least failureLimit + consecutiveSuccessLimit ({required})"
        yield ("count",), message, "raise count, or lower failureLimit or consecutiveSuccessLimit"
    if metric.count and metric.inconclusive_limit > count:
        yield (
            ("inconclusiveLimit",),
            f"the limit is greater than count ({count}), so it can never be exceeded",
            "lower inconclusiveLimit, or raise count",
        )
    if samples is not None and samples > count and not metric.both:
        yield ("minSamples",), f"minSamples ({samples}) is greater than count ({count})", "raise count"


def analysis_problems(analysis: Analysis, path: Sequence[str | int]) -> list[Problem]:
    """Return all validation problems of an analysis. `path` is its location in the manifest."""
    errors: list[Problem] = []
    names = [metric.name for metric in analysis.metrics]
    series_names = {
        f"{metric.name}/{role}" for metric in analysis.metrics if metric.both for role in ("preview", "active")
    }
    if not names:
        errors.append(Problem((*path, "metrics"), "the analysis has no metrics", "add at least one metric"))
    for index, metric in enumerate(analysis.metrics):
        item_path = (*path, "metrics", index)
        errors += [
            Problem((*item_path, *problem.path), problem.message, problem.remedy) for problem in metric_problems(metric)
        ]
        if metric.name in names[:index]:
            message = f"two metrics are named {metric.name!r}"
            errors.append(Problem((*item_path, "name"), message, "give each metric a unique name"))
        if metric.name in series_names:
            message = f"the name {metric.name!r} is already used for the preview or active values of another metric"
            errors.append(Problem((*item_path, "name"), message, "choose another name"))
    return errors


def hook_problems(hooks: Sequence[Hook], path: Sequence[str | int]) -> list[Problem]:
    """Return all validation problems of a policy's hooks. `path` is their location in the manifest."""
    errors: list[Problem] = []
    for point in HookPoint:
        seen: list[str] = []
        for index, hook in enumerate(candidate for candidate in hooks if candidate.point is point):
            item_path = (*path, str(point), index)
            if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", hook.name):
                remedy = "use only lower-case letters, digits and -, and start and end with a letter or digit"
                errors.append(Problem((*item_path, "name"), f"invalid hook name {hook.name!r}", remedy))
            if hook.name in seen:
                message = f"two hooks at {point} are named {hook.name!r}"
                errors.append(Problem((*item_path, "name"), message, "give each hook a unique name"))
            if hook.deadline_seconds > MOST:
                message = f"{hook.deadline_seconds} is too large"
                errors.append(Problem((*item_path, "deadlineSeconds"), message, f"the maximum is {MOST}"))
            if hook.deadline_seconds < 1:
                message = f"{hook.deadline_seconds} is too small"
                errors.append(Problem((*item_path, "deadlineSeconds"), message, "the minimum is 1"))
            if point in (HookPoint.ON_ABORT, HookPoint.AFTER_RETIREMENT) and hook.on_deadline is OnDeadline.HOLD:
                message = f"an {point} hook cannot use hold: a hook that never finishes would block the next release"
                errors.append(Problem((*item_path, "onDeadline"), message, "set onDeadline to abort or continue"))
            if hook.always and point is not HookPoint.AFTER_PROMOTION:
                message = f"always is valid only for an afterPromotion hook, not for {point}"
                errors.append(Problem((*item_path, "always"), message, "remove always, or move the hook"))
            seen.append(hook.name)
    return errors

"""Read and apply the settings that select metrics by name.

These are the `dryRun` and `measurementRetention` lists of an analysis, and the `metrics` field of a RolloutPolicy.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve, frozen

from bluegreen.core.conditions.functions import compile_pattern
from bluegreen.core.spec import Comparison, Direction, Metric, OnNoData, PolicySource, SequentialTest
from bluegreen.manifests.schema.fields import Field, Reader, fields, items, mapping, snake_case
from bluegreen.manifests.schema.readers import choice, fractional_seconds, integer, text
from bluegreen.manifests.syntax.problems import shortened

RULES_MAX = 100
"""Maximum number of rules in one `dryRun` or `measurementRetention` list."""
EVERY = "*"
"""The key in a policy's `metrics` whose settings apply to all metrics."""
_RETENTION = 10
"""The number of measurements to keep if the retention limit is 0, as in Argo."""


@frozen(eq=False)
class MetricRule:
    """One entry of an analysis's `dryRun` or `measurementRetention` list. It selects metrics by name.

    `pattern` is an RE2 regular expression. As in Argo, it can match any part of a metric's name.
    """

    at: Field
    pattern: str
    limit: int | None = None

    def matches(self, metric: Metric) -> bool:
        """Return True if the rule's pattern matches the metric's name."""
        return compile_pattern(self.pattern).search(metric.name) is not None


def dry_runs(at: Field) -> tuple[MetricRule, ...]:
    """Read the rules of a `dryRun` list."""
    return _rules(at, {})


def retentions(at: Field) -> tuple[MetricRule, ...]:
    """Read the rules of a `measurementRetention` list."""
    return _rules(at, {"limit": _limit})


def _rules(at: Field, extra_readers: Mapping[str, Reader]) -> tuple[MetricRule, ...]:
    at.limit(RULES_MAX, "rules", "use one pattern to match several metrics")
    required = {"metricName": ("a metric name or pattern is required", "write metricName: .* to match all metrics")}

    def rule(item: Field) -> MetricRule:
        for key in extra_readers:
            item.require(key, "the number of measurements to keep is required")
        values = fields(item, {"metricName": _pattern, **extra_readers}, required)
        return MetricRule(item, values["metricName"], values.get("limit"))

    rules = items(at, rule)
    report_repeated_rules(rules)
    return rules


def _limit(at: Field) -> int:
    number = integer(at)
    if number < 0:
        at.error(f"{number} is too small", "set the number of measurements to keep; 0 means the default of 10")
    return number


def _pattern(at: Field) -> str:
    value = text(at)
    try:
        compile_pattern(value)
    except ValueError as error:
        at.fail(f"invalid regular expression: {error}", "write a metric name, or .* to match all metrics")
    return value


def report_repeated_rules(rules: Iterable[MetricRule]) -> None:
    """Report an error for each rule that repeats the pattern of an earlier rule."""
    seen = set[str]()
    for rule in rules:
        if rule.pattern in seen:
            message = f'duplicate rule for "{shortened(rule.pattern)}"'
            rule.at.child("metricName").error(message, "keep only one rule with this metricName")
        seen.add(rule.pattern)


def apply_rules(
    metrics: Sequence[Metric], dry_run: Sequence[MetricRule], retention: Sequence[MetricRule]
) -> Iterator[Metric]:
    """Yield the metrics with the dry-run and retention rules applied.

    If several retention rules match a metric, the last one wins. A rule that matches no metric is reported as an error.
    """
    for rule in (*dry_run, *retention):
        if not any(rule.matches(metric) for metric in metrics):
            names = shortened(", ".join(metric.name for metric in metrics[:10]), 100)
            message = "this name or pattern matches no metric of this analysis"
            rule.at.child("metricName").error(message, f"available: {names}")
    for metric in metrics:
        kept = [rule.limit or _RETENTION for rule in retention if rule.matches(metric)]
        dry = metric.dry_run or any(rule.matches(metric) for rule in dry_run)
        yield evolve(metric, dry_run=dry, retention=kept[-1] if kept else metric.retention)


@frozen(eq=False)
class MetricSettings:
    """One entry of a RolloutPolicy's `metrics`. Its key is `*` (all metrics), `METRIC` or `TEMPLATE/METRIC`."""

    at: Field
    fields: Mapping[str, Any]


SettingsByMetric = Mapping[str, MetricSettings]
SettingsBySource = Mapping[PolicySource, SettingsByMetric]
"""The metric settings of all policies that apply to a rollout: its own policy and the defaults."""


def metric_settings(at: Field) -> dict[str, MetricSettings]:
    """Read the `metrics` field of a policy. Raises `Unreadable` if it is not a mapping."""
    return _settings(at, SETTINGS)


def default_metric_settings(at: Field) -> dict[str, MetricSettings]:
    """Read the `metrics` field of a RolloutPolicy that sets the defaults for a namespace or the cluster.

    Such a policy may only set how metrics handle missing data, such as `minSamples`. Other metric settings are errors.
    """
    elsewhere = dict.fromkeys(SETTINGS, "the policy of the rollout that uses the metric")
    settings = _settings(at, NO_DATA_RULES, elsewhere)
    for entry in settings.values():
        if entry.fields.get("minSamples", 0) < 0:
            entry.at.child("minSamples").error(f"{entry.fields['minSamples']} is too small", "the minimum is 0")
    return settings


def _settings(
    at: Field, readers: Mapping[str, Reader], elsewhere: Mapping[str, str] | None = None
) -> dict[str, MetricSettings]:
    def read(entry: Field) -> MetricSettings:
        return MetricSettings(entry, fields(entry, readers, elsewhere=elsewhere))

    return fields(at, dict.fromkeys(mapping(at), read))


def merge_settings(policies: Iterable[SettingsByMetric]) -> SettingsByMetric:
    """Merge the per-metric settings of several RolloutPolicies. Report an error if two disagree about a metric."""
    merged = dict[str, MetricSettings]()
    for by_metric in policies:
        for key, settings in by_metric.items():
            if merged.setdefault(key, settings).fields != settings.fields:
                message = "another policy has different settings for this metric"
                settings.at.error(message, "configure the metric in only one policy", key=True)
    return merged


@frozen(eq=False)
class MetricSetting:
    """One RolloutPolicy setting that applies to a metric, with where it was set.

    It holds the value, the manifest field, and the policy's scope: rollout, namespace or cluster.
    """

    value: Any
    at: Field
    source: PolicySource


def settings_for(settings: SettingsBySource, template: str, metric: str) -> dict[str, MetricSetting]:
    """Return the RolloutPolicy settings that apply to one metric of a template, keyed by setting name.

    The rollout's own policy overrides the namespace and cluster defaults. Within one policy's `metrics` mapping, the
    most specific key wins: `TEMPLATE/METRIC`, then `METRIC`, then `*`.
    """
    effective = dict[str, MetricSetting]()
    keys = (EVERY, metric, f"{template}/{metric}")
    for source in reversed(PolicySource):
        entries = settings.get(source, {})
        passes = any(entries[key].fields.get("onNoData") is OnNoData.PASS for key in keys if key in entries)
        if passes:  # `onNoData: pass` needs no samples, so drop any minSamples from a lower-priority policy
            effective.pop("minSamples", None)
        for key in keys:
            if key in entries:
                at = entries[key].at
                fields = entries[key].fields
                effective |= {name: MetricSetting(value, at.child(name), source) for name, value in fields.items()}
    return effective


def _comparison(at: Field) -> Comparison:
    return Comparison(**fields(at, {"direction": choice(Direction), "tolerance": _fraction, "confidence": _fraction}))


def _sequential_test(at: Field) -> SequentialTest:
    required = {
        "acceptableRate": ("a sequential test needs the error rate of a good build", "for example, 0.01 for 1%"),
        "unacceptableRate": ("a sequential test needs the error rate to detect", "for example, 0.05 for 5%"),
    }
    rates = fields(at, dict.fromkeys((*required, "falseAlarmRate"), _fraction), required)
    return SequentialTest(**{snake_case(key): rate for key, rate in rates.items()})


def _fraction(at: Field) -> float:
    if isinstance(at.value, bool) or not isinstance(at.value, int | float):
        remedy = "a typical value is 0.98" if at.path[-1] == "confidence" else "write a fraction: 0.25 means 25%"
        at.type_error("a number", remedy)
    return float(at.value)


SETTINGS: Mapping[str, Reader] = {
    "onNoData": choice(OnNoData),
    "minSamples": integer,
    "comparison": _comparison,
    "sequentialTest": _sequential_test,
    **dict.fromkeys(("timeoutSeconds", "errorBackoffSeconds", "errorTotalSeconds"), fractional_seconds),
}
NO_DATA_RULES: Mapping[str, Reader] = {key: SETTINGS[key] for key in ("onNoData", "minSamples")}
"""The metric settings that a namespace or cluster default policy can set."""

"""Read and apply the settings that select metrics by name.

These are the `dryRun` and `measurementRetention` lists of an analysis, and the `metrics` field of a RolloutPolicy.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve, frozen

from bluegreen.core.conditions.functions import compile_pattern
from bluegreen.core.spec import Comparison, Direction, Metric, OnNoData, PolicySource, SequentialTest
from bluegreen.core.spec.policy_values import METRIC_DEFAULTS
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.schema.readers import choice, fractional_seconds, integer, text
from bluegreen.manifests.schema.table import (
    INTEGER,
    NUMBER,
    STRING,
    FieldRow,
    FieldType,
    Table,
    instance_of,
    list_of,
    map_of,
    reads,
    reads_table,
)
from bluegreen.manifests.syntax.problems import shortened

RULES_MAX = 100
"""Maximum number of rules in one `dryRun` or `measurementRetention` list."""
EVERY = "*"
"""The key in a policy's `metrics` whose settings apply to all metrics."""
RETENTION = Metric("any", "any").retention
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


@reads(INTEGER)
def _limit(at: Field) -> int:
    number = integer(at)
    if number < 0:
        at.error(
            f"{number} is too small", f"set the number of measurements to keep; 0 means the default of {RETENTION}"
        )
    return number


@reads(STRING)
def _pattern(at: Field) -> str:
    value = text(at)
    try:
        compile_pattern(value)
    except ValueError as error:
        at.fail(f"invalid regular expression: {error}", "write a metric name, or .* to match all metrics")
    return value


_METRIC_NAME = FieldRow(
    "metricName",
    _pattern,
    "A metric name, or a regular expression that matches metric names.",
    required=("a metric name or pattern is required", "write metricName: .* to match all metrics"),
)


@reads_table(_METRIC_NAME)
def _dry_run(at: Field, table: Table) -> MetricRule:
    return MetricRule(at, table(at)["metricName"])


@reads_table(
    _METRIC_NAME, FieldRow("limit", _limit, f"The number of measurements to keep. 0 means {RETENTION}.", required=True)
)
def _retention(at: Field, table: Table) -> MetricRule:
    at.require("limit", "the number of measurements to keep is required")
    values = table(at)
    return MetricRule(at, values["metricName"], values.get("limit"))


def _rules(rule: FieldType[MetricRule]) -> FieldType[tuple[MetricRule, ...]]:
    """Return the type of a list of rules with different patterns."""
    listed = list_of(rule, limit=(RULES_MAX, "rules", "use one pattern to match several metrics"))

    def read(at: Field) -> tuple[MetricRule, ...]:
        rules = listed(at)
        report_repeated_rules(rules)
        return rules

    return FieldType(read, listed.schema)


dry_runs = _rules(_dry_run)
retentions = _rules(_retention)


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
        kept = [rule.limit or RETENTION for rule in retention if rule.matches(metric)]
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


@reads(NUMBER)
def _fraction(at: Field) -> float:
    if isinstance(at.value, bool) or not isinstance(at.value, int | float):
        remedy = "a typical value is 0.98" if at.path[-1] == "confidence" else "write a fraction: 0.25 means 25%"
        at.type_error("a number", remedy)
    return float(at.value)


_comparison = instance_of(
    Comparison,
    FieldRow("direction", choice(Direction), "Which values are worse."),
    FieldRow("tolerance", _fraction, "How much worse the new revision may be, as a fraction of the median."),
    FieldRow("confidence", _fraction, "The statistical confidence that is required to fail the metric."),
)
_sequential_test = instance_of(
    SequentialTest,
    FieldRow(
        "acceptableRate",
        _fraction,
        "The error rate of a good build, as a fraction: 0.01 means 1%.",
        required=("a sequential test needs the error rate of a good build", "for example, 0.01 for 1%"),
    ),
    FieldRow(
        "unacceptableRate",
        _fraction,
        "The error rate that must fail the metric, as a fraction.",
        required=("a sequential test needs the error rate to detect", "for example, 0.05 for 5%"),
    ),
    FieldRow("falseAlarmRate", _fraction, "The share of good builds that may fail, if errors are independent."),
)
SETTINGS = Table(
    FieldRow("onNoData", choice(OnNoData), "How to count a measurement without data."),
    FieldRow(
        "minSamples",
        integer,
        "The number of measurements that must return data.",
        default="1, or 0 with onNoData: pass",
    ),
    FieldRow(
        "timeoutSeconds",
        fractional_seconds,
        "The timeout for one measurement.",
        default="{}, or longer if the provider needs it",
    ),
    FieldRow(
        "errorBackoffSeconds", fractional_seconds, "The delay after a provider error, which doubles with each error."
    ),
    FieldRow("errorTotalSeconds", fractional_seconds, "Retries stop after this many seconds of provider errors."),
    FieldRow("comparison", _comparison, "Measures the new and the active revision, and compares the results."),
    FieldRow("sequentialTest", _sequential_test, "Judges the numbers of errors and requests, instead of a threshold."),
    model=Metric,
)
NO_DATA_RULES = Table(*(row for row in SETTINGS.rows if row.name in METRIC_DEFAULTS), model=Metric)
"""The metric settings that a namespace or cluster default policy can set."""


@reads(NO_DATA_RULES.schema)
def _default_settings(at: Field) -> MetricSettings:
    values = NO_DATA_RULES.read(at, dict.fromkeys(SETTINGS.readers, "the policy of the rollout that uses the metric"))
    if values.get("minSamples", 0) < 0:
        at.child("minSamples").error(f"{values['minSamples']} is too small", "the minimum is 0")
    return MetricSettings(at, values)


metric_settings = map_of(FieldType(lambda at: MetricSettings(at, SETTINGS(at)), SETTINGS.schema))
default_metric_settings = map_of(_default_settings)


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

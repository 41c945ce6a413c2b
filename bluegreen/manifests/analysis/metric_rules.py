"""Rules about metrics by name: a RolloutPolicy's `metrics`, and the `dryRun` and `measurementRetention` of analyses."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve, frozen

from bluegreen.core.conditions.functions import compile_pattern
from bluegreen.core.spec import Comparison, Direction, Metric, OnNoData, PolicySource
from bluegreen.manifests.schema.fields import Field, Reader, fields, items, mapping
from bluegreen.manifests.schema.readers import choice, fractional_seconds, integer, text
from bluegreen.manifests.syntax.problems import shortened

RULES_MAX = 100
"""In one list."""
EVERY = "*"
"""The key of a policy's settings for all metrics."""
_RETENTION = 10
"""What a limit of 0 means, as in Argo."""


@frozen(eq=False)
class MetricRule:
    """A pattern (RE2, as in Argo) that is searched in the names of metrics, and a setting for those that match."""

    at: Field
    pattern: str
    limit: int | None = None

    def matches(self, metric: Metric) -> bool:
        """Whether the rule applies to this metric."""
        return compile_pattern(self.pattern).search(metric.name) is not None


def dry_runs(at: Field) -> tuple[MetricRule, ...]:
    """The rules of a `dryRun` list."""
    return _rules(at, {})


def retentions(at: Field) -> tuple[MetricRule, ...]:
    """The rules of a `measurementRetention` list."""
    return _rules(at, {"limit": _limit})


def _rules(at: Field, more: Mapping[str, Reader]) -> tuple[MetricRule, ...]:
    at.limit(RULES_MAX, "rules", "one pattern may be about many metrics")
    required = {"metricName": ("which metrics?", "write metricName: .*, for all")}

    def rule(one: Field) -> MetricRule:
        for key in more:
            one.require(key, "how many to keep?")
        found = fields(one, {"metricName": _pattern, **more}, required)
        return MetricRule(one, found["metricName"], found.get("limit"))

    rules = items(at, rule)
    report_repeated_rules(rules)
    return rules


def _limit(at: Field) -> int:
    number = integer(at)
    if number < 0:
        at.error(f"{number} is too small", "write how many are kept; 0 is 10")
    return number


def _pattern(at: Field) -> str:
    value = text(at)
    try:
        compile_pattern(value)
    except ValueError as error:
        at.fail(f"not a pattern: {error}", "write a metric's name, or .* for all")
    return value


def report_repeated_rules(rules: Iterable[MetricRule]) -> None:
    """Reports a second rule with the same pattern."""
    seen = set[str]()
    for rule in rules:
        if rule.pattern in seen:
            message = f'a second rule for "{shortened(rule.pattern)}"'
            rule.at.child("metricName").error(message, "keep one of them")
        seen.add(rule.pattern)


def apply_rules(
    metrics: Sequence[Metric], dry_run: Sequence[MetricRule], retention: Sequence[MetricRule]
) -> Iterator[Metric]:
    """The metrics with the rules applied. Of several for retention the last counts; one without a match is an error."""
    for rule in (*dry_run, *retention):
        if not any(rule.matches(metric) for metric in metrics):
            names = shortened(", ".join(metric.name for metric in metrics[:10]), 100)
            rule.at.child("metricName").error("no metric of this analysis has such a name", f"there are: {names}")
    for metric in metrics:
        kept = [rule.limit or _RETENTION for rule in retention if rule.matches(metric)]
        dry = metric.dry_run or any(rule.matches(metric) for rule in dry_run)
        yield evolve(metric, dry_run=dry, retention=kept[-1] if kept else metric.retention)


@frozen(eq=False)
class MetricSettings:
    """A RolloutPolicy's settings for every metric (`*`), for one (`METRIC`), or for one of a template
    (`TEMPLATE/METRIC`)."""

    at: Field
    fields: Mapping[str, Any]


SettingsByMetric = Mapping[str, MetricSettings]
SettingsBySource = Mapping[PolicySource, SettingsByMetric]
"""The settings of all policies that count for a rollout: its own, and the defaults."""


def metric_settings(at: Field) -> dict[str, MetricSettings]:
    """The `metrics` of a policy, by their keys. Raises `Unreadable` when this is no mapping."""
    return _settings(at, SETTINGS)


def default_metric_settings(at: Field) -> dict[str, MetricSettings]:
    """The `metrics` of a policy that is a default."""
    elsewhere = dict.fromkeys(SETTINGS, "the policy of the rollout that measures it")
    found = _settings(at, NO_DATA_RULES, elsewhere)
    for one in found.values():
        if one.fields.get("minSamples", 0) < 0:
            one.at.child("minSamples").error(f"{one.fields['minSamples']} is too small", "the least is 0")
    return found


def _settings(
    at: Field, readers: Mapping[str, Reader], elsewhere: Mapping[str, str] | None = None
) -> dict[str, MetricSettings]:
    def read(one: Field) -> MetricSettings:
        return MetricSettings(one, fields(one, readers, elsewhere=elsewhere))

    return fields(at, dict.fromkeys(mapping(at), read))


def merge_settings(several: Iterable[SettingsByMetric]) -> SettingsByMetric:
    """The settings of several policies. It is an error if two of them differ about a metric."""
    found = dict[str, MetricSettings]()
    for one in several:
        for key, settings in one.items():
            if found.setdefault(key, settings).fields != settings.fields:
                settings.at.error("another policy says something else of this metric", "keep one of the two", key=True)
    return found


@frozen(eq=False)
class MetricSetting:
    """One setting that counts for a metric: its value, its place, and whose policy has it."""

    value: Any
    at: Field
    source: PolicySource


def settings_for(settings: SettingsBySource, template: str, metric: str) -> dict[str, MetricSetting]:
    """The settings for a metric, by their names. The rollout's own go first, then those of a default; in one policy
    those with the template's name, then those with the metric's."""
    found = dict[str, MetricSetting]()
    keys = (EVERY, metric, f"{template}/{metric}")
    for source in reversed(PolicySource):
        said = settings.get(source, {})
        passes = any(said[key].fields.get("onNoData") is OnNoData.PASS for key in keys if key in said)
        if passes:  # so it needs no samples, whatever a policy says that counts less
            found.pop("minSamples", None)
        for key in keys:
            if key in said:
                at = said[key].at
                fields = said[key].fields
                found |= {name: MetricSetting(value, at.child(name), source) for name, value in fields.items()}
    return found


def _comparison(at: Field) -> Comparison:
    return Comparison(**fields(at, {"direction": choice(Direction), "tolerance": _share, "confidence": _share}))


def _share(at: Field) -> float:
    if isinstance(at.value, bool) or not isinstance(at.value, int | float):
        at.type_error("a number", "0.25 is a quarter" if at.path[-1] == "tolerance" else "0.98 is usual")
    return float(at.value)


SETTINGS: Mapping[str, Reader] = {
    "onNoData": choice(OnNoData),
    "minSamples": integer,
    "comparison": _comparison,
    **dict.fromkeys(("timeoutSeconds", "errorBackoffSeconds", "errorTotalSeconds"), fractional_seconds),
}
NO_DATA_RULES: Mapping[str, Reader] = {key: SETTINGS[key] for key in ("onNoData", "minSamples")}
"""The settings that may be a default for many rollouts."""

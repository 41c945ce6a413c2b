"""A template that stands alone: whatever values its arguments get, its mistakes are found."""

from pathlib import Path

import pytest

from bluegreen.manifests import ManifestError, read
from tests.manifests.alone import checked
from tests.manifests.plugged import plug
from tests.manifests.problems import assert_among, assert_exactly, matches, mentions
from tests.manifests.test_manifests_analysis import ROLLOUT

TEMPLATE = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: latency}
spec:
  args:
  - {name: service}
  - {name: most}
  - {name: count}
  - {name: every}
  - {name: token, valueFrom: {secretKeyRef: {name: monitoring, key: token}}}
  - {name: team, valueFrom: {fieldRef: {fieldPath: metadata.labels.team}}}
  metrics:
  - name: "latency-{{args.service}}"
    count: "{{args.count}}"
    interval: "{{args.every}}"
    failureLimit: 3
    successCondition: result[0] < {{args.most}}
    provider:
      prometheus:
        address: "http://{{args.team}}"
        query: up{service="{{args.service}}"}
        headers: [{key: Authorization, value: "Bearer {{args.token}}"}]
"""


@pytest.fixture(autouse=True)
def plugged(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test here asks a real provider."""
    plug(monkeypatch)


def test_arguments_without_a_value_are_no_mistake() -> None:
    assert checked(TEMPLATE) == ((), ())


@pytest.mark.parametrize(
    "condition",
    [
        "result {{args.most}} 5",
        "{{args.most}}",
        "duration(result[0]) < duration('{{args.most}}')",
        "result[0] == '{{args.most}}'",
        "all(result, {# < {{args.most}}}) && ({{args.count}} || result[0] > {{args.most}})",
    ],
)
def test_a_condition_with_an_open_argument_is_accused_of_nothing(condition: str) -> None:
    text = TEMPLATE.replace("successCondition: result[0] < {{args.most}}", f'successCondition: "{condition}"')
    assert checked(text)[0] == ()


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("result[0] <", "resutl[0] <", "successCondition | resutl"),
        ("result[0] < {{args.most}}", "result[0] < {{args.most}} &&", "successCondition"),
        ("{{args.most}}", "{{args.mots}}", "successCondition | mots"),
        ("failureLimit: 3", "failureLimit: many", "failureLimit | many"),
        ("address:", "adress:", "address"),
        ('count: "{{args.count}}"', 'count: "{{args.token}}"', "count | {{args.token}} | valueFrom"),
    ],
)
def test_what_no_value_can_mend_is_an_error(old: str, new: str, expected: str) -> None:
    errors, _ = checked(TEMPLATE.replace(old, new))
    assert_among(errors, expected)
    assert all("[0] <" not in one.message for one in errors), "the condition is not shown with values that nobody wrote"


def test_the_error_of_a_condition_points_into_what_was_written() -> None:
    (error,), _ = checked(TEMPLATE.replace("{{args.most}}\n", "{{args.most}} || resutl\n"))
    assert error.text[error.column - 1 :].startswith("resutl")


def test_an_argument_that_another_template_may_declare_is_warned_of() -> None:
    errors, (warning,) = checked(TEMPLATE.replace("up{", "up{zone='{{args.zone}}',"))
    assert errors == ()
    assert matches(warning, "prometheus.query | zone")
    assert warning.rule == "not-in-files"


def test_the_warnings_that_need_no_rollout_come_too() -> None:
    _, warnings = checked(TEMPLATE.replace('count: "{{args.count}}"', "count: 3").replace('"{{args.every}}"', "1m"))
    assert [one.path[-1] for one in warnings] == ["failureLimit"]


def test_a_template_may_name_those_of_other_files() -> None:
    assert checked(f"{TEMPLATE}  templates: [{{templateName: smoke, clusterScope: true}}]\n") == ((), ())


def test_rules_may_be_about_the_metrics_of_templates_beside_it() -> None:
    assert checked(f"{TEMPLATE}  dryRun: [{{metricName: smoke}}]\n") == ((), ())


METRIC = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: up}
spec:
  dryRun: [{metricName: dry}]
  metrics:
  - name: up
    FIELD
    successCondition: result[0] > 0
    provider: {prometheus: {address: "http://prometheus:9090", query: up}}
"""


@pytest.mark.parametrize(
    ("field", "suggestion"),
    [
        ("successCriteria: result[0] > 1", "successCondition"),
        ("maxFailures: 3", "failureLimit"),
        ("failureThreshold: 3", "failureLimit"),
        ("iterations: 3", "count"),
        ("failureLmit: 3", "failureLimit"),
        ("threshold: 99", "successCondition"),
        ("onNoData: pass", "RolloutPolicy"),
        ("web: {url: 'http://shop'}", "provider: {web: ...}"),
    ],
)
def test_a_field_of_another_tool_is_told_by_its_name_here(field: str, suggestion: str) -> None:
    """To remove it would let whatever it was about pass."""
    (error,), _ = checked(METRIC.replace("FIELD", field))
    assert matches(error, f"metrics[0].{field.partition(':')[0]} | {suggestion}")
    assert not mentions(error.remedy, "initialDelay"), "the remedy is not the list of all fields"


def test_a_field_of_a_metric_beside_the_metrics_belongs_in_each() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "").replace("  dryRun:", "  failureLimit: 3\n  dryRun:"))
    assert matches(error, "spec.failureLimit | metrics")


@pytest.mark.parametrize(
    ("field", "suggestion"),
    [
        ("templates: [smoke]", "{templateName: smoke}"),
        ("templateName: smoke", "templates: [{templateName: NAME}]"),
        ("args: {host: shop}", "args: [{name: NAME, value: VALUE}]"),
    ],
)
def test_what_is_written_in_short_is_told_at_length(field: str, suggestion: str) -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "").replace("  dryRun:", f"  {field}\n  dryRun:"))
    assert suggestion in error.remedy


def test_a_field_that_nobody_knows_is_not_to_be_removed() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "colour: green"))
    assert matches(error, "colour | initialDelay | failureLimit")


def test_a_provider_beside_the_name_is_one_mistake() -> None:
    (error,), _ = checked(
        METRIC.replace("FIELD", "").replace("provider: {prometheus: ", "prometheus: ").replace("}}", "}")
    )
    assert matches(error, "metrics[0].prometheus | provider: {prometheus: ...}")


@pytest.mark.parametrize("field", ["count: {{args.count}}", "count: {{ args.count }}s", "initialDelay: {{args.wait}}"])
def test_a_placeholder_needs_quotes(field: str) -> None:
    (error, *_), _ = checked(METRIC.replace("FIELD", field))
    assert error.line == 9
    assert '"{{' in error.remedy


def test_an_argument_without_braces_is_told_how_it_is_written() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "failureCondition: result[0] > args.max-errors"))
    assert matches(error, "failureCondition | {{args.max-errors}}")


def test_a_metric_for_another_kind_of_release_is_only_warned_of() -> None:
    """With an interval and no count it measures as long as a canary grows; no blue-green release can use it."""
    errors, (warning,) = checked(METRIC.replace("FIELD", "interval: 5m\n    failureLimit: 3"))
    assert errors == ()
    assert warning.rule == "endless"


def test_one_that_stands_beside_a_missing_one_is_checked_too(tmp_path: Path) -> None:
    path = tmp_path / "shop.yaml"
    path.write_text(
        f"{ROLLOUT}        templates: [{{templateName: latency}}, {{templateName: elsewhere}}]\n"
        f"---{TEMPLATE.replace('result[0] <', 'resutl[0] <')}"
    )
    with pytest.raises(ManifestError) as caught:
        read(path, elsewhere=("Service", "AnalysisTemplate"))
    assert_exactly(caught.value.problems, "successCondition | resutl")

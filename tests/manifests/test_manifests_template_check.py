"""A template that stands alone: whatever values its arguments get, its mistakes are found."""

from pathlib import Path

import pytest

from bluegreen.manifests import ManifestError, read
from tests.manifests.alone import checked
from tests.manifests.plugged import plug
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
    ("old", "new", "path", "message"),
    [
        ("result[0] <", "resutl[0] <", "successCondition", "unknown variable resutl"),
        (
            "result[0] < {{args.most}}",
            "result[0] < {{args.most}} &&",
            "successCondition",
            "unexpected end of condition",
        ),
        ("{{args.most}}", "{{args.mots}}", "successCondition", 'unknown argument "mots"'),
        ("failureLimit: 3", "failureLimit: many", "failureLimit", "expected an integer"),
        ("address:", "adress:", "address", "missing"),
        ('count: "{{args.count}}"', 'count: "{{args.token}}"', "count", "no value until the metric is measured"),
    ],
)
def test_what_no_value_can_mend_is_an_error(old: str, new: str, path: str, message: str) -> None:
    errors, _ = checked(TEMPLATE.replace(old, new))
    assert [(one.path[-1], message in one.message) for one in errors if one.path[-1] == path] == [(path, True)]
    assert all("arguments: " not in one.message for one in errors), "no value is shown that nobody wrote"


def test_the_error_of_a_condition_points_into_what_was_written() -> None:
    (error,), _ = checked(TEMPLATE.replace("{{args.most}}\n", "{{args.most}} || resutl\n"))
    assert error.text[error.column - 1 :].startswith("resutl")


def test_an_argument_that_another_template_may_declare_is_warned_of() -> None:
    errors, (warning,) = checked(TEMPLATE.replace("up{", "up{zone='{{args.zone}}',"))
    assert errors == ()
    assert (warning.message, warning.remedy) == (
        'the argument "zone" is not declared in this template',
        "declare the argument in the template's `args`",
    )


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
    ("field", "remedy"),
    [
        ("successCriteria: result[0] > 1", "did you mean successCondition?"),
        ("maxFailures: 3", "did you mean failureLimit?"),
        ("failureThreshold: 3", "did you mean failureLimit?"),
        ("iterations: 3", "did you mean count?"),
        ("failureLmit: 3", "did you mean failureLimit?"),
        ("threshold: 99", "this setting belongs in successCondition, such as result[0] >= 0.99"),
        ("onNoData: pass", "this setting belongs in a RolloutPolicy, under metrics and this metric's name"),
        ("web: {url: 'http://shop'}", "write provider: {web: ...}"),
    ],
)
def test_a_field_of_another_tool_is_told_by_its_name_here(field: str, remedy: str) -> None:
    """To remove it would let whatever it was about pass."""
    (error,), _ = checked(METRIC.replace("FIELD", field))
    assert (error.message, error.remedy) == ("unknown field", remedy)


def test_a_field_of_a_metric_beside_the_metrics_belongs_in_each() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "").replace("  dryRun:", "  failureLimit: 3\n  dryRun:"))
    assert (error.path, error.remedy) == (("spec", "failureLimit"), "this setting belongs in an item of metrics")


@pytest.mark.parametrize(
    ("field", "remedy"),
    [
        ("templates: [smoke]", "write {templateName: smoke}"),
        ("templateName: smoke", "this setting belongs in templates: [{templateName: NAME}]"),
        ("args: {host: shop}", "write args: [{name: NAME, value: VALUE}]"),
    ],
)
def test_what_is_written_in_short_is_told_at_length(field: str, remedy: str) -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "").replace("  dryRun:", f"  {field}\n  dryRun:"))
    assert error.remedy == remedy


def test_a_field_that_nobody_knows_is_not_to_be_removed() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "colour: green"))
    assert error.remedy.startswith("valid metric fields: name, interval,")


def test_a_provider_beside_the_name_is_one_mistake() -> None:
    (error,), _ = checked(
        METRIC.replace("FIELD", "").replace("provider: {prometheus: ", "prometheus: ").replace("}}", "}")
    )
    assert error.remedy == "write provider: {prometheus: ...}"


@pytest.mark.parametrize("field", ["count: {{args.count}}", "count: {{ args.count }}s", "initialDelay: {{args.wait}}"])
def test_a_placeholder_needs_quotes(field: str) -> None:
    (error, *_), _ = checked(METRIC.replace("FIELD", field))
    assert error.message == "a string that starts with {{ must be quoted"
    assert error.remedy.startswith('write "{{')


def test_an_argument_without_braces_is_told_how_it_is_written() -> None:
    (error,), _ = checked(METRIC.replace("FIELD", "failureCondition: result[0] > args.max-errors"))
    assert (error.message, error.remedy) == ("unknown variable args", "write {{args.max-errors}}")


def test_a_metric_for_another_kind_of_release_is_only_warned_of() -> None:
    """With an interval and no count it measures as long as a canary grows; no blue-green release can use it."""
    errors, (warning,) = checked(METRIC.replace("FIELD", "interval: 5m\n    failureLimit: 3"))
    assert errors == ()
    assert warning.message.startswith("without a count the metric is measured forever")


def test_one_that_stands_beside_a_missing_one_is_checked_too(tmp_path: Path) -> None:
    path = tmp_path / "shop.yaml"
    path.write_text(
        f"{ROLLOUT}        templates: [{{templateName: latency}}, {{templateName: elsewhere}}]\n"
        f"---{TEMPLATE.replace('result[0] <', 'resutl[0] <')}"
    )
    with pytest.raises(ManifestError) as caught:
        read(path, elsewhere=("Service", "AnalysisTemplate"))
    assert [one.message for one in caught.value.problems] == ["unknown variable resutl"]

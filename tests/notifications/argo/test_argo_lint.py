"""`bluegreen lint` on Argo's notification ConfigMap."""

import json
import re
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.cli.program import program
from bluegreen.notifications.argo.config import read_config
from bluegreen.notifications.argo.lint import config_problems
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME, SECRET_NAME, SUBSCRIBE

GOOD = {
    "service.slack": "token: $slack-token",
    "service.webhook.ci": "url: $ci-url",
    "template.done": """
        message: >-
          {{.rollout.metadata.name}} {{.rollout.metadata.labels.team}} {{index .rollout.metadata.annotations "a.b/c"}}
          {{range .rollout.spec.template.spec.containers}}{{.image}} {{.imagePullPolicy}}{{end}}
          {{range .analysisRuns}}{{.status.phase}}{{end}}
        webhook: {ci: {method: POST, body: '{{toJson .rollout.status.message}}'}}""",
    "template.step": "message: '{{len .rollout.spec.strategy.canary.steps}}'",
    "trigger.on-rollout-step-completed": "- send: [step]",
    "trigger.on-deployed": """
        - when: rollout.status.phase in ['Healthy'] && rollout.status.abort != true
          oncePer: rollout.metadata.annotations['rollout.argoproj.io/revision']
          send: [done]""",
}
ROLLOUT = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template: {metadata: {labels: {app: shop}}, spec: {containers: [{name: shop, image: "shop:1"}]}}
  strategy: {blueGreen: {activeService: shop}}
"""


def lint(folder: Path, data: dict, *others: dict, options: tuple[str, ...] = ()):
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP_NAME}, "data": data}
    path = folder / "notifications.yaml"
    path.write_text(yaml.safe_dump_all([config_map, *others]))
    return CliRunner().invoke(program, ["lint", "-f", str(path), *options])


@pytest.mark.parametrize("options", [("--strict",), ("--strict", "--changed")])
def test_a_correct_config_map_passes_alone(tmp_path, options):
    result = lint(tmp_path, GOOD, options=options)
    assert result.exit_code == 0
    assert result.output.endswith(f"notifications.yaml: ConfigMap {CONFIG_MAP_NAME}: no problems found\n")
    assert "skipped" not in result.output


@pytest.mark.parametrize(
    ("key", "text", "expected"),
    [
        ("trigger.x", "- {when: \"rollout.status.phase == 'Aborted'\", send: [done]}", "never has the phase Aborted"),
        ("trigger.x", "- {when: rollout.status.aborted, send: [done]}", "did you mean abort"),
        ("trigger.x", "- {when: 'true', oncePer: rollout.metadata.annotations.a.b, send: [done]}", "contains dots"),
        ("trigger.on-rollout-complete", "- send: [done]", "did you mean on-rollout-completed?"),
        ("trigger.on-rollout-paused", "- send: [dome]", "unknown template dome; did you mean done?"),
        ("template.x", "message: '{{.analysisRun.status.phase}}'", "the list analysisRuns"),
        ("template.x", "message: '{{.rollout.name}}'", ".rollout.name prints <no value> in message"),
        ("template.x", "message: '{{.rollout.spec.template.spec.containers[0].image}}'", "index"),
        ("template.x", "message: '{{.rollout.metadata.annotations.example.com}}'", "contains dots needs index"),
        ("template.x", "message: '{{.secrets.token}}'", "does not pass the Secret"),
        ("template.x", "message: '{{len .rollout.spec.strategy.canary.steps}}'", "rendering fails"),
        ("template.x", "slack: {attachments: '[{]'}", "slack.attachments: the result is not valid JSON"),
        ("template.x", "webhook: {cl: {body: text}}", "webhook.cl is for an unknown service"),
        ("service.slack", "tokn: $slack-token", "the option token is missing"),
        ("defaultTriggers", "[on-rollout-aborted]", "the ConfigMap lacks trigger.on-rollout-aborted; add that key"),
        ("subscriptions", "- {recipients: [ci], triggers: [on-rollout-aborted]}", "lacks trigger.on-rollout-aborted"),
        ("defaultTriggers", "[on-rollout-abort]", "did you mean on-rollout-aborted?"),
        ("service.teams", "recipientUrls: {}", "the notification service teams is not supported"),
        ("subscriptions", "- {recipients: ['slak:a'], triggers: [on-deployed]}", "unknown service slak"),
        ("subscriptions", "- {recipients: ['slack:a']}", "has no trigger"),
        ("defaultTriggers.slack", "[on-deploy]", "unknown trigger on-deploy"),
    ],
)
def test_a_common_mistake_is_reported_once_at_its_key(key, text, expected):
    (problem,) = config_problems(read_config({**GOOD, key: text}, None))
    assert problem.key == key
    assert expected in str(problem)


@pytest.mark.parametrize(
    ("text", "unknown"),
    [
        ("{{.secrets.key | toString}}", ["secrets"]),
        ("{{.cluster}} {{.cluster.name}} {{.Rollout}}", ["cluster", "Rollout"]),
        ('{{printf "%v" (.context.url | default "none")}}', ["context"]),
        ("{{if .a}}{{.b}}{{else if .c}}{{else}}{{.d}}{{end}}", ["a", "b", "c", "d"]),
        ("{{range .analysisRuns}}{{.status.phase}}{{$.a}}{{else}}{{.b}}{{end}}", ["a", "b"]),
        ("{{with .rollout}}{{.kind}}{{else}}{{.a}}{{end}}{{with $}}{{.b}}{{end}}", ["a", "b"]),
        ('{{index . "secrets" | toString}} {{index .rollout "kind"}} {{(.).a}}', ["secrets", "a"]),
        ("{{$top := .}}{{with .rollout}}{{$top.a}}{{$top := .}}{{$top.kind}}{{end}}{{$top.b}}", ["a", "b"]),
        ("{{$v := .}}{{if true}}{{$v = .rollout}}{{end}}{{$v.kind}}", []),
        ("{{range $v := .}}{{if false}}{{$v.kind}}{{.kind}}{{end}}{{end}}", []),
        ('{{define "t"}}{{if .a}}{{template "t" $}}{{end}}{{end}}{{template "t" .}}', ["a"]),
        ('{{define "t"}}{{$.kind}}{{end}}{{template "t" .rollout}} {{.recipient}} {{.serviceType}}', []),
    ],
)
def test_each_unknown_top_level_name_fails_a_strict_lint(tmp_path, text, unknown):
    data = {**GOOD, "template.x": json.dumps({"webhook": {"ci": {"body": text}}})}
    result = lint(tmp_path, data, options=("--strict", "-ojson"))
    warnings = json.loads(result.stdout)["warnings"]
    found = [(item["rule"], *re.findall(r"(?<!\w)\.(\w+)", item["message"])) for item in warnings]
    assert sorted(found) == sorted(("notification-template", name) for name in unknown)
    assert bool(result.exit_code) == bool(unknown)


@pytest.mark.parametrize(("send", "warns"), [("[plain]", True), ("[done, plain]", False), ("[missing]", False)])
def test_a_subscription_to_a_webhook_gets_a_warning_if_no_template_defines_the_request(tmp_path, send, warns):
    data = {
        **GOOD,
        "template.plain": "{message: aborted, webhook: {other: {method: POST}}}",
        "service.webhook.other": "url: https://other.example",
        "trigger.on-rollout-aborted": f"- send: {send}",
        "defaultTriggers": "[on-rollout-aborted]",
        "subscriptions": "- {recipients: [ci, 'slack:a'], triggers: [on-rollout-aborted, on-rollout-step-completed]}",
    }
    rollout = yaml.safe_load(ROLLOUT)
    names = ("ci", "on-deployed.ci", "on-rollout-aborted.other", "on-rollout-aborted.slack")
    rollout["metadata"]["annotations"] = {f"{SUBSCRIBE}{name}": "" for name in names}
    warnings = json.loads(lint(tmp_path, data, rollout, options=("-ojson",)).stdout)["warnings"]
    found = [(item["path"][-1], item["message"]) for item in warnings if item["rule"] == "notification-subscription"]
    message = "trigger on-rollout-aborted sends only a GET to ci, because its templates lack webhook.ci"
    assert found == ([("subscriptions", message), (f"{SUBSCRIBE}ci", message)] if warns else [])


def test_a_key_that_does_not_parse_is_an_error_with_its_line(tmp_path):
    result = lint(tmp_path, {"template.x": "message: '{{ if }}'", "trigger.x": ["not", "text"]}, options=("-ojson",))
    assert result.exit_code == 2
    problems = json.loads(result.stdout)["problems"]
    assert [(problem["path"], problem["line"]) for problem in problems] == [
        (["data", "template.x"], 3),
        (["data", "trigger.x"], 4),
    ]


def test_subscriptions_and_secret_keys_are_checked_if_they_are_in_the_files(tmp_path):
    rollout = yaml.safe_load(ROLLOUT)
    subscriptions = ("on-deployed.slack", "on-deploy.slack", "on-deployed.teams")
    rollout["metadata"]["annotations"] = {f"{SUBSCRIBE}{name}": "releases" for name in subscriptions}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": SECRET_NAME}}
    secret["stringData"] = {"ci-url": "https://ci.example/hunter2"}
    result = lint(tmp_path, GOOD, rollout, secret, options=("-ojson",))
    warnings = [item for item in json.loads(result.stdout)["warnings"] if item["rule"].startswith("notification")]
    assert [(warning["rule"], warning["message"]) for warning in warnings] == [
        ("notification-service", f"the Secret {SECRET_NAME} lacks the key slack-token"),
        ("notification-subscription", "unknown trigger on-deploy"),
        ("notification-subscription", "unknown service teams"),
    ]
    assert result.exit_code == 0
    assert "hunter2" not in result.output

"""Templates that are measured for no rollout, with arguments from a command line."""

from pathlib import Path
from typing import Any

import pytest

from bluegreen.core.spec import Analysis, Arg, Metric, OnNoData, SecretKeyRef
from bluegreen.manifests import ManifestError, read_run
from tests.manifests.plugged import plug
from tests.manifests.problems import assert_among, assert_exactly, refused
from tests.manifests.standalone_analysis import read_analysis

TEMPLATE = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: up, namespace: production}
spec:
  args:
  - name: service
  - {name: path, value: /}
  - {name: token, valueFrom: {secretKeyRef: {name: a, key: b}}}
  metrics:
  - name: up
    successCondition: result
    provider: {web: {url: "http://{{args.service}}{{args.path}}", token: "{{args.token}}"}}
  templates: [{templateName: smoke, clusterScope: true}]
"""
SMOKE = """
---
apiVersion: argoproj.io/v1alpha1
kind: ClusterAnalysisTemplate
metadata: {name: smoke}
spec: {metrics: [{name: smoke, provider: {command: {argv: [./smoke]}}}]}
"""
SMOKED = Metric("smoke", "command", {"argv": ["./smoke"]}, success_condition="result.exitCode == 0")


@pytest.fixture(autouse=True)
def plugged(monkeypatch: pytest.MonkeyPatch) -> None:
    """No test here asks a real provider."""
    plug(monkeypatch)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """A file with two templates, one of which names the other."""
    path = tmp_path / "up.yaml"
    path.write_text(TEMPLATE + SMOKE)
    return path


def up(url: str) -> Metric:
    """The first template's metric."""
    return Metric("up", "web", {"url": url, "token": "{{args.token}}"}, success_condition="result")


def test_arguments_go_before_the_templates_own(path: Path) -> None:
    token = Arg("token", secret=SecretKeyRef("a", "b"))
    found = read_analysis(path, {"service": "shop", "path": "/up"})
    assert found == Analysis((up("http://shop/up"), SMOKED), (token,), ("up", "smoke"), found.values)
    assert found.values == {"service": "shop", "path": "/up"}
    given = read_analysis(path, {"service": "shop"})
    assert given == Analysis((up("http://shop/"), SMOKED), (token,), ("up", "smoke"), {"service": "shop", "path": "/"})


def test_a_run_is_read_as_a_template_is(path: Path) -> None:
    run = "apiVersion: argoproj.io/v1alpha1\nkind: AnalysisRun\nmetadata: {name: run}\nspec:\n  terminate: false\n"
    path.write_text(f"{run}  metrics: [{{name: smoke, provider: {{command: {{argv: [./smoke]}}}}}}]\n")
    assert read_analysis(path, {}) == Analysis((SMOKED,), (), ("run",))
    path.write_text(path.read_text().replace("terminate: false", "terminate: true"))
    with refused("spec.terminate"):
        read_analysis(path, {})


def run_object(**spec: Any) -> dict[str, Any]:
    """An AnalysisRun as an API server has it."""
    smoke = {"name": "smoke", "provider": {"command": {"argv": ["./smoke"]}}}
    spec = {"metrics": [smoke], "ttlStrategy": {"secondsAfterSuccess": 60}, **spec}
    return {"metadata": {"name": "run", "uid": "1"}, "spec": spec, "status": {"phase": "Running"}}


def test_the_run_of_an_api_server_is_read_whether_it_is_to_be_ended_or_not() -> None:
    assert read_run(run_object(terminate=True)) == Analysis((SMOKED,), (), ("run",))


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        (
            {"args": [{"name": "hash", "valueFrom": {"podTemplateHashValue": "Latest"}}]},
            "args[0].valueFrom | podTemplateHashValue",
        ),
        (
            {"args": [{"name": "app", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]},
            "args[0].valueFrom.fieldRef.fieldPath | --arg",
        ),
        ({"args": [{"name": "app"}]}, "args[0].name"),
        ({"ttlStrategy": {"secondsAfterFailing": 60}}, "secondsAfterFailing | secondsAfterFailure"),
    ],
)
def test_what_a_run_cannot_have_is_refused(spec: dict[str, Any], expected: str) -> None:
    with refused(expected):
        read_run(run_object(**spec))


def test_templates_among_other_documents_are_found(path: Path) -> None:
    """A folder with the whole rollout in it is a fine place to take them from."""
    (path.parent / "rollout.yaml").write_text(
        "apiVersion: argoproj.io/v1alpha1\nkind: Rollout\nspec: unheard of\n---\napiVersion: v1\nkind: ConfigMap\n"
    )
    assert len(read_analysis(path.parent, {"service": "shop"}).metrics) == 2


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        ({}, "spec.args[0].name | --arg service=VALUE"),
        ({"servce": "shop"}, "| servce | service"),
        ({"service": "shop", "token": "x"}, "| token | DIRECTORY/a/b | --secrets"),
        ({"service": "{{args.token}}"}, "web.url | {{...}}"),
    ],
)
def test_arguments_that_do_not_fit_are_refused(args: dict[str, str], expected: str, path: Path) -> None:
    with pytest.raises(ManifestError) as caught:
        read_analysis(path, args)
    assert_among(caught.value.problems, expected)


POLICY = """
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: NAME}
spec:
  rolloutRef: {name: NAME}
  metrics: {METRICS}
"""


def policy(metrics: str, name: str = "shop") -> str:
    """A policy that says this of metrics."""
    return POLICY.replace("NAME", name).replace("METRICS", metrics)


def test_what_a_policy_says_of_the_metrics_holds(path: Path) -> None:
    said = "up/up: {onNoData: fail}, smoke: {timeoutSeconds: 7}"
    elsewhere = "prePromotionAnalysis/up: {onNoData: pass}, other: {onNoData: pass}"
    with path.open("a") as file:
        file.write(policy(said) + policy(said, "again") + policy(elsewhere, "cart"))
    (first, second) = read_analysis(path, {"service": "shop"}).metrics
    assert (first.on_no_data, first.timeout_seconds) == (OnNoData.FAIL, 30)
    assert (second.on_no_data, second.timeout_seconds) == (None, 7)


@pytest.mark.parametrize(
    ("more", "expected"),
    [
        (policy("up/up: {onNoData: bogus}"), "spec.metrics[up/up].onNoData | bogus"),
        (policy("up/upp: {onNoData: fail}"), "spec.metrics[up/upp] | up/up"),
        (policy("up: {minSamples: 2}"), "spec.metrics.up.minSamples | 2 | 1"),
        (
            policy("up: {onNoData: fail}") + policy("up: {onNoData: pass}", "cart"),
            "spec.metrics.up",
        ),
    ],
)
def test_what_a_policy_says_amiss_is_refused(more: str, expected: str, path: Path) -> None:
    with path.open("a") as file:
        file.write(more)
    with pytest.raises(ManifestError) as caught:
        read_analysis(path, {"service": "shop"})
    assert_exactly(caught.value.problems, expected)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("{{args.path}}", "/{{revision}}", "web.url | {{revision}}"),
        (
            "{name: path, value: /}",
            "{name: path, valueFrom: {fieldRef: {fieldPath: metadata.name}}}",
            "args[1].valueFrom.fieldRef.fieldPath | --arg",
        ),
        ("templateName: smoke", "templateName: smok", "templateName | smoke"),
        ("successCondition: result", "succesCondition: result", "succesCondition | successCondition"),
        ("kind: AnalysisTemplate", "kind: AnalysisTemplat", "kind | AnalysisTemplate"),
        (
            "name: smoke, provider",
            "name: up, provider",
            "metrics[0].name | up",
        ),
        (
            "spec: {metrics",
            "spec: {templates: [{templateName: smoke, clusterScope: true}], metrics",
            "templateName | smoke -> smoke",
        ),
        (
            "{metrics: [{name: smoke",
            "{args: [{name: path, value: x}], metrics: [{name: smoke",
            "args[0].value | path",
        ),
    ],
)
def test_what_is_wrong_is_said_as_in_a_rollout(old: str, new: str, expected: str, path: Path) -> None:
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new))
    with pytest.raises(ManifestError) as caught:
        read_analysis(path, {"service": "shop"})
    assert_among(caught.value.problems, expected)


def test_a_file_without_a_template_is_refused(path: Path) -> None:
    path.write_text("apiVersion: v1\nkind: ConfigMap\n")
    with refused("0:0 | AnalysisTemplate"):
        read_analysis(path, {})
    with pytest.raises(ManifestError, match=r"^\S+nope\.yaml: (?!.*AnalysisTemplate)"):
        read_analysis(path.parent / "nope.yaml", {})


@pytest.mark.parametrize("provider", ["command: {QUERY}", "plugin: {bluegreen/command: {QUERY}}"])
@pytest.mark.parametrize(
    ("query", "place"),
    [
        ('argv: [./smoke, "--token={{ args.token }}"]', "argv[1]"),
        ('argv: [./smoke], cwd: "/srv/{{args.token}}"', "cwd"),
    ],
)
def test_a_secret_where_everybody_can_read_it_is_refused(provider: str, query: str, place: str, path: Path) -> None:
    """What a program is started with stands in the list of processes; its environment does not."""
    own = 'web: {url: "http://{{args.service}}{{args.path}}", token: "{{args.token}}"}'
    text = path.read_text()
    assert own in text
    path.write_text(text.replace(own, provider.replace("QUERY", query)))
    with pytest.raises(ManifestError) as caught:
        read_analysis(path, {"service": "shop"})
    assert_exactly(caught.value.problems, place)
    path.write_text(text.replace(own, provider.replace("QUERY", 'argv: [./smoke], env: {TOKEN: "{{args.token}}"}')))
    (metric, _) = read_analysis(path, {"service": "shop"}).metrics
    assert metric.query["env"] == {"TOKEN": "{{args.token}}"}

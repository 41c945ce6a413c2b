"""What `bluegreen lint` says of warnings, and how people allow them."""

import json

import pytest
from click.testing import CliRunner

from bluegreen.cli.program import program

SHOP = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata:
  name: shop
  annotations: {ROLLOUT}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
      - name: shop
        image: shop:v1
        ports: [{containerPort: 8080}]
        readinessProbe: {httpGet: {path: /, port: 8080}}
  strategy: {blueGreen: {activeService: shop, previewService: shop-preview}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop-preview}
spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: preview
  annotations: {INGRESS}
spec:
  defaultBackend: {service: {name: shop-preview, port: {number: 80}}}
"""


@pytest.fixture
def lint(tmp_path, monkeypatch):
    """Lints the shop with these annotations on its Rollout and its Ingress."""
    monkeypatch.chdir(tmp_path)

    def lint(rollout="", ingress="", *options):
        texts = [json.dumps({"bluegreen.dev/allow": one} if one else {}) for one in (rollout, ingress)]
        (tmp_path / "shop.yaml").write_text(SHOP.replace("{ROLLOUT}", texts[0]).replace("{INGRESS}", texts[1]))
        return CliRunner().invoke(program, ["lint", "--backend", "kubernetes", "-f", "shop.yaml", *options])

    return lint


def test_a_warning_has_its_place_its_name_and_a_remedy_and_the_last_line_counts_them(lint):
    done = lint()
    assert "warning: shop.yaml:12:7: spec.template.spec.containers: the pods have no preStop" in done.stderr
    assert "for a second or more [no-prestop]\n" in done.stderr
    assert (
        "warning: shop.yaml:35:36: spec.defaultBackend.service.name: Ingress preview exposes the preview" in done.stderr
    )
    assert (done.stdout, done.exit_code) == ("shop.yaml: shop: no errors, 2 warnings\n", 0)
    assert "skipped" not in done.stderr


def test_the_names_are_in_the_data_and_warnings_count_as_errors_when_they_shall(lint):
    done = lint("", "", "-o", "json", "--strict")
    assert [one["rule"] for one in json.loads(done.stdout)["warnings"]] == ["no-prestop", "preview-open"]
    assert done.exit_code == 2


def test_a_warning_is_allowed_with_a_reason_on_its_object_or_on_the_rollout(lint):
    for texts in (
        ("no-prestop: a proxy retries", "preview-open: VPN"),
        ("no-prestop: a: b; c\n preview-open: VPN\n", ""),
    ):
        done = lint(*texts, "--strict")
        assert (done.stdout, done.stderr, done.exit_code) == ("shop.yaml: shop: no problems found\n", "", 0)


def test_what_is_allowed_elsewhere_or_without_a_reason_is_not(lint):
    done = lint("preview-open", "no-prestop: it is not about this")
    assert "[no-prestop]" in done.stderr
    assert "[preview-open]" in done.stderr
    assert "a reason is required to suppress the lint rule preview-open" in done.stderr


def test_a_layer_with_wrong_options_is_an_error_and_one_in_series_too(lint, tmp_path):
    lint()
    head = "apiVersion: bluegreen.dev/v1alpha1, kind: RolloutPolicy, metadata: {name: shop}"
    policy = f"{{{head}, spec: {{rolloutRef: {{name: shop}}"
    edge = """
apiVersion: networking.istio.io/v1beta1
kind: VirtualService
metadata: {name: edge}
spec:
  http:
  - route: [{destination: {host: shop}}]
"""
    for options, said in (
        ("virtualService: {nam: edge}", "nam: unknown field"),
        (
            "virtualService: {name: edge}, rootService: shop-all",
            "policy.yaml:7:5: spec.http[0]: this route points to Service shop",
        ),
    ):
        routers = f"routers: [{{service: {{}}}}, {{istio: {{{options}}}, name: mesh}}]"
        (tmp_path / "policy.yaml").write_text(f"{edge}---\n{policy}, {routers}}}}}\n")
        done = CliRunner().invoke(program, ["lint", "--backend", "kubernetes", "-f", "shop.yaml", "-f", "policy.yaml"])
        assert done.exit_code == 2
        assert said in done.stdout


def test_objects_of_no_known_shape_are_no_matter_even_alone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "odd.yaml").write_text(
        "{apiVersion: v9, kind: Ingress, metadata: 7}\n---\n{apiVersion: a/v1, kind: Route}"
    )
    done = CliRunner().invoke(program, ["lint", "-f", "odd.yaml"])
    assert (done.stdout, done.exit_code) == (
        "odd.yaml: nothing was checked: no Rollout or related object was found\n",
        0,
    )


def test_an_allowance_for_nothing_is_told(lint):
    done = lint("no-prestop: a proxy retries\nno-pre-stop: twice\nsticky: Redis", "preview-open: VPN")
    assert "warning: shop.yaml:6:" in done.stderr
    assert "unknown lint rule no-pre-stop" in done.stderr
    assert "did you mean no-prestop?" in done.stderr
    assert "note: shop.yaml: line 6 suppresses lint rule sticky, which reported nothing" in done.stderr
    assert done.stdout == "shop.yaml: shop: no errors, 1 warning\n"

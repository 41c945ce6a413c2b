"""Pod templates, held against Kubernetes' own types and rules."""

import json

import pytest

from bluegreen.io.kubernetes_types import POD_TYPES
from bluegreen.manifests import ManifestError, load, read_text
from tests.manifests.pod_templates import BAD, GOOD, pod_template
from tests.manifests.problems import mentions, refused
from tests.manifests.test_manifests import MINIMAL

VOLUME = """      volumes:
      - name: scripts
        configMap: {{name: scripts, defaultMode: {0}, items: [{{key: run, path: run, mode: {0}}}]}}
"""
ROLLOUT = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  strategy: {blueGreen: {activeService: shop}}
  template: """


def with_pod(more: str) -> str:
    """The least rollout, with these lines more in its pod's spec."""
    return MINIMAL.read_text().replace("    spec:\n      containers:", f"    spec:\n{more}      containers:", 1)


def rollout_with(text: str) -> str:
    """A rollout with one of the table's templates."""
    return ROLLOUT + json.dumps(pod_template(text))


@pytest.mark.parametrize(("written", "mode"), [("0755", 493), ("0o755", 493), ("0O755", 493), ("420", 420), ("0", 0)])
def test_a_file_mode_is_octal_as_kubernetes_reads_it(written: str, mode: int) -> None:
    """The values are those of kubectl's YAML library."""
    (volume,) = load(with_pod(VOLUME.format(written))).template["spec"]["volumes"]
    assert (volume["configMap"]["defaultMode"], volume["configMap"]["items"][0]["mode"]) == (mode, mode)


@pytest.mark.parametrize("name", GOOD)
def test_what_kubernetes_takes_is_passed_on_as_written(name: str) -> None:
    loaded = read_text(rollout_with(GOOD[name]))
    assert [one.message for one in loaded.warnings if "template" in one.path] == []
    assert loaded.rollouts[0].template == pod_template(GOOD[name])


@pytest.mark.parametrize("name", BAD)
def test_what_kubernetes_refuses_is_refused_at_its_place(name: str) -> None:
    text, expected = BAD[name]
    with refused(expected):
        read_text(rollout_with(text))


def test_a_value_that_may_be_a_secret_is_not_shown() -> None:
    with pytest.raises(ManifestError) as caught:
        load(with_pod("").replace("image: shop:v1", "image: shop:v1\n        env: [{name: PIN, value: 48151}]"))
    assert "48151" not in str(caught.value)


@pytest.mark.parametrize(
    ("field", "suggestion"),
    [
        ("restartPolicyRulesOfTomorrow: []", "restartPolicyRules"),
        ("terminationGracePeriodSeconds: 60", "spec.template.spec"),
        ("runAsNonRoot: true", "spec.template.spec.containers[0].securityContext"),
        ("securityContext: {fsGroup: 1}", "spec.template.spec.securityContext"),
        ("teleport: {x: 1}", ""),
    ],
)
def test_a_field_that_a_later_kubernetes_may_have_is_passed_on_with_a_warning(field: str, suggestion: str) -> None:
    (warning,) = (one for one in read_text(rollout_with(field)).warnings if one.rule == "unknown-field")
    assert suggestion in warning.remedy.replace("?", "").split() if suggestion else not warning.remedy
    assert mentions(warning.message, POD_TYPES.version)


def test_a_handler_that_a_later_kubernetes_may_have_is_one() -> None:
    warnings = read_text(rollout_with("livenessProbe: {teleport: {port: 1}}")).warnings
    assert "teleport" in [one.path[-1] for one in warnings]

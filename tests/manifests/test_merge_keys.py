"""A YAML merge key gets a warning if kubectl resolves it differently."""

import json
import re
import subprocess

import pytest

from bluegreen.manifests import read_text
from tests.cluster import conda
from tests.manifests.problems import mentions
from tests.manifests.test_manifests_errors import MINIMAL

ANCHORS = "status:\n  a: &a {image: v1}\n  b: &b {image: v3}\n  c: &c {image: v4}\n  result: "
CASES = [
    # (the mapping, the image for bluegreen, the image for kubectl)
    ("{image: v2, <<: *a}", "v2", "v1"),
    ("{image: v2, <<: [*b, *a]}", "v2", "v3"),
    ("{<<: *a, <<: *b}", "v1", "v3"),
    ("{<<: *a, image: v2, <<: *b}", "v2", "v3"),
    ("{<<: {image: v2, <<: *c}}", "v2", "v4"),
    ("{<<: *a, image: v2}", "v2", "v2"),
    ("{<<: [*a, *b]}", "v1", "v1"),
    ("{image: 'v1', <<: *a}", "v1", "v1"),
    ("{name: shop, <<: *a}", "v1", "v1"),
    ("{<<: {image: v2, <<: *c}, image: v5}", "v5", "v5"),
]


@pytest.mark.parametrize(("mapping", "image", "for_kubectl"), CASES)
def test_there_is_a_warning_exactly_if_kubectl_uses_another_value(mapping: str, image: str, for_kubectl: str) -> None:
    loaded = read_text(f"{MINIMAL}{ANCHORS}{mapping}\n")
    assert loaded.objects[-1]["status"]["result"]["image"] == image
    assert [warning.rule for warning in loaded.warnings] == ["merge-order"] * (image != for_kubectl)


@pytest.mark.servers
@pytest.mark.real
def test_kubectl_uses_the_values_that_these_tests_assume() -> None:
    text = (
        f"apiVersion: a.example/v1\nkind: A\nmetadata: {{name: a}}\n{ANCHORS}[{', '.join(case[0] for case in CASES)}]"
    )
    command = [conda.required("kubectl"), "label", "--kubeconfig=/dev/null", "--local", "-f", "-", "a=b", "-o", "json"]
    printed = subprocess.run(command, input=text, text=True, capture_output=True, check=True, timeout=60).stdout
    assert [result["image"] for result in json.loads(printed)["status"]["result"]] == [case[2] for case in CASES]


def test_the_warning_points_at_both_values_without_quoting_them() -> None:
    (warning,) = read_text(f"{MINIMAL}{ANCHORS}{{image: v2, <<: *a}}\n").warnings
    line = MINIMAL.count("\n")
    assert (warning.line, warning.column, warning.path) == (line + 5, 12, ("status", "result", "image"))
    assert mentions(warning.message, str(line + 2))
    assert not re.search("v[12]", warning.message + warning.remedy)


def test_an_overridden_value_is_not_validated() -> None:
    assert read_text(f"{MINIMAL}status: {{a: 1, <<: {{a: no}}}}\n").objects[-1]["status"] == {"a": 1}


@pytest.mark.parametrize(("rule", "mapping"), [("merge-order", "{a: 1, <<: {a: 2}}"), ("given-twice", "{a: 1, a: 1}")])
def test_an_annotation_suppresses_a_warning_about_keys(rule: str, mapping: str) -> None:
    metadata = f"status: {mapping}\nmetadata:\n  annotations: {{bluegreen.dev/allow: '{rule}: generated'}}\n"
    assert read_text(MINIMAL.replace("metadata:\n", metadata, 1)).warnings == ()

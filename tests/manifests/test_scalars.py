"""YAML values and keys are read as kubectl reads them."""

import json
import subprocess

import pytest

from bluegreen.manifests import ManifestError, load, read_text
from tests.cluster import conda
from tests.manifests.test_manifests_errors import MINIMAL

STRINGS = (
    *("tRue", "oN", "nULL", "onward", "=", "<<", ".", "1.2.3", "127.0.0.1:8080", "1:30", "-1:30:00", "1:30.5"),
    *("2030-01-31", "2030-01-31T09:30:00Z", "2030-01-31 09:30:00", "0x", "0o8", "_1", "._5", ".e+1", "0x1p3", "1e"),
    *("-inf", "+Infinity", "nan", "12e4567", "1\u0663", "0x" + "F" * 40),
)
VALUES = {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "on", "On", "ON", "true", "True", "TRUE", "!!bool on"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "off", "Off", "OFF", "false", "False", "FALSE"), False),
    **dict.fromkeys(("", "~", "null", "Null", "NULL", "!!null ~"), None),
    **dict.fromkeys(("8", "+8", "010", "0o10", "0O10", "08", "0x8", "0X8", "0b1000", "0_8", "8_", "8e0"), 8),
    **dict.fromkeys(("1_000", "1e3", "1E+3", '!!int "1000"', "!!float 1000"), 1000),
    **dict.fromkeys(("-31", "-037", "-0o37", "-0x1F"), -31),
    **dict.fromkeys(("0.5", ".5", "+.5", "5e-1", "0.5_0", ".5_0", "00.5"), 0.5),
    **dict.fromkeys(('"on"', "'on'", "!!str on", "! on", "!!binary b24=", ">-\n    on"), "on"),
    **{word: word for word in STRINGS},
    "0755": 493,
    "9223372036854775807": 2**63 - 1,
    "99999999999999999999999": 1e23,
    "1e-05": 1e-05,
    "[&a 1, &a 2, *a]": [1, 2, 2],
    "{on: 1, N: 2, 010: 3, 1.10: 4, 1e3: 5}": {"true": 1, "false": 2, "8": 3, "1.1": 4, "1000": 5},
    "{'on': 1, !!str 010: 2, 2030-01-31: 3, 1:30: 4}": {"on": 1, "010": 2, "2030-01-31": 3, "1:30": 4},
    "{!!merge <<: {a: 1}, '<<': 2}": {"<<": 2, "a": 1},
}


def with_container_field(line: str) -> str:
    return MINIMAL.replace("        image: shop:v1\n", f"        image: shop:v1\n        {line}\n")


@pytest.mark.parametrize("written", VALUES)
def test_a_value_has_the_type_that_kubectl_gives_it(written: str) -> None:
    assert repr(read_text(f"{MINIMAL}status: {written}\n").objects[-1]["status"]) == repr(VALUES[written])


@pytest.mark.servers
@pytest.mark.real
def test_kubectl_reads_the_values_that_these_tests_assume() -> None:
    text = "apiVersion: a.example/v1\nkind: A\nmetadata: {name: a}\nstatus:\n"
    text += "".join(f"- a: {written}\n" for written in VALUES)
    command = [conda.required("kubectl"), "label", "--kubeconfig=/dev/null", "--local", "-f", "-", "a=b", "-o", "json"]
    printed = subprocess.run(command, input=text, text=True, capture_output=True, check=True, timeout=60).stdout
    for item, (written, value) in zip(json.loads(printed)["status"], VALUES.items(), strict=True):
        assert json.dumps(item["a"], sort_keys=True) == json.dumps(value, sort_keys=True), written


@pytest.mark.parametrize(("written", "value"), [("1.0", "1.0"), ("1.5e+3", "1500.0"), ("1", "1")])
def test_a_decimal_point_stays_in_the_template_whose_json_names_the_revision(written: str, value: str) -> None:
    (container,) = load(with_container_field(f"resources: {{limits: {{cpu: {written}}}}}")).template["spec"][
        "containers"
    ]
    assert json.dumps(container["resources"]["limits"]["cpu"]) == value


@pytest.mark.parametrize(
    ("line", "path"),
    [
        ("env: [{name: DEBUG, value: on}]", ("env", 0, "value")),
        ("env: [{name: ZIP, value: 010}]", ("env", 0, "value")),
        ("env: [{name: ID, value: 12345678901234567890}]", ("env", 0, "value")),
        ("env: [{name: no, value: a}]", ("env", 0, "name")),
        ("args: [1e3]", ("args", 0)),
        ("readinessProbe: {tcpSocket: {port: on}}", ("readinessProbe", "tcpSocket", "port")),
        ("workingDir: .inf", ("workingDir",)),
        ("workingDir: .nan", ("workingDir",)),
        ("workingDir: !tmp", ("workingDir",)),
        ("workingDir: !!int tmp", ("workingDir",)),
        ("workingDir: !!binary /w==", ("workingDir",)),
        ("args: !tmp [a]", ("args",)),
        ("resources: !tmp {}", ("resources",)),
        ("~: a", ("~",)),
        ("1e7: a", ("1e7",)),
        ("1.2345678: a", ("1.2345678",)),
    ],
)
def test_the_error_for_a_string_that_reads_as_another_type_says_to_quote_it(line: str, path: tuple[str, ...]) -> None:
    with pytest.raises(ManifestError) as caught:
        load(with_container_field(line))
    (problem,) = caught.value.problems
    assert (problem.path, problem.line) == (("spec", "template", "spec", "containers", 0, *path), 17)
    assert "quote" in problem.remedy


def test_an_error_under_a_converted_key_has_its_position_and_does_not_suggest_the_converted_value() -> None:
    with pytest.raises(ManifestError) as caught:
        load(MINIMAL.replace("      labels: {app: shop}", "      labels: {app: shop, on: yes}"))
    (problem,) = caught.value.problems
    assert (problem.path[-2:], problem.text[problem.column - 1 :]) == (("labels", "true"), "yes}")
    assert "quote" in problem.remedy
    assert "true" not in problem.remedy


def test_a_part_of_a_secret_is_not_shown_as_a_converted_key() -> None:
    with pytest.raises(ManifestError) as caught:
        load(with_container_field("env: [{name: PIN, value: a,04711}]"))
    assert "4711" not in str(caught.value)
    assert str(0o4711) not in f"{caught.value} {caught.value.warnings}"


def test_a_document_that_is_null_is_skipped() -> None:
    assert load(f"null\n---\n{MINIMAL}---\n~\n") == load(MINIMAL)

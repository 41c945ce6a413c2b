"""JSON files, and objects from an API server, are read with JSON's rules."""

import json
import sys
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from bluegreen.manifests import ManifestError, ManifestProblem, load, read_objects, read_run, read_text
from bluegreen.manifests.calendars import calendar_of
from tests.manifests.problems import matches
from tests.manifests.test_manifests_errors import MINIMAL

OBJECTS = list(yaml.safe_load_all(MINIMAL))
TEXTS = st.text(st.sampled_from("a1 \t\n\0\"'\\/#:,-{}[]<&*\x7f\x85\xa0\u2028\ufeff\N{ROCKET}"))
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**62), 2**62) | st.floats(-1e300, 1e300) | TEXTS,
    lambda values: st.lists(values, max_size=3) | st.dictionaries(TEXTS, values, max_size=3),
)
STRINGS = ["a\x85b", "a \u2028 b\u2029", "\x7f\x80\x9f", "\ufeff\ufffe\uffff", "\t\0/\\", "\N{ROCKET}", "no", "1e-05"]


def with_status(written: str) -> str:
    """Return the minimal Rollout as JSON, with this text as the value of `status`."""
    return f'{json.dumps(OBJECTS[0])[:-1]}, "status": {written}}}'


def status_of(written: str) -> Any:
    """Return the value that is read for this text."""
    return read_text(with_status(written)).objects[0]["status"]


def error_of(text: str) -> ManifestProblem:
    """Return the only error in a text."""
    with pytest.raises(ManifestError) as caught:
        read_text(text)
    (problem,) = caught.value.problems
    return problem


@pytest.mark.property
@given(VALUES, st.booleans(), st.sampled_from([None, 2, "\t"]))
def test_any_value_is_read_as_it_was_written(value: Any, escaped: bool, indent: int | str | None) -> None:
    assert repr(status_of(json.dumps(value, ensure_ascii=escaped, indent=indent))) == repr(value)


@pytest.mark.parametrize("string", STRINGS, ids=ascii)
def test_a_string_is_unchanged_in_a_file_and_from_the_api_server(string: str) -> None:
    rollout = json.loads(json.dumps(OBJECTS[0]))
    rollout["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "TEXT", "value": string}]
    for loaded in (read_text(json.dumps(rollout, ensure_ascii=False)), read_objects([rollout])):
        assert loaded.rollouts[0].template["spec"]["containers"][0]["env"][0]["value"] == string


@pytest.mark.parametrize(
    ("kind", "read", "spec"),
    [
        ("Rollout", lambda body: read_objects([body]), OBJECTS[0]["spec"]),
        ("AnalysisRun", read_run, {"metrics": [{"name": "up", "provider": {"web": {"url": "http://shop.example"}}}]}),
        ("ReleaseCalendar", calendar_of, {"windows": []}),
    ],
)
def test_an_error_in_an_object_from_the_api_server_has_no_position_or_source_line(
    kind: str, read: Any, spec: dict[str, Any]
) -> None:
    with pytest.raises(ManifestError) as caught:
        read({**OBJECTS[0], "metadata": {"name": "shop"}, "spec": {**spec, "zzz": 1}})
    assert str(caught.value).startswith(f"{kind} shop: spec.zzz: ")
    assert " | " not in str(caught.value)


def test_an_analysis_run_from_the_api_server_keeps_its_numbers_and_strings() -> None:
    body = {"small": 1e-05, "large": 1e22, "text": "a\x85b"}
    web = {"url": "http://shop.example/check", "method": "POST", "jsonBody": body}
    metric = {"name": "check", "successCondition": "result == true", "provider": {"web": web}}
    analysis = read_run({"metadata": {"name": "run"}, "spec": {"metrics": [metric]}})
    assert dict(analysis.metrics[0].query["jsonBody"]) == body


@pytest.mark.parametrize(
    "written",
    ["1e-05", "1E5", "-2e+3", "1.5e3", "-0", f"0.{'1' * 60}", r'"\/\b\ud83d\ude80"', f'{{"{"k" * 2000}"\n:1}}'],
)
def test_each_spelling_has_the_value_that_json_defines(written: str) -> None:
    assert repr(status_of(written)) == repr(json.loads(written))


@pytest.mark.parametrize("written", ["1e999", "9" * 19, "9" * 5000], ids=len)
def test_a_number_that_kubernetes_cannot_store_is_an_error(written: str) -> None:
    problem = error_of(with_status(written))
    assert (problem.path, problem.width) == (("status",), len(written))


@pytest.mark.parametrize("between", ["", " ", "\n", "\r\n", "\n---\n"])
@pytest.mark.parametrize("indent", [None, "\t"])
def test_several_objects_may_follow_each_other(between: str, indent: str | None) -> None:
    objects = [{**obj, "status": {"ratio": 1e-05}} for obj in OBJECTS]
    assert load(between.join(json.dumps(obj, indent=indent) for obj in objects)) == load(MINIMAL)


def test_only_a_line_feed_or_a_carriage_return_starts_a_line() -> None:
    problem = error_of(with_status('"\x85\u2028\x9b",\r\n\t"spek": "\u2028\x9b"'))
    assert (problem.line, problem.column, problem.path) == (2, 2, ("spek",))
    assert problem.text == '\t"spek": "\ufffd\ufffd"}'


@pytest.mark.parametrize(
    ("line", "column"),
    [
        ('{"a": 1 "b": 2}', 9),
        ('{"a" 1}', 6),
        ("{} 01", 5),
        ("{}1-2", 3),
        ("{} truefalse", 8),
        ('{"a": "NaN", "b": NaN}', 1),
        ('{"a": "\\q"}', 8),
        ('{"a": "\t"}', 8),
        ('{"a": [1\n\n', 9),
        (r'{"a": "\ud83d\ude80", "b": "\ud83d \ude80"}', 28),
    ],
)
def test_a_syntax_error_in_a_later_object_has_its_position(line: str, column: int) -> None:
    problem = error_of(f"{json.dumps(OBJECTS[0])}\n{json.dumps(OBJECTS[1])}\n{line}")
    assert (problem.line, problem.column) == (3, column)
    assert "JSON" in problem.message


def test_a_duplicate_key_is_an_error_unless_the_values_are_identical() -> None:
    assert matches(error_of(with_status('{"a": 1,\n"\\u0061": 2}')), "2:1 status.a | 1")
    assert "given-twice" in [warning.rule for warning in read_text(with_status('{"a": 1, "a": 1}')).warnings]


@pytest.mark.parametrize("written", ["[1, 2,]", "[1, 2] # a comment\n", "[1, 0x2]"])
def test_a_text_that_is_almost_json_is_read_as_yaml(written: str) -> None:
    assert status_of(written) == [1, 2]


def test_an_integer_field_with_a_decimal_point_is_told_how_to_write_it() -> None:
    assert error_of(json.dumps(OBJECTS[0]).replace('"replicas": 2', '"replicas": 2.0')).remedy.endswith(" 2")


def test_nesting_near_the_recursion_limit_of_the_decoder_is_an_error() -> None:
    for depth in range(sys.getrecursionlimit() - 200, sys.getrecursionlimit() + 1):
        assert matches(error_of("[" * depth + "]" * depth), "| 100")

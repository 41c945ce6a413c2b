"""A field that is one attribute and one row is read, and is in the JSON Schema and in the CRD."""

from typing import Any

import pytest
from attrs import frozen
from jsonschema import Draft7Validator

from bluegreen.controller.install.crds import _spec
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.schema.pod import template_problems
from bluegreen.manifests.schema.readers import boolean, fractional_seconds, integer, text
from bluegreen.manifests.schema.table import FieldRow, Table, instance_of, list_of
from bluegreen.manifests.syntax.nodes import MapNode
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import Mark, Source
from bluegreen.manifests.syntax.values import Document


@frozen
class Step:
    name: str
    run_always: bool = False
    wait_seconds: float = 30.0
    tries: int | None = None
    weight: int = 4


ROWS = (
    FieldRow("name", text, "The name.", required=("a step needs a name", "")),
    FieldRow("runAlways", boolean, "Always."),
    FieldRow("wait", fractional_seconds, "The wait.", attribute="wait_seconds", default="{} or more"),
    FieldRow("tries", integer, "The tries."),
    FieldRow("weight", integer, "The weight.", default=""),
)
STEP = instance_of(Step, *ROWS)


def field_with(value: Any) -> Field:
    """Return the root field of a document that has this value, and no source."""
    return Field(Document(Source("", ""), MapNode(Mark(0, 0), None, []), {}, set()), (), value, ProblemList())


def test_each_row_sets_its_attribute_and_an_absent_field_keeps_the_default() -> None:
    value = {"name": "a", "runAlways": True, "wait": 2, "tries": None}
    assert STEP(field_with(value)) == Step("a", run_always=True, wait_seconds=2)
    assert Draft7Validator(STEP.schema).is_valid(value)


@pytest.mark.parametrize(
    ("value", "key"), [({}, "name"), ({"name": "a", "runAlways": 1}, "runAlways"), ({"name": "a", "x": 1}, "x")]
)
def test_the_reader_and_the_schema_reject_the_same_mistakes(value: Any, key: str) -> None:
    at = field_with([value])
    list_of(STEP)(at)
    assert [problem.path for problem in at.problems.errors()] == [(0, key)]
    assert not Draft7Validator(STEP.schema).is_valid(value)


def test_a_mapping_without_a_required_field_cannot_be_read() -> None:
    with pytest.raises(Unreadable):
        STEP(field_with({"tries": 1}))


def test_a_description_has_the_default_of_the_attribute() -> None:
    assert [field["description"] for field in STEP.schema["properties"].values()] == [
        "The name.",
        "Always. Default: false.",
        "The wait. Default: 30 or more.",
        "The tries.",
        "The weight.",
    ]


def test_a_crd_checks_the_type_of_a_main_field_and_keeps_any_value_of_a_nested_field() -> None:
    spec = _spec(Table(*ROWS, FieldRow("steps", list_of(STEP), "The steps."), model=Step))["properties"]
    assert spec["runAlways"] == {"description": "Always. Default: false.", "type": "boolean"}
    assert spec["steps"]["items"]["properties"]["runAlways"] == {
        "description": "Always. Default: false.",
        "x-kubernetes-preserve-unknown-fields": True,
        "nullable": True,
    }


def test_a_template_from_python_has_each_wrong_value_reported_without_showing_it() -> None:
    container = {"ports": [{"containerPort": "hunter2"}]}  # it also lacks a name, which only some backends need
    problems = template_problems({"spec": {"containers": [container, container]}}, ())
    assert [problem.path for problem in problems] == [
        ("spec", "containers", index, "ports", 0, "containerPort") for index in (0, 1)
    ]
    assert "hunter2" not in repr(problems)

"""Templates render as in Go, and their errors name the place, the cause and the remedy."""

import json
import re
from pathlib import Path
from random import Random

import pytest

from bluegreen.notifications.templates import TemplateError, parse
from bluegreen.notifications.templates.functions import FUNCTIONS
from tests.notifications.templates.grammar import random_template
from tests.notifications.templates.oracle import NOW, VALUES, ours, theirs

# What Go 1.26 with Sprig 3.3 renders for `VALUES`, in UTC and with `now` fixed. `go` is null if Go reports an error.
RECORDED = [json.loads(line) for line in Path(__file__).with_name("recorded.jsonl").read_text("utf-8").splitlines()]
PAGE = (Path(__file__).parents[3] / "docs" / "reference" / "notifications.md").read_text()


def test_each_recorded_template_renders_as_in_go():
    assert {case["template"]: ours(case["template"]) for case in RECORDED} == {
        case["template"]: case["go"] for case in RECORDED
    }


@pytest.mark.search
def test_the_recorded_templates_render_as_in_gotpl_except_where_it_differs_from_go():
    texts = [case["template"] for case in RECORDED if not case.get("gotplDiffers")]
    assert {text: ours(text) for text in texts} == {text: theirs(text) for text in texts}


@pytest.mark.search
def test_random_templates_render_as_in_gotpl():
    random = Random(0)
    rendered = 0
    for _ in range(600):
        text = random_template(random)
        result = ours(text)
        assert result == theirs(text), text
        rendered += result is not None
    assert rendered > 540


def test_the_page_lists_every_function_and_each_has_a_test_case():
    table = [line for line in PAGE.split("## Functions")[1].split("\n## ")[0].splitlines() if line.startswith("|")]
    assert sorted(re.findall(r"`(\w+)`", "".join(table))) == sorted(FUNCTIONS)
    used = set(re.findall(r"\w+", " ".join(case["template"] for case in RECORDED if case["go"])))
    assert FUNCTIONS.keys() <= used


def test_the_example_on_the_page_gives_the_text_shown():
    text, expected = re.findall(r"```text\n(.+?)\n```\n\nThis template gives `(.+?)`", PAGE, re.DOTALL)[0]
    rollout = {**VALUES["rollout"], "spec": {"template": {"spec": {"containers": [{"image": "shop:v2"}]}}}}
    assert parse(text).render({"rollout": rollout}, NOW) == expected


def test_numbers_are_compatible_and_characters_stay_whole():
    assert (
        ours('{{eq .three 3.0}} {{lt .half 1}} {{printf "%.0f" .three}} {{trunc (add 1 2) "grüß"}}') == "true true 3 gr"
    )


@pytest.mark.parametrize(
    ("text", "start", "remedy"),
    [
        ("a\n {{.items[0]}}", "2:10: unexpected character '['", "use index"),
        ("{{.labels.my-key}}", "1:13: unexpected character '-'", "use index"),
        ("{{uper .word}}", "1:3: the function uper is not supported", "did you mean upper?"),
        ('{{env "HOME"}}', "1:3: the function env is not supported", "notifications.md"),
        ("{{if .yes}}\n", "1:3: this if is not closed", "add {{end}}"),
        ("{{if .word == 1}}{{end}}", "1:12: unexpected =", "compare with eq"),
        ("{{range$.items}}{{end}}", "1:8: unexpected character '$'", "put a space"),
        ("{{.word", "1:1: the action is not closed", "}}"),
        ("\n\n{{.items.name}}", "3:3: .items.name: a list has no field name", "index or range"),
        ("{{.absent | upper}}", "1:13: upper: argument 1 is a missing value, not a string", "default"),
        ("{{trunc .word}}", "1:3: trunc: wrong number of arguments: 1", "it takes int string"),
        ('{{printf "%c" 1}}', "1:3: printf: %c is not supported", "%v"),
        ('{{regexMatch "(" "a"}}', "1:3: regexMatch: the regular expression is invalid", "RE2"),
        ("{{b64dec .word}}", "1:3: b64dec: the text is not valid base64", "check"),
    ],
)
def test_an_error_has_a_position_a_cause_and_a_remedy(text, start, remedy):
    with pytest.raises(TemplateError) as raised:
        parse(text).render(VALUES, NOW)
    assert str(raised.value).startswith(start)
    assert remedy in raised.value.remedy
    assert VALUES["word"] not in str(raised.value)


def test_only_what_is_printed_as_no_value_is_reported_as_missing():
    template = parse(
        '{{.rollout.name}}{{if .a}}{{end}}{{.b | default 1}}{{range 2}}{{$.c.d}}{{end}}{{ index .map "z" }}{{.word}}'
    )
    missing = []
    template.render(VALUES, NOW, missing)
    assert missing == [".rollout.name", "$.c.d", 'index .map "z"']


def test_python_attributes_and_files_are_out_of_reach():
    assert ours("{{.__class__}} {{.map.keys}}") == "<no value> <no value>"
    for text in ("{{.word.__class__}}", "{{now.tzinfo}}", "{{.items.pop}}", '{{index now "year"}}', "{{call .word}}"):
        assert ours(text) is None
    assert ours('{{dateInZone "MST" now "Asia/../Asia/Tokyo"}} {{dateInZone "MST" now "Asia"}}') == "UTC UTC"


def test_a_value_is_never_evaluated_and_the_result_is_valid_unicode():
    assert parse("{{.a}}").render({"a": "{{.a}}\ud800"}, NOW) == "{{.a}}?"

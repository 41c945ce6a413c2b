"""Any template and any values give a text or a `TemplateError`, in little time and memory."""

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from bluegreen.notifications.templates import TemplateError, parse
from bluegreen.notifications.templates.functions import FUNCTIONS
from bluegreen.notifications.templates.limits import OUTPUT_MAX
from tests.fuzz.bounds import bounded, calls_in, peak_mib
from tests.fuzz.shapes import ANY_JSON
from tests.notifications.templates.grammar import random_template
from tests.notifications.templates.oracle import NOW, VALUES

pytestmark = pytest.mark.property

PIECES = [
    *"(){}|.$,=-'\"`\\ \n\0\ud800²٣",
    *("", "{{", "}}", ":=", "/*", "*/", "{{end}}", "{{else}}", "{{break}}", "define", "block", "nil", "9" * 5000),
]
ARGUMENTS = [
    *(f".{name}" for name in (*VALUES, "absent", "odd", "huge", "nan")),
    *("now", "nil", "-1", "2", "1e308", "9223372036854775807", "-9223372036854775808", '"\\xff"', '"\\\\C"', '"(a*)*"'),
    *('"%9999999d"', '"%.400f %x %q"', '"%e %v"', '"$1${"', '"Asia/Tokyo"', '"America/Lima"', '"2006 002 Z07:00 .000"'),
    *('(toDate "2006" "a")', '(toDate "2006 -07" "0001 +23")', '(toDate "2006-1-2 15" "9999-12-31 23")'),
]
ODD_VALUES = {**VALUES, "odd": "\ud800\0İß", "huge": 10**400, "nan": float("nan")}
BIG = '{{$big := repeat 60000 "a"}}'
BOMBS = {
    "nested loops": "{{range 9999}}{{range 9999}}{{range 9999}}{{end}}{{end}}{{end}}",
    "endless recursion": '{{define "a"}}{{template "a"}}{{end}}{{template "a"}}',
    "branching recursion": (
        '{{define "a"}}{{if .}}{{template "a" sub . 1}}{{template "a" sub . 1}}{{end}}{{end}}{{template "a" 20}}'
    ),
    "deep parentheses": "{{" + "(" * 5000 + "1" + ")" * 5000 + "}}",
    "deep blocks": "{{if 1}}" * 1000 + "{{end}}" * 1000,
    "a long text": "a" * 20_000,
    "a long result": "{{range 99}}" + "a" * 1000 + "{{end}}",
    "a doubling string": '{{$a := "a"}}{{range 99}}{{$a = print $a $a}}{{end}}',
    "a doubling list": "{{$a := 1}}{{range 40}}{{$a = list $a $a}}{{end}}{{$a}}",
    "a doubling key": "{{$a := 1}}{{range 40}}{{$a = list $a $a}}{{end}}{{$b := dict $a 1}}",
    "a deep list": "{{$a := 1}}{{range 1500}}{{$a = list $a}}{{end}}{{toJson $a}}",
    "doubling escapes": '{{$a := "\\\\"}}{{range 99}}{{$a = quote $a}}{{end}}',
    "repeat": '{{repeat 200000000 "a"}}',
    "until": "{{until -5000000}}",
    "indent": '{{indent 10000 (repeat 10000 "\\n")}}',
    "replace": BIG + '{{replace "" (trunc 2000 $big) $big}}',
    "join": BIG + "{{join $big (until 2000)}}",
    "split": '{{split "" (repeat 300000 "a")}}',
    "widths": '{{printf "%999999d" (until 200)}}',
    "a precision": '{{printf (repeat 20 "%.9999999f")' + " 1.5" * 20 + "}}",
    "lengths": BIG + "{{range 2000}}{{$n := len $big}}{{end}}",
    "group references": BIG + '{{regexReplaceAll ".+" $big (repeat 2000 "$0")}}',
    "quadratic searches": BIG + '{{regexReplaceAll "a*b|a" $big ""}}',
    "a large pattern": BIG + '{{regexMatch "(a|b)*a(a|b){500}c" $big}}',
    "a long pattern": '{{regexMatch (repeat 2000 "a") ""}}',
    "Unicode classes": '{{regexMatch (print "(?i)[" (repeat 300 `\\PL`) "]") ""}}',
    "many patterns": '{{range 2000}}{{regexMatch (printf "\\\\pL{5}%d" .) ""}}{{end}}',
    "time zones": '{{range 1500}}{{dateInZone "" 0 (print "A" .)}}{{end}}',
    "a time layout": '{{date (repeat 200000 "1") 0}}',
}


def check(text, values):
    """Render a template, and check the result or the error."""
    try:
        result = parse(text).render(values, NOW)
    except TemplateError as error:
        failure = error
    else:
        assert len(result) <= OUTPUT_MAX
        result.encode()
        return
    assert 1 <= failure.line <= text.count("\n") + 1
    assert failure.remedy
    assert str(failure).isprintable()
    assert len(str(failure)) < 400


@given(st.integers(0), st.dictionaries(st.sampled_from(sorted(VALUES)), ANY_JSON, max_size=4))
def test_a_damaged_template_with_any_values_gives_a_text_or_an_error(seed, values):
    random = Random(seed)
    with bounded():
        for _ in range(15):
            text = random_template(random)
            for _ in range(random.randrange(3)):
                start = random.randrange(len(text))
                text = text[:start] + random.choice(PIECES) + text[start + random.randrange(4) :]
            check(text, VALUES | values)


@given(st.integers(0))
def test_any_function_with_any_arguments_gives_a_text_or_an_error(seed):
    random = Random(seed)
    with bounded():
        for name, function in list(FUNCTIONS.items()) * 3:
            count = len([word for word in function.parameters.split() if word not in ("budget", "now")])
            check("{{" + " ".join([name, *random.choices(ARGUMENTS, k=count)]) + "}}", ODD_VALUES)


@pytest.mark.parametrize("text", BOMBS.values(), ids=BOMBS)
def test_an_expensive_template_is_stopped_early(text):
    def render():
        with pytest.raises(TemplateError, match=r"more than \d+|deeper than|longer than|has 20000 characters"):
            parse(text).render({}, NOW)

    with bounded():
        assert calls_in(render) < 1_000_000
        assert peak_mib(render) < 16

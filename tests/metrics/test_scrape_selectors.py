"""The `scrape` provider reads a selector as Prometheus does."""

import subprocess
from pathlib import Path

import pytest

from bluegreen.metrics.scrape import Scrape
from bluegreen.metrics.scrape.selectors import selector
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.prometheus import prometheus
from tests.metrics.servers.running import needed

VALUES = (
    "200",
    "500",
    "503",
    "5003",
    "5dd",
    "a.b",
    "a-b",
    "a\\b",
    'a"b',
    "a'b",
    "a\tb",
    "a\nb",
    "500\n",
    "é",
    "\u0665\u0660\u0660",
    "",
)
ERRORS = {"500", "503"}
VALID: dict[str, set[str]] = {
    r'm{v=~"5\\d\\d"}': ERRORS,
    r"m{v=~`5\d\d`}": ERRORS,
    r"m{v=~'5\\d{2}'}": ERRORS,
    r'm{v=~"5[[:digit:]]{2}"}': ERRORS,
    r'm{v=~"5.."}': {*ERRORS, "5dd"},
    r'm{v=~"50|200"}': {"200"},
    r'm{v=~"^500$"}': {"500"},
    r"m{v=~`\d{3}`}": {*ERRORS, "200"},
    r"m{v=~`\pL`}": {"é"},
    r"m{v=~`\Qa.b\E`}": {"a.b"},
    r'm{v=~"a\\.b"}': {"a.b"},
    r'm{v=~"(?i)5DD"}': {"5dd"},
    r'm{v=~"5{,1}00"}': set(),
    r'm{v=~""}': {""},
    r'm{v!~"[^5](?s:.*)|"}': {*ERRORS, "5003", "5dd", "500\n"},
    r'm{v="a\\b"}': {"a\\b"},
    r"m{v=`a\b`}": {"a\\b"},
    r'm{v="a\"b"}': {'a"b'},
    r"m{v='a\'b'}": {"a'b"},
    r"""m{v='a"b'}""": {'a"b'},
    r'm{v="a\tb"}': {"a\tb"},
    r'm{v="a\nb"}': {"a\nb"},
    r'm{v="\x35\0600"}': {"500"},
    r'm{v="\u00e9"}': {"é"},
    r'm{v="\U000000e9"}': {"é"},
    r'm{v="\xc3\xa9"}': {"é"},
    r'm{v=~"5..", v!="5dd", other="",}': ERRORS,
    'm { # v="200",\n v = "500" # it\'s an error\n }\n': {"500"},
    "m{ }": set(VALUES),
}
INVALID = {
    r'm{v=~"5\d\d"}': "unknown escape sequence",
    r'm{v="a\.b"}': "unknown escape sequence",
    r'm{v="a\'b"}': "unknown escape sequence",
    r'm{v="\x5"}': "unknown escape sequence",
    r'm{v="\400"}': "unknown escape sequence",
    r'm{v="\é"}': "unknown escape sequence",
    r'm{v="\ud800"}': "not valid Unicode",
    r'm{v="\UFFFFFFFF"}': "not valid Unicode",
    r'm{v=~"(?!2).*"}': "not a valid RE2 expression",
    r"m{v=~`(5)\1`}": "not a valid RE2 expression",
    r"m{v=~`500\Z`}": "not a valid RE2 expression",
    r"m{v=~`\C+`}": "not a valid RE2 expression",
    r'm{v=~"5*+"}': "not a valid RE2 expression",
    r'm{v=~"5{1001}"}': "not a valid RE2 expression",
    r'm{v=~"*"}': "not a valid RE2 expression",
    r'm{__name__="m"}': "the metric name is set twice",
    r"m{v=500}": "expected a metric name",
    r'm{v="5" w="6"}': "expected a metric name",
    r"m{,}": "expected a metric name",
    'm{v="a\nb"}': "expected a metric name",
}


def problems(text: str) -> list[str]:
    """Return what lint reports about a selector."""
    return [problem.message for problem in Scrape.check({"revision": "a", "series": {"errors": {"rate": text}}})]


def selected(text: str) -> set[str]:
    """Return the label values that a selector matches."""
    parsed = selector(text)
    return {value for value in VALUES if parsed.matches(("m",), {"v": value})}


@pytest.mark.parametrize("text", VALID)
def test_a_selector_matches_by_the_rules_of_promql(text: str) -> None:
    assert problems(text) == []
    assert selected(text) == VALID[text]


@pytest.mark.parametrize("text", INVALID)
def test_lint_rejects_a_selector_that_promql_rejects(text: str) -> None:
    (message,) = problems(text)
    assert INVALID[text] in message


def test_a_dot_matches_a_line_break_as_in_prometheus_3() -> None:
    assert "a\nb" in selected('m{v=~"a.b"}')


def test_a_pattern_cannot_undo_its_anchors() -> None:
    assert problems('m{v=~"5)|(0"}') == ["the pattern for the label v is not a valid RE2 expression: unexpected )"]


def test_a_pattern_that_would_backtrack_for_ever_is_evaluated() -> None:
    assert not selector('m{v=~"(a+)+b"}').matches(("m",), {"v": "a" * 5000})


def test_lint_checks_the_strings_of_a_selector_that_has_placeholders() -> None:
    (message,) = problems(r'm{revision="{{args.hash}}", v=~"5\d\d"}')
    assert "unknown escape sequence" in message
    for text in ("{{args.selector}}", "m{ {{args.matchers}} }", 'm{v=~"{{args.codes}}"}'):
        assert problems(text) == []


@pytest.mark.servers
@pytest.mark.real
async def test_a_real_prometheus_accepts_the_same_selectors_and_matches_the_same_series(tmp_path: Path) -> None:
    escaped = (value.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n") for value in VALUES)
    lines = [f'm{{v="{value}"}} {index} 1700000000\n' for index, value in enumerate(escaped)]
    (tmp_path / "samples").write_text("".join(lines) + "# EOF\n")
    backfill = ["tsdb", "create-blocks-from", "openmetrics", tmp_path / "samples", tmp_path / "data"]
    subprocess.run([needed("promtool", "prometheus"), *backfill], check=True, capture_output=True)
    async with prometheus(tmp_path, "") as address, Measuring() as measuring:
        for text in (*VALID, *INVALID):
            outcome = await measuring.outcome("prometheus", {"address": address, "query": f"{text} @ 1700000000"})
            assert ("HTTP 400" in outcome.error) == bool(problems(text)), text
            if not outcome.error:
                assert {VALUES[int(index)] for index in outcome.value} == selected(text), text

"""A value that is put into a metric query is escaped for its place."""

import json
from typing import Any
from urllib.parse import parse_qs

import pytest
from hypothesis import given
from hypothesis import strategies as st

from bluegreen.core.escaping import escaped_forms
from bluegreen.core.placeholders import filled

FORM = "application/x-www-form-urlencoded"
CASES = [
    ("web", "url", "http://h/?k=<>&a=b", "ab+cd==", "ab%2Bcd=="),
    ("web", "url", "http://h/?k=<>", "build#7&x=1;y", "build%237%26x=1%3By"),
    ("web", "url", "http://h?a=b&k=v-<>", "50% ", "50%25%20"),
    ("web", "url", "{{args.secretUrl}}&k=<>", "a+b", "a%2Bb"),
    ("web", "url", "http://h/?k=<>", "token\n", "token"),
    ("web", "url", "http://h/?k=<>", "pass%41", "pass%2541"),
    ("web", "url", "http://h/?k=<>", "50%de", "50%25de"),
    ("web", "url", "http://h/?k=<>", "a%20b&c", "a%2520b%26c"),
    ("web", "url", "http://h/builds/<>", "build#7", "build%237"),
    ("web", "url", "http://h/<>/status", "why?", "why%3F"),
    ("web", "url", "http://h/<>?k=v", "why?", "why%3F"),
    ("web", "url", "http://user:<>@h/", "a/b#c?", "a%2Fb%23c%3F"),
    ("web", "body", ' {"a": "x\\"", "b": "<>"}', 'a"b\\c\n\t', r"a\"b\\c\n\u0009"),
    ("web", "body", '["<>"]', r"C:\temp", r"C:\\temp"),
    ("web", "jsonPath", "{$.a[?(@.name=='<>')].ok}", "o'brien", r"o\'brien"),
    ("web", "authentication.oauth2.tokenUrl", "http://h/token?tenant=<>", "a+b", "a%2Bb"),
    ("load", "path", "/?k=<>", "a#b\\", "a%23b%5C"),
    ("scrape", "path", "/metrics?name=<>", "a+b", "a%2Bb"),
    ("scrape", "series.a.increase", 'm{a=~"<>"}', r"5\d\d", r"5\\d\\d"),
    ("prometheus", "query", 'm{a="<>"}', 'x"} or m{b="', r"x\"} or m{b=\""),
    ("prometheus", "query", "m{a='<>'}", "o'b\"\n", r"""o\'b"\n"""),
    ("prometheus", "query", 'm{a="<>"}', "a\\", "a\\\\"),
    ("prometheus", "query", 'm{a="<>"}', r"a\\b\d", r"a\\\\b\\d"),
    ("prometheus", "query", "m{a=`<>`}", "a`b", "a``b"),
    ("prometheus", "queries.a.b", '# it\'s a comment\nm{a=`"`, b="<>"}', '"', r"\""),
    ("influxdb", "query", "SELECT a FROM m WHERE b = '<>'", "o'brien", r"o\'brien"),
    ("influxdb", "query", 'SELECT a / b /* it\'s */ FROM "<>"', 'a"b', r"a\"b"),
    ("influxdb", "query", "SELECT a -- it's\nFROM m WHERE b =~ /'/ AND c = '<>'", "'", r"\'"),
    ("influxdb", "query", "SELECT a FROM m WHERE b =~ /^<>$/", r"/a\/\d", r"\/a\/\d"),
    ("graphite", "query", "target=shop.<>.errors&from=-1h", "1.2+build", "1.2%2Bbuild"),
    ("graphite", "query", "from=-1h&target=alias(a, '<>')", "o'b&c", r"o\'b%26c"),
    ("graphite", "query", "target=sum(alias(a, 'b'), <>)", "a+b", "a%2Bb"),
    ("graphite", "query", "alias(a, '<>')", "o'b+\\", "o\\'b+\\\\"),
    ("datadog", "queries.a", 'avg:m{user:"<>"}', 'a"b', r"a\"b"),
]
"""The provider, the field, its text with `<>` for the placeholder, the value, and the value as it is inserted."""
UNCHANGED = [
    ("web", "url", "<>", "http://u:p@h/a b?c=d+e&f#g"),
    ("web", "url", "http://<>/status", "[::1]:8080"),
    ("web", "url", "http://<>@h/", "user:password"),
    ("web", "url", "http://h/<>", "api/v1/a%2Fb?full=1&x=2"),
    ("web", "url", "http://h/?<>", "a=b+c&d=e"),
    ("web", "url", "http://h/?a=b&<>", "c=d&e=f"),
    ("web", "url", "http://h/?k=<>", "shop:v1.2/é b"),
    ("web", "url", "http://h/?k=<>", "ab%2Bcd%3d+%C3%A9"),
    ("web", "body", "<>", '{"a": "b"}'),
    ("web", "body", '{"a": <> }', '["b"]'),
    ("web", "body", 'say "<>"', '"'),
    ("web", "body", '{"a": "<>"}', r"a\"b\n\u00e9"),
    ("web", "jsonBody.a", '"<>"', '"'),
    ("web", "jsonPath", "{.labels['<>']}", r"app\.kubernetes\.io/name"),
    ("prometheus", "address", "<>", "http://h/a?b=c+d"),
    ("prometheus", "query", "<>", 'm{a="b"}'),
    ("prometheus", "query", 'm{a="b", <> }', 'c="d", e=~"f\\\\.g"'),
    ("prometheus", "query", 'm{code=~"<>"}', "5..|429"),
    ("prometheus", "query", 'm{code=~"<>"}', r"5\\d\\d"),
    ("prometheus", "query", "m{code=~`<>`}", r'5\d\d"'),
    ("prometheus", "query", 'm{a="<>', 'b"}'),
    ("influxdb", "query", "SELECT a / <> / 2 FROM m", 'sum("b") / c'),
    ("influxdb", "query", "SELECT a FROM m WHERE b = '<>'", r"o\'brien"),
    ("graphite", "query", "<>", "target=a+b&from=-1h"),
    ("graphite", "query", "shop.<>.errors", "1.2+build"),
    ("graphite", "query", "target=shop.<>", "1.2%2Bbuild"),
    ("graphite", "query", "target=seriesByTag('a=~<>')", r"5\d\d"),
    ("datadog", "query", "avg:m{ <> }", 'a:b,c:"d"'),
    ("command", "env.A", "'<>'", "o'brien"),
    ("custom", "query", "'<>'", "o'brien"),
]


def query_with(field: str, text: str) -> Any:
    """Return a query that has the text in the field with this dotted path."""
    query: Any = text
    for key in reversed(field.split(".", 1 if field.startswith("queries") else -1)):
        query = {key: query}
    return query


@pytest.mark.parametrize(("provider", "field", "text", "value", "inserted"), CASES)
def test_a_value_is_escaped_for_its_place(provider: str, field: str, text: str, value: str, inserted: str) -> None:
    query = query_with(field, text.replace("<>", "{{ args.v }}"))
    assert filled(query, {"args.v": value}, provider) == query_with(field, text.replace("<>", inserted))
    assert inserted in escaped_forms(value)


@pytest.mark.parametrize(("provider", "field", "text", "value"), UNCHANGED)
def test_a_part_of_the_syntax_or_an_escaped_value_is_kept(provider: str, field: str, text: str, value: str) -> None:
    query = query_with(field, text.replace("<>", "{{args.v}}"))
    assert filled(query, {"args.v": value}, provider) == query_with(field, text.replace("<>", value))


def test_fields_in_lists_are_escaped() -> None:
    queries = {"metricDataQueries": [{"expression": "SELECT SUM(a) FROM b WHERE c = '{{args.v}}'"}]}
    assert filled(queries, {"args.v": "'"}, "cloudWatch")["metricDataQueries"][0]["expression"].endswith(r"'\''")
    paths = [{"body": "k={{args.v}}", "headers": {"Content-Type": FORM}}, {"body": '{"k": "{{args.v}}"}'}]
    bodies = [entry["body"] for entry in filled({"paths": paths}, {"args.v": '+"'}, "load")["paths"]]
    assert bodies == ['k=%2B"', r'{"k": "+\""}']


def test_a_value_is_escaped_in_the_same_way_before_and_after_other_values() -> None:
    query = {"query": 'm{a="{{args.a}}", b="{{args.b}}", {{args.c}} }'}
    known = {"args.a": '"\\', "args.b": '"', "args.c": 'c="d"'}
    for first in known:
        partly = filled(query, {first: known[first]}, "prometheus")
        assert filled(partly, known, "prometheus") == {"query": r'm{a="\"\\", b="\"", c="d" }'}


@given(st.text("a2B%&+#;= \"'\\\n\té/?", max_size=12))
def test_no_value_changes_the_request_around_it(value: str) -> None:
    form = {"body": "k=x{{args.v}}&end=1", "headers": [{"key": "Content-Type", "value": FORM}]}
    parameters = parse_qs(filled(form, {"args.v": value}, "web")["body"])
    document = json.loads(filled({"body": '{"k": "{{args.v}}", "end": 1}'}, {"args.v": value}, "web")["body"])
    assert list(parameters) == list(document) == ["k", "end"]
    assert "%" in value or parameters["k"] == ["x" + value.rstrip("\n")]
    assert "\\" in value or document["k"] == value

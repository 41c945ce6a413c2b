"""Escapes a value for its place in a metric query, so that the value cannot change the request around it.

A value is escaped inside a quoted string and inside a part of a URL. Anywhere else it is a part of the query's own
syntax, such as a host, a list of label matchers or the whole query, and is inserted as it is.

Only characters that would change the request are escaped. A value that is already escaped for its place is kept,
because Argo Rollouts escapes nothing, and its users escape values themselves.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from attrs import frozen

from bluegreen.core.spec import JSON

type Escape = Callable[[str], str]
type Syntax = Callable[[str], Iterator[tuple[int, int, Escape]]]
"""Scans a query for places that need escaping, such as quoted strings. Yields `(start, end, escape)` in order."""

_ESCAPE_SEQUENCE: Final = re.compile(r"\\(.)", re.DOTALL)
_PERCENT_ENCODED: Final = re.compile(r"(?>[^%&#\s]|%(?!3[0-9]|[46][1-9A-F]|[57][0-9A])[0-9A-F]{2})*+", re.IGNORECASE)
"""Matches what a URL encoder writes. No encoder escapes a letter or a digit."""
_IN_QUERY: Final = re.compile(r"[%&+#;\x00-\x1f]| \Z")
_IN_FORM: Final = re.compile(r"[%&+]")
_IN_LOAD_QUERY: Final = re.compile(rf"{_IN_QUERY.pattern}|\\")
_IN_CREDENTIALS: Final = re.compile(r"[%/?#\[\]\\]")
_URL: Final = re.compile(
    r"(?:[^:/?#]*+://(?:(?P<credentials>[^/?#]*)@)?)?[^/?#&]*+(?P<path>/[^?#&]*+)?(?P<query>[^#]*+)"
)
_PARAMETER: Final = re.compile(r"(?:\A|[?&])[^?&=]*+=([^&]*+)")
GRAPHITE_PARAMETERS: Final = re.compile(r"\s*[\w.\[\]-]+=")
"""Matches the start of a Graphite query that is a list of parameters, and not only a target."""


def _percent_encoded(special: re.Pattern[str], value: str) -> str:
    value = value.rstrip("\r\n")  # a secret file usually ends with a line break
    if "%" in value and _is_percent_encoded(value):
        return value
    return special.sub(lambda match: f"%{ord(match[0]):02X}", value)


def _is_percent_encoded(value: str) -> bool:
    runs = (bytes.fromhex(run.replace("%", "")) for run in re.findall(r"(?:%..)+", value))
    return bool(_PERCENT_ENCODED.fullmatch(value)) and all("\ufffd" not in run.decode(errors="replace") for run in runs)


def _in_path(value: str, *, is_last: bool) -> str:
    """Escape a value in a URL's path. It may have several segments and, if it ends the URL, a query string."""
    value = value.replace("#", "%23")
    return value if is_last else value.replace("?", "%3F")


@frozen
class _Quoting:
    """The rules for one kind of quoted string. Calling it escapes a value.

    `known` has the characters that may follow a backslash, apart from the quote and the backslash. `controls` says
    whether the string has escapes for control characters other than the line break.
    """

    quote: str
    known: str
    controls: bool = False

    def __call__(self, value: str) -> str:
        if not self._is_escaped(value):
            value = value.replace("\\", "\\\\").replace(self.quote, f"\\{self.quote}")
        value = value.replace("\n", "\\n")
        return re.sub(r"[\x00-\x1f]", lambda match: f"\\u{ord(match[0]):04x}", value) if self.controls else value

    def _is_escaped(self, value: str) -> bool:
        r"""Return True if the value is valid between the quotes, and has an escape that plain text rarely contains.

        `5\\d` is escaped. `C:\temp` is not, although `\t` is a valid escape.
        """
        escaped = set(_ESCAPE_SEQUENCE.findall(value))
        is_valid = escaped <= {self.quote, "\\", *self.known}
        is_closed = {self.quote, "\\"}.isdisjoint(_ESCAPE_SEQUENCE.sub("", value))
        return is_valid and is_closed and re.search(rf"\\(?:[\\.{self.quote}]|u[0-9a-fA-F]{{4}})", value) is not None


def _delimiter_escaped(delimiter: str, value: str) -> str:
    """Escape only the delimiter and a final backslash, for text in which other backslashes keep their meaning."""
    pattern = rf"(\\.)|{delimiter}|\\\Z"
    return re.sub(pattern, lambda match: match[1] or f"\\{match[0]}", value, flags=re.DOTALL)


def _in_backticks(value: str) -> str:
    """Double each backtick. A raw string cannot contain one, and PromQL rejects the two strings that this makes."""
    return value.replace("`", "``")


@frozen
class _Strings:
    """The `Syntax` of a language with quoted strings.

    `escapes` has the escape function for each delimiter. `other` is a pattern for further tokens in which a quote
    starts no string. Such a token is a comment, unless its last group matches a closing delimiter.
    """

    escapes: Mapping[str, Escape]
    other: str = "(?!)"

    def __call__(self, text: str) -> Iterator[tuple[int, int, Escape]]:
        strings = (rf"{mark}(?>[^{mark}\\]|\\.)*+({mark})?" for mark in "\"'" if mark in self.escapes)
        for match in re.finditer("|".join((self.other, *strings)), text, re.DOTALL):
            if match.lastindex:
                yield match.start(), match.end(), self.escapes[match[match.lastindex]]


_PROMQL: Final = _Strings(
    {"`": _in_backticks, **{mark: _Quoting(mark, "abfnrtvxuU0123") for mark in "\"'"}}, r"#[^\n]*|`[^`]*+(`)?"
)
_INFLUXQL: Final = _Strings(
    {"/": partial(_delimiter_escaped, "/"), **{mark: _Quoting(mark, "n\"'") for mark in "\"'"}},
    r"--[^\n]*|/\*.*?(?:\*/|\Z)|(?:[~,(]|\b(?i:FROM|SELECT|BY))\s*+/(?!\*)(?>[^/\\]|\\.)*+(/)?",
)
_JSON: Final = _Strings({'"': _Quoting('"', "bfnrtu/", controls=True)})
_JSONPATH: Final = _Strings({mark: _Quoting(mark, "bfnrtu/.", controls=True) for mark in "\"'"})
_QUOTES: Final = _Strings({mark: partial(_delimiter_escaped, mark) for mark in "\"'"})
"""The syntax of Graphite, Datadog and CloudWatch."""


def _url(text: str, special: re.Pattern[str] = _IN_QUERY) -> Iterator[tuple[int, int, Escape]]:
    """Yield the parts of a URL. `&` also starts the query, because the text before it may be a placeholder."""
    url = _URL.match(text)
    assert url is not None, "every part of the pattern is optional"
    if url["credentials"]:
        yield *url.span("credentials"), partial(_percent_encoded, _IN_CREDENTIALS)
    if url["path"]:
        begin, end = url.span("path")
        last = end if url["query"].startswith("?") else text.rindex("/", begin, end)
        yield begin, last, partial(_in_path, is_last=False)
        yield last, end, partial(_in_path, is_last=True)
    for parameter in _PARAMETER.finditer(text, *url.span("query")):
        yield *parameter.span(1), partial(_percent_encoded, special)


def _form(text: str) -> Iterator[tuple[int, int, Escape]]:
    for parameter in _PARAMETER.finditer(text):
        yield *parameter.span(1), partial(_percent_encoded, _IN_QUERY)


def _json(text: str) -> Iterator[tuple[int, int, Escape]]:
    """Yield the strings of a request body, if it looks like JSON."""
    return _JSON(text) if text.lstrip().startswith(("{", "[", '"')) else iter(())


def _graphite(text: str) -> Iterator[tuple[int, int, Escape]]:
    """Yield the strings of a target or, for a list of parameters, each parameter's value and the strings in it."""
    if not GRAPHITE_PARAMETERS.match(text):
        yield from _QUOTES(text)
        return
    in_form = partial(_percent_encoded, _IN_FORM)
    for parameter in _PARAMETER.finditer(text):
        offset = position = parameter.start(1)
        for begin, end, escape in _QUOTES(parameter[1]):
            yield position, offset + begin, in_form
            yield offset + begin, offset + end, partial(_in_both, escape, in_form)
            position = offset + end
        yield position, parameter.end(), in_form


def _in_both(inner: Escape, outer: Escape, value: str) -> str:
    return outer(inner(value))


_HTTP: Final[Mapping[str, Syntax]] = {"address": _url, "authentication.oauth2.tokenUrl": _url}
_SYNTAXES: Final[Mapping[str, Mapping[str, Syntax]]] = {
    "prometheus": {**_HTTP, "query": _PROMQL, "queries.*": _PROMQL},
    "influxdb": {**_HTTP, "query": _INFLUXQL},
    "graphite": {**_HTTP, "query": _graphite},
    "web": {**_HTTP, "url": _url, "body": _json, "jsonPath": _JSONPATH},
    "scrape": {"path": _url, **{f"series.*.{key}": _PROMQL for key in ("rate", "increase", "gauge", "of")}},
    "load": {
        **dict.fromkeys(("path", "paths.*.path"), partial(_url, special=_IN_LOAD_QUERY)),
        **dict.fromkeys(("body", "paths.*.body"), _json),
    },
    "datadog": dict.fromkeys(("query", "queries.*", "formula"), _QUOTES),
    "cloudWatch": {"metricDataQueries.*.expression": _QUOTES},
}
"""The syntax of each built-in provider's fields, by path. `*` stands for any name or index in the second position."""


def syntax_of(provider: str, query: JSON, path: Sequence[str | int]) -> Syntax | None:
    """Return the syntax of the string at `path` in a provider's query, or None if values in it are never escaped."""
    fields = _SYNTAXES.get(provider, {})
    keys = [str(key) for key in path]
    syntax = fields.get(".".join(keys)) or fields.get(".".join((*keys[:1], "*", *keys[2:])) if keys[1:] else "")
    if syntax is _json:
        request = query["paths"][path[1]] if keys[1:] else query
        if "application/x-www-form-urlencoded" in str(request.get("headers") or query.get("headers")).lower():
            return _form
    return syntax


def escapes_of(syntax: Syntax | None, text: str, spans: Sequence[tuple[int, int]]) -> list[Escape]:
    """Return one escape function for each placeholder. `spans` lists the placeholders' `(start, end)` in `text`."""
    plain = list(text)
    for begin, end in spans:
        plain[begin:end] = "_" * (end - begin)
    parts = list(syntax("".join(plain))) if syntax else []
    ends = [end for _, end, _ in parts]
    places = ((begin, bisect_right(ends, begin)) for begin, _ in spans)
    return [parts[index][2] if index < len(parts) and parts[index][0] <= begin else str for begin, index in places]


def escaped_forms(value: str) -> set[str]:
    """Return every form that a value can take in a query, so that a secret can be masked in each."""
    languages = (_PROMQL, _INFLUXQL, _JSON, _JSONPATH, _QUOTES)
    in_urls = [partial(_percent_encoded, special) for special in (_IN_QUERY, _IN_LOAD_QUERY, _IN_FORM, _IN_CREDENTIALS)]
    return {
        *(escape(value) for language in languages for escape in language.escapes.values()),
        *(escape(value) for escape in in_urls),
        *(_percent_encoded(_IN_FORM, escape(value)) for escape in _QUOTES.escapes.values()),
        *(_in_path(value, is_last=is_last) for is_last in (True, False)),
    }

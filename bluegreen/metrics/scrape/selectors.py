r"""Parses selectors such as `http_requests_total{code=~"5\\d\\d"}` by PromQL's rules for strings and patterns."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.conditions.functions import compile_pattern

LENGTH_MAX: Final = 1000
"""Maximum length of a selector, in characters."""
_SPACE: Final = r"(?>[ \t\r\n]|#[^\n]*+)*+"
_STRING: Final = r""""(?>[^"\\\n]|\\.)*+"|'(?>[^'\\\n]|\\.)*+'|`[^`]*+`"""
_MATCHER: Final = re.compile(
    rf"{_SPACE}([a-zA-Z_]\w*+){_SPACE}(=~|!~|!=|=){_SPACE}({_STRING}){_SPACE}(?:,|(?=\}}))", re.A
)
_SELECTOR: Final = re.compile(
    rf"{_SPACE}(?P<name>[a-zA-Z_:][\w:]*+){_SPACE}(?:\{{(?P<matchers>(?>{_MATCHER.pattern})*+){_SPACE}\}}{_SPACE})?",
    re.A,
)
_ESCAPE: Final = re.compile(rb"\\([0-3][0-7]{2}|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|.)")
_CHARACTERS: Final = dict(zip(b"abfnrtv\\", b"\a\b\f\n\r\t\v\\", strict=True))


class NotASelector(ValueError):
    """The text does not have the form of a selector. Any other `ValueError` is about one of its label matchers."""


@frozen
class Matcher:
    """A condition on one label. `operator` is one of = != =~ !~. A missing label counts as an empty string."""

    label: str
    operator: str
    value: str
    fullmatch: Callable[[str], object] | None = None

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return True if the labels meet the condition. A pattern must match the whole value."""
        actual = labels.get(self.label, "")
        same = bool(self.fullmatch(actual)) if self.fullmatch else actual == self.value
        return same is not self.operator.startswith("!")


@frozen
class Selector:
    """A metric name with conditions on its labels."""

    name: str
    matchers: tuple[Matcher, ...] = ()

    def matches(self, names: tuple[str, ...], labels: Mapping[str, str]) -> bool:
        """Return True if a scraped sample has this selector's metric name, and its `labels` meet all conditions.

        `names` holds the sample's names. A counter has two: with and without `_total`.
        """
        return self.name in names and all(matcher.matches(labels) for matcher in self.matchers)


def selector(text: str) -> Selector:
    """Parse a selector. Raises `ValueError` if it is invalid. The message quotes no value, which may be a secret."""
    if len(text) > LENGTH_MAX:
        raise NotASelector(f"the selector is longer than {LENGTH_MAX} characters")
    match = _SELECTOR.fullmatch(text)
    if match is None:
        raise NotASelector("expected a metric name with optional label matchers")
    matchers = list[Matcher]()
    position, end = match.span("matchers")
    while position < end and (part := _MATCHER.match(text, position)):
        matchers.append(_matcher(*part.groups()))
        position = part.end()
    return Selector(match["name"], tuple(matchers))


def _matcher(label: str, operator: str, literal: str) -> Matcher:
    if label == "__name__":
        raise ValueError("the metric name is set twice: remove the matcher for __name__")
    value = _unquoted(literal, label)
    if not operator.endswith("~"):
        return Matcher(label, operator, value)
    try:
        compile_pattern(value)  # on its own, so that a pattern such as `a)(b` cannot close the group below
        if r"\C" in value.replace("\\\\", ""):  # Prometheus uses Go's variant of RE2, which lacks this escape
            raise ValueError("invalid escape sequence")
        return Matcher(label, operator, value, compile_pattern(f"(?s:{value})").fullmatch)
    except ValueError as error:
        reason = str(error).partition(":")[0]
        raise ValueError(f"the pattern for the label {label} is not a valid RE2 expression: {reason}") from None


def _unquoted(literal: str, label: str) -> str:
    """Return the value of a string literal. As in Go, hexadecimal and octal escapes stand for bytes of UTF-8."""
    quote = literal[0]
    if quote == "`":
        return literal[1:-1]

    def unescaped(match: re.Match[bytes]) -> bytes:
        code = match[1]
        if len(code) > 1 and code[0] in b"uU":
            return chr(int(code[1:], 16)).encode()
        if len(code) > 1:
            return bytes([int(code[1:], 16) if code[0] in b"x" else int(code, 8)])
        return code if code == quote.encode() else bytes([_CHARACTERS[code[0]]])

    try:
        return _ESCAPE.sub(unescaped, literal[1:-1].encode()).decode()
    except KeyError:
        raise ValueError(
            f"the string for the label {label} has an unknown escape sequence: "
            r"""double each backslash, as in "5\\d\\d", or use backticks, as in `5\d\d`"""
        ) from None
    except ValueError, OverflowError:
        raise ValueError(f"the string for the label {label} has an escape sequence that is not valid Unicode") from None

"""Parses the times and durations of a range query, in Argo's expression syntax and in common notations."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.core.units import total_s

_DURATION: Final = re.compile(r"(?:[0-9]+(?:\.[0-9]+)?(?:ms|[smhdwy]))+")
_TOKEN: Final = re.compile(
    r"""\s*(?: (?P<now>now)(?:\s*\(\s*\))? | (?P<function>duration|date)\s*\(\s*(?P<q>["'])(?P<said>[^"']+)(?P=q)\s*\)
    | (?P<plain>[0-9][0-9a-z.]*[a-z]) | (?P<sign>[-+()]) )\s*""",
    re.VERBOSE,
)
_LENGTH_MAX: Final = 200
"""Maximum length of a time expression, in characters. It bounds the time spent in regular expressions."""


@frozen
class _Quantity:
    """A number of seconds: a Unix time if `is_moment` is set, and otherwise a duration."""

    seconds: float
    is_moment: bool = False


def moment(said: JSON, now: float) -> float:
    """Convert a point in time to Unix seconds. Raises `ValueError` if it is invalid.

    `said` may be an RFC 3339 time, Unix seconds, `date("2026-01-31")`, or a sum such as `now() - duration("1h") - 5m`.
    """
    if isinstance(said, int | float) and not isinstance(said, bool):
        return float(said)
    text = _time_text(said)
    if text.startswith(("now", "date", "duration", "(")):
        total = _sum(_tokens(text), now)
        if not total.is_moment:
            raise ValueError("expected a point in time, got a duration")
        return total.seconds
    try:
        return float(text)
    except ValueError:
        when = datetime.fromisoformat(text)
        if when.tzinfo is None:
            raise ValueError("the time has no time zone") from None
        return when.timestamp()


def duration(said: JSON) -> float:
    """Convert a duration such as `90`, `30s`, `1h30m` or `2d` to seconds. Raises `ValueError` if invalid or zero."""
    if isinstance(said, int | float) and not isinstance(said, bool):
        seconds = float(said)
    else:
        text = _time_text(said)
        seconds = total_s(text) if _DURATION.fullmatch(text) else float(text)
    if not 0 < seconds < 1e11:
        raise ValueError("a duration must be positive")
    return seconds


def _time_text(value: JSON) -> str:
    if not isinstance(value, str) or len(value) > _LENGTH_MAX:
        raise ValueError(f"expected a time or duration as a string of at most {_LENGTH_MAX} characters")
    return value.strip()


def _tokens(text: str) -> Iterator[re.Match[str]]:
    position = 0
    while position < len(text):
        token = _TOKEN.match(text, position)
        if token is None:
            raise ValueError("unexpected text in a time expression")
        yield token
        position = token.end()


def _sum(tokens: Iterator[re.Match[str]], now: float, *, nested: bool = False) -> _Quantity:
    """Evaluate a time expression of added and subtracted terms, such as `now() - 1h + 5m`.

    It reads `tokens` to the end or, if `nested` is True, to the closing parenthesis.
    """
    total = _term(next(tokens, None), tokens, now)
    for token in tokens:
        if token["sign"] == ")" and nested:
            return total
        if token["sign"] not in ("+", "-"):
            raise ValueError("expected + or - between the terms of a time expression")
        other = _term(next(tokens, None), tokens, now)
        minus = token["sign"] == "-"
        if other.is_moment and (minus or total.is_moment):
            raise ValueError("only a duration can be added to or subtracted from a point in time")
        seconds = total.seconds - other.seconds if minus else total.seconds + other.seconds
        total = _Quantity(seconds, total.is_moment or other.is_moment)
    if nested:
        raise ValueError("expected a closing parenthesis in a time expression")
    return total


def _term(token: re.Match[str] | None, tokens: Iterator[re.Match[str]], now: float) -> _Quantity:
    if token is None or token["sign"] not in (None, "("):
        raise ValueError("expected a time or a duration in a time expression, such as now() or 5m")
    if token["sign"]:
        return _sum(tokens, now, nested=True)
    if token["now"]:
        return _Quantity(now, is_moment=True)
    if token["function"] == "date":
        when = datetime.fromisoformat(token["said"].strip())
        return _Quantity((when if when.tzinfo else when.replace(tzinfo=UTC)).timestamp(), is_moment=True)
    return _Quantity(duration(token["said"] or token["plain"]))

"""Points in time and lengths of time, as a range query writes them for Argo, and as people do."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final

from attrs import frozen

from bluegreen.core.spec import JSON

_UNITS: Final = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 604800, "y": 31536000}
_DURATION: Final = re.compile(r"([0-9]+(?:\.[0-9]+)?)(ms|[smhdwy])")
_WORD: Final = re.compile(
    r"""\s*(?: (?P<now>now)(?:\s*\(\s*\))? | (?P<function>duration|date)\s*\(\s*(?P<q>["'])(?P<said>[^"']+)(?P=q)\s*\)
    | (?P<plain>[0-9][0-9a-z.]*[a-z]) | (?P<sign>[-+()]) )\s*""",
    re.VERBOSE,
)
_WRITTEN_MAX: Final = 200
"""So many characters has a time: what is longer would only keep the patterns busy."""


@frozen
class _Quantity:
    """Seconds: since 1970 of a point in time, else a length."""

    seconds: float
    is_moment: bool = False


def moment(said: JSON, now: float) -> float:
    """Unix seconds for RFC 3339, unix seconds, and sums such as `now() - duration("1h") - 5m` or `date("2026-01-31")`.

    Raises `ValueError` for anything else.
    """
    if isinstance(said, int | float) and not isinstance(said, bool):
        return float(said)
    written = _time_text(said)
    if written.startswith(("now", "date", "duration", "(")):
        found = _sum(_words(written), now)
        if not found.is_moment:
            raise ValueError("a length of time, and no point in it")
        return found.seconds
    try:
        return float(written)
    except ValueError:
        when = datetime.fromisoformat(written)
        if when.tzinfo is None:
            raise ValueError("a time without its zone") from None
        return when.timestamp()


def duration(said: JSON) -> float:
    """Seconds for `90`, `30s`, `1h30m`, `500ms`, `2d`. Raises `ValueError` for anything else, and for nothing."""
    if isinstance(said, int | float) and not isinstance(said, bool):
        found = float(said)
    else:
        written = _time_text(said)
        parts = _DURATION.findall(written)
        if parts and "".join(number + unit for number, unit in parts) == written:
            found = sum(float(number) * _UNITS[unit] for number, unit in parts)
        else:
            found = float(written)
    if not 0 < found < 1e11:
        raise ValueError("a duration is above 0")
    return found


def _time_text(said: JSON) -> str:
    if not isinstance(said, str) or len(said) > _WRITTEN_MAX:
        raise ValueError("that is no text that a time has")
    return said.strip()


def _words(written: str) -> Iterator[re.Match[str]]:
    at = 0
    while at < len(written):
        word = _WORD.match(written, at)
        if word is None:
            raise ValueError("that is no part of a time")
        yield word
        at = word.end()


def _sum(words: Iterator[re.Match[str]], now: float, *, inside: bool = False) -> _Quantity:
    """What the words come to, up to their end, or `inside` up to a closing parenthesis."""
    total = _term(next(words, None), words, now)
    for word in words:
        if word["sign"] == ")" and inside:
            return total
        if word["sign"] not in ("+", "-"):
            raise ValueError("a sign is due")
        other = _term(next(words, None), words, now)
        minus = word["sign"] == "-"
        if other.is_moment and (minus or total.is_moment):
            raise ValueError("points in time cannot be added")
        seconds = total.seconds - other.seconds if minus else total.seconds + other.seconds
        total = _Quantity(seconds, total.is_moment or other.is_moment)
    if inside:
        raise ValueError("a closing parenthesis is due")
    return total


def _term(word: re.Match[str] | None, words: Iterator[re.Match[str]], now: float) -> _Quantity:
    if word is None or word["sign"] not in (None, "("):
        raise ValueError("a time is due")
    if word["sign"]:
        return _sum(words, now, inside=True)
    if word["now"]:
        return _Quantity(now, is_moment=True)
    if word["function"] == "date":
        when = datetime.fromisoformat(word["said"].strip())
        return _Quantity((when if when.tzinfo else when.replace(tzinfo=UTC)).timestamp(), is_moment=True)
    return _Quantity(duration(word["said"] or word["plain"]))

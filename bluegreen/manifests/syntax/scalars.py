"""Interpret unquoted YAML scalars. A scalar that differs between YAML 1.1 and 1.2 is an error."""

from __future__ import annotations

import json
import re
from math import isfinite

from bluegreen.core.spec import JSON

_FIRST = frozenset("0123456789+-.~nNtTfFyYoO")
_NULLS = frozenset(("", "~", "null", "Null", "NULL"))


def _case_variants(*keywords: str) -> frozenset[str]:
    return frozenset(form for word in keywords for form in (word, word.capitalize(), word.upper()))


_TRUE = _case_variants("true")
_FALSE = _case_variants("false")
_TRUE_11 = _TRUE | _case_variants("yes", "y", "on")
_FALSE_11 = _FALSE | _case_variants("no", "n", "off")

_OCTAL = re.compile("0[oO]?[0-7]+")
_INT_12 = re.compile(r"[-+]?[0-9]+|0o[0-7]+|0x[0-9a-fA-F]+")
_FLOAT_12 = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?")
_INT_11 = re.compile(r"[-+]?(?:0[bB][01_]+|0[0-7_]*|[1-9][0-9_]*(?::[0-5]?[0-9])*|0[xX][0-9a-fA-F_]+)")
_FLOAT_11 = re.compile(r"[-+]?(?:(?:[0-9][0-9_]*)?\.[0-9_]*(?:[eE][-+][0-9]+)?|[0-9][0-9_]*(?::[0-5]?[0-9])+\.[0-9_]*)")
_NOT_FINITE = re.compile(r"[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN)")

_NUMBER_LENGTH_MAX = 40
_INT_MAX = 2**63 - 1
"""The largest integer that Kubernetes supports. Larger values would be rounded."""


class AmbiguousScalar(Exception):
    """Raised for a scalar that differs between YAML 1.1 and 1.2, or a number that JSON cannot represent.

    `discreet` is the message without the value, for fields that may hold secrets.
    """

    def __init__(self, message: str, remedy: str, discreet: str) -> None:
        self.message = message
        self.remedy = remedy
        self.discreet = discreet
        super().__init__(message)


def scalar_value(word: str) -> JSON:
    """Return the JSON value of an unquoted scalar. Dates stay strings, as in Kubernetes.

    Raises `AmbiguousScalar` if YAML 1.1 and 1.2 disagree, or if JSON cannot represent the number.
    """
    if word in _NULLS:
        return None
    if word[0] not in _FIRST:
        return word
    if _NOT_FINITE.fullmatch(word):
        raise AmbiguousScalar(
            f"{word} is not a valid JSON number",
            f'write "{word}" in quotes if you mean a string',
            "without quotes, this value means infinity or NaN, which JSON cannot represent",
        )
    if len(word) > _NUMBER_LENGTH_MAX:
        if _INT_12.fullmatch(word) or _FLOAT_12.fullmatch(word) or _INT_11.fullmatch(word) or _FLOAT_11.fullmatch(word):
            raise _too_large(word)
        return word
    old = _yaml_11(word)
    new = _yaml_12(word)
    if type(old) is not type(new) or old != new:
        remedy = " or ".join(_unambiguous(reading) for reading in (old, new) if not isinstance(reading, str))
        raise AmbiguousScalar(
            f"{word} is {_describe(old)} in YAML 1.1, and {_describe(new)} in YAML 1.2",
            f'write {remedy}, or "{word}" in quotes for a string',
            "without quotes, this value has different meanings in YAML 1.1 and YAML 1.2",
        )
    return _in_range(new, word)


def json_value(word: str) -> JSON:
    """Return the value of a JSON number or keyword. Raises `AmbiguousScalar` if the number is too large."""
    if len(word) > _NUMBER_LENGTH_MAX and word.lstrip("-").isdigit():
        raise _too_large(word)
    return _in_range(json.loads(word), word)


def _in_range(value: JSON, word: str) -> JSON:
    if (isinstance(value, int) and abs(value) > _INT_MAX) or (isinstance(value, float) and not isfinite(value)):
        raise _too_large(word)
    return value


def _unambiguous(value: JSON) -> str:
    """Format a number or a boolean so that YAML 1.1 and 1.2 agree on it. In YAML 1.1, `1e-05` needs a decimal point."""
    return re.sub(r"^(-?\d+)e", r"\1.0e", repr_json(value))


def file_mode(word: str) -> int | None:
    """Parse an unquoted octal file mode, such as `0755` or `0o755`. Return None if the scalar is not one.

    Kubernetes reads both forms as decimal 493. They are accepted only for file modes, because a leading zero in any
    other field is more likely a mistake.
    """
    return int(word.lower().removeprefix("0o"), 8) if len(word) <= 10 and _OCTAL.fullmatch(word) else None


def repr_json(value: JSON) -> str:
    """Format a scalar as it would appear in a manifest."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return f'"{value}"' if isinstance(value, str) else str(value)


def _too_large(word: str) -> AmbiguousScalar:
    excerpt = word if len(word) <= _NUMBER_LENGTH_MAX else f"{word[:_NUMBER_LENGTH_MAX]}…"
    return AmbiguousScalar(
        f"the number {excerpt} is too large", "use a smaller number, or quote it as a string", "the number is too large"
    )


def _describe(value: JSON) -> str:
    if isinstance(value, bool):
        return repr_json(value)
    return f"the string {repr_json(value)}" if isinstance(value, str) else f"the number {value}"


def _yaml_12(word: str) -> JSON:
    if word in _TRUE or word in _FALSE:
        return word in _TRUE
    if _INT_12.fullmatch(word):
        base = {"0o": 8, "0x": 16}.get(word[:2], 10)
        return int(word, base)
    return float(word) if _FLOAT_12.fullmatch(word) else word


def _yaml_11(word: str) -> JSON:
    if word in _TRUE_11 or word in _FALSE_11:
        return word in _TRUE_11
    if _INT_11.fullmatch(word):
        return _int_11(word)
    if _FLOAT_11.fullmatch(word) and re.search("[0-9]", word):
        digits = word.replace("_", "")
        return _sexagesimal(digits) if ":" in digits else float(digits)
    return word


def _int_11(word: str) -> JSON:
    digits = word.replace("_", "").lower()
    sign, digits = (-1, digits[1:]) if digits[0] == "-" else (1, digits.removeprefix("+"))
    if ":" in digits:
        return int(sign * _sexagesimal(digits))
    base = {"0b": 2, "0x": 16}.get(digits[:2], 8 if digits.startswith("0") else 10)
    # "0x_" is left with no digit at all.
    return sign * int(digits, base) if digits not in ("0x", "0b") else word


def _sexagesimal(digits: str) -> float:
    total = 0.0
    sign, digits = (-1, digits[1:]) if digits[0] == "-" else (1, digits.removeprefix("+"))
    for part in digits.split(":"):
        total = total * 60 + float(part)
    return sign * total

"""Give YAML scalars the values that kubectl gives them, with go-yaml v2.

PyYAML's own types differ: it reads `y`, `1e3` and `0o17` as strings, `1:30` as a number, and `2030-01-31` as a date.
"""

from __future__ import annotations

import json
import math
import re
from base64 import b64decode
from contextlib import suppress

from bluegreen.core.spec import JSON
from bluegreen.manifests.syntax.nodes import NULLS, Node, ScalarNode

TAG = "tag:yaml.org,2002:"
_TYPES = {f"{TAG}null": (type(None),), f"{TAG}bool": (bool,), f"{TAG}int": (int,), f"{TAG}float": (float, int)}
_KEYWORDS: dict[str, JSON] = {
    **dict.fromkeys(NULLS),
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "on", "On", "ON", "true", "True", "TRUE"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "off", "Off", "OFF", "false", "False", "FALSE"), False),
    **dict.fromkeys((sign + word for sign in ("", "+", "-") for word in (".inf", ".Inf", ".INF")), math.inf),
    **dict.fromkeys((".nan", ".NaN", ".NAN"), math.nan),
}
_NUMBER = re.compile(r"[-+.0-9][-+.\w]*", re.ASCII)
_OCTAL = re.compile("[-+]?0[0-7]+")


def scalar_value(node: ScalarNode) -> JSON:
    """Return the value of a YAML scalar, which may be infinite or NaN. Raises `ValueError` if its tag does not fit."""
    if node.tag is None:
        return node.word if node.quoted else _resolve(node.word)
    if node.tag == f"{TAG}str":
        return node.word
    if node.tag == f"{TAG}binary":
        return b64decode(node.word.replace("\n", ""), validate=True).decode()
    if type(value := _resolve(node.word)) not in _TYPES.get(node.tag, ()):
        raise ValueError("the tag is unknown, or the value has another type")
    return value


def json_value(word: str) -> JSON:
    """Return the value of a JSON number or keyword. An integer with too many digits for Python is infinite."""
    try:
        return json.loads(word)
    except ValueError:
        return math.inf


def field_name(key: Node) -> str | None:
    """Return the string that kubectl makes of a key: `on` becomes "true", and `010` becomes "8". None if it fails."""
    if not isinstance(key, ScalarNode):
        return None
    value = key.word if key.quoted or key.tag == f"{TAG}str" else _resolve(key.word)
    if isinstance(value, float):  # kubectl rounds such a key to 32 bits, in which only six digits are safe
        return f"{value:g}" if math.isfinite(value) and float(f"{value:g}") == value else None
    if isinstance(value, int):  # the same holds for a word such as 1e7, although its value is an integer here
        return json.dumps(value) if abs(value) < 10**6 or _integer(key.word) is not None else None
    return None if value is None else str(value)


def _resolve(word: str) -> JSON:
    if word in _KEYWORDS:
        return _KEYWORDS[word]
    if not _NUMBER.fullmatch(word):
        return word
    if (integer := _integer(word)) is not None:
        return integer
    with suppress(ValueError):
        if math.isfinite(number := float(word if word[0] == "." else word.replace("_", ""))):
            # kubectl sends 1e3 and 08 as integers. 1.0 stays a float, because its form is part of a revision's hash.
            return int(number) if "." not in word and number.is_integer() and abs(number) < 2**63 else number
    return word


def _integer(word: str) -> int | None:
    digits = word.replace("_", "")
    with suppress(ValueError):
        if -(2**63) <= (number := int(digits, 8 if _OCTAL.fullmatch(digits) else 0)) < 2**64:
            return number
    return None


def repr_json(value: JSON) -> str:
    """Format a scalar as it would appear in a manifest."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return f'"{value}"' if isinstance(value, str) else str(value)

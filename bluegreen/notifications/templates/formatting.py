"""Go's ways to write values as text: `print`, `printf`, quoting, escaping and JSON."""

from __future__ import annotations

import json
import math
import re
from datetime import datetime
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates.errors import ExpressionFailed, excerpt
from bluegreen.notifications.templates.limits import ITEM_COST, RenderBudget
from bluegreen.notifications.templates.times import format_time
from bluegreen.notifications.templates.values import float_text, is_integer, to_text, utf8

_DIRECTIVE: Final = re.compile(r"%([-+ 0]*)([0-9]{0,7})(?:\.([0-9]{0,7}))?(.?)", re.DOTALL)
_VERBS: Final = frozenset("vsqtdxXobfFeEgG")
_QUOTED: Final = {ord(char): "\\" + code for char, code in zip('\a\b\f\n\r\t\v\\"', 'abfnrtv\\"', strict=True)}
_HTML: Final = str.maketrans({"\0": "\ufffd", '"': "&#34;", "'": "&#39;", "&": "&amp;", "<": "&lt;", ">": "&gt;"})
_JS: Final = {ord(char): f"\\u{ord(char):04X}" for char in ("<", ">", "&", "=", *map(chr, range(32)))} | {
    ord(char): "\\" + char for char in "\\'\""
}
_TYPE_NAMES: Final = {bool: "bool", int: "int", float: "float64", str: "string"}


def sprint(*values: JSON) -> str:
    """Join values as Go's `print` does, with a space between two values if neither is a string."""
    parts = []
    for index, value in enumerate(values):
        spaced = index and not isinstance(value, str) and not isinstance(values[index - 1], str)
        parts.append(" " + to_text(value) if spaced else to_text(value))
    return "".join(parts)


def escaper_input(values: tuple[JSON, ...]) -> str:
    """Join the arguments of `html`, `js` or `urlquery`."""
    return sprint(*("<no value>" if value is None else value for value in values))


def escape_html(*values: JSON) -> str:
    """Escape values for HTML."""
    return escaper_input(values).translate(_HTML)


def escape_js(*values: JSON) -> str:
    """Escape values for a JavaScript string."""
    text = escaper_input(values).translate(_JS)
    unprintable = (char for char in set(text) if not char.isascii() and not char.isprintable())
    return text.translate({ord(char): f"\\u{ord(char):04X}" for char in unprintable})


def quoted(text: str) -> str:
    """Return a string as a Go literal in double quotes."""
    codes = [ord(char) for char in set(text) if not char.isprintable()]
    escapes = {code: ("\\x%02x" if code < 128 else "\\u%04x" if code < 65536 else "\\U%08x") % code for code in codes}
    return '"' + text.translate(escapes | _QUOTED) + '"'


def to_json(value: JSON, *, indented: bool = False, escaped: str = "<>&") -> str:
    """Encode a value as Go does: with sorted keys, and with the characters in `escaped` written as escapes."""
    text = _json(value, "\n" if indented else "")
    return text.translate({ord(char): f"\\u{ord(char):04x}" for char in escaped + "\u2028\u2029"})


def _json(value: JSON, newline: str) -> str:
    inner = newline and newline + "  "
    if value and isinstance(value, list):
        return "[" + ",".join(inner + _json(item, inner) for item in value) + newline + "]"
    if value and isinstance(value, dict):
        colon = ": " if newline else ":"
        entries = (inner + _json(key, "") + colon + _json(value[key], inner) for key in sorted(value))
        return "{" + ",".join(entries) + newline + "}"
    if isinstance(value, float):
        return float_text(value, range(-6, 21)).replace("e-0", "e-") if math.isfinite(value) else "null"
    if isinstance(value, datetime):
        value = format_time("2006-01-02T15:04:05.999999999Z07:00", value)
    return json.dumps(value, ensure_ascii=False)


def sprintf(budget: RenderBudget, layout: str, *values: JSON) -> str:
    """Format values as Go's `printf` does, including its notes about wrong arguments, such as `%!d(string=a)`."""
    unused = list(reversed(values))

    def replace(directive: re.Match[str]) -> str:
        budget.spend(ITEM_COST)
        verb = directive[4]
        if verb in ("%", ""):
            return verb or "%!(NOVERB)"
        if verb not in _VERBS:
            remedy = "use %v, %s, %q, %t, %d, %x, %o, %b, %f, %e or %g, and %% for a percent sign"
            raise ExpressionFailed(f"{excerpt('%' + verb)} is not supported", remedy)
        return _format(budget, directive, unused.pop()) if unused else f"%!{verb}(MISSING)"

    text = _DIRECTIVE.sub(replace, layout)
    extra = ", ".join(_typed(value, to_text(value)) for value in reversed(unused))
    return f"{text}%!(EXTRA {extra})" if unused else text


def _typed(value: JSON, text: str) -> str:
    other = {list: "[]interface {}", dict: "map[string]interface {}", datetime: "time.Time"}
    return "<nil>" if value is None else f"{(_TYPE_NAMES | other).get(type(value))}={text}"


def _format(budget: RenderBudget, directive: re.Match[str], value: JSON, *, inner: bool = False) -> str:
    """Format one value. Go applies the directive to each item of a list or a map."""
    flags, width_text, precision_text, verb = directive.groups()
    width = int(width_text or 0)
    precision = None if precision_text is None else int(precision_text or 0)
    budget.spend(ITEM_COST + width + (precision or 0))
    if isinstance(value, list):
        return "[" + " ".join(_format(budget, directive, item, inner=True) for item in value) + "]"
    if isinstance(value, dict):
        entries = (
            ":".join(_format(budget, directive, part, inner=True) for part in (key, value[key]))
            for key in sorted(value)
        )
        return "map[" + " ".join(entries) + "]"
    if value is None and (inner or verb != "v"):
        return "<nil>" if inner else f"%!{verb}(<nil>)"
    if (text := _scalar(value, flags, width, precision, verb)) is not None:
        return text
    return f"%!{verb}({_typed(value, _scalar(value, flags, width, precision, 'v') or '')})"


def _scalar(value: JSON, flags: str, width: int, precision: int | None, verb: str) -> str | None:
    """Format a value that is not a list or a map. Return None if the verb does not apply to its type."""
    if is_integer(value) or isinstance(value, float):
        digits = _digits(abs(value), precision, verb)
        if digits is None:
            return None
        sign = "-" if str(value)[0] == "-" else "+" if "+" in flags and verb != "v" else " " if " " in flags else ""
        zeros = (
            "0" in flags and "-" not in flags and (precision is None or verb in "fFeEgG" or isinstance(value, float))
        )
        return _pad(sign + digits.rjust(width - len(sign) if zeros else 0, "0"), flags.replace("0", ""), width)
    text = to_text(value)
    if value is None or isinstance(value, bool):
        return _pad(text, flags, width) if verb in "vt" else None
    if verb in "xX":
        text = utf8(text)[:precision].hex()
        return _pad(text.upper() if verb == "X" else text, flags, width)
    if verb in "vsq":
        return _pad(quoted(text[:precision]) if verb == "q" else text[:precision], flags, width)
    return None


def _digits(number: float, precision: int | None, verb: str) -> str | None:
    if isinstance(number, int) and verb in "vdxXob":
        return "" if number == precision == 0 else format(number, verb.replace("v", "d")).rjust(precision or 0, "0")
    if verb in "vgG" and precision is None:
        text = float_text(float(number))
        return text.upper() if verb == "G" else text
    if verb in "vfFeEgG":
        return format(number, f".{6 if precision is None else precision}{verb.replace('v', 'g')}")
    return None


def _pad(text: str, flags: str, width: int) -> str:
    return text.ljust(width) if "-" in flags else text.rjust(width, "0" if "0" in flags else " ")

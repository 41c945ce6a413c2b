"""The functions that a template can call: Go's own, and a subset of Sprig's."""

from __future__ import annotations

import base64
import hashlib
import math
import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from functools import reduce
from typing import Final
from urllib.parse import quote_plus

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates import formatting, patterns
from bluegreen.notifications.templates.errors import ExpressionFailed
from bluegreen.notifications.templates.limits import ITEM_COST, RenderBudget
from bluegreen.notifications.templates.times import format_time, parse_time, time_zone
from bluegreen.notifications.templates.values import INT_MAX, is_integer, kind_of, to_text, utf8, wrapped

_TYPES: Final = {
    "string": "a string",
    "int": "a number",
    "bool": "a boolean",
    "map": "a map",
    "list": "a list",
    "time": "a time",
}
_SPACE: Final = "\t\n\v\f\r \x85\xa0\u1680\u2028\u2029\u202f\u205f\u3000" + "".join(map(chr, range(0x2000, 0x200B)))
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_ZONE_COST: Final = 4096
_IF_MISSING: Final = "check the field's name, or guard it with `with` or `default`"


@frozen
class TemplateFunction:
    """A function and the types of its parameters, separated by spaces. A last `...` accepts any further arguments.

    The interpreter supplies the parameters `budget` and `now`. A `shallow` function only selects from its arguments
    or stores them, so their size does not count against the budget.
    """

    parameters: str
    function: Callable[..., JSON]
    shallow: bool = False

    def call(self, arguments: list[JSON], budget: RenderBudget, now: datetime) -> JSON:
        """Check the arguments and call the function. Raises `ExpressionFailed`."""
        supplied = {"budget": budget, "now": now}
        names = self.parameters.split()
        types = [name for name in names if name not in ("budget", "now", "...")]
        if len(arguments) < len(types) or (len(arguments) > len(types) and "..." not in names):
            wanted = " ".join(name for name in names if name not in supplied) or "no arguments"
            raise ExpressionFailed(f"wrong number of arguments: {len(arguments)}", f"it takes {wanted}")
        for number, (name, argument) in enumerate(zip(types, arguments, strict=False), start=1):
            _check_type(number, name, argument)
        if not self.shallow:
            budget.read(arguments)
        try:
            result = self.function(*(supplied[name] for name in names if name in supplied), *arguments)
        except OverflowError:
            raise ExpressionFailed("a number or a time is out of range", "check the value and its layout") from None
        if not self.shallow:
            budget.read(result)
        return result


def _check_type(number: int, name: str, argument: JSON) -> None:
    if name == "any" or (name == "map" and argument is None):
        return
    if kind_of(argument) != _TYPES[name] or (name == "int" and not is_integer(argument)):
        wanted = "an integer" if name == "int" else _TYPES[name]
        remedy = {"string": "convert it with toString", "int": "convert it with int"}.get(name, "check their order")
        cause = f"argument {number} is {kind_of(argument)}, not {wanted}"
        raise ExpressionFailed(cause, _IF_MISSING if argument is None else remedy)


def _index(budget: RenderBudget, value: JSON, *keys: JSON) -> JSON:
    if value is None:
        raise ExpressionFailed("the value is missing", _IF_MISSING)
    for key in keys:
        budget.spend(sum(len(text) for text in (value, key) if isinstance(text, str)))
        if isinstance(value, dict) and isinstance(key, str):
            value = value.get(key)
        elif isinstance(value, list | str) and is_integer(key):
            items = utf8(value) if isinstance(value, str) else value
            if not 0 <= key < len(items):
                raise ExpressionFailed("the position is out of range", "check the length with len first")
            value = items[key]
        else:
            remedy = _IF_MISSING if value is None else "use a string for a map, and an integer for a list"
            raise ExpressionFailed(f"cannot index {kind_of(value)} with {kind_of(key)}", remedy)
    return value


def _length(budget: RenderBudget, value: JSON) -> int:
    if isinstance(value, str):
        budget.spend(len(value))
        return len(utf8(value))
    if not isinstance(value, list | dict):
        raise ExpressionFailed(f"{kind_of(value)} has no length", _IF_MISSING)
    return len(value)


def _check_comparable(left: JSON, right: JSON, kinds: tuple[str, ...]) -> None:
    if kind_of(left) != kind_of(right) or kind_of(left) not in kinds:
        remedy = _IF_MISSING if left is None or right is None else "convert both with toString or int"
        raise ExpressionFailed(f"cannot compare {kind_of(left)} with {kind_of(right)}", remedy)


def _equal(left: JSON, right: JSON) -> bool:
    if left is not None and right is not None:
        _check_comparable(left, right, ("a string", "a number", "a boolean", "a time"))
    return bool(left == right)


def _less(left: JSON, right: JSON) -> bool:
    _check_comparable(left, right, ("a string", "a number"))
    return bool(left < right)


def _to_int(value: JSON) -> int:
    """Convert a value as Sprig does, which gives 0 for anything that is not a number."""
    try:
        if isinstance(value, str) and len(value) < 100 and (found := re.fullmatch(r"([+-]?\w+)(\.0+)?", value, re.A)):
            number = int(found[1], 8 if re.fullmatch(r"[+-]?0[0-9_]+", found[1]) else 0)
        else:
            number = int(value) if isinstance(value, int | float) else 0
    except ValueError, OverflowError:
        return 0
    return number if -INT_MAX - 1 <= number <= INT_MAX else 0


def _divide(left: JSON, right: JSON) -> tuple[int, int]:
    """Return the quotient, rounded towards zero, and the remainder."""
    dividend = _to_int(left)
    divisor = _to_int(right)
    if not divisor:
        raise ExpressionFailed("division by zero", "check the divisor with if first")
    quotient = abs(dividend) // abs(divisor) * (1 if (dividend < 0) == (divisor < 0) else -1)
    return wrapped(quotient), dividend - quotient * divisor


def _multiply(*values: JSON) -> int:
    return reduce(lambda product, value: wrapped(product * _to_int(value)), values, 1)


def _map_characters(convert: Callable[[str], str], text: str) -> str:
    """Change the case of each character separately. Go keeps one that would become several, such as `ß`."""
    return text.translate({ord(char): convert(char) for char in set(text) if len(convert(char)) == 1})


def _title(budget: RenderBudget, text: str) -> str:
    def capitalize(word: re.Match[str]) -> str:
        budget.spend(ITEM_COST)
        return _map_characters(str.title, word[0][0]) + word[0][1:]

    return re.sub(r"(?:\w|[^\x00-\x7f\s])+", capitalize, text)


def _truncate(length: int, text: str) -> str:
    data = utf8(text)
    return (data[length:] if length < 0 else data[:length]).decode(errors="ignore")


def _substring(start: int, end: int, text: str) -> str:
    data = utf8(text)
    stop = len(data) if start >= 0 and not 0 <= end <= len(data) else end
    if not max(start, 0) <= stop <= len(data):
        raise ExpressionFailed("the positions are out of range", "use trunc, or check the length with len first")
    return data[max(start, 0) : stop].decode(errors="ignore")


def _replace(budget: RenderBudget, old: str, new: str, text: str) -> str:
    budget.spend(text.count(old) * len(new))
    return text.replace(old, new)


def _repeat(budget: RenderBudget, count: int, text: str) -> str:
    if count < 0:
        raise ExpressionFailed("the count is negative", "use 0 or more")
    budget.spend(count * len(text))
    return text * count if text else ""


def _indent(budget: RenderBudget, width: int, text: str) -> str:
    padding = _repeat(budget, width, " ")
    return padding + _replace(budget, "\n", "\n" + padding, text)


def _split(budget: RenderBudget, separator: str, text: str) -> list[str]:
    budget.spend(text.count(separator) * ITEM_COST)
    return text.split(separator) if separator else list(text)


def _strings(value: JSON) -> list[str]:
    return [to_text(item) for item in (value if isinstance(value, list) else [value]) if item is not None]


def _join(budget: RenderBudget, separator: str, value: JSON) -> str:
    items = _strings(value)
    budget.spend(len(items) * len(separator))
    return separator.join(items)


def _dictionary(budget: RenderBudget, *items: JSON) -> dict[str, JSON]:
    budget.read(list(items[::2]))
    return dict(zip(map(to_text, items[::2]), [*items[1::2], ""], strict=False))


def _has(needle: JSON, items: JSON) -> bool:
    _check_type(2, "list", [] if items is None else items)
    return any(kind_of(item) == kind_of(needle) and item == needle for item in items or ())


def _until(budget: RenderBudget, count: int) -> list[int]:
    budget.spend(abs(count) * ITEM_COST)
    return list(range(0, count, -1 if count < 0 else 1))


def _decode_base64(text: str) -> str:
    try:
        return base64.b64decode(re.sub("[\r\n]", "", text), validate=True).decode(errors="replace")
    except ValueError:
        raise ExpressionFailed("the text is not valid base64", "check the value") from None


def _date(budget: RenderBudget, now: datetime, layout: str, value: JSON, zone: str = "") -> str:
    """Format a time, or a number of seconds since 1970. As in Sprig, any other value means the current time."""
    budget.spend(len(layout) * ITEM_COST + (_ZONE_COST if zone else 0))
    time = _EPOCH + timedelta(seconds=value) if is_integer(value) else value
    return format_time(layout, (time if isinstance(time, datetime) else now).astimezone(time_zone(zone)))


def _to_date(budget: RenderBudget, layout: str, text: str) -> datetime:
    budget.spend(len(layout) * ITEM_COST * 4)
    return parse_time(layout, text)


def _format_method(budget: RenderBudget, layout: str, time: datetime) -> str:
    budget.spend(len(layout) * ITEM_COST)
    return format_time(layout, time)


def _unix(time: datetime) -> int:
    return math.floor(time.timestamp())


TIME_METHODS: Final[Mapping[str, TemplateFunction]] = {
    "Format": TemplateFunction("budget string time", _format_method),
    "UTC": TemplateFunction("time", lambda time: time.astimezone(UTC)),
    "Unix": TemplateFunction("time", _unix),
}
"""The methods of a time, as in `now.Unix`. Each takes the time as its last argument."""

FUNCTIONS: Final[Mapping[str, TemplateFunction]] = {
    # Go's own. The interpreter stops evaluating the arguments of `and` and `or` at the one that decides.
    "and": TemplateFunction("any ...", lambda *values: values[-1], shallow=True),
    "or": TemplateFunction("any ...", lambda *values: values[-1], shallow=True),
    "not": TemplateFunction("any", lambda value: not value, shallow=True),
    "eq": TemplateFunction("any any ...", lambda left, *others: any(_equal(left, other) for other in others)),
    "ne": TemplateFunction("any any", lambda left, right: not _equal(left, right)),
    "lt": TemplateFunction("any any", _less),
    "le": TemplateFunction("any any", lambda left, right: not _less(right, left)),
    "gt": TemplateFunction("any any", lambda left, right: _less(right, left)),
    "ge": TemplateFunction("any any", lambda left, right: not _less(left, right)),
    "index": TemplateFunction("budget any ...", _index, shallow=True),
    "len": TemplateFunction("budget any", _length, shallow=True),
    "print": TemplateFunction("...", formatting.sprint),
    "println": TemplateFunction("...", lambda *values: " ".join(map(to_text, values)) + "\n"),
    "printf": TemplateFunction("budget string ...", formatting.sprintf),
    "html": TemplateFunction("...", formatting.escape_html),
    "js": TemplateFunction("...", formatting.escape_js),
    "urlquery": TemplateFunction("...", lambda *values: quote_plus(utf8(formatting.escaper_input(values)))),
    # Numbers
    "int": TemplateFunction("any", _to_int),
    "int64": TemplateFunction("any", _to_int),
    "add": TemplateFunction("...", lambda *values: wrapped(sum(map(_to_int, values)))),
    "add1": TemplateFunction("any", lambda value: wrapped(_to_int(value) + 1)),
    "sub": TemplateFunction("any any", lambda left, right: wrapped(_to_int(left) - _to_int(right))),
    "mul": TemplateFunction("any ...", _multiply),
    "div": TemplateFunction("any any", lambda left, right: _divide(left, right)[0]),
    "mod": TemplateFunction("any any", lambda left, right: _divide(left, right)[1]),
    "max": TemplateFunction("any ...", lambda *values: max(map(_to_int, values))),
    "min": TemplateFunction("any ...", lambda *values: min(map(_to_int, values))),
    # Defaults
    "default": TemplateFunction("any ...", lambda fallback, value=None, *_: value or fallback, shallow=True),
    "coalesce": TemplateFunction("...", lambda *values: next(filter(None, values), None), shallow=True),
    "empty": TemplateFunction("any", lambda value: not value, shallow=True),
    "ternary": TemplateFunction("any any bool", lambda yes, no, condition: yes if condition else no, shallow=True),
    # Strings
    "toString": TemplateFunction("any", to_text),
    "upper": TemplateFunction("string", lambda text: _map_characters(str.upper, text)),
    "lower": TemplateFunction("string", lambda text: _map_characters(str.lower, text)),
    "title": TemplateFunction("budget string", _title),
    "trim": TemplateFunction("string", lambda text: text.strip(_SPACE)),
    "trimPrefix": TemplateFunction("string string", lambda prefix, text: text.removeprefix(prefix)),
    "trimSuffix": TemplateFunction("string string", lambda suffix, text: text.removesuffix(suffix)),
    "trunc": TemplateFunction("int string", _truncate),
    "substr": TemplateFunction("int int string", _substring),
    "replace": TemplateFunction("budget string string string", _replace),
    "repeat": TemplateFunction("budget int string", _repeat),
    "contains": TemplateFunction("string string", lambda part, text: part in text),
    "hasPrefix": TemplateFunction("string string", lambda prefix, text: text.startswith(prefix)),
    "hasSuffix": TemplateFunction("string string", lambda suffix, text: text.endswith(suffix)),
    "quote": TemplateFunction("...", lambda *values: " ".join(map(formatting.quoted, _strings(list(values))))),
    "squote": TemplateFunction("...", lambda *values: " ".join(f"'{text}'" for text in _strings(list(values)))),
    "indent": TemplateFunction("budget int string", _indent),
    "nindent": TemplateFunction("budget int string", lambda *arguments: "\n" + _indent(*arguments)),
    "splitList": TemplateFunction("budget string string", _split),
    "split": TemplateFunction(
        "budget string string", lambda *given: {f"_{n}": part for n, part in enumerate(_split(*given))}
    ),
    "join": TemplateFunction("budget string any", _join),
    "regexMatch": TemplateFunction("budget string string", patterns.regex_match),
    "regexFind": TemplateFunction("budget string string", patterns.regex_find),
    "regexReplaceAll": TemplateFunction("budget string string string", patterns.regex_replace_all),
    # Lists and maps
    "list": TemplateFunction("...", lambda *values: list(values), shallow=True),
    "first": TemplateFunction("list", lambda items: items[0] if items else None, shallow=True),
    "last": TemplateFunction("list", lambda items: items[-1] if items else None, shallow=True),
    "has": TemplateFunction("any any", _has),
    "until": TemplateFunction("budget int", _until),
    "dict": TemplateFunction("budget ...", _dictionary, shallow=True),
    "get": TemplateFunction("map string", lambda entries, key: (entries or {}).get(key, ""), shallow=True),
    "hasKey": TemplateFunction("map string", lambda entries, key: key in (entries or {}), shallow=True),
    # Encodings
    "toJson": TemplateFunction("any", formatting.to_json),
    "toPrettyJson": TemplateFunction("any", lambda value: formatting.to_json(value, indented=True)),
    "toRawJson": TemplateFunction("any", lambda value: formatting.to_json(value, escaped="")),
    "b64enc": TemplateFunction("string", lambda text: base64.b64encode(utf8(text)).decode()),
    "b64dec": TemplateFunction("string", _decode_base64),
    "sha256sum": TemplateFunction("string", lambda text: hashlib.sha256(utf8(text)).hexdigest()),
    # Times
    "now": TemplateFunction("now", lambda now: now),
    "date": TemplateFunction("budget now string any", _date),
    "dateInZone": TemplateFunction("budget now string any string", _date),
    "toDate": TemplateFunction("budget string string", _to_date),
    "unixEpoch": TemplateFunction("time", lambda time: str(_unix(time))),
}

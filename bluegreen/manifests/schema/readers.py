"""The types of single values in a manifest, such as a name, a port or a number of seconds.

Each takes a `Field` and returns its value. If the value is invalid, it reports an error and raises `Unreadable`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime
from decimal import Decimal
from urllib.parse import urlsplit

from bluegreen.core.spec import JSON
from bluegreen.core.spec.notify import HEADER_NAME
from bluegreen.core.units import UnitError, duration_s, quantity
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, mapping
from bluegreen.manifests.schema.table import (
    BOOLEAN,
    INTEGER,
    INTEGER_OR_STRING,
    NUMBER,
    OBJECT,
    STRING,
    FieldType,
    enum_schema,
    list_of,
    reads,
)
from bluegreen.manifests.syntax.scalars import repr_json

_INT32_MAX = 2**31 - 1
_PART = "[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_NAME = re.compile(rf"{_PART}(\.{_PART})*")
_NAME_MAX = 253
_HOST_PART_MAX = 63
_PORT_NAME = re.compile("(?=.{0,14}[a-z])[a-z0-9]([a-z0-9-]{0,13}[a-z0-9])?")


def unchecked(names: str) -> dict[str, Reader]:
    """Map each of the space-separated field names in `names` to a reader function that accepts any value."""
    return dict.fromkeys(names.split(), anything)


@reads({})
def anything(at: Field) -> JSON:
    """Return the field's value without validating it."""
    return at.value


@reads(STRING)
def text(at: Field) -> str:
    """Read a non-empty string."""
    if isinstance(at.value, str) and at.value:
        return at.value
    if isinstance(at.value, bool | int | float):
        # Do not suggest the parsed form, because `on` has become true, and 1.10 has become 1.1.
        at.type_error("a string", "quote the value")
    at.type_error("a string")


@reads(STRING)
def any_text(at: Field) -> str:
    """Read a string that may be empty. If the value is a number, the error omits it, because it may be a secret."""
    if isinstance(at.value, str):
        return at.value
    if isinstance(at.value, bool | int | float):
        actual = repr_json(at.value) if isinstance(at.value, bool) else "a number"
        at.reject("expected a string", actual, "quote the value")
    at.type_error("a string")


def or_empty(string: FieldType[str]) -> FieldType[str]:
    """Return the type of a string that is either empty or of the type `string`."""
    return FieldType(lambda at: "" if at.value == "" else string(at), STRING)


texts = list_of(text)
any_mapping = FieldType(mapping, OBJECT)


@reads({**OBJECT, "additionalProperties": STRING})
def string_map(at: Field) -> dict[str, str]:
    """Read a mapping with string values, such as labels."""
    values: dict[str, str] = {}
    for key in mapping(at):
        child = at.child(key)
        with suppress(Unreadable):
            values[key] = "" if child.value == "" else text(child)
    return values


@reads(STRING)
def name(at: Field) -> str:
    """Read a Kubernetes object name (a DNS subdomain). Such a name is also safe as a file name."""
    value = text(at)
    if not _NAME.fullmatch(value):
        suggestion = re.sub("[^a-z0-9.-]+", "-", value.lower())[:60].strip("-.")
        remedy = "use only lower-case letters, digits, - and ., and start and end with a letter or digit"
        at.type_error("a valid name", f"write {suggestion}" if _NAME.fullmatch(suggestion) else remedy)
    return _check_length(at, value, _NAME_MAX)


@reads(STRING)
def host_name(at: Field) -> str:
    """Read a Service or namespace name. As in a host name, each dot-separated part is limited to 63 characters."""
    value = name(at)
    _check_length(at, max(value.split("."), key=len), _HOST_PART_MAX)
    return value


def dns_label(at: Field) -> str:
    """Read a container or volume name, which must be a DNS label: at most 63 characters, without dots."""
    value = _check_length(at, name(at), _HOST_PART_MAX)
    if "." in value:
        at.type_error("a name without dots", f"write {value.replace('.', '-')}")
    return value


def _check_length(at: Field, value: str, maximum: int) -> str:
    if len(value) > maximum:
        at.reject(f"must be no more than {maximum} characters", str(len(value)), "use a shorter name")
    return value


@reads(BOOLEAN)
def boolean(at: Field) -> bool:
    """Read a boolean."""
    if isinstance(at.value, bool):
        return at.value
    lowered = str(at.value).lower()
    at.type_error("true or false", f"write {lowered}, without quotes" if lowered in ("true", "false") else "")


def choice[S: str](values: Iterable[S]) -> FieldType[S]:
    """Return the type of a string that is one of `values`, such as the members of a string enum."""
    known = {str(value): value for value in values}

    def read(at: Field) -> S:
        if not isinstance(at.value, str) or at.value not in known:
            at.type_error(" or ".join(known), did_you_mean(str(at.value), known))
        return known[at.value]

    return FieldType(read, enum_schema(known))


@reads(INTEGER)
def integer(at: Field) -> int:
    """Read a 32-bit integer."""
    if isinstance(at.value, bool) or not isinstance(at.value, int):
        is_whole = isinstance(at.value, float) and at.value.is_integer() and abs(at.value) <= _INT32_MAX
        at.type_error("an integer", f"write {int(at.value)}" if is_whole else _unquote_remedy(at.value))
    return _within_int32(at, at.value)


@reads(INTEGER)
def seconds(at: Field) -> int:
    """Read an integer number of seconds, without a unit."""
    return integer(_reject_duration(at))


@reads(NUMBER)
def fractional_seconds(at: Field) -> float:
    """Read a number of seconds, which may have a fraction."""
    at = _reject_duration(at)
    if isinstance(at.value, bool) or not isinstance(at.value, int | float):
        at.type_error("a number of seconds", _unquote_remedy(at.value))
    return _within_int32(at, at.value)


def _within_int32[N: (int, float)](at: Field, value: N) -> N:
    if abs(value) > _INT32_MAX:
        at.fail(f"{value} is too large", f"the maximum is {_INT32_MAX}")
    return value


def _reject_duration(at: Field) -> Field:
    """Reject a duration such as `5m` in a field that takes seconds, and suggest the equivalent number."""
    if isinstance(at.value, str):
        try:
            plain = duration_s(at.value)
        except UnitError:
            return at
        at.type_error("a number of seconds", f"write {plain:g}")
    return at


def _unquote_remedy(value: JSON) -> str:
    plain = isinstance(value, str) and re.fullmatch("-?[0-9]{1,9}", value)
    return f"write {value}, without quotes" if plain else ""


@reads(INTEGER)
def port_number(at: Field) -> int:
    """Read a port number between 1 and 65535."""
    number = integer(at)
    if not 1 <= number <= 65535:
        at.fail(f"invalid port {number}", "use a port between 1 and 65535")
    return number


@reads(INTEGER_OR_STRING)
def port_or_name(at: Field) -> int | str:
    """Read a port number or a port name."""
    if type(at.value) is int:
        return port_number(at)
    if not isinstance(at.value, str) or not at.value:
        at.type_error("a port number or name", "quote the value" if isinstance(at.value, bool) else "")
    if at.value.isdigit():
        at.type_error("a port number or name", f"write {at.value}, without quotes")
    return port_name(at)


def port_name(at: Field) -> str:
    """Read a port name, following the Kubernetes naming rules."""
    value = text(at)
    if not _PORT_NAME.fullmatch(value) or "--" in value:
        at.type_error("a valid port name", "use up to 15 lower-case letters, digits and -, with at least one letter")
    return value


def amount(at: Field) -> Decimal:
    """Read a Kubernetes quantity, such as 500m or 512Mi."""
    try:
        return quantity(at.value.strip() if isinstance(at.value, str) else at.value)
    except UnitError as error:
        at.fail(str(error), error.remedy)


@reads(STRING)
def timestamp(at: Field) -> datetime:
    """Read a timestamp with a time zone. It is truncated to seconds, as in Kubernetes."""
    with suppress(ValueError):
        parsed = datetime.fromisoformat(text(at)).replace(microsecond=0)
        if parsed.tzinfo is not None:
            return parsed
    at.type_error("a timestamp with a time zone", "use a value such as 2030-01-31T09:30:00Z")


def http_url(example: str) -> FieldType[str]:
    """Return the type of an HTTP or HTTPS URL. The remedy for an invalid one shows `example`."""

    def read(at: Field) -> str:
        value = text(at)
        try:
            parts = urlsplit(value)
            good = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
        except ValueError:
            good = False
        if not good or re.search(r"\s", value):
            # The URL may contain a password, so the message does not show it.
            at.fail("not a valid HTTP or HTTPS URL", f"use a URL such as {example}")
        return value

    return FieldType(read, STRING)


@reads(STRING)
def header_name(at: Field) -> str:
    """Read an HTTP header name."""
    value = text(at)
    if not HEADER_NAME.fullmatch(value):
        at.type_error("a valid header name", "use a name such as X-Revision")
    return value


@reads(string_map.schema)
def headers(at: Field) -> dict[str, str]:
    """Read a mapping of HTTP header names to values."""
    values = string_map(at)
    for key, value in values.items():
        if not HEADER_NAME.fullmatch(key):
            at.child(key).error("invalid header name", "use a name such as X-Preview", key=True)
        elif not value.isprintable():
            at.child(key).error(
                "a header value must be one line of printable text", "remove line breaks and control characters"
            )
    return values

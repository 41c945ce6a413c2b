"""Readers for single values: each takes a `Field` and returns its value, or reports what is wrong with it."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from decimal import Decimal
from enum import StrEnum
from typing import TypeVar
from urllib.parse import urlsplit

from bluegreen.core.spec import JSON
from bluegreen.core.units import UnitError, duration_s, quantity
from bluegreen.errors import did_you_mean
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, items, mapping
from bluegreen.manifests.syntax.scalars import repr_json

_INT32_MAX = 2**31 - 1
_PART = "[a-z0-9]([a-z0-9-]*[a-z0-9])?"
_NAME = re.compile(rf"{_PART}(\.{_PART})*")
_NAME_MAX = 253
_HOST_PART_MAX = 63
_PORT_NAME = re.compile("(?=.{0,14}[a-z])[a-z0-9]([a-z0-9-]{0,13}[a-z0-9])?")
_HEADER = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
E = TypeVar("E", bound=StrEnum)
N = TypeVar("N", int, float)


def unchecked(names: str) -> dict[str, Reader]:
    """Readers for fields, named in one text, whose values are taken as they are."""
    return dict.fromkeys(names.split(), anything)


def anything(at: Field) -> JSON:
    """The value as it is."""
    return at.value


def text(at: Field) -> str:
    """A text that is not empty."""
    if isinstance(at.value, str) and at.value:
        return at.value
    if isinstance(at.value, bool | int | float):
        # Of 1.10, which is written so, 1.1 is left.
        plain = "put it in quotes" if isinstance(at.value, float) else f'write "{repr_json(at.value)}" in quotes'
        at.type_error("a text", plain)
    at.type_error("a text")


def any_text(at: Field) -> str:
    """A text, which may be empty. It may be a secret, so a number that stands there is not shown."""
    if isinstance(at.value, str):
        return at.value
    if isinstance(at.value, bool | int | float):
        found = repr_json(at.value) if isinstance(at.value, bool) else "a number"
        at.fail(f"expected a text, found {found}", "put it in quotes")
    at.type_error("a text")


def texts(at: Field) -> tuple[str, ...]:
    """A list of texts."""
    return items(at, text)


def string_map(at: Field) -> dict[str, str]:
    """A mapping of texts, such as labels."""
    found: dict[str, str] = {}
    for key in mapping(at):
        here = at.child(key)
        with suppress(Unreadable):
            found[key] = "" if here.value == "" else text(here)
    return found


def name(at: Field) -> str:
    """A name that Kubernetes takes (and that is safe as a file's)."""
    value = text(at)
    if not _NAME.fullmatch(value):
        plain = re.sub("[^a-z0-9.-]+", "-", value.lower())[:60].strip("-.")
        remedy = "use lower-case letters, digits, - and . only, with a letter or digit at both ends"
        at.type_error("a name", f"write {plain}" if _NAME.fullmatch(plain) else remedy)
    return _short_enough(at, value, _NAME_MAX)


def host_name(at: Field) -> str:
    """The name of a Service or a namespace, which is part of a host's name, where each part is shorter."""
    value = name(at)
    _short_enough(at, max(value.split("."), key=len), _HOST_PART_MAX)
    return value


def dns_label(at: Field) -> str:
    """The name of a container or a volume: a short name without points."""
    value = _short_enough(at, name(at), _HOST_PART_MAX)
    if "." in value:
        at.type_error("a name without points", f"write {value.replace('.', '-')}")
    return value


def _short_enough(at: Field, value: str, most: int) -> str:
    if len(value) > most:
        at.fail(f"a name of {len(value)} letters, and {most} are the most here", "write a shorter one")
    return value


def boolean(at: Field) -> bool:
    """True or false."""
    if isinstance(at.value, bool):
        return at.value
    asked = str(at.value).lower()
    at.type_error("true or false", f"write {asked}, without quotes" if asked in ("true", "false") else "")


def choice(words: type[E]) -> Callable[[Field], E]:
    """A reader for one of the words of an enumeration."""

    def read(at: Field) -> E:
        known = {str(one): one for one in words}
        if not isinstance(at.value, str) or at.value not in known:
            at.type_error(" or ".join(known), did_you_mean(str(at.value), known))
        return known[at.value]

    return read


def integer(at: Field) -> int:
    """A whole number of 32 bits."""
    if isinstance(at.value, bool) or not isinstance(at.value, int):
        at.type_error("a whole number", _unquoted(at.value))
    return _within_int32(at, at.value)


def seconds(at: Field) -> int:
    """A whole number of seconds."""
    return integer(_unit_free(at))


def fractional_seconds(at: Field) -> float:
    """A number of seconds, which need not be whole."""
    at = _unit_free(at)
    if isinstance(at.value, bool) or not isinstance(at.value, int | float):
        at.type_error("a number of seconds", _unquoted(at.value))
    return _within_int32(at, at.value)


def _within_int32(at: Field, value: N) -> N:
    if abs(value) > _INT32_MAX:
        at.fail(f"{value} is too large", f"the most is {_INT32_MAX}")
    return value


def _unit_free(at: Field) -> Field:
    """Refuses a duration where a plain number of seconds is wanted, and says which number it is."""
    if isinstance(at.value, str):
        try:
            plain = duration_s(at.value)
        except UnitError:
            return at
        at.type_error("a number of seconds", f"write {plain:g}")
    return at


def _unquoted(value: JSON) -> str:
    plain = isinstance(value, str) and re.fullmatch("-?[0-9]{1,9}", value)
    return f"write {value}, without quotes" if plain else ""


def port_number(at: Field) -> int:
    """A port, 1 to 65535."""
    number = integer(at)
    if not 1 <= number <= 65535:
        at.fail(f"{number} is no port", "ports are 1 to 65535")
    return number


def port_or_name(at: Field) -> int | str:
    """A port, by its number or its name."""
    if type(at.value) is int:
        return port_number(at)
    if not isinstance(at.value, str) or not at.value:
        at.type_error("a port's number or name")
    if at.value.isdigit():
        at.type_error("a port's number or name", f"write {at.value}, without quotes")
    return port_name(at)


def port_name(at: Field) -> str:
    """The name of a port."""
    value = text(at)
    if not _PORT_NAME.fullmatch(value) or "--" in value:
        at.type_error("the name of a port", "use up to 15 lower-case letters, digits and -, with a letter among them")
    return value


def amount(at: Field) -> Decimal:
    """A quantity, such as 500m or 512Mi."""
    try:
        return quantity(at.value.strip() if isinstance(at.value, str) else at.value)
    except UnitError as error:
        at.fail(str(error), error.remedy)


def timestamp(at: Field) -> datetime:
    """A time with its time zone, to the second, as Kubernetes keeps them."""
    with suppress(ValueError):
        found = datetime.fromisoformat(text(at)).replace(microsecond=0)
        if found.tzinfo is not None:
            return found
    at.type_error("a moment", "write it like 2030-01-31T09:30:00Z")


def http_url(at: Field) -> str:
    """The URL of something that answers to HTTP."""
    value = text(at)
    try:
        parts = urlsplit(value)
        good = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
    except ValueError:
        good = False
    if not good or re.search(r"\s", value):
        # It may hold a password: it is not repeated here.
        at.fail("not the URL of something that answers to HTTP", "write it like http://127.0.0.1:8080/healthz")
    return value


def header_name(at: Field) -> str:
    """The name of a header."""
    value = text(at)
    if not _HEADER.fullmatch(value):
        at.type_error("a header's name", "write it like X-Revision")
    return value


def headers(at: Field) -> dict[str, str]:
    """Headers with their values."""
    found = string_map(at)
    for key, value in found.items():
        if not _HEADER.fullmatch(key):
            at.child(key).error("not a header's name", "write it like X-Preview", key=True)
        elif not value.isprintable():
            at.child(key).error("a header's value is one line of plain text", "leave the other characters out")
    return found

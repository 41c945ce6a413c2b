"""Reads and validates the fields of a metric query.

Messages never include a field's value, because it may contain a secret once placeholders are substituted.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Collection, Iterable, Mapping

from yarl import URL

from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.core.units import UnitError, duration_s
from bluegreen.errors import PermanentBackendError, Problem
from bluegreen.metrics.fields.values import (
    has_placeholder,
    is_sendable,
    is_unitless,
    is_unset,
    is_valid_unicode,
    number_of,
)
from bluegreen.ports.options import MISSING, OptionReader


class Fields(OptionReader):
    """Reads and validates the fields of a metric query, which may have `{{...}}` placeholders and numbers as strings.

    Each method reads one field. If the value is invalid, the method adds to `problems` and returns the default.

    Pass `filled=True` if the placeholders have already been substituted. A remaining one is then an error. Otherwise a
    string with a placeholder is accepted without validation, because its final value is not known yet.
    """

    _UNKNOWN_KEY_MAX = 40

    def __init__(
        self,
        values: Mapping[str, JSON],
        *,
        filled: bool,
        path: tuple[str | int, ...] = (),
        problems: list[Problem] | None = None,
    ) -> None:
        super().__init__(values)
        self._filled = filled
        self._path = path
        self.problems = [] if problems is None else problems

    def has_placeholder(self, *keys: str) -> bool:
        """Return True if any of these fields has a `{{...}}` placeholder that will be substituted later.

        Callers use this to skip checks that need the field's final value.
        """
        return not self._filled and any(has_placeholder(self._values.get(key)) for key in keys)

    def text(self, key: str, default: str = "", *, wanted: bool = False) -> str:
        """Read the field `key` as a printable, single-line string. With `wanted`, it must be set and not empty."""
        value = self.json(key, wanted=wanted)
        if value is None or self._is_unresolved(value, key):
            return default
        if not isinstance(value, str) or not value.isprintable() or (wanted and not value):
            self.wrong("expected a single-line string", "", key)
            return default
        return value

    def any_text(self, key: str, *, wanted: bool = False) -> str:
        """Read a string field as it is, allowing line breaks and `{{...}}` placeholders.

        If `wanted` is true, the field is required and must not be blank.
        """
        value = self.json(key, wanted=wanted)
        if value is None:
            return ""
        if not isinstance(value, str) or (wanted and not value.strip()):
            self.wrong("expected a string", "", key)
        elif not is_valid_unicode(value):
            self.wrong("expected a string of valid Unicode, without unpaired surrogates", "", key)
        else:
            return value
        return ""

    def address(self, key: str, *, variable: str = "") -> URL:
        """Read an http or https URL with a host. If the field is absent, use the environment variable `variable`."""
        value = self.json(key) or os.environ.get(variable)
        if not value:
            self.wrong(MISSING, f"add {key}: ..." + (f", or set {variable}" if variable else ""), key)
        if not value or self.has_placeholder(key):
            return URL()
        try:
            url = URL(value.strip()) if isinstance(value, str) else URL()
            if url.scheme in ("http", "https") and url.host and url.port is not None:
                return url
        except ValueError:
            pass
        source = "" if self._values.get(key) else f" in {variable}"
        self.wrong(f"expected an http or https URL{source}", "for example, http://prometheus.example.com:9090", key)
        return URL()

    def flag(self, key: str) -> bool:
        """Read a boolean. An absent field is False."""
        value = self.json(key)
        if value is not None and not isinstance(value, bool):
            self.wrong("expected true or false", "", key)
        return value is True

    def choice(self, key: str, default: str, known: Collection[str]) -> str:
        """Read one of the upper-case strings in `known`, ignoring case. An empty string counts as absent."""
        value = (self.text(key) or default).upper()
        if value not in known:
            self.wrong(f"expected one of {', '.join(known)}", "", key)
            return default
        return value

    def number(self, key: str, default: float, *, least: float, most: float) -> float:
        """Read a number from `least` to `most`. A string like "5" is accepted, as analysis arguments are strings."""
        value = self.json(key)
        if value is None or self._is_unresolved(value, key):
            return default
        number = number_of(value)
        if not least <= number <= most:
            self.wrong(f"expected a number from {least:g} to {most:g}", "", key)
            return default
        return number

    def integer(self, key: str, default: int, *, least: int, most: int) -> int:
        """Read an integer from `least` to `most`."""
        number = self.number(key, default, least=least, most=most)
        if number != int(number):
            self.wrong("expected an integer", "", key)
            return default
        return int(number)

    def limit_s(self, key: str, default: float) -> float:
        """Read the field `key` as a timeout in seconds, written without a unit as in Argo.

        Return `default` if the field is absent or 0.
        """
        value = self.json(key)
        if value is None or self._is_unresolved(value, key) or number_of(value) == 0:
            return default
        number = number_of(value)
        if not 0 < number < math.inf:
            self.wrong("expected a positive number of seconds", "for example, 30", key)
            return default
        return number

    def seconds(self, key: str, default: float, *, most: float, least: float = 0.001) -> float:
        """Read a duration such as `10s` or `500ms`, or a number of seconds, and return it in seconds.

        An empty string counts as absent, as in Argo.
        """
        value = self.json(key)
        if value in (None, "") or self._is_unresolved(value, key):
            return default
        try:
            is_number = isinstance(value, int | float) and not isinstance(value, bool)
            seconds = duration_s(f"{value}s" if is_number or is_unitless(value) else str(value))
        except UnitError:
            self.wrong("expected a duration", "for example, 10s or 500ms", key)
            return default
        if not least <= seconds <= most:
            self.wrong(f"expected a duration from {least:g} s to {most:g} s", "", key)
            return default
        return seconds

    def texts(self, key: str, *, wanted: bool = False) -> tuple[str, ...]:
        """Read a list of strings without NUL characters. If `wanted` is true, it is required and must not be empty."""
        value = self.json(key, wanted=wanted)
        if value is None:
            return ()
        if not isinstance(value, list | tuple) or not all(map(is_sendable, value)) or (wanted and not value):
            self.wrong("expected a list of strings", "", key)
            return ()
        return tuple(value) if not any(self._is_unresolved(item, key) for item in value) else ()

    def pairs(self, key: str) -> dict[str, str]:
        """Read a mapping of names to strings, such as headers or variables. Numbers are converted to strings."""
        value = self.json(key)
        if value is None:
            return {}
        if not isinstance(value, Mapping):
            self.wrong("expected a mapping of names to strings", "", key)
            return {}
        pairs: dict[str, str] = {}
        for name, item in value.items():
            text: JSON = str(item) if isinstance(item, int | float) and not isinstance(item, bool) else item
            if not is_sendable(name) or not name or not is_sendable(text):
                message = "expected a non-empty name and a string value, both valid Unicode without NUL characters"
                self.wrong(message, "", key, str(name)[:40])
            elif not self._is_unresolved(text, key, name):
                pairs[name] = text
        return pairs

    def secret(self, key: str) -> SecretKeyRef:
        """Read a required reference to a secret: `{secretKeyRef: {name: ..., key: ...}}`."""
        value = self.json(key, wanted=True)
        refs = list(secret_refs(value))
        if value is not None and len(refs) != 1:
            self.wrong("expected exactly one secret reference", "use {secretKeyRef: {name: NAME, key: KEY}}", key)
        return refs[0] if refs else SecretKeyRef("", "")

    def mapping(self, key: str) -> Fields | None:
        """Return a reader for a nested mapping, or None if the mapping is absent or all of its values are empty."""
        value = self.json(key)
        return None if isinstance(value, Mapping) and is_unset(value) else self.section(key)

    def mappings(self, key: str, *, most: int) -> list[Fields]:
        """Read the optional field `key` as a list of 1 to `most` mappings, and return a `Fields` reader for each."""
        value = self.json(key)
        if value is not None and not (isinstance(value, list | tuple) and 0 < len(value) <= most):
            self.wrong(f"expected a list of 1 to {most} mappings", "", key)
            return []
        return self.sections(key)

    def mappings_by_name(self, key: str, *, most: int) -> dict[str, Fields]:
        """Read the required field `key`, which maps 1 to `most` names to nested mappings.

        Returns a `Fields` reader for each nested mapping, keyed by its name.
        """
        value = self.json(key)
        if not isinstance(value, Mapping) or not 0 < len(value) <= most or not all(map(is_sendable, value)):
            self.wrong(f"expected a mapping with 1 to {most} named entries", "", key)
            return {}
        readers = {name: self._section(item, key, name) for name, item in value.items()}
        return {name: reader for name, reader in readers.items() if reader is not None}

    def unsupported(self, key: str, message: str, remedy: str) -> None:
        """Record a problem if a field is set that Argo supports and bluegreen does not."""
        if not is_unset(self.json(key)):
            self.wrong(message, remedy, key)

    def _is_unresolved(self, value: JSON, *path: str | int) -> bool:
        """Return True if the value contains a `{{...}}` placeholder.

        If placeholders should already have been substituted, also add an error to `problems`.
        """
        if not has_placeholder(value):
            return False
        if self._filled:
            remedy = "check that the analysis has an argument with the placeholder's name"
            self.wrong("a {{...}} placeholder in this field was not replaced with a value", remedy, *path)
        return True


def problems_of(query: Mapping[str, JSON], read: Callable[[Fields], object]) -> list[Problem]:
    """Validate a query with the function `read`, before its placeholders are substituted, and return the problems."""
    fields = Fields(query, filled=False)
    read(fields)
    return fields.problems


def parse_query[T](what: str, query: Mapping[str, JSON], read: Callable[[Fields], T]) -> T:
    """Parse a query for the provider named `what` with the function `read`, after placeholders are substituted.

    Raises `PermanentBackendError` if the query is invalid.
    """
    fields = Fields(query, filled=True)
    parsed = read(fields)
    refuse(what, fields.problems)
    return parsed


def refuse(what: str, problems: Iterable[Problem]) -> None:
    """Raise `PermanentBackendError` if a query for the provider named `what` has any problems."""
    if details := "; ".join(str(problem) for problem in problems):
        raise PermanentBackendError(f"invalid {what} query: {details}", remedy="fix the query in the AnalysisTemplate")

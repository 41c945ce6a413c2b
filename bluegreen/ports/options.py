"""The reader for an adapter's settings in a manifest: a router's options or a metric provider's query.

The reader does not stop at the first mistake. It records each problem with its path, so that all of them can be
reported together.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from copy import copy
from typing import Any, ClassVar, Final, Self

from attrs import frozen

from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.errors import Problem, SpecError, did_you_mean

MISSING: Final = "required field is missing"
"""The message for a required field that is absent or null."""


@frozen
class Expected:
    """A rule for the value of a field. `description` completes the message "expected ..." for an invalid value."""

    description: str
    accepts: Callable[[JSON], bool]
    remedy: str = ""


def matching(pattern: str, description: str, remedy: str = "") -> Expected:
    """Return a validation rule that accepts a string if the regular expression `pattern` matches all of it."""
    return Expected(description, lambda value: isinstance(value, str) and bool(re.fullmatch(pattern, value)), remedy)


def between(least: int, most: int, description: str, remedy: str = "", *, integer: bool = False) -> Expected:
    """Return a rule that accepts a number from `least` to `most`, inclusive. Booleans are not accepted."""

    def accepts(value: JSON) -> bool:
        is_number = isinstance(value, int if integer else int | float) and not isinstance(value, bool)
        return is_number and least <= value <= most

    return Expected(description, accepts, remedy)


TEXT: Final = matching(r"(?s).+", "a non-empty string")
OBJECT_NAME: Final = matching(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?", "an object name in the rollout's namespace")
SETTLE_SECONDS: Final = between(0, 3600, "a number of seconds from 0 to 3600")
"""The rule for `settleSeconds`: how long a gateway may keep its old routing after it has accepted a change."""


class OptionReader:
    """Reads one mapping of manifest options field by field, and collects validation errors in `problems`.

    A null value counts as an absent field. If a value is invalid, the method that reads it records the problem and
    returns a dummy value, so that the remaining fields can still be checked. Call `finish`, which raises if there were
    problems, before you use the values. With `ignore_nulls`, unknown fields that are null are allowed.
    """

    _UNKNOWN_KEY_MAX: ClassVar[int | None] = None

    def __init__(self, values: JSON, *, ignore_nulls: bool = False) -> None:
        self._values: Mapping[str, JSON] = values if isinstance(values, Mapping) else {}
        self._ignore_nulls = ignore_nulls
        self._path: tuple[str | int, ...] = ()
        self._known: dict[str, None] = {}
        self._readers: list[OptionReader] = [self]
        """This reader and all nested ones. They share this list, and `problems`."""
        self.problems: list[Problem] = []

    def __contains__(self, key: str) -> bool:
        return self._values.get(key) is not None

    def wrong(self, message: str, remedy: str = "", *path: str | int) -> None:
        """Record a validation problem, with a hint on how to fix it (`remedy`).

        Any further arguments are the keys and list indexes that lead from this mapping to the invalid field.
        """
        self.problems.append(Problem((*self._path, *path), message, remedy))

    def json(self, key: str, *, wanted: bool = False) -> JSON:
        """Return a field's value without validation, or None if it is absent.

        If `wanted` is true, an absent field is also recorded as a problem.
        """
        self._known[key] = None
        value = self._values.get(key)
        if value is None and wanted:
            self.wrong(MISSING, f"add {key}: ...", key)
        return value

    def required(self, key: str, expected: Expected) -> Any:
        """Return the value of a required field, or an empty string if it is missing or invalid."""
        if self.json(key) is None:
            self.wrong(f"{MISSING}: expected {expected.description}", expected.remedy, key)
        return self.optional(key, expected, "")

    def optional(self, key: str, expected: Expected, default: Any) -> Any:
        """Return the value of an optional field, or `default` if it is absent or invalid."""
        value = self.json(key)
        return value if value is not None and self._check(value, expected, key) else default

    def list_of(self, key: str, expected: Expected) -> tuple[Any, ...]:
        """Return the valid items of an optional list. `expected` is the rule for each item."""
        return tuple(item for index, item in self._items(key) if self._check(item, expected, key, index))

    def unique_names(self, key: str, pattern: str, sizes: range, description: str, remedy: str) -> tuple[str, ...]:
        """Return the required field `key`, which must be a list of distinct strings that match the regex `pattern`.

        `sizes` is the range of allowed list lengths. In error messages, `description` says what was expected, and
        `remedy` says how to fix it.
        """
        is_list = Expected(description, lambda value: isinstance(value, list) and len(value) in sizes, remedy)
        is_name = matching(pattern, f"a valid entry in the `{key}` list", remedy)
        names = self.required(key, is_list)
        for index, name in enumerate(names):
            if self._check(name, is_name, key, index) and name in names[:index]:
                self.wrong(f"{name} is listed twice", "remove the duplicate", key, index)
        return tuple(name for name in names if isinstance(name, str))

    def secret_ref(self, key: str, *, wanted: bool = False) -> SecretKeyRef | None:
        """Return the Secret reference in the field `key`, or None if the field is absent or invalid.

        The format is `{valueFrom: {secretKeyRef: {name: ..., key: ...}}}`. If `wanted` is true, the field is required.
        """
        remedy = f"use {key}: {{valueFrom: {{secretKeyRef: {{name: NAME, key: KEY}}}}}}"
        expected = Expected("a reference to a Secret, not the secret value", lambda ref: bool(_parse_ref(ref)), remedy)
        return _parse_ref(self.required(key, expected) if wanted else self.optional(key, expected, None))

    def section(self, key: str, *, wanted: bool = False) -> Self | None:
        """Return a reader for the nested mapping in the field `key`, or None if it is absent or is not a mapping.

        If `wanted` is true, an absent field is recorded as a problem.
        """
        value = self.json(key, wanted=wanted)
        return None if value is None else self._section(value, key)

    def sections(self, key: str) -> list[Self]:
        """Read the optional field `key` as a list of mappings, and return a reader for each mapping."""
        readers = (self._section(item, key, index) for index, item in self._items(key))
        return [reader for reader in readers if reader is not None]

    def nested(self, values: Mapping[str, JSON], *path: str | int) -> Self:
        """Return a reader for the nested mapping `values`, located at `path`. It shares this reader's problem list."""
        reader = copy(self)
        reader._values = values
        reader._path = (*self._path, *path)
        reader._known = {}
        self._readers.append(reader)
        return reader

    def refuse_unknown(self) -> None:
        """Record an "unknown field" problem for each field of this mapping that the caller has not asked for."""
        for key, value in self._values.items():
            if key not in self._known and not (value is None and self._ignore_nulls):
                remedy = did_you_mean(str(key), self._known, f"valid fields: {', '.join(sorted(self._known))}")
                self.wrong("unknown field", remedy, str(key)[: self._UNKNOWN_KEY_MAX])

    def finish(self) -> None:
        """Reject unknown fields at every level, then raise `SpecError` if there are any problems."""
        for reader in self._readers:
            reader.refuse_unknown()
        if self.problems:
            raise SpecError(self.problems)

    def _check(self, value: JSON, expected: Expected, *path: str | int) -> bool:
        valid = expected.accepts(value)
        if not valid:
            needs_quotes = isinstance(value, bool) and expected.accepts(str(value))  # YAML reads `on` as a boolean
            self.wrong(
                f"expected {expected.description}", "quote the value" if needs_quotes else expected.remedy, *path
            )
        return valid

    def _items(self, key: str) -> enumerate[JSON]:
        return enumerate(self.optional(key, Expected("a list", lambda value: isinstance(value, list | tuple)), ()))

    def _section(self, value: JSON, *path: str | int) -> Self | None:
        if not isinstance(value, Mapping):
            self.wrong("expected a mapping", "", *path)
            return None
        return self.nested(value, *path)


def _parse_ref(value: JSON) -> SecretKeyRef | None:
    try:
        name = value["valueFrom"]["secretKeyRef"]["name"]
        key = value["valueFrom"]["secretKeyRef"]["key"]
    except KeyError, TypeError:
        return None
    exact = value == {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}
    return SecretKeyRef(name, key) if exact and TEXT.accepts(name) and TEXT.accepts(key) else None

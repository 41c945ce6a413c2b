"""Fields of a manifest, each with its place. What is wrong with one is reported, and the others are read all the same.

A reader is a function that takes a `Field` and returns its value, checked. `readers` has those for single values; the
modules named by an object (`rollout`, `service` ...) have a table each, from the names of fields to their readers.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NoReturn, TypeVar

from attrs import evolve, frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import did_you_mean, nearest
from bluegreen.manifests.syntax.copied_text import copied
from bluegreen.manifests.syntax.problems import Path, ProblemList
from bluegreen.manifests.syntax.scalars import repr_json
from bluegreen.manifests.syntax.values import Document

T = TypeVar("T")
TOGETHER = "name all files that belong together: -f FILE -f FILE"
"""The remedy for an object that is in none of the manifests."""


class Unreadable(Exception):
    """The value is not as it should be, which has been reported."""


@frozen(eq=False)
class Field:
    """The value at a path of a document; None where there is nothing."""

    document: Document
    path: Path
    value: JSON
    problems: ProblemList

    def child(self, key: str | int) -> Field:
        """The field (or item) of this name below this one."""
        below: JSON = None
        if self.is_mapping:
            below = self.value.get(key)
        elif self.is_list and isinstance(key, int) and key < len(self.value):
            below = self.value[key]
        return evolve(self, path=(*self.path, key), value=below)

    def descend(self, path: Iterable[str | int]) -> Field:
        """The field at a path below this one."""
        below = self
        for key in path:
            below = below.child(key)
        return below

    def children(self) -> Iterator[Field]:
        """What a list or a mapping holds; nothing if this is neither."""
        if self.is_mapping:
            yield from (self.child(key) for key in self.value)
        elif self.is_list:
            yield from (self.child(index) for index in range(len(self.value)))

    @property
    def is_mapping(self) -> bool:
        """Whether the value is a mapping."""
        return isinstance(self.value, dict)

    @property
    def is_list(self) -> bool:
        """Whether the value is a list."""
        return isinstance(self.value, list)

    @property
    def valid(self) -> bool:
        """Whether no error has been reported here or below."""
        return not any(path[: len(self.path)] == self.path for path in self.document.reported)

    def error(self, message: str, remedy: str = "", *, key: bool = False, index: int | None = None) -> None:
        """Reports an error of the value, of its character `index`, or (`key`) of the field itself.

        Only the first error of a field is kept.
        """
        if self.path in self.document.reported:
            return
        self.document.reported.add(self.path)
        inside = index is not None and not self.problems.full
        mark = self.document.within(self.path, index or 0) if inside else self.document.mark(self.path, key=key)
        self.problems.add(self.document.source, self.path, mark, message, remedy)

    def warn(self, message: str, remedy: str = "", *, key: bool = False, rule: str = "") -> None:
        """Reports a warning: this is legal, and perhaps not what was meant. `rule` is its name in `bluegreen.lint`, by
        which it may have been allowed."""
        if not rule or not self.problems.allowances.allow(rule, self.document.value):
            mark = self.document.mark(self.path, key=key)
            self.problems.warn(self.document.source, self.path, mark, message, remedy, rule)

    def fail(self, message: str, remedy: str = "", *, key: bool = False) -> NoReturn:
        """Reports an error, and raises `Unreadable`."""
        self.error(message, remedy, key=key)
        raise Unreadable

    def type_error(self, expected: str, remedy: str = "") -> NoReturn:
        """Reports that the value is missing or of another type, and raises `Unreadable`."""
        if self.value is None:
            self.fail(f"missing: {expected} is needed here", remedy, key=True)
        if isinstance(self.value, str) and (found := copied(self.value)):
            message, remedy, index = found
            self.error(message, remedy, index=index)
            raise Unreadable
        self.fail(f"expected {expected}, found {_type_of(self.value)}", remedy)

    def require(self, key: str, message: str, remedy: str = "") -> None:
        """Reports an error if the field `key` is missing."""
        if (below := self.child(key)).value is None:
            below.error(f"missing: {message}", remedy)

    def limit(self, most: int, what: str, remedy: str) -> None:
        """Reports a list of more than so many items, and raises `Unreadable`."""
        if self.is_list and len(self.value) > most:
            self.fail(f"more than {most} {what}", remedy)


Reader = Callable[[Field], Any]


def fields(
    at: Field,
    readers: Mapping[str, Reader],
    required: Mapping[str, tuple[str, str]] | None = None,
    elsewhere: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    """The fields of a mapping that are there and readable, each through its reader. A null is as good as absent.

    `required`: what to say, and the remedy, where one of these is missing. `elsewhere`: the place of fields that do not
    belong here. Raises `Unreadable` when this is no mapping, or has not all that is required.
    """
    found: dict[str, Any] = {}
    for key in mapping(at):
        here = at.child(key)
        if key in readers:
            if here.value is not None:
                with suppress(Unreadable):
                    found[key] = readers[key](here)
        elif not at.problems.full:
            report_unknown(here, readers, elsewhere or {}, siblings=at.value)
    for key, (what, remedy) in (required or {}).items():
        at.require(key, what, remedy)
    if any(key not in found for key in required or ()):
        raise Unreadable
    return found


def items(at: Field, reader: Callable[[Field], T]) -> tuple[T, ...]:
    """The readable items of a list. Raises `Unreadable` when this is no list."""
    if not at.is_list:
        at.type_error("a list", "write it as a list: [one, another]" if isinstance(at.value, str) else "")
    found: list[T] = []
    for here in at.children():
        with suppress(Unreadable):
            found.append(reader(here))
    return tuple(found)


def mapping(at: Field) -> dict[str, JSON]:
    """A mapping."""
    if not at.is_mapping:
        at.type_error("a mapping")
    value: dict[str, JSON] = at.value
    return value


def report_unknown(
    at: Field, known: Mapping[str, object], elsewhere: Mapping[str, str], siblings: Container[str]
) -> None:
    """Reports a field that has no place here. `siblings`: the fields beside it."""
    key = str(at.path[-1])
    if key.startswith("//"):
        return at.error("a comment cannot begin with //", "begin it with #", key=True)
    near = nearest(key, known)
    if key in elsewhere:
        remedy = f"it belongs in {elsewhere[key]}"
    elif near:
        remedy = f"did you mean {near}?"
    else:
        far = nearest(key, elsewhere)
        remedy = f"did you mean {far}? It belongs in {elsewhere[far]}" if far else "remove it"
    at.error("unknown field", remedy, key=True)
    if near and near not in siblings:
        at.document.reported.add((*at.path[:-1], near))  # that it is missing goes without saying


def meant_object(name: str, others: Iterable[str], otherwise: str = "") -> str:
    """A remedy for an object that is missing. Names that differ in a number are those of different objects."""
    digits = re.sub("[^0-9]", "", name)
    return did_you_mean(name, {one: one for one in others if re.sub("[^0-9]", "", one) == digits}, otherwise)


def snake_case(name: str) -> str:
    """The name of a manifest's field as an attribute: `minReadySeconds` is `min_ready_seconds`."""
    return re.sub("[A-Z]", lambda letter: f"_{letter[0].lower()}", name)


def _type_of(value: JSON) -> str:
    if isinstance(value, dict | list):
        return "a mapping" if isinstance(value, dict) else "a list"
    if value == "":
        return "an empty text"
    if isinstance(value, str):
        return f'the text "{value}"' if len(value) <= 60 else f'the text "{value[:60]}…"'
    return repr_json(value) if isinstance(value, bool) else f"the number {value}"

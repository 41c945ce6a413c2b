"""Kubernetes' published types, as far as a Job and its pod template reach, and the check of a manifest against them.

What an API server checks beyond types is in `pod_rules`.

`pod_types.json` has them, with the version that they are of. `make types` writes it, from what an API server says of
itself. A type is written as

    string, int32, Quantity ...     a single value
    =Always|Never                   one of these words
    []TYPE, {}TYPE                  a list; a mapping with names that people choose
    Container                       an object, whose fields stand under this name
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from functools import cache
from itertools import islice
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from bluegreen.errors import did_you_mean, nearest
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, items, mapping
from bluegreen.manifests.schema.pod_rules import ONE_OF, REQUIRED, RULES
from bluegreen.manifests.schema.readers import amount, any_text, boolean, integer, port_or_name, seconds
from bluegreen.manifests.syntax.problems import dotted

FILE: Final = Path(__file__).with_suffix(".json")
_UNKNOWN_MAX: Final = 20
"""So many unknown fields of one object are looked into."""
_SINGLE: Final[Mapping[str, Reader]] = {
    "IntOrString": port_or_name,
    "Quantity": amount,
    "boolean": boolean,
    "int32": integer,
    "int64": lambda at: at.value if type(at.value) is int else integer(at),
    "object": mapping,
    "string": any_text,
}


@frozen
class PodTypes:
    """The types of one version of Kubernetes: each object's fields with their types, and those that it must have."""

    version: str
    fields: Mapping[str, Mapping[str, str]]
    required: Mapping[str, list[str]]


@frozen
class _Object:
    """An object that a field stands in, and its type."""

    at: Field
    fields: Mapping[str, str]


@cache
def pod_types() -> PodTypes:
    """The types, read when they are first needed."""
    return PodTypes(**json.loads(FILE.read_text()))


def check_type(at: Field, kind: str, within: tuple[_Object, ...] = ()) -> None:
    """Reports what is not of this type: another type, a missing field, a misspelt one.

    A field that is like none of Kubernetes' is a warning, since Kubernetes grows. A null is as good as absent.
    `within`: the objects around this value, the nearest first. Raises `Unreadable` when the value itself has another
    type.
    """
    if at.value is None or at.problems.full:
        return
    if kind.startswith("="):
        _check_word(at, kind[1:].split("|"))
    elif kind.startswith("[]"):
        items(at, lambda one: check_type(one if one.value is not None else _nothing(one, kind[2:]), kind[2:], within))
    elif kind.startswith("{}"):
        for key in mapping(at):
            with suppress(Unreadable):
                check_type(at.child(key), kind[2:], within)
    elif kind in _SINGLE:
        is_duration = kind != "string" and isinstance(at.value, str) and str(at.path[-1]).endswith("Seconds")
        (seconds if is_duration else _SINGLE[kind])(at)
    else:
        _check_object(at, kind, within)


def _nothing(at: Field, kind: str) -> Field:
    """A null in a list, where it stands for an object without fields."""
    return evolve(at, value={}) if kind in pod_types().fields else at


def _check_word(at: Field, words: list[str]) -> None:
    """An empty word is as good as none: a server writes its default there."""
    if at.value != "" and at.value not in words:
        at.type_error(" or ".join(words), did_you_mean(str(at.value), dict.fromkeys(words)))


def _check_object(at: Field, kind: str, within: tuple[_Object, ...]) -> None:
    known = pod_types().fields[kind]
    if isinstance(at.value, str) and "name" in known:
        at.fail("expected a mapping, found a text", "write {name: ...}")
    within = (_Object(at, known), *within)
    for key in mapping(at):
        if key in known:
            with suppress(Unreadable):
                check_type(at.child(key), known[key], within)
    for key in islice((key for key in at.value if key not in known), _UNKNOWN_MAX):
        _report_unknown(at.child(key), key, within)
    for key in (*pod_types().required.get(kind, ()), *filter(None, [REQUIRED.get(kind)])):
        if at.value.get(key) in (None, "", []):
            what = "at least one is needed here" if known[key].startswith("[]") else "Kubernetes requires it"
            at.child(key).error(f"missing: {what}")
    _check_choice(at, kind, known)
    if kind in RULES:
        RULES[kind](at)


def _check_choice(at: Field, kind: str, known: Mapping[str, str]) -> None:
    """Reports an object that is not one of several things, as a probe is. What only a later version knows counts."""
    choices = [key for key, its in known.items() if its in pod_types().fields]
    given = [key for key, value in at.value.items() if key in choices or (key not in known and isinstance(value, dict))]
    given = [key for key in given if at.value[key] is not None]
    if len(given) > 1 and kind in (*ONE_OF, "Volume"):
        at.child(given[1]).error(f"beside {given[0]}, and only one of them is possible", "keep one", key=True)
    elif not given and kind in ONE_OF:
        at.error(f"one of {', '.join(choices)} is needed here", key=True)


def _report_unknown(at: Field, key: str, within: tuple[_Object, ...]) -> None:
    near = nearest(key, within[0].fields)
    if near and _is_misspelt(key, near):
        at.error("unknown field", f"did you mean {near}?", key=True)
        at.document.reported.add((*at.path[:-1], near))  # that it is missing goes without saying
        return
    remedy = f"did you mean {near}?" if near else _where_else(key, within)
    message = f"Kubernetes {pod_types().version} has no such field here; passed on as it is"
    at.warn(message, remedy, key=True, rule="unknown-field")


def _is_misspelt(key: str, known: str) -> bool:
    """Whether one was meant that is known, rather than one that a later version has: those have names like
    `restartPolicyRules` beside `restartPolicy`, too."""
    key = key.lower()
    known = known.lower()
    same = sum(block.size for block in SequenceMatcher(None, key, known, autojunk=False).get_matching_blocks())
    return known.startswith(key) or max(len(key), len(known)) - same <= 2


def _where_else(key: str, within: tuple[_Object, ...]) -> str:
    """A remedy for a field that has a place in an object around this one, or in one beside it."""
    for one in within:
        if key in one.fields:
            return f"it belongs in {dotted(one.at.path)}"
    for one in within:
        for beside, kind in one.fields.items():
            if key in pod_types().fields.get(kind, ()):
                return f"it belongs in {dotted((*one.at.path, beside))}"
    return ""

"""Validate Jobs and pod templates against the Kubernetes API schema.

The API server's checks that go beyond types are in `pod_rules`.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from itertools import islice
from typing import Final

from attrs import evolve, frozen

from bluegreen.errors import did_you_mean, nearest
from bluegreen.io.kubernetes_types import POD_TYPES
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, items, mapping
from bluegreen.manifests.schema.pod_rules import ONE_OF, REQUIRED, RULES
from bluegreen.manifests.schema.readers import amount, any_text, boolean, integer, port_or_name, seconds
from bluegreen.manifests.syntax.problems import dotted

_UNKNOWN_MAX: Final = 20
"""Maximum number of unknown fields to report for one object."""
_SCALAR_READERS: Final[Mapping[str, Reader]] = {
    "IntOrString": port_or_name,
    "Quantity": amount,
    "boolean": boolean,
    "int32": integer,
    "int64": lambda at: at.value if type(at.value) is int else integer(at),
    "object": mapping,
    "string": any_text,
}


@frozen
class _Object:
    """A parent object of the field being checked, with its schema. Used to suggest where a misplaced field belongs."""

    at: Field
    fields: Mapping[str, str]


def check_type(at: Field, kind: str, ancestors: tuple[_Object, ...] = ()) -> None:
    """Validate a value against the Kubernetes type `kind`. Report wrong types, and missing or misspelled fields.

    An unknown field that is not a likely misspelling is only a warning, because newer Kubernetes versions add fields.
    A null counts as absent. `ancestors` are the enclosing objects, innermost first. Raises `Unreadable` if the value
    itself has the wrong type.
    """
    if at.value is None or at.problems.full:
        return
    if kind.startswith("="):
        _check_enum(at, kind[1:].split("|"))
    elif kind.startswith("[]"):
        items(
            at,
            lambda item: check_type(
                item if item.value is not None else _null_as_empty(item, kind[2:]), kind[2:], ancestors
            ),
        )
    elif kind.startswith("{}"):
        for key in mapping(at):
            with suppress(Unreadable):
                check_type(at.child(key), kind[2:], ancestors)
    elif kind in _SCALAR_READERS:
        is_duration = kind != "string" and isinstance(at.value, str) and str(at.path[-1]).endswith("Seconds")
        (seconds if is_duration else _SCALAR_READERS[kind])(at)
    else:
        _check_object(at, kind, ancestors)


def _null_as_empty(at: Field, kind: str) -> Field:
    """Replace a list item (`at`) that is null with `{}`, so that it is validated like an empty object.

    This applies only if the item's type, `kind`, is an object type such as `Container`. Otherwise return `at` as it is.
    """
    return evolve(at, value={}) if kind in POD_TYPES.fields else at


def _check_enum(at: Field, allowed: list[str]) -> None:
    """Check that a value is one of `allowed`. An empty string is accepted, because the API server applies a default."""
    if at.value != "" and at.value not in allowed:
        at.type_error(" or ".join(allowed), did_you_mean(str(at.value), dict.fromkeys(allowed)))


def _check_object(at: Field, kind: str, ancestors: tuple[_Object, ...]) -> None:
    known = POD_TYPES.fields[kind]
    if isinstance(at.value, str) and "name" in known:
        at.reject("expected a mapping", "a string", "write the value as {name: ...}")
    ancestors = (_Object(at, known), *ancestors)
    for key in mapping(at):
        if key in known:
            with suppress(Unreadable):
                check_type(at.child(key), known[key], ancestors)
    for key in islice((key for key in at.value if key not in known), _UNKNOWN_MAX):
        _report_unknown(at.child(key), key, ancestors)
    for key in (*POD_TYPES.required.get(kind, ()), *filter(None, [REQUIRED.get(kind)])):
        if at.value.get(key) in (None, "", []):
            reason = "at least one item is required" if known[key].startswith("[]") else "this field is required"
            at.child(key).missing(reason)
    _check_one_of(at, kind, known)
    if kind in RULES:
        RULES[kind](at)


def _check_one_of(at: Field, kind: str, known: Mapping[str, str]) -> None:
    """Check an object whose fields are mutually exclusive, such as a probe's `httpGet`, `exec` and `tcpSocket`.

    An unknown field whose value is a mapping counts as one of the choices, because newer Kubernetes versions may add
    some.
    """
    choices = [key for key, field_type in known.items() if field_type in POD_TYPES.fields]
    given = [key for key, value in at.value.items() if key in choices or (key not in known and isinstance(value, dict))]
    given = [key for key in given if at.value[key] is not None]
    if len(given) > 1 and kind in (*ONE_OF, "Volume"):
        remedy = f"remove either {given[0]} or {given[1]}"
        at.child(given[1]).error(f"may not be specified together with {given[0]}", remedy, key=True)
    elif not given and kind in ONE_OF:
        at.error(f"must specify one of {', '.join(choices)}", key=True)


def _report_unknown(at: Field, key: str, ancestors: tuple[_Object, ...]) -> None:
    suggestion = nearest(key, ancestors[0].fields)
    if suggestion and _is_misspelt(key, suggestion):
        at.error("unknown field", f"did you mean {suggestion}?", key=True)
        at.document.reported.add((*at.path[:-1], suggestion))  # do not also report the intended field as missing
        return
    remedy = f"did you mean {suggestion}?" if suggestion else _location_remedy(key, ancestors)
    message = f"Kubernetes {POD_TYPES.version} does not know this field; it is passed on unchanged"
    at.warn(message, remedy, key=True, rule="unknown-field")


def _is_misspelt(key: str, known: str) -> bool:
    """Return True if `key` is probably a misspelling of `known`, and not a field of a newer Kubernetes version.

    A similar name is not enough: `restartPolicyRules`, for example, is a real field and not a typo of `restartPolicy`.
    """
    key = key.lower()
    known = known.lower()
    same = sum(block.size for block in SequenceMatcher(None, key, known, autojunk=False).get_matching_blocks())
    return known.startswith(key) or max(len(key), len(known)) - same <= 2


def _location_remedy(key: str, ancestors: tuple[_Object, ...]) -> str:
    """Suggest where a misplaced field belongs: in an enclosing object, or in a direct child of one."""
    for ancestor in ancestors:
        if key in ancestor.fields:
            return f"this field belongs in {dotted(ancestor.at.path)}"
    for ancestor in ancestors:
        for sibling, kind in ancestor.fields.items():
            if key in POD_TYPES.fields.get(kind, ()):
                return f"this field belongs in {dotted((*ancestor.at.path, sibling))}"
    return ""

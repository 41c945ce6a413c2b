"""Basic type aliases, and the conversion and display of JSON values in a rollout."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from datetime import date
from enum import EnumType
from typing import Any, NewType

from attrs import Attribute

RevisionId = NewType("RevisionId", str)
"""The ID that the workloads adapter assigns to a revision. On Kubernetes, it is the pod template hash."""

JSON = Any
"""A JSON value. Values inside a frozen object are never changed in place."""


def without_models(value: JSON) -> JSON:
    """Return the value with each model object of a Kubernetes client, such as `V1Container`, converted to JSON.

    A value that contains no model object is returned itself.
    """
    if isinstance(value, str):
        return value
    if isinstance(value, dict):
        entries = {key: without_models(item) for key, item in value.items()}
        return value if all(entries[key] is item for key, item in value.items()) else entries
    if isinstance(value, list | tuple):
        items = [without_models(item) for item in value]
        return value if all(new is old for new, old in zip(items, value, strict=True)) else items
    keys = getattr(value, "attribute_map", None)  # generated clients map attribute names to JSON keys here
    if not isinstance(keys, dict):
        return value
    fields = {key: getattr(value, attribute) for attribute, key in keys.items()}
    return {
        key: item.isoformat() if isinstance(item, date) else without_models(item)
        for key, item in fields.items()
        if item is not None
    }


def convert_enums(cls: type, fields: list[Attribute[Any]]) -> list[Attribute[Any]]:
    """Make each enum field of an attrs class convert a string to the member with that value (a `field_transformer`).

    A string equals its member, so it passes validation, but code that compares members with `is` would ignore it.
    """
    names = vars(sys.modules[cls.__module__])

    def converting(field: Attribute[Any]) -> Attribute[Any]:
        enum = names.get(str(field.type).removesuffix(" | None"))
        if not isinstance(enum, EnumType):
            return field
        return field.evolve(converter=lambda value: enum(value) if value in tuple(enum) else value)

    return [converting(field) for field in fields]


def at_least(minimum: int, *place: str) -> dict[str, Any]:
    """Return the `metadata` that sets the minimum of an attribute of `Rollout`, `BlueGreen` or `RolloutPolicy`.

    `place` is the path of its manifest field, if that is not the attribute's name in camel case.
    """
    return {"minimum": minimum, "place": place}


def keys_only(value: object) -> str:
    """Return the `repr` of a mapping without its values, which may be secrets. Any other value is hidden entirely."""
    return "{" + ", ".join(f"{key!r}: ..." for key in value) + "}" if isinstance(value, Mapping) else "..."

"""Build the parts of a JSON Schema (draft-07). Each function takes the description of the field first."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypeAlias

Schema: TypeAlias = dict[str, Any]


def untyped(description: str) -> Schema:
    """Return the schema of a field that accepts any value. An empty description is left out."""
    return {"description": description} if description else {}


def typed(description: str, *types: str) -> Schema:
    """Return the schema of a field that has one of these JSON types."""
    return {**untyped(description), "type": list(types)}


def string(description: str = "") -> Schema:
    """Return the schema of a string."""
    return typed(description, "string")


def integer(description: str = "") -> Schema:
    """Return the schema of an integer."""
    return typed(description, "integer")


def number(description: str = "") -> Schema:
    """Return the schema of a number that may have a fraction."""
    return typed(description, "number")


def boolean(description: str = "") -> Schema:
    """Return the schema of a boolean."""
    return typed(description, "boolean")


def one_of(description: str, values: Iterable[str]) -> Schema:
    """Return the schema of a string that has one of these values."""
    return {**string(description), "enum": [str(value) for value in values]}


def list_of(description: str, item: Schema) -> Schema:
    """Return the schema of a list."""
    return {**typed(description, "array"), "items": item}


def map_of(description: str, value: Schema) -> Schema:
    """Return the schema of a mapping whose keys the user chooses."""
    return {**typed(description, "object"), "additionalProperties": value}


def object_of(
    description: str, fields: Mapping[str, Schema], *, required: Iterable[str] = (), others: Schema | bool = False
) -> Schema:
    """Return the schema of a mapping with known fields. `others` is the schema of any other field, or False for none.

    An optional field may be null, because the manifest reader treats a null as absent.
    """
    names = list(required)
    properties = {key: field if key in names else nullable(field) for key, field in fields.items()}
    schema = {**typed(description, "object"), "properties": properties, "additionalProperties": others}
    return {**schema, "required": names} if names else schema


def options_of(description: str, options: Mapping[str, str]) -> Schema:
    """Return the schema of an adapter's options from their descriptions. Only the adapter validates their values."""
    return object_of(description, {key: untyped(text) for key, text in options.items()})


def reference(description: str, name: str) -> Schema:
    """Return the schema of a field whose type is the entry `name` of the schema's `definitions`."""
    target = {"$ref": f"#/definitions/{name}"}
    # Draft-07 ignores the siblings of `$ref`, so a description needs another level.
    return {"description": description, "allOf": [target]} if description else target


def nullable(schema: Schema) -> Schema:
    """Return a copy of the schema that also accepts null."""
    nulls = {"type": "null", "enum": None}
    return {**schema, **{key: [*schema[key], null] for key, null in nulls.items() if key in schema}}

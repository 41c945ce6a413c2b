"""The tables that declare the fields of a manifest. The reader, the JSON Schema and the CRDs all follow them.

A field is one `FieldRow` of a `Table`, with its name, its type and its description:

    FieldRow("minApprovals", integer, "The number of different users who must approve.")

Its default and its limits belong to its attribute in `core.spec`, because they also apply to a rollout that is built in
Python. The table adds that default to the description.

A `FieldType` is a reader together with the JSON Schema (draft-07) of the values that it accepts. `readers` has the
types of single values. The type of a mapping is made of rows, in one of three ways:

    Table(...)           its value is a dictionary
    instance_of(...)     its value is an instance of a class, with one attribute for each row
    @reads_table(...)    its value is what a function returns, which can check rules that span several fields
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from attrs import field, fields_dict, frozen

from bluegreen.manifests.schema.fields import Field, fields, indexed_items, items, mapping, snake_case

type Schema = dict[str, Any]

STRING: Final[Schema] = {"type": ["string"]}
INTEGER: Final[Schema] = {"type": ["integer"]}
INTEGER_OR_STRING: Final[Schema] = {"type": ["integer", "string"]}
NUMBER: Final[Schema] = {"type": ["number"]}
BOOLEAN: Final[Schema] = {"type": ["boolean"]}
OBJECT: Final[Schema] = {"type": ["object"]}


class FieldType[T]:
    """The type of a field. Calling it reads a value, and `schema` describes the values that it accepts."""

    def __init__(self, read: Callable[[Field], T], schema: Schema) -> None:
        self._read = read
        self.schema = schema

    def __call__(self, at: Field) -> T:
        """Return the validated value. Raises `Unreadable` after reporting why there is none."""
        return self._read(at)


def reads[T](schema: Schema) -> Callable[[Callable[[Field], T]], FieldType[T]]:
    """Return a decorator that makes a reader function the type of the values that `schema` describes."""
    return lambda read: FieldType(read, schema)


@frozen
class FieldRow:
    """The declaration of one field.

    - `description`: the text for editors and `kubectl explain`. If it is empty, the type's description is used.
    - `required`: the message and the remedy for an absent field, without which its mapping cannot be read. It is True
      if the caller of the table reports the absence, so that it can go on to check the other fields.
    - `attribute`: the attribute that holds the value, if that is not the name in snake case.
    - `default`: the words after "Default:" in the description, if they are not just the attribute's default, for which
      `{}` stands. An empty string mentions no default.
    """

    name: str
    type: FieldType[Any]
    description: str = ""
    required: tuple[str, str] | bool = field(default=False, kw_only=True)
    attribute: str = field(default="", kw_only=True)
    default: str = field(default="{}", kw_only=True)


class Table(FieldType[dict[str, Any]]):
    """The type of a mapping with known fields. Its value has the fields that could be read, by their manifest names.

    `model` is the attrs class whose attributes have the defaults. `others` is the schema of any other field.
    """

    def __init__(
        self, *rows: FieldRow, model: type | None = None, description: str = "", others: Schema | bool = False
    ) -> None:
        self.rows = rows
        self.readers = {row.name: row.type for row in rows}
        self.required = {row.name: row.required for row in rows if isinstance(row.required, tuple)}
        self._attributes = {row.name: row.attribute or snake_case(row.name) for row in rows}
        defaults = {name: attribute.default for name, attribute in fields_dict(model).items()} if model else {}
        properties = {row.name: _schema_of(row, defaults.get(self._attributes[row.name])) for row in rows}
        schema = object_schema(properties, [row.name for row in rows if row.required], others)
        super().__init__(self.read, described(schema, description))

    def read(self, at: Field, elsewhere: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Read the mapping, as `fields` does. `elsewhere` maps commonly misplaced fields to where they belong."""
        return fields(at, self.readers, self.required, elsewhere)

    def attributes(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the values of fields by the names of their attributes, as the arguments of a constructor."""
        return {self._attributes[name]: value for name, value in values.items()}


def instance_of[T](model: type[T], *rows: FieldRow, description: str = "") -> FieldType[T]:
    """Return the type of a mapping in which each field is an attribute of `model`. Its value is an instance."""
    table = Table(*rows, model=model, description=description)
    return FieldType(lambda at: model(**table.attributes(table(at))), table.schema)


def reads_table[T](
    *rows: FieldRow, model: type | None = None, description: str = "", others: Schema | bool = False
) -> Callable[[Callable[[Field, Table], T]], FieldType[T]]:
    """Return a decorator that makes a function the type of a mapping. The function also gets a `Table` of the rows."""
    table = Table(*rows, model=model, description=description, others=others)
    return lambda read: FieldType(lambda at: read(at, table), table.schema)


def list_of[T](
    item: FieldType[T], *, indexed: bool = False, limit: tuple[int, str, str] | None = None
) -> FieldType[tuple[T, ...]]:
    """Return the type of a list. `indexed` reads it with `indexed_items`, and `limit` is passed to `Field.limit`."""

    def read(at: Field) -> tuple[T, ...]:
        if limit:
            at.limit(*limit)
        return indexed_items(at, item) if indexed else items(at, item)

    return FieldType(read, {"type": ["array"], "items": item.schema})


def map_of[T](value: FieldType[T]) -> FieldType[dict[str, T]]:
    """Return the type of a mapping whose keys the user chooses. A null counts as absent."""
    schema = {**OBJECT, "additionalProperties": nullable(value.schema)}
    return FieldType(lambda at: fields(at, dict.fromkeys(mapping(at), value)), schema)


def options_schema(description: str, options: Mapping[str, str]) -> Schema:
    """Return the schema of an adapter's options, from their descriptions. Only the adapter validates their values."""
    return described(object_schema({name: {"description": text} for name, text in options.items()}), description)


def object_schema(
    properties: Mapping[str, Schema], required: Sequence[str] = (), others: Schema | bool = False
) -> Schema:
    """Return the schema of a mapping with known fields. An optional field may be null, which counts as absent."""
    known = {name: schema if name in required else nullable(schema) for name, schema in properties.items()}
    schema = {**OBJECT, "properties": known, "additionalProperties": others}
    return {**schema, "required": list(required)} if required else schema


def enum_schema(values: Iterable[str]) -> Schema:
    """Return the schema of a string that has one of these values."""
    return {**STRING, "enum": [str(value) for value in values]}


def reference(name: str) -> Schema:
    """Return the schema of a field whose type is the entry `name` of the JSON Schema's `definitions`."""
    # Draft-07 ignores the siblings of `$ref`, so the field's description needs another level.
    return {"allOf": [{"$ref": f"#/definitions/{name}"}]}


def nullable(schema: Schema) -> Schema:
    """Return a copy of the schema that also accepts null."""
    nulls = {"type": "null", "enum": None}
    return {**schema, **{key: [*schema[key], null] for key, null in nulls.items() if key in schema}}


def described(schema: Schema, description: str) -> Schema:
    """Return the schema with this description as its first key. An empty description changes nothing."""
    if not description:
        return schema
    return {"description": description} | {key: value for key, value in schema.items() if key != "description"}


def _schema_of(row: FieldRow, default: object) -> Schema:
    """Return the schema of a field, given the default of its attribute."""
    words = "" if row.required else row.default.format(_as_written(default))
    return described(row.type.schema, f"{row.description} Default: {words}." if words else row.description)


def _as_written(default: object) -> str:
    """Return a default as a manifest would have it, or "" if it is not a single value."""
    match default:
        case bool():
            return "true" if default else "false"
        case float():
            return f"{default:g}"
        case int() | str():
            return str(default)
        case _:
            return ""

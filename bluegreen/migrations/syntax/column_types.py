"""Reads column types, and tells whether one type holds every value of another."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.syntax.cursor import SqlCursor, words
from bluegreen.migrations.syntax.tokens import GROUP, STRING

_FURTHER_WORDS: Final = words("""
    VARYING PRECISION UNSIGNED SIGNED ZEROFILL BINARY WITH WITHOUT TIME ZONE ARRAY YEAR MONTH DAY HOUR MINUTE SECOND TO
    BIG INT INTEGER CHAR VARCHAR [
""")
_SYNONYMS: Final = {
    "character varying": "varchar",
    "character": "char",
    "integer": "int",
    "int2": "smallint",
    "int4": "int",
    "int8": "bigint",
    "decimal": "numeric",
    "bool": "boolean",
    "float8": "double precision",
    "timestamp with time zone": "timestamptz",
    "timestamp without time zone": "timestamp",
}
_LADDERS: Final = (
    ("tinyint", "smallint", "mediumint", "int", "bigint"),
    ("serial", "bigint"),
    ("tinytext", "text", "mediumtext", "longtext"),
    ("tinyblob", "blob", "mediumblob", "longblob"),
)
SERIALS: Final = words("serial smallserial bigserial serial2 serial4 serial8")


@frozen
class ColumnType:
    """A type by its usual name in lower case, with its length, precision or enum values, and its collation."""

    name: str
    arguments: tuple[str, ...] = ()
    collation: tuple[str, ...] = ()


def read_type(cursor: SqlCursor) -> ColumnType:
    """Read a type, which may consist of several words."""
    parts = [cursor.name()[-1].lower()]
    arguments: tuple[str, ...] = ()
    while True:
        if cursor.peek() == GROUP and not arguments:
            arguments = tuple(token.text for token in cursor.next().inner if token.key != ",")
        elif cursor.peek() in _FURTHER_WORDS or (cursor.peek() == "CHARACTER" and cursor.peek(1) != "SET"):
            parts.append(cursor.next().key.lower())
        else:
            name = " ".join(parts)
            name = _SYNONYMS.get(name, name)
            if name == "numeric" and cursor.dialect is Dialect.MYSQL:
                arguments = arguments or ("10",)
            return ColumnType(name, arguments)


def read_collation(cursor: SqlCursor) -> tuple[str, ...]:
    """Read a COLLATE or CHARACTER SET clause if one comes next, and return its name."""
    if not (cursor.take_any("COLLATE", "CHARSET") or cursor.take("CHARACTER", "SET")):
        return ()
    return (cursor.next().text,) if cursor.peek() == STRING else cursor.name()


def widens(old: ColumnType, new: ColumnType) -> bool:
    """Return True if the new type accepts every value of the old one, and returns it unchanged."""
    if old.collation != new.collation:
        return False
    if old.name != new.name:
        if {old.name, new.name} == {"varchar", "text"}:
            return not new.arguments
        return any(old.name in sizes and new.name in sizes[sizes.index(old.name) :] for sizes in _LADDERS)
    if old.name in ("enum", "set"):
        return new.arguments[: len(old.arguments)] == old.arguments
    if old.arguments == new.arguments:
        return True
    if old.name not in ("varchar", "varbinary", "numeric") or not old.arguments:
        return False
    return not new.arguments or (old.arguments[1:] == new.arguments[1:] and 0 < _size(old) <= _size(new))


def widens_in_place(old: ColumnType, new: ColumnType, dialect: Dialect) -> bool:
    """Return True if the type widens, and the database need not rewrite the table for it."""
    if not widens(old, new):
        return False
    if dialect is Dialect.POSTGRES:
        return old.name == new.name or old.name in ("varchar", "text")
    if old.name == new.name == "varchar":
        # MySQL copies the table when the length no longer fits one byte. A character takes one to four bytes.
        return _size(new) < 64 or _size(old) > 255 or old == new
    return old == new or old.name == new.name == "enum"


def _size(column_type: ColumnType) -> int:
    size = column_type.arguments[0] if column_type.arguments else ""
    return int(size) if size.isdecimal() and len(size) < 10 else 0

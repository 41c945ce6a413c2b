"""Reads the definitions of columns and constraints, as CREATE TABLE and ALTER TABLE write them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from attrs import Factory, define, evolve

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.syntax.column_types import SERIALS, ColumnType, read_collation, read_type
from bluegreen.migrations.syntax.cursor import NotUnderstood, QualifiedName, SqlCursor, reject_second_statement, words
from bluegreen.migrations.syntax.expressions import is_null
from bluegreen.migrations.syntax.tokens import GROUP, NUMBER, QUOTED, SqlToken

_CONSTRAINT_KINDS: Final = ("PRIMARY", "UNIQUE", "FOREIGN", "CHECK")
_OPTIONS: Final = words("""
    NOT NULL DEFAULT CONSTRAINT PRIMARY UNIQUE REFERENCES CHECK GENERATED COLLATE COMMENT AUTO_INCREMENT ON FIRST AFTER
    AS VISIBLE INVISIBLE DEFERRABLE
""")
# Clauses that do not matter to the check, each with the number of tokens that follow it.
_IGNORED: Final = {
    **dict.fromkeys(words("NULL FIRST VISIBLE INVISIBLE VIRTUAL DEFERRABLE ENFORCED ASC DESC IGNORED"), 0),
    **dict.fromkeys(words("COMMENT AFTER STORAGE COMPRESSION COLUMN_FORMAT SRID INITIALLY MATCH"), 1),
    **dict.fromkeys(words("INCLUDE WHERE"), 1),
    "KEY_BLOCK_SIZE": 2,
}
_IGNORED_PHRASES: Final = {
    ("NOT", "DEFERRABLE"): 0,
    ("NO", "INHERIT"): 0,
    ("NULLS", "DISTINCT"): 0,
    ("ON", "CONFLICT"): 1,
    ("WITH", GROUP): 0,
    ("WITH", "PARSER"): 1,
    ("USING", "INDEX", "TABLESPACE"): 1,
    ("USING", "BTREE"): 0,
    ("USING", "HASH"): 0,
}


@define
class ConstraintDefinition:
    """A constraint, or a MySQL index.

    `kind` is PRIMARY, UNIQUE, FOREIGN, CHECK, EXCLUDE, NULL (for NOT NULL), INDEX, FULLTEXT or SPATIAL. `body` holds
    the columns or the condition. `allows` has DELETE and UPDATE if they succeed on a referenced row, and DEFERRABLE
    and DEFERRED if the check can wait.
    """

    kind: str
    name: str = ""
    body: Sequence[SqlToken] = ()
    references: QualifiedName = ()
    referenced_columns: Sequence[SqlToken] = ()
    allows: set[str] = Factory(set)
    is_validated: bool = True
    nulls_are_equal: bool = False
    index: str = ""


@define
class ColumnDefinition:
    """A column. `default` is empty for none or NULL. `generated` is "", IDENTITY, STORED or VIRTUAL."""

    name: str
    type: ColumnType
    not_null: bool = False
    default: Sequence[SqlToken] = ()
    generated: str = ""
    constraints: list[ConstraintDefinition] = Factory(list)

    @property
    def is_filled(self) -> bool:
        """Return True if the database supplies a value when an INSERT leaves the column out."""
        return bool(self.default or self.generated)

    @property
    def is_computed(self) -> bool:
        """Return True if the value is computed from other columns."""
        return self.generated in ("STORED", "VIRTUAL")


def starts_constraint(cursor: SqlCursor) -> bool:
    """Return True if a constraint or an index comes next, and not a column that has a keyword as its name."""
    key = cursor.peek()
    if cursor.dialect is Dialect.MYSQL and key in ("INDEX", "KEY", "FULLTEXT", "SPATIAL"):
        return True
    if key == "EXCLUDE":
        return cursor.peek(1) in ("USING", GROUP)
    return key == "CONSTRAINT" or key in _CONSTRAINT_KINDS or cursor.at("NOT", "NULL")


def read_constraint(cursor: SqlCursor) -> ConstraintDefinition:
    """Read a table constraint, up to the end of the cursor or, as SQLite needs no comma, the next constraint."""
    name = ""
    if cursor.take("CONSTRAINT") and cursor.peek() not in _CONSTRAINT_KINDS:
        cursor.take("IF", "NOT", "EXISTS")
        name = cursor.identifier()
    cursor.take("NOT")
    kind = cursor.take_any(*_CONSTRAINT_KINDS, "EXCLUDE", "NULL", "INDEX", "KEY", "FULLTEXT", "SPATIAL")
    if not kind:
        raise NotUnderstood
    constraint = ConstraintDefinition("INDEX" if kind == "KEY" else kind, name)
    cursor.take_any("KEY", "INDEX")
    if kind == "NULL":
        constraint.body = [cursor.next()]
    elif cursor.take("USING", "INDEX"):
        constraint.index = cursor.identifier()
    else:
        _read_body(cursor, constraint)
    while cursor.peek() and not (cursor.dialect is Dialect.SQLITE and starts_constraint(cursor)):
        if not _constraint_option(cursor, constraint) and not _ignored_option(cursor):
            cursor.end()
    return constraint


def _read_body(cursor: SqlCursor, constraint: ConstraintDefinition) -> None:
    cursor.take("IF", "NOT", "EXISTS")
    cursor.take("NULLS", "DISTINCT")
    constraint.nulls_are_equal = cursor.take("NULLS", "NOT", "DISTINCT")
    if cursor.dialect is Dialect.MYSQL and cursor.peek() not in (GROUP, "USING"):
        constraint.name = cursor.identifier()
    if cursor.take("USING"):
        cursor.next()
    constraint.body = cursor.group().tokens
    if constraint.kind == "FOREIGN":
        cursor.expect("REFERENCES")
        constraint.references = cursor.name()
        constraint.referenced_columns = cursor.next().inner if cursor.peek() == GROUP else ()


def _constraint_option(cursor: SqlCursor, constraint: ConstraintDefinition) -> bool:
    if cursor.take("NOT", "VALID") or cursor.take("NOT", "ENFORCED"):
        constraint.is_validated = False
    elif cursor.take("NULLS", "NOT", "DISTINCT"):
        constraint.nulls_are_equal = True
    elif cursor.peek() == "ON" and cursor.peek(2) in ("CASCADE", "RESTRICT", "SET", "NO"):
        cursor.next()
        event = cursor.next().key
        action = cursor.next().key
        if action in ("SET", "NO"):
            cursor.next()
            cursor.take(GROUP)
        constraint.allows |= {event} if action in ("CASCADE", "SET") else set()
    elif cursor.take("DEFERRABLE") or cursor.take("INITIALLY", "DEFERRED"):
        constraint.allows |= {"DEFERRABLE", cursor.keys[cursor.index - 1]}
    else:
        return False
    return True


def _ignored_option(cursor: SqlCursor) -> bool:
    if cursor.peek() in _IGNORED:
        count: int | None = _IGNORED[cursor.next().key]
    else:
        count = next((count for phrase, count in _IGNORED_PHRASES.items() if cursor.take(*phrase)), None)
    for _ in range(count or 0):
        cursor.next()
    return count is not None


def read_column(cursor: SqlCursor) -> ColumnDefinition:
    """Read a column's name, type and options, up to the end of the cursor."""
    name = cursor.identifier()
    is_untyped = cursor.dialect is Dialect.SQLITE and (not cursor.peek() or cursor.peek() in _OPTIONS)
    column = ColumnDefinition(name, ColumnType("") if is_untyped else read_type(cursor))
    if column.type.name in SERIALS and cursor.dialect is not Dialect.SQLITE:
        column.generated = "IDENTITY"
        column.not_null = True
    read_column_options(cursor, column)
    return column


def read_column_options(cursor: SqlCursor, column: ColumnDefinition) -> None:
    """Read what follows a column's type, up to the end of the cursor."""
    while cursor.peek():
        name = cursor.identifier() if cursor.take("CONSTRAINT") else ""
        if collation := read_collation(cursor):
            column.type = evolve(column.type, collation=column.type.collation + collation)
        elif not (
            _value_option(cursor, column)
            or _inline_constraint(cursor, column, name)
            or (column.constraints and _constraint_option(cursor, column.constraints[-1]))
            or _generation(cursor, column)
            or _ignored_option(cursor)
        ):
            cursor.end()


def _value_option(cursor: SqlCursor, column: ColumnDefinition) -> bool:
    if cursor.take("NOT", "NULL"):
        column.not_null = True
    elif cursor.take("DEFAULT"):
        expression = _expression(cursor)
        column.default = () if is_null(expression) else expression
    elif cursor.take_any("AUTO_INCREMENT", "AUTOINCREMENT"):
        column.generated = "IDENTITY"
    elif cursor.at("ON", "UPDATE") and cursor.peek(2) not in ("CASCADE", "RESTRICT", "SET", "NO"):
        cursor.expect("ON", "UPDATE")
        _expression(cursor)
    else:
        return False
    return True


def _expression(cursor: SqlCursor) -> Sequence[SqlToken]:
    """Read an expression that ends where the next column option starts."""
    tokens = [cursor.next(), *cursor.until(_OPTIONS)]
    reject_second_statement(tokens)
    return tokens


def _inline_constraint(cursor: SqlCursor, column: ColumnDefinition, name: str) -> bool:
    kind = cursor.take_any("PRIMARY", "KEY", "UNIQUE", "CHECK", "REFERENCES")
    if not kind:
        return False
    constraint = ConstraintDefinition({"KEY": "PRIMARY", "REFERENCES": "FOREIGN"}.get(kind, kind), name)
    constraint.body = cursor.group().tokens if kind == "CHECK" else [SqlToken(QUOTED, column.name, True)]
    if kind == "REFERENCES":
        constraint.references = cursor.name()
        constraint.referenced_columns = cursor.next().inner if cursor.peek() == GROUP else ()
    elif kind != "CHECK":
        cursor.take("KEY")
    if constraint.kind == "PRIMARY":
        column.not_null = True
        if cursor.dialect is Dialect.SQLITE and column.type.name == "int":
            column.generated = "IDENTITY"
    column.constraints.append(constraint)
    return True


def _generation(cursor: SqlCursor, column: ColumnDefinition) -> bool:
    if cursor.take("GENERATED"):
        if not cursor.take("ALWAYS"):
            cursor.expect("BY", "DEFAULT")
        cursor.expect("AS")
    elif not cursor.take("AS"):
        return False
    if cursor.take("IDENTITY"):
        cursor.take(GROUP)
        column.generated = "IDENTITY"
        column.not_null = True
    else:
        cursor.group()
        column.generated = "STORED" if cursor.take_any("STORED", "PERSISTENT") else "VIRTUAL"
    return True


def skip_wait(cursor: SqlCursor) -> None:
    """Move past MariaDB's WAIT n or NOWAIT."""
    if not cursor.take("WAIT", NUMBER):
        cursor.take("NOWAIT")

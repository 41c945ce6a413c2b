"""Follows views, functions, types and other objects that are created, dropped or renamed."""

from __future__ import annotations

from typing import Final

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.rules import UNKNOWN
from bluegreen.migrations.statements.batch import MigrationBatch, ObjectKey, shown
from bluegreen.migrations.statements.members import members_key, report_lost_members
from bluegreen.migrations.syntax.column_types import read_type
from bluegreen.migrations.syntax.cursor import NotUnderstood, QualifiedName, SqlCursor, words
from bluegreen.migrations.syntax.tokens import GROUP

_KINDS: Final = words("""
    TABLE TABLES INDEX VIEW SEQUENCE TYPE DOMAIN SCHEMA DATABASE EXTENSION FUNCTION PROCEDURE ROUTINE AGGREGATE TRIGGER
    RULE POLICY STATISTICS EVENT ROLE USER GROUP COLLATION PUBLICATION TABLESPACE SERVER
""")
_LONG_KINDS: Final = (
    ("MATERIALIZED", "VIEW"),
    ("EVENT", "TRIGGER"),
    ("TEXT", "SEARCH", "CONFIGURATION"),
    ("TEXT", "SEARCH", "DICTIONARY"),
)
ROUTINES: Final = words("FUNCTION PROCEDURE ROUTINE AGGREGATE")
ROLES: Final = words("ROLE USER GROUP")
_GLOBAL: Final = ROLES | words("SCHEMA DATABASE EXTENSION PUBLICATION TABLESPACE SERVER")
# Objects that hold no data, so that creating one again restores it.
_RESTORABLE: Final = words("VIEW FUNCTION TYPE EVENT COLLATION")
_AFTER_A_TYPES_FIRST_WORD: Final = words("DEFAULT = . % ( [ ARRAY PRECISION VARYING WITH WITHOUT") | {""}
_NAMESPACES: Final = {
    "MATERIALIZED VIEW": "VIEW",
    "DOMAIN": "TYPE",
    **dict.fromkeys(ROUTINES, "FUNCTION"),
    **dict.fromkeys(ROLES, "ROLE"),
}


def read_kind(cursor: SqlCursor) -> str:
    """Read the kind of object after CREATE, ALTER or DROP, such as `MATERIALIZED VIEW`."""
    for kind in _LONG_KINDS:
        if cursor.take(*kind):
            return " ".join(kind)
    if cursor.peek() not in _KINDS:
        raise NotUnderstood
    return cursor.next().key


def read_object(
    batch: MigrationBatch, cursor: SqlCursor, kind: str, *, is_all: bool = False
) -> tuple[QualifiedName, ObjectKey]:
    """Read an object's name, and a function's arguments. With `is_all`, nothing may follow."""
    if kind in ROLES and batch.dialect is Dialect.MYSQL:
        # An account is written as strings, which findings do not show.
        account = cursor.next().text + (f"@{cursor.next().text}" if cursor.take("@") else "")
        return (), ("ROLE", ("", account), None)
    name = cursor.name()
    arguments = None
    if kind in ROUTINES and cursor.peek() == GROUP:
        types = tuple(_argument_type(argument) for argument in cursor.group().split() if argument.peek() != "OUT")
        arguments = types if batch.dialect is Dialect.POSTGRES else None
    if is_all:
        cursor.end()
    return name, (_NAMESPACES.get(kind, kind), ("", name[-1]) if kind in _GLOBAL else batch.key(name), arguments)


def _argument_type(argument: SqlCursor) -> str:
    """Return the type of an argument, which may have a mode and a name before it, and a default after it."""
    argument.take_any("IN", "INOUT", "VARIADIC")
    if argument.peek(1) not in _AFTER_A_TYPES_FIRST_WORD:
        argument.next()
    return read_type(argument).name


def is_new_object(batch: MigrationBatch, key: ObjectKey) -> bool:
    """Return True if the batch has created the object, so that the old revision does not use it."""
    if key[0] == "TABLE" and key[1] in batch.tables:
        return batch.tables[key[1]].is_new
    return key in batch.new_objects or batch.in_new_schema(key[1])


def create_object(batch: MigrationBatch, key: ObjectKey, members: set[str] | None, *, may_exist: bool) -> bool:
    """Record that an object is created. If it takes the place of one that was dropped, that is only a change.

    Returns True if the name was known to be free.
    """
    batch.trigger_functions.discard(key[1])
    old_members = batch.members.get(members_key(key[1]))
    # Objects of other kinds can exist without a mention, such as the schema `public` or a serial column's sequence.
    is_free = key[0] in _RESTORABLE and batch.is_unmentioned(key[1], key[0])
    for candidate in (key, (key[0], key[1], None)):
        if candidate in batch.vacated_objects:
            finding, moved_to = batch.vacated_objects.pop(candidate)
            if is_free and batch.dropped_nothing(key[1], finding):
                finding.withdraw()
                break
            if key[0] in _RESTORABLE and finding.file == batch.file:
                finding.turn_into("change-object", f"{shown(*finding.name)} is replaced by a new definition")
                report_lost_members(finding, old_members, members)
                if key[0] == "TYPE" and members and old_members is None:
                    finding.effects = UNKNOWN
                    finding.message += ", and the input does not show whether the enum loses a value"
                    finding.remedy = "pass the earlier migrations with --since, or compare the values and then allow it"
                if moved_to:
                    batch.new_objects.add(moved_to)
            return True
    if key[0] == "VIEW" and key[1] in batch.vacated_tables:
        finding = batch.vacated_tables.pop(key[1])[1]
        if finding.rule == "rename-table" and finding.file == batch.file:
            finding.turn_into(
                "change-object", f"the table {shown(*finding.name)} is renamed, and a view takes its place"
            )
        return True
    if is_free:
        batch.new_objects |= {key, (key[0], key[1], None)}
    elif not may_exist:
        batch.new_objects.add(key)
    return is_new_object(batch, key)


def drop_object(batch: MigrationBatch, kind: str, name: QualifiedName, key: ObjectKey, *, cascades: bool) -> None:
    """Check that an object is dropped."""
    is_new = is_new_object(batch, key)
    batch.new_objects.discard(key)
    # An old table may have been moved into a new schema, or an old column converted to a new type.
    if (
        is_new
        and not (cascades and key[0] in ("SCHEMA", "TYPE"))
        and not (kind == "SCHEMA" and batch.dialect is Dialect.MYSQL)
    ):
        return
    message = f"the {kind.lower()} {{}} is dropped" if name else "an account is dropped"
    finding = batch.report("drop-object", name, message + (", with everything that depends on it" if cascades else ""))
    if key[0] == "FUNCTION" and not key[2] and key[1] in batch.trigger_functions:
        # No query can call it, and without CASCADE the server refuses if a trigger does.
        finding.turn_into("trigger", f"the triggers that call {shown(*name)} are dropped with it")
        finding.effects = finding.effects if cascades else ()
    elif not cascades or batch.dropped_nothing(key[1], finding):
        batch.vacated_objects[key] = (finding, None)


def rename_object(batch: MigrationBatch, kind: str, name: QualifiedName, key: ObjectKey, new: QualifiedName) -> None:
    """Check that an object gets another name or schema."""
    new_key = (key[0], ("", new[-1]) if kind in _GLOBAL else batch.key(new), key[2])
    batch.trigger_functions.discard(new_key[1])
    members = batch.members.get(members_key(key[1]))
    if kind == "INDEX" and key[1] in batch.indexes:
        batch.indexes[new_key[1]] = batch.indexes.pop(key[1])
    if is_new_object(batch, key):
        batch.new_objects.discard(key)
        create_object(batch, new_key, members, may_exist=False)
    elif kind not in ("INDEX", "STATISTICS", "PUBLICATION"):
        finding = batch.report("rename-object", name, f"the {kind.lower()} {{}} is renamed to {shown(*new)}")
        batch.vacated_objects[key] = (finding, new_key)
    if key[0] in ("TYPE", "VIEW"):
        batch.members[members_key(new_key[1])] = members
    if key[0] == "VIEW":
        batch.tables.pop(key[1], None)


def report_publication(batch: MigrationBatch, name: QualifiedName) -> None:
    """Report that a publication gets tables."""
    message = "updates and deletes fail in the tables of the publication {} that have no primary key"
    batch.report("change-object", name, message, remedy="give each of them a primary key or a REPLICA IDENTITY first")

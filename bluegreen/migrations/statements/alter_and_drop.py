"""Checks DROP, and ALTER of anything but a table."""

from __future__ import annotations

from typing import Final

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.rules import BLOCKS, MAY_BREAK, MAY_BREAK_AND_BLOCKS, RULES
from bluegreen.migrations.statements.alter_table import alter_table
from bluegreen.migrations.statements.batch import MigrationBatch
from bluegreen.migrations.statements.constraints import drop_index
from bluegreen.migrations.statements.create import read_modifiers
from bluegreen.migrations.statements.members import alter_members
from bluegreen.migrations.statements.objects import (
    ROLES,
    ROUTINES,
    drop_object,
    is_new_object,
    read_kind,
    read_object,
    rename_object,
    report_publication,
)
from bluegreen.migrations.statements.tables import drop_table
from bluegreen.migrations.syntax.cursor import NotUnderstood, QualifiedName, SqlCursor, words
from bluegreen.migrations.syntax.definitions import skip_wait
from bluegreen.migrations.syntax.tokens import GROUP, NUMBER, STRING

_CHANGED: Final = ("change-object", "{} changes its definition or settings")
_LOSES_DEFAULT: Final = ("drop-default", "{} loses a default")
_RENAMES_COLUMN: Final = ("rename-column", "a column or attribute of {} is renamed")
_MOVED: Final = ("rewrite", "{} is moved under a lock")
# For each kind of object, its actions by their first words, with a rule and a message, or None if they are harmless.
_ACTIONS: Final[dict[str, dict[tuple[str, ...], tuple[str, str] | None]]] = {
    "TYPE": {
        ("ADD", "VALUE"): None,
        ("RENAME", "VALUE"): ("rename-value", "a value of the enum {} is renamed"),
        ("RENAME", "ATTRIBUTE"): _RENAMES_COLUMN,
        ("DROP", "ATTRIBUTE"): ("drop-column", "an attribute of {} is dropped"),
        ("ADD", "ATTRIBUTE"): _CHANGED,
        ("ALTER", "ATTRIBUTE"): ("change-type", "an attribute of {} changes its type"),
    },
    "DOMAIN": {
        ("SET", "DEFAULT", "NULL"): _LOSES_DEFAULT,
        ("SET", "DEFAULT"): None,
        ("DROP", "DEFAULT"): _LOSES_DEFAULT,
        ("DROP", "NOT", "NULL"): None,
        ("DROP", "CONSTRAINT"): ("drop-constraint", "the domain {} loses a constraint"),
        ("RENAME", "CONSTRAINT"): None,
    },
    "INDEX": {
        ("SET", "TABLESPACE"): _MOVED,
        ("SET", GROUP): None,
        ("RESET",): None,
        ("ATTACH",): None,
        ("ALTER",): None,
    },
    "VIEW": {
        ("RENAME",): _RENAMES_COLUMN,
        **dict.fromkeys([("ALTER",), ("SET", GROUP), ("RESET",), ("AS",), (GROUP, "AS")], _CHANGED),
    },
    "MATERIALIZED VIEW": {
        ("RENAME",): _RENAMES_COLUMN,
        ("SET", "TABLESPACE"): _MOVED,
        **dict.fromkeys([("ALTER",), ("SET", GROUP), ("RESET",), ("CLUSTER",)]),
    },
    "EXTENSION": {("UPDATE",): _CHANGED},
    "PUBLICATION": {("DROP",): None},
    "TEXT SEARCH CONFIGURATION": dict.fromkeys([("ADD",), ("ALTER",), ("DROP",)], _CHANGED),
    "STATISTICS": {("SET", "STATISTICS"): None},
}
_HARMLESS_SEQUENCE_OPTIONS: Final = words("OWNED BY NONE CACHE NO MINVALUE MAXVALUE START WITH AS BIGINT") | {NUMBER}


def drop(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check DROP, from after that word."""
    if cursor.take("OWNED", "BY"):
        batch.report("drop-object", cursor.name(), "everything that the role {} owns is dropped")
        cursor.rest()
        return
    if cursor.take("PREPARE"):
        cursor.identifier()
        return
    modifiers = read_modifiers(cursor)
    kind = read_kind(cursor)
    is_concurrent = cursor.take("CONCURRENTLY")
    cursor.take("IF", "EXISTS")
    if kind in ("TRIGGER", "RULE", "POLICY"):
        _drop_from_table(batch, cursor, kind)
    elif kind == "INDEX":
        _drop_indexes(batch, cursor, is_concurrent=is_concurrent)
    elif kind in ("TABLE", "TABLES"):
        for name in cursor.table_names():
            if "TEMPORARY" in modifiers:
                batch.forget_table(name)
            else:
                drop_table(batch, name)
        skip_wait(cursor)
    else:
        _drop_objects(batch, cursor, kind)
    cursor.take_any("CASCADE", "RESTRICT")


def _drop_objects(batch: MigrationBatch, cursor: SqlCursor, kind: str) -> None:
    objects = [read_object(batch, cursor, kind)]
    while cursor.take(","):
        objects.append(read_object(batch, cursor, kind))
    cursor.skip_all("WITH", GROUP)
    for name, key in objects:
        if kind not in ("STATISTICS", "PUBLICATION"):
            drop_object(batch, kind, name, key, cascades=cursor.peek() == "CASCADE")
        if key[0] == "VIEW":
            batch.tables.pop(key[1], None)


def _drop_indexes(batch: MigrationBatch, cursor: SqlCursor, *, is_concurrent: bool) -> None:
    names = cursor.table_names()
    table = None
    if batch.dialect is Dialect.MYSQL and cursor.take("ON"):
        table = batch.table(cursor.name())
        cursor.rest()
    for name in names:
        if not is_concurrent and ("INDEX", batch.key(name), None) not in batch.new_objects:
            batch.locks(table or batch.table(name))
        if cursor.peek() == "CASCADE":
            batch.report("drop-constraint", name, "the index {} is dropped, with the foreign keys that depend on it")
        else:
            drop_index(batch, name, table)


def _drop_from_table(batch: MigrationBatch, cursor: SqlCursor, kind: str) -> None:
    name = cursor.name()
    table = batch.table(cursor.name()) if cursor.take("ON") else None
    key = (kind, batch.key(name), batch.key(table.name) if table else None)
    rule = "revoke" if kind == "POLICY" else "trigger"
    if key in batch.new_objects:
        batch.new_objects.remove(key)
    elif table:
        batch.vacated_objects[key] = (batch.report_on(table, rule, f"a {kind.lower()} of {{}} is dropped"), None)
        batch.locks(table)
    else:
        batch.vacated_objects[key] = (batch.report(rule, name, f"the {kind.lower()} {{}} is dropped"), None)


def alter(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check ALTER, from after that word."""
    if cursor.take("DEFAULT", "PRIVILEGES"):
        # Default privileges apply only to objects that are created later.
        cursor.until(("TO", "FROM"))
        cursor.next()
        cursor.rest()
        return
    modifiers = read_modifiers(cursor)
    kind = read_kind(cursor)
    if kind == "TABLE":
        alter_table(batch, cursor, modifiers)
    elif kind in ("TRIGGER", "RULE", "POLICY"):
        cursor.name()
        cursor.expect("ON")
        table = batch.table(cursor.name())
        if not cursor.take("RENAME", "TO"):
            batch.report_on(table, "revoke" if kind == "POLICY" else "trigger", f"a {kind.lower()} of {{}} changes")
        cursor.rest()
    else:
        _alter_object(batch, cursor, kind)


def _alter_object(batch: MigrationBatch, cursor: SqlCursor, kind: str) -> None:
    cursor.take("IF", "EXISTS")
    if kind in ("DATABASE", "SCHEMA") and batch.dialect is Dialect.MYSQL:
        _set_database_defaults(cursor)
        return
    name, key = read_object(batch, cursor, kind)
    if cursor.take("RENAME", "TO"):
        rename_object(batch, kind, name, key, (*name[:-1], cursor.identifier()))
        return
    if cursor.take("SET", "SCHEMA"):
        rename_object(batch, kind, name, key, (cursor.identifier(), name[-1]))
        return
    first = len(batch.findings)
    for action in cursor.split() if kind == "TYPE" else [cursor]:
        alter_members(batch, key[1], action)
        _check_action(batch, action, kind, name)
        action.rest()
    if is_new_object(batch, key) and kind != "PUBLICATION":
        del batch.findings[first:]


def _set_database_defaults(cursor: SqlCursor) -> None:
    """Read MySQL's ALTER DATABASE as far as it sets defaults for new tables, which is harmless."""
    if cursor.peek() not in ("DEFAULT", "CHARACTER", "CHARSET", "COLLATE"):
        cursor.identifier()
    while cursor.skip_all("DEFAULT", "CHARACTER", "SET", "CHARSET", "COLLATE", "COMMENT", "="):
        cursor.next()


def _check_action(batch: MigrationBatch, action: SqlCursor, kind: str, name: QualifiedName) -> None:
    actions = _ACTIONS.get(kind, {})
    if action.take("OWNER", "TO"):
        batch.report("revoke", name, "the previous owner of {} loses its privileges")
    elif phrase := next((phrase for phrase in actions if action.take(*phrase)), None):
        if finding := actions[phrase]:
            batch.report(finding[0], name, finding[1])
    elif kind == "DOMAIN":
        _constrain_domain(batch, action, name)
    elif kind == "SEQUENCE" and action.peek():
        _alter_sequence(batch, action, name)
    elif kind in ROLES and action.peek():
        batch.report("revoke", name, "a role's password, settings or privileges change")
    elif (kind in ROUTINES and action.peek()) or (kind == "DATABASE" and action.take_any("SET", "RESET")):
        batch.report(_CHANGED[0], name, _CHANGED[1])
    elif kind == "PUBLICATION" and action.take_any("ADD", "SET"):
        report_publication(batch, name)
    else:
        raise NotUnderstood


def _alter_sequence(batch: MigrationBatch, action: SqlCursor, name: QualifiedName) -> None:
    options = SqlCursor(action.until(("OWNED",)), batch.dialect)
    options.rest()
    has_limit = options.keys.count("MAXVALUE") + options.keys.count("MINVALUE") > options.keys.count("NO")
    if has_limit or STRING in options.keys or not _HARMLESS_SEQUENCE_OPTIONS.issuperset(options.keys):
        batch.report("change-object", name, "the sequence {} may return other values than before, or run out")


def _constrain_domain(batch: MigrationBatch, action: SqlCursor, name: QualifiedName) -> None:
    message = "every column of the domain {} gets a constraint, which is checked under a lock"
    remedy = "make sure that the old revision's writes satisfy it, and add it as a CHECK constraint that is NOT VALID"
    if action.take("SET", "NOT", "NULL"):
        batch.report("set-not-null", name, message, remedy=remedy)
    elif action.take("VALIDATE", "CONSTRAINT"):
        message = "writes to every table that uses the domain {} wait while it is validated"
        batch.report("constraint", name, message, effects=BLOCKS, remedy=RULES["rewrite"].remedy)
    elif action.take("ADD") and action.has("NOT", "VALID"):
        remedy = "make sure that the old revision's writes satisfy it"
        batch.report(
            "constraint", name, "every column of the domain {} gets a constraint", effects=MAY_BREAK, remedy=remedy
        )
    elif action.has("CHECK") or action.has("NOT", "NULL"):
        batch.report("constraint", name, message, effects=MAY_BREAK_AND_BLOCKS, remedy=remedy)
    else:
        raise NotUnderstood

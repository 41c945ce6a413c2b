"""Checks CREATE statements."""

from __future__ import annotations

from typing import Final

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.statements.batch import KnownDomain, KnownTable, MigrationBatch
from bluegreen.migrations.statements.constraints import create_index
from bluegreen.migrations.statements.data import check_copied_rows, check_query
from bluegreen.migrations.statements.members import members_key, read_members, report_lost_members
from bluegreen.migrations.statements.objects import ROUTINES, create_object, read_kind, read_object, report_publication
from bluegreen.migrations.statements.tables import create_table, define_table, drop_table, record_copy
from bluegreen.migrations.syntax.column_types import read_type
from bluegreen.migrations.syntax.cursor import NotUnderstood, SqlCursor, words
from bluegreen.migrations.syntax.definitions import ColumnDefinition, read_column_options
from bluegreen.migrations.syntax.expressions import VOLATILE, calls
from bluegreen.migrations.syntax.tokens import GROUP

_MODIFIERS: Final = words("""
    GLOBAL LOCAL TEMP TEMPORARY UNLOGGED UNIQUE FULLTEXT SPATIAL VIRTUAL FOREIGN RECURSIVE CONSTRAINT ONLINE IGNORE
""")


def read_modifiers(cursor: SqlCursor) -> set[str]:
    """Read the words between CREATE, ALTER or DROP and the kind of object."""
    modifiers = set()
    while True:
        if cursor.peek() in _MODIFIERS:
            modifiers.add(cursor.next().key)
        elif cursor.take("OR", "REPLACE"):
            modifiers.add("REPLACE")
        elif cursor.take("ALGORITHM", "=") or cursor.take("SQL", "SECURITY"):
            cursor.next()
        elif cursor.take("DEFINER", "="):
            cursor.until(("SQL", "VIEW", "TRIGGER", "FUNCTION", "PROCEDURE", "EVENT"))
        else:
            return modifiers


def create(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check CREATE, from after that word."""
    modifiers = read_modifiers(cursor)
    kind = read_kind(cursor)
    if kind == "INDEX":
        create_index(batch, cursor, modifiers)
        return
    if_not_exists = cursor.take("IF", "NOT", "EXISTS")
    if kind == "TABLE":
        _create_table(batch, cursor, modifiers, if_not_exists)
    elif kind in ("TRIGGER", "RULE", "POLICY"):
        _create_on_table(batch, cursor, kind, may_exist=if_not_exists or "REPLACE" in modifiers)
    elif kind in ("EVENT", "EVENT TRIGGER"):
        raise NotUnderstood(f"the {kind.lower()} runs statements later, which are not checked")
    else:
        _create_other(batch, cursor, kind, if_not_exists=if_not_exists, replaces="REPLACE" in modifiers)


def _create_table(batch: MigrationBatch, cursor: SqlCursor, modifiers: set[str], if_not_exists: bool) -> None:
    name = cursor.name()
    is_temporary = bool(modifiers & {"TEMP", "TEMPORARY"})
    if "REPLACE" in modifiers and not is_temporary:
        drop_table(batch, name, "CREATE OR REPLACE drops the table {} with its rows")
    table = create_table(batch, name, if_not_exists=if_not_exists, is_temporary=is_temporary)
    if not cursor.peek():
        raise NotUnderstood
    if cursor.take("PARTITION", "OF"):
        parent = batch.table(cursor.name())
        batch.locks(parent)
    elif cursor.peek() == GROUP:
        define_table(batch, table, cursor.group())
        table.is_complete &= not cursor.has("INHERITS") and not cursor.has("SELECT")
    options = SqlCursor(cursor.until(("AS", "SELECT")), batch.dialect)
    options.rest()
    cursor.take("AS")
    if cursor.peek():
        start = cursor.index
        check_query(batch, cursor)
        check_copied_rows(batch, SqlCursor(cursor.tokens[start:], batch.dialect))
        record_copy(batch, table, (), SqlCursor(cursor.tokens[start:], batch.dialect))


def _create_on_table(batch: MigrationBatch, cursor: SqlCursor, kind: str, *, may_exist: bool) -> None:
    name = cursor.name()
    cursor.until(("TO",) if kind == "RULE" else ("ON",))
    cursor.next()
    table = batch.table(cursor.name())
    key = (kind, batch.key(name), batch.key(table.name) if batch.dialect is Dialect.POSTGRES else None)
    name_in_schema = (batch.key(table.name)[0], name[-1])
    if dropped := batch.vacated_objects.pop(key, None):
        dropped[0].withdraw()
    elif not may_exist or batch.is_unmentioned(name_in_schema):
        batch.new_objects.add(key)
    if kind != "POLICY":
        batch.report_on(
            table, "trigger", f"a new {kind.lower()} can reject or change the old revision's writes to {{}}"
        )
    elif (dropped and not batch.dropped_nothing(name_in_schema, dropped[0])) or cursor.at("AS", "RESTRICTIVE"):
        batch.report_on(table, "revoke", "a policy can hide rows of {}, or reject writes to it")
    batch.locks(table)
    if batch.dialect is Dialect.POSTGRES and kind != "RULE":
        cursor.until(("EXECUTE",) if kind == "TRIGGER" else ("USING", "WITH"))
        cursor.take("EXECUTE")
        cursor.rest()
    else:
        _skip_body(cursor)


def _skip_body(cursor: SqlCursor) -> None:
    """Move past the body of a routine or a trigger, which does not run during the migration."""
    if "BEGIN" in cursor.keys and "END" not in cursor.keys[-2:]:
        raise NotUnderstood("the statement continues after END, so a semicolon may be missing")
    if "BEGIN" not in cursor.keys and not {"CREATE", "ALTER", "DROP", "TRUNCATE"}.isdisjoint(cursor.keys[1:]):
        raise NotUnderstood("the body has no BEGIN and changes the schema, so a semicolon may be missing")
    cursor.until(())


def _create_other(batch: MigrationBatch, cursor: SqlCursor, kind: str, *, if_not_exists: bool, replaces: bool) -> None:
    if kind == "SCHEMA":
        cursor.take("AUTHORIZATION")
    name, key = read_object(batch, cursor, kind)
    if replaces and kind in ("DATABASE", "SCHEMA", "SEQUENCE", "USER", "ROLE"):
        batch.report("drop-object", name, f"CREATE OR REPLACE drops the existing {kind.lower()}")
    members = read_members(batch, cursor, key[0])
    was_free = create_object(batch, key, members, may_exist=if_not_exists or replaces)
    if key[0] == "FUNCTION":
        signatures = batch.signatures.setdefault(key[1], set())
        follows_drop = not batch.vacated_objects.keys().isdisjoint(signatures)
        was_free |= follows_drop and key not in signatures
        signatures.add(key)
    if replaces and not was_free and key[0] in ("VIEW", "FUNCTION"):
        finding = batch.report("change-object", name, f"the {kind.lower()} {{}} is replaced, if it exists")
        report_lost_members(finding, batch.members.get(members_key(key[1])), members)
    if key[0] in ("TYPE", "VIEW"):
        batch.members[members_key(key[1])] = members
    if cursor.at("RETURNS", "TRIGGER"):
        batch.trigger_functions.add(key[1])
    if kind == "PUBLICATION" and cursor.has("FOR"):
        report_publication(batch, name)
    if kind.endswith("VIEW") and key in batch.new_objects:
        # Indexes, triggers and privileges treat a view as a table.
        batch.add_table(KnownTable(name, is_new=True, is_view=True))
    if kind == "DOMAIN":
        _define_domain(batch, cursor, name[-1])
    elif kind == "MATERIALIZED VIEW":
        cursor.until(("AS",))
        cursor.expect("AS")
        check_query(batch, cursor)
    elif kind in ROUTINES and (batch.dialect is Dialect.MYSQL or cursor.has("BEGIN", "ATOMIC")):
        _skip_body(cursor)
    else:
        cursor.rest()


def _define_domain(batch: MigrationBatch, cursor: SqlCursor, name: str) -> None:
    cursor.take("AS")
    domain = ColumnDefinition(name, read_type(cursor))
    read_column_options(cursor, domain)
    rewrites = domain.not_null or bool(domain.constraints) or not VOLATILE.isdisjoint(calls(domain.default))
    batch.domains[name.lower()] = KnownDomain(domain.not_null, bool(domain.default), rewrites)

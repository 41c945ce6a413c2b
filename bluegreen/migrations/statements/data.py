"""Checks statements that read or change rows."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.rules import BLOCKS, MAY_BLOCK, MAY_BREAK_AND_BLOCKS
from bluegreen.migrations.statements.batch import DraftFinding, KnownTable, MigrationBatch, shown
from bluegreen.migrations.statements.columns import record_assignments
from bluegreen.migrations.statements.session import apply_set_config
from bluegreen.migrations.statements.tables import create_table, record_copy
from bluegreen.migrations.syntax.cursor import NotUnderstood, SqlCursor, unwrapped, words
from bluegreen.migrations.syntax.definitions import skip_wait
from bluegreen.migrations.syntax.expressions import unknown_call
from bluegreen.migrations.syntax.tokens import GROUP, NUMBER, SqlToken

# Tables in which migration tools record what they have applied.
BOOKKEEPING: Final = words("""
    alembic_version django_migrations schema_migrations schema_migration flyway_schema_history databasechangelog
    databasechangeloglock goose_db_version _prisma_migrations _sqlx_migrations __diesel_schema_migrations
""")
_CATALOGS: Final = words("""
    sqlite_master sqlite_schema pg_attribute pg_class pg_constraint pg_enum pg_index pg_type pg_proc pg_trigger
    pg_depend pg_namespace pg_database pg_authid pg_extension pg_cast
""")
_MODIFIERS: Final = ("LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "IGNORE")


def check_query(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check a SELECT, INSERT, UPDATE, DELETE or MERGE, with the queries of its WITH clause."""
    first = len(batch.findings)
    while cursor.peek() == GROUP:
        inner = cursor.group()
        check_calls(batch, cursor.rest())
        cursor = inner
    if cursor.take("WITH"):
        cursor.take("RECURSIVE")
        _common_table(batch, cursor)
        while cursor.take(","):
            _common_table(batch, cursor)
        if cursor.peek() == GROUP:
            check_query(batch, cursor)
            return
    handler = QUERIES.get(cursor.next().key)
    if handler is None:
        raise NotUnderstood
    handler(batch, cursor)
    if handler is not _select:
        _soften_calls(batch.findings[first:])


def _soften_calls(findings: Sequence[DraftFinding]) -> None:
    """Report each function once. A statement that writes rows calls it for its value, not for its effects."""
    seen = set()
    for finding in findings:
        if finding.rule == "unknown":
            finding.turn_into("function-call", finding.message)
            if finding.name in seen:
                finding.withdraw()
            seen.add(finding.name)


def _common_table(batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.identifier()
    cursor.take(GROUP)
    cursor.expect("AS")
    cursor.skip_all("NOT", "MATERIALIZED")
    check_query(batch, cursor.group())


def check_calls(batch: MigrationBatch, tokens: Sequence[SqlToken]) -> None:
    """Report a call of a function that could do anything. SQLite has no such functions."""
    if batch.dialect is not Dialect.SQLITE and (name := unknown_call(tokens)):
        batch.report("unknown", (name,), "the statement calls {}(), whose effects are not known")


def _target(batch: MigrationBatch, cursor: SqlCursor) -> KnownTable:
    """Read the table that a statement writes to."""
    if batch.dialect is Dialect.MYSQL:
        cursor.skip_all(*_MODIFIERS)
    if cursor.take("OR"):
        cursor.next()
    cursor.take_any("INTO", "FROM")
    name = cursor.table_name()
    if name[-1].lower() in _CATALOGS or name[:-1] in (("pg_catalog",), ("mysql",)):
        raise NotUnderstood(f"the statement changes the system table {shown(*name)} directly")
    table = batch.table(name)
    # A new view writes to tables that may be in use.
    return KnownTable(name) if table.is_view else table


def _select(batch: MigrationBatch, cursor: SqlCursor) -> None:
    if apply_set_config(batch, cursor):
        return
    if cursor.keys[-2:] == ["SETVAL", GROUP] and [each.key for each in cursor.tokens[-1].inner[1:3]] == [",", NUMBER]:
        batch.report("change-object", (), "a sequence is set to a constant, so it may return values that are in use")
    start = cursor.index
    check_calls(batch, cursor.rest())
    cursor.index = start
    if (cursor.has("FROM") and not _is_limited(cursor)) or "PG_SLEEP" in cursor.keys:
        batch.takes_long()
    is_locking = (cursor.has("FOR", "UPDATE") or cursor.has("FOR", "SHARE")) and not _is_limited(cursor)
    cursor.until(("INTO", "FROM"))
    if batch.dialect is Dialect.POSTGRES and cursor.take("INTO"):
        modifiers = cursor.skip_all("TEMP", "TEMPORARY", "UNLOGGED", "TABLE")
        create_table(batch, cursor.name(), is_temporary=bool(modifiers & {"TEMP", "TEMPORARY"}))
    elif is_locking and cursor.take("FROM"):
        batch.report_on(batch.table(cursor.table_name()), "lock", "every row of {} is locked")
    cursor.until(())


def _insert(batch: MigrationBatch, cursor: SqlCursor) -> None:
    table = _target(batch, cursor)
    if cursor.take("AS"):
        cursor.identifier()
    columns = []
    if cursor.peek() == GROUP and cursor.peek(1) not in ("", "ON", "RETURNING", "UNION"):
        columns = [batch.fold_token(token) for token in cursor.next().inner if token.is_name]
    if cursor.peek() not in ("VALUES", "VALUE", "SELECT", "WITH", "TABLE", "DEFAULT", "OVERRIDING", "SET", GROUP):
        raise NotUnderstood
    query = cursor.rest()
    source = SqlCursor(unwrapped(query), batch.dialect)
    if source.peek() == "WITH":
        check_query(batch, SqlCursor(source.tokens, batch.dialect))
    else:
        check_calls(batch, query)
    if source.has("FROM"):
        table.has_copied_rows = True
        batch.takes_long()
        check_copied_rows(batch, SqlCursor(source.tokens, batch.dialect))
        if source.has("DO", "UPDATE") or source.has("KEY", "UPDATE") or "REPLACE" in cursor.keys[:3]:
            message = "any number of rows of {} may be replaced, and they stay locked until the commit"
            batch.report_on(table, "whole-table", message, effects=MAY_BLOCK)
    record_copy(batch, table, columns, source)


def _is_limited(cursor: SqlCursor) -> bool:
    """Return True if the rest of the statement has a LIMIT, or a WHERE clause of its own that is not always true."""
    rest = SqlCursor(cursor.tokens[cursor.index :], cursor.dialect)
    if rest.has("LIMIT"):
        return True
    rest.until(("WHERE",))
    if not rest.take("WHERE"):
        return False
    condition = unwrapped(rest.until(("RETURNING", "ORDER")))
    if len(condition) == 3 and condition[1].key == "=":
        return condition[0] != condition[2]
    return [token.key for token in condition] not in ([], ["TRUE"], [NUMBER])


def _may_match_all(cursor: SqlCursor) -> bool:
    """Return True if the WHERE clause only joins tables and tests for NULL, as that of a backfill does."""
    rest = SqlCursor(cursor.tokens[cursor.index :], cursor.dialect)
    rest.until(("WHERE",))
    if rest.has("LIMIT") or not rest.take("WHERE"):
        return False
    terms = SqlCursor(unwrapped(rest.until(("RETURNING", "ORDER"))), cursor.dialect)
    while terms.peek():
        keys = [token.key for token in unwrapped(terms.until(("AND", "OR")))]
        terms.take_any("AND", "OR")
        is_join = len(keys) == 7 and keys[1::2] == [".", "=", "."]
        if not is_join and keys[-2:] != ["IS", "NULL"] and keys[-3:] != ["IS", "NOT", "NULL"]:
            return False
    return True


def check_copied_rows(batch: MigrationBatch, query: SqlCursor) -> None:
    """Check a query whose rows are stored in a table. MySQL locks the rows that it reads."""
    query.until(("FROM",))
    if batch.dialect is Dialect.MYSQL and query.take("FROM") and query.peek() != GROUP and not _is_limited(query):
        name = query.name()
        if name[0].lower() not in ("dual", "information_schema"):
            message = "writes to {} wait while its rows are copied, unless the isolation level is READ COMMITTED"
            batch.report_on(batch.table(name), "lock", message, remedy="copy the rows in batches")


def _joined_table(batch: MigrationBatch, cursor: SqlCursor) -> KnownTable | None:
    """Return an old table among those that MySQL's UPDATE or DELETE joins, because it can change any of them."""
    tables = SqlCursor(cursor.tokens[cursor.index :], cursor.dialect)
    while tables.peek() not in ("", "SET", "WHERE", "ORDER"):
        if tables.next().key in (",", "JOIN") and tables.peek() != GROUP:
            table = batch.table(tables.name())
            if not table.is_new:
                return table
    return None


def _check_rows(batch: MigrationBatch, table: KnownTable, cursor: SqlCursor, *, deletes: bool) -> None:
    """Check how many rows an UPDATE or a DELETE locks."""
    if table.name[-1].lower() in BOOKKEEPING:
        return
    if table.is_new and batch.dialect is Dialect.MYSQL:
        table = _joined_table(batch, cursor) or table
    verb = "deleted" if deletes else "updated"
    is_limited = _is_limited(cursor)
    has_join = batch.dialect is Dialect.MYSQL and cursor.has("JOIN")
    if not is_limited and not has_join:
        message = f"every row of {{}} is {verb}, and stays locked until the commit"
        batch.report_on(table, "whole-table", message, effects=MAY_BREAK_AND_BLOCKS if deletes else BLOCKS)
        return
    if not is_limited or _may_match_all(cursor):
        message = f"any number of rows of {{}} may be {verb}, and they stay locked until the commit"
        batch.report_on(table, "whole-table", message, effects=MAY_BLOCK)
    batch.takes_long()


def _update(batch: MigrationBatch, cursor: SqlCursor) -> None:
    table = _target(batch, cursor)
    if not cursor.has("SET"):
        raise NotUnderstood
    _check_rows(batch, table, cursor, deletes=False)
    rest = SqlCursor(cursor.rest(), batch.dialect)
    check_calls(batch, rest.tokens)
    if batch.dialect is Dialect.SQLITE and not _is_limited(rest) and rest.take("SET"):
        record_assignments(batch, table, SqlCursor(rest.until(("FROM", "WHERE")), batch.dialect))


def _delete(batch: MigrationBatch, cursor: SqlCursor) -> None:
    if not cursor.has("FROM"):
        raise NotUnderstood
    _check_rows(batch, _target(batch, cursor), cursor, deletes=True)
    check_calls(batch, cursor.rest())


def _merge(batch: MigrationBatch, cursor: SqlCursor) -> None:
    table = _target(batch, cursor)
    if cursor.has("THEN", "UPDATE") or cursor.has("THEN", "DELETE"):
        message = "MERGE may change every row of {}, and those rows stay locked until the commit"
        batch.report_on(table, "whole-table", message, effects=MAY_BLOCK)
    check_calls(batch, cursor.rest())


def copy(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check COPY, from after that word."""
    if cursor.peek() == GROUP:
        check_query(batch, cursor.group())
    else:
        _target(batch, cursor)
        cursor.take(GROUP)
    if not cursor.take_any("FROM", "TO"):
        raise NotUnderstood
    if cursor.peek() == "PROGRAM":
        raise NotUnderstood("COPY runs a program, whose effects are not known")
    cursor.rest()


def truncate(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Check TRUNCATE, from after that word."""
    cursor.take("TABLE")
    names = cursor.table_names()
    skip_wait(cursor)
    cascades = "CASCADE" in cursor.skip_all("RESTART", "CONTINUE", "IDENTITY", "CASCADE", "RESTRICT")
    for name in names:
        table = batch.table(name)
        message = "{} loses all its rows" + (", and so do the tables that refer to it" if cascades else "")
        if cascades:
            batch.report("truncate", name, message)
        else:
            batch.report_on(table, "truncate", message)
        batch.locks(table)


QUERIES: Final[dict[str, Callable[[MigrationBatch, SqlCursor], None]]] = {
    "SELECT": _select,
    "VALUES": _select,
    "TABLE": _select,
    "INSERT": _insert,
    "REPLACE": _insert,
    "UPDATE": _update,
    "DELETE": _delete,
    "MERGE": _merge,
}

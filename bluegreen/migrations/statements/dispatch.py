"""Passes each statement to the check for its first word. Anything without a check is reported as unknown."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from itertools import pairwise
from typing import Final

from attrs import evolve

from bluegreen.migrations.report import Dialect, Effect, MigrationError, MigrationScript
from bluegreen.migrations.statements import alter_and_drop, create, data, maintenance, session
from bluegreen.migrations.statements.batch import KnownColumn, MigrationBatch, shown
from bluegreen.migrations.syntax.cursor import NotUnderstood, SqlCursor
from bluegreen.migrations.syntax.tokens import COMMAND, GROUP, QUOTED, STRING, SqlStatement, read_statements

_BRANCHES: Final = ("BEGIN", "THEN", "ELSE", "LOOP")
_CHANGES: Final = ("ALTER", "DROP", "TRUNCATE")


def _harmless(_batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.rest()


def _comment(_batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.expect("ON")
    cursor.rest()


def _show(_batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.take("CREATE")
    cursor.rest()


def _start(batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.expect("TRANSACTION")
    session.begin(batch, cursor)


def _explain(batch: MigrationBatch, cursor: SqlCursor) -> None:
    # EXPLAIN ANALYZE runs its statement, so every explained statement is checked as if it ran.
    cursor.take(GROUP)
    cursor.skip_all("ANALYZE", "VERBOSE", "QUERY", "PLAN")
    data.check_query(batch, cursor)


def _load(_batch: MigrationBatch, cursor: SqlCursor) -> None:
    cursor.expect("DATA")
    cursor.rest()


def _do(batch: MigrationBatch, cursor: SqlCursor) -> None:
    """Report a DO block as unknown, and what it visibly breaks too, so that `--allow unknown` does not hide that."""
    body = "".join(token.text for token in cursor.tokens if token.key == STRING)
    # Each statement of the block may or may not run, so the batch only forgets the columns that it removes.
    inner = MigrationBatch(batch.dialect)
    inner.schema = batch.schema
    inner.members = batch.members
    with suppress(MigrationError):
        for statement in read_statements(MigrationScript(batch.file, body), batch.dialect):
            keys = pairwise(["BEGIN", *(token.key for token in statement.tokens)])
            starts = (index for index, (before, key) in enumerate(keys) if before in _BRANCHES and key in _CHANGES)
            if (start := next(starts, None)) is not None:
                check_statement(inner, SqlStatement(tokens=statement.tokens[start:]))
    for finding in inner.findings:
        if finding.rule in ("drop-column", "rename-column") and (table := batch.tables.get(batch.key(finding.name))):
            table.columns[finding.column] = KnownColumn()
            table.is_complete = False
    if not batch.statement.allowances.get("unknown"):
        breaking = (finding for finding in inner.findings if Effect.BREAKS in finding.effects)
        batch.findings += (evolve(finding, file=batch.file, statement=batch.statement) for finding in breaking)
    raise NotUnderstood("DO runs code that is not checked")


_Check = Callable[[MigrationBatch, SqlCursor], None]
_COMMON: Final[dict[str, _Check]] = {
    "CREATE": create.create,
    "ALTER": alter_and_drop.alter,
    "DROP": alter_and_drop.drop,
    "TRUNCATE": data.truncate,
    "BEGIN": session.begin,
    "START": _start,
    "COMMIT": session.commit,
    "END": session.commit,
    "ROLLBACK": session.rollback,
    "ABORT": session.rollback,
    "SET": session.set_variable,
    "RESET": session.reset,
    "DISCARD": session.reset,
    "GRANT": maintenance.grant,
    "REVOKE": maintenance.revoke,
    "LOCK": maintenance.lock,
    "VACUUM": maintenance.vacuum,
    "REINDEX": maintenance.reindex,
    "RENAME": maintenance.rename_tables,
    "EXPLAIN": _explain,
    "SHOW": _show,
    **dict.fromkeys(("ANALYZE", "ANALYSE", "SAVEPOINT", "RELEASE", "DEALLOCATE"), _harmless),
}
_CHECKS: Final[dict[Dialect, dict[str, _Check]]] = {
    Dialect.POSTGRES: {
        **_COMMON,
        "COPY": data.copy,
        "CLUSTER": maintenance.cluster,
        "REFRESH": maintenance.refresh,
        "COMMENT": _comment,
        "REASSIGN": maintenance.reassign,
        "DO": _do,
        **dict.fromkeys(("NOTIFY", "LISTEN", "UNLISTEN", "CHECKPOINT"), _harmless),
    },
    Dialect.MYSQL: {
        **_COMMON,
        "USE": session.use,
        "OPTIMIZE": maintenance.optimize,
        "REPAIR": maintenance.optimize,
        "LOAD": _load,
        "FLUSH": maintenance.flush,
        "UNLOCK": _harmless,
    },
    Dialect.SQLITE: {**_COMMON, "PRAGMA": session.pragma},
}
_RUN_CODE: Final = ("CALL", "EXECUTE", "PREPARE")


def check_statement(batch: MigrationBatch, statement: SqlStatement) -> None:
    """Add the findings of one statement to the batch."""
    cursor = SqlCursor(statement.tokens, batch.dialect)
    try:
        if statement.is_malformed:
            raise NotUnderstood("the statement has a stray bracket or backslash, or a semicolon inside brackets")
        _dispatch(batch, cursor)
        cursor.end()
    except NotUnderstood as error:
        batch.report("unknown", (), error.reason or f"{_describe(statement)} is not understood as {batch.dialect} SQL")
    if not batch.in_transaction:
        batch.transaction += 1


def _dispatch(batch: MigrationBatch, cursor: SqlCursor) -> None:
    head = cursor.peek()
    if head in data.QUERIES or head in ("WITH", GROUP):
        data.check_query(batch, cursor)
    elif head == COMMAND:
        session.check_psql_command(cursor.next().text)
    elif head in _RUN_CODE:
        raise NotUnderstood(f"{head} runs or prepares code that is not checked")
    elif check := _CHECKS[batch.dialect].get(cursor.next().key):
        check(batch, cursor)
    else:
        raise NotUnderstood


def _describe(statement: SqlStatement) -> str:
    """Name a statement by its first words. The rest may contain a password."""
    count = 2 if statement.tokens[0].key in ("CREATE", "ALTER", "DROP") else 1
    head = [shown(token.key) for token in statement.tokens[:count] if token.is_name and token.key != QUOTED]
    return " ".join(("this", *head, "statement"))

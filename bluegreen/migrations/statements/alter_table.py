"""Checks ALTER TABLE, one action at a time."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from bluegreen.migrations.report import Dialect
from bluegreen.migrations.rules import MAY_BLOCK, MAY_BREAK
from bluegreen.migrations.statements import columns, constraints
from bluegreen.migrations.statements.batch import KnownTable, MigrationBatch
from bluegreen.migrations.statements.tables import rename_table
from bluegreen.migrations.syntax.cursor import NotUnderstood, SqlCursor, words
from bluegreen.migrations.syntax.definitions import read_constraint, skip_wait, starts_constraint
from bluegreen.migrations.syntax.tokens import GROUP

_REWRITTEN: Final = ("rewrite", "the table {} is rewritten under a lock")
_ROWS_LEAVE: Final = ("truncate", "{} loses the rows of a partition")
_SECURED: Final = ("revoke", "row-level security hides the rows of {} that no policy grants")
_INHERITANCE: Final = ("change-object", "the parent of {} returns other rows than before")
# Actions that are known by their first words, each with its rule and message, or None if it is harmless.
_PHRASES: Final[dict[tuple[str, ...], tuple[str, str] | None]] = {
    ("SET", "TABLESPACE"): _REWRITTEN,
    ("SET", "LOGGED"): _REWRITTEN,
    ("SET", "UNLOGGED"): _REWRITTEN,
    ("SET", "ACCESS", "METHOD"): _REWRITTEN,
    ("SET", "WITHOUT", "CLUSTER"): None,
    ("SET", "WITHOUT", "OIDS"): None,
    ("SET", GROUP): None,
    ("RESET", GROUP): None,
    ("CLUSTER", "ON"): None,
    ("REPLICA", "IDENTITY", "NOTHING"): ("change-object", "updates and deletes of {} fail if a publication has it"),
    ("REPLICA", "IDENTITY"): None,
    ("ENABLE", "ROW", "LEVEL", "SECURITY"): _SECURED,
    ("FORCE", "ROW", "LEVEL", "SECURITY"): _SECURED,
    ("DISABLE", "ROW", "LEVEL", "SECURITY"): ("change-object", "policies no longer filter the rows of {}"),
    ("NO", "FORCE", "ROW", "LEVEL", "SECURITY"): ("change-object", "policies no longer filter {} for its owner"),
    ("OWNER", "TO"): ("revoke", "the previous owner of {} loses its privileges"),
    ("INHERIT",): _INHERITANCE,
    ("NO", "INHERIT"): _INHERITANCE,
    ("ENABLE", "KEYS"): None,
    ("DISABLE", "KEYS"): None,
    ("CONVERT", "TO"): ("rewrite", "the table {} is copied to convert its character set"),
    ("ORDER", "BY"): _REWRITTEN,
    ("PARTITION", "BY"): _REWRITTEN,
    ("REMOVE", "PARTITIONING"): _REWRITTEN,
    ("REORGANIZE", "PARTITION"): _REWRITTEN,
    ("COALESCE", "PARTITION"): _REWRITTEN,
    ("REBUILD", "PARTITION"): _REWRITTEN,
    ("OPTIMIZE", "PARTITION"): _REWRITTEN,
    ("ANALYZE", "PARTITION"): None,
    ("TRUNCATE", "PARTITION"): _ROWS_LEAVE,
    ("EXCHANGE", "PARTITION"): _ROWS_LEAVE,
    ("DISCARD", "TABLESPACE"): ("truncate", "{} loses all its rows"),
}
_METADATA_OPTIONS: Final = words("""
    AUTO_INCREMENT COMMENT CHARSET COLLATE STATS_PERSISTENT STATS_AUTO_RECALC STATS_SAMPLE_PAGES AVG_ROW_LENGTH MAX_ROWS
    MIN_ROWS ALGORITHM LOCK
""")
_REBUILDING_OPTIONS: Final = words("ENGINE ROW_FORMAT KEY_BLOCK_SIZE ENCRYPTION TABLESPACE PAGE_COMPRESSED")
_VIEW_OPTIONS: Final = words("SECURITY_INVOKER CHECK_OPTION")
# These actions, and SET with storage parameters, take a lock that lets reads and writes continue.
_WEAK_LOCKS: Final = ("VALIDATE", "RESET", "CLUSTER", "ATTACH")


def alter_table(batch: MigrationBatch, cursor: SqlCursor, modifiers: set[str]) -> None:
    """Check ALTER TABLE, from after those words. An action that is not understood does not hide the others."""
    cursor.take("IF", "EXISTS")
    table = batch.table(cursor.table_name())
    skip_wait(cursor)
    actions = _actions(cursor)
    options = _online_options(actions) if batch.dialect is Dialect.MYSQL else {}
    is_online = options.get("ALGORITHM") == "INSTANT" or options.get("LOCK") == "NONE" or "ONLINE" in modifiers
    first = len(batch.findings)
    is_locking = any(action.peek() not in _WEAK_LOCKS and not action.at("SET", GROUP) for action in actions)
    if is_locking:
        # The statement takes its strongest lock before its first action.
        table.locked_in_transaction = batch.transaction
    for action in actions:
        try:
            _check_action(batch, table, action, options.get("ALGORITHM", ""))
            action.end()
        except NotUnderstood as error:
            batch.report("unknown", table.name, error.reason or "an action of ALTER TABLE {} is not understood")
    if options.get("LOCK") in ("SHARED", "EXCLUSIVE") or options.get("ALGORITHM") == "COPY":
        message = "the ALGORITHM or LOCK clause blocks writes to {}"
        batch.report_on(table, "lock", message, remedy="use ALGORITHM=INPLACE, LOCK=NONE")
    for finding in batch.findings[first:] if is_online else ():
        finding.drop_locking()
    if "IGNORE" in modifiers:
        batch.report("unknown", table.name, "ALTER IGNORE deletes the rows of {} that do not fit the change")
    if is_locking and cursor.keys[-1] != "CONCURRENTLY":
        batch.locks(table)


def _actions(cursor: SqlCursor) -> list[SqlCursor]:
    """Split the rest into actions. MySQL's lists of partitions and ORDER BY columns have commas of their own."""
    actions: list[SqlCursor] = []
    in_list = False
    for action in cursor.split():
        if not (in_list and len(action.keys) == 1):
            actions.append(action)
            in_list = cursor.dialect is Dialect.MYSQL and (action.peek(1) == "PARTITION" or action.at("ORDER", "BY"))
    if not actions:
        raise NotUnderstood
    return actions


def _online_options(actions: list[SqlCursor]) -> dict[str, str]:
    return {action.keys[0]: action.keys[-1] for action in actions if action.peek() in ("ALGORITHM", "LOCK")}


def _check_action(batch: MigrationBatch, table: KnownTable, action: SqlCursor, algorithm: str) -> None:
    verb = action.peek()
    if verb in _VERBS:
        action.next()
        _VERBS[verb](batch, table, action)
    elif batch.dialect is Dialect.MYSQL and action.take_any("MODIFY", "CHANGE"):
        columns.redefine_column(batch, table, action, renames=verb == "CHANGE", algorithm=algorithm)
    elif action.take("SET", "SCHEMA"):
        rename_table(batch, table, (action.identifier(), table.name[-1]))
    elif action.at("SET", GROUP) and any(token.key in _VIEW_OPTIONS for token in action.tokens[1].inner):
        action.rest()
        batch.report_on(table, "change-object", "the view {} checks privileges or writes differently")
    elif phrase := next((phrase for phrase in _PHRASES if action.take(*phrase)), None):
        action.rest()
        if finding := _PHRASES[phrase]:
            batch.report_on(table, *finding)
    elif action.take_any("ENABLE", "DISABLE"):
        action.take_any("ALWAYS", "REPLICA")
        if not action.take_any("TRIGGER", "RULE"):
            raise NotUnderstood
        action.identifier()
        batch.report_on(table, "trigger", f"a trigger or rule of {{}} is {verb.lower()}d")
    elif batch.dialect is Dialect.MYSQL and verb:
        _table_options(batch, table, action)
    else:
        raise NotUnderstood


def _table_options(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    while action.peek():
        action.take("DEFAULT")
        option = "CHARSET" if action.take("CHARACTER", "SET") else action.next().key
        if option != "FORCE":
            action.take("=")
            action.next()
        if option == "FORCE" or option in _REBUILDING_OPTIONS:
            message = "the table {} is rebuilt, which blocks writes unless the server can do it online"
            batch.report_on(table, "rewrite", message, effects=MAY_BLOCK, remedy=constraints.ONLINE_REMEDY)
        elif option not in _METADATA_OPTIONS:
            raise NotUnderstood


def _add(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    if batch.dialect is Dialect.MYSQL and action.take("PARTITION"):
        if not action.take(GROUP):
            action.expect("PARTITIONS", "0")
            batch.report_on(table, *_REWRITTEN)
        return
    if action.at("SYSTEM", "VERSIONING") or action.at("PERIOD", "FOR"):
        raise NotUnderstood
    action.take("COLUMN")
    for element in action.group().split() if action.peek() == GROUP else [action]:
        if starts_constraint(element):
            constraints.add_constraint(batch, table, read_constraint(element))
        else:
            columns.add_column(batch, table, element)


def _drop(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    is_mysql = batch.dialect is Dialect.MYSQL
    if action.take("PRIMARY", "KEY"):
        constraints.drop_constraint(batch, table, "")
        return
    kind = action.take_any("COLUMN", "CONSTRAINT", *(("CHECK", "INDEX", "KEY", "PARTITION") if is_mysql else ()))
    if not kind and action.take("FOREIGN", "KEY"):
        kind = "CONSTRAINT"
    if_exists = action.take("IF", "EXISTS")
    name = action.identifier()
    action.take_any("CASCADE", "RESTRICT")
    if kind in ("CONSTRAINT", "CHECK"):
        constraints.drop_constraint(batch, table, name)
    elif kind in ("INDEX", "KEY"):
        constraints.drop_index(batch, (name,), table)
    elif kind == "PARTITION":
        batch.report_on(table, *_ROWS_LEAVE)
    else:
        columns.drop_column(batch, table, name, if_exists=if_exists)


def _alter(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    is_mysql = batch.dialect is Dialect.MYSQL
    if action.take_any("CONSTRAINT", "CHECK"):
        action.rest()
        remedy = "make sure that the old revision's writes satisfy it"
        batch.report_on(
            table, "constraint", "a constraint of {} is enforced differently", effects=MAY_BREAK, remedy=remedy
        )
    elif is_mysql and action.take_any("INDEX", "KEY"):
        action.identifier()
        action.skip_all("VISIBLE", "INVISIBLE", "NOT", "IGNORED")
    else:
        action.take("COLUMN")
        columns.alter_column(batch, table, action)


def _rename(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    is_mysql = batch.dialect is Dialect.MYSQL
    kind = action.take_any("COLUMN", "CONSTRAINT", *(("INDEX", "KEY") if is_mysql else ()))
    if not kind and (action.take_any("TO", "AS") or (is_mysql and not action.has("TO"))):
        name = action.name()
        rename_table(batch, table, name if is_mysql else (*table.name[:-1], name[-1]))
        return
    old = action.identifier()
    action.expect("TO")
    new = action.identifier()
    if kind in ("", "COLUMN"):
        columns.rename_column(batch, table, old, new)
    elif kind == "CONSTRAINT":
        constraints.rename_constraint(batch, table, old, new)
    elif index := table.constraints.pop(batch.fold(old), None):
        table.constraints[batch.fold(new)] = index


def _validate(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    action.expect("CONSTRAINT")
    constraints.validate_constraint(batch, table, action.identifier())


def _attach(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    action.expect("PARTITION")
    partition = batch.table(action.name())
    action.rest()
    message = "{} is scanned under a lock, unless a CHECK constraint proves the partition's bounds"
    remedy = "add a matching CHECK constraint NOT VALID, and VALIDATE it first"
    batch.report_on(partition, "rewrite", message, effects=MAY_BLOCK, remedy=remedy)
    batch.locks(partition)
    # If the old revision uses one of the two tables, changes to the other now reach it too.
    if partition.is_new != table.is_new:
        (partition if partition.is_new else table).expose()


def _detach(batch: MigrationBatch, table: KnownTable, action: SqlCursor) -> None:
    action.expect("PARTITION")
    action.name()
    action.take_any("CONCURRENTLY", "FINALIZE")
    batch.report_on(table, *_ROWS_LEAVE)


_VERBS: Final[dict[str, Callable[[MigrationBatch, KnownTable, SqlCursor], None]]] = {
    "ADD": _add,
    "DROP": _drop,
    "ALTER": _alter,
    "RENAME": _rename,
    "VALIDATE": _validate,
    "ATTACH": _attach,
    "DETACH": _detach,
}

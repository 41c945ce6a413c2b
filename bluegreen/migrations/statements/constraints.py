"""Checks constraints and indexes."""

from __future__ import annotations

import re
from collections.abc import Sequence

from bluegreen.migrations.report import Dialect, Effect
from bluegreen.migrations.rules import BLOCKS, MAY_BLOCK, MAY_BREAK, MAY_BREAK_AND_BLOCKS, NOTE, RULES
from bluegreen.migrations.statements.batch import KnownColumn, KnownConstraint, KnownTable, MigrationBatch, shown
from bluegreen.migrations.syntax.column_types import ColumnType
from bluegreen.migrations.syntax.cursor import QualifiedName, SqlCursor, unwrapped
from bluegreen.migrations.syntax.definitions import ConstraintDefinition
from bluegreen.migrations.syntax.expressions import names_in
from bluegreen.migrations.syntax.tokens import GROUP, NUMBER, SqlToken

ONLINE_REMEDY = "end the statement with ALGORITHM=INPLACE, LOCK=NONE, so that the server refuses instead of blocking"
_NO_DUPLICATES = "make sure that the old revision writes no duplicates"
_SATISFIED = "make sure that the old revision's writes satisfy it"
# How PostgreSQL, Prisma, Django, Alembic and Knex name unique indexes.
_UNIQUE_NAME = re.compile(r"^(?:uq|uniq|unique)_|[_.](?:key|uq|uniq|unique)(?:_idx|_index)?$", re.IGNORECASE)
_NEVER_IN_QUERIES = re.compile(r"(?:^|_)(?:fk|fkey|foreign|ck|check)(?:_|$)", re.IGNORECASE)


def add_constraint(
    batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition, *, column: str = ""
) -> None:
    """Check a constraint that is added to a table. `column` is the new column in whose definition it stands."""
    nullable = [each for each in _key_columns(batch, table, constraint) if not each.not_null]
    if any(each.may_stay_null for each in nullable):
        message = "a primary key makes a new column of {} NOT NULL, so the old revision's inserts fail"
        batch.report_on(table, "add-required", message)
    known = remember_constraint(batch, table, constraint, is_validated=constraint.is_validated)
    old, replaced = table.dropped_constraints.get(batch.fold(constraint.name), (None, None))
    if constraint.kind in ("PRIMARY", "UNIQUE"):
        _add_unique(batch, table, constraint, column, forbids_null=bool(nullable))
        is_same_key = old and old.unique_columns and old.unique_columns == known.unique_columns
        has_no_gap = old and old.dropped_in_transaction == batch.transaction
        if replaced and is_same_key and has_no_gap:
            replaced.withdraw()
            known.is_new = False
    elif constraint.kind in ("FULLTEXT", "SPATIAL"):
        report_special_index(batch, table)
    elif constraint.kind != "INDEX":
        _add_condition(batch, table, constraint, column)
        if known.keeps(old) and table.findings[-1].effects == MAY_BREAK_AND_BLOCKS:
            table.findings[-1].effects = BLOCKS
        if replaced:
            replaced.withdraw()
            known.is_new = False


def remember_constraint(
    batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition, *, is_validated: bool
) -> KnownConstraint:
    """Record a new constraint of a table, and return what is known of it."""
    known = KnownConstraint(_not_null_columns(batch, table, constraint), is_plain_index=constraint.kind == "INDEX")
    batch.created.append(known)
    columns = [batch.fold_token(token) for token in constraint.body if token.is_name]
    default_name = "_".join([table.name[-1], *columns, "fkey" if constraint.references else "key"])
    if constraint.references:
        targets = map(batch.fold_token, constraint.referenced_columns)
        known.link = (*batch.key(constraint.references), *columns, *targets)
        known.allows = constraint.allows
        if batch.dialect is not Dialect.MYSQL and default_name not in table.constraints:
            constraint.name = constraint.name or default_name
    elif constraint.kind in ("PRIMARY", "UNIQUE") and not constraint.allows:
        known.unique_columns = frozenset(columns)
        if constraint.kind == "PRIMARY":
            default_name = f"{table.name[-1]}_pkey"
        if batch.dialect is Dialect.POSTGRES and columns and default_name not in table.constraints:
            constraint.name = constraint.name or default_name
        batch.unique_keys[constraint.name or default_name] = _indexed_columns(batch, table, constraint.body)
    if constraint.name:
        table.constraints[batch.fold(constraint.name)] = known
    elif constraint.kind == "UNIQUE" and constraint.body and batch.dialect is Dialect.MYSQL:
        # MySQL names the index after its first column.
        table.constraints.setdefault(batch.fold_token(constraint.body[0]), known)
    for column in _key_columns(batch, table, constraint):
        column.not_null = True
        if batch.dialect is Dialect.SQLITE and column.type == ColumnType("int") and len(constraint.body) == 1:
            column.is_filled = True  # It is the rowid.
    if is_validated:
        _mark_validated(known)
    return known


def _key_columns(batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition) -> list[KnownColumn]:
    """Return the known columns of a primary key, or none for another constraint."""
    names = map(batch.fold_token, constraint.body if constraint.kind == "PRIMARY" else ())
    return [table.columns[name] for name in names if name in table.columns]


def report_special_index(batch: MigrationBatch, table: KnownTable) -> None:
    """Report a MySQL FULLTEXT or SPATIAL index, which cannot be built online."""
    message = "writes to {} wait while a FULLTEXT or SPATIAL index is built"
    batch.report_on(table, "index", message, remedy="build it in a maintenance window, or with an online tool")


def _indexed_columns(batch: MigrationBatch, table: KnownTable, body: Sequence[SqlToken]) -> set[KnownColumn]:
    """Return the columns of a key. An expression or an unknown column is equal to no other."""
    parts = [part for part in SqlCursor(body, batch.dialect).split() if part.keys]
    names = (batch.fold_token(part.tokens[0]) if part.keys[1:] in ([], ["ASC"], ["DESC"]) else "" for part in parts)
    return {table.columns.get(name, KnownColumn()) for name in names}


def _stays_unique(batch: MigrationBatch, columns: set[KnownColumn]) -> bool:
    """Return True if the old revision cannot write duplicates to a key in which NULLs are distinct."""
    is_widened = any(key and key <= columns for key in batch.dropped_keys)
    has_distinct_column = any(each.stays_null or (each.is_new and each.is_serial) for each in columns)
    return is_widened or has_distinct_column


def _is_satisfied(batch: MigrationBatch, table: KnownTable, condition: Sequence[SqlToken]) -> bool:
    """Return True if a CHECK accepts the NULL or the default that the old revision leaves in new columns."""
    columns = [table.columns.get(batch.fold_token(name), KnownColumn()) for name in names_in(condition)]
    keys = [token.key for token in condition]
    if not columns or not columns[0].is_new:
        return False
    if len(columns) == 1 and condition[0].is_name and keys[1:] in (["IN", GROUP], [">", "=", NUMBER]):
        values = SqlCursor(unwrapped(condition[-1:]), batch.dialect).split()
        return columns[0].stays_null or any(list(value.tokens) == list(columns[0].default) for value in values)
    is_optional = condition[0].is_name and keys[1:4] == ["IS", "NULL", "OR"]
    return all(column.stays_null for column in (columns[:1] if is_optional else columns))


def _add_unique(
    batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition, column: str, *, forbids_null: bool
) -> None:
    is_primary = constraint.kind == "PRIMARY"
    what = "a primary key" if is_primary else "a unique constraint"
    if constraint.index:
        is_reported = batch.key((*table.name[:-1], constraint.index)) in batch.indexes
        if is_primary:
            message = "a primary key makes its columns in {} NOT NULL, which scans the table unless they are already"
            remedy = "make the columns NOT NULL first"
            batch.report_on(table, "unique", message, effects=(Effect.MAY_BREAK, Effect.MAY_BLOCK), remedy=remedy)
        elif not is_reported:
            batch.report_on(table, "unique", f"{what} is added to {{}}", effects=MAY_BREAK, remedy=_NO_DUPLICATES)
        return
    columns = _indexed_columns(batch, table, constraint.body)
    may_be_null = any(each.stays_null or not each.not_null for each in columns)
    may_reject_null = forbids_null or (is_primary and may_be_null) or constraint.nulls_are_equal
    is_safe = not may_reject_null and _stays_unique(batch, columns)
    is_postgres = batch.dialect is Dialect.POSTGRES
    effects = (() if is_safe else MAY_BREAK) + (BLOCKS if is_postgres else ())
    message = f"{what} is added to {{}}" + (", and its index is built under a lock" if is_postgres else "")
    remedy = "" if is_postgres else _NO_DUPLICATES
    batch.report_on(table, "unique", message, column=column, effects=effects, remedy=remedy)


def _add_condition(batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition, column: str) -> None:
    if constraint.kind == "FOREIGN":
        is_safe = any(each.stays_null for each in _indexed_columns(batch, table, constraint.body))
        if table.is_new or is_safe:
            check_reference(batch, table, constraint)
        # There is nothing to validate in a column that is added without a default.
        is_empty = bool(column) and is_safe and batch.dialect is not Dialect.MYSQL
        scans = constraint.is_validated and not is_empty and batch.checks_foreign_keys
    else:
        is_safe = constraint.kind == "CHECK" and _is_satisfied(batch, table, unwrapped(constraint.body))
        scans = constraint.is_validated
    kind = {"FOREIGN": "a FOREIGN KEY", "NULL": "a NOT NULL", "EXCLUDE": "an EXCLUDE"}.get(constraint.kind, "a CHECK")
    message = f"{kind} constraint is added to {{}}" + (", and every row is checked under a lock" if scans else "")
    remedy = _scan_remedy(batch, constraint) if scans else _SATISFIED
    # MariaDB does not check existing rows against the CHECK of a new column.
    locking = MAY_BLOCK if column and batch.dialect is Dialect.MYSQL else BLOCKS
    effects = (() if is_safe else MAY_BREAK) + (locking if scans else ())
    finding = batch.report_on(table, "constraint", message, column=column, effects=effects, remedy=remedy)
    required = _not_null_columns(batch, table, constraint)
    if not table.is_new and any(each.may_stay_null for each in required):
        finding.effects = (Effect.BREAKS, *effects[1:])
        finding.message += "; it forbids NULL in a new column, so the old revision's inserts fail"
        finding.remedy = "give the column a DEFAULT, or add the constraint once every revision writes the column"


def _scan_remedy(batch: MigrationBatch, constraint: ConstraintDefinition) -> str:
    if batch.dialect is Dialect.POSTGRES and constraint.kind != "EXCLUDE":
        return RULES["constraint"].remedy
    if batch.dialect is Dialect.MYSQL and constraint.kind == "FOREIGN":
        return f"{_SATISFIED}; check the existing rows with a query, and SET foreign_key_checks = 0 before you add it"
    return f"{_SATISFIED}, and {RULES['rewrite'].remedy}"


def check_reference(batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition) -> None:
    """Check a foreign key that only the new revision fills, for its effect on the referenced table."""
    parent = batch.table(constraint.references)
    if parent.is_new or parent.may_be_new:
        return
    if "DELETE" not in constraint.allows:
        message = f"a new foreign key in {{}} can stop the old revision from deleting rows of {shown(*parent.name)}"
        remedy = "add ON DELETE CASCADE or ON DELETE SET NULL, or make sure that it deletes no referenced rows"
        finding = batch.report("constraint", table.name, message, effects=MAY_BREAK, remedy=remedy)
        table.constraints.get(batch.fold(constraint.name), KnownConstraint()).finding = finding
    if table.is_new and table.has_copied_rows and constraint.is_validated and batch.dialect is Dialect.POSTGRES:
        message = f"writes to {shown(*parent.name)} wait while the rows of {{}} are checked against it"
        batch.report("constraint", table.name, message, effects=BLOCKS)
    batch.locks(parent)


def _not_null_columns(batch: MigrationBatch, table: KnownTable, constraint: ConstraintDefinition) -> list[KnownColumn]:
    """Return the columns of a condition such as `a IS NOT NULL AND b IS NOT NULL`."""
    if constraint.kind == "NULL":
        return [table.columns.setdefault(batch.fold_token(constraint.body[0]), KnownColumn())]
    condition = SqlCursor(unwrapped(constraint.body), batch.dialect)
    if constraint.kind != "CHECK" or any(key in condition.keys for key in ("OR", "BETWEEN", "CASE")):
        return []
    columns = []
    while condition.peek():
        term = unwrapped(condition.until(("AND",)))
        condition.take("AND")
        if [token.key for token in term[1:]] == ["IS", "NOT", "NULL"]:
            columns.append(table.columns.setdefault(batch.fold_token(term[0]), KnownColumn()))
    return columns


def _mark_validated(constraint: KnownConstraint) -> None:
    if not constraint.is_validated:
        constraint.is_validated = True
        for column in constraint.not_null:
            column.not_null_checks += 1


def validate_constraint(batch: MigrationBatch, table: KnownTable, name: str) -> None:
    """Check VALIDATE CONSTRAINT, which blocks only while the lock of another action is held."""
    constraint = table.constraints.get(batch.fold(name))
    if table.locked_in_transaction == batch.transaction and not (constraint and constraint.is_validated):
        message = "a constraint of {} is validated while the same statement or transaction holds a stronger lock"
        batch.report_on(table, "constraint", message, effects=BLOCKS, remedy="validate it in a transaction of its own")
    if constraint:
        _mark_validated(constraint)
    else:
        table.has_validated_unseen = True


def rename_constraint(batch: MigrationBatch, table: KnownTable, old: str, new: str) -> None:
    """Check RENAME CONSTRAINT. Queries can name a constraint, unless it is a foreign key or a check."""
    if constraint := table.constraints.pop(batch.fold(old), None):
        table.constraints[batch.fold(new)] = constraint
    if not (constraint and constraint.is_new) and not _NEVER_IN_QUERIES.search(old):
        message = f"{{}} gets a new name for its constraint {shown(old)}"
        remedy = "check that the old revision does not name it in ON CONFLICT ON CONSTRAINT"
        batch.report_on(table, "rename-object", message, effects=MAY_BREAK, remedy=remedy)


def drop_constraint(batch: MigrationBatch, table: KnownTable, name: str) -> None:
    """Check that a constraint is dropped. An empty name stands for MySQL's primary key."""
    batch.dropped_keys.append(batch.unique_keys.pop(name or f"{table.name[-1]}_pkey", set()))
    if constraint := table.constraints.pop(batch.fold(name), None):
        constraint.dropped_in_transaction = batch.transaction
        for column in constraint.not_null:
            column.not_null_checks -= constraint.is_validated
        is_redundant = constraint.not_null and all(column.not_null for column in constraint.not_null)
        if constraint.is_new or is_redundant:
            return
    if name:
        finding = batch.report_on(table, "drop-constraint", f"{{}} loses its constraint {shown(name)}")
        table.dropped_constraints[batch.fold(name)] = (constraint, finding)
    else:
        batch.report_on(table, "drop-constraint", "{} loses its primary key", effects=MAY_BREAK_AND_BLOCKS)


def drop_index(batch: MigrationBatch, name: QualifiedName, table: KnownTable | None) -> None:
    """Check that an index is dropped, which matters if it is unique. Without its definition, its name decides."""
    key = ("INDEX", batch.key(name), None)
    batch.dropped_keys.append(batch.unique_keys.pop(name[-1], set()))
    known = table.constraints.pop(batch.fold(name[-1]), None) if table else None
    is_unique = not known.is_plain_index if known else batch.indexes.pop(key[1], None)
    if key in batch.new_objects or (table and table.is_new) or (known and known.is_new):
        batch.new_objects.discard(key)
    elif table and name[-1].upper() == "PRIMARY":
        drop_constraint(batch, table, "")
    elif is_unique or (is_unique is None and _UNIQUE_NAME.search(name[-1])):
        message = (
            f"the index {shown(*name)} is dropped, and {'' if is_unique else 'its name suggests that '}it is unique"
        )
        finding = batch.report("drop-constraint", table.name if table else name, message)
        batch.vacated_objects[key] = (finding, None)
    elif is_unique is None:
        message = f"the index {shown(*name)} is dropped, which can break the old revision if it is unique"
        remedy = "check that it is not unique, or pass the earlier migrations too, with --since"
        batch.report("drop-constraint", table.name if table else name, message, effects=NOTE, remedy=remedy)


def create_index(batch: MigrationBatch, cursor: SqlCursor, modifiers: set[str]) -> None:
    """Check CREATE INDEX, from after the word INDEX."""
    is_concurrent = cursor.take("CONCURRENTLY")
    may_exist = cursor.take("IF", "NOT", "EXISTS")
    name = () if cursor.peek() == "ON" else cursor.name()
    if cursor.take("USING"):
        cursor.next()
    cursor.expect("ON")
    # ON ONLY creates the index of a partitioned table without building it.
    is_only = cursor.peek() == "ONLY"
    table = batch.table(cursor.table_name())
    if cursor.take("USING"):
        cursor.next()
    columns = _indexed_columns(batch, table, cursor.group().tokens)
    is_safe = not cursor.has("NULLS", "NOT", "DISTINCT") and _stays_unique(batch, columns)
    options = {token.key for token in cursor.rest()}
    if name:
        dropped = batch.vacated_objects.get(("INDEX", batch.key((*table.name[:-1], name[-1])), None))
        is_redundant = table.is_new or not is_safe
        if dropped and "UNIQUE" in modifiers and is_redundant:
            dropped[0].withdraw()  # One warning must remain, because an upsert needs the exact key.
        batch.unique_keys.setdefault(name[-1], columns if "UNIQUE" in modifiers and "WHERE" not in options else set())
        _remember_index(batch, table, name[-1], is_unique="UNIQUE" in modifiers, may_exist=may_exist)
    is_locking = batch.dialect is not Dialect.MYSQL and not is_concurrent
    remedy = RULES["index"].remedy if batch.dialect is Dialect.POSTGRES else "build it when there are few writes"
    locking = ((Effect.MAY_BLOCK,) if is_only else BLOCKS) if is_locking else ()
    if "UNIQUE" in modifiers and not is_safe:
        message = "a unique index is added to {}" + (", and writes wait while it is built" if locking else "")
        remedy = _NO_DUPLICATES + (f", and {remedy.replace('INDEX', 'UNIQUE INDEX')}" if locking else "")
        batch.report_on(table, "unique", message, effects=MAY_BREAK + locking, remedy=remedy)
    elif locking:
        message = "writes to {} wait while the index is built" + (", unless it is partitioned" if is_only else "")
        batch.report_on(table, "index", message, effects=locking, remedy=remedy)
    if is_concurrent and batch.in_transaction:
        batch.report("index", table.name, "PostgreSQL refuses CONCURRENTLY inside a transaction", effects=NOTE)
    if batch.dialect is Dialect.MYSQL:
        _check_mysql_index(batch, table, modifiers, options)
    elif is_locking:
        batch.locks(table)


def _remember_index(batch: MigrationBatch, table: KnownTable, name: str, *, is_unique: bool, may_exist: bool) -> None:
    key = ("INDEX", batch.key((*table.name[:-1], name)), None)
    dropped = batch.vacated_objects.pop(key, None)
    is_created = table.is_new or not may_exist
    if is_created and not (dropped and is_unique):
        batch.new_objects.add(key)
    if batch.dialect is Dialect.MYSQL and is_created:
        # In MySQL, the indexes of different tables can have the same name.
        known = table.constraints[batch.fold(name)] = KnownConstraint(is_new=not dropped, is_plain_index=not is_unique)
        batch.created.append(known)
        batch.new_objects.discard(key)
    elif is_created or is_unique:
        batch.indexes[key[1]] = is_unique


def _check_mysql_index(batch: MigrationBatch, table: KnownTable, modifiers: set[str], options: set[str]) -> None:
    if options & {"COPY", "SHARED", "EXCLUSIVE"} and "NONE" not in options:
        remedy = "end the statement with ALGORITHM=INPLACE LOCK=NONE"
        batch.report_on(table, "index", "writes to {} wait while the index is built", remedy=remedy)
    elif modifiers & {"FULLTEXT", "SPATIAL"} and "NONE" not in options:
        report_special_index(batch, table)

"""Follows tables that are created, dropped, renamed, or replaced by a copy."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from bluegreen.migrations.report import Dialect, Effect
from bluegreen.migrations.rules import MAY_BREAK, MAY_BREAK_AND_BLOCKS
from bluegreen.migrations.statements.batch import KnownColumn, KnownTable, MigrationBatch, NameKey, TableCopy, shown
from bluegreen.migrations.statements.constraints import check_reference, remember_constraint
from bluegreen.migrations.syntax.cursor import NotUnderstood, QualifiedName, SqlCursor, levels
from bluegreen.migrations.syntax.definitions import (
    ConstraintDefinition,
    read_column,
    read_constraint,
    starts_constraint,
)
from bluegreen.migrations.syntax.tokens import GROUP, SqlToken

_CONSTANTS = ("NULL", "TRUE", "FALSE", "CURRENT_TIMESTAMP", "CURRENT_DATE", "CURRENT_TIME")


def create_table(
    batch: MigrationBatch, name: QualifiedName, *, if_not_exists: bool = False, is_temporary: bool = False
) -> KnownTable:
    """Record a CREATE TABLE, and return the table that its definition describes."""
    if is_temporary:
        batch.temporary.add(batch.key(name)[1])
    key = batch.key(name)
    is_free = is_temporary or key in batch.vacated_tables or batch.in_new_schema(key) or batch.is_unmentioned(key)
    if key in batch.vacated_tables and batch.dropped_nothing(key, batch.vacated_tables[key][1]):
        dropped, finding = batch.vacated_tables.pop(key)
        dropped.is_new = True
        finding.withdraw()
    if if_not_exists and (key in batch.tables or not is_free):
        # The definition says nothing about a table that exists already.
        declared = KnownTable(name, is_new=True)
        if key not in batch.tables:
            batch.add_table(KnownTable(name, may_be_new=True, declared_columns=declared.columns))
        return declared
    return batch.add_table(KnownTable(name, is_new=True))


def define_table(batch: MigrationBatch, table: KnownTable, elements: SqlCursor) -> None:
    """Remember a new table's columns and constraints, and check its foreign keys."""
    table.is_complete = True
    for element in elements.split():
        constraints: list[ConstraintDefinition] = []
        try:
            if starts_constraint(element):
                while element.peek():
                    constraints.append(read_constraint(element))
            elif element.peek() == "LIKE":
                table.is_complete = False
            else:
                column = read_column(element)
                known = KnownColumn(True, column.type, column.not_null, column.is_filled, column.is_computed)
                table.columns[batch.fold(column.name)] = known
                constraints = column.constraints
                if column.generated == "IDENTITY" and batch.tables.get(batch.key(table.name)) is table:
                    sequence = (*table.name[:-1], f"{table.name[-1]}_{column.name}_seq")
                    batch.new_objects.add(("SEQUENCE", batch.key(sequence), None))
        except NotUnderstood:
            table.is_complete = False
            # Only a foreign key reaches beyond the new table.
            if "REFERENCES" in element.keys:
                raise
        for constraint in constraints:
            remember_constraint(batch, table, constraint, is_validated=True)
            if constraint.references and batch.key(constraint.references) != batch.key(table.name):
                check_reference(batch, table, constraint)


def drop_table(batch: MigrationBatch, name: QualifiedName, message: str = "the table {} is dropped") -> None:
    """Check that a table is dropped."""
    table = batch.table(name)
    finding = batch.report_on(table, "drop-table", message)
    batch.locks(table)
    batch.forget_table(name)
    while table.dropped_constraints:
        table.dropped_constraints.popitem()[1][1].withdraw()
    if not table.is_new:
        batch.vacated_tables.setdefault(batch.key(name), (table, finding))


def rename_table(batch: MigrationBatch, table: KnownTable, new_name: QualifiedName) -> None:
    """Check that a table gets another name or schema."""
    old_key = batch.key(table.name)
    new_key = batch.key(new_name)
    if old_key == new_key:
        return
    if table.copy and new_key in batch.vacated_tables and batch.vacated_tables[new_key][0] is table.copy.source:
        # A table that is filled and then takes the place of another is the temporary table of a rebuild.
        table.is_new = True
        table.may_be_new = False
        table.columns = table.declared_columns or table.columns
        while table.findings:
            if Effect.BREAKS not in (earlier := table.findings.pop()).effects:
                earlier.withdraw()
    finding = batch.report_on(table, "rename-table", f"the table {{}} is renamed to {shown(*new_name)}")
    if not table.is_new:
        batch.vacated_tables.setdefault(old_key, (table, finding))
    batch.locks(table)
    batch.forget_table(table.name)
    batch.tables[new_key] = table
    table.name = new_name
    if new_key not in batch.vacated_tables:
        return
    previous, vacating = batch.vacated_tables[new_key]
    if previous is table and vacating.file == batch.file:
        vacating.withdraw()
        finding.withdraw()
        del batch.vacated_tables[new_key]
    elif table.is_new and not _check_rebuild(batch, table, old_key):
        table.expose()


def record_copy(batch: MigrationBatch, table: KnownTable, columns: Sequence[str], query: SqlCursor) -> None:
    """Remember that a new table is filled by `SELECT ... FROM` one other table. Ignore any other query."""
    was_created = table.is_new or table.is_complete or table.declared_columns
    if not was_created or batch.dialect is not Dialect.SQLITE or not query.take("SELECT"):
        return
    items = [item.tokens for item in SqlCursor(query.until(("FROM",)), batch.dialect).split()]
    with suppress(NotUnderstood):
        query.expect("FROM")
        source = batch.table(query.name())
        is_partial = any(query.has(key) for key in ("WHERE", "JOIN", "LIMIT", "GROUP"))
        targets = list(columns or table.columns or table.declared_columns)
        star = next((index for index, item in enumerate(reversed(items)) if item and item[-1].key == "*"), None)
        values = dict(zip(targets, items, strict=False)) if star is None else None
        if source.copy and (source.is_new or batch.key(source.copy.source.name) == batch.key(table.name)):
            # The rows come through a temporary table, which may have lost columns.
            values = values or source.copy.values
            is_partial |= source.copy.is_partial
            source = source.copy.source
        table.copy = TableCopy(source, values, is_partial, set(targets[-star:] if star else ()))
        _check_rebuild(batch, table, batch.key(source.name))


def _check_rebuild(batch: MigrationBatch, table: KnownTable, temporary: NameKey) -> bool:
    """Check a copy that has taken the name of its source. Return False if the table is no such copy."""
    key = batch.key(table.name)
    copy = table.copy
    if copy is None or key not in batch.vacated_tables or batch.vacated_tables[key][0] is not copy.source:
        return False
    vacating = batch.vacated_tables.pop(key)[1]
    leftover, drop = batch.vacated_tables.get(temporary, (None, None))
    was_never_created = batch.has_history and leftover and leftover.is_assumed
    if was_never_created and drop and drop.statement.tokens[2].key == "IF":
        drop.withdraw()  # DROP TABLE IF EXISTS only cleared the temporary name.
    table.is_new = False
    table.copy = None
    copy.source.is_new = True
    batch.created.append(table)
    vacating.turn_into("rebuild", f"the table {shown(*table.name)} is replaced by a copy")
    vacating.effects = MAY_BREAK_AND_BLOCKS
    if copy.is_partial:
        vacating.effects = (Effect.UNKNOWN, Effect.BLOCKS)
        vacating.message += " of only some of its rows"
    elif copy.values is not None and batch.announced_drops is None and not copy.source.is_complete:
        vacating.effects = (Effect.UNKNOWN, Effect.BLOCKS)
        vacating.message += ", and the script does not show whether the copy leaves a column out"
    else:
        vacating.message += ", whose types, defaults and constraints may differ"
    for constraint in table.constraints.values():
        if constraint.finding and any(map(constraint.keeps, copy.source.constraints.values())):
            constraint.finding.withdraw()
    _drop_unique_keys(batch, table, copy.source)
    _compare_columns(batch, table, copy)
    return True


def _drop_unique_keys(batch: MigrationBatch, table: KnownTable, source: KnownTable) -> None:
    """Record the keys that go with the source of a copy, so that creating them again is no new restriction."""
    copies = {old: table.columns.get(name, KnownColumn()) for name, old in source.columns.items()}
    for name, key in list(batch.unique_keys.items()):
        if key and key <= copies.keys():
            del batch.unique_keys[name]
            batch.dropped_keys.append({copies[old] if copies[old].type == old.type else old for old in key})


def _compare_columns(batch: MigrationBatch, table: KnownTable, copy: TableCopy) -> None:
    old_columns = copy.source.columns
    kept = set(table.columns)
    for name, column in table.columns.items():
        value = None if copy.values is None else copy.values.get(name, ())
        source = name if value is None and name not in copy.appended else _source_column(batch, name, value or ())
        if source in kept and copy.source.is_complete and name not in old_columns:
            source = ""  # A new column that starts with the values of another.
        old = old_columns.get(source)
        column.is_new = old.is_new if old else not source or copy.source.is_complete
        if column.is_new:
            _check_added_column(batch, table, name, old_columns.get(source or name))
        elif source not in kept and (old or source != "rowid"):
            batch.report_on(table, "rename-column", f"the copy renames {{}} to {shown(name)}", column=source)
            old_columns.pop(source, None)
        elif column.not_null:
            _check_required_column(batch, table, name, old or KnownColumn(), value or ())
    announced = batch.announced_drops or {}
    dropped = [*announced.pop("", ()), *announced.pop(table.name[-1].lower(), ())]
    for name in dict.fromkeys([*dropped, *old_columns]):
        known = old_columns.get(name) or old_columns.get(f"{name}_id")
        if name not in kept and not (known and (known.is_new or known.is_assumed)):
            batch.report_on(table, "drop-column", "the copy leaves out the column {}", column=name)


def _check_added_column(batch: MigrationBatch, table: KnownTable, name: str, old: KnownColumn | None) -> None:
    """Check a column of a copy that gets no values from a column in use."""
    column = table.columns[name]
    if old and old.type and not (old.is_new or column.is_computed):
        batch.report_on(table, "drop-column", "the copy loses the values of {}", column=name)
    elif column.not_null and not column.is_filled and not (old and old.not_null and not old.is_filled):
        message = "the copy adds {} as NOT NULL without a default, so the old revision's inserts fail"
        batch.report_on(table, "add-required", message, column=name)


def _check_required_column(
    batch: MigrationBatch, table: KnownTable, name: str, old: KnownColumn, value: Sequence[SqlToken]
) -> None:
    """Check a column in use that is NOT NULL in a copy, where it gets `value`."""
    if old.is_filled and not table.columns[name].is_filled:
        message = "{} has no default in the copy, so inserts that leave it out fail"
        batch.report_on(table, "drop-default", message, column=name)
    elif old.not_null is False or (not old.not_null and len(value) > 1 and value[0].key == "COALESCE"):
        remedy = "make sure that the old revision never writes NULL to it"
        message = "the copy makes {} NOT NULL"
        batch.report_on(table, "set-not-null", message, column=name, effects=MAY_BREAK, remedy=remedy)
    elif name == batch.altered_field and old.is_filled is None and not table.columns[name].is_filled:
        message = "{} has no default in the copy; if it had one, inserts that leave it out fail"
        batch.report_on(table, "drop-default", message, column=name, effects=MAY_BREAK)


def _source_column(batch: MigrationBatch, target: str, value: Sequence[SqlToken]) -> str:
    """Return the column that a value is copied from, or "" if it is a constant or is computed from other columns."""
    if len(value) > 2 and value[-2].key == "AS":
        value = value[:-2]
    if len(value) == 3 and value[1].key == ".":
        value = value[2:]
    if len(value) == 1 and value[0].key != GROUP:
        return batch.fold_token(value[0]) if value[0].is_name and value[0].key not in _CONSTANTS else ""
    names = (batch.fold_token(token) for level in levels(value) for token in level if token.is_name)
    return target if target in names else ""

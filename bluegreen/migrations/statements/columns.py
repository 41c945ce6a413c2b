"""Checks the actions of ALTER TABLE that add, change, rename or drop a column."""

from __future__ import annotations

from attrs import evolve

from bluegreen.migrations.report import Dialect, Effect
from bluegreen.migrations.rules import BLOCKS, BREAKS, MAY_BLOCK, MAY_BREAK
from bluegreen.migrations.statements.batch import KnownColumn, KnownTable, MigrationBatch, shown
from bluegreen.migrations.statements.constraints import ONLINE_REMEDY, add_constraint
from bluegreen.migrations.statements.members import enum_values, report_lost_members
from bluegreen.migrations.syntax.column_types import ColumnType, read_collation, read_type, widens, widens_in_place
from bluegreen.migrations.syntax.cursor import NotUnderstood, SqlCursor
from bluegreen.migrations.syntax.definitions import ColumnDefinition, read_column
from bluegreen.migrations.syntax.expressions import VOLATILE, calls, is_null, names_in, unknown_call
from bluegreen.migrations.syntax.tokens import GROUP

_FILL_LATER = "add a plain column, SET DEFAULT in a second statement, and fill the existing rows in batches"
_NOT_NULL = "{} becomes NOT NULL, and every row is checked under a lock"
_SEQUENCE_OPTIONS = ("INCREMENT", "START", "MINVALUE", "MAXVALUE", "NO", "CYCLE", "CACHE")


def add_column(batch: MigrationBatch, table: KnownTable, cursor: SqlCursor) -> None:
    """Check ADD COLUMN, from after those words."""
    may_exist = cursor.take("IF", "NOT", "EXISTS")
    column = read_column(cursor)
    if domain := batch.domains.get(column.type.name):
        column.not_null |= domain.not_null
    # MySQL uses the first value of an ENUM as its default.
    is_filled = column.is_filled or (batch.dialect is Dialect.MYSQL and column.not_null and column.type.name == "enum")
    is_filled |= bool(domain and domain.has_default)
    key = batch.fold(column.name)
    if may_exist and key in table.columns and table.columns[key].type:
        return
    table.columns[key] = KnownColumn(True, column.type, column.not_null, is_filled, column.is_computed)
    table.columns[key].default = column.default
    table.columns[key].is_serial = column.generated == "IDENTITY"
    batch.created.append(table.columns[key])
    if column.not_null and not is_filled:
        message = "{} is added as NOT NULL without a default, so the old revision's inserts fail"
        batch.report_on(table, "add-required", message, column=column.name)
    if column.not_null and column.is_computed:
        message = "{} is generated and NOT NULL, so writes fail when its expression is NULL"
        batch.report_on(table, "set-not-null", message, column=column.name, effects=MAY_BREAK, remedy="allow NULL")
    if domain and domain.rewrites:
        message = "the table is rewritten, because the type of {} is a domain with a constraint or a volatile default"
        batch.report_on(table, "rewrite", message, column=column.name, remedy="use the domain's base type")
    elif batch.dialect is not Dialect.SQLITE:
        _check_filling(batch, table, column)
    for constraint in column.constraints:
        add_constraint(batch, table, constraint, column=column.name)
    is_unmentioned = table.name[-1].lower() in batch.defined and batch.is_unmentioned((batch.key(table.name)[0], key))
    if may_exist and not table.is_complete and not is_unmentioned:
        # Making it NOT NULL breaks the old revision if it is new, and dropping it does if it is not.
        table.columns[key] = KnownColumn(may_be_new=True, is_filled=is_filled or None)
        batch.created.append(table.columns[key])


def _is_computed(column: ColumnDefinition) -> bool:
    """Return True if a MySQL default is an expression with a name in it, other than the UUID() that always copies."""
    names = {token.key for token in names_in(column.default)} - {
        "NOW",
        "CURRENT_TIMESTAMP",
        "JSON_ARRAY",
        "JSON_OBJECT",
    }
    return bool(names) and "UUID" not in names and (column.default[0].key == GROUP or "RAND" in names)


def _check_filling(batch: MigrationBatch, table: KnownTable, column: ColumnDefinition) -> None:
    """Report a new column whose value must be computed for each existing row."""
    if column.generated in ("IDENTITY", "STORED"):
        message = "the table is rewritten to generate {} for every row"
        batch.report_on(
            table, "rewrite", message, column=column.name, remedy="add a plain column, and fill it in batches"
        )
    elif batch.dialect is Dialect.MYSQL and _is_computed(column):
        message = "the table is copied if the default of {} differs for every row"
        batch.report_on(table, "rewrite", message, column=column.name, effects=MAY_BLOCK, remedy=_FILL_LATER)
    elif any(name in VOLATILE for name in calls(column.default)):
        message = "the table is rewritten, because the default of {} differs for every row"
        batch.report_on(table, "rewrite", message, column=column.name, remedy=_FILL_LATER)
    elif name := unknown_call(column.default):
        message = f"the table is rewritten if the default of {{}}, {shown(name)}(), is volatile"
        batch.report_on(table, "rewrite", message, column=column.name, effects=MAY_BLOCK, remedy=_FILL_LATER)


def drop_column(batch: MigrationBatch, table: KnownTable, name: str, *, if_exists: bool) -> None:
    """Check DROP COLUMN."""
    never_existed = table.is_complete and batch.is_unmentioned((batch.key(table.name)[0], name))
    column = table.columns.pop(batch.fold(name), KnownColumn())
    if not column.is_new and not (if_exists and never_existed):
        # SQLite rewrites every row to remove a column.
        effects = BREAKS + (BLOCKS if batch.dialect is Dialect.SQLITE else ())
        finding = batch.report_on(table, "drop-column", "the column {} is dropped", column=name, effects=effects)
        table.vacated_columns[batch.fold(name)] = (column, finding)


def rename_column(batch: MigrationBatch, table: KnownTable, old: str, new: str) -> None:
    """Check RENAME COLUMN."""
    column = table.columns.pop(batch.fold(old), KnownColumn())
    table.columns[batch.fold(new)] = column
    if not column.is_new and batch.fold(old) != batch.fold(new):
        finding = batch.report_on(table, "rename-column", f"the column {{}} is renamed to {shown(new)}", column=old)
        table.vacated_columns[batch.fold(old)] = (column, finding)
        if _check_swap(table, batch.fold(new)):
            finding.withdraw()
    else:
        _check_swap(table, batch.fold(new))


def record_assignments(batch: MigrationBatch, table: KnownTable, assignments: SqlCursor) -> None:
    """Remember from which columns an UPDATE of every row fills a column that the batch has defined."""
    for assignment in assignments.split():
        name = batch.fold_token(assignment.next())
        if name in table.columns and table.columns[name].type:
            sources = [batch.fold(token.text) for token in names_in(assignment.tokens[1:])]
            copied_from = {table.columns.setdefault(source, KnownColumn(is_assumed=True)) for source in sources}
            table.columns[name].copied_from = copied_from
            _check_swap(table, name)


def _check_swap(table: KnownTable, name: str) -> bool:
    """Return True if a column is replaced by its copy, which is how SQLite migrations change a type."""
    column = table.columns[name]
    old, finding = table.vacated_columns.get(name, (None, None))
    if old and finding and finding.effects and old in column.copied_from:
        finding.turn_into("change-type", f"{shown(*table.name, name)} is replaced by a copy with a new definition")
        del table.vacated_columns[name]
        old.is_new = True
        column.is_new = False
        return True
    return False


def alter_column(batch: MigrationBatch, table: KnownTable, cursor: SqlCursor) -> None:
    """Check ALTER COLUMN, from after those words."""
    name = cursor.identifier()
    if cursor.take("TYPE") or cursor.take("SET", "DATA", "TYPE"):
        new_type = evolve(read_type(cursor), collation=read_collation(cursor))
        is_converted = cursor.take("USING") and not _is_plain_cast(SqlCursor(cursor.rest(), batch.dialect))
        _change_type(batch, table, name, new_type, is_converted=is_converted)
    elif cursor.take("SET", "NOT", "NULL"):
        _set_not_null(batch, table, name)
    elif cursor.take("DROP", "NOT", "NULL"):
        column = batch.column(table, name)
        column.not_null = False
        _soften_lost_default(column)
    elif cursor.take("SET", "DEFAULT"):
        expression = [cursor.next(), *cursor.rest()]
        column = batch.column(table, name)
        had_default = column.is_filled or column.lost_default
        if not (is_null(expression) or had_default or column.may_stay_null):
            column.has_new_default = True
            batch.created.append(column)
        (_drop_default if is_null(expression) else _set_default)(batch, table, name)
    elif cursor.take("DROP"):
        if not cursor.take_any("DEFAULT", "IDENTITY", "EXPRESSION"):
            raise NotUnderstood
        cursor.take("IF", "EXISTS")
        _drop_default(batch, table, name)
    else:
        _alter_generation(batch, table, name, cursor)


def _is_plain_cast(expression: SqlCursor) -> bool:
    """Return True if a USING clause is only `column::type`, as Django and Prisma write for every change of type."""
    try:
        expression.identifier()
        expression.expect("::")
        read_type(expression)
    except NotUnderstood:
        return False
    return not expression.peek()


def _alter_generation(batch: MigrationBatch, table: KnownTable, name: str, cursor: SqlCursor) -> None:
    if cursor.take("ADD", "GENERATED") or cursor.take("SET", "GENERATED"):
        _set_default(batch, table, name)
        if cursor.peek() == "ALWAYS" and not batch.column(table, name).is_new:
            message = "{} becomes GENERATED ALWAYS, so inserts that give it a value fail"
            batch.report_on(
                table, "constraint", message, column=name, effects=MAY_BREAK, remedy="use GENERATED BY DEFAULT"
            )
    elif cursor.take("SET", "EXPRESSION"):
        batch.report_on(table, "rewrite", "the table is rewritten to generate {} for every row", column=name)
    elif cursor.take("RESTART") or (cursor.peek() == "SET" and cursor.peek(1) in _SEQUENCE_OPTIONS):
        batch.report_on(table, "change-object", "the sequence of {} changes", column=name)
    elif cursor.take("SET", "INVISIBLE"):
        batch.report_on(table, "change-object", "SELECT * no longer returns {}", column=name)
    elif not (
        cursor.take_any("SET", "RESET") and cursor.take_any("STATISTICS", "STORAGE", "COMPRESSION", "VISIBLE", "(")
    ):
        raise NotUnderstood
    cursor.rest()


def _set_default(batch: MigrationBatch, table: KnownTable, name: str) -> None:
    column = batch.column(table, name)
    column.is_filled = True
    column.default = ()
    column.is_serial = False
    if column.required and column.required[0] == batch.transaction and (finding := column.required[1]).effects:
        finding.turn_into("set-not-null", _NOT_NULL.format(shown(*table.name, name)))
        finding.effects = (() if column.is_new else MAY_BREAK) + BLOCKS
    if column.lost_default and column.lost_default.file == batch.file:
        column.lost_default.withdraw()
    column.lost_default = None


def _drop_default(batch: MigrationBatch, table: KnownTable, name: str) -> None:
    column = batch.column(table, name)
    if column.is_filled is not False and not column.has_new_default:
        message = "{} is left without a default, so inserts that leave it out fail"
        message += "" if column.not_null else " if it is NOT NULL"
        column.lost_default = batch.report_on(table, "drop-default", message, column=name)
        if column.not_null is False and not column.not_null_checks:
            _soften_lost_default(column)
    column.is_filled = False


def _soften_lost_default(column: KnownColumn) -> None:
    """Correct the finding about a dropped default, now that the column is known to accept NULL."""
    finding = column.lost_default
    if finding and finding.effects:
        finding.effects = () if column.is_new else MAY_BREAK
        finding.message = (
            f"{shown(*finding.name, finding.column)} loses its default, so inserts that leave it out store NULL"
        )


def _set_not_null(batch: MigrationBatch, table: KnownTable, name: str) -> None:
    column = batch.column(table, name)
    was_not_null = column.not_null or column.not_null_checks
    column.not_null = True
    if was_not_null:
        return
    if column.may_stay_null:
        message = "the new column {} becomes NOT NULL without a default, so the old revision's inserts fail"
        finding = batch.report_on(table, "add-required", message, column=name, effects=BREAKS + BLOCKS)
        column.required = (batch.transaction, finding) if batch.dialect is Dialect.POSTGRES else None
        return
    effects = (() if column.is_new else MAY_BREAK) + (MAY_BLOCK if table.has_validated_unseen else BLOCKS)
    message = _NOT_NULL + (" unless a validated CHECK proves it" if table.has_validated_unseen else "")
    remedy = "" if batch.dialect is Dialect.POSTGRES else f"once every revision writes the column, {ONLINE_REMEDY}"
    batch.report_on(table, "set-not-null", message, column=name, effects=effects, remedy=remedy)


def _change_type(batch: MigrationBatch, table: KnownTable, name: str, new: ColumnType, *, is_converted: bool) -> None:
    column = batch.column(table, name)
    schema = batch.key(table.name)[0]
    used_values = enum_values(batch, schema, column.type) if column.type and not column.is_new else None
    old = None if is_converted else column.type
    column.type = new
    if old and widens_in_place(old, new, batch.dialect):
        return
    is_safe = column.is_new or (old is not None and widens(old, new))
    # MySQL repeats the type even if it stays the same.
    may_be_kept = batch.dialect is Dialect.MYSQL or new.name in ("varchar", "text", "numeric")
    may_widen = not old and not is_converted and may_be_kept
    effects = (() if is_safe else MAY_BREAK) + (MAY_BLOCK if may_widen else BLOCKS)
    message = "the type of {} changes, and the table is rewritten" + (
        " unless the type only widens" if may_widen else ""
    )
    remedy = ""
    stays_timestamp = {new.name, (old or new).name} <= {"timestamp", "timestamptz"} and not new.arguments
    if batch.dialect is Dialect.MYSQL:
        message = "{} is redefined, and the table is copied if its type changes"
        remedy = f"add a column of the new type; or, if the type only widens, {ONLINE_REMEDY}"
    elif not is_converted and stays_timestamp:
        effects = effects[:-1] + MAY_BLOCK
        message += " unless it was a timestamp and the session's time zone is UTC"
    finding = batch.report_on(table, "change-type", message, column=name, effects=effects, remedy=remedy)
    report_lost_members(finding, used_values, enum_values(batch, schema, new))


def redefine_column(
    batch: MigrationBatch, table: KnownTable, cursor: SqlCursor, *, renames: bool, algorithm: str
) -> None:
    """Check MySQL's MODIFY or CHANGE, which replace a column's whole definition.

    `algorithm` is that of the statement, or empty. Unless it may copy the table, the server only widens a type.
    """
    cursor.take("COLUMN")
    cursor.take("IF", "EXISTS")
    old_name = cursor.identifier() if renames else ""
    new = read_column(cursor)
    if renames:
        rename_column(batch, table, old_name, new.name)
    column = batch.column(table, new.name)
    if "INVISIBLE" in cursor.keys[2:]:
        batch.report_on(table, "change-object", "SELECT * no longer returns {}", column=new.name)
    before = evolve(column)
    if algorithm not in ("INSTANT", "NOCOPY", "INPLACE"):
        _change_type(batch, table, new.name, new.type, is_converted=new.is_computed)
    column.type = new.type
    if new.is_filled:
        _set_default(batch, table, new.name)
    elif before.is_filled and not (new.not_null and before.has_new_default):
        column.not_null = new.not_null
        _drop_default(batch, table, new.name)
    if new.not_null and before.not_null is False:
        _set_not_null(batch, table, new.name)
    elif new.not_null and before.not_null is None and not (new.is_filled and algorithm == "INSTANT"):
        message = "{} is redefined as NOT NULL" + ("" if new.is_filled else " without a default")
        remedy = "make sure that it was NOT NULL before, and repeat its DEFAULT if it had one"
        batch.report_on(table, "set-not-null", message, column=new.name, effects=(Effect.MAY_BREAK,), remedy=remedy)
    column.not_null = new.not_null
    column.is_filled = new.is_filled
    for constraint in new.constraints:
        add_constraint(batch, table, constraint, column=new.name)

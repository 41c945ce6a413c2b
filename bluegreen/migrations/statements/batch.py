"""Remembers what a batch of migrations has done so far, and collects its findings."""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import Final

from attrs import Factory, define, frozen

from bluegreen.migrations.report import Dialect, Effect, MigrationScript
from bluegreen.migrations.rules import MAY_BLOCK, RULES
from bluegreen.migrations.syntax.column_types import ColumnType
from bluegreen.migrations.syntax.cursor import NAME_MAX, QualifiedName
from bluegreen.migrations.syntax.tokens import QUOTED, SqlStatement, SqlToken

# A schema and a name, in the form in which the database compares them.
NameKey = tuple[str, str]
# The kind of an object other than a table, its name, and a function's argument types or a trigger's table.
ObjectKey = tuple[str, NameKey, tuple[str, ...] | None]

TEMPORARY_SCHEMA: Final = "pg_temp"
_LOCKING: Final = (Effect.BLOCKS, Effect.MAY_BLOCK)


@define
class DraftFinding:
    """A finding that a later statement can still change. One without effects is withdrawn."""

    file: str
    statement: SqlStatement
    rule: str
    effects: tuple[Effect, ...]
    name: QualifiedName
    column: str
    message: str
    remedy: str

    def withdraw(self) -> None:
        """Leave the finding out of the report."""
        self.effects = ()

    def drop_locking(self) -> None:
        """Remove the effects that come from a lock."""
        self.effects = tuple(effect for effect in self.effects if effect not in _LOCKING)

    def turn_into(self, rule: str, message: str) -> None:
        """Report the statement under another rule, with that rule's effects and remedy."""
        self.rule = rule
        self.effects = RULES[rule].effects
        self.remedy = RULES[rule].remedy
        self.message = message


@define(eq=False)
class KnownColumn:
    """A column's definition, as far as the scripts reveal it. None means that an attribute is unknown."""

    is_new: bool = False
    type: ColumnType | None = None
    not_null: bool | None = None
    is_filled: bool | None = None
    is_computed: bool = False
    not_null_checks: int = 0
    lost_default: DraftFinding | None = None
    copied_from: Container[KnownColumn] = ()
    is_assumed: bool = False
    """True if the name was first seen in an expression, where it may also be a keyword, a function or a table."""
    may_be_new: bool = False
    """True if the release adds the column with IF NOT EXISTS, and the scripts do not show whether it existed."""
    has_new_default: bool = False
    """True if the release sets the first known default. Django drops it again, which changes nothing."""
    default: Sequence[SqlToken] = ()
    is_serial: bool = False
    required: tuple[int, DraftFinding] | None = None  # The transaction that made it NOT NULL without a default.

    @property
    def stays_null(self) -> bool:
        """Return True if the column is NULL in every row that the old revision inserts."""
        return self.is_new and not self.is_filled

    @property
    def may_stay_null(self) -> bool:
        """Return True if the column `stays_null`, or does so unless it existed before ADD COLUMN IF NOT EXISTS."""
        return (self.is_new or self.may_be_new) and not self.is_filled


@define
class KnownConstraint:
    """A constraint that the batch has added. `not_null` has the columns in which it forbids NULL.

    The old revision cannot rely on one that `is_new`. `is_plain_index` is True for a MySQL index that is not unique.
    """

    not_null: Sequence[KnownColumn] = ()
    is_validated: bool = False
    is_new: bool = True
    is_plain_index: bool = False
    link: tuple[str, ...] = ()  # The table that a foreign key references, and then the columns on both sides.
    allows: set[str] = Factory(set)
    unique_columns: frozenset[str] = frozenset()  # Empty if the key is deferrable, because no upsert can use it then.
    dropped_in_transaction: int = -1
    finding: DraftFinding | None = None

    def keeps(self, old: KnownConstraint | None) -> bool:
        """Return True if this is the same foreign key as `old`, and rejects no more writes."""
        if old is None or not old.link:
            return False
        return old.link == self.link and self.allows >= old.allows


@frozen
class KnownDomain:
    """A domain that the batch has created. Adding a column of a domain that `rewrites` rewrites the table."""

    not_null: bool
    has_default: bool
    rewrites: bool


@define
class TableCopy:
    """The rows of another table that were copied into a new one.

    `values` has the expression for each column, or is None for `SELECT *`. `is_partial` means that rows are left out.
    `appended` has the columns that get the expressions after a `*`.
    """

    source: KnownTable
    values: dict[str, Sequence[SqlToken]] | None
    is_partial: bool
    appended: Container[str] = ()


@define(eq=False)
class KnownTable:
    """A table's definition, as far as the scripts reveal it.

    The old revision does not use a table that `is_new`. One that `may_be_new` was created with IF NOT EXISTS, and
    has its `declared_columns` only if it did not exist. If it `is_complete`, `columns` has all its columns.
    """

    name: QualifiedName
    is_new: bool = False
    may_be_new: bool = False
    is_complete: bool = False
    is_view: bool = False
    is_assumed: bool = False  # No script creates it.
    columns: dict[str, KnownColumn] = Factory(dict)
    constraints: dict[str, KnownConstraint] = Factory(dict)
    dropped_constraints: dict[str, tuple[KnownConstraint | None, DraftFinding]] = Factory(dict)
    vacated_columns: dict[str, tuple[KnownColumn, DraftFinding]] = Factory(dict)
    declared_columns: dict[str, KnownColumn] = Factory(dict)
    has_validated_unseen: bool = False
    has_copied_rows: bool = False
    locked_in_transaction: int = -1
    copy: TableCopy | None = None
    findings: list[DraftFinding] = Factory(list)

    def expose(self) -> None:
        """Record that the old revision's queries now reach this new table."""
        self.is_new = False
        self.is_complete = False
        self.columns = {}


def shown(*parts: str) -> str:
    """Join the parts of a name for a finding, shortened and with control characters escaped."""
    text = ".".join(part[:NAME_MAX] for part in parts if part)
    return text if text.isprintable() else "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


class MigrationBatch:
    """The scripts of one release, as far as they have been read."""

    def __init__(self, dialect: Dialect) -> None:
        self.dialect = dialect
        self.file = ""
        self.statement = SqlStatement()
        self.tables: dict[NameKey, KnownTable] = {}
        # Whether each index that the batch has created is unique.
        self.indexes: dict[NameKey, bool] = {}
        self.unique_keys: dict[str, set[KnownColumn]] = {}
        self.trigger_functions: set[NameKey] = set()
        self.signatures: dict[NameKey, set[ObjectKey]] = {}
        # The values of the enum, or the columns of the view, that last had each name.
        self.members: dict[NameKey, set[str] | None] = {}
        # The objects that were created since `mark_in_use`.
        self.created: list[KnownTable | KnownColumn | KnownConstraint] = []
        self.new_objects: set[ObjectKey] = set()
        self.domains: dict[str, KnownDomain] = {}
        self.temporary: set[str] = set()
        # Statements that have the same number hold their locks until the same commit.
        self.transaction = 0
        self.in_transaction = False
        self.last_locked: KnownTable | None = None
        self.has_local_lock_timeout = False
        # The columns that a generator's comments say are dropped, by table. None if the script has no such comments.
        self.announced_drops: dict[str, list[str]] | None = None
        self.altered_field = ""
        # Whether the input has migrations that have run, all as SQL, and the names that they mention and may define.
        self.has_history = False
        self.mentioned: set[str] = set()
        self.defined: set[str] = set()
        self.has_computed_tables = False
        # The tables that statements have used, and the schemas in which the history uses one that it never defines.
        self.used_tables: list[NameKey] = []
        self.partial_schemas: set[str] = set()
        self.start_release()

    def start_release(self) -> None:
        """Keep only the schema from the statements so far, which ran in earlier releases."""
        self.mark_in_use()
        self.findings: list[DraftFinding] = []
        self.schema = {Dialect.POSTGRES: "public", Dialect.SQLITE: "main"}.get(self.dialect, "")
        self.searches_other_schemas = False
        # The names of old tables and objects that were dropped or renamed, which the batch may give to others.
        self.vacated_tables: dict[NameKey, tuple[KnownTable, DraftFinding]] = {}
        self.vacated_objects: dict[ObjectKey, tuple[DraftFinding, ObjectKey | None]] = {}
        self.checks_foreign_keys = True
        self.has_lock_timeout = False
        self._noted_lock = False
        for table in self.tables.values():
            table.is_new = False
            table.copy = None
            table.vacated_columns.clear()
            table.dropped_constraints.clear()
            for column in table.columns.values():
                column.is_new = False
                column.copied_from = ()
                column.lost_default = None

    def mark_in_use(self) -> None:
        """Record that the old revision may use everything that the batch has created."""
        self.new_objects.clear()
        self.dropped_keys: list[set[KnownColumn]] = []
        while self.created:
            created = self.created.pop()
            created.is_new = False
            if isinstance(created, KnownTable):
                created.may_be_new = False
                self.created += created.columns.values()
            elif isinstance(created, KnownColumn):
                created.may_be_new = False
                created.has_new_default = False

    def is_unmentioned(self, key: NameKey, kind: str = "TABLE") -> bool:
        """Return True if the history of a schema is complete and never mentions this name, so that it was free."""
        if self.has_computed_tables and kind not in ("FUNCTION", "PROCEDURE", "TYPE"):
            return False
        return self.has_history and key[0] not in self.partial_schemas and key[1].lower() not in self.mentioned

    def dropped_nothing(self, key: NameKey, drop: DraftFinding) -> bool:
        """Return True if a finding is about a DROP ... IF EXISTS of a name that was free."""
        keys = [token.key for token in drop.statement.tokens[:5]]
        return keys[0] == "DROP" and "EXISTS" in keys and self.is_unmentioned(key, keys[1])

    def forget_schema(self) -> None:
        """Forget all definitions. From here on, every name counts as that of an object in use."""
        self.tables.clear()
        self.indexes.clear()
        self.new_objects.clear()

    def add_table(self, table: KnownTable) -> KnownTable:
        """Record and return a table that the batch creates."""
        self.tables[self.key(table.name)] = table
        self.created.append(table)
        return table

    def fold(self, name: str) -> str:
        """Return the form in which the database compares the name of a column or a constraint."""
        return name if self.dialect is Dialect.POSTGRES else name.lower()

    def fold_token(self, token: SqlToken) -> str:
        """Return the form in which the database compares the column that a token names."""
        return self.fold(token.text) if token.key == QUOTED else token.text.lower()

    def key(self, name: QualifiedName) -> NameKey:
        """Return the form in which the database compares the name of a table or another object in a schema."""
        if self.dialect is Dialect.SQLITE:
            name = tuple(part.lower() for part in name)
        if len(name) > 1:
            return name[-2], name[-1]
        # A temporary table hides one with the same name.
        return TEMPORARY_SCHEMA if name[0] in self.temporary else self.schema, name[0]

    def forget_table(self, name: QualifiedName) -> None:
        """Record that no table has this name any more."""
        key = self.key(name)
        self.tables.pop(key, None)
        if key[0] == TEMPORARY_SCHEMA:
            self.temporary.discard(key[1])

    def table(self, name: QualifiedName) -> KnownTable:
        """Return the table with this name. One that the batch has not created is taken to be in use."""
        key = self.key(name)
        if key not in self.tables:
            self.tables[key] = KnownTable(name, is_assumed=True)
        self.used_tables.append(key)
        table = self.tables[key]
        table.name = name
        return table

    def in_new_schema(self, key: NameKey) -> bool:
        """Return True if the batch has created the schema of this name."""
        may_be_elsewhere = self.searches_other_schemas and key[0] == self.schema
        return not may_be_elsewhere and ("SCHEMA", ("", key[0]), None) in self.new_objects

    def column(self, table: KnownTable, name: str) -> KnownColumn:
        """Return what is known of a column."""
        return table.columns.setdefault(self.fold(name), KnownColumn())

    def report(
        self,
        rule: str,
        name: QualifiedName,
        message: str,
        *,
        column: str = "",
        effects: tuple[Effect, ...] | None = None,
        remedy: str = "",
    ) -> DraftFinding:
        """Add a finding for the current statement. `{}` in the message stands for its subject."""
        effects = RULES[rule].effects if effects is None else effects
        message = message.replace("{}", shown(*name, column), 1)
        remedy = remedy or RULES[rule].remedy
        finding = DraftFinding(self.file, self.statement, rule, effects, name, column, message, remedy)
        self.findings.append(finding)
        return finding

    def report_on(
        self,
        table: KnownTable,
        rule: str,
        message: str,
        *,
        column: str = "",
        effects: tuple[Effect, ...] | None = None,
        remedy: str = "",
    ) -> DraftFinding:
        """Add a finding about a table. It has no effects if the table is new."""
        finding = self.report(rule, table.name, message, column=column, effects=effects, remedy=remedy)
        table.findings.append(finding)
        if table.is_new:
            finding.withdraw()
        elif table.may_be_new:
            finding.effects = tuple(Effect.MAY_BLOCK if each in _LOCKING else each for each in finding.effects)
            finding.message += " (if the table existed before CREATE TABLE IF NOT EXISTS)"
        return finding

    def locks(self, table: KnownTable) -> None:
        """Record that the statement needs a lock for which the old revision's queries would queue."""
        if self.dialect is not Dialect.POSTGRES or table.is_new:
            return
        table.locked_in_transaction = self.transaction
        self.last_locked = table
        if not (self._noted_lock or self.has_lock_timeout or self.has_local_lock_timeout):
            self._noted_lock = True
            message = "no lock_timeout is set, so queries on {} queue for as long as this statement waits for its lock"
            self.report("no-lock-timeout", table.name, message)

    def takes_long(self) -> None:
        """Report, once, that a slow statement runs while the transaction holds the lock of an earlier one."""
        table = self.last_locked
        if table and table.locked_in_transaction == self.transaction:
            self.last_locked = None
            message = "{} stays locked by an earlier statement of the transaction for as long as this one runs"
            remedy = "run this statement in a transaction or a migration of its own"
            self.report_on(table, "lock", message, effects=MAY_BLOCK, remedy=remedy)

    def start_script(self, script: MigrationScript) -> None:
        """Record the start of a script, which may run in another session than the last one."""
        self.end_transaction()
        self.temporary.clear()
        self.file = script.name
        self.announced_drops = None
        self.altered_field = ""
        self.in_transaction = script.in_transaction and self.dialect is Dialect.POSTGRES

    def end_transaction(self) -> None:
        """Record that all locks are released."""
        self.in_transaction = False
        self.has_local_lock_timeout = False
        self.transaction += 1

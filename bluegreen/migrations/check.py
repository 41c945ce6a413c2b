"""Checks a batch of migration scripts."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from bluegreen.migrations import history
from bluegreen.migrations.allowances import AllowList, read_allowance
from bluegreen.migrations.history import ParsedMigration
from bluegreen.migrations.report import Dialect, MigrationFinding, MigrationReport, MigrationScript
from bluegreen.migrations.statements.batch import DraftFinding, MigrationBatch, shown
from bluegreen.migrations.statements.dispatch import check_statement
from bluegreen.migrations.syntax.tokens import SqlStatement

_NOT_SQL = re.compile(r"--\s*+(?:THIS OPERATION|MIGRATION NOW PERFORMS OPERATION THAT) CANNOT BE WRITTEN AS SQL")
# Django and Prisma name dropped columns in comments. The SQL of a rebuilt SQLite table does not show them.
_DJANGO_REMOVAL = re.compile(r"-- Remove field (\w++) from \w++$")
_GENERATOR = re.compile(
    r"-- (?:RedefineTables|(?:Add|Alter|Rename) field \w++ (?:to|on) .*"
    r"|(?:Create|Remove) constraint \w++ \w++ model .*)$"
)
_PRISMA_REMOVAL = re.compile(r"You are about to drop the column `([^`\n]++)` on the `([^`\n]++)` table")


def check_migrations(
    scripts: Iterable[MigrationScript], *, dialect: Dialect, allow: Iterable[str] = (), since: str | None = None
) -> MigrationReport:
    """Check scripts together, in the order in which they run.

    `since` is the last migration that has already run: a script's name, a Liquibase changeset as `AUTHOR:ID`, an
    Alembic revision, or `"none"`. The migrations up to it are read only to learn the schema. Without `since`, the old
    revision may be using whatever an earlier migration creates.

    Each entry of `allow` is `RULE`, `RULE TABLE` or `RULE TABLE.COLUMN`. Raises `MigrationError` for unusable input.
    """
    allow_list = AllowList(allow)
    dialect = Dialect(dialect)
    applied, pending = history.split_history(history.read_migrations(scripts, dialect), since)
    batch = _learn_schema(applied, dialect)
    if batch.partial_schemas:
        # The first reading trusted each CREATE TABLE IF NOT EXISTS in these schemas.
        batch = _learn_schema(applied, dialect, batch.partial_schemas)
    batch.mentioned |= history.repeatable_names(pending) if applied else set()
    for migration in pending:
        _check_migration(batch, migration)
    findings = batch.findings
    if since is None and len(pending) > 1:
        findings = history.with_conditional_findings(findings, _check_as_separate_releases(pending, dialect), pending)
    count = sum(bool(statement.tokens) for migration in pending for statement in migration.statements)
    return MigrationReport(tuple(_finished(draft, allow_list) for draft in findings if draft.effects), count)


def _learn_schema(applied: Sequence[ParsedMigration], dialect: Dialect, partial: Iterable[str] = ()) -> MigrationBatch:
    batch = MigrationBatch(dialect)
    batch.has_history = True
    batch.partial_schemas.update(partial)
    for migration in applied:
        _check_migration(batch, migration, has_run=True)
    # A history that creates nothing is a placeholder for an existing database.
    batch.has_history &= bool(batch.defined)
    batch.start_release()
    return batch


def _check_as_separate_releases(migrations: Sequence[ParsedMigration], dialect: Dialect) -> list[DraftFinding]:
    batch = MigrationBatch(dialect)
    for migration in migrations:
        _check_migration(batch, migration)
        batch.mark_in_use()
    return batch.findings


def _check_migration(batch: MigrationBatch, migration: ParsedMigration, *, has_run: bool = False) -> None:
    # Alembic's revisions share a transaction, which its script starts and ends itself.
    if migration.is_first or migration.script.in_transaction:
        batch.start_script(migration.script)
    for statement in migration.statements:
        _read_comments(batch, statement)
        if statement.tokens:
            batch.statement = statement
            check_statement(batch, statement)
        if has_run:
            history.learn_from(batch, statement)


def _read_comments(batch: MigrationBatch, statement: SqlStatement) -> None:
    for line, comment in statement.comments:
        if allowance := read_allowance(batch.file, line, comment):
            statement.allowances[allowance[0]] = statement.allowances.get(allowance[0]) or allowance[1]
        elif _NOT_SQL.match(comment):
            batch.statement = SqlStatement(line, allowances=dict(statement.allowances))
            batch.report("not-sql", (), "Django runs Python code here, which is not checked")
        elif batch.dialect is Dialect.SQLITE:
            _note_dropped_columns(batch, comment)


def _note_dropped_columns(batch: MigrationBatch, comment: str) -> None:
    """Remember the columns that a generator says it drops. Django's are for the table that it rebuilds next."""
    removal = _DJANGO_REMOVAL.match(comment)
    warnings = _PRISMA_REMOVAL.findall(comment)
    if removal or warnings or _GENERATOR.match(comment):
        drops = batch.announced_drops = batch.announced_drops or {}
        batch.altered_field = comment.split()[3].lower() if comment.startswith("-- Alter field ") else ""
        drops[""] = [removal[1].lower()] if removal else []
        for column, table in warnings:
            drops.setdefault(table.lower(), []).append(column.lower())


def _finished(draft: DraftFinding, allow_list: AllowList) -> MigrationFinding:
    reason = draft.statement.allowances.get(draft.rule)
    allowed = reason or allow_list.reason(draft)
    message = draft.message
    if reason == "" and allowed is None:
        message += "; its allowance gives no reason, so it does not count"
    subject = shown(*draft.name, draft.column)
    return MigrationFinding(
        draft.file, draft.statement.line, draft.rule, draft.effects, subject, message, draft.remedy, allowed
    )

"""Removes from a migration's text what an upgrade does not send to the database. Every line keeps its number."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from pathlib import PurePath

from bluegreen.migrations.files import liquibase
from bluegreen.migrations.files.names import DATABASES, runs_whole
from bluegreen.migrations.report import Dialect, MigrationScript
from bluegreen.migrations.syntax.cursor import levels
from bluegreen.migrations.syntax.tokens import read_statements

_LINES = re.IGNORECASE | re.MULTILINE
_SECTION = re.compile(
    r"^[ \t]*--[ \t]*(?:\+(?:goose|migrate)[ \t]+|migrate:|(?=\w+ migration[ \t]*$))(up|down)\b.*", _LINES
)
_NO_TRANSACTION = re.compile(
    r"\A-- no-transaction|^[ \t]*+--[ \t]*+(?:\+goose no transaction|\+migrate up\b.*\bnotransaction"
    r"|(?:migrate:up|changeset)\b.*transaction:false)\b",
    _LINES,
)
# The file names of Diesel, golang-migrate, sqlx and Supabase.
_TRANSACTIONAL_NAME = re.compile(r"(?!.*\.autocommit\.)(?:(?:[0-9]+_.*\.)?up\.sql$|[0-9]{14})")
_ALEMBIC_LOG = re.compile(r"^(?:DEBUG|INFO|WARNI|WARNING) +\[(?:alembic|sqlalchemy)[\w.]*\] .*", re.MULTILINE)
_LIQUIBASE_START = re.compile(r"^Starting Liquibase at ", re.MULTILINE)
_LIQUIBASE_LOG = re.compile(
    r"^(?:##|Starting Liquibase at |Liquibase (?:Version:|Open Source|Community|Pro |command ')|WARNING: ).*",
    re.MULTILINE,
)
_DATABASE = re.compile(
    r"^INFO +\[alembic[\w.]*\] Context impl (\w+)Impl\.|^-- +Against: .{0,200}?@(?:jdbc|offline):(\w+)", re.MULTILINE
)
_FAILURE = re.compile(
    r"^(?:Traceback \(most recent call last\):|CommandError: |FAILED: |Unexpected error running Liquibase)",
    re.MULTILINE,
)
_DATA_MIGRATION = re.compile(r"""<(?:\w+:)?changeSet\b|\bchangeSet["']?[ \t]*:|^[ \t{]{0,8}"?operations"? ?:""", _LINES)
_SPELLINGS = {
    Dialect.SQLITE: re.compile(r'^(?:PRAGMA \w|CREATE TABLE "new__|[^-\n]* PRIMARY KEY AUTOINCREMENT\b)', _LINES),
    Dialect.MYSQL: re.compile(
        r"^(?:(?:ALTER|CREATE|DROP|RENAME) (?:TABLE|INDEX) (?:IF (?:NOT )?EXISTS )?`|\) ?ENGINE ?="
        r"|ALTER TABLE [\w.]++\s++(?:MODIFY|CHANGE) )",
        _LINES,
    ),
}
_PRISMA_PROVIDER = re.compile(r"""^[ \t]*provider[ \t]*=[ \t]*["'](\w+)["']""", re.MULTILINE)


def upgrade_sql(text: str, path: PurePath, dialect: Dialect) -> tuple[str, list[tuple[int, str]]]:
    """Return the SQL of the upgrade, and the first line and the reason of each part that was left out."""
    if liquibase.is_changelog(text):
        changelog = liquibase.Changelog(text, dialect)
        return changelog.sql, changelog.left_out
    return (text, []) if runs_whole(path) else _without_down_sections(text)


def runs_in_transaction(upgrade: MigrationScript, text: str, path: PurePath, dialect: Dialect) -> bool:
    """Return True if the migration tool wraps the file with this text, or each of its changesets, in a transaction."""
    has_tool = runs_whole(path) or _TRANSACTIONAL_NAME.match(path.name) or liquibase.is_changelog(text)
    is_turned_off = _NO_TRANSACTION.search(text) or os.path.exists(f"{path}.conf")
    if not (has_tool or _SECTION.search(text)) or is_turned_off:
        return False
    statements = read_statements(upgrade, dialect) if "concurrently" in text.lower() else []
    keys = ([token.key for level in levels(statement.tokens) for token in level] for statement in statements)
    # Only REFRESH can run concurrently inside a transaction.
    return not any("CONCURRENTLY" in each and each[0] != "REFRESH" for each in keys)


def _without_down_sections(text: str) -> tuple[str, list[tuple[int, str]]]:
    markers = list(_SECTION.finditer(text))
    if not any(marker[1].lower() == "up" for marker in markers):  # Without it, "down" is an ordinary comment.
        return text, []
    parts = [text[: markers[0].start()]]
    left_out = list[tuple[int, str]]()
    line = parts[0].count("\n") + 1
    for marker, end in zip(markers, [*(marker.start() for marker in markers[1:]), len(text)], strict=True):
        section = text[marker.end() : end]
        newlines = section.count("\n")
        if marker[1].lower() == "up":
            parts.append(section)
        else:
            parts.append(";" + "\n" * newlines)
            left_out.append((line, "down section"))
        line += newlines
    return "".join(parts), left_out


def without_log(text: str) -> str:
    """Blank the lines that Alembic and Liquibase log to standard error, which `2>&1` mixes with their SQL."""
    text = _ALEMBIC_LOG.sub("", text)
    return _LIQUIBASE_LOG.sub("", text) if _LIQUIBASE_START.search(text) else text


def database_in_text(text: str) -> str:
    """Return the database that Alembic's log or the header of Liquibase's `update-sql` names, or ""."""
    match = _DATABASE.search(text)
    return _database(match[1] or match[2]) if match else ""


def database_in_prisma_lock(text: str) -> str:
    """Return the database that the text of a `migration_lock.toml` names, or ""."""
    match = _PRISMA_PROVIDER.search(text)
    return _database(match[1]) if match else ""


def _database(name: str) -> str:
    return DATABASES.get(name.lower(), name.lower())


def likely_dialect(texts: Collection[str]) -> Dialect:
    """Return SQLite or MySQL if a statement has a spelling that is typical of it, and PostgreSQL otherwise."""
    spelled = (dialect for dialect, spelling in _SPELLINGS.items() if any(map(spelling.search, texts)))
    return next(spelled, Dialect.POSTGRES)


def failure_line(text: str) -> int:
    """Return the line on which Django, Alembic or Liquibase reports that it failed, or 0."""
    match = _FAILURE.search(text)
    return text.count("\n", 0, match.start()) + 1 if match else 0


def has_changes(text: str) -> bool:
    """Return True if XML, YAML or JSON text has Liquibase changesets or pgroll operations."""
    return _DATA_MIGRATION.search(text) is not None

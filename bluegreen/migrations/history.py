"""Separates the migrations that have already run from those of the release, and learns from them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import groupby
from typing import Final

from attrs import frozen

from bluegreen.migrations.report import Dialect, Effect, MigrationError, MigrationScript
from bluegreen.migrations.rules import NOTE
from bluegreen.migrations.statements.batch import DraftFinding, MigrationBatch, shown
from bluegreen.migrations.statements.data import BOOKKEEPING
from bluegreen.migrations.syntax.cursor import levels
from bluegreen.migrations.syntax.tokens import COMMAND, SqlStatement, SqlToken, read_statements

NOTHING_HAS_RUN: Final = "none"
# Stands for a migration that has run and is not SQL.
UNKNOWN_CHANGE: Final = "UNKNOWN"
_PASS_SINCE: Final = f"pass --since with the last migration that has run, or --since {NOTHING_HAS_RUN}"
_VERSIONED: Final = re.compile(r"(?:^|/)(?:[vV]?\d[^/]*/(?!R__)|(?!R__|before|after)[^/\d]*\d)[^/]*$")
_COMPUTED_TABLE: Final = re.compile(r"(?i)'\s*+create [a-z ]{0,24}(?:table|view) (?:if not exists )?[\w.\"]*+[%']")
# Trigger functions are left out, because no query calls them.
_COMPUTED_OBJECT: Final = re.compile(
    r"(?i)'\s*+create (?:or replace )?(?:function|procedure|type) [\w.\"]*+[%'](?!\w\(\) returns trigger)"
)
_SEVERITY: Final = {Effect.BREAKS: 3, Effect.UNKNOWN: 3, Effect.MAY_BREAK: 2, Effect.BLOCKS: 1, Effect.MAY_BLOCK: 1}


@frozen
class ParsedMigration:
    """A script, or one Liquibase changeset or Alembic revision in it, which then has `names`."""

    script: MigrationScript
    names: tuple[str, ...]
    statements: Sequence[SqlStatement]
    is_first: bool


def read_migrations(scripts: Iterable[MigrationScript], dialect: Dialect) -> list[ParsedMigration]:
    """Split scripts into migrations. An empty script is one migration without statements."""
    migrations = list[ParsedMigration]()
    for script in scripts:
        parts = groupby(read_statements(script, dialect) or [SqlStatement()], lambda statement: statement.migration)
        for index, (names, statements) in enumerate(parts):
            migrations.append(ParsedMigration(script, names, list(statements), is_first=index == 0))
    return migrations


def split_history(
    migrations: Sequence[ParsedMigration], since: str | None
) -> tuple[Sequence[ParsedMigration], Sequence[ParsedMigration]]:
    """Return the migrations up to and including `since`, and the rest. Raises `MigrationError` unless it names one."""
    if since is None or since == NOTHING_HAS_RUN:
        return (), migrations
    in_script = [index for index, migration in enumerate(migrations) if migration.script.name == since]
    matches = in_script[-1:] or [index for index, migration in enumerate(migrations) if since in migration.names]
    if len(matches) != 1 or not since:
        raise unclear_since(since, len(matches) if since else 0)
    return migrations[: matches[0] + 1], migrations[matches[0] + 1 :]


def unclear_since(since: str, matches: int) -> MigrationError:
    """Return the error for a `since` that names no migration, or several."""
    if matches:
        return MigrationError(f"--since '{shown(since)}' matches {matches} migrations", remedy="pass the file's path")
    remedy = f"pass that migration too, or --since {NOTHING_HAS_RUN} if none of these has run"
    return MigrationError(f"--since '{shown(since)}' matches none of the migrations", remedy=remedy)


def learn_from(batch: MigrationBatch, statement: SqlStatement) -> None:
    """Record the names in a statement of the history that was just checked, and consume its findings."""
    keys = [token.key for token in statement.tokens] or [""]
    names = _names(token for level in levels(statement.tokens) for token in level)
    rules = {finding.rule for finding in batch.findings}
    batch.findings.clear()
    may_lack_tables = keys[:2] in (["CREATE", "TABLE"], ["DROP", "INDEX"]) or (keys[0] == "DROP" and "EXISTS" in keys)
    for schema, name in () if may_lack_tables or batch.has_computed_tables else batch.used_tables:
        # ALTER TABLE also accepts the sequence of a serial column, which no statement creates by name.
        if not (name.lower() in batch.defined or name.lower() in BOOKKEEPING or name.endswith("_seq")):
            batch.partial_schemas.add(schema)
    batch.used_tables.clear()
    batch.mentioned |= names
    if names & {"create", "rename", "into"} and keys[0] in ("CREATE", "ALTER", "RENAME", "DO", "SELECT"):
        batch.defined |= _names(token for token in statement.tokens if token.is_name or keys[0] == "DO")
    hides_names = "not-sql" in rules or ("unknown" in rules and keys[0] in (UNKNOWN_CHANGE, COMMAND))
    batch.has_history &= not (hides_names or any(_COMPUTED_OBJECT.search(token.text) for token in statement.tokens))
    batch.has_computed_tables |= any(_COMPUTED_TABLE.search(token.text) for token in statement.tokens)
    may_run_anything = keys[0] != "DO" or names & {"execute", "perform", "call"}
    if hides_names or ("unknown" in rules and may_run_anything):
        batch.forget_schema()
    elif "unknown" in rules and names & {"alter", "drop"}:
        # A DO block that runs no other code changes only what it names.
        batch.tables = {key: table for key, table in batch.tables.items() if key[1].lower() not in names}
        batch.indexes = {key: is_unique for key, is_unique in batch.indexes.items() if key[1].lower() not in names}


def repeatable_names(pending: Sequence[ParsedMigration]) -> set[str]:
    """Return the names in migrations that may have run before. The SQL of a changeset does not show `runOnChange`."""
    again = (each for each in pending if each.names or not _VERSIONED.search(each.script.name))
    return _names(token for each in again for statement in each.statements for token in statement.tokens)


def _names(tokens: Iterable[SqlToken]) -> set[str]:
    """Return every possible name in lower case. A string may be code, so its words and quoted parts count too."""
    text = '"'.join(token.text for token in tokens).lower()
    return {*re.findall(r"\w+", text), *re.split("[\"'`]", text)}


def with_conditional_findings(
    together: Sequence[DraftFinding], separately: Sequence[DraftFinding], migrations: Sequence[ParsedMigration]
) -> list[DraftFinding]:
    """Add the findings that apply only if some of the migrations have already run.

    `together` has the findings for one release, and `separately` those for one release per migration. A lock becomes a
    note, so that a release can create a table and index it in the next file.
    """
    reported = dict[tuple[object, ...], int]()
    for finding in together:
        reported[_place(finding)] = max(_severity(finding), reported.get(_place(finding), 0))
    added = [each for each in separately if each.rule != "not-sql" and _severity(each) > reported.get(_place(each), 0)]
    for finding in added:
        finding.drop_locking()
        finding.effects = finding.effects or NOTE
        finding.message += "; this applies if earlier migrations of the input have already run"
        finding.remedy = f"{_PASS_SINCE}; if it still applies, {finding.remedy}"
    order = {migration.script.name: index for index, migration in enumerate(migrations)}
    return sorted([*together, *added], key=lambda finding: (order[finding.file], finding.statement.line))


def _place(finding: DraftFinding) -> tuple[object, ...]:
    return id(finding.statement), finding.name, finding.column


def _severity(finding: DraftFinding) -> int:
    return max((_SEVERITY.get(effect, 0) for effect in finding.effects), default=0)

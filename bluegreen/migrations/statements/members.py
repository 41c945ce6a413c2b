"""Follows the values of enums and the columns of views, which a new definition must keep."""

from __future__ import annotations

from typing import Final

from bluegreen.migrations.report import Effect
from bluegreen.migrations.rules import RULES
from bluegreen.migrations.statements.batch import DraftFinding, MigrationBatch, NameKey, shown
from bluegreen.migrations.syntax.column_types import ColumnType
from bluegreen.migrations.syntax.cursor import SqlCursor
from bluegreen.migrations.syntax.tokens import GROUP, STRING

# Stands for the columns of a view whose names the query does not show. No name or value can contain it.
_UNNAMED: Final = "\0"


def members_key(key: NameKey) -> NameKey:
    """Return the key of an object in `MigrationBatch.members`. A column's type is known only in lower case."""
    return key[0], key[1].lower()


def read_members(batch: MigrationBatch, cursor: SqlCursor, kind: str) -> set[str] | None:
    """Return the values of an enum or the columns of a view, without moving the cursor from after its name."""
    definition = SqlCursor(cursor.tokens[cursor.index :], batch.dialect)
    if definition.take("AS", "ENUM"):
        return {token.text for token in definition.group().tokens if token.key == STRING}
    if kind != "VIEW":
        return None
    if definition.peek() == GROUP:
        items = definition.group()
    else:
        definition.until(("SELECT",))
        definition.skip_all("SELECT", "DISTINCT")
        items = SqlCursor(definition.until(("FROM", "UNION", "INTERSECT", "EXCEPT")), batch.dialect)
    return {_column_name(batch, item) for item in items.split()} or None


def _column_name(batch: MigrationBatch, item: SqlCursor) -> str:
    is_column = len(item.keys) == 1 or item.keys[1:-1] == ["."]
    has_alias = item.keys[-2:-1] == ["AS"]
    return batch.fold_token(item.tokens[-1]) if (is_column or has_alias) and item.tokens[-1].is_name else _UNNAMED


def alter_members(batch: MigrationBatch, key: NameKey, action: SqlCursor) -> None:
    """Follow ADD VALUE, RENAME VALUE and a view's RENAME COLUMN, without moving the cursor."""
    members = batch.members.get(members_key(key)) or set()
    if action.at("ADD", "VALUE"):
        members.update(token.text for token in action.tokens if token.key == STRING)
    elif action.at("RENAME") and "TO" in (action.peek(2), action.peek(3)):
        old, _, new = (token.text if token.key == STRING else batch.fold_token(token) for token in action.tokens[-3:])
        members.discard(old)
        members.add(new)


def enum_values(batch: MigrationBatch, schema: str, column_type: ColumnType) -> set[str] | None:
    """Return the values of a known enum, which is looked up in `schema` and then in the current schema."""
    if column_type.name in ("enum", "set"):
        return set(column_type.arguments)
    name = column_type.name.removesuffix(" [")
    return batch.members.get((schema, name)) or batch.members.get((batch.schema, name))


def report_lost_members(finding: DraftFinding, old: set[str] | None, new: set[str] | None) -> None:
    """Turn the finding about a new definition into an error if it is known to lack a value or a column."""
    if old is None or new is None or _UNNAMED in new:
        return
    if finding.effects and (lost := old - new - {_UNNAMED}):
        subject = shown(*finding.name, finding.column)
        finding.effects = (Effect.BREAKS, *(each for each in finding.effects if each is not Effect.MAY_BREAK))
        finding.message = f"the new definition of {subject} lacks {shown(', '.join(sorted(lost)))}"
        finding.remedy = RULES["drop-object"].remedy

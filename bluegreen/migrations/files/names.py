"""Tells from a file's path whether it is a migration, when it runs, and on which database."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import PurePath
from typing import Final

from bluegreen.migrations.report import Dialect

DATABASES: Final[Mapping[str, str]] = {
    **dict.fromkeys(("postgres", "postgresql"), Dialect.POSTGRES),
    **dict.fromkeys(("mysql", "mariadb"), Dialect.MYSQL),
    **dict.fromkeys(("sqlite", "sqlite3"), Dialect.SQLITE),
    **dict.fromkeys(("cockroach", "cockroachdb"), "cockroach"),
    **dict.fromkeys(("mssql", "sqlserver"), "sqlserver"),
    **{name: name for name in ("oracle", "db2", "h2", "hsqldb", "clickhouse")},
}
"""The names that migration tools use for databases, each with its dialect or the name of the unsupported database."""

SQL_SUFFIXES: Final = (".sql", ".ddl", ".psql", ".pgsql", ".mysql")
DATA_SUFFIXES: Final = (".xml", ".yaml", ".yml", ".json")
_OTHER_SUFFIXES = (".md", ".rst", ".toml", ".prisma", ".conf", ".ini", ".properties", ".sum", ".mako", ".csv", ".pyc")
_OTHER_NAMES = ("readme", "readme.txt", "__init__.py", "env.py", "schema.rb", "embed.go", "max_migration.txt")
_PRINT_SQL = "print its SQL with your migration tool, and pipe that into `bluegreen migrations -`"
_CODE_SUFFIXES = ".go .java .kt .scala .groovy .clj .js .mjs .cjs .ts .php .cs .exs .rs .sh .fizz .j2 .tmpl .erb"
_REMEDIES = {
    **dict.fromkeys(_CODE_SUFFIXES.split(), _PRINT_SQL),
    ".py": "pipe `manage.py sqlmigrate APP NAME` or `alembic upgrade OLD:head --sql` into `bluegreen migrations -`",
    ".rb": "check Rails migrations with the strong_migrations gem",
    **dict.fromkeys((".gz", ".zip", ".bz2", ".xz", ".zst"), "unpack it first"),
}

BASELINE = "Flyway baseline, which runs only on an empty database"
_FLYWAY = re.compile(r"([VUB])([0-9]+(?:[._][0-9]+)*)(?:__|\.sql$)")
_CALLBACK = re.compile(r"(before|after)([A-Z][A-Za-z]*)(?:__.*)?\.sql")
_OTHER_COMMAND = re.compile(r"(?:Each)?(?:Undo|Clean|Info|Repair|Baseline)(?:Statement)?(?:Error|OperationFinish)?")
_DOWN_PARTS = frozenset(("down", "undo", "rollback"))
_VERSION = re.compile(r"([0-9]+(?:[._][0-9]+)*)")
_LEADING_VERSION = re.compile(r"[vV]?([0-9]{1,255}(?:[._][0-9]{1,255})*)")

_Natural = tuple[tuple[str, tuple[int, ...]], ...]


def is_unrelated(path: PurePath) -> bool:
    """Return True for a file that migration folders often have, but that holds no migration."""
    name = path.name.lower()
    return name in _OTHER_NAMES or name.endswith(_OTHER_SUFFIXES) or name.startswith((".git", ".keep"))


def remedy_for_code(path: PurePath) -> str:
    """Return how to check a migration that is a program or an archive, or "" if the file is neither."""
    return _REMEDIES.get(path.suffix.lower(), "")


def why_not_run(path: PurePath) -> str:
    """Return why an upgrade does not run this SQL file, or "" if it does."""
    if flyway := _FLYWAY.match(path.name):
        return {"U": "Flyway undo migration", "B": BASELINE}.get(flyway[1], "")
    if (callback := _CALLBACK.fullmatch(path.name)) and _OTHER_COMMAND.fullmatch(callback[2]):
        return "callback of a Flyway command other than migrate"
    parts = path.name.lower().split(".")[:-1]
    if parts == ["down"] or (_DOWN_PARTS.intersection(parts[1:]) and "up" not in parts and path.name[:3] != "R__"):
        return "down migration"
    up_name = re.sub(r"^(?!R__)(.*[_-])down(\.\w+)$", r"\1up\2", path.name)
    return "down migration" if up_name != path.name and os.path.isfile(path.parent / up_name) else ""


def database_in_name(path: PurePath) -> str:
    """Return the database of a name such as `1_users.mysql.up.sql`, or "" if the name has none."""
    if _FLYWAY.match(path.name):
        return ""
    return next((DATABASES[part] for part in path.name.lower().split(".")[1:-1] if part in DATABASES), "")


def database_in_folder(path: PurePath) -> str:
    """Return the database of a path such as `migration/mysql/V1__users.sql`, or "" if the path has none."""
    return next((DATABASES[part.lower()] for part in path.parts[-2:-4:-1] if part.lower() in DATABASES), "")


def migration_of(path: PurePath) -> PurePath:
    """Return the path without database and mode, which is the same for all variants of one migration."""
    first, *rest = path.name.split(".")
    return path.parent / ".".join([first, *(part for part in rest if part.lower() not in (*DATABASES, "autocommit"))])


def runs_whole(path: PurePath) -> bool:
    """Return True for a file of Flyway or Prisma. They know no down sections, and run a file in one transaction."""
    return bool(_FLYWAY.match(path.name)) or path.name.startswith("R__") or path.name == "migration.sql"


def is_callback(path: PurePath) -> bool:
    """Return True for a Flyway callback, which runs in every release."""
    return _CALLBACK.fullmatch(path.name) is not None


def is_numbered(name: str) -> bool:
    """Return True if the name of a file or a folder starts with a version."""
    return _LEADING_VERSION.match(name) is not None


def has_version(name: str, version: str) -> bool:
    """Return True if the name of a file or a folder starts with this version. `7` equals `V007`."""
    wanted = _LEADING_VERSION.fullmatch(version)
    own = _LEADING_VERSION.match(name)
    return bool(wanted and own and _natural(wanted[1]) == _natural(own[1]))


def stored_version(name: str) -> str:
    """Return the digits before the first underscore, which Diesel, golang-migrate and sqlx store, or ""."""
    digits = name.partition("_")[0].replace("-", "")
    return (digits.lstrip("0") or "0") if digits.isdecimal() else ""


def run_order(path: PurePath) -> tuple[int, tuple[_Natural, ...]]:
    """Return a key that sorts migrations in the order in which they run. Files without a number have equal keys."""
    if callback := _CALLBACK.fullmatch(path.name):
        return (0 if callback[1] == "before" else 5), (_natural(path.name),)
    if flyway := _FLYWAY.match(path.name):
        return 1, (_natural(flyway[2]),)  # Flyway ignores folders.
    if path.name.startswith("R__"):
        return 4, (((path.stem.replace("_", " "), ()),),)
    if path.name == "up.sql" and len(version := stored_version(path.parent.name)) >= len("YYYYMMDD"):
        # Diesel compares dates as text, without their dashes. The padding gives numbers the same order.
        path = path.parent.with_name(f"{version:0<20} {path.parent.name}") / path.name
    if _VERSION.search(path.name) or is_numbered(path.parent.name):
        return 2, tuple(map(_natural, PurePath(os.path.abspath(path)).parts))
    return 3, ()


def _natural(name: str) -> _Natural:
    """Split a name into pairs of text and version, so that 1.9 sorts before 1.10."""
    pieces = _VERSION.split(name)
    versions = [tuple(map(int, re.split(r"[._]", piece))) for piece in pieces[1::2]]
    return tuple(zip(pieces[::2], [*versions, ()], strict=True))

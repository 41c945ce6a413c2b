"""Reads the migrations of one release from files, and checks them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from attrs import evolve, frozen

from bluegreen.migrations.allowances import reason_of
from bluegreen.migrations.check import check_migrations
from bluegreen.migrations.files import dialects, formats, names
from bluegreen.migrations.files.since import files_that_have_run
from bluegreen.migrations.files.sources import STDIN, InputFile, TextReader, list_files
from bluegreen.migrations.history import UNKNOWN_CHANGE
from bluegreen.migrations.report import (
    Dialect,
    Effect,
    MigrationError,
    MigrationFinding,
    MigrationReport,
    MigrationScript,
)

_NOT_SQL = "not-sql"
_NO_MIGRATION = "not a migration"
_UPDATE_SQL = "pipe `liquibase update-sql`, or the SQL that your tool prints, into `bluegreen migrations -`"
_HAS_RUN = "already run, according to --since"


@frozen
class LeftOutPart:
    """A file that was not checked, or with a `line` other than 0, the part of a file that starts there."""

    file: str
    line: int
    reason: str


@frozen
class MigrationSet:
    """The migrations of one release.

    `scripts` are in the order in which they run. `unreadable` has a finding for each migration that is not SQL.
    `notes` state what was assumed. `history` has the files that have already run. `since` names the last of them, or
    a migration inside a script.
    """

    dialect: Dialect
    scripts: tuple[MigrationScript, ...]
    unreadable: tuple[MigrationFinding, ...]
    left_out: tuple[LeftOutPart, ...]
    notes: tuple[str, ...]
    history: tuple[MigrationScript, ...] = ()
    since: str | None = None

    def check(self, allow: Iterable[str] = ()) -> MigrationReport:
        """Check the scripts. Only `not-sql FILE` allows an unreadable file, so that a new one never passes unseen."""
        files = {(_NOT_SQL, finding.subject) for finding in self.unreadable}
        entries = {entry: tuple(entry.split(maxsplit=1)) for entry in allow}
        reasons = {words[1]: reason_of(entry) for entry, words in entries.items() if words in files}
        others = [entry for entry, words in entries.items() if words not in files]
        report = check_migrations(self.history + self.scripts, dialect=self.dialect, allow=others, since=self.since)
        unreadable = [evolve(finding, allowed=reasons.get(finding.subject)) for finding in self.unreadable]
        return evolve(report, findings=(*unreadable, *report.findings))


def read_batch(arguments: Sequence[str], dialect: Dialect | None = None, since: str | None = None) -> MigrationSet:
    """Read files, directories and `-`. Without `dialect`, the files decide, and PostgreSQL is the default.

    Raises `MigrationError` if an argument cannot be read, or if the input is empty.
    """
    reader = TextReader()
    files = list_files(arguments)
    has_sql = any(file.path.suffix.lower() in names.SQL_SUFFIXES for file in files)
    remedies = {file: remedy for file in files if (remedy := _remedy_if_unreadable(file, reader, has_sql=has_sql))}
    skipped = {file: reason for file in files if file not in remedies and (reason := _why_skipped(file))}
    runnable = [file for file in files if file not in remedies and file not in skipped]
    other_variants = dialects.for_other_databases(runnable, dialect) if dialect else {}
    skipped |= other_variants
    _require_migrations_in_folders(files, skipped)
    runnable = sorted((file for file in runnable if file not in skipped), key=lambda file: names.run_order(file.path))
    texts = {file: reader.read(file) for file in runnable}
    notes = list[str]()
    if dialect is None:
        stated = dialects.stated_databases(texts, reader)
        dialect = dialects.only_dialect(stated, runnable) if stated else formats.likely_dialect(texts.values())
        notes += [f"no --dialect was given, so the SQL was read as {dialect}"] if texts and not stated else []
    texts = _without_logs(texts, may_be_empty=bool(other_variants))
    left_out = [LeftOutPart(file.name, 0, reason) for file, reason in skipped.items()]
    have_run = files_that_have_run([*runnable, *remedies], since)
    history = [_script(file, texts.pop(file, UNKNOWN_CHANGE), dialect, []) for file in have_run]
    if history and names.BASELINE in skipped.values():  # it may have created what no other file mentions
        history.insert(0, MigrationScript(names.BASELINE, UNKNOWN_CHANGE))
    scripts = [_script(file, text, dialect, left_out) for file, text in texts.items()]
    left_out += [LeftOutPart(file.name, 0, _HAS_RUN) for file in have_run]
    old = set(have_run)
    unreadable = tuple(_unreadable(file, remedy) for file, remedy in remedies.items() if file not in old)
    since = history[-1].name if history else since
    return MigrationSet(dialect, tuple(scripts), unreadable, tuple(left_out), tuple(notes), tuple(history), since)


def _script(file: InputFile, text: str, dialect: Dialect, left_out: list[LeftOutPart]) -> MigrationScript:
    """Return the SQL that an upgrade runs, and add the other parts of the file to `left_out`."""
    sql, parts = formats.upgrade_sql(text, file.path, dialect)
    left_out += [LeftOutPart(file.name, line, reason) for line, reason in parts]
    left_out += [] if text.strip() else [LeftOutPart(file.name, 0, "empty file")]
    script = MigrationScript(file.name, sql)
    return evolve(script, in_transaction=formats.runs_in_transaction(script, text, file.path, dialect))


def _remedy_if_unreadable(file: InputFile, reader: TextReader, *, has_sql: bool) -> str:
    if names.is_unrelated(file.path):
        return ""
    if file.path.suffix.lower() in names.DATA_SUFFIXES:
        text = reader.read(file)
        # A changelog that only includes others is harmless if those were passed too.
        is_unchecked = formats.has_changes(text) or (not has_sql and "databaseChangeLog" in text)
        return _UPDATE_SQL if is_unchecked else ""
    return names.remedy_for_code(file.path)


def _unreadable(file: InputFile, remedy: str) -> MigrationFinding:
    message = "the file is not SQL, so its changes were not checked"
    remedy = f"{remedy}; or review the file, and pass --allow '{_NOT_SQL} {file.path.name}'"
    return MigrationFinding(file.name, 1, _NOT_SQL, (Effect.UNKNOWN,), file.path.name, message, remedy)


def _why_skipped(file: InputFile) -> str:
    suffix = file.path.suffix.lower()
    if names.is_unrelated(file.path) or suffix in names.DATA_SUFFIXES:
        return _NO_MIGRATION
    if file.folder and suffix not in names.SQL_SUFFIXES:
        return "unknown file type, which is read as SQL only if you pass the file itself"
    return names.why_not_run(file.path)


def _require_migrations_in_folders(files: Sequence[InputFile], skipped: Mapping[InputFile, str]) -> None:
    used = {file.folder for file in files if file not in skipped}
    for file, reason in skipped.items():
        if file.folder and file.folder not in used:
            message = f"the directory has no migration to check; for example, {file.name} was left out: {reason}"
            raise MigrationError(message, remedy="check the path and --dialect", file=file.folder)


def _without_logs(texts: Mapping[InputFile, str], *, may_be_empty: bool) -> dict[InputFile, str]:
    """Remove log lines. Raises `MigrationError` if the command that prints the SQL seems to have failed.

    With `may_be_empty`, all files can be empty, as they are for a migration that concerns only another database.
    """
    remedy = "run the command that prints the SQL by itself, and check its error"
    cleaned = {file: formats.without_log(text) for file, text in texts.items()}
    all_empty = not may_be_empty and not any(text.strip() for text in cleaned.values())
    for file, text in cleaned.items():
        if file.is_stream and (line := formats.failure_line(text)):
            raise MigrationError("this is an error message, not SQL", remedy=remedy, file=file.name, line=line)
        if (all_empty or file.is_stream) and not text.strip():
            what = "standard input" if file.name == STDIN else "the file"
            remedy += "; if there is nothing to migrate, pass an SQL comment"
            raise MigrationError(f"{what} has no SQL", remedy=remedy, file=file.name)
    return cleaned

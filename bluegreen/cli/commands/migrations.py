"""`migrations`: check SQL migrations for statements that the old revision cannot work with."""

from __future__ import annotations

from collections.abc import Iterator

import click
from attrs import evolve

from bluegreen.cli.options import CommonOptions, command, expand_paths
from bluegreen.cli.output.annotations import log_line, workflow_command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo, echo_annotations
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import JSON
from bluegreen.core.units import plural
from bluegreen.migrations import Dialect, Effect, MigrationError, MigrationFinding, MigrationReport
from bluegreen.migrations.allowances import reason_of
from bluegreen.migrations.files.batch import MigrationSet, read_batch
from bluegreen.views.text import INDENT, one_line

_DIALECT_HELP = "SQL dialect. mysql includes MariaDB. Default: inferred from the files, or else postgres."
_ALLOW_HELP = "Allow the findings of a rule: 'RULE', 'RULE TABLE' or 'RULE TABLE.COLUMN'. Can be repeated."
_SINCE_HELP = (
    "The last migration that has already run: a version, a file, a changeset, an Alembic revision, or 'none'. "
    "Migrations up to it are read only to learn the schema."
)
_NAMES_SHOWN = 3


@click.command("migrations")
@click.argument("paths", metavar="FILE|DIRECTORY|-...", nargs=-1)
@click.option("--dialect", type=click.Choice([dialect.value for dialect in Dialect]), help=_DIALECT_HELP)
@click.option("--since", metavar="MIGRATION", help=_SINCE_HELP)
@click.option("--allow", metavar="ALLOWANCE", multiple=True, help=_ALLOW_HELP)
@click.option("--strict", is_flag=True, help="Exit with code 3 for statements that may break or that block, too.")
@click.option("--github", is_flag=True, help="Print findings as GitHub Actions annotations.")
@command
async def migrations(
    common: CommonOptions,
    screen: Screen,
    paths: tuple[str, ...],
    dialect: str | None,
    since: str | None,
    allow: tuple[str, ...],
    strict: bool,
    github: bool,
) -> Exit:
    """Find SQL statements that would break or block the old revision.

    Pass plain SQL, the files of Flyway, Liquibase or Prisma, or - for the output of Django's sqlmigrate or Alembic's
    --sql. They are checked together, in the order in which they run. Without --since, the old revision may be using
    whatever an earlier migration creates. No database is contacted.

    The exit code is 3 if a statement breaks the old revision or is not understood, and 2 for unusable input. To allow
    one statement, write `-- bluegreen: allow RULE REASON` above it. See docs/reference/migrations.md.

    Example: bluegreen migrations --dialect postgres V7__add_coupon.sql
    """
    if not paths:
        raise click.UsageError(
            "no migration was given: pass files, a directory, or - for standard input "
            "(with xargs, add -r to skip the check when no file has changed)"
        )
    if github and screen.output is not OutputFormat.TEXT:
        raise click.UsageError(f"--github cannot be combined with --output {screen.output}")
    try:
        batch = read_batch(expand_paths(paths), Dialect(dialect) if dialect else None, since)
        report = batch.check(allow)
    except MigrationError as error:
        _print_error(screen, error, github=github)
        return Exit.BAD_INPUT
    unused = sorted(set(map(reason_of, allow)) - {finding.allowed for finding in report.findings})
    batch = evolve(batch, notes=(*batch.notes, *(f"{option} allowed nothing" for option in unused)))
    if screen.output is not OutputFormat.TEXT:
        screen.data(_data(batch, report))
    elif github:
        lines = [log_line("note", note) for note in _notes(batch)]
        lines += [_annotation(finding, strict) for finding in report.findings]
        echo_annotations(*lines, log_line("migrations", _summary(batch, report, strict)))
    else:
        for note in _notes(batch):
            echo(f"note: {one_line(note)}", err=True)
        echo("\n".join([*(_text(finding, strict) for finding in report.findings), _summary(batch, report, strict)]))
    return Exit.DEGRADED if report.failures(strict=strict) else Exit.OK


def _print_error(screen: Screen, error: MigrationError, *, github: bool) -> None:
    if screen.output is not OutputFormat.TEXT:
        problem = MigrationFinding(error.file, error.line, "", (), "", error.message, error.remedy)
        nothing = MigrationSet(Dialect.POSTGRES, (), (), (), ())
        screen.data({**_data(nothing, MigrationReport((), 0)), "dialect": None, "problems": [_finding_data(problem)]})
    elif github:
        echo_annotations(workflow_command("error", "bluegreen migrations", str(error), error.file, error.line))
    else:
        echo(f"error: {one_line(str(error))}", err=True)


def _level(finding: MigrationFinding, strict: bool = False) -> str:
    if finding.allowed is not None:
        return "allowed"
    if finding.fails(strict=strict):
        return "error"
    return "warning" if finding.fails(strict=True) else "note"


def _headline(finding: MigrationFinding) -> str:
    effects = ", ".join(effect for effect in finding.effects if effect is not Effect.NOTE)
    parts = (f"{finding.file}:{finding.line}", effects, finding.message)
    return one_line(f"{': '.join(filter(None, parts))} [{finding.rule}]")


def _advice(finding: MigrationFinding) -> str:
    return one_line(f"remedy: {finding.remedy}" if finding.allowed is None else f"reason: {finding.allowed}")


def _text(finding: MigrationFinding, strict: bool) -> str:
    return f"{_level(finding, strict)}: {_headline(finding)}\n{INDENT}{_advice(finding)}"


def _annotation(finding: MigrationFinding, strict: bool) -> str:
    level = _level(finding, strict)
    message = f"{_headline(finding)}\n{_advice(finding)}"
    if level not in ("error", "warning"):
        return log_line(level, message)
    return workflow_command(level, f"bluegreen migrations ({finding.rule})", message, finding.file, finding.line)


def _notes(batch: MigrationSet) -> Iterator[str]:
    """Yield what was assumed, and one line for each reason why something was left out."""
    places = dict[str, list[str]]()
    for part in batch.left_out:
        places.setdefault(part.reason, []).append(f"{part.file}:{part.line}" if part.line else part.file)
    for reason, names in places.items():
        more = f" and {len(names) - _NAMES_SHOWN} more" if len(names) > _NAMES_SHOWN else ""
        yield f"left out {', '.join(names[:_NAMES_SHOWN])}{more}: {reason}"
    yield from batch.notes


def _summary(batch: MigrationSet, report: MigrationReport, strict: bool) -> str:
    if not batch.scripts and not report.findings:
        return f"nothing was checked: {'no migration follows --since' if batch.history else 'every file was left out'}"
    levels = [_level(finding, strict) for finding in report.findings]
    counts = [plural(count, level) for level in ("error", "warning") if (count := levels.count(level))]
    result = ", ".join(counts) or "no problems found"
    allowed = f", {count} allowed" if (count := levels.count("allowed")) else ""
    checked = f"{plural(report.statements, 'statement')} in {plural(len(batch.scripts), 'file')}"
    return f"checked {checked} as {batch.dialect}: {result}{allowed}"


def _data(batch: MigrationSet, report: MigrationReport) -> dict[str, JSON]:
    def findings(level: str) -> list[JSON]:
        return [_finding_data(finding) for finding in report.findings if _level(finding) == level]

    notes = [MigrationFinding("", 0, "", (Effect.NOTE,), "", note, "") for note in batch.notes]
    return {
        "problems": findings("error"),
        "warnings": findings("warning"),
        "notes": [*findings("note"), *map(_finding_data, notes)],
        "allowed": findings("allowed"),
        "dialect": batch.dialect.value,
        "statements": report.statements,
        "files": [script.name for script in batch.scripts],
        "left_out": [{"file": part.file, "line": part.line, "reason": part.reason} for part in batch.left_out],
    }


def _finding_data(finding: MigrationFinding) -> dict[str, JSON]:
    return {
        "file": finding.file,
        "line": finding.line,
        "message": finding.message,
        "remedy": finding.remedy,
        "rule": finding.rule,
        "effects": [effect.value for effect in finding.effects],
        "subject": finding.subject,
        "reason": finding.allowed,
    }

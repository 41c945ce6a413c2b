"""The encodings of migration files, and the markup that migration tools add to SQL."""

import codecs
import contextlib
import gzip
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from bluegreen.migrations import Dialect, MigrationError
from bluegreen.migrations.files import formats
from bluegreen.migrations.files.batch import read_batch
from bluegreen.migrations.files.decoding import decode
from tests.migrations.files.support import ADD, DROP, PRINTED, failures, failures_in, write
from tests.support.encodings import ENCODINGS, LINE_ENDS, saved

TEXT = f"{ADD}-- caf\xe9\n{DROP}"
SAVED = {
    "latin-1": TEXT.encode("latin-1"),
    "concatenated": f"{ADD}\n".encode("utf-8-sig") + DROP.encode("utf-8-sig"),
    "concatenated with latin-1": f"{ADD}-- caf\xe9\n".encode("latin-1") + DROP.encode("utf-8-sig"),
    "colors": TEXT.replace("ALTER", "\x1b[33mALTER\x1b[0m").encode(),
    "end-of-file mark": f"{TEXT}\x1a".encode(),
}
HEADER = "--liquibase formatted sql\n"
DJANGO = {
    "0001_initial": [],
    "0002_nullable": [],
    "0003_db_default": [],
    "0005_rename": ["rename-column"],
    "0006_remove": ["drop-column"],
    "0007_python": ["not-sql"],
    "0008_options": [],
}


def dropped_columns(data):
    report = read_batch(write({"change.sql": data}), Dialect.POSTGRES).check()
    return [(finding.line, finding.subject) for finding in report.failures() if finding.rule == "drop-column"]


@pytest.mark.parametrize("line_end", LINE_ENDS)
@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("column", ["note", "größe_€", "ÀÉÎÕÜ"])
def test_every_encoding_gives_the_same_name_on_the_same_line(column, encoding, line_end):
    text = f'-- charset=windows-1252\nALTER TABLE t DROP "{column}";\n'
    assert dropped_columns(saved(text, encoding, line_end)) == [(2, f"t.{column}")]


@pytest.mark.parametrize("encoding", ["utf-8", "windows-1252"])
def test_the_last_bytes_of_a_large_file_can_decide_its_encoding(encoding):
    comments = f"-- {'x' * 100_000}\n" * 101  # the library has another path for more than 10 MB
    assert dropped_columns(saved(f'{comments}ALTER TABLE t DROP "é";', encoding)) == [(102, "t.é")]


@given(st.text(st.characters(codec="utf-8", exclude_characters="\0\r\x1a\x1b\ufeff")))
@example("")
@example("é")
@example("ï»¿")
def test_valid_utf_8_is_never_read_as_another_encoding(text):
    assert decode(text.encode(), "a.sql") == text


@pytest.mark.parametrize("data", SAVED.values(), ids=SAVED)
def test_what_editors_and_terminals_add_does_not_change_a_finding(data):
    assert failures_in(data) == [(3, "drop-column")]


@pytest.mark.parametrize(
    ("data", "line"),
    [
        pytest.param(b"SELECT 1;\n\0", 2, id="nul"),
        pytest.param(TEXT.encode("utf-16")[:-1], 1, id="truncated utf-16"),
        pytest.param(TEXT.encode("utf-16-le"), 1, id="utf-16 without a mark"),
        pytest.param(f"-- 削除、\n{DROP}".encode("shift-jis"), 0, id="shift-jis"),
        pytest.param(gzip.compress(b"", mtime=0), 1, id="gzip"),
    ],
)
def test_a_file_that_is_not_text_is_rejected_with_its_name_and_a_remedy(data, line):
    with pytest.raises(MigrationError) as raised:
        failures_in(data)
    assert (raised.value.file, raised.value.line) == ("change.sql", line)
    assert "UTF-8" in raised.value.remedy


@pytest.mark.parametrize(
    ("up", "down"),
    [
        ("-- +goose Up", "-- +goose Down"),
        ("-- +migrate Up notransaction", "-- +migrate Down"),
        ("-- migrate:up transaction:false", "-- migrate:down"),
        ("-- Up Migration", "-- Down Migration"),
    ],
)
def test_a_down_section_is_left_out_wherever_it_is(up, down):
    assert failures_in(f"{up}\n{ADD}{down}\n{DROP}") == []
    batch = read_batch(write({"1.sql": f"\n{down}\nDROP TABLE it's;\n{up}\n{DROP}"}))
    assert failures(batch.check()) == [(5, "drop-column")]
    assert [(part.line, part.reason) for part in batch.left_out] == [(2, "down section")]


def test_a_down_marker_without_an_up_marker_hides_nothing():
    assert failures_in(f"-- down migration\n{DROP}") == [(2, "drop-column")]


@pytest.mark.parametrize("end", ["\n-- +goose StatementEnd", "\n--> statement-breakpoint"])
def test_the_marker_of_a_tool_ends_a_statement(end):
    assert failures_in(f"SELECT 1{end}\n{DROP}", Dialect.MYSQL) == [(3, "drop-column")]


@pytest.mark.parametrize("dialect", Dialect)
@pytest.mark.parametrize("end", ["", " -- why", "\n--rollback DROP TABLE it's;", "\n/* liquibase rollback\n/* '\n*/"])
def test_a_changeset_ends_its_last_statement(dialect, end):
    text = f"{HEADER}--changeset a:1\nINSERT INTO t VALUES (1){end}\n--changeset a:2\n{DROP}"
    assert failures_in(text, dialect) == [(text.count("\n"), "drop-column")]


@pytest.mark.parametrize(
    ("attribute", "end"),
    [
        ("//", "//"),
        ("//", "// -- why"),
        ("$$", " $$"),
        ("/", "\n/"),
        (r"\nGO", "\ngo"),
        ('"@@"', "@@"),
        (r"\n/\s*\n|\n/\s*$", "\n/"),
        ("|", "|"),
    ],
)
def test_an_end_delimiter_ends_statements_but_semicolons_in_a_routine_do_not(attribute, end):
    routine = "CREATE PROCEDURE p() BEGIN SELECT 4 / 2; DELETE FROM t WHERE id = 1; END"
    text = f"{HEADER}--changeset a:1 endDelimiter:{attribute} runOnChange:true\n{routine}{end}\n{DROP}"
    assert failures_in(text, Dialect.MYSQL) == [(text.count("\n"), "drop-column")]


@pytest.mark.parametrize(
    ("attribute", "runs"),
    [
        *((f"dbms:{dbms}", True) for dbms in ("postgresql", "h2, postgresql", "!h2", "all", "${database}")),
        *((f"dbms:{dbms}", False) for dbms in ("oracle,mysql", "!postgresql", "none")),
        ("ignore:true", False),
        ("ignore:false", True),
    ],
)
def test_only_changesets_that_run_on_the_dialect_are_checked(attribute, runs):
    batch = read_batch(write({"1.sql": f"{HEADER}--changeset a:1 {attribute}\n{DROP}--changeset a:2\nDROP TABLE t;"}))
    assert [line for line, _ in failures(batch.check())] == ([3, 5] if runs else [5])
    assert [part.line for part in batch.left_out] == ([] if runs else [2])


def test_an_included_changelog_does_not_pass_unchecked():
    assert failures_in(f"{HEADER}--include file:more.sql\n") == [(2, "unknown")]


def test_ignored_lines_end_at_their_marker():
    text = f"{HEADER}--changeset a:1\n--ignoreLines:start\n{DROP}--ignoreLines:end\nDROP TABLE t;"
    assert failures_in(text) == [(6, "drop-table")]


@pytest.mark.parametrize("lines", ["{}\n--changeset a:2", "--changeset a:2\n{}"])
def test_an_allowance_may_be_above_or_below_the_changeset_line(lines):
    allowance = lines.format("--bluegreen: allow drop-column unused since 1.9")
    assert failures_in(f"{HEADER}--changeset a:1\n{ADD}{allowance}\n{DROP}", Dialect.MYSQL) == []


def test_a_changelog_has_the_statements_that_liquibase_prints_for_it():
    changelog = read_batch([str(PRINTED / "liquibase/changelog.sql")], Dialect.MYSQL).check()
    batch = read_batch([str(PRINTED / "liquibase/update-sql.sql")])
    printed = batch.check()
    assert batch.dialect is Dialect.MYSQL
    assert failures(changelog) == [(23, "drop-column")]
    assert [rule for _, rule in failures(printed)] == ["drop-column"]
    assert changelog.statements == printed.statements - batch.scripts[0].text.count(" databasechangelog (")


@pytest.mark.parametrize("dialect", Dialect)
def test_djangos_output_is_understood(dialect):
    def report(name):
        return read_batch([str(PRINTED / "django" / dialect / f"{name}.sql")], dialect).check()

    assert {name: [rule for _, rule in failures(report(name))] for name in DJANGO} == DJANGO
    assert [rule for _, rule in failures(report("0004_default"))] in (["drop-default"], ["add-required"])


@pytest.mark.parametrize("dialect", Dialect)
@pytest.mark.parametrize("name", ["0001_initial", "0004_default"])
def test_without_a_dialect_the_spelling_decides_and_a_note_says_so(dialect, name):
    batch = read_batch(write({"1.sql": (PRINTED / "django" / dialect / f"{name}.sql").read_text()}))
    assert batch.dialect is dialect
    assert batch.notes == (f"no --dialect was given, so the SQL was read as {dialect}",)


@pytest.mark.parametrize("dialect", Dialect)
def test_alembics_output_is_understood_and_its_log_gives_the_dialect(dialect):
    path = PRINTED / "alembic" / f"{dialect}.sql"
    batch = read_batch([str(path)])
    assert batch.dialect is dialect
    line = path.read_text().splitlines().index(DROP.strip()) + 1
    assert failures(batch.check()) == [(line, "drop-column")]


PIECES = [
    *(HEADER, "--changeset a:1", " endDelimiter:", " dbms:", "//", "$", "|", "\\", '"', ",", "/* liquibase rollback"),
    *("*/", "--ignoreLines:", "start", "end", "2", "-- +goose Up", "-- +goose Down", "-- +goose StatementEnd", DROP),
    *("\n", "\n", "\n", " ", "INFO  [alembic.x] "),
]


@given(st.lists(st.sampled_from(PIECES), max_size=40), st.booleans(), st.sampled_from(Dialect))
def test_every_line_keeps_its_number(pieces, changelog, dialect):
    text = HEADER * changelog + "".join(pieces)
    sql, _ = formats.upgrade_sql(formats.without_log(text), Path(), dialect)
    assert sql.count("\n") == text.count("\n")


@given(st.sampled_from([b"", codecs.BOM_UTF16_LE, codecs.BOM_UTF32_BE, b"a\0b\0"]), st.binary())
def test_decoding_raises_only_the_documented_error(start, data):
    with contextlib.suppress(MigrationError):
        assert "\0" not in decode(start + data, "a.sql")


@pytest.mark.parametrize("name", ["V2__a.sql", "V2__leave.oracle.sql", "R__a.sql", "2_a/migration.sql"])
def test_flyway_and_prisma_run_the_whole_file_whatever_its_comments_and_name_say(name):
    names = write({name: f"-- Up migration\nSELECT 1;\n-- Down migration\n{DROP}"})
    assert failures(read_batch(names, Dialect.POSTGRES).check()) == [(4, "drop-column")]


@pytest.mark.parametrize(
    ("name", "header", "blocks"),
    [
        ("V2__a.sql", "", True),
        ("2_a/migration.sql", "", True),
        ("2.sql", f"{HEADER}--changeset a:1", True),
        ("2.sql", f"{HEADER}--changeset a:1 runInTransaction:false", False),
        ("2.sql", "-- +goose Up", True),
        ("2.sql", "-- +goose NO TRANSACTION\n-- +goose Up", False),
        ("2.sql", "", False),
        ("7_a.autocommit.up.sql", "", False),
        ("000007_state.up.sql", "", True),
        ("20240313170000_a.sql", "", True),
        ("20240313170000_a.sql", "-- no-transaction", False),
        ("20240313170000_a.sql", "-- Orders\n-- no-transaction", True),
        ("2.sql", "-- +migrate Up notransaction", False),
        ("2.sql", "-- migrate:up transaction:false", False),
        ("2.sql", "-- migrate:down transaction:false\nDROP INDEX CONCURRENTLY i;\n-- migrate:up", True),
        ("V2__a.sql", "-- CONCURRENTLY needs no transaction\nSELECT 'concurrently';", True),
        ("V2__a.sql", "REFRESH MATERIALIZED VIEW CONCURRENTLY v;", True),
        ("V2__a.sql", "CREATE INDEX CONCURRENTLY ON t (a);", False),
    ],
)
def test_a_tools_own_transaction_keeps_the_lock_while_a_constraint_is_validated(name, header, blocks):
    sql = "ALTER TABLE t ADD CONSTRAINT k CHECK (a > 0) NOT VALID; ALTER TABLE t VALIDATE CONSTRAINT k;"
    findings = read_batch(write({name: f"{header}\n{sql}"})).check().findings
    assert any("blocks" in finding.effects for finding in findings) == blocks

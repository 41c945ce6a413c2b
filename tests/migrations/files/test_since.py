"""Which files `--since` takes for already run."""

import pytest

from bluegreen.migrations import MigrationError
from bluegreen.migrations.files.batch import read_batch
from tests.migrations.files.support import ADD, DROP, write


def failing(since):
    return [finding.file for finding in read_batch(["db"], since=since).check().failures()]


@pytest.mark.parametrize(
    ("old", "new", "spellings"),
    [
        ("V1_9__a.sql", "V1_10__a.sql", ["1.9", "V1_9", "V1_9__a", "V1_9__a.sql", "./db/V1_9__a.sql"]),
        ("0009_a.up.sql", "0010_a.up.sql", ["9", "0009"]),
        ("0170_2.14.0_schema.up.sql", "0171_2.14.1_schema.up.sql", ["170", "0170", "170.2.14.0"]),
        ("2024-03-13-170000_x/up.sql", "2025-01-01-000000_x/up.sql", ["20240313170000", "2024-03-13-170000", "2024"]),
        ("20170801133919_x/up.sql", "2017-09-23-191545_x/up.sql", ["20170801133919"]),
        ("2025-01-01-000000-0000_x/up.sql", "2025-02-01-000000_x/up.sql", ["202501010000000000"]),
        ("0_init/migration.sql", "2024_b/migration.sql", ["0", "0_init", "db/0_init/"]),
        ("V1__a.sql", "beforeMigrate.sql", ["1"]),
        ("V1__a.sql", "R__a.sql", ["1"]),
        ("V1__A.java", "V2__a.sql", ["1"]),
    ],
)
def test_only_the_files_after_it_are_checked(old, new, spellings):
    write({f"db/{old}": DROP, f"db/{new}": DROP})
    assert len(failing(None)) == len(failing("none")) == 2
    for since in spellings:
        assert failing(since) == [f"db/{new}"]


def test_a_down_file_is_left_out_only_beside_its_up_file():
    write({"db/1_a_up.sql": ADD, "db/1_a_down.sql": DROP, "db/2_scale_down.sql": DROP})
    assert failing(None) == failing("1") == ["db/2_scale_down.sql"]


def test_a_migration_that_is_not_sql_may_have_created_any_table():
    write({"db/1.sql": "CREATE TABLE t ()", "db/2.go": "", "db/3.sql": f"CREATE TABLE IF NOT EXISTS orders ();{DROP}"})
    assert failing("2") == ["db/3.sql"]


@pytest.mark.parametrize(
    ("name", "header"),
    [
        ("R__1_totals.sql", ""),
        ("afterMigrate.sql", ""),
        ("totals.sql", ""),
        ("2.sql", "--liquibase formatted sql\n--changeset shop:2 runOnChange:true\n"),
    ],
)
def test_what_a_repeatable_migration_creates_may_be_in_use(name, header):
    write({"db/V1__a.sql": "CREATE TABLE t ()", f"db/{name}": f"{header}DROP TABLE IF EXISTS n; CREATE TABLE n ()"})
    assert failing("V1__a.sql") == [f"db/{name}"]


def test_a_folder_with_a_version_stands_for_all_its_files():
    write(dict.fromkeys(["db/v1.9/a.sql", "db/v1.9/b.sql", "db/v1.10/a.sql"], DROP))
    assert failing("v1.9") == ["db/v1.10/a.sql"]


@pytest.mark.parametrize(("since", "message"), [("1", "matches 2"), ("7", "matches none"), ("db", "matches none")])
def test_it_must_name_exactly_one_migration(since, message):
    write({"db/1_a.sql": ADD, "db/1_b.sql": DROP})
    with pytest.raises(MigrationError, match=message):
        failing(since)


def test_a_changeset_of_a_changelog_can_be_named():
    write({"db/all.sql": f'--liquibase formatted sql\n--changeset "shop": 1\n{DROP}--changeset shop:2\n{ADD}'})
    assert (failing(None), failing("shop:1")) == (["db/all.sql"], [])


def test_a_flyway_baseline_may_have_created_any_table():
    replace = "DROP TABLE IF EXISTS n; CREATE TABLE n (a int)"
    write({"db/B1__a.sql": "CREATE TABLE n (b int)", "db/V2__a.sql": "CREATE TABLE t ()", "db/V3__a.sql": replace})
    assert failing("2") == ["db/V3__a.sql"]

"""The behaviour of real servers that the rules, their remedies and the manual rely on."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pymysql
import pytest

from bluegreen.migrations import Dialect, MigrationScript, check_migrations
from tests.migrations.servers.labs import Labs
from tests.migrations.servers.on_mariadb import NOT_SUPPORTED
from tests.migrations.servers.on_postgres import wait_until_blocked

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.xdist_group("databases")]

ADD_COLUMN = "ALTER TABLE users ADD city text"
READ = "SELECT name FROM users WHERE id = 1"


def rules_of(sql: str) -> list[str]:
    report = check_migrations([MigrationScript("1.sql", sql)], dialect=Dialect.POSTGRES)
    return [finding.rule for finding in report.findings]


@pytest.mark.parametrize(
    ("migration", "broken", "unharmed"),
    [
        (ADD_COLUMN, "SELECT * FROM users", "SELECT name FROM users"),
        ("ALTER TABLE users ALTER name TYPE varchar(50)", "SELECT name FROM users", "SELECT email FROM users"),
    ],
)
def test_a_prepared_statement_fails_when_its_result_type_changes(
    labs: Labs, migration: str, broken: str, unharmed: str
) -> None:
    with labs.postgres.copy() as connection:
        connection.execute(f"PREPARE broken AS {broken}; PREPARE unharmed AS {unharmed}")
        connection.execute(migration)
        assert connection.execute("EXECUTE unharmed").fetchone()
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="cached plan must not change result type"):
            connection.execute("EXECUTE broken")


@pytest.mark.parametrize(("zone", "is_rewritten"), [("UTC", False), ("Europe/Paris", True)])
def test_a_timestamp_gets_a_time_zone_without_a_rewrite_only_in_utc(labs: Labs, zone: str, is_rewritten: bool) -> None:
    with labs.postgres.copy() as connection:
        connection.execute(f"SET timezone = '{zone}'; CREATE TABLE t (a timestamp)")
        before = connection.execute("SELECT pg_relation_filenode('t')").fetchone()
        connection.execute("ALTER TABLE t ALTER a TYPE timestamptz")
        assert (connection.execute("SELECT pg_relation_filenode('t')").fetchone() != before) == is_rewritten


def test_an_insert_without_column_names_fails_on_mariadb_after_a_column_is_added(labs: Labs) -> None:
    with labs.mariadb.copy() as cursor:
        cursor.execute("INSERT INTO notes VALUES (1, 'text')")
        cursor.execute("ALTER TABLE notes ADD city text")
        with pytest.raises(pymysql.OperationalError, match="Column count doesn't match"):
            cursor.execute("INSERT INTO notes VALUES (1, 'text')")


def test_a_migration_that_waits_for_its_lock_blocks_later_reads(labs: Labs) -> None:
    server = labs.postgres.server
    with labs.postgres.copy() as report, server.connect("shop") as migration, server.connect("shop") as reader:
        migration_pid = migration.info.backend_pid
        reader_pid = reader.info.backend_pid
        with ThreadPoolExecutor(2) as pool, report.transaction():
            report.execute(READ)
            altering = pool.submit(migration.execute, ADD_COLUMN)
            assert wait_until_blocked(report, migration_pid, altering)
            reading = pool.submit(reader.execute, READ)
            assert wait_until_blocked(report, reader_pid, reading)
            assert report.execute("SELECT pg_blocking_pids(%s)", [reader_pid]).fetchone() == ([migration_pid],)
        assert reading.result().fetchone() == ("user1",)
    assert rules_of(ADD_COLUMN) == ["no-lock-timeout"]


def test_a_lock_timeout_takes_the_migration_out_of_the_queue(labs: Labs) -> None:
    server = labs.postgres.server
    guarded = f"SET lock_timeout = '20ms'; {ADD_COLUMN}"
    with labs.postgres.copy() as report, server.connect("shop") as other, report.transaction():
        report.execute(READ)
        with pytest.raises(psycopg.errors.LockNotAvailable):
            other.execute(guarded)
        assert other.execute(READ).fetchone() == ("user1",)
    assert rules_of(guarded) == []


@pytest.mark.parametrize("clause", ["ALGORITHM=INSTANT", "ALGORITHM=INPLACE, LOCK=NONE"])
def test_mariadb_refuses_a_blocking_change_that_has_an_algorithm_clause(labs: Labs, clause: str) -> None:
    with labs.mariadb.copy() as cursor:
        cursor.execute(f"ALTER TABLE users MODIFY name varchar(50), {clause}")
        for change in (
            "users MODIFY age bigint",
            "users MODIFY status enum('paid', 'new')",
            "orders ADD FOREIGN KEY (user_id) REFERENCES users (id)",
            "users CONVERT TO CHARACTER SET latin1",
        ):
            with pytest.raises(pymysql.OperationalError) as refusal:
                cursor.execute(f"ALTER TABLE {change}, {clause}")
            assert refusal.value.args[0] in NOT_SUPPORTED

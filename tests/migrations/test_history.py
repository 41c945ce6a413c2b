"""What an earlier migration means for a later one, with and without `since`. `|` separates the scripts of a case."""

import pytest

from bluegreen.migrations import MigrationError
from tests.migrations.verdicts import cases, check, verdict

USERS = "CREATE TABLE t (id int PRIMARY KEY, a varchar(20), b int NOT NULL DEFAULT 0, CONSTRAINT k UNIQUE (a))"
# Each of these passes if both scripts are new.
CONDITIONAL = f"""
{USERS} | ALTER TABLE t DROP a, RENAME b TO c => drop-column t.a: breaks; rename-column t.b: breaks
{USERS} | ALTER TABLE t ADD c int NOT NULL => add-required t.c: breaks
{USERS} | ALTER TABLE t ALTER b DROP DEFAULT => drop-default t.b: breaks
{USERS} | ALTER TABLE t ALTER a SET NOT NULL => set-not-null t.a: may break
{USERS} | ALTER TABLE t DROP CONSTRAINT k => drop-constraint t: may break
{USERS} | TRUNCATE t; DROP TABLE t => truncate t: breaks; drop-table t: breaks
{USERS} | CREATE INDEX ON t (a) => index t: note
ALTER TABLE t ADD c int | ALTER TABLE t DROP c => drop-column t.c: breaks
CREATE VIEW v AS SELECT 1 | DROP VIEW v => drop-object v: breaks
CREATE TYPE e AS ENUM ('a') | ALTER TYPE e RENAME VALUE 'a' TO 'b' => rename-value e: breaks
CREATE SCHEMA s; CREATE TABLE s.t (a int) | DROP TABLE s.t => drop-table s.t: breaks
CREATE TABLE t (a int); CREATE UNIQUE INDEX i ON t (a) | DROP INDEX i => drop-constraint i: may break
"""
REBUILD = "CREATE TABLE n ({}); INSERT INTO n ({}) SELECT {} FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t"
OLD = "CREATE TABLE t (a text, b int NOT NULL DEFAULT 0)"
KEPT = "a text, b int NOT NULL DEFAULT 0"
COPY = "rebuild t: may break, blocks"
NEW_KEY = "ALTER TABLE t DROP CONSTRAINT t_a_fkey, ADD FOREIGN KEY (a) REFERENCES"
TRIGGER = "CREATE FUNCTION f() RETURNS trigger AS ''"
UNIQUE = f"{USERS}; CREATE UNIQUE INDEX i ON t (a)"
NEW_INDEX = "DROP INDEX i; CREATE UNIQUE INDEX CONCURRENTLY"
LOST_INDEX = "drop-constraint i: may break"
ENUM = "CREATE TYPE e AS ENUM ('a', 'b'); CREATE TABLE t (c e)"
SWAP = "CREATE TYPE n AS ENUM ('b', 'a', 'x'); ALTER TYPE e RENAME TO o; ALTER TYPE n RENAME TO e; DROP TYPE o"
CONVERT = "CREATE TYPE n AS ENUM ('a'); ALTER TABLE t ALTER c TYPE n USING c::text::n"
VIEW = "CREATE VIEW v AS SELECT t.a, f(x) AS b FROM t"
NEW_VIEW = "DROP VIEW v; CREATE VIEW v"
COMPUTED = f"{USERS}; CREATE FUNCTION g() RETURNS int AS $$ EXECUTE format('CREATE {{}} %s ()', n) $$"
FUNCTION = "CREATE OR REPLACE FUNCTION f({}) RETURNS int AS ''"
NO_KEY = "ALTER TABLE t DROP CONSTRAINT t_pkey"
LOST_KEY = "drop-constraint t: may break"
LEARNED = {
    "postgres": f"""
{ENUM} | {SWAP} => change-object e: may break
{USERS} | {SWAP} => change-object e?
{ENUM}; ALTER TYPE e ADD VALUE 'c' AFTER 'a' | {SWAP} => change-object e: breaks
{ENUM}; DO $$ BEGIN ALTER TYPE e ADD VALUE 'c'; END $$; CALL f() | {SWAP} => change-object e: breaks
{ENUM}; ALTER TYPE e RENAME VALUE 'b' TO 'c' | {SWAP} => change-object e: breaks
{ENUM}; {SWAP} | DROP TYPE e; CREATE TYPE e AS ENUM ('a', 'b') => change-object e: breaks
{ENUM} | ALTER TYPE e RENAME TO o; CREATE TYPE e AS ENUM ('a'); DROP TYPE o => change-object e: breaks
{ENUM} | {CONVERT} => change-type t.c: breaks, blocks
CREATE TYPE e AS ENUM ('b'); CREATE TABLE t (c e); ALTER TYPE e RENAME VALUE 'b' TO 'a' | {CONVERT}
    => change-type t.c: may break, blocks
{VIEW} | {NEW_VIEW} AS SELECT a FROM t => change-object v: breaks
{VIEW} | {NEW_VIEW} (a, c) AS SELECT a, b FROM t => change-object v: breaks
{VIEW} | {NEW_VIEW} AS SELECT a, t.* FROM t => change-object v: may break
{VIEW}; ALTER VIEW v RENAME b TO c | {NEW_VIEW} AS SELECT c, A FROM t => change-object v: may break
{USERS} | ALTER TABLE t DROP a, ADD a text => drop-column t.a: breaks
{COMPUTED.format("TABLE")}; CREATE INDEX ON t_1 (a) | {FUNCTION.format("")} => ok
{COMPUTED.format("TABLE")} | DROP TABLE IF EXISTS n; CREATE TABLE n (a int) => drop-table n: breaks
{COMPUTED.format("FUNCTION")} | {FUNCTION.format("")} => change-object f: may break
{FUNCTION.format("int")} | DROP FUNCTION f(int); {FUNCTION.format("")} => drop-object f: breaks
{FUNCTION.format("int")}; {FUNCTION.format("")} | DROP FUNCTION f(int); {FUNCTION.format("")}
    => drop-object f: breaks; change-object f: may break
{USERS} | {NO_KEY}, ADD PRIMARY KEY (id) => unique t: blocks
{USERS} | {NO_KEY}, ADD PRIMARY KEY (id); {NO_KEY} => unique t: blocks; {LOST_KEY}
{USERS} | {NO_KEY}; ALTER TABLE t ADD PRIMARY KEY (id) => {LOST_KEY}; unique t: blocks
{USERS} | {NO_KEY}, ADD CONSTRAINT t_pkey PRIMARY KEY (id) DEFERRABLE => {LOST_KEY}; unique t: blocks
{USERS} | {NO_KEY}, ADD PRIMARY KEY (id, b) => {LOST_KEY}; unique t: blocks
{USERS} | {NO_KEY}, ADD PRIMARY KEY (id, a) => {LOST_KEY}; unique t: may break, blocks
{USERS} | BEGIN; ALTER TABLE t DROP CONSTRAINT k; ALTER TABLE t ADD CONSTRAINT k UNIQUE (a) => unique t: blocks
{USERS} | ALTER TABLE t DROP IF EXISTS x, DROP IF EXISTS a, DROP y => drop-column t.a: breaks; drop-column t.y: breaks
{USERS}; CALL f() | ALTER TABLE t DROP IF EXISTS x => drop-column t.x: breaks
{USERS} | ALTER TABLE t ALTER a TYPE varchar(50), ALTER id SET NOT NULL => ok
{USERS} | ALTER TABLE t ALTER a TYPE varchar(5) => change-type t.a: may break, blocks
{USERS} | ALTER TABLE t ALTER a TYPE text COLLATE "C" => change-type t.a: may break, blocks
{USERS} | ALTER TABLE t ALTER b TYPE bigint; CREATE INDEX ON t (a) => change-type t.b: blocks; index t: blocks
{USERS}; DO 'EXECUTE x' | ALTER TABLE t ALTER a TYPE varchar(50) => change-type t.a: may break, may block
{USERS}; DO 'ALTER TABLE T ALTER a TYPE int' | ALTER TABLE t ALTER a TYPE text => change-type t.a: may break, may block
{USERS}; DO 'DROP TABLE u' | ALTER TABLE t ALTER a TYPE text => ok
SELECT f(); {USERS} | ALTER TABLE t ALTER a TYPE text => ok
CREATE TABLE IF NOT EXISTS t (a serial) | ALTER TABLE t ALTER a TYPE bigint => change-type t.a: blocks
CREATE TABLE IF NOT EXISTS t (a text); TRUNCATE u | ALTER TABLE t ALTER a TYPE text
    => change-type t.a: may break, may block
CREATE TABLE t (a timestamp) | ALTER TABLE t ALTER a TYPE timestamptz => change-type t.a: may break, may block
CREATE TABLE t (a date) | ALTER TABLE t ALTER a TYPE timestamptz => change-type t.a: may break, blocks
{USERS} | ALTER TABLE t ADD IF NOT EXISTS c int, ALTER c SET NOT NULL => add-required t.c: breaks, blocks
{USERS} | ALTER TABLE t ADD IF NOT EXISTS a text, ALTER a SET NOT NULL => set-not-null t.a: may break, blocks
{USERS} | ALTER TABLE t ADD IF NOT EXISTS b int NOT NULL, ADD IF NOT EXISTS c int; ALTER TABLE t DROP c => ok
{USERS} | ALTER TABLE u ADD IF NOT EXISTS c int; ALTER TABLE u DROP c => drop-column u.c: breaks
{USERS} | DO 'ALTER TABLE t DROP b'; ALTER TABLE t ADD IF NOT EXISTS b int NOT NULL
    => drop-column t.b: breaks; unknown?; add-required t.b: breaks
ALTER TABLE t ADD IF NOT EXISTS c int | ALTER TABLE t ALTER c SET NOT NULL => set-not-null t.c: may break, blocks
{USERS} | ALTER TABLE t ALTER a SET DEFAULT ''; ALTER TABLE t ALTER a DROP DEFAULT => ok
{USERS} | ALTER TABLE t ALTER b SET DEFAULT 1; ALTER TABLE t ALTER b DROP DEFAULT => drop-default t.b: breaks
ALTER TABLE t ALTER c SET DEFAULT 1 | ALTER TABLE t ALTER c DROP DEFAULT => drop-default t.c: breaks
{USERS} | DROP TABLE IF EXISTS n; DROP VIEW IF EXISTS v => drop-table n: breaks; drop-object v: breaks
{USERS} | DROP TABLE n; CREATE TABLE n (a int) => drop-table n: breaks
{USERS} | CREATE SCHEMA IF NOT EXISTS public; DROP VIEW v => drop-object v: breaks
CREATE TABLE t (a int REFERENCES p) | {NEW_KEY} p ON DELETE CASCADE => constraint t: blocks
CREATE TABLE t (a int REFERENCES p) | {NEW_KEY} q ON DELETE CASCADE => constraint t: may break, blocks
CREATE TABLE t (a int REFERENCES p ON DELETE CASCADE) | {NEW_KEY} p => constraint t: may break, blocks
CREATE TABLE t (a int REFERENCES p (id)) | {NEW_KEY} p (id) ON UPDATE CASCADE => constraint t: blocks
CREATE TABLE t (a int REFERENCES p (id)) | {NEW_KEY} p (code) => constraint t: may break, blocks
CREATE TABLE t (a int REFERENCES p ON UPDATE CASCADE) | {NEW_KEY} p => constraint t: may break, blocks
CREATE TABLE t (a int REFERENCES p INITIALLY DEFERRED) | {NEW_KEY} p => constraint t: may break, blocks
{TRIGGER} | DROP FUNCTION f => ok
{TRIGGER} | DROP FUNCTION f() CASCADE => trigger f: may break
{TRIGGER} | DROP FUNCTION f(int); DROP VIEW f => drop-object f: breaks; drop-object f: breaks
{TRIGGER}; DROP FUNCTION f; CREATE FUNCTION f() RETURNS int AS '' | DROP FUNCTION f => drop-object f: breaks
{TRIGGER}; DROP FUNCTION f; ALTER FUNCTION g RENAME TO f | DROP FUNCTION f => drop-object f: breaks
{UNIQUE} | {NEW_INDEX} j ON t (b, a) => {LOST_INDEX}
{UNIQUE} | {NEW_INDEX} i ON t (b, a) => {LOST_INDEX}
{UNIQUE} | ALTER TABLE t ADD c int; {NEW_INDEX} i ON t (a, c) => {LOST_INDEX}
{UNIQUE} | {NEW_INDEX} j ON t (b, lower(a)) => {LOST_INDEX}; unique t: may break
{UNIQUE} | {NEW_INDEX} j ON t (b, a) NULLS NOT DISTINCT => {LOST_INDEX}; unique t: may break
{UNIQUE} | {NEW_INDEX} j ON u (b, a) => {LOST_INDEX}; unique u: may break
{UNIQUE} WHERE b > 0 | {NEW_INDEX} j ON t (b, a) => {LOST_INDEX}; unique t: may break
{UNIQUE}; DROP INDEX i | ALTER TABLE t ADD UNIQUE (a, b) => unique t: may break, blocks
CREATE TABLE t (a int UNIQUE, b int) | ALTER TABLE t DROP CONSTRAINT t_a_key, ADD UNIQUE (a, b)
    => drop-constraint t: may break; unique t: blocks
CREATE TABLE t (a int UNIQUE DEFERRABLE, b int) | ALTER TABLE t DROP CONSTRAINT t_a_key, ADD UNIQUE (a, b)
    => drop-constraint t: may break; unique t: may break, blocks
CREATE INDEX a_key ON t (a) | DROP INDEX a_key => ok
CREATE UNIQUE INDEX i ON t (a); ALTER INDEX i RENAME TO j | DROP INDEX j => drop-constraint j: may break
DROP TABLE t | CREATE TABLE IF NOT EXISTS t (a int); DROP TABLE t => drop-table t: breaks
ALTER TABLE t ADD CONSTRAINT k CHECK (c IS NOT NULL) | ALTER TABLE t ALTER c SET NOT NULL, DROP CONSTRAINT k => ok
""",
    "mysql": f"""
CREATE TABLE t (c enum('a', 'b')) | ALTER TABLE t MODIFY c enum('a') => change-type t.c: breaks, blocks
CREATE TABLE t (c enum('a', 'b')) | ALTER TABLE t MODIFY c enum('b', 'a') => change-type t.c: may break, blocks
{VIEW} | CREATE OR REPLACE VIEW v AS SELECT a FROM t => change-object v: breaks
{USERS} | ALTER TABLE t MODIFY a varchar(50), MODIFY b int NOT NULL DEFAULT 1 => ok
{USERS} | ALTER TABLE t MODIFY b int NOT NULL => drop-default t.b: breaks
{USERS} | ALTER TABLE t MODIFY a varchar(20) CHARACTER SET latin1 => change-type t.a: may break, blocks
{USERS} | ALTER TABLE t MODIFY a varchar(20) INVISIBLE => change-object t.a: may break
CREATE TABLE t (a decimal(12, 2)) | ALTER TABLE t MODIFY a decimal => change-type t.a: may break, blocks
CREATE TABLE t (a int UNIQUE, KEY b_key (a)) | ALTER TABLE t DROP KEY a, DROP KEY b_key => drop-constraint t: may break
CREATE UNIQUE INDEX i ON t (a) | CREATE INDEX i ON u (a); DROP INDEX i ON t => drop-constraint t: may break
CREATE TABLE t (a int) | ALTER TABLE t ALTER a SET DEFAULT 1; ALTER TABLE t MODIFY a int NOT NULL
    => set-not-null t.a: may break, blocks
SET foreign_key_checks = 0 | ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES p (a) => constraint t: may break, blocks
""",
    "sqlite": f"""
{OLD}; CREATE UNIQUE INDEX i ON t (a) | {REBUILD.format(KEPT, "a, b", "a, b")}; CREATE UNIQUE INDEX i ON t (a);
    CREATE UNIQUE INDEX j ON t (b) => {COPY}; index t: blocks; unique t: may break, blocks
{OLD} | CREATE TABLE n (a, PRIMARY KEY (a) UNIQUE (a) FOREIGN KEY (a) REFERENCES t (a)) => constraint n: may break
CREATE TABLE t (a REFERENCES p) | {REBUILD.format("a REFERENCES p", "a", "a")} => {COPY}
CREATE TABLE t (a REFERENCES p ON DELETE CASCADE) | {REBUILD.format("a REFERENCES p", "a", "a")}
    => constraint n: may break; {COPY}
{OLD} | {REBUILD.format(KEPT + ", c text NOT NULL", "a, b, c", "a, b, a")} => {COPY}; add-required t.c: breaks
{OLD}; DROP TABLE n | DROP TABLE IF EXISTS n; {REBUILD.format(KEPT, "a, b", "a, b")} => {COPY}
{OLD} | DROP TABLE IF EXISTS o; ALTER TABLE t RENAME TO o; {OLD}; INSERT INTO t SELECT * FROM o => {COPY}
{OLD}; CREATE TABLE n AS SELECT 1 | DROP TABLE IF EXISTS n; {REBUILD.format(KEPT, "a, b", "a, b")}
    => drop-table n: breaks; {COPY}
SELECT 1 | {REBUILD.format("id integer PRIMARY KEY", "id", "rowid")} => rebuild t?, blocks
{OLD} | {REBUILD.format(KEPT, "a, b", "a, b")} => {COPY}
CREATE TABLE t (a integer PRIMARY KEY) | {REBUILD.format("a integer, PRIMARY KEY (a)", "a", "a")} => {COPY}
{OLD} | {REBUILD.format("a text", "a", "a")} => {COPY}; drop-column t.b: breaks
{OLD} | {REBUILD.format(KEPT, "a", "a")} => {COPY}; drop-column t.b: breaks
{OLD} | {REBUILD.format("a NOT NULL, b NOT NULL", "a, b", "a, b")}
    => {COPY}; set-not-null t.a: may break; drop-default t.b: breaks
""",
}


@pytest.mark.parametrize(("sql", "expected"), cases(CONDITIONAL))
def test_what_an_earlier_migration_creates_may_be_in_use(sql, expected):
    scripts = sql.split("|")
    assert verdict(*scripts) == expected
    assert all("--since" in finding.remedy for finding in check(*scripts).findings if finding.rule in expected)
    assert verdict(*scripts, since="none") == verdict(";".join(scripts)) == "ok"


@pytest.mark.parametrize(
    ("dialect", "sql", "expected"), [(dialect, *case) for dialect, table in LEARNED.items() for case in cases(table)]
)
def test_migrations_that_have_run_only_supply_the_schema(dialect, sql, expected):
    assert verdict(*sql.split("|"), dialect=dialect, since="1.sql") == expected


@pytest.mark.parametrize(
    "sql",
    [
        "CREATE TABLE IF NOT EXISTS n (a int); CREATE INDEX ON n (a)",
        "DROP TABLE IF EXISTS n; CREATE TABLE n (a int)",
        "CREATE OR REPLACE FUNCTION n(a int) RETURNS int AS ''; DROP FUNCTION n",
        "DROP VIEW IF EXISTS n CASCADE; CREATE VIEW n AS SELECT 1",
        "DROP POLICY IF EXISTS n ON t; CREATE POLICY n ON t USING (true)",
    ],
)
@pytest.mark.parametrize(
    ("history", "is_new"),
    [
        (USERS, True),
        (f"CREATE TABLE u (a int REFERENCES t); {USERS}", True),
        ("CREATE TABLE u (a int REFERENCES t); ALTER TABLE t ADD c int", False),
        (f"DROP TABLE IF EXISTS t; {USERS}; ALTER TABLE schema_migrations ADD a int", True),
        (f"DO '{USERS}'; ALTER TABLE t RENAME TO u; CALL f(); TRUNCATE u", True),
        (f"{USERS}; ALTER TABLE t ADD c int REFERENCES auth.users", True),
        (f"{USERS}; DO 'CREATE TABLE N ()'", False),
        (f"{USERS}; ALTER TABLE a ADD c int", False),
        (f"{USERS}; DROP TABLE u", False),
        (f"{USERS};\n\\i other.sql", False),
        (f"{USERS};\n-- THIS OPERATION CANNOT BE WRITTEN AS SQL", False),
        ("-- The database exists already.", False),
    ],
)
def test_a_name_is_new_if_a_complete_history_never_mentions_it(history, is_new, sql):
    assert (verdict(history, sql, since="1.sql") == "ok") == is_new
    assert verdict(sql, since="none") != "ok"


def test_a_finding_that_applies_either_way_is_reported_once_and_in_order():
    findings = check(USERS, "DROP TABLE t;\nDROP TABLE u").failures()
    assert [(finding.subject, "--since" in finding.remedy) for finding in findings] == [("t", True), ("u", False)]


@pytest.mark.parametrize(
    "sql",
    [
        "CREATE TABLE n (a); CREATE UNIQUE INDEX i ON n (a); INSERT INTO n SELECT * FROM t; DROP TABLE t; "
        "ALTER TABLE n RENAME TO t",
        "CREATE TABLE IF NOT EXISTS n (a); INSERT INTO n SELECT * FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t",
        "ALTER TABLE t RENAME TO o; CREATE TABLE t (a); INSERT INTO t SELECT * FROM o; DROP TABLE o",
        "ALTER TABLE t ADD n text; UPDATE t SET n = c; ALTER TABLE t DROP c; ALTER TABLE t RENAME n TO c",
        "ALTER TABLE t RENAME c TO o; ALTER TABLE t ADD c text; UPDATE t SET c = o; ALTER TABLE t DROP o",
    ],
)
def test_a_sqlite_copy_may_be_spread_over_several_files(sql):
    assert verdict(*sql.split(";"), dialect="sqlite") == verdict(sql, dialect="sqlite")


@pytest.mark.parametrize(
    ("marker", "name"),
    [
        ("--changeset shop:{}", "shop:1"),
        ("-- Changeset db/main.xml::{}::shop", "shop:1"),
        ("-- Running upgrade  -> r{}", "r1"),
    ],
)
def test_changesets_and_revisions_are_migrations_of_their_own(marker, name):
    sql = f"{marker.format(1)}\n{USERS}; DROP TABLE u;\n{marker.format(2)}\nDROP TABLE t;"
    assert verdict(sql) == "drop-table u: breaks; drop-table t: breaks"
    assert verdict(sql, since=name) == "drop-table t: breaks"
    assert verdict(sql, since="none") == "drop-table u: breaks"


def test_alembics_revisions_share_their_locks():
    sql = "BEGIN; ALTER TABLE t ADD c int;\n-- Running upgrade a -> b\nUPDATE t SET c = 1 WHERE a > 0; COMMIT"
    assert verdict(sql) == "lock t: may block"


@pytest.mark.parametrize("since", ["", "2.sql", "0"])
def test_since_must_name_a_migration(since):
    with pytest.raises(MigrationError, match="matches none"):
        check("--changeset shop:1\nDROP TABLE t", since=since)

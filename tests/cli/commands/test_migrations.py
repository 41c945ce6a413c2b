"""`migrations` in a terminal, in a pipeline and as a hook."""

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from bluegreen.migrations.rules import RULES
from tests.cli.support import BLUEGREEN, ROOT, Cli, Manifest
from tests.migrations.files.support import ADD, DROP, write

INDEX = "CREATE INDEX by_total ON orders (total);\n"


@pytest.fixture(autouse=True)
def _in_a_repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_WORKSPACE", str(tmp_path))


def migrations(*arguments: str, stdin: str = "") -> Result:
    """Run `migrations` in this process."""
    return CliRunner().invoke(program, ["migrations", *arguments], input=stdin)


@pytest.mark.parametrize(
    ("sql", "code", "strict_code"),
    [(ADD, 0, 0), ("-- nothing", 0, 0), (INDEX, 0, 3), (DROP, 3, 3), ("FROB orders;", 3, 3), ("SELECT 'a", 2, 2)],
)
@pytest.mark.parametrize("output", [(), ("-o", "json"), ("--github",)])
def test_the_exit_code_follows_the_worst_effect(sql: str, code: int, strict_code: int, output: tuple[str]) -> None:
    assert migrations("-", *output, stdin=sql).exit_code == code
    assert migrations("-", *output, "--strict", stdin=sql).exit_code == strict_code


def test_a_finding_has_its_place_effect_rule_and_remedy() -> None:
    done = migrations(*write({"V2__a.sql": ADD + DROP, "U2__a.sql": DROP}), "--dialect", "sqlite")
    finding, remedy, summary = done.stdout.splitlines()
    assert re.fullmatch(r"error: V2__a.sql:2: breaks, blocks: .*orders.note.* \[drop-column\]", finding)
    assert remedy == f"    remedy: {RULES['drop-column'].remedy}"
    assert summary == "checked 2 statements in 1 file as sqlite: 1 error"
    assert done.stderr == "note: left out U2__a.sql: Flyway undo migration\n"


def test_a_whole_history_does_not_pass_unless_since_says_so() -> None:
    write({"db/V1__a.sql": "CREATE TABLE orders (note text);", "db/V2__b.sql": DROP})
    options = [(), ("--since", "1"), ("--since", "2"), ("--since", "none"), ("--since", "3")]
    assert [migrations("db", *each).exit_code for each in options] == [3, 3, 0, 0, 2]
    assert "--since none" in migrations("db").stdout
    assert migrations("db", "--since", "2").stdout == "nothing was checked: no migration follows --since\n"


def test_a_release_can_create_a_table_and_index_it_in_the_next_file() -> None:
    files = write({"V7__a.sql": "CREATE TABLE orders (total int);", "V8__b.sql": INDEX})
    assert migrations(*files, "--strict").exit_code == Exit.OK


def test_only_a_comment_allows_what_a_do_block_visibly_breaks() -> None:
    block = f"DO $$ BEGIN {DROP} END $$;"
    assert migrations("-", "--allow", "unknown", stdin=block).exit_code == Exit.DEGRADED
    assert migrations("-", stdin=f"-- bluegreen: allow unknown unused since 1.9\n{block}").exit_code == Exit.OK


def test_mysqls_own_syntax_decides_the_dialect() -> None:
    assert " as mysql: " in migrations("-", stdin="ALTER TABLE orders MODIFY note text;").stdout


def test_an_allowance_covers_only_its_subject_and_stays_visible() -> None:
    done = migrations("-", "--allow", "drop-column orders.note", stdin=DROP)
    assert done.exit_code == Exit.OK
    assert done.stdout.startswith("allowed: <stdin>:1: breaks: ")
    assert done.stdout.endswith("no problems found, 1 allowed\n")
    assert "allowed nothing" not in done.stderr
    other = migrations("-", "--allow", "drop-column orders.total", stdin=DROP)
    assert other.exit_code == Exit.DEGRADED
    assert "note: --allow 'drop-column orders.total' allowed nothing" in other.stderr
    assert migrations("-", "--allow", "drop-colum", stdin=DROP).exit_code == Exit.BAD_INPUT


@pytest.mark.parametrize(
    "stdin",
    [
        "",
        "\n",
        "INFO  [alembic.runtime.migration] Generating static SQL\n",
        "FAILED: Can't locate revision identified by 'zz'\n",
        "BEGIN;\nTraceback (most recent call last):\n  password=correct-horse\n",
    ],
)
def test_a_failed_command_in_the_pipe_is_not_a_success(stdin: str) -> None:
    done = migrations("-", *write({"1.sql": ADD}), stdin=stdin)
    assert (done.exit_code, done.stdout) == (Exit.BAD_INPUT, "")
    assert "run the command that prints the SQL by itself" in done.stderr
    assert "correct-horse" not in done.stderr


def test_without_arguments_it_neither_waits_for_input_nor_succeeds() -> None:
    done = migrations(stdin=ADD)
    assert done.exit_code == Exit.BAD_INPUT
    assert "xargs" in done.stderr


def test_a_pull_request_that_changes_only_other_files_passes_and_says_so() -> None:
    done = migrations(*write({"README.md": "x", "1.down.sql": DROP}))
    assert (done.exit_code, done.stdout) == (Exit.OK, "nothing was checked: every file was left out\n")


def test_json_has_the_same_keys_for_findings_and_for_unusable_input() -> None:
    allowed = "-- bluegreen: allow drop-table unused since 1.9\nDROP TABLE carts;"
    data = json.loads(migrations(*write({"1.sql": DROP + INDEX + allowed, "1.down.sql": ""}), "-o", "json").stdout)
    found = {key: [(one["line"], one["rule"]) for one in data[key]] for key in ("problems", "warnings", "allowed")}
    assert found == {"problems": [(1, "drop-column")], "warnings": [(2, "index")], "allowed": [(4, "drop-table")]}
    assert (data["problems"][0]["subject"], data["problems"][0]["effects"]) == ("orders.note", ["breaks"])
    assert data["allowed"][0]["reason"] == "unused since 1.9"
    assert (data["dialect"], data["statements"], data["files"]) == ("postgres", 3, ["1.sql"])
    assert data["left_out"] == [{"file": "1.down.sql", "line": 0, "reason": "down migration"}]
    failed = json.loads(migrations("missing.sql", "-o", "json").stdout)
    assert (failed.keys(), failed["problems"][0].keys()) == (data.keys(), data["problems"][0].keys())
    assert failed["problems"][0]["file"] == "missing.sql"


def test_github_shows_findings_at_their_lines() -> None:
    lines = migrations(*write({"db/1.sql": DROP + INDEX}), "--github").stdout.splitlines()
    assert [line.split("::")[1] for line in lines if line.startswith("::")] == [
        "error file=db/1.sql,line=1,col=1,title=bluegreen migrations (drop-column)",
        "warning file=db/1.sql,line=2,col=1,title=bluegreen migrations (index)",
    ]


@pytest.mark.parametrize("output", [(), ("--github",)])
def test_names_cannot_add_lines_or_control_the_terminal(output: tuple[str]) -> None:
    files = write({"1\n::stop.sql": 'DROP TABLE "a\n::stop\x1b[2J";', "1\n::stop.down.sql": ""})
    done = migrations(*files, *output)
    assert done.exit_code == Exit.DEGRADED
    assert not re.search(r"(?m)^\s*::stop|\x1b", done.output)


def test_the_manual_has_every_rule_with_its_effects() -> None:
    page = (ROOT / "docs/reference/migrations.md").read_text().partition("\n## Rules\n")[2].partition("\n## ")[0]
    rows = re.findall(r"(?m)^\| `([a-z-]+)` \| (.*?) \| (.*?) \|$", page)
    assert rows == [(rule.name, ", ".join(rule.effects), rule.summary) for rule in RULES.values()]


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.search
@pytest.mark.timeout(120)
def test_as_a_hook_it_stops_the_release_before_the_migration_runs(cli: Cli, manifest: Manifest, tmp_path: Path) -> None:
    write({"shop:v1/1.sql": ADD, "shop:v2/2.sql": DROP})
    check = {
        "name": "check",
        "command": [*BLUEGREEN, "migrations", f"{tmp_path}/$(BLUEGREEN_IMAGE)"],
        "env": [{"name": "PYTHONPATH", "value": str(ROOT)}],
    }
    migrate = {"name": "migrate", "command": ["touch", f"{tmp_path}/$(BLUEGREEN_IMAGE)/migrated"]}
    policy = {"hooks": {"beforePreview": [check, migrate]}}
    cli("run", "-f", manifest.write("shop:v1", policy=policy))
    cli("run", "-f", manifest.write("shop:v2", policy=policy), code=Exit.DEGRADED)
    assert [path.parent.name for path in tmp_path.glob("*/migrated")] == ["shop:v1"]
    assert "[drop-column]" in cli("logs", "--hook", "check").stdout
    assert "shop:v1" in manifest.live()

"""`backtest`: its output, its limits for CI, and its errors."""

import asyncio
import json
import os
import pty
import re
import signal
import socket
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.cli.support import BLUEGREEN, PATIENCE_S, environment
from tests.metrics.servers.backfill import backfilled_prometheus

START = 1772409600
"""2026-03-02T00:00:00Z."""
TEMPLATE = """
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: checks}
spec:
  args: [{name: limit, value: "200"}]
  metrics:
  - name: latency
    interval: 1m
    count: 3
    successCondition: result[0] < {{args.limit}}
    provider: {prometheus: {address: "http://127.0.0.1:1", query: latency}}
  - name: smoke
    provider: {job: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: smoke, image: smoke}]}}}}}
"""
ROLLOUT = """
---
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy:
    blueGreen:
      activeService: shop
      scaleDownDelaySeconds: 600
      postPromotionAnalysis: {templates: [{templateName: checks}]}
"""
DATA = ("--data", "latency=latency.csv")


@pytest.fixture(autouse=True)
def files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The history has room for 100 runs, of which the three that read its one spike fail."""
    monkeypatch.chdir(tmp_path)
    Path("shop.yaml").write_text(TEMPLATE + ROLLOUT)
    record([300 if minute == 50 else 100 for minute in range(102)])


def record(values: Sequence[object]) -> None:
    rows = (f"{START + 60 * minute},{value}\n" for minute, value in enumerate(values))
    Path("latency.csv").write_text("timestamp,value\n" + "".join(rows))


def backtest(*arguments: str) -> Result:
    return CliRunner().invoke(program, ["backtest", "-f", "shop.yaml", *arguments])


def counts(*arguments: str) -> tuple[int, int]:
    (analysis,) = json.loads(backtest(*arguments, "-o", "json").stdout)["analyses"]
    return analysis["runs"], analysis["failed"]


def test_the_text_starts_with_the_false_rollback_rate_and_names_what_was_left_out() -> None:
    result = backtest(*DATA, "--inject", "latency=*2", "--inject", "latency=+1")
    assert (result.exit_code, result.stderr) == (Exit.OK, "")
    figures, _, remarks = result.stdout.partition("\n\n")
    assert figures.splitlines() == [
        "shop postPromotionAnalysis, 2026-03-02 00:00 to 2026-03-02 01:41 UTC",
        "  False rollbacks  3.0% (95% interval 0.5% to 15.0%, from 34 disjoint runs)",
        "  Inconclusive     0% (0 runs)",
        "  Replayed         100 runs, one every 1m, each 2m long",
        "  Failed           3 runs in 1 period:",
        "                   2026-03-02T00:48:00Z/2026-03-02T00:50:00Z  3 runs, latency",
        "  Detected         latency=*2: 100% of 97 runs that passed as recorded",
        "                   time to detection: median 0s, worst 0s",
        "  Detected         latency=+1: 0% of 97 runs that passed as recorded",
        "  Smallest caught  latency=*2 (in 95% of runs)",
    ]
    assert remarks.startswith("left out: smoke in postPromotionAnalysis: ")


def test_a_printed_period_excludes_its_failed_runs_in_any_time_zone() -> None:
    (period,) = re.findall(r"\S+Z/\S+Z", backtest(*DATA).stdout)
    assert counts(*DATA, "--exclude", period, "--timezone", "Asia/Tokyo") == (95, 0)


def test_only_the_largest_of_many_periods_are_printed() -> None:
    record([300 if minute % 10 == 5 or minute == 86 else 100 for minute in range(102)])
    heading, first, *others = re.search(r"(?s)  Failed +(.*)\n  Smallest", backtest(*DATA).stdout)[1].splitlines()
    assert heading == "31 runs in 10 periods; the 5 largest:"
    assert (first.split()[:2], len(others)) == (["2026-03-02T01:23:00Z/2026-03-02T01:26:00Z", "4"], 4)


def test_standard_output_has_only_the_json_document() -> None:
    result = backtest(
        *DATA, "--inject", "latency=*2", "--max-false-rollbacks", "1%", "--report", "a.html", "-o", "json"
    )
    document = json.loads(result.stdout)
    (analysis,) = document["analyses"]
    keys = ("runs", "successful", "failed", "inconclusive")
    assert (analysis["name"], [analysis[key] for key in keys]) == ("postPromotionAnalysis", [100, 97, 3, 0])
    assert [analysis["injected"][0][key] for key in keys] == [100, 0, 100, 0]
    assert ([check["passed"] for check in document["checks"]], result.exit_code) == ([False], Exit.DEGRADED)
    assert "FAILED: postPromotionAnalysis rolls back 3.0% of good builds; the maximum is 1%" in result.stderr
    assert "the maximum is 1%" in Path("a.html").read_text(), "a missed limit does not prevent the report"


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("--step 10m", (10, 1)),
        ("--arg limit=50", (100, 100)),
        ("--last 20m", (19, 0)),
        ("--last 20m --end 2026-03-02T01:00", (19, 3)),
        ("--end 2026-03-02T01:30 --timezone Europe/Berlin", (29, 0)),
    ],
)
def test_options_select_the_runs(arguments: str, expected: tuple[int, int]) -> None:
    assert counts(*DATA, *arguments.split()) == expected


def test_a_template_needs_no_rollout_and_one_of_several_rollouts_needs_a_name() -> None:
    Path("shop.yaml").write_text(TEMPLATE)
    assert counts(*DATA, "--arg", "limit=400") == (100, 0)
    Path("shop.yaml").write_text(TEMPLATE + ROLLOUT + ROLLOUT.replace("shop", "cart"))
    assert backtest(*DATA).exit_code == Exit.BAD_INPUT
    assert backtest(*DATA, "--name", "cart").stdout.startswith("cart postPromotionAnalysis")


def test_warnings_about_the_manifest_are_printed() -> None:
    Path("shop.yaml").write_text(TEMPLATE.replace("count: 3", "count: 3\n    failureLimit: 3") + ROLLOUT)
    assert "[hardly-fails]" in backtest(*DATA).stderr


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("--max-false-rollbacks 3%", Exit.OK),
        ("--max-false-rollbacks 0.03", Exit.OK),
        ("--max-false-rollbacks 2.99%", Exit.DEGRADED),
        ("--max-false-rollbacks 0", Exit.DEGRADED),
        ("--inject latency=*2 --min-detection 100%", Exit.OK),
        ("--inject latency=*2 --inject latency=+1 --min-detection .01", Exit.DEGRADED),
        ("--inject latency=*2 --min-detection 0% --arg limit=50", Exit.DEGRADED),
    ],
)
def test_a_missed_limit_exits_with_code_3(arguments: str, code: Exit) -> None:
    assert backtest(*DATA, *arguments.split()).exit_code == code


def test_a_limit_is_missed_if_most_runs_are_inconclusive() -> None:
    undecided = "failureCondition: result[0] > 500\n    successCondition"
    Path("shop.yaml").write_text(TEMPLATE.replace("successCondition", undecided))
    result = backtest(*DATA, "--arg", "limit=50", "--max-false-rollbacks", "100%")
    assert result.exit_code == Exit.DEGRADED
    assert "because 100% of its runs were inconclusive" in result.stdout


def test_a_long_gap_does_not_dilute_the_rate_below_a_limit() -> None:
    rows = [f"{1_772_409_600 + 60 * minute},{900 if minute == 5 else 1}" for minute in (*range(20), 1000)]
    Path("gap.csv").write_text("\n".join(rows))
    result = backtest("--data", "latency=gap.csv", "--max-false-rollbacks", "1%")
    assert result.exit_code == Exit.DEGRADED
    assert "of its runs were inconclusive" in result.stdout


@pytest.mark.parametrize(("limit", "code"), [("2.5%", Exit.DEGRADED), ("3%", Exit.OK)])
def test_a_limit_does_not_count_the_runs_in_a_shorter_gap(limit: str, code: Exit) -> None:
    with Path("latency.csv").open("a") as history:
        history.write(f"{START + 60 * 180},100\n")
    assert backtest(*DATA, "--max-false-rollbacks", limit).exit_code == code


def test_a_limit_is_missed_if_only_dry_runs_were_replayed() -> None:
    Path("shop.yaml").write_text(TEMPLATE + "  dryRun: [{metricName: latency}]")
    result = backtest(*DATA, "--max-false-rollbacks", "100%")
    assert result.exit_code == Exit.DEGRADED
    assert "latency would fail 3 runs" in result.stdout


def test_an_injection_is_judged_only_in_the_analyses_that_it_applies_to() -> None:
    Path("shop.yaml").write_text(
        TEMPLATE + ROLLOUT + "      prePromotionAnalysis: {templates: [{templateName: checks}]}"
    )
    result = backtest(*DATA, "--inject", "postPromotionAnalysis/latency=*2", "--min-detection", "95%")
    assert (result.exit_code, result.stdout.count("Detected"), result.stdout.count("\nok: ")) == (Exit.OK, 1, 1)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("", "no metric has history"),
        ("--data latency", "expected NAME=FILE"),
        ("--data latency=", "expected NAME=FILE"),
        ("--data latency=a.csv --data latency=b.csv", "latency is given twice"),
        ("--data latency=missing.csv", "missing.csv"),
        ("--data latency=latency.csv --min-detection 95%", "--min-detection needs a regression"),
        ("--data latency=latency.csv --inject smoke=*2 --min-detection 95%", "metric smoke has no history"),
        *((f"--max-false-rollbacks {rate}", "write it as 2% or as 0.02") for rate in ("2", "101%", "-1%", "nan", "%")),
        ("--report backtest.xml", "a backtest report is an HTML file"),
        ("--report latency.csv/backtest.html", "cannot write the report"),
        ("--report folder.html", "cannot write the report"),
        (f"--report {'x' * 300}.html", "cannot write the report"),
        ("--report new/backtest.html", "no metric has history"),
    ],
)
def test_bad_input_exits_with_code_2_and_changes_nothing(arguments: str, message: str) -> None:
    Path("folder.html").mkdir()
    result = backtest(*arguments.split(), "-o", "json")
    assert (result.exit_code, result.stdout) == (Exit.BAD_INPUT, "")
    assert message in result.stderr
    assert sorted(path.name for path in Path().iterdir()) == ["folder.html", "latency.csv", "shop.yaml"]


@pytest.mark.real
@pytest.mark.servers
async def test_history_from_prometheus_shows_no_secret(tmp_path: Path) -> None:
    Path("secrets/api").mkdir(parents=True)
    Path("secrets/api/token").write_text("hunter2")
    arguments = ["--last", "101m", "--end", "2026-03-02T01:41", "--secrets", "secrets", "--report", "out/backtest.html"]
    series = {"latency": [(START + 60 * minute, 300 if minute == 50 else 100) for minute in range(102)]}
    async with backfilled_prometheus(tmp_path, series) as url:
        query = """'label_replace(latency, "token", "{{args.token}}", "", "")'"""
        secret = "args: [{name: token, valueFrom: {secretKeyRef: {name: api, key: token}}}, "
        template = TEMPLATE.replace("query: latency", f"query: {query}").replace("args: [", secret)
        Path("shop.yaml").write_text(template.replace("http://127.0.0.1:1", url) + ROLLOUT)
        result = await asyncio.to_thread(backtest, *arguments)
    assert "3 runs in 1 period" in result.stdout
    report = Path("out/backtest.html").read_text()
    assert "latency{token=" in report
    assert "hunter2" not in result.output + report


@pytest.mark.real
@pytest.mark.search
def test_a_terminal_shows_progress_and_ctrl_c_does_not_wait_for_prometheus(request) -> None:
    # A test run in the background ignores SIGINT, and the command would inherit that.
    inherited = signal.signal(signal.SIGINT, signal.default_int_handler)
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, inherited))
    leader, follower = pty.openpty()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f'127.0.0.1:{silent.getsockname()[1]}", timeout: 600'
        Path("shop.yaml").write_text(TEMPLATE.replace('127.0.0.1:1"', address))
        command = [*BLUEGREEN, "backtest", "-f", "shop.yaml", "--last", "1d", "-o", "json"]
        variables = {**environment(), "TERM": "xterm", "COLUMNS": "120"}
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=follower, env=variables) as process:
            os.close(follower)
            try:
                shown = b""
                while b"history of latency" not in shown:
                    shown += os.read(leader, 65536)
                process.send_signal(signal.SIGINT)
                with suppress(OSError):  # the terminal closes when the process exits
                    while text := os.read(leader, 65536):
                        shown += text
                assert (process.wait(PATIENCE_S), process.stdout.read()) == (Exit.INTERRUPTED, b"")
            finally:
                process.kill()
                os.close(leader)
    assert b"Traceback" not in shown


@pytest.mark.parametrize("zone", ["CET", "cet"])
def test_the_time_zone_cet_includes_daylight_saving_time(zone: str) -> None:
    Path("latency.csv").write_text("".join(f"2026-07-01 12:0{minute},100\n" for minute in range(5)))
    assert "2026-07-01 10:00 to 2026-07-01 10:04 UTC" in backtest(*DATA, "--timezone", zone).stdout


def test_a_skipped_canary_is_named_and_a_repeated_warning_is_explained_once() -> None:
    canary = ROLLOUT.replace("{name: shop}", "{name: cart}").partition("    blueGreen:")[0] + "    canary: {}\n"
    lenient = TEMPLATE.replace("count: 3", "count: 3\n    failureLimit: 3")
    lenient = lenient.replace("- name: smoke\n", "- name: smoke\n    interval: 1m\n    count: 2\n    failureLimit: 2\n")
    Path("shop.yaml").write_text(lenient + ROLLOUT + canary)
    errors = backtest(*DATA).stderr
    assert "skipped Rollout cart" in errors
    assert (errors.count("warning: "), errors.count("also at ")) == (1, 1)

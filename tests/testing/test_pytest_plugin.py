"""The pytest plugin: virtual time for tests of one's own, and the time line of a trace that broke a rule."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

pytestmark = pytest.mark.property

ROOT = Path(__file__).parents[2]
USED = """
import asyncio
from hypothesis import given, settings, strategies as st

async def a_day():
    await asyncio.sleep(86_400)
    return asyncio.get_running_loop().time()

def test_a_day_takes_no_time(virtual_time):
    assert virtual_time(a_day()) == 86_400

@settings(database=None)
@given(st.integers(1, 9))
def test_each_example_has_a_clock_of_its_own(virtual_time, days):
    async def some_days():
        return [await a_day() for _ in range(days)]
    assert virtual_time(some_days())[-1] == 86_400 * days
"""
FAILING = """
from datetime import timedelta
from bluegreen.manifests import load
from bluegreen.testing.simulator import Build, SimulatedWorld, simulate
from bluegreen.testing.trace import Trace
from tests.testing.strategies.shop_policy import POLICY

SHOP = load(POLICY)

def test_a_release_that_nobody_watches():
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, Build("v2", 3600.0)), for_s=60)
    other = trace
    assert other.phase is None, trace

def test_that_speaks_of_no_trace():
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, Build("v2", 3600.0)), for_s=60)
    assert len(SHOP.name) == 1
"""
REAL_UNITS = """
from bluegreen.testing.simulator import Build, SimulatedWorld, outcome_rates, simulate, steady
from tests.testing.simulator.policies import error_metric, shop

SHOP = shop(error_metric("result[0] < 0.01", count=2))

def test_a_level_meant_as_a_ratio():
    world = SimulatedWorld.of(SHOP, Build("v2", live_metrics=steady(0.05)))
    assert not simulate(SHOP, world).live(world.bad)

def test_a_good_build():
    assert not simulate(SHOP).bad_live

def test_a_rate():
    rates = outcome_rates(SHOP, Build("v2", values={"errors": 0.05}), runs=2)
    assert rates.rolled_back < 0.02, rates
"""
LATE = """
import sys

def test_nothing_was_imported_before_it_was_asked_for():
    assert "bluegreen.testing.pytest_plugin" in sys.modules
    early = {"hypothesis", "bluegreen.testing.simulator", "bluegreen.testing.trace", "bluegreen.engine", "yaml"}
    assert not early & set(sys.modules)
"""


def ran(folder: Path, test: str, *options: str) -> subprocess.CompletedProcess[str]:
    """What pytest says of this file where a package is installed that declares what this project declares."""
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"]["pytest11"]
    installed = folder / "declared-1.dist-info"
    installed.mkdir()
    (installed / "METADATA").write_text("Metadata-Version: 2.1\nName: declared\nVersion: 1\n")
    (installed / "entry_points.txt").write_text(
        "[pytest11]\n" + "".join(f"{name} = {value}\n" for name, value in declared.items())
    )
    (folder / "test_it.py").write_text(test)
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "-p",
        "no:cacheprovider",
        "-p",
        "no:asyncio",
        *options,
        "test_it.py",
    ]
    environment = {"PYTHONPATH": f"{ROOT}{os.pathsep}{folder}"}
    return subprocess.run(command, env=environment, cwd=folder, capture_output=True, text=True, check=False)


def test_virtual_time_is_a_fixture_also_with_given(tmp_path: Path) -> None:
    done = ran(tmp_path, USED, "-W", "error")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "2 passed" in done.stdout


@pytest.mark.search
def test_the_time_line_is_told_of_a_trace_that_the_message_names(tmp_path: Path) -> None:
    told = ran(tmp_path, FAILING, "--tb=short").stdout
    assert "2 failed" in told, told
    assert "AssertionError: <Trace: " in told
    assert told.count("- timeline of ") == 1, told
    _, _, line = told.partition("- timeline of trace -")
    assert "time  phase" in line
    assert "Progressing  stable        stable 3/3, v2 0/3  waiting for revision v2 to become available" in line


@pytest.mark.nightly
@pytest.mark.search
def test_the_report_has_measured_values_and_names_a_test_that_passed_because_of_a_level(tmp_path: Path) -> None:
    report = ran(tmp_path, REAL_UNITS, "--tb=short", "-W", "error").stdout
    assert "1 failed, 2 passed" in report, report
    assert "Measured values of errors for v2:" in report.partition("- timeline of rates -")[2]
    assert "test_a_level_meant_as_a_ratio: no build is faulty" in report
    assert report.count("no build is faulty") == 1


def test_the_plugin_imports_little_before_it_is_asked_for_more(tmp_path: Path) -> None:
    # Hypothesis has a plugin of its own, which is no business of this one.
    done = ran(tmp_path, LATE, "-p", "no:hypothesispytest")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.nightly
@pytest.mark.search
def test_it_may_be_named_although_it_is_found_and_can_be_left_out(tmp_path: Path) -> None:
    for folder, option, failed in (("named", "bluegreen", 0), ("left out", "no:bluegreen", 1)):
        (tmp_path / folder).mkdir()
        done = ran(tmp_path / folder, USED, "-p", option)
        assert done.returncode == failed, done.stdout + done.stderr
        assert ("fixture 'virtual_time' not found" in done.stdout) == bool(failed)


ALL_RULES = """
import asyncio
from test_records import SHOP, fresh, records

def test_all():
    assert asyncio.run(records.check_all(records.RecordsCase(fresh, (SHOP, SHOP.with_image("v2"))))) is None
"""


@pytest.mark.real
@pytest.mark.sampled("2")
@pytest.mark.parametrize("workers", ["0", "2"])
def test_the_rules_that_tested_nothing_are_listed_for_every_suite(tmp_path: Path, workers: str) -> None:
    files = [f"test_{suite}.py" for suite in ("router", "workloads", "records", "hooks", "metrics")]
    for file in files:
        code = (Path(__file__).parents[2] / "examples" / "conformance" / file).read_text()
        (tmp_path / file).write_text(code.replace('empty={"item": "socks"},', ""))
    rules = "test_all or BackendErrors or crash or later or NoData or wins"
    done = ran(tmp_path, ALL_RULES, "-n", workers, "-W", "error", "-p", "no:logging", "-k", rules, *files)
    assert done.returncode == 0, done.stdout
    assert re.findall(r"^test_(\w+)\.py::.*\[(\w+).*\]: needs (.*)", done.stdout, re.M) == [
        ("hooks", "a", "HooksStage.passing"),
        ("hooks", "after", "HooksStage.reopened"),
        ("it", "a", "RecordsStage.from_the_future"),
        ("it", "what", "RecordsStage.damaged"),
        ("metrics", "nothing", "MetricsCase.empty"),
        ("router", "errors", "RouterStage.cut"),
        ("workloads", "errors", "WorkloadsStage.cut"),
    ]

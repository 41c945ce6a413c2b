"""Durations, the default backend, and the common options that a command has no use for."""

import json
import re
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from bluegreen.backends import local
from bluegreen.backends.local.state.faults import delete_command
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.cli.test_usage import invoke


@pytest.mark.parametrize(
    ("text", "seconds"), [("0", 0), ("1.5", 1.5), ("1e3", 1000), ("120s", 120), ("5m", 300), ("1h30m", 5400)]
)
def test_a_timeout_is_seconds_or_a_duration(text: str, seconds: float) -> None:
    given = program.commands["run"].make_context("run", ["-f", "x", "--timeout", text, "--rollback-timeout", text])
    assert (given.params["timeout_s"], given.params["rollback_timeout_s"]) == (seconds, seconds)


def test_the_error_for_an_unknown_unit_names_the_units(tmp_path: Path) -> None:
    assert "s, m and h" in invoke("status", "--timeout=1d", f"--state-dir={tmp_path}").stderr


@pytest.mark.parametrize("text", ["-1", "-5m", "nan", "", "5 minutes"])
def test_any_other_timeout_is_refused(text: str, tmp_path: Path) -> None:
    result = invoke("status", f"--timeout={text}", f"--state-dir={tmp_path}")
    assert (result.exit_code, "--timeout" in result.stderr) == (Exit.BAD_INPUT, True)


def test_a_lease_duration_is_whole_seconds_up_to_a_minute() -> None:
    assert re.findall(r"--lease-duration=([\w.]+)", invoke("install", "--lease-duration=1m").stdout) == ["60"]
    assert {invoke("install", f"--lease-duration={text}").exit_code for text in ("0s", "2m", "1.5s")} == {2}


@pytest.mark.parametrize(
    ("variable", "words", "backend", "flags"),
    [
        ("", "get", "local", ""),
        ("local", "get", "local", " --backend local"),
        ("kubernetes", "get -n web", "kubernetes", " --backend kubernetes --namespace web"),
        ("kubernetes", "get --backend local", "local", " --backend local"),
        ("kubernetes", "get --state-dir /state", "local", " --backend local --state-dir /state"),
        ("kubernetes", "serve", "local", " --backend local"),
        ("kubernetes", "serve --backend kubernetes", "kubernetes", " --backend kubernetes"),
        ("kubernetes", "init", "local", " --backend local"),
        ("typo", "abort --backend kubernetes", "kubernetes", " --backend kubernetes"),
    ],
)
def test_the_variable_sets_the_default_backend(variable: str, words: str, backend: str, flags: str) -> None:
    name, *options = words.split()

    @click.command(name)
    @command
    async def print_choice(common: CommonOptions, screen: Screen) -> None:
        screen.data([common.backend, common.flags])

    result = CliRunner().invoke(print_choice, options, env={"BLUEGREEN_BACKEND": variable})
    assert json.loads(result.stdout) == [backend, flags]


def test_an_unknown_default_backend_is_refused(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("BLUEGREEN_BACKEND", "k8s")
    result = invoke("list")
    assert (result.exit_code, "BLUEGREEN_BACKEND" in result.stderr) == (Exit.BAD_INPUT, True)
    assert invoke("version").exit_code == Exit.OK


def test_the_advice_to_delete_a_local_rollout_never_selects_a_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BLUEGREEN_BACKEND", "kubernetes")
    assert delete_command(local.place(None, "shop")) == "bluegreen delete shop --backend local"


@pytest.mark.parametrize("name", ["version", "migrations", "verify", "simulate", "backtest", "lint", "rbac"])
@pytest.mark.parametrize("option", ["--state-dir", "--context"])
def test_an_option_without_a_use_is_hidden_and_still_accepted(name: str, option: str) -> None:
    result = invoke(name, option, "any", "--help")
    assert (result.exit_code, f"\n  {option}" in result.stdout) == (Exit.OK, False)
    assert f"\n  {option}" in invoke("get", "--help").stdout
    assert invoke("version", option, "any").exit_code == Exit.OK

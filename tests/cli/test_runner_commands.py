"""Text from users and their programs cannot give commands to a GitHub Actions runner."""

import json

import pytest
import yaml

from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from tests.cli.support import Cli, Manifest
from tests.cli.test_github_action import active_commands

TEXT = "start\n::error::first\n \u00a0::add-mask::second\nsee ##[warning]third\n:\x1b[0m:error::#\x1b[0m#[error]"


@pytest.fixture(autouse=True)
def _in_a_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GITHUB_ACTIONS", "true")


@pytest.mark.real
@pytest.mark.search
def test_the_output_of_a_hook_stays_text(cli: Cli, manifest: Manifest) -> None:
    hook = {"name": "migrate", "command": ["sh", "-c", f"echo '{TEXT}'; exit 1"]}
    for result in (
        cli("run", "-f", manifest.write(policy={"hooks": {"beforePreview": [hook]}}), code=Exit.DEGRADED),
        cli("logs", "--hook"),
        *(cli(*words.split(), code=None) for words in ("get", "get -o yaml", "status", "history -o json", "report")),
    ):
        assert "third" in result.stdout, result.args
        assert active_commands(result.stdout + result.stderr) == [], result.args


@pytest.mark.parametrize("output", [OutputFormat.JSON, OutputFormat.YAML])
@pytest.mark.parametrize("text", [TEXT, "a\n::error::b", "\\###[error]", "word ::error:: " * 40])
def test_data_keeps_its_value(output: OutputFormat, text: str, capsys: pytest.CaptureFixture[str]) -> None:
    value = {"message": text, "others": [1, 1e-7, None, True, "🙂"]}
    for write in (Screen(output).data, Screen(output).data_line):
        write(value)
        printed = capsys.readouterr().out
        assert active_commands(printed) == []
        assert (json.loads if output is OutputFormat.JSON else yaml.safe_load)(printed) == value


def test_text_is_changed_only_in_a_job(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    text = "::error::a ##[b]\n::1 std::string"
    echo(text)
    assert capsys.readouterr().out == ": :error::a ## [b]\n::1 std::string\n"
    monkeypatch.delenv("GITHUB_ACTIONS")
    echo(text)
    assert capsys.readouterr().out == f"{text}\n"


@pytest.mark.real
@pytest.mark.search
@pytest.mark.parametrize("name", ["lint", "migrations"])
def test_annotations_are_still_commands(cli: Cli, name: str) -> None:
    (command,) = active_commands(cli(name, "--github", "#\x1b[0m#[error]", code=Exit.BAD_INPUT).stdout)
    assert command.startswith("::error ")
    assert "##[" not in command

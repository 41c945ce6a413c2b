"""Help texts, usage errors, and the forms of a command that users of Argo Rollouts type."""

import re
import signal
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen import cli
from bluegreen.cli.commands.verify import _format_report
from bluegreen.cli.program import COMMANDS, HELP_SECTIONS, program
from bluegreen.core.exit_code import Exit
from bluegreen.testing.verification import Assumptions, Report
from tests.cli.in_memory import Machine, play


def invoke(*arguments: str) -> Result:
    """Run the program in this process."""
    return CliRunner().invoke(program, arguments)


def test_the_version_option_prints_the_same_as_the_command() -> None:
    result = invoke("--version")
    assert (result.exit_code, result.stdout) == (0, invoke("version").stdout)
    assert re.match(r"bluegreen \d", result.stdout)


def test_rollback_suggests_abort_and_undo() -> None:
    result = invoke("rollback", "shop")
    assert result.exit_code == Exit.BAD_INPUT
    assert re.search(r"error: No such command 'rollback'\. Use 'undo' .* or 'abort' ", result.stderr)
    assert "rbac" not in result.stderr


def test_help_lists_every_command_in_exactly_one_section() -> None:
    assert sorted(name for names in HELP_SECTIONS.values() for name in names) == sorted(COMMANDS)
    text = invoke("--help").stdout
    for heading, names in HELP_SECTIONS.items():
        section = text.partition(f"\n{heading}:\n")[2].partition("\n\n")[0]
        assert tuple(re.findall(r"(?m)^  (\w+)", section)) == names


def test_run_help_does_not_recommend_leaving_early_in_ci() -> None:
    text = " ".join(invoke("run", "--help").stdout.split())
    assert "in a CI job: bluegreen run -f shop.yaml --timeout 600" in text
    assert "--until healthy" not in text


def test_the_controller_runs_until_stopped() -> None:
    assert invoke("controller", "--help").stdout.endswith("\n  Runs until stopped.\n")


@pytest.mark.parametrize(
    "arguments",
    [
        "--no-such-option",
        "relase",
        "get --no-such-option",
        "get pod shop",
        "get rollout shop extra",
        "get shop",
        "logs --hook --follow",
        "lint -f no-such-file.yaml",
        "run -f no-such-file.yaml",
    ],
)
def test_errors_have_the_same_prefix(arguments: str, tmp_path: Path) -> None:
    result = invoke(*arguments.split(), "--state-dir", str(tmp_path))
    assert result.exit_code == Exit.BAD_INPUT
    assert re.findall(r"(?mi)^error: ", result.output) == ["error: "]


def test_the_summary_of_verify_has_correct_plurals() -> None:
    report = Report(rollout="shop", assumptions=Assumptions(), answers=(), scenarios=1, took_s=0)
    lines = _format_report(report, "", verbose=True).plain.strip().splitlines()
    assert (lines[0], lines[-1]) == ("shop: 0 faults, 0 warnings, 0 ok", "Simulated 1 scenario in 0 s.")


def test_get_accepts_argos_form_and_a_rollout_named_rollout(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def main() -> list[str]:
        for name in ("shop", "rollout"):
            await machine("run", "-f", machine.write(name=name))
        forms = ("shop", "rollout shop", "ro shop", "rollout", "rollout rollout")
        return [(await machine("get", *form.split())).text.split()[0] for form in forms]

    assert play(main(), machine) == ["shop", "shop", "shop", "rollout", "rollout"]


def test_closing_lines_and_history_use_dates_and_revision_numbers(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def main() -> list[str]:
        await machine("run", "-f", machine.write())
        file = machine.write(image="shop:v2", scaleDownDelaySeconds=100_000)
        commands = (("run", "-f", file, "--until", "healthy"), ("history",), ("get",))
        return [(await machine(*command)).text for command in commands]

    run, history, get = play(main(), machine)
    assert re.search(r"keeps running until 2026-01-0\d \d\d:\d\d:\d\d\. ", run)
    assert re.findall(r"Completed +(\d) \(\w+\)", history) == ["1", "2"]
    assert "scales down in 1d 3h" in get
    assert "No supervisor is running: crashed replicas will not be restarted. Start one with bluegreen serve" in get


def test_ctrl_c_during_the_imports_exits_without_a_traceback(monkeypatch) -> None:
    monkeypatch.setattr(cli, "_run", partial(signal.default_int_handler, signal.SIGINT, None))
    monkeypatch.setattr(cli.gc, "freeze", lambda: None)
    with pytest.raises(SystemExit) as caught:
        cli.main()
    assert caught.value.code == Exit.INTERRUPTED

"""Text from users and their programs cannot control the terminal."""

import io
import re
import subprocess
import sys
from pathlib import Path

import pytest
from rich.console import Console

from bluegreen.cli.output.screen import Screen
from bluegreen.client.stores.observe import read_state
from bluegreen.core.exit_code import Exit
from bluegreen.views.text import one_line, terminal_safe
from tests.cli.in_memory import Machine, MemoryRollout, play
from tests.cli.support import PATIENCE_S, Cli, Manifest

ESCAPES = "a\x1b[2J\x1b]0;title\x07\x1bc\x9b\x08\u202eb"
CONTROL = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]")
WARNS = r"""
import logging
from bluegreen.cli.options import run_to_exit_code
async def main(): logging.getLogger("bluegreen").warning("preStop failed: %s", "a\x1bcb")
run_to_exit_code(main, debug=False)
"""


def test_escape_sequences_are_removed_and_other_control_characters_are_replaced() -> None:
    assert terminal_safe(ESCAPES) == "a\ufffdc\ufffd\ufffd\ufffdb"
    assert terminal_safe("größe\t日本\r\n\x1b]unfinished\rx") == "größe\t日本\n\ufffd]unfinished\ufffdx"
    assert one_line("a\nb\tc") == "a b c"


@pytest.mark.search
def test_the_live_tree_keeps_its_colors_but_not_the_escapes_in_a_reason(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    terminal = io.StringIO()

    async def scenario() -> None:
        await machine("run", "-f", machine.write())
        await machine("run", "-f", machine.write(image="shop:v2", autoPromotionEnabled=False))
        await machine("abort", "--why", ESCAPES)
        screen = Screen()
        screen.console = Console(file=terminal, force_terminal=True, color_system="standard", no_color=False, width=200)
        with screen:
            screen.show((await read_state(MemoryRollout(machine, "shop"))).view())

    play(scenario(), machine)
    assert "\x1b[1;31mDegraded" in terminal.getvalue()
    assert not [code for code in ("\x1b[2J", "\x1b]", "\x1bc", "\x9b", "\u202e") if code in terminal.getvalue()]


@pytest.mark.search
@pytest.mark.real
def test_the_warnings_of_the_library_are_cleaned() -> None:
    done = subprocess.run([sys.executable, "-c", WARNS], capture_output=True, check=True, timeout=PATIENCE_S)
    assert b"preStop failed" in done.stderr
    assert b"\x1b" not in done.stderr


@pytest.mark.search
@pytest.mark.real
@pytest.mark.timeout(240)
def test_no_command_prints_the_control_characters_of_users_or_their_programs(
    cli: Cli, manifest: Manifest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOGNAME", f"{ESCAPES}\nuser")
    hooks = {"beforePreview": [{"name": "migrate", "command": ["echo", ESCAPES]}]}
    commands = [
        cli("run", "-f", manifest.write(f"shop:{ESCAPES}", policy={"hooks": hooks})),
        cli("logs", "--hook"),
        cli("run", "-f", manifest.write("shop:v2", strategy={"autoPromotionEnabled": False}), code=Exit.PAUSED),
        cli("abort", "--why", ESCAPES),
        *(cli(word, code=None) for word in ("get", "list", "status", "history", "report")),
        cli("run", "-f", manifest.write("shop:v3", command=["sh", "-c", f"echo '{ESCAPES}'; false"]), code=3),
        cli("logs"),
        cli("get", ESCAPES, code=Exit.BAD_INPUT),
        cli("lint", "-f", ESCAPES, code=Exit.BAD_INPUT),
    ]
    assert [done.args for done in commands if CONTROL.search(done.stdout + done.stderr)] == []
    assert "Aborted" in next(line for line in cli("history").stdout.splitlines() if "b user  a\ufffdc" in line)

"""What `import bluegreen` and the commands that only read cost, beside an empty interpreter and aiohttp."""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.cli.support import BLUEGREEN, Manifest
from tests.metrics.servers.running import free_port

RUNS = 9
COMMANDS = ("--help", "get shop", "get shop -o json", "status shop", "list", "history shop")


def _milliseconds(code: str) -> float:
    times: list[float] = []
    for _ in range(RUNS):
        began = time.perf_counter()
        subprocess.run([sys.executable, "-c", code], check=True)
        times.append((time.perf_counter() - began) * 1000)
    return statistics.median(times)


def _process(command: list[str], env: dict[str, str]) -> tuple[float, float]:
    """The seconds of a whole process: by the clock, and of the processor."""
    before = os.times()
    began = time.perf_counter()
    subprocess.run(command, env=env, check=True, stdout=subprocess.DEVNULL)
    took_s = time.perf_counter() - began
    after = os.times()
    return took_s, after.children_user + after.children_system - before.children_user - before.children_system


def _commands() -> None:
    """On a Healthy rollout of this machine. Each once a round, so that a busy machine is as unkind to all of them."""
    commands = {"an empty interpreter": [sys.executable, "-c", "pass"]}
    commands |= {f"bluegreen {words}": [*BLUEGREEN, *words.split()] for words in COMMANDS}
    with TemporaryDirectory() as folder:
        env = {**os.environ, "XDG_STATE_HOME": folder}
        env.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed program is compiled already
        manifest = Manifest(Path(folder) / "shop.yaml", free_port(), free_port()).write()
        try:
            _process([*BLUEGREEN, "run", "-f", manifest, "--timeout", "60"], env)
            rounds = [{name: _process(command, env) for name, command in commands.items()} for _ in range(RUNS + 1)]
        finally:
            _process([*BLUEGREEN, "delete", "shop", "--yes"], env)
    for name in commands:
        took_s, processor_s = map(statistics.median, zip(*(one[name] for one in rounds[1:]), strict=True))
        print(f"{name:28} {took_s:.2f} s, {processor_s:.2f} s of the processor")


def main() -> None:
    """Prints medians: of imports over the empty interpreter's, with what they should not load; of whole commands."""
    empty = _milliseconds("pass")
    other = _milliseconds("import aiohttp") - empty
    for code in ("import bluegreen", "from bluegreen import Engine"):
        over = _milliseconds(code) - empty
        print(f"{code}: {over:.0f} ms over an empty interpreter, {over / other:.2f} x aiohttp's {other:.0f} ms")
    heavy = "{'aiohttp', 'asyncio', 'celpy', 'yaml', 'bluegreen.backends'}"
    code = f"import bluegreen, sys; print(sorted({heavy} & set(sys.modules)) or 'nothing heavy')"
    print("loaded with it:", subprocess.check_output([sys.executable, "-c", code], text=True).strip())
    _commands()

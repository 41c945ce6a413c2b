"""Benchmark `import bluegreen` and the read-only commands, compared with an empty interpreter and with aiohttp."""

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
    """Run a command, and return its wall-clock time and its CPU time in seconds."""
    before = os.times()
    began = time.perf_counter()
    subprocess.run(command, env=env, check=True, stdout=subprocess.DEVNULL)
    took_s = time.perf_counter() - began
    after = os.times()
    return took_s, after.children_user + after.children_system - before.children_user - before.children_system


def _commands() -> None:
    """Time each command on a Healthy local rollout, once per round so that machine load affects all equally."""
    commands = {"an empty interpreter": [sys.executable, "-c", "pass"]}
    commands |= {f"bluegreen {arguments}": [*BLUEGREEN, *arguments.split()] for arguments in COMMANDS}
    with TemporaryDirectory() as folder:
        env = {**os.environ, "XDG_STATE_HOME": folder}
        env.pop("PYTHONDONTWRITEBYTECODE", None)  # An installed program is already compiled.
        manifest = Manifest(Path(folder) / "shop.yaml", free_port(), free_port()).write()
        try:
            _process([*BLUEGREEN, "run", "-f", manifest, "--timeout", "60"], env)
            rounds = [{name: _process(command, env) for name, command in commands.items()} for _ in range(RUNS + 1)]
        finally:
            _process([*BLUEGREEN, "delete", "shop", "--yes"], env)
    for name in commands:
        took_s, cpu_s = map(statistics.median, zip(*(timings[name] for timings in rounds[1:]), strict=True))
        print(f"{name:28} {took_s:.2f} s, {cpu_s:.2f} s of CPU time")


def main() -> None:
    """Print the median import times, any heavy modules that the import loads, and the median command times."""
    empty = _milliseconds("pass")
    other = _milliseconds("import aiohttp") - empty
    for code in ("import bluegreen", "from bluegreen import Engine"):
        over = _milliseconds(code) - empty
        print(f"{code}: {over:.0f} ms over an empty interpreter, {over / other:.2f} x aiohttp's {other:.0f} ms")
    heavy = "{'aiohttp', 'asyncio', 'celpy', 'yaml', 'bluegreen.backends'}"
    code = f"import bluegreen, sys; print(sorted({heavy} & set(sys.modules)) or 'nothing heavy')"
    print("heavy modules loaded:", subprocess.check_output([sys.executable, "-c", code], text=True).strip())
    _commands()

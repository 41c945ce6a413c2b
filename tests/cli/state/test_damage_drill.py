"""Damages the state at a random moment of a release, under load, and then runs every command.

The seed selects the damage, whether `serve` runs, and the moment. 24 consecutive seeds cover every combination of the
first two. To run more seeds than `make nightly` does, or to repeat one:

    BLUEGREEN_DRILL_SEEDS=0-47 pytest -s -m search tests/cli/state/test_damage_drill.py
"""

import json
import os
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from bluegreen.core.exit_code import Exit
from tests.cli.state.support import Shop, copy_tree, empty, garbage, remove_tree, truncated
from tests.cli.support import PATIENCE_S
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.search, pytest.mark.real, pytest.mark.timeout(400)]

Harm = Callable[[Path, random.Random], None]
READERS = ["list", "get shop", "status shop --timeout 0", "logs shop", "history shop", "report shop"]
WRITERS = ["set image shop shop:v4", "promote shop", "abort shop", "retry shop", "undo shop"]


def harm_database(harm: Harm, shop: Shop, draw: random.Random) -> None:
    harm(shop.place.database, draw)


def harm_every_file(harm: Harm, shop: Shop, draw: random.Random) -> None:
    """Spare only SQLite's shared memory: a process that has it mapped would get SIGBUS, like any other program."""
    for path in sorted(shop.cli.state_dir.rglob("*")):
        with suppress(FileNotFoundError):
            if path.is_file() and not path.name.endswith("-shm"):
                harm(path, draw)


def restore_database(shop: Shop, draw: random.Random) -> None:
    if draw.random() < 0.5:
        shop.place.database.unlink()
    shutil.copyfile(shop.root / "backup/default.shop/state.db", shop.place.database)


def restore_directory(shop: Shop, _draw: random.Random) -> None:
    remove_tree(shop.cli.state_dir)
    copy_tree(shop.root / "backup", shop.cli.state_dir)


def replace_by_copy(shop: Shop, draw: random.Random) -> None:
    old = shop.cli.state_dir.rename(shop.root / "state.old")
    copy_tree(old, shop.cli.state_dir)
    if draw.random() < 0.5:
        remove_tree(old)


DAMAGE: dict[str, tuple[Callable[[Shop, random.Random], object], str]] = {
    "database missing": (lambda shop, _: shop.place.database.unlink(), "the file is missing"),
    "database empty": (partial(harm_database, empty), "state.db cannot be used"),
    "database garbage": (partial(harm_database, garbage), "state.db cannot be used"),
    "database truncated": (partial(harm_database, truncated), "state.db cannot be used"),
    "database older": (restore_database, ""),
    "directory missing": (lambda shop, _: remove_tree(shop.cli.state_dir), "its directory is missing"),
    "directory empty": (partial(harm_every_file, empty), "state.db cannot be used"),
    "directory garbage": (partial(harm_every_file, garbage), "state.db cannot be used"),
    "directory truncated": (partial(harm_every_file, truncated), "state.db cannot be used"),
    "directory older": (restore_directory, ""),
    "directory moved": (lambda shop, _: shop.cli.state_dir.rename(shop.root / "state.moved"), "was moved to"),
    "directory copied": (replace_by_copy, ""),
}
"""Each kind of damage, and the words with which commands must name it. Without words, the state is still usable."""


def seeds() -> list[int]:
    first, _, last = os.environ.get("BLUEGREEN_DRILL_SEEDS", "").partition("-")
    return list(range(int(first), int(last or first) + 1)) if first else [4, 7, 10, 11, 17]


def run_all(shop: Shop, commands: list[str], cause: str) -> list[str]:
    """Run the commands and return their output. Each must name the cause, or else must not fail on the state."""
    outputs = []
    for command in commands:
        done = shop.cli(*command.split(), code=None)
        output = done.stdout + done.stderr
        if cause and command == "list":
            assert cause in shop.listed()["shop"]["message"]
        elif cause:
            assert (done.returncode, cause in output) == (Exit.BACKEND, True), f"{command}: {output}"
        else:
            assert done.returncode not in (Exit.INTERNAL, Exit.BACKEND), f"{command}: {output}"
            assert done.returncode >= 0, f"{command} did not end: {output}"
        outputs.append(output)
    return outputs


def stop(command: subprocess.Popen[str]) -> None:
    command.terminate()
    command.wait(PATIENCE_S)


def follow_the_advice(shop: Shop, message: str) -> None:
    """Do what the error message says."""
    if removal := re.search(r"`(rm [^`]+)`", message):
        assert removal[1] == f"rm {shop.place.database}*"
        subprocess.run(["sh", "-c", removal[1]], check=True)
    if moved := re.search(r"use --state-dir (\S+),", message):
        shop.cli.state_dir = Path(moved[1])


def has_only_its_replicas(shop: Shop) -> bool:
    view = json.loads(shop.cli("get", "shop", "-o", "json").stdout)
    return view["phase"] == "Healthy" and len(shop.replicas()) == 2


@pytest.mark.sampled("10")
@pytest.mark.parametrize("seed", seeds())
def test_damaged_state_never_interrupts_live_traffic(shop: Shop, seed: int) -> None:
    draw = random.Random(seed)
    kind = list(DAMAGE)[seed % len(DAMAGE)]
    damage, cause = DAMAGE[kind]
    with_serve = (seed + seed // len(DAMAGE)) % 2 == 0
    moment_s = draw.uniform(0, 1.5)
    shop.release(replicas=2)
    with shop.under_load() as answers:
        serves = [shop.serve()] if with_serve else []
        release, output = shop.start("run", "-v", "-f", shop.file("shop:v2", replicas=2))
        if back_up_early := draw.random() < 0.5:
            shop.back_up()
        until_blocking(lambda: "Progressing" in output.read_text() or release.poll() is not None)
        if not back_up_early:
            shop.back_up()
        time.sleep(moment_s)
        damage(shop, draw)
        release.wait(PATIENCE_S)
        outputs = [output.read_text(), *run_all(shop, READERS + WRITERS, cause)]
        if cause:
            serves = serves or [shop.start("serve")]
            until_blocking(lambda: cause in serves[0][1].read_text())
            if not with_serve:
                stop(serves[0][0])
            follow_the_advice(shop, outputs[-1])
        released = shop.release("shop:v5", replicas=2)
        assert shop.manifest.live() == "shop:v5"
        until_blocking(lambda: has_only_its_replicas(shop))
    shop.cli("delete", "shop", "--yes")
    assert shop.processes() <= {command.pid for command in shop.cli.started}
    assert shop.listed() == {}
    assert not with_serve or serves[0][0].poll() is None
    for text in [*outputs, released.stdout, released.stderr, *(file.read_text() for _, file in serves)]:
        assert not re.search("Traceback|internal error", text), text
    supervisor = "with serve" if with_serve else "without serve"
    sys.stdout.write(f"\nseed {seed}: {kind}, {supervisor}, at {moment_s:.2f} s: all {answers.total()} requests ok\n")

"""Programs written against a released version keep working: see `record.py` for how `released/` came to be."""

import json
import os
import shutil
import subprocess
import sys
import warnings
from pathlib import Path

import pytest

from tests.compat import surface

HERE = Path(__file__).parent
NAMES = json.loads((HERE / "released" / "names.json").read_text())
COMMANDS = json.loads((HERE / "released" / "commands.json").read_text())


def broken(before, now):
    """What somebody who calls a thing as it was before would notice."""
    if before is None:
        return []
    if now is None:
        return ["it cannot be called"]
    old, new = before.split(), now.split()
    names = [one.rstrip("=") for one in new]
    gone = [f"{one} is gone" for one in old if one.rstrip("=") not in names]
    due = [f"{one} is required now" for one in new if one[-1] != "=" and one not in old]
    moved = [one for one in names if one in before.replace("=", "").split()] != before.replace("=", "").split()
    return gone + due + ["its parameters have another order"] * (moved and not gone)


@pytest.mark.parametrize("place", [place for place in NAMES if "." not in place.partition(":")[2]])
def test_a_public_name_can_be_used_as_before(place):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)
        now = surface.described(place)
    for one, how in NAMES.items():
        if one == place or one.startswith(f"{place}."):
            assert one in now, f"{one} is gone"
            assert broken(how, now[one]) == [], one


def test_a_command_takes_what_it_took():
    now = surface.commands()
    for words, typed in COMMANDS.items():
        options = now[words].replace("!", "").split()
        assert [one for one in typed.replace("!", "").split() if one not in options] == [], words
        assert [one for one in now[words].split() if one[0] == "!" and one not in typed.split()] == [], words


def test_an_old_place_says_where_the_new_one_is():
    program = "from bluegreen.controller.queue import Turn"
    command = [sys.executable, "-W", "always", "-c", program]
    run = subprocess.run(command, capture_output=True, text=True, timeout=150, check=True)
    assert "DeprecationWarning: bluegreen.controller.queue.Turn is now bluegreen.controller.runtime." in run.stderr


@pytest.mark.real
@pytest.mark.timeout(300)
@pytest.mark.parametrize("program", ["adapters.py", "library.py", pytest.param("policy.py", marks=pytest.mark.search)])
def test_a_program_from_the_released_manual_runs(program, tmp_path):
    shutil.copytree(HERE / "released" / "programs", tmp_path, dirs_exist_ok=True)
    command = [sys.executable, "-m", "pytest", "-q", "-c", "/dev/null", "-p", "no:cacheprovider", program]
    command += ["-o", "asyncio_mode=auto", "-o", "asyncio_default_fixture_loop_scope=function"]
    env = {**os.environ, "PYTHONPATH": str(HERE.parents[1])}
    run = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout[-5000:]


@pytest.mark.parametrize(
    ("before", "now", "said"),
    [
        ("a b=", "a b= c=", []),
        ("a b=", "a", ["b= is gone"]),
        ("a", "a b", ["b is required now"]),
        ("a b=", "a b", ["b is required now"]),
        ("a b", "b a", ["its parameters have another order"]),
        ("a", None, ["it cannot be called"]),
        (None, "a", []),
    ],
)
def test_what_breaks_a_program_is_noticed(before, now, said):
    assert broken(before, now) == said

"""Programs written against a released version keep working: see `record.py` for how `released/` came to be."""

import os
import shutil
import subprocess
import sys
import warnings
from contextlib import suppress
from pathlib import Path

import pytest

from bluegreen.controller.install import bluegreen_crds
from tests.compat import surface
from tests.compat.releases import RELEASED, RELEASES, read_json

HERE = Path(__file__).parent
PROGRAMS = [(release, path.name) for release in RELEASES for path in sorted(RELEASED.glob(f"{release}/programs/*.py"))]
NEEDS_CLUSTER = "controller.py"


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


@pytest.mark.parametrize("release", RELEASES)
def test_every_public_name_can_be_used_as_before(release):
    before = read_json(release, "names.json")
    now = {}
    for place in before:
        if "." not in place.partition(":")[2]:  # Members are described with their class.
            with warnings.catch_warnings(), suppress(ImportError, AttributeError):
                warnings.simplefilter("ignore", DeprecationWarning)
                now |= surface.described(place)
    problems = {name: broken(how, now[name]) if name in now else ["it is gone"] for name, how in before.items()}
    assert {name: problem for name, problem in problems.items() if problem} == {}


@pytest.mark.parametrize("release", RELEASES)
def test_a_command_takes_what_it_took(release):
    now = surface.commands()
    for words, typed in read_json(release, "commands.json").items():
        options = now[words].replace("!", "").split()
        assert [one for one in typed.replace("!", "").split() if one not in options] == [], words
        assert [one for one in now[words].split() if one[0] == "!" and one not in typed.split()] == [], words


def test_an_old_place_says_where_the_new_one_is():
    program = "from bluegreen.controller.queue import Turn"
    command = [sys.executable, "-W", "always", "-c", program]
    run = subprocess.run(command, capture_output=True, text=True, timeout=150, check=True)
    assert "DeprecationWarning: bluegreen.controller.queue.Turn is now bluegreen.controller.runtime." in run.stderr


@pytest.mark.search
@pytest.mark.real
@pytest.mark.timeout(300)
@pytest.mark.parametrize(("release", "program"), [entry for entry in PROGRAMS if NEEDS_CLUSTER not in entry])
def test_a_program_from_the_released_manual_runs(release, program, tmp_path):
    run_program(release, program, tmp_path)


@pytest.mark.cluster
@pytest.mark.real
@pytest.mark.timeout(400)
@pytest.mark.parametrize(("release", "program"), [entry for entry in PROGRAMS if NEEDS_CLUSTER in entry])
def test_a_program_from_the_released_manual_runs_in_a_cluster(release, program, tmp_path, cluster, namespace):
    cluster.define(bluegreen_crds())
    run_program(release, program, tmp_path, KUBECONFIG=str(cluster.kubeconfig), NAMESPACE=namespace)


def run_program(release, program, tmp_path, **variables):
    """Run a copy of a recorded program with pytest, with these additional environment variables."""
    shutil.copytree(RELEASED / release / "programs", tmp_path, dirs_exist_ok=True)
    command = [sys.executable, "-m", "pytest", "-q", "-c", "/dev/null", "-p", "no:cacheprovider", program]
    command += ["-o", "asyncio_mode=auto", "-o", "asyncio_default_fixture_loop_scope=function"]
    # `site` holds a program's own modules and the metadata of its entry points.
    env = {**os.environ, **variables, "PYTHONPATH": os.pathsep.join([str(HERE.parents[1]), str(tmp_path / "site")])}
    # Without its cache, Hypothesis first parses the whole package to find constants.
    env.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(HERE.parents[1] / ".hypothesis"))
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

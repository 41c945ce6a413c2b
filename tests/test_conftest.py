"""What holds for every test of this project."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.stages import BY_MARKER, STAGES, stages_of

pytestmark = pytest.mark.search

SKIPPING = """
import pytest
from tests.conftest import NO_HISTORY

@pytest.mark.real
def test_a_released_version_in_a_shallow_clone():
    pytest.skip(f"{NO_HISTORY}: this test needs an old commit")

@pytest.mark.real
def test_a_server_that_is_missing():
    pytest.skip("install it with apt")

@pytest.mark.real
@pytest.mark.skipif(True, reason="install it with pip")
def test_another_server_that_is_missing():
    pass

def test_nothing_real():
    pytest.skip("not here")
"""
DRAWING = """
import os
from hypothesis import given, strategies

__import__(os.environ["IMPORTED"])

@given(strategies.lists(strategies.integers(), min_size=5))
def test_it(numbers):
    print("drawn:", numbers)
"""
MARKED = """
import pytest

@pytest.mark.parametrize("_", [
    pytest.param(0, id="+".join(names), marks=[getattr(pytest.mark, name) for name in names])
    for names in map(str.split, {markers})
])
def test_it(_):
    pass
"""


def run_pytest(folder: Path, *arguments: str, **env: str) -> subprocess.CompletedProcess[str]:
    """Run pytest on `folder/tests`, with this project's conftest and stages."""
    for name in ("conftest.py", "stages.py"):
        shutil.copy(Path(__file__).with_name(name), folder / "tests")
    (folder / "pytest.ini").write_text("[pytest]\npythonpath = .\n")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(command, env={**os.environ, **env}, capture_output=True, text=True, cwd=folder, check=False)


@pytest.fixture
def tests(tmp_path: Path) -> Path:
    (tmp_path / "tests").mkdir()
    return tmp_path / "tests"


@pytest.mark.parametrize(("ci", "failed"), [("true", ["apt", "pip"]), ("", [])])
def test_only_continuous_integration_fails_for_a_server_that_is_missing(
    tests: Path, ci: str, failed: list[str]
) -> None:
    (tests / "test_it.py").write_text(SKIPPING)
    ran = run_pytest(tests.parent, CI=ci)
    told = re.findall(r"^under CI=true nothing real is skipped: .*install it with (\w+)", ran.stdout, re.MULTILINE)
    assert (sorted(told), ran.returncode) == (failed, int(bool(failed))), ran.stdout
    assert f"{4 - len(failed)} skipped" in ran.stdout


def test_a_property_tries_the_same_examples_whatever_was_imported_except_at_night(tests: Path) -> None:
    def drawn(imported: str, nightly: str = "") -> list[str]:
        return re.findall(
            "drawn:.*", run_pytest(tests.parent, "-s", IMPORTED=imported, BLUEGREEN_NIGHTLY=nightly).stdout
        )

    (tests / "test_it.py").write_text(DRAWING)
    (tests.parent / "literals.py").write_text(f"NUMBERS = {list(range(1000, 1100))}")
    usual = drawn("os")
    assert len(usual) >= 10
    assert drawn("literals") == usual
    assert drawn("os", nightly="1") not in (usual, [])


def test_a_stage_runs_its_own_tests_and_imports_no_other_file(tests: Path) -> None:
    (tests / "test_mixed.py").write_text(
        MARKED.format(markers=["real", "servers search", "servers nightly", "cluster"])
    )
    (tests / "test_other.py").write_text(MARKED.format(markers=["search"]))
    assert run_pytest(tests.parent, "-p", "tests.stages", "--collect-only", "--write-stages").returncode == 0
    (tests / "test_other.py").write_text("raise SystemError")
    ran = run_pytest(tests.parent, "-p", "tests.stages", "--stage", "servers", "-rp")
    assert (re.findall(r"PASSED .*\[(.*)\]", ran.stdout), ran.returncode) == (["servers+search"], 0)
    assert run_pytest(tests.parent, "-p", "tests.stages", "--collect-only", "--write-stages").returncode != 0
    assert not (tests.parent / "build" / "stages").exists()


def test_each_test_runs_in_ci_or_else_at_night() -> None:
    for markers in ({marker, other} for marker in BY_MARKER for other in (*BY_MARKER, "hypothesis")):
        stages = stages_of(markers)
        assert stages <= set(STAGES)
        assert any(not stage.startswith("nightly") for stage in stages) == ("nightly" not in markers)
        assert stages

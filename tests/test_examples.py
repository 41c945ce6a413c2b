"""Each example runs, as it is printed."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.manual.markdown import blocks

ROOT = Path(__file__).parents[1]


def run(*arguments: str, cwd: Path = ROOT) -> str:
    """What a program of ours prints, by default from the repository's root."""
    done = subprocess.run(
        [sys.executable, *arguments], cwd=cwd, capture_output=True, text=True, timeout=150, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.search
def test_one_promotion_moves_two_layers() -> None:
    first, then = run("-m", "examples.two_layers").splitlines()
    before, after = first.split()[1:], then.split()[1:]
    assert before[0] == before[1], "both layers show the first revision"
    assert after[0] == after[1], "both layers show the second"
    assert before != after


@pytest.mark.search
def test_one_work_queue_settles_two_rollouts() -> None:
    assert run("-m", "examples.work_queue") == "settled: cart shop\n"


def test_a_loop_around_decide_runs_a_first_deployment() -> None:
    assert run("-m", "examples.decide_loop").splitlines() == [
        "Progressing Ensure(revision='v1', replicas=3)",
        "Promoting Point(layer='service', slot=<Slot.ACTIVE: 'active'>, revision='v1', if_version='1')",
        "Healthy",
    ]


@pytest.mark.search
def test_a_gate_and_a_router_work_without_a_package() -> None:
    printed = run("examples/plugins/without_a_package.py")
    assert printed == "the pod template names no ticket\nthe gateway switched: True\n"


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.parametrize(("folder", "count"), [("backend", 48), ("conformance", 70), ("plugins", 19)])
def test_a_copy_of_the_folder_passes_its_own_tests(folder: str, count: int, tmp_path: Path) -> None:
    shutil.copytree(ROOT / "examples" / folder, tmp_path, dirs_exist_ok=True)
    assert f"\n{count} passed" in run("-m", "pytest", "-q", cwd=tmp_path)


def test_the_guide_to_extensions_quotes_the_examples() -> None:
    files = [path.read_text() for path in (ROOT / "examples" / "plugins").iterdir() if path.is_file()]
    page = blocks((ROOT / "docs" / "how-to" / "extend.md").read_text())
    quoted = [block for block in page if block.language in ("python", "toml", "yaml")]
    assert quoted
    assert [block.line for block in quoted if not any(block.body in text for text in files)] == []

"""The programs of the guides, the tutorials and the examples pass the type checkers."""

import json
import subprocess
import sys

import pytest

from tests.manual.markdown import ROOT
from tests.manual.programs import shop_operator, write_programs

STRICT = ("use_the_library", "release_from_ci", "schema_changes", "example")
"""The pages whose programs pass `mypy --strict`. Elsewhere, such as in tests, annotations are optional."""
ANNOTATIONS = ("[no-untyped-def]", "[no-untyped-call]", "[type-arg]", "[no-any-return]")
COMMAND = """\
from bluegreen import Engine

async def promote(engine: Engine) -> None:
    await engine.promote((await engine.status()).current, by="ci")
"""


@pytest.fixture
def programs(tmp_path):
    (tmp_path / "command.py").write_text(COMMAND)
    return [tmp_path / "command.py", *write_programs(tmp_path)]


def test_the_operator_has_at_most_30_lines():
    code = shop_operator().partition("\n\n")[2].replace("\n\n\n", "\n\n")  # no docstring, and single blank lines
    assert len(code.splitlines()) <= 30


def test_the_manual_prints_the_operator():
    assert shop_operator() in (ROOT / "docs" / "how-to" / "use-the-library.md").read_text()


@pytest.mark.search
@pytest.mark.timeout(400)
def test_the_programs_pass_mypy(programs, tmp_path, monkeypatch):
    monkeypatch.setenv("MYPYPATH", str(tmp_path))
    command = [sys.executable, "-m", "mypy", "--no-error-summary", *programs]  # with the cache of `make lint`
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    errors = [line.removeprefix(f"{tmp_path}/") for line in done.stdout.splitlines() if ": error:" in line]
    assert not done.stderr
    assert not "\n".join(error for error in errors if error.startswith(STRICT) or not error.endswith(ANNOTATIONS))


@pytest.mark.nightly
@pytest.mark.timeout(400)
def test_the_programs_pass_pyright(programs, tmp_path, monkeypatch):
    monkeypatch.setenv("PYRIGHT_PYTHON_IGNORE_WARNINGS", "1")  # or it would look for a newer version
    (tmp_path / "pyrightconfig.json").write_text(json.dumps({"extraPaths": [str(ROOT)]}))
    command = [sys.executable, "-m", "pyright", f"--pythonpath={sys.executable}", *programs]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr

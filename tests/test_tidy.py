"""Checks that no linter makes: the purity of the core, tests of paths, the lock, and documented make commands."""

import ast
import re
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent
CORE = ("core", "codec.py", "errors.py")
IMPURE_MODULES = {
    "aiohttp",
    "asyncio",
    "logging",
    "multiprocessing",
    "os",
    "random",
    "secrets",
    "selectors",
    "signal",
    "socket",
    "sqlite3",
    "ssl",
    "subprocess",
    "tempfile",
    "threading",
    "time",
    "urllib",
    "uuid",
}
# hash() of a string differs from one process to the next, id() from one object to the next.
IMPURE_CALLS = {"open", "print", "input", "hash", "id"}
CLOCK_METHODS = {"now", "utcnow", "today"}


def impurities(source: str) -> Iterator[str]:
    """Complain of each clock, each random number, each I/O and each per-process value in a module of the core."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names=names):
                yield from (f"{node.lineno}: imports {n.name}" for n in names if n.name.split(".")[0] in IMPURE_MODULES)
            case ast.ImportFrom(module=str(module)) if module.split(".")[0] in IMPURE_MODULES:
                yield f"{node.lineno}: imports {module}"
            case ast.Call(func=ast.Name(id=name)) if name in IMPURE_CALLS:
                yield f"{node.lineno}: calls {name}()"
            case ast.Call(func=ast.Attribute(attr=name)) if name in CLOCK_METHODS:
                yield f"{node.lineno}: calls .{name}(): the time is an argument here"
            case ast.Attribute(value=ast.Name(id="datetime" | "date"), attr=name) if name in CLOCK_METHODS:
                yield f"{node.lineno}: refers to .{name}: the time is an argument here"
            case _:
                pass


def silent_path_tests(source: str) -> Iterator[str]:
    """Complain of each method of `Path` that takes an unreadable path for a missing one."""
    nodes = list(ast.walk(ast.parse(source)))
    awaited = {node.value for node in nodes if isinstance(node, ast.Await)}
    for node in nodes:
        match node:
            case ast.Call(ast.Attribute(attr="exists" | "is_dir" | "is_file" as name), [], []) if node not in awaited:
                yield f"{node.lineno}: use {name} from bluegreen.io.paths"


def unknown_make_targets(text: str, makefile: str) -> Iterator[str]:
    """Complain of each `make` command, in backquotes or at the start of a line, that the Makefile cannot run."""
    targets = set(re.findall(r"^([a-z-]+):", makefile, re.MULTILINE))
    for target in re.findall(r"(?:`|^\$? *)make ([a-z][a-z-]*)", text, re.MULTILINE):
        if target not in targets:
            yield f"make {target}: no such target"


def unlocked(pyproject: str, lock: str) -> Iterator[str]:
    """Complain of each dependency that the lock should pin and does not."""
    parsed = tomllib.loads(pyproject)
    extras = parsed["project"]["optional-dependencies"]
    wanted = [
        *parsed["project"]["dependencies"],
        *(extras["local"] + extras["cli"] + extras["testing"]),
        *(one for group in parsed["dependency-groups"].values() for one in group if isinstance(one, str)),
    ]
    locked = set(re.findall(r"^([a-z0-9-]+)==", lock, re.MULTILINE))
    for requirement in wanted:
        name = re.split(r"[\[<>=~! ]", requirement)[0].lower().replace("_", "-")
        if name not in locked:
            yield f"{name} is not in requirements.lock: run make lock"


def package_files() -> list[Path]:
    """List the package's own modules."""
    return sorted((ROOT / "bluegreen").rglob("*.py"))


def complaints(paths: list[Path], check: Callable[[str], Iterator[str]]) -> list[str]:
    """Run a check over files, and say where each complaint is."""
    return [f"{path.relative_to(ROOT)}:{said}" for path in paths for said in check(path.read_text())]


def test_the_core_has_no_clock_no_chance_and_no_io() -> None:
    core = [path for path in package_files() if path.relative_to(ROOT / "bluegreen").parts[0] in CORE]
    assert {path.relative_to(ROOT / "bluegreen").parts[0] for path in core} == set(CORE)
    assert complaints(core, impurities) == []


def test_an_unreadable_path_never_counts_as_missing() -> None:
    assert complaints(package_files(), silent_path_tests) == []
    assert len(list(silent_path_tests("path.exists() or await handle.exists()"))) == 1


@pytest.mark.parametrize("page", ["README.md", "CONTRIBUTING.md", "CHANGELOG.md", "docs/README.md"])
def test_every_make_command_in_the_docs_exists(page: str) -> None:
    assert list(unknown_make_targets((ROOT / page).read_text(), (ROOT / "Makefile").read_text())) == []


def test_the_readme_teaches_the_two_commands() -> None:
    readme = (ROOT / "README.md").read_text()
    assert "make demo" in readme
    assert "make test" in readme


def test_the_lock_pins_every_dependency() -> None:
    locks = (ROOT / "requirements.lock").read_text() + (ROOT / "docs" / "requirements.lock").read_text()
    assert list(unlocked((ROOT / "pyproject.toml").read_text(), locks)) == []


@pytest.mark.parametrize(
    "planted",
    [
        "import time",
        "import os.path",
        "def f():\n    from random import choice",
        "import asyncio as aio",
        "from datetime import datetime as dt\nx = dt.now()",
        "import datetime\nx = datetime.datetime.now(datetime.UTC)",
        "from datetime import date\nx = date.today()",
        "from datetime import datetime\nx = field(factory=datetime.utcnow)",
        "x = open('/etc/hosts')",
        "x = hash('a')",
    ],
)
def test_a_planted_impurity_is_found(planted: str) -> None:
    assert len(list(impurities(planted))) >= 1


@pytest.mark.parametrize(
    "fine",
    [
        "from datetime import datetime, time\ndef f(now: datetime): return now.timestamp()",
        "def f(release, now): return release.open(now)",
    ],
)
def test_pure_code_is_accepted(fine: str) -> None:
    assert list(impurities(fine)) == []


def test_a_make_command_that_is_not_there_is_found() -> None:
    makefile = "test: lint ## check\n"
    assert list(unknown_make_targets("type `make test`\n    make test", makefile)) == []
    assert list(unknown_make_targets("type `make tset`", makefile)) == ["make tset: no such target"]


def test_a_dependency_missing_from_the_lock_is_found() -> None:
    pyproject = (
        '[project]\ndependencies = ["PyYAML>=6"]\n[dependency-groups]\ndev = ["pytest[more]>=1"]\n'
        "[project.optional-dependencies]\nlocal = []\ncli = []\ntesting = []\n"
    )
    assert list(unlocked(pyproject, "pyyaml==6 \\\npytest==1 \\\n")) == []
    assert list(unlocked(pyproject, "pyyaml==6 \\\n")) == ["pytest is not in requirements.lock: run make lock"]

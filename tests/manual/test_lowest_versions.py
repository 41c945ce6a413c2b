"""bluegreen works with the lowest version of each dependency that pyproject.toml allows, including the extras."""

import ast
import json
import subprocess
import sys
import tempfile
import tomllib
import venv
from itertools import chain
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from tests.cluster.skipping import skipping
from tests.manual import wheel
from tests.manual.markdown import ROOT
from tests.manual.runner import run_page

pytestmark = [
    pytest.mark.real,
    pytest.mark.manual,
    pytest.mark.nightly,
    pytest.mark.timeout(900),
]

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
EXTRAS = PROJECT["optional-dependencies"]
TUTORIAL_PACKAGES = ("django", "gunicorn", "pytest", "pytest-asyncio")


def lower_bounds():
    """Return the name and the lower bound of each requirement. Two bounds for one package fail the installation."""
    bounds = set()
    for requirement in map(Requirement, chain(PROJECT["dependencies"], *EXTRAS.values())):
        versions = [Version(clause.version) for clause in requirement.specifier if clause.operator == ">="]
        assert versions, f"pyproject.toml: give {requirement.name} a lower bound"
        bounds.add((canonicalize_name(requirement.name), max(versions)))
    return sorted(bounds)


def uv_pip(python, *arguments):
    return subprocess.check_output([sys.executable, "-m", "uv", "pip", *arguments, "--quiet", "--python", python])


@pytest.fixture(scope="module")
def python():
    """The interpreter of an environment with the project's wheel and the lowest versions."""
    with tempfile.TemporaryDirectory() as directory:
        venv.create(directory, with_pip=True, symlinks=True)
        python = Path(directory) / "bin" / "python"
        pins = [f"{name}=={version}" for name, version in lower_bounds()]
        project = f"{ROOT}[{','.join(EXTRAS)}]"
        uv_pip(python, "install", "--reinstall-package=bluegreen", project, *pins, *TUTORIAL_PACKAGES)
        yield python


def test_the_lowest_versions_are_installed(python):
    packages = json.loads(uv_pip(python, "list", "--format=json"))
    versions = {canonicalize_name(package["name"]): Version(package["version"]) for package in packages}
    installed = [(name, versions[name]) for name, _ in lower_bounds()]
    print(*(f"{name}=={version}" for name, version in installed))  # noqa: T201
    assert installed == lower_bounds()


def test_every_import_from_a_dependency_works_also_in_functions_that_no_tutorial_calls(python):
    statements = {
        ast.unparse(node)
        for file in (ROOT / "bluegreen").rglob("*.py")
        for node in ast.walk(ast.parse(file.read_text()))
        if isinstance(node, ast.Import)
        or (isinstance(node, ast.ImportFrom) and not node.module.startswith(("__future__", "bluegreen")))
    }
    subprocess.run([python, "-I", "-"], input="\n".join(sorted(statements)), text=True, check=True)


@pytest.mark.parametrize(
    "page", ["tutorials/one-machine", "tutorials/policy-test", "how-to/install-controller", "how-to/test-a-policy"]
)
def test_the_page_works(python, page, monkeypatch, tmp_path):
    monkeypatch.setattr(wheel, "BIN", python.parent)
    monkeypatch.setattr(wheel, "WHEELS", tmp_path)  # it is empty, so a page's `pip install` cannot upgrade anything
    with skipping(), tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        run_page(ROOT / "docs" / f"{page}.md", Path(directory))

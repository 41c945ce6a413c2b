"""`bluegreen.__version__`."""

import tomllib
from pathlib import Path

import bluegreen


def test_the_version_is_the_one_of_the_project() -> None:
    project = tomllib.loads((Path(__file__).parents[1] / "pyproject.toml").read_text())["project"]
    assert bluegreen.__version__ == project["version"]

"""The recorded releases. Each has a folder in `released/` that is named after its commit."""

import gzip
import json
import subprocess
from pathlib import Path

import pytest

from tests.cluster.cache import kept, once

RELEASED = Path(__file__).parent / "released"
RELEASES = sorted(path.parent.name for path in RELEASED.glob("*/names.json"))
WITHOUT_ANALYSIS = {"e6d8419"}
"""Releases whose stored state is paused for manual promotion. All others were recorded during an analysis."""


def read_json(release, name):
    """Return the content of a recorded JSON file, which may be compressed."""
    content = (RELEASED / release / name).read_bytes()
    return json.loads(gzip.decompress(content) if name.endswith(".gz") else content)


def source_of(release):
    """Return a folder with the package and the chart of a release, from the Git history. Put it on `PYTHONPATH`.

    The test is skipped in a checkout that lacks the commit, such as a shallow clone.
    """
    command = ["git", "archive", release, "bluegreen", "deploy", "pyproject.toml"]
    archive = subprocess.run(command, cwd=RELEASED.parents[2], capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"the checkout lacks commit {release}: fetch the whole history")

    def extract(folder):
        subprocess.run(["tar", "--extract", "--directory", folder], input=archive.stdout, check=True)

    return once(kept("release", release), extract)

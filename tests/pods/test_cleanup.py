"""What a node leaves on the machine. These tests create real cgroups, but start no second node."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.cluster.process import ROOT
from tests.cluster.real_node import cgroups
from tests.cluster.real_node.folders import new_folder
from tests.cluster.real_node.subprocesses import started

pytestmark = [pytest.mark.pods, pytest.mark.real, pytest.mark.usefixtures("node")]

OWNER = """
import signal
from tests.cluster.real_node import cgroups, folders
with folders.new_folder() as folder:
    cgroups.create(cgroups.parents(folder.name))
    print(folder, flush=True)
    signal.pause()
"""


def test_a_new_node_removes_what_a_killed_one_left_but_not_what_a_running_one_uses(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    env = {**os.environ, "TMPDIR": str(tmp_path)}
    with started([sys.executable, "-c", OWNER], stdout=subprocess.PIPE, env=env, cwd=ROOT) as owner:
        folder = Path(owner.stdout.readline().strip())
        created = [folder, *cgroups.parents(folder.name)]
        with new_folder():
            assert [path for path in created if not path.exists()] == []
    assert [path for path in created if not path.exists()] == [], "SIGKILL gives the owner no time to clean up"

    monkeypatch.setattr(cgroups, "MOUNTS", tmp_path / "elsewhere")  # as in another login, which has other cgroups
    with new_folder():
        assert [path for path in created if path.exists()] == []
    assert list(tmp_path.iterdir()) == []

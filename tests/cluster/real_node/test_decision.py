"""The decision whether the tests on real pods must run. No test here starts a node."""

import os

import pytest

from tests.cluster.real_node import cgroups
from tests.cluster.real_node.__main__ import main

V1 = "4:memory:/build\n1:cpu,cpuacct:/\n"
V2 = "0::/user.slice\n"


@pytest.mark.parametrize(
    ("user", "membership", "code", "message"),
    [
        (1000, V1, 0, "left out: a kubelet needs root"),
        (0, V2, 0, "left out: the node needs cgroup v1"),
        (0, "1:name=systemd:/\n" + V2, 0, "left out: the node needs cgroup v1"),
        (0, None, 0, "left out: the node needs cgroup v1"),
        (0, V1, 2, "failed: micromamba is not on PATH"),
        (0, V1 + V2, 2, "failed: micromamba is not on PATH"),
    ],
)
def test_a_missing_tool_is_a_failure_only_as_root_with_cgroup_v1(
    user, membership, code, message, tmp_path, monkeypatch, capsys
):
    if membership:
        (tmp_path / "cgroup").write_text(membership)
    monkeypatch.setattr(cgroups, "MEMBERSHIP", tmp_path / "cgroup")
    monkeypatch.setattr(os, "geteuid", lambda: user)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    assert main(["lend", "/bin/sh", "-c", f": >{tmp_path}/ran"]) == code
    assert message in "".join(capsys.readouterr())
    assert not (tmp_path / "ran").exists()

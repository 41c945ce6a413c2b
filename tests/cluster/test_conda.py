"""The installer of the programs from conda-forge, tested with a fake micromamba."""

import os
import tomllib
from pathlib import Path

import pytest

from tests.cluster import conda
from tests.cluster.cache import Missing


@pytest.fixture(autouse=True)
def _empty_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("BLUEGREEN_NO_SERVERS", raising=False)


def fake_micromamba(folder, monkeypatch, body):
    """Put a `micromamba` that runs this shell code first on PATH."""
    (folder / "micromamba").write_text(f"#!/bin/sh\n{body}\n")
    (folder / "micromamba").chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")


def test_a_program_is_installed_once_and_only_from_conda_forge(tmp_path, monkeypatch):
    fake_micromamba(tmp_path, monkeypatch, f'echo "$@" >> {tmp_path}/calls; mkdir -p "$5/bin"; : > "$5/bin/caddy"')
    conda.install(["caddy", "caddy"])
    (call,) = (tmp_path / "calls").read_text().splitlines()
    assert call.endswith("--override-channels --channel conda-forge caddy=2.11.2")
    assert conda.find("caddy").is_relative_to(tmp_path / "cache")


def test_a_failed_installation_is_reported_and_never_used(tmp_path, monkeypatch, capsys):
    fake_micromamba(tmp_path, monkeypatch, 'mkdir -p "$5/bin"; : > "$5/bin/caddy"; echo no network >&2; exit 1')
    conda.install(["caddy"])
    assert "will skip: micromamba failed: no network" in capsys.readouterr().out
    with pytest.raises(Missing):
        conda.find("caddy")


def test_without_micromamba_the_tests_skip_with_a_remedy(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    conda.install(["nginx"])
    assert "micromamba is not on PATH" in capsys.readouterr().out
    with pytest.raises(pytest.skip.Exception, match=r"install micromamba, then run .* -m tests\.cluster\.conda nginx"):
        conda.required("nginx")


def test_a_test_that_lacks_the_servers_marker_fails_under_make_test(monkeypatch):
    monkeypatch.setenv("BLUEGREEN_NO_SERVERS", "1")
    with pytest.raises(pytest.fail.Exception, match="mark this test `servers`"):
        conda.required("traefik")


def test_no_development_dependency_is_a_wheel_of_these_programs():
    groups = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["dependency-groups"]
    assert [entry for entry in groups["dev"] if str(entry).startswith(tuple(conda.PACKAGES))] == []

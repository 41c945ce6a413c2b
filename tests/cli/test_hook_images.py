"""On one machine, a hook runs the code of the revision that is being released."""

from pathlib import Path

import pytest

from bluegreen.core.exit_code import Exit
from tests.cli.support import Cli, Manifest

pytestmark = [pytest.mark.real, pytest.mark.timeout(180)]


def write_migration(folder: Path, version: str, exit_code: int = 0) -> None:
    """Create a release directory whose migration logs its version and the stable image."""
    script = folder / "releases" / version / "migrate"
    script.parent.mkdir(parents=True)
    script.write_text(f'#!/bin/sh\necho "migrate {version} <$BLUEGREEN_STABLE_IMAGE>" >> ran\nexit {exit_code}\n')
    script.chmod(0o700)


def policy(*command: str) -> dict[str, object]:
    """A policy with this migration, and a hook that logs each abort."""
    report = ["sh", "-c", 'echo "abort $BLUEGREEN_IMAGE <$BLUEGREEN_STABLE_IMAGE>" >> ran']
    hooks = {"beforePreview": [{"name": "migrate", "command": list(command)}]}
    return {"hooks": {**hooks, "onAbort": [{"name": "report", "command": report}]}}


@pytest.mark.nightly
def test_set_image_runs_the_migration_of_the_new_image(cli: Cli, manifest: Manifest, tmp_path: Path) -> None:
    for version, exit_code in (("v1", 0), ("v2", 1), ("v3", 0)):
        write_migration(tmp_path, version, exit_code)
    cli("run", "-f", manifest.write("releases/v1", policy=policy("$(BLUEGREEN_IMAGE)/migrate")))
    cli("set", "image", "shop", "releases/v2", code=Exit.DEGRADED)
    cli("set", "image", "shop", "releases/v3")
    assert (tmp_path / "ran").read_text().splitlines() == [
        "migrate v1 <>",
        "migrate v2 <releases/v1>",
        "abort releases/v2 <releases/v1>",
        "migrate v3 <releases/v1>",
    ]


@pytest.mark.search
@pytest.mark.parametrize(
    ("program", "expected"),
    [
        ("$(BLUEGREEN_IMAGE)/migrate", "no problems found"),
        ("$(BLUEGREEN_STABLE_IMAGE)/migrate", "no problems found"),
        ("$(BLUEGREEN_IMAGE)/missing", "releases/v1/missing not found"),
        ("$BLUEGREEN_IMAGE/migrate", "write $(BLUEGREEN_IMAGE)"),
        ("releases/v1/migrate", "spec.hooks.beforePreview[0].command[0]: hook migrate hard-codes releases/v1"),
    ],
)
def test_lint_checks_the_program_in_the_declared_image(
    cli: Cli, manifest: Manifest, tmp_path: Path, program: str, expected: str
) -> None:
    write_migration(tmp_path, "v1")
    done = cli("lint", manifest.write("releases/v1", policy=policy(program)))
    assert expected in done.stdout + done.stderr

"""`bluegreen restart` and `spec.restartAt` on one machine."""

import asyncio
import json
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest

from bluegreen.core.exit_code import Exit
from tests.backends.local.support import APP, rows
from tests.cli.support import Cli, Manifest, read_until
from tests.support.load import load
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search]

COMMAND = [
    "sh",
    "-c",
    "if test -e broken; then echo no database; exit 7; fi; while test -e held; do sleep 0.05; done; "
    f"VERSION=$BLUEGREEN_IMAGE exec {sys.executable} -S {APP}",
]
"""A server that exits while the file `broken` exists, and does not listen while the file `held` exists."""


def pids(cli: Cli) -> set[int]:
    return {row.pid for row in rows(cli.state_dir)}


@pytest.mark.sampled("2-True")
@pytest.mark.parametrize(("replicas", "served"), [(1, False), (2, True)])
async def test_a_restart_replaces_every_replica_without_a_failed_request(
    cli: Cli, manifest: Manifest, replicas: int, served: bool
) -> None:
    cli("run", "-f", manifest.write(command=COMMAND, replicas=replicas))
    before = rows(cli.state_dir)
    if served:
        read_until(cli.start("serve"), "Healthy")
    async with load(f"http://127.0.0.1:{manifest.port}/", per_s=100) as seen:
        await seen.answered("shop:v1")
        done = await asyncio.to_thread(cli, "restart", "-o", "json")
    assert seen.failed == []
    assert json.loads(done.stdout) == {"name": "shop", "namespace": "default", "restarted": True, "message": ""}
    assert ("No supervisor is running" in done.stderr) != served
    assert not any(row.runs for row in before)
    after = [(row.revision, row.runs, row.ready_since is not None) for row in rows(cli.state_dir)]
    assert after == [(before[0].revision, True, True)] * replicas


@pytest.mark.nightly
def test_the_old_replica_keeps_serving_if_the_new_one_crashes(cli: Cli, manifest: Manifest, tmp_path: Path) -> None:
    cli("run", "-f", manifest.write(command=COMMAND))
    before = pids(cli)
    (tmp_path / "broken").touch()
    error = cli("restart", code=Exit.DEGRADED).stderr
    assert "the restart failed: new replica 2 of revision" in error
    assert "exited with code 7" in error
    assert error.endswith("    no database\n1 old replica keeps running\n")
    assert (pids(cli), manifest.live()) == (before, "shop:v1")


@pytest.mark.nightly
def test_a_restart_continues_after_a_timeout_and_after_its_supervisor_is_killed(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    cli("run", "-f", manifest.write(command=COMMAND))
    [old] = rows(cli.state_dir)
    (tmp_path / "held").touch()
    assert "the restart has not finished" in cli("restart", "--timeout", "0", code=Exit.TIMED_OUT).stderr
    supervisor = cli.start("serve")
    until_blocking(lambda: len(pids(cli) - {0}) == 2)
    supervisor.kill()
    supervisor.wait()
    new = pids(cli) - {old.pid}
    assert manifest.live() == "shop:v1"
    (tmp_path / "held").unlink()
    cli.start("serve")
    until_blocking(lambda: pids(cli) == new)
    assert (old.runs, manifest.live()) == (False, "shop:v1")


@pytest.mark.nightly
def test_restart_at_replaces_only_older_replicas_and_can_be_removed(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write(command=COMMAND))
    first = pids(cli)
    assert "restartAt" not in cli("run", "-f", manifest.write(command=COMMAND, restartAt="2020-01-01T00:00:00Z")).stdout
    assert pids(cli) == first
    now = datetime.now(UTC).isoformat()
    cli("run", "-f", manifest.write(command=COMMAND, restartAt=now))
    second = pids(cli)
    assert (len(second), second & first) == (1, set())
    cli("run", "-f", manifest.write(command=COMMAND))
    assert pids(cli) == second

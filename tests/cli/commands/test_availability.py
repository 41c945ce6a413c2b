"""What the commands say about a rollout without running replicas: after a crash, and when it is scaled to zero."""

import json
import os
import signal

import pytest

from bluegreen import deploy
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.core.exit_code import Exit
from bluegreen.io.processes import alive
from tests.backends.local.support import rows
from tests.cli.conftest import hurry
from tests.cli.support import Cli, Manifest, ask
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.search, pytest.mark.real, pytest.mark.timeout(240)]


def listed(cli: Cli, *keys: str) -> list[object]:
    """Return these fields of the only rollout in `list -o json`."""
    (row,) = json.loads(cli("list", "-o", "json").stdout)
    return [row[key] for key in keys]


def table_row(cli: Cli) -> list[str]:
    """Return the phase, image, supervisor and availability of the only rollout in `list`."""
    header, row = cli("list").stdout.splitlines()
    cells = dict(zip(header.split(), row.split(), strict=True))
    return [cells[column] for column in ("PHASE", "IMAGE", "SUPERVISOR", "AVAILABLE")]


def assert_down(cli: Cli, cause: str, code: Exit = Exit.TIMED_OUT) -> None:
    """Check that each command reports the outage, and that no supervisor is running."""
    assert cli("list").stderr.startswith(f"shop is down: {cause}\nNo supervisor is running")
    assert listed(cli, "down", "outage", "live_image", "driver") == [True, cause, "shop:v1", None]
    tree = cli("get").stdout
    assert tree.startswith(f"shop  Down  {cause}\n")
    assert "No supervisor is running" in tree
    assert json.loads(cli("get", "-o", "json").stdout)["down"] is True
    status = cli("status", "--timeout", "0", code=code).stdout
    assert status.startswith(f"shop: Down: {cause}; no supervisor is running\n")


@pytest.mark.nightly
def test_a_dead_proxy_and_dead_replicas_are_shown_as_down_with_the_live_image(cli: Cli, manifest: Manifest) -> None:
    place = local.place(cli.state_dir, "shop")
    cli("run", "-f", manifest.write())
    assert table_row(cli) == ["Healthy", "shop:v1", "none", "1/1"]
    assert (listed(cli, "down"), cli("list").stderr) == ([False], "")

    proxy = Caddy(place.folder / "proxy").must_run()
    os.kill(proxy.pid, signal.SIGKILL)
    until_blocking(lambda: not alive(proxy))
    assert table_row(cli) == ["Down", "shop:v1", "none", "1/1"]
    assert_down(cli, "its proxy is not running")

    cli("run", "-f", manifest.write("shop:v2", command=["false"]), code=Exit.DEGRADED)
    assert table_row(cli) == ["Degraded", "shop:v1", "none", "1/1"]
    hurry(place)
    until_blocking(lambda: listed(cli, "available") == [0])
    assert table_row(cli) == ["Down", "shop:v1", "none", "0/1"]
    assert_down(cli, "live revision 1 (shop:v1) has 0 of 1 replica available", Exit.DEGRADED)
    assert listed(cli, "phase", "image") == ["Degraded", "shop:v2"], "these fields describe the latest release"


@pytest.mark.nightly
def test_a_rollout_is_scaled_to_zero_and_up_again(cli: Cli, manifest: Manifest) -> None:
    def run(image: str, replicas: int) -> None:
        cli("run", "-f", manifest.write(image, replicas=replicas), "--timeout", "50")
        cli("status", "--timeout", "0")

    run("shop:v1", 0)
    assert table_row(cli) == ["Healthy", "-", "none", "0/0"]
    run("shop:v1", 1)
    (address,) = json.loads(cli("get", "-o", "json").stdout)["revisions"][0]["addresses"]
    run("shop:v1", 0)
    assert "refused" in ask(int(address.rpartition(":")[2])), "the replica has stopped"
    assert table_row(cli) == ["Healthy", "shop:v1", "none", "0/0"]
    report = deploy(manifest.path, state_dir=cli.state_dir, timeout_s=50)
    assert (report.ok, report.reason) == (True, "already_live")

    run("shop:v2", 0)
    report = deploy(manifest.path, state_dir=cli.state_dir, timeout_s=50)
    assert (report.result, report.reason) == ("waiting", "paused")
    run("shop:v2", 1)
    assert manifest.live() == "shop:v2"
    run("shop:v3", 0)
    assert rows(cli.state_dir) == [], "the command exited before the old replica had stopped"

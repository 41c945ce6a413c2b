"""Deleting a rollout, whoever drives it, and whatever cuts the deletion off."""

import asyncio
import json
import sys

import pytest
from click.testing import CliRunner

from bluegreen.backends import local
from bluegreen.backends.local.state.lock import BeingDeleted, is_doomed
from bluegreen.backends.local.state.state_dir import list_rollouts
from bluegreen.cli.program import program
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.core.exit_code import Exit
from tests.cli.support import APP, PATIENCE_S, Cli, Manifest, ask, read_until
from tests.metrics.servers.running import free_port
from tests.support.waiting import until_blocking

pytestmark = pytest.mark.real


def names(cli: Cli) -> list[str]:
    """The rollouts that there are."""
    return [one["name"] for one in json.loads(cli("list", "-o", "json").stdout)]


@pytest.mark.nightly
def test_a_rollout_is_deleted_while_somebody_drives_it_and_others(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    text = manifest.path.read_text()
    other = free_port()
    text = text.replace(str(manifest.port), str(other)).replace(str(manifest.preview_port), str(free_port()))
    till = manifest.path.with_name("till.yaml")
    till.write_text(text.replace("name: shop\n", "name: till\n").replace(": shop-preview", ": till-preview"))
    till.write_text(till.read_text().replace("activeService: shop", "activeService: till"))
    cli("run", "-f", str(till))
    serve = cli.start("serve")
    places = {one.name: one for one in list_rollouts(cli.state_dir)}
    until_blocking(lambda: all(local.DriverLock(one).holder() == serve.pid for one in places.values()))
    watching = cli.start("run", "-f", manifest.write("shop:v2", strategy={"scaleDownDelaySeconds": 600}))
    read_until(watching, "Healthy")
    cli("delete", "shop", "--yes")
    assert names(cli) == ["till"]
    assert "refused" in manifest.live()
    said, _ = watching.communicate(timeout=60)
    assert (watching.returncode, "shop was deleted while this command was running" in said) == (Exit.DEGRADED, True)
    assert ask(other) == "shop:v1"
    assert local.DriverLock(places["till"]).holder() == serve.pid
    cli("run", "-f", manifest.write("shop:v3"))
    assert manifest.live() == "shop:v3", "its name is free again"


@pytest.mark.parametrize("words", [["status"], ["get", "--watch"]])
def test_a_command_that_watches_does_not_take_a_deletion_for_lost_state(cli, manifest, monkeypatch, words):
    cli("run", "-f", manifest.write())
    read = RolloutReader.read

    async def delete_and_read(reader):
        cli("delete", "shop", "--yes")
        return await read(reader)

    monkeypatch.setattr(RolloutReader, "read", delete_and_read)
    result = CliRunner().invoke(program, [*words, "-o", "json", "--state-dir", str(cli.state_dir)])
    assert (result.exit_code, "shop was deleted" in result.stderr) == (Exit.DEGRADED, True), result.output
    assert result.stdout == ("null\n" if words == ["status"] else "")


def test_list_reports_an_interrupted_deletion_and_delete_finishes_it(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    (place,) = list_rollouts(cli.state_dir)
    lock = local.DriverLock(place, deletes=True)
    asyncio.run(lock.acquire_to_delete(0))
    lock.release()
    with pytest.raises(BeingDeleted, match="is being deleted"):
        local.DriverLock(place).acquire()
    (row,) = json.loads(cli("list", "-o", "json").stdout)
    assert "was interrupted (finish it with `bluegreen delete shop --state-dir " in row["message"]
    assert manifest.live() == "shop:v1"
    cli("delete", "shop", "--yes")
    assert "refused" in manifest.live()
    assert list(cli.state_dir.iterdir()) == []


@pytest.mark.nightly
@pytest.mark.search
def test_a_deletion_whose_process_is_killed_is_finished_too(cli: Cli, manifest: Manifest) -> None:
    stubborn = ["sh", "-c", f"trap '' TERM; {sys.executable} -S {APP} & while :; do sleep 1; done"]
    cli("run", "-f", manifest.write(command=stubborn))
    (place,) = list_rollouts(cli.state_dir)
    deleting = cli.start("delete", "shop", "--yes")
    until_blocking(lambda: is_doomed(place) and (place.folder / "deleted").stat().st_size, every_s=0.01)
    deleting.kill()
    deleting.communicate(timeout=PATIENCE_S)
    assert place.database.exists(), "its program takes two seconds to end"
    cli("run", "-f", manifest.write("shop:v2"))
    assert manifest.live() == "shop:v2"
    assert [one["ordinal"] for one in json.loads(cli("get", "-o", "json").stdout)["revisions"]] == [1], "all is new"

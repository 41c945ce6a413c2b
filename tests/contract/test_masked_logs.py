"""`bluegreen logs` prints no secret that bluegreen gave to a replica."""

from pathlib import Path
from unittest.mock import patch

import pytest

from bluegreen.backends.local.state.declarations import SecretCopies
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from tests.contract.edited import Objects, container, edited
from tests.contract.manifest import NAME
from tests.contract.modes import scenario
from tests.contract.shop import Shop
from tests.contract.users import CliUser, spawn

PASSWORD = "tangerine-42"
PRINTS = r'echo "url $URL"; echo "password ${URL#*shop:}"; printf "color tange\033[1mrine-42\n"; exec "$@"'


def printing(objects: Objects) -> None:
    replica = container(objects)
    replica["env"] = [{"name": "URL", "valueFrom": {"secretKeyRef": {"name": "db", "key": "URL"}}}]
    replica["command"] = ["sh", "-c", PRINTS, "sh", *replica["command"]]


async def logs(shop: Shop) -> list[str]:
    lines = []
    screen = Screen(OutputFormat.JSON)
    screen.data_line = lambda line: lines.append(line["text"])
    assert await shop.user._cli("logs", NAME, screen=screen) == Exit.OK
    return lines


async def release_with_secret(shop: Shop, holder: str) -> Path:
    """Release a build that prints its secret, and return the file that has the value."""
    manifest = edited(shop, "v1", printing, replicas=1)
    secret = manifest.parent / ("secrets" if holder == "run" else "credentials") / "db.env"
    secret.parent.mkdir()
    secret.touch(0o600)
    secret.write_text(f"URL=postgres://shop:{PASSWORD}@db\n")
    if holder == "serve":  # only the supervisor has the value, so the state directory has no copy
        await shop.release("v0")
        await shop.user.stop()
        supervisor = CliUser(**shop.user.place, secrets=secret.parent)
        shop.user._supervisor = spawn(supervisor._supervise())
        await shop.until((shop.world.state_dir / f"default.{NAME}/secrets/supervisor").exists, "serve runs")
        # Here they share one process, which `run` would take for its own.
        with patch.object(SecretCopies, "supervisor_has_secrets", return_value=True):
            await shop.user.sync(manifest)
    else:
        await shop.user.sync(manifest)
    await shop.serves("v1")
    return secret


@pytest.mark.parametrize("holder", ["run", "serve"])
@scenario(needs="a replica's log file")
async def test_logs_masks_a_secret_or_prints_no_line(shop: Shop, holder: str) -> None:
    secret = await release_with_secret(shop, holder)
    assert await logs(shop) == ["url ***", "password ***@db", "color ***"]

    for source in (secret, *shop.world.state_dir.glob("*/secrets/*.json")):
        source.unlink()
    (notice,) = await logs(shop)
    assert "not shown" in notice


@scenario(needs="a replica's log file")
async def test_the_earlier_value_of_a_rotated_secret_is_neither_printed_nor_stored(shop: Shop) -> None:
    secret = await release_with_secret(shop, "serve")
    await shop.becomes("Healthy")
    secret.write_text("URL=postgres://shop:clementine-43@db\n")
    (notice,) = await logs(shop)
    assert "not shown" in notice

    await shop.world.crash_once("v1")
    await shop.until(lambda: shop.world.ready("v1"), "the replica has restarted")
    *masked, _colored = await logs(shop)
    assert masked == ["url ***", "password ***@db"]
    files = filter(Path.is_file, shop.world.state_dir.rglob("*"))
    holders = [path.suffix for path in files if f"shop:{PASSWORD}".encode() in path.read_bytes()]
    assert holders == [".earlier"]

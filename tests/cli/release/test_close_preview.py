"""With `closePreview`, commands exit only once the preview is closed."""

import asyncio
from pathlib import Path

import pytest

from bluegreen import deploy
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import NOTHING, Slot
from tests.cli.in_memory import Machine, play
from tests.cli.support import Cli, Manifest, ask

POLICY = """---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec: {rolloutRef: {name: shop}, closePreview: true}
"""


def write(machine: Machine, image: str = "shop:v1") -> str:
    path = Path(machine.write(image=image, previewService="shop-preview", autoPromotionEnabled=False))
    path.write_text(path.read_text() + POLICY)
    return str(path)


@pytest.mark.parametrize("command", ["promote", "abort"])
def test_the_command_that_ends_a_release_leaves_the_preview_closed(tmp_path: Path, command: str) -> None:
    machine = Machine(tmp_path)

    async def main() -> None:
        await machine("run", "-f", write(machine))
        router = machine.worlds["shop"].layers["service"]
        assert (await machine("run", "-f", write(machine, "shop:v2"))).code is Exit.PAUSED
        assert "preview on revision 2" in (await machine("get", "shop")).text
        assert (await machine(command)).code is Exit.OK
        assert router.preview == NOTHING
        assert "preview closed" in (await machine("get", "shop")).text

    play(main(), machine)


def test_a_command_waits_for_the_backoff_if_another_process_keeps_opening_the_preview(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def main() -> None:
        await machine("run", "-f", write(machine))
        world = machine.worlds["shop"]
        async with machine.served():
            for _ in range(4):
                await asyncio.sleep(10)
                world.point_elsewhere("service", world.live()["service"], slot=Slot.PREVIEW)
            await asyncio.sleep(0.5)
            assert world.layers["service"].preview != NOTHING
            assert (await machine("status")).code is Exit.OK
            assert world.layers["service"].preview == NOTHING

    play(main(), machine)


def test_run_fails_and_names_a_router_that_does_not_close_its_preview(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def main() -> None:
        await machine("run", "-f", write(machine))
        world = machine.worlds["shop"]
        world.point_elsewhere("service", world.live()["service"], slot=Slot.PREVIEW)
        world.refuse("layer service point", 10_000)
        result = await machine("run", "-f", write(machine), "--timeout", "10")
        assert result.code is Exit.TIMED_OUT
        assert "the preview route of router service is not closed yet" in result.text

    play(main(), machine)


@pytest.mark.real
@pytest.mark.search
def test_on_one_machine_the_preview_answers_only_during_a_release(cli: Cli, manifest: Manifest) -> None:
    path = manifest.write(policy={"closePreview": True, "settleSeconds": 0})
    during = list[tuple[str, str]]()

    def answers() -> tuple[str, str]:
        return manifest.live(), ask(manifest.preview_port)

    def release(image: str, *, passes: bool) -> bool:
        def check(_revision: str, _url: str) -> bool:
            during.append(answers())
            return passes

        return deploy(path, image=image, state_dir=cli.state_dir, check=check).ok

    closed = "HTTPError: HTTP Error 503: Service Unavailable"
    assert deploy(path, state_dir=cli.state_dir).ok
    assert answers() == ("shop:v1", closed)
    assert (release("shop:v2", passes=True), answers()) == (True, ("shop:v2", closed))
    assert (release("shop:v3", passes=False), answers()) == (False, ("shop:v2", closed))
    assert during == [("shop:v1", "shop:v2"), ("shop:v2", "shop:v3")]

"""`run` with several rollouts that depend on each other, in memory and in virtual time."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends import memory
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.dependencies import VERSION_LABEL
from bluegreen.errors import PermanentBackendError
from bluegreen.manifests import load_path
from bluegreen.views.analysis import gates_in
from tests.cli.in_memory import Machine, MemoryRollout, Said, play


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def write(machine: Machine, name: str, version: str, *after: str, needs: str = "", **strategy: Any) -> None:
    """Write a rollout that needs the same version of its dependencies, unless `needs` is given."""
    path = Path(machine.write(name=name, image=f"{name}:{version}", **strategy))
    rollout, *services = yaml.safe_load_all(path.read_text())
    rollout["apiVersion"] = "bluegreen.dev/v1alpha1"
    rollout["spec"]["template"]["metadata"]["labels"][VERSION_LABEL] = version
    rollout["spec"]["policy"] = {"after": [{"name": other, "version": needs or version} for other in after]}
    path.write_text(yaml.safe_dump_all([rollout, *services]))
    if name not in machine.worlds:
        worlds = machine.worlds
        worlds[name] = memory.World(load_path(path), ready_after_s=3, stops_after_s=20, dependencies=worlds.values())


async def run(machine: Machine, *words: str) -> Said:
    return await machine("run", "-f", str(machine.folder), *words)


async def deploy_and_write_next(machine: Machine, **api: Any) -> None:
    write(machine, "api", "1")
    write(machine, "web", "1", "api")
    assert (await run(machine)).code is Exit.OK
    write(machine, "api", "2", **api)
    write(machine, "web", "2", "api")


def live(machine: Machine) -> list[str]:
    return [machine.live(name).template["spec"]["containers"][0]["image"] for name in machine.worlds]


def declared_image(machine: Machine, name: str) -> str:
    return machine.worlds[name].stored.rollout.template["spec"]["containers"][0]["image"]


@pytest.mark.parametrize("until", [pytest.param("retired", marks=pytest.mark.search), "healthy"])
def test_web_is_changed_only_when_the_old_replicas_of_api_have_stopped(machine: Machine, until: str) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        api = machine.worlds["api"]
        old = machine.live("api").id
        running = asyncio.create_task(run(machine, "--until", until))
        while declared_image(machine, "web") == "web:1" and not running.done():
            await asyncio.sleep(1)
        assert api.time() >= api.stops_at[old]
        assert (await running).code is Exit.OK
        assert live(machine) == ["api:2", "web:2"]

    play(main(), machine)


def test_a_failure_stops_the_rollouts_that_depend_on_it_and_no_others(
    machine: Machine, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine, spec={"progressDeadlineSeconds": 10, "progressDeadlineAbort": True})
        write(machine, "admin", "2", "web")
        write(machine, "other", "2")
        machine.worlds["api"].set_ready_after("api:2", memory.NEVER)
        assert (await run(machine, "--report", str(tmp_path / "release.md"))).code is Exit.DEGRADED
        assert (declared_image(machine, "web"), machine.worlds["admin"].stored.rollout) == ("web:1", None)
        assert machine.live("other") is not None

    play(main(), machine)
    lines = capsys.readouterr().out.splitlines()
    assert "web: Not started: its dependency api was not released" in lines
    assert "admin: Not started: its dependency web was not released" in lines
    assert "its dependency api was not released" in (report := (tmp_path / "release-web.md").read_text())
    assert ("release not started" in report, "traffic is unknown" in report) == (True, False)


@pytest.mark.search
def test_after_a_pause_the_same_command_finishes_api_and_releases_web(machine: Machine) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine, autoPromotionEnabled=False)
        assert (await run(machine, "--until", "paused")).code is Exit.PAUSED
        assert declared_image(machine, "web") == "web:1"
        assert (await machine("promote", "api")).code is Exit.OK  # this leaves the old revision running
        assert (await run(machine, "--timeout", "300")).code is Exit.OK
        assert live(machine) == ["api:2", "web:2"]

    play(main(), machine)


@pytest.mark.parametrize("words", [(), ("--abort-on-stop",)])
@pytest.mark.search
def test_web_is_not_started_after_the_timeout(machine: Machine, words: tuple[str, ...]) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        assert (await run(machine, "--timeout", "20", *words)).code is Exit.TIMED_OUT
        assert (live(machine), declared_image(machine, "web")) == (["api:2", "web:1"], "web:1")

    play(main(), machine)


@pytest.mark.search
def test_a_version_that_api_does_not_have_ends_the_command_at_the_gate(machine: Machine) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        write(machine, "web", "2", "api", needs="3")
        assert (await run(machine, "--timeout", "300")).code is Exit.PAUSED
        assert live(machine) == ["api:2", "web:1"]

    play(main(), machine)


def test_web_alone_says_why_it_waits_and_how_to_continue(machine: Machine) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        said = await run(machine, "web")
        assert (said.code, declared_image(machine, "api")) == (Exit.PAUSED, "api:1")
        assert "waiting for api, which runs version 1, but 2 or later is needed" in said.text
        assert "release api, or retry or revert it if it is Degraded" in said.text
        assert "To promote when it is ready: bluegreen serve web" in said.text
        async with machine.served("web"):
            assert "bluegreen serve" not in (await machine("status", "web")).text
        assert "bluegreen approve web --gate after/api" in said.text
        assert "which runs version 1" in gates_in(machine.worlds["web"].stored.record)[0].why

    play(main(), machine)


@pytest.mark.search
def test_web_alone_keeps_waiting_while_api_is_too_slow_to_read(machine: Machine) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        await run(machine, "api")
        api = machine.worlds["api"]
        slow_until = api.time() + 100

        async def delay(_call: str) -> None:
            await asyncio.sleep(slow_until - api.time())

        api.before = delay
        assert (await run(machine, "web")).code is Exit.OK
        assert live(machine) == ["api:2", "web:2"]

    play(main(), machine)


@pytest.mark.search
def test_an_unchanged_rollout_is_scaled_down_if_that_is_overdue(machine: Machine) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        old = machine.live("web").id
        await run(machine, "--until", "healthy")
        machine.clock_off_s = 60  # the backend does not confirm this, so the scale-down takes more than one step
        assert (await run(machine)).code is Exit.OK
        assert machine.worlds["web"].revisions[old].replicas == []
        (gate,) = gates_in(machine.worlds["web"].stored.record)
        assert gate.why.endswith("(version 2)")

    play(main(), machine)


@pytest.mark.search
def test_a_stopped_sequence_is_continued_by_the_same_command(machine: Machine, capsys) -> None:
    async def main() -> None:
        await deploy_and_write_next(machine)
        await run(machine, "--timeout", "20", "--no-abort-on-stop")

    play(main(), machine)
    assert "Replicas keep running. To continue: run this command again" in capsys.readouterr().out


def test_nothing_is_changed_if_there_is_a_cycle_or_web_lacks_a_secret(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def check_secrets(_handle: MemoryRollout, rollout: Rollout) -> None:
        if rollout.name == "web":
            raise PermanentBackendError("no secret", remedy="add it")

    async def main() -> None:
        write(machine, "api", "1", "web")
        write(machine, "web", "1", "api")
        assert (await run(machine)).code is Exit.BAD_INPUT
        write(machine, "api", "1")
        monkeypatch.setattr(MemoryRollout, "check_secrets", check_secrets)
        assert (await run(machine)).code is Exit.BACKEND
        assert await machine.all() == []

    play(main(), machine)


def test_a_failed_run_does_not_wait_for_the_delay_of_an_earlier_release(machine: Machine) -> None:
    async def main() -> None:
        deadline = {"progressDeadlineSeconds": 10, "progressDeadlineAbort": True}
        write(machine, "api", "1", scaleDownDelaySeconds=3600, spec=deadline)
        await run(machine)
        first = machine.live("api").id
        await run(machine, "--image", "api:2", "--until", "healthy")
        world = machine.worlds["api"]
        world.set_ready_after("api:3", memory.NEVER)
        assert (await run(machine, "--image", "api:3")).code is Exit.DEGRADED
        assert [name for name, revision in world.revisions.items() if revision.wanted] == [
            first,
            machine.live("api").id,
        ]

    play(main(), machine)


def test_list_says_why_a_first_release_cannot_start(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    async def refuse(call: str) -> None:
        if call == "layer service observe":
            raise PermanentBackendError("the Service belongs to cart", remedy="rename it")

    async def main() -> None:
        write(machine, "api", "1")
        machine.worlds["api"].before = refuse
        await run(machine, "--timeout", "5")
        capsys.readouterr()
        await machine("list")

    play(main(), machine)
    assert "belongs to cart" in capsys.readouterr().err

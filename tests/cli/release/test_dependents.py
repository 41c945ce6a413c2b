"""`undo` and `abort` name the rollouts that then run against an older revision."""

from pathlib import Path

import pytest
import yaml

from bluegreen.core.exit_code import Exit
from tests.cli.in_memory import Machine, play


async def release_web(machine: Machine, image: str, **dependency: str):
    path = Path(machine.write(name="web", image=image))
    spec = {"rolloutRef": {"name": "web"}, "after": [{"name": "api", **dependency}]}
    policy = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "RolloutPolicy", "metadata": {"name": "web"}}
    path.write_text(f"{path.read_text()}---\n{yaml.safe_dump({**policy, 'spec': spec})}")
    return await machine("run", "-f", str(path), "--until", "paused")


async def start(machine: Machine) -> None:
    """Release api twice, and web's first revision up to its gate, which cannot see api yet."""
    await machine("run", "-f", machine.write(name="api"))
    await machine("run", "-f", machine.write(name="other"))
    await release_web(machine, "web:v1")
    machine.worlds["web"].dependencies.append(machine.worlds["api"])
    await machine("set", "image", "api", "api:v2")
    assert (await machine("approve", "web", "--gate", "after/api")).code is Exit.OK
    assert machine.live("web") is not None


def test_undo_succeeds_and_warns_and_the_status_of_web_says_so_without_a_supervisor(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def shown(command):
        text = (await machine(command, "web")).text + capsys.readouterr().out
        return " ".join(text.split())

    async def main():
        await start(machine)
        assert "older" not in await shown("get")
        assert (await machine("undo", "api")).code is Exit.OK
        assert machine.live("api").ordinal == 1
        (warning,) = capsys.readouterr().err.splitlines()
        assert warning.startswith("warning: web depends on api. After this rollback, its revision ")
        for command in ("get", "status"):
            assert "runs against an older api" in await shown(command)
        assert (await machine("undo", "api", "--to-revision", "2")).code is Exit.OK
        assert "warning" not in capsys.readouterr().err
        assert "older" not in await shown("get")

    play(main(), machine)


def test_the_abort_of_a_finished_release_warns_too(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await start(machine)
        assert (await machine("abort", "api")).code is Exit.OK
        assert "warning: web depends on api" in capsys.readouterr().err

    play(main(), machine)


@pytest.mark.search
def test_delete_warns_before_it_asks(tmp_path, capsys, monkeypatch):
    machine = Machine(tmp_path)
    shown = []
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("click.confirm", lambda *_, **__: shown.append(capsys.readouterr().err))

    async def main():
        await start(machine)
        await machine("delete", "api")
        await machine("delete", "other")

    play(main(), machine)
    assert shown == ["warning: web depends on api. It may fail after this deletion.\n", ""]


def test_a_new_image_warns_only_if_it_keeps_a_version_label_that_is_read(tmp_path, capsys):
    machine = Machine(tmp_path)
    label = "app.kubernetes.io/version"

    def api(version):
        path = Path(machine.write(name="api"))
        objects = list(yaml.safe_load_all(path.read_text()))
        rollout = next(obj for obj in objects if obj["kind"] == "Rollout")
        rollout["spec"]["template"]["metadata"]["labels"][label] = version
        path.write_text(yaml.safe_dump_all(objects))
        return str(path)

    async def warns(*words):
        capsys.readouterr()
        result = await machine(*words)
        assert result.code is Exit.OK
        return label in result.text + "".join(capsys.readouterr())

    async def main():
        await machine("run", "-f", api("1.0"))
        await release_web(machine, "web:v1")
        assert not await warns("set", "image", "api", "api:v2")
        await release_web(machine, "web:v1", version="1.0")
        assert await warns("set", "image", "api", "api:v3")
        assert await warns("run", "-f", api("1.0"), "--image", "api:v4")
        assert not await warns("run", "-f", api("1.0"), "--image", "api:v4")
        assert not await warns("run", "-f", api("2.0"), "--image", "api:v5")

    play(main(), machine)

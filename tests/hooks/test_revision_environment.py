"""Command hooks inherit the environment of their revision, if the backend supplies one."""

from collections.abc import Mapping
from pathlib import Path

import pytest

from bluegreen import Engine, Healthy, codec
from bluegreen.backends import memory
from bluegreen.core.spec import HookPoint, RevisionId
from bluegreen.errors import BackendError, RolloutDegraded
from bluegreen.hooks import open_hooks
from bluegreen.ports.hook_secrets import SecretValue
from tests.hooks.support import files_below, key, marking, run, shell, times_run
from tests.hooks.test_in_a_release import command, with_hooks

pytestmark = pytest.mark.real
SECRET = "correct-horse-battery"


async def application(revision: RevisionId) -> Mapping[str, str]:
    """The environment of an application, with one secret."""
    plain = {"PATH": f"/releases/{revision}:/usr/bin:/bin", "MODE": "production", "BLUEGREEN_ROLLOUT": "other"}
    return {**plain, "TOKEN": SecretValue(SECRET)}


async def unreadable(revision: RevisionId) -> Mapping[str, str]:
    """An environment whose secrets cannot be read."""
    raise BackendError("cannot read secrets/shop.env")


async def test_a_hook_inherits_the_environment_of_its_revision_below_its_own(folder: Path) -> None:
    hook = shell('echo "$PATH $MODE $BLUEGREEN_ROLLOUT ${HOME-unset} ${#TOKEN}"', env={"MODE": "migration"})
    async with open_hooks(folder, application) as hooks:
        ended = await run(hooks, hook)
    assert ended.value["output"] == f"/releases/bbb:/usr/bin:/bin migration shop unset {len(SECRET)}"
    assert not [path for path, text in files_below(folder).items() if SECRET in text]


async def test_only_the_secret_values_of_the_environment_are_masked(folder: Path) -> None:
    declared = with_hooks(command('echo "$MODE $TOKEN"; exit 1', HookPoint.BEFORE_PREVIEW))
    world = memory.World(declared)
    async with (
        open_hooks(folder, application) as hooks,
        Engine(declared, memory.backend_for(world, hooks=hooks)) as engine,
    ):
        with pytest.raises(RolloutDegraded, match=r"exit code 1: production \*\*\*"):
            await engine.wait_for(Healthy, timeout_s=100)
    assert world.record is not None
    assert SECRET not in codec.dump_record(world.record)


async def test_a_hook_does_not_start_without_its_environment(folder: Path, tmp_path: Path) -> None:
    async with open_hooks(folder, unreadable) as hooks:
        with pytest.raises(BackendError, match="cannot read secrets"):
            await hooks.start(key(), marking(tmp_path / "ran"))
    assert not folder.exists()


async def test_a_started_hook_keeps_its_result_but_not_its_output_if_the_environment_becomes_unreadable(
    folder: Path, tmp_path: Path
) -> None:
    hook = marking(tmp_path / "ran", 'echo "$TOKEN"')
    async with open_hooks(folder, application) as hooks:
        await run(hooks, hook)
    async with open_hooks(folder, unreadable) as restarted:
        ended = await run(restarted, hook)
    assert (ended.error, times_run(tmp_path / "ran")) == ("", 1)
    assert "the output is not shown" in ended.value["output"]

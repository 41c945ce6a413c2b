"""A rollout that is deleted and created again runs its hooks again. An upgrade does not."""

from pathlib import Path

import pytest
from aiohttp import web

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.core.spec import Hook, HookPoint
from bluegreen.hooks import LocalHooks, connect
from bluegreen.hooks.webhook import idempotency_key
from tests.hooks.server import in_turn, serving
from tests.hooks.support import RELEASE, times_run
from tests.hooks.test_in_a_release import command, with_hooks
from tests.support.waiting import until

pytestmark = pytest.mark.real


async def test_commands_and_webhooks_run_again(steps: LocalHooks, tmp_path: Path) -> None:
    async with serving(in_turn(web.Response())) as server:
        declared = with_hooks(
            command(f"echo ran >> {tmp_path / 'ran'}", HookPoint.BEFORE_PREVIEW),
            Hook("call", HookPoint.BEFORE_PREVIEW, "webhook", {"url": server.url}),
        )
        for _ in range(2):
            async with Engine(declared, memory.backend_for(memory.World(declared), hooks=steps)) as engine:
                await engine.wait_for(Healthy, timeout_s=100)
    assert (times_run(tmp_path / "ran"), len(server.happened)) == (2, 2)


async def test_a_hook_that_an_earlier_version_has_started_runs_once(
    steps: LocalHooks, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    ran, done = tmp_path / "ran", tmp_path / "done"
    declared = with_hooks(
        command(f"echo ran >> {ran}; until [ -e {done} ]; do sleep .1; done", HookPoint.BEFORE_PREVIEW)
    )
    backend = memory.backend_for(memory.World(declared), hooks=steps)
    with monkeypatch.context() as earlier:
        earlier.setattr("bluegreen.core.decide._name_incarnation", lambda *_: None)
        async with Engine(declared, backend):
            await until(ran.exists)
    done.touch()
    async with Engine(declared, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
    assert times_run(ran) == 1


def test_a_record_without_an_incarnation_keeps_the_released_idempotency_keys() -> None:
    assert idempotency_key(RELEASE) == "d56a984753818c1c900419c5caccd3d7"


async def test_another_program_can_poll_and_cancel_the_latest_run_that_an_engine_has_started(tmp_path: Path) -> None:
    ran = tmp_path / "ran"
    declared = with_hooks(
        command(f"echo ran >> {ran}; [ $(wc -l < {ran}) = 1 ] || sleep 100", HookPoint.BEFORE_PREVIEW)
    )
    async with connect(tmp_path / "hooks") as steps, connect(tmp_path / "hooks") as outside:
        async with Engine(declared, memory.backend_for(memory.World(declared), hooks=steps)) as engine:
            await engine.wait_for(Healthy, timeout_s=100)
        async with Engine(declared, memory.backend_for(memory.World(declared), hooks=steps)) as engine:
            await until(lambda: times_run(ran) == 2)
            (key,) = engine.tasks.running()
        assert await outside.poll(key) is None
        await outside.cancel(key)
        assert (await until(lambda: outside.poll(key))).error == "cancelled"

"""The local backend reads another rollout of its state directory."""

import sys
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import local
from bluegreen.backends.local.dependencies import read_dependency
from bluegreen.core.spec import BlueGreen, Dependency, Rollout
from tests.backends.local.support import MakeRollout
from tests.metrics.servers.running import free_port
from tests.support.waiting import until


def as_web(rollout: Rollout) -> Rollout:
    listen = {name: f"127.0.0.1:{free_port()}" for name in rollout.policy.local.listen}
    policy = evolve(rollout.policy, after=(Dependency("shop"),), local=evolve(rollout.policy.local, listen=listen))
    return evolve(rollout, name="web", policy=policy)


async def test_a_missing_or_damaged_dependency_is_reported_and_left_as_it_is(tmp_path: Path) -> None:
    web = as_web(Rollout("web", BlueGreen("web")))
    place = local.place(tmp_path, "shop")
    async with local.connect(web, state_dir=tmp_path, drive=False) as backend:
        assert [state.obstacle for state in await backend._dependencies(web)] == ["does not exist"]
        assert not place.folder.exists()
        place.create()
        assert [state.obstacle for state in await backend._dependencies(web)] == ["does not exist"]
        assert not place.database.exists()
        place.database.write_text("not a database" * 100)
        (state,) = await backend._dependencies(web)
    assert state.obstacle.startswith("cannot be read: ")
    assert sorted(path.name for path in place.folder.iterdir()) == ["logs", "state.db"]


@pytest.mark.real
@pytest.mark.nightly
async def test_a_replica_in_its_pre_stop_hook_holds_the_gate(
    state_dir: Path, tmp_path: Path, make_rollout: MakeRollout
) -> None:
    stopping = tmp_path / "stopping"
    script = f"import os, time\nopen({str(stopping)!r}, 'w')\nwhile os.path.exists({str(stopping)!r}): time.sleep(0.05)"
    hook = {"lifecycle": {"preStop": {"exec": {"command": [sys.executable, "-S", "-c", script]}}}}
    first = make_rollout("v1", container=hook, pod={"terminationGracePeriodSeconds": 120})
    web = as_web(make_rollout("v1"))
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as shop:
        old = (await shop.wait_for(Healthy, timeout_s=60)).revision
        await shop.apply(make_rollout("v2"))

        async def only_the_process_is_left() -> bool:
            record = (await backend.records.load()).record
            return stopping.exists() and record.previous is None

        await until(only_the_process_is_left)
        assert (await read_dependency(state_dir, "shop", "default")).obstacle == f"still has its old revision {old}"
        async with local.connect(web, state_dir=state_dir) as web_backend, Engine(web, web_backend) as engine:
            await until(engine.status, holds=lambda status: f"still has its old revision {old}" in status.message)
            stopping.unlink()
            await engine.wait_for(Healthy, timeout_s=60)

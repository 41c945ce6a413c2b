"""Replicas that the database does not know."""

import shutil
from contextlib import closing
from pathlib import Path

import pytest

from bluegreen import Engine, Healthy, Slot
from bluegreen.backends import local
from bluegreen.backends.local.state.members import members_of
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.spec import RouterSpec
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.local.support import MakeRollout, point, rows, start
from tests.backends.local.test_gateways import behind
from tests.support.load import load
from tests.support.waiting import until

pytestmark = pytest.mark.real


@pytest.mark.sampled("v2")
@pytest.mark.servers
@pytest.mark.parametrize("version", ["v1", "v2"])
async def test_a_release_after_the_state_was_lost_fails_no_request_behind_nginx(
    version: str, state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    folder = local.place(state_dir, "shop").folder

    async def only_known_replicas_run() -> bool:
        return {member.process.pid for member in members_of(folder)} == {row.pid for row in rows(state_dir)}

    async with NginxProxy(tmp_path / "edge").running() as nginx:
        router = RouterSpec("nginx", "edge", nginx.options())
        env = {"ON_TERM": "die", "SLOW_START_S": "1"}
        first, second = (behind(make_rollout(name, replicas=2, env=env), router) for name in ("v1", version))
        async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
        async with load(f"http://127.0.0.1:{nginx.ports[Slot.ACTIVE]}/slow/0.1", per_s=40) as seen:
            shutil.rmtree(state_dir)
            async with local.connect(second, state_dir=state_dir) as backend, Engine(second, backend) as engine:
                await engine.wait_for(Healthy, timeout_s=60)
                await until(only_known_replicas_run)
            assert await seen.after() == {version}
        assert seen.failed == []


@pytest.mark.search
async def test_replicas_whose_numbers_do_not_start_at_one_are_adopted(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    where = local.place(state_dir, "shop")
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout, 2)
        await point(backend, (await start(backend, rollout, 3)).id)
        with closing(StateStore(where)) as store:
            store.mark_leaving(store.replicas()[0])
        await until(lambda: len(rows(state_dir)) == 2)
    before = [(row.number, row.pid) for row in rows(state_dir)]
    for path in where.folder.glob("state.db*"):
        path.unlink()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        await start(backend, rollout, 2)
        assert [(row.number, row.pid) for row in rows(state_dir)] == before

"""Replicas that the database does not know, behind the user's own proxy."""

import shutil
from pathlib import Path

import pytest

from bluegreen import Engine, Healthy, Slot
from bluegreen.backends import local
from bluegreen.backends.local.state.members import members_of
from bluegreen.core.spec import RouterSpec
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.local.support import MakeRollout, eventually, rows
from tests.backends.local.test_gateways import behind
from tests.support.load import load

pytestmark = [pytest.mark.real, pytest.mark.servers]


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
                await eventually(only_known_replicas_run)
            assert await seen.after() == {version}
        assert seen.failed == []

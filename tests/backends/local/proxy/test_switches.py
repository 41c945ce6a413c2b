"""A hundred switches in a row under load, and not one failed request."""

from pathlib import Path

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends import local
from tests.backends.local.support import MakeRollout, active_url
from tests.support.load import load

SWITCHES = 100


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.usefixtures("each_caddy")
@pytest.mark.timeout(600)
async def test_a_hundred_switches_at_300_requests_a_second_fail_none(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    """The load is POST on keep-alive connections: nothing on the way may repair a failure by sending it again."""
    kept = {"strategy": {"scale_down_delay_seconds": 3600}}
    colours = [make_rollout("v1", **kept), make_rollout("v2", **kept)]
    async with local.connect(colours[0], state_dir=state_dir) as backend, Engine(colours[0], backend) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        async with load(active_url(colours[0]), per_s=300, connections=16) as seen:
            for number in range(1, SWITCHES + 1):
                await engine.apply(colours[number % 2])
                await engine.wait_for(Healthy, timeout_s=60)
                assert await seen.after(times=1) == {f"v{1 + number % 2}"}
    assert seen.failed == []
    assert len(seen.answers) > SWITCHES * 10

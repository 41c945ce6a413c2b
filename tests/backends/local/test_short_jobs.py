"""Jobs that each open the local backend with a new engine."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import local
from bluegreen.core.snapshot import Observed
from bluegreen.engine.clock import Clock
from tests.backends.local.support import MakeRollout
from tests.support.waiting import until

pytestmark = pytest.mark.real


@pytest.mark.nightly
async def test_the_machine_clock_lets_an_engine_without_uptime_scale_down(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    async def running_after_a_job(rollout: Rollout, ahead_s: float) -> int:
        clock = Clock(monotonic=lambda: 0.0, wall=lambda: datetime.now(UTC) + timedelta(seconds=ahead_s))
        async with local.connect(rollout, state_dir=state_dir) as backend:
            engine = Engine(rollout, backend, clock=clock)

            async def probe_confirms() -> bool:
                seen = (await engine.step()).look.snapshot.layers[0].seen
                return isinstance(seen, Observed) and seen.value.converged

            await until(probe_confirms)
            return sum(bool(state.replicas) for state in (await backend.workloads.observe(rollout)).revisions)

    for version, delay_s in (("v1", 600), ("v2", 600), ("v3", 1)):
        rollout = make_rollout(version, strategy={"scale_down_delay_seconds": delay_s})
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)
    await until(lambda: running_after_a_job(rollout, 0), holds=lambda count: count == 2)
    assert await running_after_a_job(rollout, 3600) == 2

"""Jobs that each open the Kubernetes backend with a new engine."""

from datetime import UTC, datetime, timedelta

import pytest

from bluegreen import Degraded, Engine, Healthy, Rollout
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.core.record import Reason
from bluegreen.engine.clock import Clock
from tests.backends.kubernetes.replicasets import rollout_of
from tests.backends.kubernetes.witness import expose, version
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_the_api_servers_clock_lets_an_engine_without_uptime_scale_down(
    api: Api, caches: Informers, namespace: str
) -> None:
    async def running_after_a_step(rollout: Rollout, ahead_s: float) -> int:
        clock = Clock(monotonic=lambda: 0.0, wall=lambda: datetime.now(UTC) + timedelta(seconds=ahead_s))
        async with kubernetes.backend_for(rollout, Connection(api, caches)) as backend:
            await Engine(rollout, backend, clock=clock).step()
            return sum(bool(state.replicas) for state in (await backend.workloads.observe(rollout)).revisions)

    await expose(api, namespace)
    for number, delay_s in enumerate((600, 600, 1, 1, 1), 1):
        rollout = version(namespace, number, scale_down_delay_seconds=delay_s)
        async with (
            kubernetes.backend_for(rollout, Connection(api, caches)) as backend,
            Engine(rollout, backend) as engine,
        ):
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)

    async def two_are_left() -> bool:
        return await running_after_a_step(rollout, 0) == 2

    await until(two_are_left, "only the stable revision and the one with a long delay are running")
    assert await running_after_a_step(rollout, 3600) == 2


async def test_tasks_that_are_each_shorter_than_the_progress_deadline_reach_it_together(
    api: Api, caches: Informers, namespace: str
) -> None:
    await expose(api, namespace)
    never_ready = {"test.bluegreen.dev/fate": "never-ready"}
    rollout = rollout_of(namespace, annotations=never_ready, progress_deadline_seconds=60)
    seconds = 0.0
    start = datetime.now(UTC)
    phases = []
    for _ in range(4):
        clock = Clock(monotonic=lambda: seconds, wall=lambda: start + timedelta(seconds=seconds))  # noqa: B023
        async with kubernetes.backend_for(rollout, Connection(api, caches)) as backend:
            engine = Engine(rollout, backend, clock=clock)
            await engine.step()
            seconds += 19
            phases.append((await engine.step()).decision.record.phase)
        seconds += 3600
    assert [phase.reason for phase in phases if isinstance(phase, Degraded)] == [Reason.PROGRESS_DEADLINE]

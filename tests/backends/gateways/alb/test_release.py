"""A whole release behind an ALB, with replicas of the memory backend: nobody has to answer for that."""

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.core.spec import RolloutPolicy
from tests.backends.gateways.alb.load_balancer import SHOP, load_balancer
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]


async def test_traffic_moves_once_aws_has_found_the_new_replicas_healthy(monkeypatch) -> None:
    for name in ("MOVING_S", "STEADY_S"):
        monkeypatch.setattr(f"bluegreen.backends.gateways.alb.target_groups.{name}", 0.1)
    policy = RolloutPolicy(settle_seconds=0, drain_min_seconds=0)
    template = {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
    rollout = evolve(SHOP, replicas=2, template=template, policy=policy)
    async with (
        load_balancer() as edge,
        memory.connect(rollout) as backend,
        Engine(rollout, evolve(backend, routers=(edge.router(settleSeconds=0),))) as engine,
    ):
        await engine.wait_for(Healthy, timeout_s=100)
        other = edge.router()
        first = (await other.observe()).active
        edge.aws.healthy_s = 1000
        for group in edge.aws.groups.values():  # what is healthy stays so
            group.registered = dict.fromkeys(group.registered, -1e9)
        revision = await engine.apply(rollout.with_image("shop:v2"))
        await until(other.observe, holds=lambda state: f"of revision {revision}: initial" in state.note)
        assert (await other.observe()).active == first
        edge.aws.healthy_s = 0
        assert (await engine.wait_for(Healthy, timeout_s=100)).revision == revision
        assert (await other.observe()).active == revision

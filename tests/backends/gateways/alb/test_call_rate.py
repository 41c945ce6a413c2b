"""The router's share of the AWS account's rate limit, with a running engine. Time is simulated."""

import asyncio

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import memory, probed
from bluegreen.testing import virtual_time
from tests.backends.gateways.alb.direct_client import direct_load_balancer
from tests.backends.gateways.alb.elb_server import Group
from tests.backends.gateways.alb.load_balancer import SHOP
from tests.support.waiting import until

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")
ROLLOUT = evolve(SHOP, template={"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}})


@pytest.mark.parametrize("groups", [2, 3, 4, 5])
@pytest.mark.parametrize("is_draining", [False, True])
@pytest.mark.parametrize("whose", ["own", "another router's"])
def test_waiting_for_a_probe_takes_at_most_three_calls_a_second(groups, is_draining, whose, monkeypatch) -> None:
    edge = direct_load_balancer(monkeypatch)
    names = [f"pool-{number}" for number in range(groups)]
    edge.aws.groups |= {name: Group(name) for name in names}
    answers = []

    async def probe(self) -> str:
        answers.append(self._target)
        return self._target

    monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
    monkeypatch.setattr("bluegreen.backends.gateways.alb.TargetGroups.moving", is_draining)

    def with_alb(backend):
        alb = edge.router(targetGroups=names, settleSeconds=60)
        first, *others = (alb,) if whose == "own" else (*backend.routers, alb)
        return evolve(backend, routers=(probed.Probed(first, "http://127.0.0.1:1/", settle_s=60), *others))

    async def release() -> None:
        async with memory.connect(ROLLOUT) as backend, Engine(ROLLOUT, with_alb(backend)) as engine:
            await engine.wait_for(Healthy, timeout_s=300)
            revision = await engine.apply(ROLLOUT.with_image("shop:v2"))
            await until(lambda: revision in answers, within_s=300)
            await asyncio.sleep(5.5)
            edge.aws.calls.clear()
            answers.clear()
            await asyncio.sleep(30)
            assert len(edge.aws.calls) <= 3 * 30
            assert answers.count(revision) == pytest.approx(5 * 30, abs=1)
            assert (await engine.wait_for(Healthy, timeout_s=300)).revision == revision

    virtual_time.run(release())

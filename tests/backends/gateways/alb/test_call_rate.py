"""The router's share of the AWS account's rate limit, with a running engine. Time is simulated."""

import asyncio

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import memory, probed
from bluegreen.core.snapshot import Target
from bluegreen.testing import virtual_time
from tests.backends.gateways.alb.direct_client import direct_load_balancer
from tests.backends.gateways.alb.elb_server import Group
from tests.backends.gateways.alb.load_balancer import SHOP
from tests.backends.kubernetes.releases import NEW, OLD, point
from tests.support.waiting import until

pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")
ROLLOUT = evolve(SHOP, template={"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}})


@pytest.mark.parametrize("groups", [2, 3, 4, 5])
@pytest.mark.parametrize("is_draining", [False, True])
def test_waiting_for_a_probe_takes_at_most_three_calls_a_second(groups, is_draining, monkeypatch) -> None:
    edge = direct_load_balancer(monkeypatch)
    names = [f"pool-{number}" for number in range(groups)]
    edge.aws.groups |= {name: Group(name) for name in names}
    answers = []

    async def probe(self) -> str:
        answers.append(self._target)
        return self._target

    monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
    monkeypatch.setattr("bluegreen.backends.gateways.alb.TargetGroups.moving", is_draining)

    async def release() -> None:
        alb = edge.router(targetGroups=names, settleSeconds=60)
        routers = (probed.Probed(alb, "http://127.0.0.1:1/"),)
        async with memory.connect(ROLLOUT) as backend, Engine(ROLLOUT, evolve(backend, routers=routers)) as engine:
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


def test_a_rollback_is_seen_at_once_while_the_probe_waits(monkeypatch) -> None:
    async def probe(self) -> None:
        return None

    async def roll_back() -> None:
        async with memory.connect(ROLLOUT) as backend:
            monkeypatch.setattr(type(backend.routers[0]), "_observe_every_s", 1.0, raising=False)
            router = probed.Probed(backend.routers[0], "http://127.0.0.1:1/")
            await router.prepare([Target(OLD), Target(NEW)])
            assert [(await point(router, revision)).active for revision in (NEW, OLD)] == [NEW, OLD]

    monkeypatch.setattr(probed._SlotProbe, "_probe", probe)
    virtual_time.run(roll_back())

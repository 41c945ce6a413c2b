"""What a release by hand loses, and that the engine loses nothing with the same pods, and no delay either."""

from functools import partial
from itertools import pairwise

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, SERVICE
from bluegreen.core.spec import BlueGreen, ProbeSpec, RevisionId, RolloutPolicy, RouterSpec
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
RELEASES = [RevisionId(letter * 10) for letter in "abcdef"]


async def test_requests_are_refused_when_the_old_side_goes_as_soon_as_the_selector_has_changed(
    api: Api, namespace: str
) -> None:
    """Although its programs finish what they have in hand: kube-proxy has just heard of the new pods, and rests."""
    await shop.run(api, namespace, RELEASES[0], 2, "finish")
    url = await shop.expose(api, namespace, "shop", RELEASES[0])
    await shop.expose(api, namespace, "shop-preview", RELEASES[1])
    async with load(url) as traffic:

        def refused() -> bool:
            return any("Cannot connect" in one.error for one in traffic.new.failed)

        for old, new in pairwise(RELEASES):
            failed = traffic.failed
            await shop.run(api, namespace, new, 2, "finish")
            assert traffic.failed == failed
            await api.patch(SERVICE, namespace, "shop", {"spec": {"selector": {HASH_LABEL: new}}})
            await api.patch(REPLICA_SET, namespace, f"shop-{old}", {"spec": {"replicas": 0}})
            await shop.whole(api, namespace, old, 0)
            await until(partial(traffic.reaches, new))
            if refused():  # kube-proxy may have rested long enough: then the next release has to show it
                break
    assert refused()


@pytest.mark.nightly
async def test_the_same_pods_lose_nothing_when_the_engine_releases_them_over_two_services(
    api: Api, caches: Informers, namespace: str
) -> None:
    url = await shop.expose(api, namespace, "shop")
    await shop.expose(api, namespace, "shop-internal")
    layers = RouterSpec(probe=ProbeSpec(url)), RouterSpec(name="internal", options={"active": "shop-internal"})
    rollout = shop.rollout(
        namespace,
        strategy=BlueGreen("shop", scale_down_delay_seconds=0),
        policy=RolloutPolicy(routers=layers),
        template=shop.template("finish"),
        replicas=2,
    )
    connection = kubernetes.Connection(api, caches)
    async with kubernetes.backend_for(rollout, connection) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        old = (await backend.workloads.observe(rollout)).template
        async with load(url) as traffic:
            new = await engine.apply(rollout.with_image("shop:v2"))
            await engine.wait_for(Healthy, timeout_s=100)
            assert [(await one.observe()).active for one in backend.routers] == [new, new]
            await shop.whole(api, namespace, old, 0)
            await until(lambda: traffic.reaches(new))
    assert set(traffic.new.bodies) == {old, new}
    assert traffic.failed == []

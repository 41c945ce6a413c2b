"""Live traffic through a ClusterIP, by the real kube-proxy, while its Service is switched."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.probed import Probed
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B = (RevisionId(letter * 10) for letter in "ab")


async def switched(router: Probed, revision: RevisionId) -> float:
    """Points live traffic at the revision; when it counted as converged."""
    await router.point(Slot.ACTIVE, revision, if_version=(await router.observe()).version)
    async with asyncio.timeout(60):
        while not (await router.observe()).converged:
            await router.changed()
    return asyncio.get_running_loop().time()


async def test_no_request_fails_and_none_goes_to_the_old_side_once_it_has_converged(
    api: Api, caches: Informers, namespace: str
) -> None:
    await asyncio.gather(shop.record(api, namespace), *(shop.run(api, namespace, one, 2) for one in (A, B)))
    url = await shop.expose(api, namespace, "shop", A, sessionAffinity="ClientIP")  # which keeps nobody back
    await shop.expose(api, namespace, "shop-preview", B)
    router = Probed(ServiceRouter(api, caches, RouterContext("service", shop.rollout(namespace))), url)
    async with load(url) as traffic:
        for revision in (B, A, B):
            assert await traffic.new.after(await switched(router, revision)) == {revision}
        await until(lambda: traffic.reaches(B))
    assert traffic.failed == []

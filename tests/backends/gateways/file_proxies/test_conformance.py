"""Proxies that read a file keep every rule for routers: the real ones, as the manual configures them."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import pairwise

import pytest
from attrs import evolve

from bluegreen.core.snapshot import Slot, Target
from bluegreen.testing.conformance import router
from tests.backends.gateways.file_proxies.envoy import EnvoyProxy
from tests.backends.gateways.file_proxies.nginx import DebianNginxProxy, NginxProxy
from tests.backends.gateways.file_proxies.proxy import application
from tests.backends.gateways.file_proxies.traefik import TraefikProxy
from tests.support.load import load
from tests.support.router_rules import RULES
from tests.support.waiting import until

pytestmark = pytest.mark.real
PROXIES = [
    pytest.param(EnvoyProxy, marks=pytest.mark.search),
    *(pytest.param(kind, marks=pytest.mark.servers) for kind in (NginxProxy, TraefikProxy)),
    pytest.param(DebianNginxProxy, marks=[pytest.mark.servers, pytest.mark.nightly]),
]
CUT = ("ServerDisconnectedError", "ClientOSError", "ClientConnectionResetError")


@pytest.fixture
async def targets() -> AsyncIterator[tuple[Target, Target, Target]]:
    """Three revisions, of two replicas each."""
    async with AsyncExitStack() as stack:
        a, b, c = [await stack.enter_async_context(application(name * 10, 2)) for name in "abc"]
        yield a, b, c


async def followed(edge) -> bool:
    """The proxy goes by what the file says."""
    return (await edge.observe()).converged


@pytest.mark.parametrize("rule", RULES)
@pytest.mark.parametrize("kind", PROXIES)
async def test_it_keeps_the_rule(kind, rule, targets, tmp_path) -> None:
    @asynccontextmanager
    async def make():
        async with application("legacy") as legacy, kind(tmp_path / "proxy", legacy).running() as made:
            stage = router.RouterStage(made.router(), made.router(), made.edit, made.answers, made.cut, made.busy)
            yield evolve(stage, requests=made.requests, unsupported=made.unsupported)

    await router.check(rule, router.RouterCase(make, targets, limit_s=60, unknown_version="0" * 20))


@pytest.mark.parametrize("kind", PROXIES)
async def test_twenty_switches_under_load_lose_no_request(kind, targets, tmp_path) -> None:
    """POSTs, which nobody sends twice, on kept connections and on one for each request. An old nginx cuts those
    that are kept, and does nothing worse."""
    async with kind(tmp_path).running() as made:
        edge = made.router()
        await edge.prepare(targets)
        await edge.point(Slot.ACTIVE, targets[0].revision, if_version=(await edge.observe()).version)
        url = f"http://127.0.0.1:{made.ports[Slot.ACTIVE]}/"
        await until(lambda: followed(edge))
        async with load(url, per_s=100, connections=4) as kept, load(url, per_s=50, connections=4, keep=False) as fresh:
            for _, new in pairwise([*targets] * 7):
                await edge.point(Slot.ACTIVE, new.revision, if_version=(await edge.observe()).version)
                for sent, more in ((kept, 6), (fresh, 2)):  # as many as are counted below, however slow they come
                    await sent.answered(new.revision, times=sent.bodies[new.revision] + more)
        assert fresh.failed == []
        assert [one for one in kept.failed if kind is not DebianNginxProxy or not one.error.startswith(CUT)] == []
        assert len(kept.answers) > 100

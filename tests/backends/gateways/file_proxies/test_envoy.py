"""What only Envoy has: it knows what is in flight; and options."""

import pytest

from bluegreen.backends.gateways.common.file_routes import FileRoutes
from bluegreen.backends.gateways.envoy import Envoy
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, SpecError
from tests.backends.gateways.file_proxies.envoy import EnvoyProxy
from tests.backends.gateways.file_proxies.proxy import SHOP
from tests.backends.gateways.haproxy.gateway import replicas
from tests.support.manual import documented
from tests.support.waiting import until


@pytest.mark.real
async def test_a_request_ends_well_when_its_replica_leaves_the_live_revision(tmp_path) -> None:
    async with replicas("aaa") as old, replicas("aaa") as new, EnvoyProxy(tmp_path).running() as made:
        edge = made.router()
        await edge.prepare([old])
        await edge.point(Slot.ACTIVE, old.revision, if_version=(await edge.observe()).version)
        await until(edge.observe, holds=lambda state: state.converged)
        async with made.busy():
            await edge.prepare([new])
            await until(edge.observe, holds=lambda state: state.converged)
            assert await made.answers(Slot.ACTIVE) == "aaa"


async def test_addresses_are_written_as_they_are_read() -> None:
    (given,) = documented("envoy")
    edge = Envoy(RouterContext("edge", SHOP, given))
    routes = FileRoutes(
        dict.fromkeys(Slot, "shop-aaa"), {"shop_nobody": (), "shop-aaa": ("10.0.0.7:80", "[::1]:80")}, 7
    )
    assert edge.parse(edge.render(routes)) == routes
    with pytest.raises(BackendError, match=r"a replica address like 10.0.0.7:8080, but got shop.internal:80"):
        await edge.prepare([Target(RevisionId("aaa"), ("shop.internal:80",))])


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        (
            {"file": "/etc/envoy/shop.conf"},
            "file: expected the path of the file that the proxy reads (use a path like /etc/envoy/",
        ),
        ({"admin": "127.0.0.1:9901"}, "admin: expected the URL of Envoy's admin API"),
        ({"routes": "x"}, "routes: unknown field"),
    ],
)
def test_wrong_options_are_told_with_their_place(changes, said) -> None:
    (given,) = documented("envoy")
    with pytest.raises(SpecError) as caught:
        Envoy(RouterContext("edge", SHOP, {**given, **changes}))
    (problem,) = caught.value.problems
    assert str(problem).startswith(said)

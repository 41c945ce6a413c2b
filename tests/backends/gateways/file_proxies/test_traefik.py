"""What only Traefik has: a folder that it shares with others' files, and a throttle; and options."""

import pytest

from bluegreen.backends.gateways.common.file_routes import FileRoutes
from bluegreen.backends.gateways.traefik import Traefik
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError, SpecError
from tests.backends.gateways.file_proxies.proxy import SHOP
from tests.backends.gateways.file_proxies.traefik import TraefikProxy, manual_file
from tests.backends.gateways.haproxy.gateway import replicas
from tests.support.manual import documented
from tests.support.waiting import until

A = Target(RevisionId("aaa"), ("10.0.0.7:80", "[::1]:80"))
FIRST = manual_file("dynamic/shop.yaml")


async def switch(edge, target) -> None:
    await edge.prepare([target])
    await edge.point(Slot.ACTIVE, target.revision, if_version=(await edge.observe()).version)


async def follows(edge) -> None:
    await until(edge.observe, holds=lambda state: state.converged)


@pytest.mark.real
@pytest.mark.servers
async def test_with_its_own_throttle_it_has_converged_only_when_the_new_revision_answers(tmp_path) -> None:
    proxy = TraefikProxy(tmp_path)
    proxy.throttle = "2s"
    async with replicas("aaa") as old, replicas("bbb") as new, proxy.running():
        edge = proxy.router()
        for target in (old, new):
            await switch(edge, target)
            await follows(edge)
            assert await proxy.answers(Slot.ACTIVE) == target.revision


@pytest.mark.real
@pytest.mark.servers
async def test_a_mistake_in_another_file_holds_the_switch_up_and_leaves_traffic_as_it_is(tmp_path) -> None:
    async with replicas("aaa") as old, replicas("bbb") as new, TraefikProxy(tmp_path).running() as made:
        edge, other = made.router(settleSeconds=0), made.file.with_name("other.yaml")
        await switch(edge, old)
        await follows(edge)
        other.write_text("http: {routres: {}}\n")
        await switch(edge, new)
        state = await edge.observe()
        assert (state.converged, await made.answers(Slot.ACTIVE)) == (False, "aaa")
        assert state.note.endswith(f"has not loaded {made.file} yet")
        other.unlink()
        await follows(made.router())
        assert await made.answers(Slot.ACTIVE) == "bbb"


@pytest.mark.real
@pytest.mark.servers
async def test_what_a_person_wrote_into_the_file_is_not_lost(tmp_path) -> None:
    async with TraefikProxy(tmp_path).running() as made:
        for more, message in (
            ("    legacy: {loadBalancer: {servers: []}}\n", "does not manage: http.services.legacy "),
            ("  routers: {all: {rule: 'Host(`shop`)', service: shop_active}}\n", "does not manage: http.routers "),
            ("tls: {options: {default: {sniStrict: true}}}\n", "does not manage: tls "),
            ("  - no YAML: [\n", "is not in the expected format"),
        ):
            made.file.with_suffix(".new").write_text(FIRST + more)
            made.file.with_suffix(".new").rename(made.file)
            with pytest.raises(PermanentBackendError, match=message):
                await made.router().prepare([A])
            assert made.file.read_text() == FIRST + more


@pytest.mark.real
@pytest.mark.servers
async def test_a_file_that_traefik_does_not_read_is_not_written(tmp_path) -> None:
    async with TraefikProxy(tmp_path).running() as made:
        (elsewhere := tmp_path / "cart.yaml").write_text(before := FIRST.replace("shop", "cart"))
        with pytest.raises(BackendError, match=r"has no service cart_\w+@file \(make Traefik's file provider watch /"):
            await made.router(file=str(elsewhere)).prepare([A])
        assert elsewhere.read_text() == before


@pytest.mark.real
@pytest.mark.servers
async def test_an_address_without_the_api_is_told(tmp_path) -> None:
    async with TraefikProxy(tmp_path).running() as made:
        with pytest.raises(PermanentBackendError, match="returned HTTP 404 without a valid Traefik API response"):
            await made.router(api=f"http://127.0.0.1:{made.admin}/elsewhere").observe()


def test_the_file_is_read_as_it_is_written_and_may_lead_to_a_service_of_others() -> None:
    (given,) = documented("traefik")
    edge = Traefik(RouterContext("edge", SHOP, given))
    routes = FileRoutes(dict.fromkeys(Slot, "shop-aaa"), {"shop-aaa": A.addresses}, 7)
    assert edge.parse(edge.render(routes)) == routes
    assert edge._shown(edge.parse(FIRST), Slot.ACTIVE) == NOTHING
    other = FIRST.replace("name: shop_nobody", "name: legacy@docker", 1)
    assert edge._shown(edge.parse(other), Slot.ACTIVE) == Foreign("legacy@docker")


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        (
            {"file": "/etc/traefik/shop.toml"},
            "file: expected the path of the file that the proxy reads (use a path like /",
        ),
        ({"api": "127.0.0.1:8080"}, "api: expected the URL of Traefik's API"),
        ({"admin": "x"}, "admin: unknown field"),
    ],
)
def test_wrong_options_are_told_with_their_place(changes, said) -> None:
    (given,) = documented("traefik")
    with pytest.raises(SpecError) as caught:
        Traefik(RouterContext("edge", SHOP, {**given, **changes}))
    (problem,) = caught.value.problems
    assert str(problem).startswith(said)

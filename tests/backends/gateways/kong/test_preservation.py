"""A release through the `kong` router keeps how Kong handles requests and moves all of them, or is refused."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen.core.snapshot import NOTHING, Slot
from bluegreen.core.spec import RouterSpec
from bluegreen.errors import PermanentBackendError
from tests.backends.gateways.kong.kong_server import SHOP, KongServer, options
from tests.backends.gateways.kong.proxy import Proxied, send
from tests.backends.gateways.kong.releases import A, B, C, point, release

pytestmark = pytest.mark.real


@pytest.mark.parametrize(
    "settings",
    [
        {"host_header": "shop.internal", "hash_on": "cookie", "hash_on_cookie": "session", "slots": 100},
        {"algorithm": "least-connections", "client_certificate": {"id": "1"}},
        {"algorithm": "consistent-hashing", "healthchecks": {"active": {"http_path": "/healthz"}}},
    ],
)
async def test_each_new_upstream_has_the_settings_of_the_live_one(server: KongServer, settings: dict[str, Any]) -> None:
    server.add_upstream("legacy.internal", "10.9.0.1:80", tags=["managed-by-deck"], **settings)
    router = server.router()
    for target in (A, B):
        await release(router, target)
        assert settings.items() <= server.upstream_of("shop").items()
        assert "managed-by-deck" not in server.upstream_of("shop")["tags"]


@pytest.mark.parametrize(
    ("host", "expected"), [("app.internal", "app.internal"), ("pool", "vm.internal"), ("10.9.0.1", "an IP address")]
)
async def test_the_application_receives_the_same_host_header(server: KongServer, host: str, expected: str) -> None:
    server.add_upstream("pool", "vm.internal:80")
    server.patch("services", "shop", host=host)
    server.patch("services", "shop-preview", host=host)
    assert send(server).host == expected
    await release(server.router(), A)
    assert (send(server).address, send(server).host) == (A.addresses[0], expected)


async def test_a_switch_keeps_later_changes_but_not_the_health_checks_of_another_revision(server: KongServer) -> None:
    server.add_upstream("legacy.internal", "10.9.0.1:80")
    router = server.router()
    await router.prepare([A, B])
    server.patch("upstreams", "legacy.internal", host_header="first.internal")
    await point(router, A)
    assert send(server).host == "first.internal"
    await point(router, B)
    checks = {"active": {"http_path": "/only-in-b"}}
    server.patch("upstreams", server.upstream_of("shop")["id"], host_header="second.internal", healthchecks=checks)
    await point(router, A)
    assert send(server).host == "second.internal"
    assert server.upstream_of("shop")["healthchecks"] != checks


async def test_a_setting_that_cannot_be_copied_does_not_block_a_rollback(server: KongServer) -> None:
    router = server.router()
    await release(router, B, A)
    server.upstream_of("shop")["rejected_in_requests"] = True
    await point(router, A)
    assert send(server).address == A.addresses[0]


async def test_the_host_of_a_temporary_diversion_is_not_inherited(server: KongServer) -> None:
    router = server.router()
    await release(router, A)
    server.patch("services", "shop", host="maintenance.internal")
    await release(router, B, A)
    assert send(server).host == "legacy.internal"


async def test_an_empty_preview_does_not_fall_through_to_the_live_route(server: KongServer) -> None:
    router = server.router()
    await release(router, A)
    await point(router, NOTHING, Slot.PREVIEW)
    await router.prepare([A])
    state = await router.observe()
    assert (state.preview, state.prepared) == (NOTHING, {A})
    assert send(server, headers={"X-Preview": "1"}) == Proxied(503)


@pytest.mark.parametrize("service", ["shop", "shop-preview"])
async def test_a_service_that_the_user_disabled_stays_disabled(server: KongServer, service: str) -> None:
    router = server.router()
    await release(router, B, A)
    await point(router, B, Slot.PREVIEW)
    server.patch("services", service, enabled=False)
    with pytest.raises(PermanentBackendError, match=f"service {service} is disabled"):
        await router.prepare([A, B, C])
    for slot in Slot:
        await point(router, A, slot)
    state = await router.observe()
    assert (state.active, state.converged, state.note) == (A.revision, True, f"Kong's service {service} is disabled")
    assert state._warning == state.note
    assert state.preview_followed is (False if service == "shop-preview" else None)
    assert not server.get("services", service)["enabled"]


@pytest.mark.parametrize(
    ("kind", "values"),
    [
        ("services", {"name": "reports", "host": "legacy.internal"}),
        ("plugins", {"name": "route-by-header", "config": {"rules": [{"upstream_name": "legacy.internal"}]}}),
        ("plugins", {"name": "canary", "config": {"upstream_host": "legacy.internal"}}),
        ("plugins", {"name": "pre-function", "config": {"access": ['kong.service.set_upstream("legacy.internal")']}}),
        (
            "plugins",
            {"name": "post-function", "config": {"access": ["kong.service.set_target('legacy.internal', 80)"]}},
        ),
    ],
)
async def test_a_takeover_that_would_leave_traffic_behind_is_refused(
    server: KongServer, kind: str, values: dict[str, Any]
) -> None:
    entity = server.add(kind, **values)
    with pytest.raises(PermanentBackendError, match=f"{values['name']}.* also sends requests to legacy.internal"):
        await server.router().prepare([A])
    assert server.writes == []
    server.patch(kind, entity["id"], enabled=False)
    await release(server.router(), A)


async def test_another_port_is_another_application_unless_the_host_is_an_upstream(server: KongServer) -> None:
    server.add("services", name="blog", host="legacy.internal", port=2368)
    server.add("plugins", name="basic-auth", config={"realm": "legacy.internal"})
    await server.router().prepare([A])
    server.add_upstream("legacy.internal", "10.9.0.1:80")
    with pytest.raises(PermanentBackendError, match="service blog"):
        await server.router().prepare([A, B])


async def test_a_service_that_is_given_by_its_id_is_not_another_service(server: KongServer) -> None:
    await release(server.router(service=server.get("services", "shop")["id"]), A)
    assert send(server).address == A.addresses[0]


async def test_a_second_service_is_accepted_if_the_rollout_has_a_router_for_it(server: KongServer) -> None:
    server.add("services", name="reports", host="legacy.internal")
    second = RouterSpec("kong", "reports", options(server.url, service="reports", previewService=None))
    await release(server.router(evolve(SHOP, policy=evolve(SHOP.policy, routers=(second,)))), A)
    assert send(server).address == A.addresses[0]


async def test_a_release_does_not_converge_while_a_service_uses_the_old_revision(server: KongServer) -> None:
    router = server.router()
    await release(router, A)
    await router.prepare([A, B])
    server.add("services", name="reports", host=server.upstream_of("shop")["name"])
    await point(router, B)
    state = await router.observe()
    assert not state.converged
    assert state.note == f"Kong's service reports still sends requests to revision {A.revision}"
    server.patch("services", "reports", host=server.upstream_of("shop")["name"])
    await point(router, A)
    assert (await router.observe()).converged


async def test_a_preview_that_would_lose_its_host_header_or_certificate_is_refused(server: KongServer) -> None:
    server.patch("services", "shop-preview", host="preview.internal")
    with pytest.raises(PermanentBackendError, match="shop-preview would lose the host_header"):
        await server.router().prepare([A])
    server.patch("routes", "shop-preview", preserve_host=True)
    server.add_upstream("preview.internal", client_certificate={"id": "1"})
    with pytest.raises(PermanentBackendError, match="shop-preview would lose the client_certificate"):
        await server.router().prepare([A])
    assert server.writes == []
    server.patch("upstreams", "preview.internal", client_certificate=None)
    await release(server.router(), A)


async def test_an_ingress_controller_that_takes_over_later_does_not_block_a_rollback(server: KongServer) -> None:
    router = server.router()
    await release(router, B, A)
    server.patch("services", "shop", tags=["managed-by-ingress-controller"])
    await release(router, A, B)
    with pytest.raises(PermanentBackendError, match="managed by its Ingress Controller"):
        await router.prepare([A, B, C])

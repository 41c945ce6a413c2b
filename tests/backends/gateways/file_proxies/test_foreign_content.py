"""What the routers do with content that they did not write, in their own file and in the user's rules."""

import asyncio
import json
import re

import pytest
import yaml
from attrs import evolve

from bluegreen.backends.gateways.common.file_routes import FileRoutes
from bluegreen.backends.gateways.envoy import Envoy
from bluegreen.backends.gateways.nginx import Nginx
from bluegreen.backends.gateways.traefik import Traefik
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Slot
from bluegreen.errors import PermanentBackendError
from tests.backends.gateways.file_proxies.envoy import EnvoyProxy
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.gateways.file_proxies.proxy import SHOP, application, converge, switch
from tests.backends.gateways.file_proxies.traefik import TraefikProxy
from tests.support.manual import documented
from tests.support.waiting import until

PROXIES = [
    pytest.param(kind, marks=[pytest.mark.real, pytest.mark.servers]) for kind in (NginxProxy, TraefikProxy, EnvoyProxy)
]
POOLS = {"shop_nobody": (), "shop-aaa": ("10.0.0.1:80", "10.0.0.2:80"), "shop-bbb": ("10.0.0.3:80",)}
RELEASED = FileRoutes(dict.fromkeys(Slot, "shop-bbb"), POOLS, 5000)
ROLLED_BACK = FileRoutes(
    dict.fromkeys(Slot, "shop-aaa"), {"shop_nobody": (), "shop-aaa": ("10.0.0.1:80", "10.0.0.9:80")}, 6000
)


def documented_router(kind):
    """Return a router with the options from its page. It is used only to parse and to render text."""
    (options,) = documented(kind.__name__.lower())
    return kind(RouterContext("edge", SHOP, options))


@pytest.mark.parametrize("kind", PROXIES)
async def test_an_existing_application_in_the_initial_file_is_refused_and_stays_live(kind, tmp_path) -> None:
    async with application("api") as api, application("aaa") as a, kind(tmp_path, a).running() as proxy:
        text = proxy.with_other_application(proxy.file.read_text(), api.addresses[0]).replace("legacy", "shop-api")
        proxy.replace_file(text)
        router = proxy.router()
        await converge(router)
        for call in (
            lambda state: router.prepare([a]),
            lambda state: router.prepare([]),
            lambda state: router.point(Slot.PREVIEW, NOTHING, if_version=state.version),
        ):
            with pytest.raises(PermanentBackendError, match=r"does not manage: [^,]*shop-api[^,]*\(move"):
                await call(await router.observe())
        assert proxy.file.read_text() == text
        assert await proxy.answers(Slot.ACTIVE) == "api"


@pytest.mark.parametrize("kind", PROXIES)
async def test_a_rule_that_names_a_revision_holds_up_a_release_but_not_a_rollback(kind, tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, kind(tmp_path).running() as proxy:
        router = proxy.router(settleSeconds=0)
        await router.prepare([a])
        await router.prepare([a, b])
        await switch(router, a)
        await proxy.route_directly("shop-aaa")
        await router.point(Slot.ACTIVE, b.revision, if_version=(await router.observe()).version)

        async def is_reported() -> bool:
            state = await router.observe()
            return not state.converged and state._warning.endswith("still sends traffic to shop-aaa")

        await until(is_reported, within_s=20)
        rule = r"(line \d+ of \S+nginx.conf|router direct@file|virtual host shop) names shop-aaa directly"
        with pytest.raises(PermanentBackendError, match=rule) as refusal:
            await router.prepare([a, b, evolve(a, revision="ccc")])
        assert ("$shop_active or $shop_preview" in refusal.value.remedy) == ("nginx.conf" in str(refusal.value))
        await switch(router, a)
        await switch(router, b, Slot.PREVIEW)
        await router.point(Slot.ACTIVE, b.revision, if_version=(await router.observe()).version)
        await router.prepare([b])
        await converge(router)
        await asyncio.sleep(0.2)
        assert (await router.observe()).prepared == {b}
        assert (await proxy.get("/direct"))[0] == "aaa"


@pytest.mark.parametrize(
    ("old", "new", "place"),
    [
        ("upstream shop-aaa {", "upstream shop-aaa { ip_hash;", "line 6 (ip_hash in upstream shop-aaa)"),
        ("10.0.0.1:80;", "10.0.0.1:80 max_fails=3;", "line 6 (server in upstream shop-aaa)"),
        ("10.0.0.1:80;", "10.0.0.1:80; server 10.9.9.9:80 backup;", "line 6 (server in upstream shop-aaa)"),
        ("10.0.0.1:80;", "10.0.0.1:80; server unix:/run/a.sock;", "line 6 (server in upstream shop-aaa)"),
        ("$shop_active { ", '$shop_active { "secret" legacy; ', "line 3 (an entry in map $shop_active)"),
        ('"" $shop_active', "$cookie_beta $shop_active", "line 3 (the source of map $shop_active)"),
        ("upstream shop_n", 'map $host $site { default "};#"; } # a {\nupstream shop_n', "line 5 (map $site)"),
        ("upstream shop_n", "upstream shop-api { server 10.9.9.9:80; }\nupstream shop_n", "line 5 (upstream shop-api)"),
        ("upstream shop_n", "init_by_lua_block { t = {a=1} }\nupstream shop_n", "line 5 (init_by_lua_block)"),
        ("upstream shop_n", "proxy_set_header Key secret;\nupstream shop_n", "line 5 (proxy_set_header)"),
    ],
)
def test_an_addition_to_the_nginx_file_is_named_and_survives_a_rollback(old, new, place) -> None:
    router = documented_router(Nginx)
    text = router.render(RELEASED).replace(old, new)
    assert (router.parse(text), router.parse(text).foreign) == (RELEASED, (place,))
    rolled_back = router.render(ROLLED_BACK, text)
    assert router.parse(rolled_back) == ROLLED_BACK
    assert rolled_back.split("\n")[1:] == router.render(ROLLED_BACK).replace(old, new).split("\n")[1:]


def with_addition(document: dict, path: str, value: object) -> dict:
    """Set the value at a path such as `a.b.0.c`. An index at the end of the path inserts into that list."""
    *parents, last = (int(key) if key.isdecimal() else key for key in path.split("."))
    parent = document
    for key in parents:
        parent = parent[key]
    parent.insert(last, value) if isinstance(parent, list) else parent.update({last: value})
    return document


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("tls", {"options": {"default": {"sniStrict": True}}}),
        ("http.services.shop-api", {"loadBalancer": {"servers": [{"url": "http://10.9.9.9:80"}]}}),
        ("http.services.shop_active.weighted.sticky", {"cookie": {"name": "secret"}}),
        ("http.services.shop-aaa.loadBalancer.passHostHeader", False),
        ("http.services.shop-aaa.loadBalancer.servers.0.weight", 3),
        ("http.services.shop-aaa.loadBalancer.servers.0.url", "https://10.0.0.1:80"),
    ],
)
def test_an_addition_to_the_traefik_file_is_named_and_survives_a_rollback(path, value) -> None:
    router = documented_router(Traefik)
    heading, _, body = router.render(RELEASED).partition("\n")
    text = f"{heading}\n{yaml.safe_dump(with_addition(yaml.safe_load(body), path, value))}"
    assert (router.parse(text), router.parse(text).foreign) == (RELEASED, (path.replace(".0", "[0]"),))
    expected = with_addition(yaml.safe_load(router.render(ROLLED_BACK)), path, value)
    assert yaml.safe_load(router.render(ROLLED_BACK, text)) == expected


def test_a_rollback_keeps_a_traffic_split_and_the_spelling_of_values_in_the_traefik_file() -> None:
    router = documented_router(Traefik)
    split = "- {name: other, weight: 1}\n        - name: shop-bbb\n          weight: 9"
    text = re.sub(r"- name: shop-bbb\s+weight: 5000", split, router.render(RELEASED), count=1)
    rolled_back = router.render(ROLLED_BACK, f"{text}x: [yes, 010, '1', 1:30]\n")
    members = yaml.safe_load(rolled_back)["http"]["services"]["shop_active"]["weighted"]["services"]
    assert members == [{"name": "other", "weight": 1}, {"name": "shop-aaa", "weight": 9}]
    assert rolled_back.endswith("x:\n- yes\n- 010\n- '1'\n- 1:30\n")


@pytest.mark.parametrize(
    ("path", "value", "place"),
    [
        ("nonce", "1", "nonce"),
        ("resources.0", {"name": "shop-api", "type": "STRICT_DNS"}, "cluster shop-api"),
        ("resources.1.transport_socket", {"name": "secret"}, "cluster shop-aaa.transport_socket"),
        ("resources.1.connect_timeout", "9s", "cluster shop-aaa.connect_timeout"),
        ("resources.1.load_assignment.endpoints.1", {"priority": 1}, "cluster shop-aaa.load_assignment.endpoints[1]"),
    ],
)
def test_an_addition_to_the_envoy_file_is_named_and_survives_a_rollback(path, value, place) -> None:
    router = documented_router(Envoy)
    text = json.dumps(with_addition(json.loads(router.render(RELEASED)), path, value))
    assert (router.parse(text), router.parse(text).foreign) == (RELEASED, (place,))
    expected = with_addition(json.loads(router.render(ROLLED_BACK)), path, value)
    assert json.loads(router.render(ROLLED_BACK, text)) == expected


@pytest.mark.parametrize("kind", [Nginx, Traefik, Envoy])
def test_a_file_of_an_earlier_version_has_no_list_of_revisions_and_is_still_recognised(kind) -> None:
    router = documented_router(kind)
    if kind is Envoy:
        document = json.loads(router.render(RELEASED))
        del document["resources"][0]["metadata"]
        text = json.dumps(document)
    else:
        text = re.sub("# Managed.*", "# A rollout writes this file. Keep your own in another.", router.render(RELEASED))
    routes = router.parse(text)
    assert (routes, routes.foreign, routes.is_initial) == (RELEASED, (), False)
    assert "A rollout" not in router.render(ROLLED_BACK, text)


def test_a_users_envoy_file_with_a_large_version_is_not_taken_for_one_of_an_earlier_version() -> None:
    text = json.dumps({"version_info": "20240131", "resources": [{"name": "shop-auth", "type": "STRICT_DNS"}]})
    routes = documented_router(Envoy).parse(text)
    assert (routes.pools, routes.foreign, routes.is_initial) == ({}, ("cluster shop-auth",), True)

"""Taking over an application that a proxy already serves, with the initial files from the manual."""

import re

import pytest
import yaml

from bluegreen.core.snapshot import Foreign, Slot, Target
from bluegreen.errors import BackendError
from tests.backends.gateways.file_proxies.envoy import EnvoyProxy
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.gateways.file_proxies.proxy import application, converge, switch
from tests.backends.gateways.file_proxies.traefik import TraefikProxy
from tests.support.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers]
UNUSED = Target("aaa", ("127.0.0.1:9",))


@pytest.mark.parametrize("kind", [NginxProxy, TraefikProxy, EnvoyProxy])
async def test_live_traffic_stays_on_the_existing_application_until_the_active_route_is_switched(
    kind, tmp_path, caplog
) -> None:
    async with application("legacy") as legacy, application("aaa", 2) as new, kind(tmp_path, legacy).running() as proxy:
        router = proxy.router()
        url = f"http://127.0.0.1:{proxy.ports[Slot.ACTIVE]}/"
        async with load(url, per_s=100, connections=4) as kept, load(url, per_s=50, connections=4, keep=False) as fresh:
            state = await router.observe()
            assert (state.active, state.preview) == (Foreign("legacy"), Foreign("legacy"))
            await converge(router)
            await router.prepare([new])
            await converge(router)
            assert await proxy.answers(Slot.PREVIEW) == "legacy"
            await switch(router, new, Slot.PREVIEW)
            assert await proxy.answers(Slot.PREVIEW) == "aaa"
            assert (await router.observe()).active == Foreign("legacy")
            await kept.after()
            assert set(kept.bodies) == set(fresh.bodies) == {"legacy"}
            await switch(router, new)
            assert await fresh.after() == {"aaa"}
            await kept.answered("aaa")
        assert kept.failed == fresh.failed == []
        assert "legacy" not in caplog.text
        assert await proxy.requests() == {
            "/": ("aaa", (200, "shop.example/")),
            "/admin": (None, (401, None)),
            "/admin with a login": ("aaa", (200, "shop.example/admin")),
            "/internal": (None, (403, None)),
            "/old/cart": ("aaa", (200, "shop.example/cart")),
        }


@pytest.mark.parametrize(
    ("kind", "route"),
    [
        (NginxProxy, r"line \d+ of \S+nginx.conf"),
        (TraefikProxy, "router direct@file"),
        (EnvoyProxy, "route 1 of Envoy's virtual host shop"),
    ],
)
async def test_a_route_that_stays_on_the_existing_application_gets_one_warning(kind, route, tmp_path, caplog) -> None:
    async with application("legacy") as legacy, application("aaa") as new, kind(tmp_path, legacy).running() as proxy:
        await proxy.route_directly("legacy")
        router = proxy.router()
        await router.prepare([Target(new.revision)])
        await router.prepare([new])
        await switch(router, new)
        await router.prepare([new])
        assert [(await proxy.get(path))[0] for path in ("/", "/direct")] == ["aaa", "legacy"]
        (warning,) = [record for record in caplog.records if "legacy" in record.message]
        assert warning.levelname == "WARNING"
        assert re.search(route, warning.message)
        assert ("$shop_active" in warning.message) == ("nginx.conf" in warning.message)


async def test_nginx_names_each_route_and_no_other_use_of_the_upstreams_name(tmp_path, caplog) -> None:
    routes = [
        "location /a { proxy_pass http://legacy/a; }",
        'location /b { uwsgi_pass "legacy"; }',
        "location /c { set $pool legacy; proxy_pass http://$pool; }",
    ]
    async with NginxProxy(tmp_path, UNUSED).running() as proxy:
        proxy.add_before("location / {", *routes, "server_name legacy;", "location /legacy { root /srv/legacy; }")
        await proxy.router().prepare([UNUSED])
    lines = (tmp_path / "nginx.conf").read_text().splitlines()
    assert [lines[int(number) - 1].strip() for number in re.findall(r"line (\d+) of", caplog.text)] == routes


async def test_an_envoy_route_that_only_shares_the_clusters_name_gets_no_warning(tmp_path, caplog) -> None:
    split = {"weighted_clusters": {"clusters": [{"name": name, "weight": 1} for name in ("shop_active", "legacy")]}}
    async with EnvoyProxy(tmp_path, UNUSED).running() as proxy:
        async with proxy.cut():
            proxy._add_routes(
                {
                    "name": "legacy",
                    "match": {"prefix": "/a"},
                    "route": {"cluster": "shop_active", "host_rewrite_literal": "legacy"},
                },
                {"match": {"prefix": "/b"}, "route": split},
            )
        await proxy.router().prepare([UNUSED])
    assert re.findall(r"route (\d+) of", caplog.text) == ["2"]


async def test_traefik_names_are_resolved_by_kind_and_by_provider(tmp_path) -> None:
    routers = {
        name: {"entryPoints": ["web"], "rule": f"Path(`/{name}`)", "service": service}
        for name, service in (("short", "legacy"), ("full", "legacy@file"))
    }
    async with TraefikProxy(tmp_path, UNUSED).running() as proxy:
        proxy.file.with_name("more.yaml").write_text(yaml.safe_dump({"http": {"routers": routers}}))
        router = proxy.router()
        await until(lambda: router.direct_routes(["legacy"]))
        assert await router.direct_routes(["legacy@file", "legacy@docker", "web", "admin"]) == {
            "legacy@file": ["the Traefik router full@file", "the Traefik router short@file"]
        }


async def test_a_takeover_continues_if_the_routes_cannot_be_searched(tmp_path, monkeypatch, caplog) -> None:
    async def fail(_pools):
        raise BackendError("HTTP 500")

    async with application("aaa") as new, TraefikProxy(tmp_path, UNUSED).running() as proxy:
        router = proxy.router()
        monkeypatch.setattr(router, "direct_routes", fail)
        await router.prepare([new])
        await switch(router, new)
        assert await proxy.answers(Slot.ACTIVE) == "aaa"
        assert "HTTP 500" in caplog.text


async def test_nginx_names_the_values_of_a_map_or_a_split(tmp_path, caplog) -> None:
    routes = ["api.example legacy;", "default legacy;", "10% legacy;"]
    by_host = ["map $host $by_host{", "legacy other;", '"~^[a-z]{2}" /legacy/a;', *routes[:2], "}"]
    async with NginxProxy(tmp_path, UNUSED).running() as proxy:
        proxy.add_before("upstream legacy", *by_host, 'split_clients "${remote_addr}" $by_share {', routes[2], "}")
        await proxy.router().prepare([UNUSED])
    lines = (tmp_path / "nginx.conf").read_text().splitlines()
    assert [lines[int(number) - 1].strip() for number in re.findall(r"line (\d+) of", caplog.text)] == routes

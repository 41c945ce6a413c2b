"""Webhooks, and the gateway `webhook`, take the way that HTTP_PROXY, HTTPS_PROXY and NO_PROXY say: by a real proxy."""

import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.gateways.webhook import Webhook
from bluegreen.backends.router_context import RouterContext
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.hooks import LocalHooks
from tests.backends.gateways.webhook.server import SHOP, Secrets, edge, served
from tests.hooks.server import Server, always, serving
from tests.hooks.support import RELEASE, run
from tests.metrics.test_load_tls import certificate
from tests.support.forward_proxy import forward_proxy

pytestmark = pytest.mark.real
SECRET = "correct-horse-battery"
EDGE = "http://edge.example/shop"


@pytest.fixture(autouse=True)
def _a_home_with_passwords(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Which nobody asked to be sent."""
    netrc = tmp_path / "netrc"
    netrc.write_text(f"default login ann password {SECRET}\n")
    netrc.chmod(0o600)
    monkeypatch.setenv("NETRC", str(netrc))
    monkeypatch.delenv("NO_PROXY", raising=False)
    monkeypatch.delenv("no_proxy", raising=False)


@pytest.fixture
async def server() -> AsyncIterator[Server]:
    """Where the hook ends up."""
    async with serving(always(201)) as made:
        yield made


def call(url: str) -> dict[str, Any]:
    """A webhook."""
    return {"kind": "webhook", "url": url, "release": RELEASE}


async def test_a_webhook_takes_the_proxy_and_no_password_but_the_proxys_own(
    steps: LocalHooks, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with forward_proxy({"tickets.example:80": server.port}) as proxy:
        monkeypatch.setenv("http_proxy", f"http://bob:sesame@127.0.0.1:{proxy.port}")
        assert (await run(steps, call("http://tickets.example/changes"))).value == {"status": 201}
    assert [head.split("\r\n")[0] for head in proxy.asked] == ["POST http://tickets.example/changes HTTP/1.1"]
    assert "Proxy-Authorization: Basic Ym9iOnNlc2FtZQ==" in proxy.asked[0]  # bob:sesame
    assert "\r\nAuthorization:" not in proxy.asked[0]
    assert "Authorization" not in server.asked[0].headers


async def test_with_tls_the_proxy_sees_the_host_alone(
    steps: LocalHooks, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = certificate(tmp_path, "tickets.example")
    monkeypatch.setattr("bluegreen.io.http_client.system_context", lambda: ssl.create_default_context(cafile=file))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(file)
    async with serving(always(201), tls) as server, forward_proxy({"tickets.example:443": server.port}) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", f"http://127.0.0.1:{proxy.port}")
        hook = {**call("https://tickets.example/changes"), "headers": {"Authorization": SECRET}}
        assert (await run(steps, hook)).value == {"status": 201}
    assert server.asked[0].headers["Authorization"] == SECRET
    assert proxy.asked[0].startswith("CONNECT tickets.example:443 HTTP/1.1")
    assert SECRET not in proxy.asked[0]


async def test_this_machine_and_no_proxy_are_asked_directly(
    steps: LocalHooks, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTP_PROXY", "http://127.0.0.1:1")
    assert (await run(steps, call(server.url))).value == {"status": 201}


@pytest.mark.parametrize(
    ("status", "url", "said", "retry"),
    [
        (407, "http://tickets.example/", "returned HTTP 407 (add the user name and password", False),
        (407, "https://tickets.example/", "returned HTTP 407 (add the user name and password", False),
        (502, "https://tickets.example/", "returned HTTP 502", True),
    ],
)
async def test_what_a_proxy_refuses_is_told_as_its_own(
    steps: LocalHooks, status: int, url: str, said: str, retry: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with forward_proxy({}, refuses=status) as proxy:
        for name in ("HTTP_PROXY", "HTTPS_PROXY"):
            monkeypatch.setenv(name, f"http://bob:{SECRET}@127.0.0.1:{proxy.port}")
        ended = await run(steps, call(url))
    port = 443 if url.startswith("https") else 80
    assert ended.error.startswith(f"tickets.example:{port} (via the proxy 127.0.0.1:{proxy.port}) {said}")
    assert ended.retry is retry
    assert SECRET not in ended.error


async def test_the_gateway_takes_the_proxy_too(monkeypatch: pytest.MonkeyPatch) -> None:
    ref = {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "signature"}}}
    router = Webhook(RouterContext("edge", SHOP, {"url": EDGE, "secret": ref}, Secrets()))
    there = edge()
    async with served(there.app()) as port:
        async with forward_proxy({"edge.example:80": port}) as proxy:
            monkeypatch.setenv("HTTP_PROXY", f"127.0.0.1:{proxy.port}")
            assert (await router.observe()).version == there.version
        with pytest.raises(BackendError, match=rf"edge\.example:80 \(via the proxy 127\.0\.0\.1:{proxy.port}\) cannot"):
            await router.observe()
        async with forward_proxy({}, refuses=407) as proxy:
            monkeypatch.setenv("HTTP_PROXY", f"127.0.0.1:{proxy.port}")
            with pytest.raises(PermanentBackendError, match="returned HTTP 407"):
                await router.observe()
    await router.close()

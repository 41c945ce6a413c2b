"""A connection to a real API server outlives its token, its certificates and its TCP connections."""

# ruff: noqa: F811  the fixtures are imported

import asyncio
import os
import socket
import ssl
import time
from contextlib import aclosing, suppress

import pytest
from kubernetes_asyncio.client import ApiClient, Configuration
from kubernetes_asyncio.config import load_kube_config

from bluegreen.backends.kubernetes.client import credentials
from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.errors import Unauthorized
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, POD
from bluegreen.errors import BackendError
from bluegreen.io import keep_alive
from tests.backends.kubernetes.authority import Authority
from tests.backends.kubernetes.client.login_server import (  # noqa: F401
    dropping_packets_of,
    login_server,
    server,
    user_info,
)
from tests.backends.kubernetes.client.test_credentials import in_seconds, plugin, prints, runs, wall_clock  # noqa: F401
from tests.backends.kubernetes.fault_proxy import write_kubeconfig
from tests.support.waiting import until

pytestmark = [pytest.mark.cluster, pytest.mark.real, pytest.mark.recent]


@pytest.fixture
def log_in(server, tmp_path):
    """A function that connects with a user entry. The connection trusts the file `ca.crt`."""
    (tmp_path / "ca.crt").write_text(server.intermediate.certificate)

    def connected(user):
        write_kubeconfig(tmp_path / "config", server.cluster.server, user, ca="ca.crt")
        return connect(kubeconfig=str(tmp_path / "config"))

    return connected


async def user_name(api):
    return (await user_info(api))["username"]


async def test_a_slow_plugin_outlives_the_requests_that_wait_for_it(log_in, tmp_path):
    async with log_in(plugin(tmp_path, token="revoked")) as api:
        prints(tmp_path, token="twin-token")
        (tmp_path / "hold").touch()
        for _ in range(3):
            request = asyncio.create_task(user_name(api))
            await until(lambda: runs(tmp_path) > 1)
            await asyncio.sleep(0.1)
            request.cancel()
        (tmp_path / "hold").unlink()
        assert await user_name(api) == "twin"
    assert runs(tmp_path) == 2


async def test_a_plugin_that_caches_its_token_is_asked_again_after_the_next_401(log_in, tmp_path):
    async with log_in(plugin(tmp_path, token="revoked")) as api:
        with pytest.raises(Unauthorized):
            await user_name(api)
        prints(tmp_path, token="twin-token")
        assert await user_name(api) == "twin"


async def test_a_plugin_that_caches_its_token_is_asked_again_at_expiry(log_in, tmp_path, wall_clock):
    async with log_in(plugin(tmp_path, token="engine-token", expirationTimestamp=in_seconds(1000))) as api:
        wall_clock.time = lambda: time.time() + 850
        assert await user_name(api) == "engine"
        await until(api._credentials._plugin._task.done)
        prints(tmp_path, token="twin-token")
        wall_clock.time = lambda: time.time() + 1001
        assert await user_name(api) == "twin"


async def test_a_watch_renews_its_credentials(log_in, tmp_path):
    async with log_in(plugin(tmp_path, token="revoked")) as api:
        prints(tmp_path, token="admin-token")
        async with aclosing(api.watch(CONFIG_MAP, "kube-system", "0")) as events:
            assert (await anext(events))[0] == "ADDED"


async def test_a_device_code_is_shown_while_the_plugin_waits(log_in, tmp_path, capfd):
    (tmp_path / "script").write_text("printf 'Enter the code WDJB-MJHT: ' >&2")
    (tmp_path / "hold").touch()

    async def enter_the_code():
        shown = []
        await until(lambda: shown.append(capfd.readouterr().err) or "WDJB-MJHT" in "".join(shown))
        (tmp_path / "hold").unlink()

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(enter_the_code())
        async with log_in(plugin(tmp_path, token="twin-token")) as api:
            assert await user_name(api) == "twin"


async def test_a_rotated_client_certificate_is_used_once_its_key_is_there(log_in, server, tmp_path, monkeypatch):
    monkeypatch.setattr(credentials, "FILES_TTL_S", 0)
    for name, text in zip(("crt", "key"), server.root.sign("ann"), strict=True):
        (tmp_path / name).write_text(text)
    async with log_in({"client-certificate": "crt", "client-key": "key"}) as api:
        certificate, key = server.root.sign("bob")
        (tmp_path / "crt").write_text(certificate)
        assert await user_name(api) == "ann"
        (tmp_path / "key").write_text(key)
        assert await user_name(api) == "bob"


def serves_certificate_of(authority):
    context = ssl.create_default_context(cadata=authority.certificate)
    context.verify_flags = ssl.VERIFY_X509_PARTIAL_CHAIN
    with suppress(ssl.SSLError), socket.create_connection(("127.0.0.1", 6443)) as plain:
        context.wrap_socket(plain, server_hostname="localhost").close()
        return True
    return False


async def first_event(api):
    """Open a watch, and close its connection, so that the next request needs a new handshake."""
    async with aclosing(api.watch(CONFIG_MAP, "kube-system", "0")) as events:
        return (await anext(events))[0]


async def test_a_rotated_ca_file_is_read_after_a_tls_failure(log_in, server, tmp_path):
    async with log_in({"token": "admin-token"}) as api:
        assert await first_event(api) == "ADDED"
        server.intermediate = Authority(server.root)
        server.serve_certificate_of(server.intermediate)
        await until(lambda: serves_certificate_of(server.intermediate))
        with pytest.raises(BackendError, match="is no longer trusted") as untrusted:
            await user_name(api)
        assert not untrusted.value.permanent
        (tmp_path / "ca.crt").write_text(server.intermediate.certificate)
        assert await user_name(api) == "admin"


def local_port_of_the_only_connection():
    ports = []
    for descriptor in os.listdir("/proc/self/fd"):
        with suppress(OSError), socket.fromfd(int(descriptor), socket.AF_INET, socket.SOCK_STREAM) as sock:
            if sock.getpeername() == ("127.0.0.1", 6443):
                ports.append(sock.getsockname()[1])
    (port,) = ports
    return port


async def read_to_the_end(events):
    return [event async for event in events]


@pytest.mark.parametrize("own_client", [False, True])
async def test_a_watch_fails_when_its_packets_are_dropped(log_in, server, monkeypatch, own_client):
    assert keep_alive.IDLE_S + keep_alive.INTERVAL_S * keep_alive.PROBES <= 45
    for name in ("IDLE_S", "INTERVAL_S", "PROBES"):
        monkeypatch.setattr(keep_alive, name, 1)
    settings = Configuration()
    await load_kube_config(str(server.cluster.kubeconfig), client_configuration=settings)
    settings.disable_strict_ssl_verification = True  # the server's CA has no key identifiers
    async with ApiClient(settings) as client:
        connection = connect(client=client) if own_client else log_in({"token": "admin-token"})
        async with connection as api, aclosing(api.watch(CONFIG_MAP, "kube-system", "0")) as events:
            await anext(events)
            with dropping_packets_of(local_port_of_the_only_connection()), pytest.raises(BackendError):
                await asyncio.wait_for(read_to_the_end(events), 30)


async def test_a_pod_security_warning_is_logged_once(log_in, server, caplog):
    metadata = "{name: strict, labels: {pod-security.kubernetes.io/warn: restricted}}"
    server.cluster.ask("POST", "/api/v1/namespaces", f"{{apiVersion: v1, kind: Namespace, metadata: {metadata}}}")
    async with log_in({"token": "admin-token"}) as api:
        for name in ("one", "two"):
            spec = {"containers": [{"name": "shop", "image": "shop"}]}
            await api.create(POD, "strict", {"metadata": {"name": name}, "spec": spec})
    (message,) = caplog.messages
    assert message.startswith('the API server warns: would violate PodSecurity "restricted:latest"')

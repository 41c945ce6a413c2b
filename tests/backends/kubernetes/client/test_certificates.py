"""Logins that are certificates: a plugin gives them, they end, and the connection goes on with the next one."""

import asyncio
import gc
import json
import socket
import ssl
import warnings
from base64 import b64encode
from collections.abc import AsyncGenerator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, asynccontextmanager
from functools import partial
from pathlib import Path
from threading import Event
from typing import Any

import pytest
import yaml
from aiohttp import web

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import POD, SERVICE
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.kubernetes.authority import Authority
from tests.backends.kubernetes.client.test_credentials import plugin, prints, runs, who
from tests.backends.kubernetes.fault_proxy import write_kubeconfig

pytestmark = pytest.mark.real


@pytest.fixture
def authority() -> Authority:
    """Whom the server and its clients trust."""
    return Authority()


@asynccontextmanager
async def guarded(
    folder: Path, authority: Authority, open_to: set[str], version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3
) -> AsyncGenerator[str]:
    """A server that knows its clients by their certificates, and lets some of them in. Gives its URL."""
    context = authority.server_context(folder)
    context.verify_mode = ssl.CERT_REQUIRED
    context.maximum_version = version

    async def answer(request: web.Request) -> web.Response:
        assert request.transport
        ((_, name),) = request.transport.get_extra_info("peercert")["subject"][0]
        if name not in open_to:
            return web.json_response({"message": "Unauthorized"}, status=401)
        return web.json_response({"metadata": {"name": name}})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
        yield f"https://localhost:{runner.addresses[0][1]}"
    finally:
        await runner.cleanup()


def trusting(folder: Path, url: str, user: dict[str, Any]) -> str:
    """A kubeconfig for this server that trusts the authority."""
    write_kubeconfig(folder / "config", url, user)
    tree = yaml.safe_load((folder / "config").read_text())
    tree["clusters"][0]["cluster"]["certificate-authority"] = "ca.crt"
    (folder / "config").write_text(yaml.safe_dump(tree))
    return str(folder / "config")


INFORM = """#!/bin/sh
printf %s "$KUBERNETES_EXEC_INFO" > "$(dirname "$0")/info"
echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "one"}}'
"""


@pytest.mark.parametrize("inline", [False, True])
async def test_a_plugin_that_wants_it_is_told_of_the_cluster_as_kubectl_tells_it(
    authority: Authority, tmp_path: Path, inline: bool
) -> None:
    (tmp_path / "ca.crt").write_text(authority.certificate)
    (tmp_path / "log-in").write_text(INFORM)
    (tmp_path / "log-in").chmod(0o755)
    version = "client.authentication.k8s.io/v1"
    asked = {"command": "./log-in", "provideClusterInfo": True, "interactiveMode": "Never", "apiVersion": version}
    path = trusting(tmp_path, "https://localhost:1", {"exec": asked})
    tree = yaml.safe_load(Path(path).read_text())
    cluster, data = tree["clusters"][0]["cluster"], b64encode(authority.certificate.encode()).decode()
    extensions = [{"name": "other", "extension": 1}, {"name": f"{version[:-3]}/exec", "extension": {"audience": "us"}}]
    cluster |= {"tls-server-name": "api", "extensions": extensions}
    cluster |= {"certificate-authority": None, "certificate-authority-data": data} if inline else {}
    Path(path).write_text(yaml.safe_dump(tree))
    async with connect(kubeconfig=path):
        told = json.loads((tmp_path / "info").read_text())["spec"]["cluster"]
    known = {"server": "https://localhost:1", "tls-server-name": "api", "config": {"audience": "us"}}
    assert told == {**known, "certificate-authority-data": data}


async def test_a_plugins_certificate_that_is_refused_is_renewed_in_the_same_connection(
    authority: Authority, tmp_path: Path
) -> None:
    open_to = {"one"}
    names = "clientCertificateData", "clientKeyData"
    async with guarded(tmp_path, authority, open_to) as url:
        user = plugin(tmp_path, **dict(zip(names, authority.sign("one"), strict=True)))
        async with connect(kubeconfig=trusting(tmp_path, url, user)) as api:
            assert await who(api) == "one"
            prints(tmp_path, **dict(zip(names, authority.sign("two"), strict=True)))
            open_to.clear()
            open_to.add("two")
            assert await who(api) == "two"
    assert runs(tmp_path) == 2


def certificate_files(folder: Path, pair: tuple[str, str]) -> dict[str, str]:
    """Write a certificate and its key, and return the user entry that names the files."""
    for name, text in zip(("crt", "key"), pair, strict=True):
        (folder / name).write_text(text)
    return {"client-certificate": "crt", "client-key": "key"}


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
@pytest.mark.parametrize("verb", ["get", "create"])
async def test_a_renewed_certificate_is_read_when_the_server_disconnects_the_expired_one(
    authority: Authority, tmp_path: Path, version: ssl.TLSVersion, verb: str
) -> None:
    user = certificate_files(tmp_path, authority.sign("old", expired=True))
    async with (
        guarded(tmp_path, authority, {"old", "new"}, version) as url,
        connect(kubeconfig=trusting(tmp_path, url, user)) as api,
    ):
        call = partial(getattr(api, verb), SERVICE, "default", "x" if verb == "get" else {})
        with pytest.raises(BackendError) as rejected:
            await call()
        assert not rejected.value.permanent
        certificate_files(tmp_path, authority.sign("new"))
        if (verb, version) == ("create", ssl.TLSVersion.TLSv1_3):
            with pytest.raises(BackendError) as not_resent:  # the client cannot know whether the write was applied
                await call()
            assert not not_resent.value.permanent
        assert (await call())["metadata"]["name"] == "new"


async def test_a_server_whose_certificate_nobody_vouches_for_is_an_error_with_a_remedy(
    authority: Authority, tmp_path: Path
) -> None:
    async with guarded(tmp_path, authority, set()) as url:
        write_kubeconfig(tmp_path / "config", url, {})
        async with connect(kubeconfig=str(tmp_path / "config")) as api:
            with pytest.raises(
                PermanentBackendError, match=r"not trusted .set certificate-authority in the kubeconfig"
            ):
                await api.get(SERVICE, "default", "x")


async def watched(api: Api, _asked: Event) -> None:
    """A watch that is given up after its first event."""
    async with aclosing(api.watch(POD, "default", "1")) as events:
        assert await anext(events) == ("BOOKMARK", {"metadata": {"resourceVersion": "2"}})


async def cancelled(api: Api, asked: Event) -> None:
    """A call that is given up before there is an answer."""
    calling = asyncio.create_task(api.get(SERVICE, "default", "x"))
    await asyncio.to_thread(asked.wait)
    calling.cancel()
    await asyncio.wait([calling])


@pytest.mark.parametrize("call", [watched, cancelled])
def test_what_is_given_up_leaves_no_connection_behind_when_the_server_does_not_say_goodbye(
    authority: Authority, tmp_path: Path, call: Callable[[Api, Event], Awaitable[None]]
) -> None:
    context, asked = authority.server_context(tmp_path), Event()
    event = b'{"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "2"}}}\n'

    async def give_up(port: int) -> None:
        async with connect(kubeconfig=trusting(tmp_path, f"https://localhost:{port}", {})) as api:
            await call(api, asked)

    def serve(listening: socket.socket) -> ssl.SSLSocket:
        serving = context.wrap_socket(listening.accept()[0], server_side=True)
        serving.recv(4096)
        asked.set()
        if call is watched:
            serving.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n" % (len(event), event))
        return serving

    with socket.create_server(("127.0.0.1", 0)) as listening, ThreadPoolExecutor() as beside:
        listening.settimeout(10)
        served = beside.submit(serve, listening)
        asyncio.run(give_up(listening.getsockname()[1]))
        with served.result(), warnings.catch_warnings(record=True) as told:
            warnings.simplefilter("always")
            gc.collect()
    assert [str(one.message) for one in told] == []

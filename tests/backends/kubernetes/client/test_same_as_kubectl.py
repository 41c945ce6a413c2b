"""The real kubectl and bluegreen get the same kubeconfig, and must agree on identity, namespace and refusal."""

import asyncio
import json
import os
import re
import socket
import ssl
from base64 import b64encode
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from subprocess import DEVNULL, PIPE

import pytest
from aiohttp import ClientSession, TCPConnector, web

from bluegreen.backends.kubernetes.client import kubeconfig
from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.errors import BackendError
from tests.backends.kubernetes.authority import Authority
from tests.backends.kubernetes.client.kubeconfig_cases import CASES, Login, Refusal
from tests.backends.kubernetes.client.login_server import UNNAMED_ADDRESS, login_server, server, user_info  # noqa: F401
from tests.cluster.network import NODE
from tests.cluster.programs import find, on_path

pytestmark = [pytest.mark.cluster, pytest.mark.real, pytest.mark.recent]
PLUGIN = '#!/bin/sh\nprintf %s "$KUBERNETES_EXEC_INFO" > "$HOME/exec-info"\nprintf %s "${1:-$OUTPUT}"\n'
AS_A_POD = 'mount -t tmpfs none /var/run && mkdir -p "$0" && cp "$HOME"/account/* "$0" && exec "$@"'
QUESTIONS = """
{apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: where}}
"""
EVERYONE_MAY_ASK = """
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: everyone}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: system:aggregate-to-edit}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: system:authenticated}]
"""


def encoded(text):
    return b64encode(text.encode()).decode()


@pytest.fixture(scope="module")
def shared(login_server):  # noqa: F811
    """The files and the `<name>` values that are the same in all cases."""
    cluster = login_server.cluster
    for name in ("shop", "pods"):
        cluster.ask("POST", "/api/v1/namespaces", f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}")
    cluster.ask("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", EVERYONE_MAY_ASK)
    jwt = login_server.account_token("robot")
    authority = login_server.root.certificate
    certificate, key = login_server.root.sign("ann")
    files = {"ca.crt": authority, "intermediate.crt": login_server.intermediate.certificate, "bin/login": PLUGIN}
    files |= {"other-ca.crt": Authority().certificate, "ann.crt": certificate, "ann.key": key, "token": "twin-token\n"}
    files |= {"account/ca.crt": authority, "account/token": jwt, "account/namespace": "pods\n"}
    values = {"server": cluster.server, "node": NODE, "unnamed": f"https://{UNNAMED_ADDRESS}:6443", "jwt": jwt}
    values |= {"ca-data": encoded(authority), "ann-data": encoded(certificate), "ann-key-data": encoded(key)}
    values |= {"ann-json": json.dumps(certificate)[1:-1], "ann-key-json": json.dumps(key)[1:-1]}
    values["expired-jwt"] = "e30." + encoded('{"exp": 1600000000}').rstrip("=") + ".c2ln"
    return files, values


class TunnelProxy:
    """An HTTP and SOCKS5 proxy to the API server. A password is optional, but must be right."""

    def __init__(self):
        self.tunnels = 0
        self.tasks = []

    def accept(self, reader, writer):
        self.tasks.append(asyncio.create_task(self._serve(reader, writer)))

    async def _serve(self, reader, writer):
        with closing(writer), suppress(OSError, EOFError):
            if await reader.readexactly(1) == b"\x05":
                await reader.readexactly((await reader.readexactly(1))[0])
                writer.write(b"\x05\x00")
                await reader.readexactly(10)
                writer.write(b"\x05\x00\x00\x01" + bytes(6))
            else:
                head = (await reader.readuntil(b"\r\n\r\n")).decode()
                if "Basic" in head and encoded("ann:p@ss-token") not in head:
                    writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
                    return
                writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
            self.tunnels += 1
            upstream_reader, upstream_writer = await asyncio.open_connection("127.0.0.1", 6443)
            await asyncio.gather(self._copy(reader, upstream_writer), self._copy(upstream_reader, writer))

    async def _copy(self, reader, writer):
        with closing(writer), suppress(OSError):
            while data := await reader.read(2**16):
                writer.write(data)


@asynccontextmanager
async def neighbours(cluster, jwt, proxy):
    """Run the proxy, an OIDC issuer, and a plain HTTP gateway that makes requests without a token as `outsider`."""

    async def answer(request):
        if request.path.startswith("/issuer"):
            return web.json_response({"token_endpoint": f"{request.url}", "access_token": "x", "id_token": jwt})
        headers = {"Authorization": "Bearer outsider-token", **request.headers}
        url = cluster.server + request.raw_path
        body = await request.read() or None
        async with session.request(request.method, url, headers=headers, data=body) as reply:
            kind = {"Content-Type": reply.headers["Content-Type"]}
            return web.Response(status=reply.status, body=await reply.read(), headers=kind)

    async with AsyncExitStack() as stack:
        trusted = ssl.create_default_context(cafile=cluster.certificate)
        trusted.verify_flags &= ~ssl.VERIFY_X509_STRICT
        session = await stack.enter_async_context(ClientSession(connector=TCPConnector(ssl=trusted)))
        runner = web.ServerRunner(web.Server(answer), shutdown_timeout=0.1)
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        listener = await stack.enter_async_context(await asyncio.start_server(proxy.accept, "127.0.0.1"))
        deaf = stack.enter_context(socket.socket())
        deaf.bind(("127.0.0.1", 0))
        plain = f"127.0.0.1:{runner.addresses[0][1]}"
        yield {
            "plain": plain,
            "issuer": f"http://{plain}/issuer",
            "proxy": f"127.0.0.1:{listener.sockets[0].getsockname()[1]}",
            "nowhere": f"http://127.0.0.1:{deaf.getsockname()[1]}",
        }
        await asyncio.gather(*proxy.tasks)


async def ask_kubectl(kubectl, case, cache):
    """Return the user and the namespace of kubectl's requests, or its error message."""
    command = [kubectl, f"--cache-dir={cache}", "create", "-f", "questions", "--dry-run=server"]
    command += ["--validate=false", "--output=jsonpath={.status.userInfo}{.metadata.namespace}{'\\n'}"]
    command += [f"--{name}={value}" for name in ("context", "kubeconfig") if (value := getattr(case, name))]
    if case.in_pod:  # kubectl has the account's path built in, so it gets a private /var/run
        command = [on_path("unshare", "util-linux"), "--mount", "sh", "-c", AS_A_POD, kubeconfig.ACCOUNT, *command]
    process = await asyncio.create_subprocess_exec(*command, stdin=DEVNULL, stdout=PIPE, stderr=PIPE)
    stdout, stderr = await process.communicate()
    if process.returncode:
        return stderr.decode()
    user, namespace = stdout.decode().splitlines()
    return json.loads(user), namespace


async def ask_bluegreen(case):
    """Return the user and the namespace of bluegreen's requests, or its error message."""
    try:
        async with connect(context=case.context, kubeconfig=case.kubeconfig) as api:
            return await user_info(api), api.namespace
    except BackendError as error:
        return str(error)


def write_files(folder, files, fill, encoding="utf-8"):
    for name, text in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(fill(text).encode(encoding))
        (folder / name).chmod(0o700 if name.startswith("bin/") else 0o600)


def take_plugin_input(folder):
    """Return what the plugin was told, or None if it has not run."""
    file = folder / "exec-info"
    told = json.loads(file.read_text()) if file.exists() else None
    file.unlink(missing_ok=True)
    return told


def login_of(result, proxy):
    tunnels = proxy.tunnels
    proxy.tunnels = 0
    return result if isinstance(result, str) else Login(result[0]["username"], result[1], proxied=tunnels > 0)


@pytest.mark.sampled(
    "a token",
    "--kubeconfig before KUBECONFIG",
    "a missing --context",
    "another CA",
    "a certificate",
    "impersonation",
    "an OIDC token",
    "a plugin",
    "a token over plain HTTP",
    "proxy-url",
    "a pod's account",
)
@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
async def test_a_kubeconfig_means_the_same_as_in_kubectl(server, shared, case, tmp_path, monkeypatch):  # noqa: F811
    files, values = shared
    kubectl = find("kubectl")  # before HOME changes
    proxy = TunnelProxy()
    async with neighbours(server.cluster, values["jwt"], proxy) as addresses:
        values = values | addresses | {"folder": str(tmp_path)}

        def fill(text):
            return re.sub(r"<([a-z-]+)>", lambda match: values[match[1]], text)

        # Without a cluster, kubectl uses KUBERNETES_MASTER instead of localhost:8080.
        env = {"HOME": "<folder>", "KUBECONFIG": "<folder>/config", "KUBERNETES_MASTER": "<nowhere>"}
        env |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": "6443"} if case.in_pod else {}
        for name, value in (env | case.env).items():
            monkeypatch.setenv(name, fill(value))
        write_files(tmp_path, files | {"work/questions": QUESTIONS}, fill)
        write_files(
            tmp_path, case.files if isinstance(case.files, dict) else {"config": case.files}, fill, case.encoding
        )
        os.symlink(tmp_path / "work" / "questions", tmp_path / "questions")
        monkeypatch.chdir(tmp_path if case.kubeconfig else tmp_path / "work")
        with monkeypatch.context() as patched:
            patched.setattr(kubeconfig, "ACCOUNT", tmp_path / "account")
            ours = await ask_bluegreen(case)
        our_login = login_of(ours, proxy)
        our_plugin_input = take_plugin_input(tmp_path)
        theirs = await ask_kubectl(kubectl, case, server.cluster.folder / "kubectl-cache")
        their_login = login_of(theirs, proxy)

    print(f"kubectl: {their_login!r}\nbluegreen: {our_login!r}")  # noqa: T201  shown on failure
    if isinstance(case.kubectl or case.expected, Refusal):
        assert isinstance(theirs, str), "kubectl accepts this"
    else:
        assert their_login == (case.kubectl or case.expected), "kubectl's result"
    if isinstance(case.expected, Refusal):
        assert re.search(case.expected.message, our_login)
        assert not re.search(r"(engine|twin|admin|revoked|x|ss)-token|PRIVATE KEY|eyJ", our_login)
    else:
        assert our_login == case.expected
    if isinstance(case.expected, Login) and not case.kubectl:
        assert ours == theirs
        assert our_plugin_input == take_plugin_input(tmp_path)
